package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/render"
	"github.com/quorate/quorate/topology"
)

// unlearned is what an instance is expected to take until it does its work, before any has told: about half
// of what its alarms allow for a planned replacement.
const unlearned = 5 * time.Minute

// rollout tells how the instances of a plan are replaced. Without a status of the control plane the members
// of etcd are counted as the manifest wants them.
func rollout(p Planned) render.Rollout {
	p = p.withAddonRolls()
	seen := p.Status
	out := render.Rollout{UpgradeStep: p.Plan.UpgradeStep}
	margins := wantedMargins(p.Cluster.Topology)
	if seen != nil {
		margins = seenMargins(*seen)
		out.QuorumLost = health.HasLostQuorum(seen.Observation())
	}
	ends := map[topology.Ref]int{}
	canaries := map[topology.Role]int{}
	for _, step := range p.Steps {
		began := 0
		for _, ref := range step.After {
			began = max(began, ends[ref])
		}
		if group, ok := step.Change.Drains(); ok && !p.Cluster.Policy.Stopped {
			s := p.stage(step, group)
			if group.Role == topology.ControlPlane {
				s.Margins = margins.takeOut(group.Ref())
				s.Now = gateNow(seen, group.Ref(), len(out.Stages) == 0)
				out.Members = margins.source
			}
			if first, exists := canaries[group.Role]; !exists {
				canaries[group.Role] = began + min(s.Each, s.Seconds)
			} else {
				began = max(began, first) // a group that rolls in parallel still waits for the first one's canary
			}
			out.Stages = append(out.Stages, s)
			began += s.Seconds
		}
		ends[step.Change.Ref] = began
		out.Seconds = max(out.Seconds, began)
	}
	return out
}

// stage is the roll of one group, but for what it does to etcd.
func (p Planned) stage(step order.Step, group topology.AutoScalingGroup) render.Stage {
	s := render.Stage{Group: group.Ref(), Role: group.Role, Zones: group.Zones, Instances: []render.Going{}, Order: step.Why, Gate: gateOf(group)}
	for _, m := range step.Change.Old {
		if m.Warm() {
			s.Warm++
		} else {
			s.Instances = append(s.Instances, render.Going{ID: m.ID, Zone: m.Zone, Why: m.Why})
		}
	}
	slices.SortFunc(s.Instances, func(a, b render.Going) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.ID, b.ID))
	})
	each, learned := readyAfter(p.State.Instances, group.Role)
	limits := p.Cluster.Rolling[group.Ref()]
	s.Each = render.Seconds(each)
	s.Learned = learned
	s.Within = render.Seconds(cmp.Or(limits.ReadyWithin, topology.DefaultReadyWithin))
	turns := len(s.Instances)
	if group.Role != topology.ControlPlane {
		s.Pace, turns = p.pace(step.Change, limits, len(s.Instances))
	}
	s.Seconds = turns * s.Each
	return s
}

// readyAfter is the median of what instances of a role took until they did their work, and of how many that
// is known.
func readyAfter(instances []topology.Instance, role topology.Role) (typical time.Duration, learned int) {
	var took []time.Duration
	for _, m := range instances {
		if m.Role == role && m.ReadyAfter > 0 {
			took = append(took, m.ReadyAfter)
		}
	}
	if len(took) == 0 {
		return unlearned, 0
	}
	slices.Sort(took)
	return took[len(took)/2], len(took)
}

// pace is how many instances of a group go at a time, and how many turns that takes.
func (p Planned) pace(c diff.Change, limits topology.RollingUpdate, going int) (pace *render.Pace, turns int) {
	members := topology.Members(c.Ref, p.State.Instances)
	proven := slices.ContainsFunc(members, func(m topology.Instance) bool { return m.InService() && !diff.Among(c.Old, m) })
	pace = &render.Pace{SurgeOnly: limits.SurgeOnly}
	pace.Surge, pace.Unavailable = limits.Pace(len(members))
	if pace.SurgeOnly {
		return pace, 0 // the operator who ends the instances decides how long that takes
	}
	pace.Canary = !proven && going > 1
	rest := going
	if pace.Canary {
		turns = 1
		rest = going - 1
	}
	width := pace.Surge + pace.Unavailable
	turns += (rest + width - 1) / width
	pace.Batches = turns
	return pace, turns
}

// gateOf is what has to hold before an instance of the group goes.
func gateOf(group topology.AutoScalingGroup) string {
	if group.Role == topology.ControlPlane {
		return "every other control-plane node is ready, the members of etcd are healthy voters without it, and a snapshot is fresh"
	}
	return "every control-plane node is ready"
}

// gateNow is the answer of the gate at this moment. The later control-plane nodes have to wait for the ones before in any
// case.
func gateNow(seen *controlplane.Status, group topology.Ref, first bool) string {
	if seen == nil || !first {
		return ""
	}
	verdict := seen.MayGo(group)
	if verdict.Answer == quorum.Proceed {
		return render.GateOpen
	}
	return fmt.Sprintf("%s: %s", verdict.Answer, verdict.Reason)
}

// A voter is a member of an etcd cluster, on the instance of a group.
type voter struct {
	etcd    string
	group   topology.Ref
	healthy bool
}

// margins are the voters of all etcd clusters, and who says so.
type margins struct {
	voters []voter
	source string
}

// seenMargins are as etcd answered. Learners have no vote.
func seenMargins(seen controlplane.Status) margins {
	all := margins{source: "members as etcd answered at " + seen.At.UTC().Format(time.TimeOnly) + " UTC"}
	for _, node := range seen.Nodes {
		for _, member := range node.Members {
			if !member.Learner {
				all.voters = append(all.voters, voter{member.Etcd, node.Group, member.Health == quorum.Healthy})
			}
		}
	}
	return all
}

// wantedMargins take every member that the manifest wants for a healthy one.
func wantedMargins(want topology.Topology) margins {
	all := margins{source: "members as the manifest wants them, all taken for healthy: etcd was not asked"}
	free := func(topology.Volume) topology.Ref { return topology.Ref{} }
	for group, volumes := range topology.SeatsOf(want, free) {
		for _, v := range volumes {
			all.voters = append(all.voters, voter{v.EtcdCluster, group, true})
		}
	}
	return all
}

// takeOut is what happens to the margins while the control-plane node of the group is replaced. The gate lets it go only
// when every other one has recovered, and it recovers itself, or the next one is not touched.
func (m margins) takeOut(group topology.Ref) []render.Margin {
	voters := map[string]int{}
	for _, v := range m.voters {
		voters[v.etcd]++
	}
	var out []render.Margin
	for _, v := range m.voters {
		if v.group != group {
			continue
		}
		n := voters[v.etcd]
		line := render.Margin{Etcd: v.etcd, Voters: n, Majority: n/2 + 1, Before: n, During: n - 1, After: n}
		if !v.healthy {
			line.Before--
		}
		out = append(out, line)
	}
	slices.SortFunc(out, func(a, b render.Margin) int { return cmp.Compare(a.Etcd, b.Etcd) })
	return out
}
