package diff

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// Kept is something that is no longer in the manifests but is not deleted.
type Kept struct {
	Ref topology.Ref `json:"ref"`
	// Part is set if only a part of the resource has left the manifests: a route, a label, or a Kubernetes object of an addon.
	Part   string `json:"part,omitempty"`
	Reason string `json:"reason"`
	// Command is the shell command that removes it. It is empty if no single command does, or if it would destroy etcd data or keys.
	Command string `json:"command,omitempty"`
	// HandedOver is set if the manifests leave the resource to someone else. It then leaves the [Inventory].
	HandedOver bool `json:"-"`

	// access describes the access that stays with it, or is zero.
	access SecurityFinding
	// route is the destination of a kept route.
	route string
}

// Name returns the name under which plans list it, such as "route-table/example.com routes[10.9.0.0/16]".
func (k Kept) Name() string { return strings.TrimSpace(k.Ref.String() + " " + k.Part) }

// withOpenAccess adds a security finding to a rule that is handed over while it admits a range of addresses: the access lists of
// the manifests no longer narrow it.
func withOpenAccess(kept Kept, resource topology.Resource) Kept {
	rule, isRule := resource.(topology.SecurityGroupRule)
	admitsAddresses := isRule && rule.Direction == topology.Ingress && rule.Peer.IsZero()
	if !kept.HandedOver || !admitsAddresses {
		return kept
	}

	kept.access = SecurityFinding{
		Category: networkAccess,
		Summary:  rule.Group.String() + " stays open to " + cmp.Or(rule.PrefixList, rule.CIDR.String()),
		Path:     kept.Name(),
	}
	return kept
}

// classifyKept returns a finding for all access that the manifests remove and that stays. applied is the Cluster document in the
// state store.
func classifyKept(all []Kept, applied map[string]any) []SecurityFinding {
	var findings []SecurityFinding
	for _, kept := range all {
		// A route is listed until it is deleted, but concerns only the commit that removes it.
		wasRemovedEarlier := kept.route != "" && !hasAdditionalRoute(applied, kept.route)
		if kept.access.Summary != "" && !wasRemovedEarlier {
			findings = append(findings, kept.access)
		}
	}
	return findings
}

func hasAdditionalRoute(cluster map[string]any, destination string) bool {
	for _, subnet := range asList(valueAt(cluster, "spec", "subnets")) {
		for _, route := range asList(valueAt(subnet, "additionalRoutes")) {
			if stringAt(route, "cidr") == destination {
				return true
			}
		}
	}
	return false
}

// listKeptLabels lists the cloudLabels that the plan removes from the Cluster, and that stay on resources whose extra tags are
// left alone.
func (p Policy) listKeptLabels(plan *Plan) {
	config := plan.Change(clusterManifestRef)
	for _, key := range subtract(listCloudLabels(config.Have), listCloudLabels(config.Want)) {
		var tagged []topology.Ref
		for ref, want := range p.want.All() {
			have, exists := p.have.Get(ref)
			if exists && keepsExtraTag(key, want, have) {
				tagged = append(tagged, ref)
			}
		}
		if len(tagged) == 0 {
			continue
		}

		plan.Kept = append(plan.Kept, Kept{
			Ref:    config.Ref,
			Part:   "cloudLabels[" + key + "]",
			Reason: "like kops, Quorate leaves the tag on " + printable.JoinFirst(tagged, 2, ", ") + "; remove it with the Tag Editor of AWS",
		})
	}
}

// keepsExtraTag reports whether only have has a tag, and the comparison of its kind ignores that.
func keepsExtraTag(key string, want, have topology.Resource) bool {
	_, isWanted := topology.TagsOf(want)[key]
	_, exists := topology.TagsOf(have)[key]
	if isWanted || !exists {
		return false
	}

	compared := Change{Fields: kindRules[have.Ref().Kind].compare(want, have)}
	return !compared.Has("tags[" + key + "]")
}

func listCloudLabels(config topology.Resource) []string {
	file, _ := config.(topology.StoreFile)
	cluster := parseManifests(Manifests{Documents: []string{file.Content}}).cluster
	labels, _ := valueAt(cluster, "spec", "cloudLabels").(map[string]any)
	return slices.Sorted(maps.Keys(labels))
}

