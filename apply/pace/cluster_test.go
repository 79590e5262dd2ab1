package pace

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const general Kind = "general"

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// zonal returns a cluster with a group of four old nodes in each of the zones a, b and c, and with this many validated successors.
func zonal(successors ...int) Cluster {
	cluster := Cluster{
		Now:     now,
		Cohorts: map[Kind]Cohort{general: {Size: 12, HasMovedPods: true}},
		Check:   func(string, bool) condition.Condition { return condition.Condition{} },
	}

	for i, zone := range zoneNames {
		member := Member{Ref: topology.Ref{Name: zone}, Kind: general, Zone: zone, Room: 100}
		member.Group = Group{Desired: 4, CurrentSurge: successors[i], Settings: maxSurge(1)}
		member.Settings.SlowStart = true

		for n := 1; n <= 4; n++ {
			inst := old(fmt.Sprint(zone, n))
			inst.NeedsTrial = true
			member.Instances = append(member.Instances, inst)
		}
		for n := range successors[i] {
			member.Instances = append(member.Instances, fresh(fmt.Sprint(zone, "-new", n)))
		}
		cluster.Members = append(cluster.Members, member)
	}
	return cluster
}

// edit changes the instances with these IDs, or all of them.
func (c Cluster) edit(change func(*Instance), ids ...string) {
	for _, member := range c.Members {
		for i, inst := range member.Instances {
			if len(ids) == 0 || slices.Contains(ids, inst.ID) {
				change(&member.Instances[i])
			}
		}
	}
}

func (c Cluster) editMembers(change func(*Member)) {
	for i := range c.Members {
		change(&c.Members[i])
	}
}

// onTrial puts a workload on trial some time ago. Since then, this many nodes have been emptied.
func (c Cluster) onTrial(ago time.Duration, emptied int) {
	cohort := c.Cohorts[general]
	cohort.FirstMoved = map[string]time.Time{"web": now.Add(-ago)}
	cohort.Emptied = slices.Repeat([]time.Time{now}, emptied)
	c.Cohorts[general] = cohort
}

func evicting(inst *Instance) { inst.Draining, inst.Evicting = true, true }
func ahead(inst *Instance)    { inst.Draining, inst.Targets, inst.IsAttached = true, 0, false }
func attached(inst *Instance) { inst.Targets, inst.IsAttached = 1, true }
func runsAhead(m *Member)     { m.MayRunAhead = true }

// moves is what all groups do together. Evict has the nodes that begin to lose their pods, and Leave those that are only cordoned.
type moves struct{ Evict, Leave, Return []string }

type shareCase struct {
	name    string
	cluster Cluster
	edit    func(*Cluster)
	want    moves
	// wait is what the last group waits for, if it matters.
	wait condition.MessageID
}

func runShareCases(t *testing.T, cases []shareCase) {
	t.Helper()
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			if tc.edit != nil {
				tc.edit(&tc.cluster)
			}
			parts := Share(tc.cluster)

			var got moves
			for _, member := range tc.cluster.Members {
				batch := parts[member.Ref].Batch
				got.Return = append(got.Return, batch.Return...)
				for _, inst := range member.Instances {
					starts, isHeld := slices.Contains(batch.Start, inst.ID), slices.Contains(batch.Held, inst.ID)
					switch {
					case starts && isHeld:
						got.Leave = append(got.Leave, inst.ID)
					case starts, inst.Draining && !inst.Evicting && !isHeld:
						got.Evict = append(got.Evict, inst.ID)
					}
				}
			}

			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("moves (-want +got):\n%s", diff)
			}
			if wait := parts[topology.Ref{Name: "c"}].Batch.Wait; tc.wait != "" && wait.MessageID != tc.wait {
				t.Errorf("the last group waits for %q, want %q", wait.MessageID, tc.wait)
			}
		})
	}
}

