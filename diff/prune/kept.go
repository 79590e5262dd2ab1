package prune

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// listKeptRoutes lists the routes that earlier manifests asked for, and that AWS still has.
func listKeptRoutes(in diff.Input, plan *diff.Plan) {
	for _, want := range topology.Of[topology.RouteTable](in.Want) {
		have, _ := topology.Find[topology.RouteTable](in.Have, want.Ref())
		for _, route := range listExtraRoutes(want, have) {
			item := diff.RouteItem(have, route)
			if !in.Inventory.Contains(item.String()) {
				continue
			}

			plan.Kept = append(plan.Kept, diff.Kept{
				Ref:    item.Ref,
				Part:   "routes[" + item.Key + "]",
				Reason: "like kops, Quorate deletes no route, so traffic still goes to " + route.Target.Name,
				Route:  item.Key,
				Access: security.Finding{
					Category: security.NetworkAccess,
					Summary:  "The route to " + item.Key + " stays until you delete it",
					Path:     item.String(),
				},
			})
		}
	}
}

// listExtraRoutes returns the routes of have to the destinations for which want has none. No plan changes them.
func listExtraRoutes(want, have topology.RouteTable) []topology.Route {
	return slices.DeleteFunc(slices.Clone(have.Routes), func(route topology.Route) bool {
		return slices.ContainsFunc(want.Routes, func(wanted topology.Route) bool { return wanted.Destination == route.Destination })
	})
}

// listKeptRecords lists the records of a custom name that the plan removes from the Cluster. Records have no tags, so Quorate finds
// only those with kops's standard names, and with the names in the current manifests.
func listKeptRecords(in diff.Input, plan *diff.Plan) {
	stored, _ := plan.Change(diff.ClusterManifestRef).Have.(topology.StoreFile)
	words := strings.Fields(stored.Content)

	for _, item := range in.Inventory {
		record, isRecord := strings.CutPrefix(item, string(topology.KindDNSRecord)+"/")
		name, _, _ := strings.Cut(record, "/")
		if !isRecord || !slices.Contains(words, name) {
			continue
		}

		ref := topology.Ref{Kind: topology.KindDNSRecord, Name: record}
		_, isWanted := in.Want.Get(ref)
		_, isObserved := in.Have.Get(ref)
		if !isWanted && !isObserved {
			const reason = "like kops, Quorate leaves the record of a former name; delete it in Route 53"
			plan.Kept = append(plan.Kept, diff.Kept{Ref: ref, Reason: reason})
		}
	}
}

// withOpenAccess adds a security finding to a rule that is handed over while it admits a range of addresses: the access lists of
// the manifests no longer narrow it.
func withOpenAccess(kept diff.Kept, resource topology.Resource) diff.Kept {
	rule, isRule := resource.(topology.SecurityGroupRule)
	admitsAddresses := isRule && rule.Direction == topology.Ingress && rule.Peer.IsZero()
	if !kept.HandedOver || !admitsAddresses {
		return kept
	}

	kept.Access = security.Finding{
		Category: security.NetworkAccess,
		Summary:  rule.Group.String() + " stays open to " + cmp.Or(rule.PrefixList, rule.CIDR.String()),
		Path:     kept.Name(),
	}
	return kept
}

// listKeptLabels lists the cloudLabels that the plan removes from the Cluster, and that stay on resources whose extra tags are
// left alone.
func listKeptLabels(in diff.Input, plan *diff.Plan) {
	config := plan.Change(diff.ClusterManifestRef)
	for _, key := range lists.Subtract(listCloudLabels(config.Have), listCloudLabels(config.Want)) {
		var tagged []topology.Ref
		for ref, want := range in.Want.All() {
			have, exists := in.Have.Get(ref)
			if exists && keepsExtraTag(key, want, have) {
				tagged = append(tagged, ref)
			}
		}
		if len(tagged) == 0 {
			continue
		}

		plan.Kept = append(plan.Kept, diff.Kept{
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

	compared := diff.Change{Fields: diff.Compare(want, have)}
	return !compared.Has("tags[" + key + "]")
}

func listCloudLabels(config topology.Resource) []string {
	file, _ := config.(topology.StoreFile)
	cluster := manifest.Parse(manifest.Set{Documents: []string{file.Content}}).Cluster
	labels, _ := yamldoc.Value(cluster, "spec", "cloudLabels").(map[string]any)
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

// AddRemovalCommands sets [diff.Kept.Command] for what the plan keeps in AWS, and sorts plan.Kept so that the commands can be run in order.
// ids are the bindings of have. plan.Region must be set.
func AddRemovalCommands(plan *diff.Plan, have topology.Topology, ids topology.Bindings) {
	// A kind sorts after those that it needs.
	slices.SortStableFunc(plan.Kept, func(a, b diff.Kept) int {
		return topology.CompareRefs(topology.Ref{Kind: b.Ref.Kind}, topology.Ref{Kind: a.Ref.Kind})
	})

	for i, kept := range plan.Kept {
		id, isKnown := ids.ID(kept.Ref)
		if arguments := chooseDeleteCommand(kept, have, ids); isKnown && arguments != "" {
			plan.Kept[i].Command = fmt.Sprintf("aws %s %s --region %s", arguments, quoteForShell(id), quoteForShell(plan.Region))
		}
	}
}

// chooseDeleteCommand returns arguments like those in [deleteCommands], or "" if there are none.
func chooseDeleteCommand(kept diff.Kept, have topology.Topology, ids topology.Bindings) string {
	rule, isRule := topology.Find[topology.SecurityGroupRule](have, kept.Ref)
	switch {
	case isRule:
		return fmt.Sprintf("ec2 revoke-security-group-%s --group-id %s --security-group-rule-ids", rule.Direction, ids[rule.Group])
	case strings.Contains(kept.Route, ":"):
		return "ec2 delete-route --destination-ipv6-cidr-block " + kept.Route + " --route-table-id"
	case kept.Route != "":
		return "ec2 delete-route --destination-cidr-block " + kept.Route + " --route-table-id"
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

// WarnOfMovedSubnets warns of each subnet with instances that the plan takes from a route table which is not the cluster's.
func WarnOfMovedSubnets(in diff.Input, plan *diff.Plan) {
	var managed []topology.Ref
	for _, table := range topology.Of[topology.RouteTable](in.Have) {
		managed = append(managed, table.Subnets...)
	}

	for _, change := range plan.Changes {
		want, _ := change.Want.(topology.RouteTable)
		for _, subnet := range lists.Subtract(want.Subnets, managed) {
			if slices.ContainsFunc(in.Instances, func(instance topology.Instance) bool { return instance.Subnet == subnet }) {
				plan.Warnf("%s moves to %s: it loses the routes of its present table, and its outbound address may change", subnet, change.Ref)
			}
		}
	}
}