// deleteCommands has the arguments of the AWS CLI that delete a resource, up to its AWS ID.
var deleteCommands = map[topology.Kind]string{
	topology.KindDHCPOptions:       "ec2 delete-dhcp-options --dhcp-options-id",
	topology.KindVPC:               "ec2 delete-vpc --vpc-id",
	topology.KindVPCCIDR:           "ec2 disassociate-vpc-cidr-block --association-id",
	topology.KindInternetGateway:   "ec2 delete-internet-gateway --internet-gateway-id",
	topology.KindEgressOnlyGateway: "ec2 delete-egress-only-internet-gateway --egress-only-internet-gateway-id",
	topology.KindSubnet:            "ec2 delete-subnet --subnet-id",
	topology.KindElasticIP:         "ec2 release-address --allocation-id",
	topology.KindNATGateway:        "ec2 delete-nat-gateway --nat-gateway-id",
	topology.KindRouteTable:        "ec2 delete-route-table --route-table-id",
	topology.KindSecurityGroup:     "ec2 delete-security-group --group-id",
	topology.KindOIDCProvider:      "iam delete-open-id-connect-provider --open-id-connect-provider-arn",
	topology.KindIAMRole:           "iam delete-role --role-name",
	topology.KindInstanceProfile:   "iam delete-instance-profile --instance-profile-name",
	topology.KindKeyPair:           "ec2 delete-key-pair --key-name",
	topology.KindTargetGroup:       "elbv2 delete-target-group --target-group-arn",
	topology.KindLoadBalancer:      "elbv2 delete-load-balancer --load-balancer-arn",
	topology.KindListener:          "elbv2 delete-listener --listener-arn",
	topology.KindClassicELB:        "elb delete-load-balancer --load-balancer-name",
	topology.KindLaunchTemplate:    "ec2 delete-launch-template --launch-template-id",
	topology.KindAutoScalingGroup:  "autoscaling delete-auto-scaling-group --auto-scaling-group-name",
}

// AddRemovalCommands sets [Kept.Command] for what the plan keeps in AWS, and sorts p.Kept so that the commands can be run in order.
// ids are the bindings of have. p.Region must be set.
func (p *Plan) AddRemovalCommands(have topology.Topology, ids topology.Bindings) {
	// A kind sorts after those that it needs.
	slices.SortStableFunc(p.Kept, func(a, b Kept) int {
		return topology.CompareRefs(topology.Ref{Kind: b.Ref.Kind}, topology.Ref{Kind: a.Ref.Kind})
	})

	for i, kept := range p.Kept {
		id, isKnown := ids.ID(kept.Ref)
		if arguments := chooseDeleteCommand(kept, have, ids); isKnown && arguments != "" {
			p.Kept[i].Command = fmt.Sprintf("aws %s %s --region %s", arguments, quoteForShell(id), quoteForShell(p.Region))
		}
	}
}

// chooseDeleteCommand returns arguments like those in [deleteCommands], or "" if there are none.
func chooseDeleteCommand(kept Kept, have topology.Topology, ids topology.Bindings) string {
	rule, isRule := topology.Find[topology.SecurityGroupRule](have, kept.Ref)
	switch {
	case isRule:
		return fmt.Sprintf("ec2 revoke-security-group-%s --group-id %s --security-group-rule-ids", rule.Direction, ids[rule.Group])
	case strings.Contains(kept.route, ":"):
		return "ec2 delete-route --destination-ipv6-cidr-block " + kept.route + " --route-table-id"
	case kept.route != "":
		return "ec2 delete-route --destination-cidr-block " + kept.route + " --route-table-id"
	}
	return deleteCommands[kept.Ref.Kind]
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// quoteForShell makes one word of a name, because operators paste the commands, and names come from manifests.
func quoteForShell(name string) string {
	if plainWord.MatchString(name) {
		return name
	}

	name = strings.ReplaceAll(name, "`", "?") // Markdown output would turn it into a quote, which ends the word
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// ReleasesAddress reports whether the change returns an Elastic IP to AWS. A revert allocates a different address.
func (c Change) ReleasesAddress() bool {
	return c.Effect == Delete && c.Ref.Kind == topology.KindElasticIP
}