func TestSuccessorsBootAheadWithinTheRoom(t *testing.T) {
	withRoom := func(rooms ...int) func(*Cluster) {
		return func(c *Cluster) {
			for i, room := range rooms {
				c.Members[i].Room = room
			}
		}
	}

	for _, tc := range []struct {
		name    string
		cluster Cluster
		edit    func(*Cluster)
		// want has the surge that each group raises to, or zero.
		want []int
	}{
		{"each group's first node proves its template alone", zonal(1, 0, 0), withRoom(), []int{4, 1, 1}},
		{"then it gets one for each node that is left", zonal(1, 1, 1), withRoom(), []int{4, 4, 4}},
		{"and no more", zonal(1, 1, 4), func(c *Cluster) { c.Members[0].Instances = c.Members[0].Instances[2:] }, []int{2, 4, 0}},
		{"the groups share the room", zonal(1, 1, 1), withRoom(7, 7, 7), []int{3, 2, 2}},
		{"a large instance takes more of it", zonal(1, 1, 1), withRoom(8, 8, 2), []int{2, 2, 0}},
		{"what one has launched is not free", zonal(4, 1, 1), withRoom(6, 6, 6), []int{0, 0, 0}},
		{"without room, one group surges by one", zonal(0, 0, 0), withRoom(0, 0, 0), []int{1, 0, 0}},
		{"and no other beside it", zonal(0, 1, 0), withRoom(0, 0, 0), []int{0, 0, 0}},
		{"a stopped group launches none", zonal(1, 1, 1), func(c *Cluster) { c.Members[1].IsStopped = true }, []int{4, 0, 4}},
	} {
		tc.edit(&tc.cluster)
		parts := Share(tc.cluster)

		var got []int
		for _, member := range tc.cluster.Members {
			got = append(got, parts[member.Ref].Batch.Surge)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: the surges are %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestDrainsShareOneBudget(t *testing.T) {
	runShareCases(t, []shareCase{
		{name: "a quarter goes, in one zone", cluster: zonal(4, 4, 4), want: moves{Evict: []string{"a1", "a2", "a3"}}, wait: condition.OtherZoneDrains},
		{name: "that is a zone which can use the budget", cluster: zonal(1, 4, 1), want: moves{Evict: []string{"b1", "b2", "b3"}}},
		{
			name: "a drain in progress counts, and keeps the turn for its zone", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.edit(evicting, "b4") },
			want: moves{Evict: []string{"b1", "b2"}},
		},
		{
			name: "an empty node does neither", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.edit(func(inst *Instance) { evicting(inst); inst.Empty = true }, "b4") },
			want: moves{Evict: []string{"a1", "a2", "a3"}},
		},
		{
			name: "groups that take no turns share it too", cluster: zonal(1, 1, 4),
			edit: func(c *Cluster) { c.editMembers(func(m *Member) { m.Zone = "" }) },
			want: moves{Evict: []string{"a1", "b1", "c1"}},
		},
		{
			name: "a broken node costs none of it", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.edit(func(inst *Instance) { inst.Ready = false }, "c2") },
			want: moves{Evict: []string{"a1", "a2", "a3", "c2"}},
		},
		{
			name: "a zone that the gate refuses keeps no other waiting", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) {
				c.Check = func(id string, _ bool) (wait condition.Condition) {
					if id[0] == 'a' {
						wait = condition.Of(condition.CanaryFirst)
					}
					return wait
				}
			},
			want: moves{Evict: []string{"b1", "b2", "b3"}},
		},
		{
			name: "a small kind loses two nodes, however large the cluster is", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) {
				c.Cohorts["other"] = Cohort{Size: 100}
				c.Cohorts[general] = Cohort{Size: 4, HasMovedPods: true}
			},
			want: moves{Evict: []string{"a1", "a2"}},
		},
		{
			name: "its first node goes alone", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.Cohorts[general] = Cohort{Size: 12} },
			want: moves{Evict: []string{"a1"}},
		},
	})
}

