package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A headline names the main change of a plan, and counts the others.
type headline struct {
	main   string
	others int
}

// suffix returns what follows the main change, such as ", and 2 other changes".
func (h headline) suffix() string {
	if h.others == 0 {
		return ""
	}
	return ", and " + printable.Count(h.others, "other change")
}

// Headline names the plan's main change in terms of the manifests, and counts the others, as in "upgrade Kubernetes from 1.34.8 to
// 1.35.5, and 2 other changes". The result is a single printable line.
func (p Plan) Headline() string {
	h := p.headline()
	return printable.Line(h.main) + h.suffix()
}

// ShortHeadline is like [Plan.Headline], but shortens the main change so that the whole has at most limit characters.
func (p Plan) ShortHeadline(limit int) string {
	h := p.headline()
	return printable.Shorten(h.main, limit-len(h.suffix())) + h.suffix()
}

func (p Plan) headline() headline {
	if text := p.rotationHeadline(); text != "" {
		return headline{main: text, others: len(p.manifestPhrases())}
	}
	if text := p.describeAsWhole(); text != "" {
		return headline{main: text}
	}
	if phrases := p.manifestPhrases(); len(phrases) > 0 {
		return headline{main: phrases[0], others: len(phrases) - 1}
	}
	return p.resourceHeadline()
}

// describeAsWhole returns the headline of a plan that is empty, or that does one thing to the whole cluster. It returns "" for any
// other plan.
func (p Plan) describeAsWhole() string {
	switch {
	case len(p.Lines) == 0 && len(p.Security) > 0:
		return "change security settings"
	case len(p.Lines) == 0 && p.upgradesLater():
		return "upgrade Kubernetes to " + p.finalVersion() + " later, with no changes now"
	case len(p.Lines) == 0:
		return "no changes"
	case p.DeletesCluster:
		return "delete the cluster"
	case p.anyChange(diff.Change.RestoresEtcd):
		return "restore etcd from " + p.Lines[0].Change.Fields[0].Want
	case p.anyChange(diff.Change.Stops):
		return "stop the cluster"
	case p.createsCluster():
		return p.describeNewCluster()
	case p.NeverStarted && p.anyChange(createsControlPlaneGroup):
		return "finish creating the cluster" // an earlier reconcile has created the etcd volumes
	case p.anyChange(startsControlPlane):
		return "start the cluster"
	}
	return ""
}

func (p Plan) anyChange(matches func(diff.Change) bool) bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return matches(l.Change) })
}

// groupSides returns the desired and the actual Auto Scaling group of a change. A side is zero if it is absent or is not a
// group.
func groupSides(c diff.Change) (want, have topology.AutoScalingGroup) {
	want, _ = c.Want.(topology.AutoScalingGroup)
	have, _ = c.Have.(topology.AutoScalingGroup)
	return want, have
}

// groupName returns the name of the kops InstanceGroup, or the AWS name if the group has no tag with it.
func groupName(g topology.AutoScalingGroup) string { return cmp.Or(g.Tags[topology.TagGroup], g.Name) }

func startsControlPlane(c diff.Change) bool {
	want, have := groupSides(c)
	return have.Role == topology.ControlPlane && have.Max == 0 && want.Max > 0
}

func createsControlPlaneGroup(c diff.Change) bool {
	want, _ := groupSides(c)
	return c.Effect == diff.Create && want.Role == topology.ControlPlane
}

// createsCluster reports whether the plan creates etcd volumes and control-plane groups, and changes no existing ones. Adding a
// control-plane node does not count, because that changes the tags of the existing etcd volumes.
func (p Plan) createsCluster() bool {
	if p.anyChange(func(c diff.Change) bool { return diff.HostsEtcdMember(c.Have) }) {
		return false
	}

	createsMemberResource := func(kind topology.Kind) bool {
		return p.anyChange(func(c diff.Change) bool {
			return c.Effect == diff.Create && c.Ref.Kind == kind && diff.HostsEtcdMember(c.Want)
		})
	}
	return createsMemberResource(topology.KindVolume) && createsMemberResource(topology.KindAutoScalingGroup)
}

// describeNewCluster returns a headline such as "create the cluster with 3 control-plane nodes and 2–5 workers".
func (p Plan) describeNewCluster() string {
	var version string
	var controlPlane, minWorkers, maxWorkers int
	for _, line := range p.Lines {
		group, _ := groupSides(line.Change)
		if group.Role == topology.ControlPlane {
			version = cmp.Or(group.KubernetesVersion, version)
			controlPlane += group.Min
		} else if group.Role == topology.Worker {
			minWorkers += group.Min
			maxWorkers += group.Max
		}
	}

	text := fmt.Sprintf("create the cluster with %s and %s",
		printable.Count(controlPlane, "control-plane node"), countRange(minWorkers, maxWorkers, "worker"))
	if version != "" {
		text += ", on Kubernetes " + version
	}
	return text
}

// countRange returns a text such as "1 node", "3 nodes" or "3–6 nodes".
func countRange(least, most int, noun string) string {
	if least == most {
		return printable.Count(most, noun)
	}
	return fmt.Sprintf("%d–%d %ss", least, most, noun)
}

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
	return cmp.Or(kindNames[kind], strings.ReplaceAll(string(kind), "-", " "))
}

// CountResources returns a text such as "1 VPC" or "6 security group rules".
func CountResources(n int, kind topology.Kind) string {
	if kind == topology.KindScalingPolicy {
		return printable.Count(n, "scaling policy", "scaling policies")
	}
	return printable.Count(n, kindName(kind))
}
