package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// maxHeadline leaves room for a prefix in the 300 characters that the record of a rollout keeps.
const maxHeadline = 250

// Headline describes the plan's main edit in terms of the manifests, and names each other kind of edit, as in "upgrade Kubernetes from
// 1.34.8 to 1.35.5, and change the node image". The result is a single printable line.
func (p Plan) Headline() string { return p.ShortHeadline(maxHeadline) }

// ShortHeadline is like [Plan.Headline], with at most limit characters. The values of the main edit give way first. Only then are the
// least disruptive kinds counted instead of named.
func (p Plan) ShortHeadline(limit int) string {
	h := p.headline()
	if len(h.others) == 0 {
		suffix := h.suffix(0)
		return printable.Shorten(h.main.text, limit-len(suffix)) + suffix
	}

	for named := len(h.others); named >= 0; named-- {
		for _, main := range []string{h.main.text, h.main.brief()} {
			if text := printable.Line(main + h.suffix(named)); utf8.RuneCountInString(text) <= limit {
				return text
			}
		}
	}
	return printable.Shorten(h.main.brief(), limit-len(h.suffix(0))) + h.suffix(0)
}

// A headline has the main edit of a plan, and what else the plan does.
type headline struct {
	main edit
	// others has one edit of each other kind, the most disruptive first.
	others []edit
	// alike counts the further edits of the main one's setting. unnamed counts the changes in AWS that no edit explains.
	alike, unnamed int
}

func newHeadline(main edit, others []edit) headline {
	h := headline{main: main}
	for _, other := range others {
		i := slices.IndexFunc(h.others, other.isSameKind)
		switch {
		case other.object != "" && other.isSameKind(main):
			h.alike++
		case i >= 0:
			h.others[i].groups = slices.Concat(h.others[i].groups, other.groups)
		default:
			h.others = append(h.others, other)
		}
	}
	return h
}

// suffix returns what follows the main edit, such as ", delete group batch, and change sshAccess and kubelet". It names so many of the
// other kinds, and counts the rest.
func (h headline) suffix(named int) string {
	var clauses []string
	if h.alike > 0 {
		clauses = append(clauses, fmt.Sprintf("%d more like it", h.alike))
	}

	var objectsByVerb orderedGroups[string, string]
	for _, other := range h.others[:named] {
		objectsByVerb.add(other.verb, other.describeObject())
	}
	for verb, objects := range objectsByVerb.all() {
		clauses = append(clauses, verb+" "+printable.JoinWithAnd(objects))
	}

	if counted := h.unnamed + len(h.others) - named; counted > 0 {
		clauses = append(clauses, printable.Count(counted, "other change"))
	}
	if len(clauses) == 0 {
		return ""
	}

	clauses[len(clauses)-1] = "and " + clauses[len(clauses)-1]
	return ", " + strings.Join(clauses, ", ")
}

func (p Plan) headline() headline {
	edits := p.listEdits()
	if text := p.rotationHeadline(); text != "" {
		return newHeadline(edit{text: text}, append(edits, p.annotationEdits()...))
	}
	if text := p.describeAsWhole(); text != "" {
		return headline{main: edit{text: text}}
	}

	// A stop or a start resizes every group, which is no edit beside it.
	if text := p.describeOperation(); text != "" {
		return newHeadline(edit{text: text}, slices.DeleteFunc(edits, func(e edit) bool { return e.verb == resizeVerb }))
	}

	// An annotation alone says less than its effect, such as "replace the nodes of group batch".
	if len(edits) == 0 {
		return p.resourceHeadline()
	}
	return newHeadline(edits[0], append(edits[1:], p.annotationEdits()...))
}

// describeAsWhole returns the headline of a plan that is empty, or that creates or deletes the cluster. It returns "" for any other plan.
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
		return "" // it may create all volumes and groups of the control plane again
	case p.createsCluster():
		return p.describeNewCluster()
	case p.NeverStarted && p.anyChange(createsControlPlaneGroup):
		return "finish creating the cluster" // an earlier reconcile has created the etcd volumes
	}
	return ""
}

// describeOperation returns the main change of a plan that restores, stops or starts the cluster, and "" for any other plan.
func (p Plan) describeOperation() string {
	switch {
	case p.anyChange(diff.Change.RestoresEtcd):
		return "restore etcd from " + p.Lines[0].Change.Fields[0].Want
	case p.anyChange(diff.Change.Stops):
		return "stop the cluster"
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
		return headline{main: edit{text: "the manifests cannot be applied"}}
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
	return headline{main: edit{text: p.describeAction(main) + " " + object}, unnamed: len(changes) - len(names)}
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