func TestTrialsCountAcrossGroups(t *testing.T) {
	withMembers := func(c *Cluster, set Set, ids ...string) {
		c.Sets = map[string]Set{"db": set}
		c.edit(func(inst *Instance) { inst.Pods = map[string]int{"db": 1} }, ids...)
	}

	runShareCases(t, []shareCase{
		{name: "earlier drains count", cluster: zonal(0, 0, 4), edit: func(c *Cluster) { c.onTrial(time.Minute, 2) }, want: moves{Evict: []string{"c1"}}},
		{name: "none goes once it is spent", cluster: zonal(4, 4, 4), edit: func(c *Cluster) { c.onTrial(TrialTime, 3) }, wait: condition.WorkloadOnTrial},
		{
			name: "until the workload has passed", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.onTrial(TrialTime+time.Second, 3) },
			want: moves{Evict: []string{"a1", "a2", "a3"}},
		},
		{
			name: "a trial on another kind of node counts too", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) {
				c.Cohorts["other"] = Cohort{Size: 2, FirstMoved: map[string]time.Time{"web": now}, Emptied: []time.Time{now, now}}
			},
			want: moves{Evict: []string{"a1"}},
		},
		{
			name: "a revert waits for none", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { c.onTrial(time.Minute, 3); c.edit(func(inst *Instance) { inst.NeedsTrial = false }) },
			want: moves{Evict: []string{"a1", "a2", "a3"}},
		},
		{
			name: "the node with an untried workload goes first", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) {
				c.onTrial(time.Minute, 2)
				c.edit(func(inst *Instance) { inst.Pods = map[string]int{"web": 1} })
				c.edit(func(inst *Instance) { inst.Pods = map[string]int{"mail": 1} }, "b3")
			},
			want: moves{Evict: []string{"b3"}},
		},
		{
			name: "one member of three moves", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { withMembers(c, Set{Replicas: 3}, "a1", "a2", "a3") },
			want: moves{Evict: []string{"a1", "a4"}},
		},
		{
			name: "or two of five", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { withMembers(c, Set{Replicas: 5}, "a1", "a2", "a3") },
			want: moves{Evict: []string{"a1", "a2", "a4"}},
		},
		{
			name: "and no other while that is on trial", cluster: zonal(4, 4, 4),
			edit: func(c *Cluster) { withMembers(c, Set{Replicas: 3, AtRisk: 1}) },
		},
	})
}

func TestDeregistrationRunsAhead(t *testing.T) {
	behindBalancer := func(then func(*Cluster)) func(*Cluster) {
		return func(c *Cluster) { c.edit(attached); then(c) }
	}

	runShareCases(t, []shareCase{
		{
			name: "at first only within the budget", cluster: zonal(4, 4, 4),
			edit: behindBalancer(func(*Cluster) {}),
			want: moves{Leave: []string{"a1", "a2", "a3"}},
		},
		{
			name: "then for each node that has a successor", cluster: zonal(4, 2, 0),
			edit: behindBalancer(func(c *Cluster) { c.editMembers(runsAhead) }),
			want: moves{Leave: []string{"a1", "a2", "a3", "a4", "b1", "b2"}},
		},
		{
			name: "also for the load balancer of a Service", cluster: zonal(4, 1, 0),
			edit: func(c *Cluster) { c.edit(func(inst *Instance) { inst.Targets = 1 }); c.editMembers(runsAhead) },
			want: moves{Evict: []string{"a1", "a2", "a3"}, Leave: []string{"a4", "b1"}},
		},
		{
			name: "but not if the target follows a pod", cluster: zonal(4, 1, 0),
			edit: func(c *Cluster) {
				c.edit(func(inst *Instance) { inst.Targets, inst.HasLocalTarget = 1, true })
				c.editMembers(runsAhead)
			},
			want: moves{Evict: []string{"a1", "a2", "a3"}},
		},
		{
			name: "the evictions keep to the budget", cluster: zonal(4, 1, 0),
			edit: behindBalancer(func(c *Cluster) { c.editMembers(runsAhead); c.edit(ahead, "a1", "a2", "a3", "a4", "b1") }),
			want: moves{Evict: []string{"a1", "a2", "a3"}},
		},
		{
			name: "a later drain does not bring a node back", cluster: zonal(1, 4, 0),
			edit: func(c *Cluster) { c.edit(func(inst *Instance) { ahead(inst); inst.Deregistering = true }, "a1") },
			want: moves{Evict: []string{"b1", "b2", "b3"}},
		},
		{
			name: "and wait for the connections", cluster: zonal(1, 0, 0),
			edit: behindBalancer(func(c *Cluster) { c.edit(func(inst *Instance) { ahead(inst); inst.Deregistering = true }, "a1") }),
		},
		{
			name: "a node returns when a successor fails", cluster: zonal(2, 0, 0),
			edit: behindBalancer(func(c *Cluster) {
				c.onTrial(time.Minute, 3)
				c.edit(ahead, "a1", "a2")
				c.edit(func(inst *Instance) { inst.Failing = true }, "a-new0")
			}),
			want: moves{Return: []string{"a1"}},
		},
		{
			name: "all do in a pause, unless they have lost a pod", cluster: zonal(4, 0, 0),
			edit: behindBalancer(func(c *Cluster) {
				c.edit(ahead, "a1", "a2")
				c.edit(evicting, "a3")
				c.editMembers(func(m *Member) { m.IsStopped, m.MayRunAhead = true, true })
			}),
			want: moves{Return: []string{"a1", "a2"}},
		},
		{
			name: "and when the rollout is stuck", cluster: zonal(4, 1, 0),
			edit: behindBalancer(func(c *Cluster) {
				c.IsStuck = true
				c.editMembers(runsAhead)
				c.edit(evicting, "b1")
				c.edit(ahead, "a1", "a2")
			}),
			want: moves{Return: []string{"a1", "a2"}},
		},
		{
			name: "those beyond the budget do once the group may not run ahead", cluster: zonal(4, 0, 0),
			edit: behindBalancer(func(c *Cluster) { c.onTrial(time.Minute, 3); c.edit(ahead, "a1", "a2", "a3", "a4") }),
			want: moves{Return: []string{"a4"}},
		},
	})
}

