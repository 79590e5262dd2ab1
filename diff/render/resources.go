package render

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// effectVerbs has the verb of a headline for each effect but Roll and Forbid.
var effectVerbs = map[diff.Effect]string{
	diff.Create:  "create",
	diff.InPlace: "update",
	diff.Replace: "replace",
	diff.Delete:  "delete",
	diff.Retire:  "delete",
}

// resourceHeadline returns a headline that names AWS resources. It is for a plan that edits no manifest field, such as one caused
// by annotations, addons or drift.
func (p Plan) resourceHeadline() headline {
	var changes []diff.Change
	for _, line := range p.Lines {
		if line.Change.Effect != diff.Forbid {
			changes = append(changes, line.Change)
		}
	}
	if len(changes) == 0 {
		return headline{main: "the manifests cannot be applied"}
	}

	// The main change includes all that do the same to resources of the same kind.
	main := slices.MaxFunc(changes, func(a, b diff.Change) int { return importance(a) - importance(b) })
	var names []string
	for _, change := range changes {
		if p.describeAction(change) == p.describeAction(main) && change.Ref.Kind == main.Ref.Kind {
			group, _ := groupSides(change)
			names = append(names, cmp.Or(groupName(group), change.Ref.Name))
		}
	}

	object := CountResources(len(names), main.Ref.Kind)
	if concernsNodes(main) {
		object = formatGroupNames(names)
	} else if len(names) == 1 {
		object = kindName(main.Ref.Kind) + " " + shortenValue(names[0])
	}
	return headline{main: p.describeAction(main) + " " + object, others: len(changes) - len(names)}
}

// importance ranks a change for the headline: the more it disrupts, the higher. A new resource ranks above an update, because
// updates often only refer to it.
func importance(c diff.Change) int {
	switch {
	case c.Destroys():
		return 4
	case len(c.Old) > 0:
		return 3
	case concernsNodes(c):
		return 2
	case c.Effect == diff.Create:
		return 1
	}
	return 0
}

// concernsNodes reports whether a change replaces the nodes of a group, or decides what its next ones run.
func concernsNodes(c diff.Change) bool { return c.Effect == diff.Roll || c.RestoresTemplate() }

// describeAction returns the beginning of the headline for a change, such as "create" or "replace the nodes of".
func (p Plan) describeAction(c diff.Change) string {
	if !concernsNodes(c) {
		return effectVerbs[c.Effect]
	}

	isHeld := slices.ContainsFunc(p.Rollout.Stages, func(s Stage) bool { return s.Group == c.Ref && s.Held > 0 })
	switch {
	case isHeld:
		return "hold the nodes of"
	case len(c.Old) == 0:
		return "change the launch template of"
	}
	return "replace the nodes of"
}

// kindNames has the names of the kinds that are not simply written with spaces instead of dashes.
var kindNames = map[topology.Kind]string{
	topology.KindAutoScalingGroup:  "Auto Scaling group",
	topology.KindClassicELB:        "Classic load balancer",
	topology.KindDHCPOptions:       "DHCP option set",
	topology.KindDNSRecord:         "DNS record",
	topology.KindEgressOnlyGateway: "egress-only internet gateway",
	topology.KindElasticIP:         "Elastic IP",
	topology.KindIAMRole:           "IAM role",
	topology.KindNATGateway:        "NAT gateway",
	topology.KindOIDCProvider:      "OIDC provider",
	topology.KindStoreFile:         "state store file",
	topology.KindStoreSecret:       "state store secret",
	topology.KindVPC:               "VPC",
	topology.KindVPCCIDR:           "VPC CIDR block",
}

func kindName(kind topology.Kind) string {
	if name, found := kindNames[kind]; found {
		return name
	}
	return strings.ReplaceAll(string(kind), "-", " ")
}

// CountResources returns a text such as "1 VPC" or "6 security group rules".
func CountResources(n int, kind topology.Kind) string {
	if kind == topology.KindScalingPolicy {
		return printable.Count(n, "scaling policy", "scaling policies")
	}
	return printable.Count(n, kindName(kind))
}