func TestWhichInstancesAreGivenBack(t *testing.T) {
	idle := func(inst Instance) Instance { inst.Idle = true; return inst }

	for _, tc := range []struct {
		name       string
		keepsProof bool
		successors []Instance
		want       []string
	}{
		{"all that are idle", false, []Instance{idle(fresh("a3")), idle(fresh("b3"))}, []string{"a3", "b3"}},
		{"but for one that proves the template", true, []Instance{idle(fresh("a3")), idle(fresh("b3"))}, []string{"a3"}},
		{"which may be one with pods", true, []Instance{fresh("a3"), idle(fresh("b3"))}, []string{"b3"}},
		{"a first node that boots stays", true, []Instance{idle(fresh("a3").notReady())}, nil},
		{"so does one whose zone would be too small", false, []Instance{fresh("a3"), fresh("a4"), idle(fresh("b3"))}, nil},
		{"one that is leaving goes on", false, []Instance{idle(fresh("a3").draining())}, []string{"a3"}},
	} {
		instances := append([]Instance{old("a1"), old("b1")}, tc.successors...)
		got := SelectIdle(Group{Desired: 2, CurrentSurge: len(tc.successors), Instances: instances}, tc.keepsProof)
		if diff := cmp.Diff(tc.want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tc.name, diff)
		}
	}

	standsIn := Group{Desired: 1, CurrentSurge: 1, Instances: []Instance{old("a1").draining(), idle(fresh("a2"))}}
	if got := SelectIdle(standsIn, false); len(got) > 0 {
		t.Errorf("%v is given back, although a drain in progress needs it", got)
	}
}

func TestGroupsAreOfOneKindIfOnlyTheirNamesDiffer(t *testing.T) {
	kindOf := func(name string, edit func(*topology.AutoScalingGroup, *topology.LaunchTemplate)) Kind {
		group := topology.AutoScalingGroup{Name: name, Zones: []string{name}, Tags: topology.Tags{topology.TagGroup: name}}
		group.BootFiles = []topology.BootFile{{Path: name, Content: "nodeLabels:\n  kops.k8s.io/instancegroup: " + name + "\n"}}
		template := topology.LaunchTemplate{
			Name:     name,
			UserData: "InstanceGroupName: " + name + "\nNodeupConfigHash: hash-of-" + name + "\n",
			Tags:     topology.Tags{"Name": name + ".example.com", topology.TagLabelPrefix + "kops.k8s.io/instancegroup": name},
		}
		edit(&group, &template)
		return KindOf(group, template)
	}

	keep := func(*topology.AutoScalingGroup, *topology.LaunchTemplate) {}
	if kindOf("a", keep) != kindOf("b", keep) {
		t.Error("two zones are of different kinds")
	}

	for what, edit := range map[string]func(*topology.AutoScalingGroup, *topology.LaunchTemplate){
		"type":   func(_ *topology.AutoScalingGroup, t *topology.LaunchTemplate) { t.InstanceType = "m5.large" },
		"script": func(_ *topology.AutoScalingGroup, t *topology.LaunchTemplate) { t.UserData += "reboot\n" },
		"taint": func(_ *topology.AutoScalingGroup, t *topology.LaunchTemplate) {
			t.Tags[topology.TagTaintPrefix+"db"] = ":NoSchedule"
		},
		"boot file": func(g *topology.AutoScalingGroup, _ *topology.LaunchTemplate) {
			g.BootFiles[0].Content += "maxPods: 9\n"
		},
		"mix": func(g *topology.AutoScalingGroup, _ *topology.LaunchTemplate) {
			g.Mixed.Overrides = []topology.InstanceOverride{{InstanceType: "m5.large"}}
		},
	} {
		if kindOf("a", keep) == kindOf("b", edit) {
			t.Errorf("a group with another %s is of the same kind", what)
		}
	}
}
