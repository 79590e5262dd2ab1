package pace

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// old and fresh return a validated instance. Its zone is the first letter of its ID.
func old(id string) Instance   { return Instance{ID: id, Zone: id[:1], Ready: true, Old: true} }
func fresh(id string) Instance { return Instance{ID: id, Zone: id[:1], Ready: true} }

func (inst Instance) notReady() Instance      { inst.Ready = false; return inst }
func (inst Instance) validating() Instance    { inst.Validating = true; return inst }
func (inst Instance) waiting() Instance       { inst.Waits = true; return inst }
func (inst Instance) cordoned() Instance      { inst.Cordoned = true; return inst }
func (inst Instance) serving() Instance       { inst.Targets = 1; return inst }
func (inst Instance) crashing() Instance      { inst.HasFailingPod = true; return inst }
func (inst Instance) draining() Instance      { inst.Draining = true; return inst }
func (inst Instance) deregistering() Instance { inst.Deregistering = true; return inst.draining() }
func (inst Instance) empty() Instance         { inst.Empty = true; return inst.draining() }
func (inst Instance) blocked() Instance       { inst.Blocked = true; return inst }
func (inst Instance) detached() Instance      { inst.Detached = true; return inst }
func (inst Instance) leaving() Instance       { inst.Leaving = true; return inst }

func maxSurge(count int) topology.RollingUpdate       { return limits(count, 0) }
func maxUnavailable(count int) topology.RollingUpdate { return limits(0, count) }

func limits(surge, unavailable int) topology.RollingUpdate {
	return topology.RollingUpdate{MaxSurge: topology.Count{N: surge}, MaxUnavailable: topology.Count{N: unavailable}}
}

// A batchCase has a group, with its instances apart, and the batch that is expected for it.
type batchCase struct {
	name      string
	group     Group
	instances []Instance
	want      Batch
	wantWait  condition.MessageID
}

func runBatchCases(t *testing.T, decide func(Group) Batch, cases []batchCase) {
	t.Helper()

	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			tc.group.Instances = tc.instances

			got := decide(tc.group)

			if got.Wait.MessageID != tc.wantWait {
				t.Errorf("the batch waits for %q (%s), want %q", got.Wait.MessageID, got.Wait, tc.wantWait)
			}
			got.Wait = condition.Condition{}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("batch (-want +got):\n%s", diff)
			}
		})
	}
}

func TestARolloutBeginsWithOneCanary(t *testing.T) {
	runBatchCases(t, Next, []batchCase{
		{
			name:      "the canary is a surge of one, whatever maxSurge allows",
			group:     Group{Desired: 3, Settings: maxSurge(3)},
			instances: []Instance{old("a1"), old("b1"), old("c1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "nothing more happens until it has launched",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: limits(2, 1)},
			instances: []Instance{old("a1"), old("b1")},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "nor until it is Ready",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: limits(2, 1)},
			instances: []Instance{old("a1"), old("b1"), fresh("a2").notReady()},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "nor until it is validated",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: limits(2, 1)},
			instances: []Instance{old("a1"), old("b1"), fresh("a2").validating()},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "without a surge, the first instance goes alone",
			group:     Group{Desired: 3, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1"), old("b1"), old("c1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "the second waits while the first terminates",
			group:     Group{Desired: 3, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1").leaving(), old("b1"), old("c1")},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "one broken instance makes way for the canary, and costs nothing",
			group:     Group{Desired: 3, Settings: maxSurge(1)},
			instances: []Instance{old("a1"), old("b1").notReady(), old("c1").notReady()},
			want:      Batch{Start: []string{"b1"}},
		},
		{
			name:      "a second commit gets a canary although the first still uses the surge",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").blocked(), old("b1"), old("a2")},
			want:      Batch{Surge: 2},
		},
		{
			name:      "a third commit does not raise the group further",
			group:     Group{Desired: 2, CurrentSurge: 2, Settings: maxSurge(1)},
			instances: []Instance{old("a1"), old("b1"), old("a2"), old("b2")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "an instance that waits for its turn is neither replaced nor a canary",
			group:     Group{Desired: 3, Settings: maxUnavailable(3)},
			instances: []Instance{old("a1").waiting(), old("b1"), old("c1")},
			want:      Batch{Start: []string{"b1"}},
		},
		{
			name:      "a group that has given up an instance surges for its next canary",
			group:     Group{Desired: 2, Settings: maxUnavailable(1), CanaryLost: true},
			instances: []Instance{old("a1"), old("b1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "it gives up no second instance that works",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxUnavailable(1), CanaryLost: true},
			instances: []Instance{old("a1"), old("b1"), old("a2")},
			wantWait:  condition.CanaryLost,
		},
		{
			name:      "it does give up one that a lower desired capacity has no room for",
			group:     Group{Desired: 2, CurrentSurge: 2, ExceedsCapacity: true, Settings: maxSurge(1), CanaryLost: true},
			instances: []Instance{old("a1"), old("b1"), old("a2"), old("b2")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "it does give up a broken one",
			group:     Group{Desired: 2, Settings: maxUnavailable(1), CanaryLost: true},
			instances: []Instance{old("a1"), old("b1").notReady()},
			want:      Batch{Start: []string{"b1"}},
		},
		{
			name:      "it goes on once a new instance works",
			group:     Group{Desired: 2, Settings: maxUnavailable(1), CanaryLost: true},
			instances: []Instance{old("a1"), fresh("b1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "old instances that take no pods get room before the first drain",
			group:     Group{Desired: 2, Settings: maxUnavailable(1), NeedsRoom: true},
			instances: []Instance{old("a1"), old("b1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "a node pool never surges",
			group:     Group{Desired: 2, Settings: maxSurge(1), CannotSurge: true, NeedsRoom: true, RunsQuorate: true},
			instances: []Instance{old("a1"), old("b1")},
			want:      Batch{Start: []string{"a1"}},
		},
	})
}

func TestHowManyInstancesAreReplacedAtOnce(t *testing.T) {
	percent := func(n int) topology.RollingUpdate {
		return topology.RollingUpdate{MaxUnavailable: topology.Count{N: n, Percent: true}}
	}

	runBatchCases(t, Next, []batchCase{
		{
			name:      "a group without old instances is done",
			group:     Group{Desired: 2, Settings: maxSurge(1)},
			instances: []Instance{fresh("a1"), fresh("b1")},
		},
		{
			name:  "so is one without any",
			group: Group{Settings: maxSurge(1)},
		},
		{
			name:      "the last termination is waited for",
			group:     Group{Desired: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").leaving(), fresh("a2")},
			wantWait:  condition.InstancesEnding,
		},
		{
			name:      "each validated surge frees one instance",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1"), old("b1"), fresh("c1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "the next waits for the successor of the last",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("b1"), fresh("c1"), fresh("a2").validating()},
			wantWait:  condition.PaceWaits,
		},
		{
			name:      "after the canary the group gets its whole surge",
			group:     Group{Desired: 3, CurrentSurge: 1, Settings: maxSurge(2)},
			instances: []Instance{old("a1"), old("b1"), old("c1"), fresh("c2")},
			want:      Batch{Surge: 2, Start: []string{"a1"}},
		},
		{
			name:      "the last successor waits while it could launch in a zone that has its new instance",
			group:     Group{Desired: 3, CurrentSurge: 1, Settings: maxSurge(2)},
			instances: []Instance{old("a1"), fresh("a2"), fresh("b2"), old("c1")},
			want:      Batch{Start: []string{"c1"}},
		},
		{
			name:      "it launches no more than it has old instances",
			group:     Group{Desired: 3, Settings: maxSurge(3)},
			instances: []Instance{old("a1"), fresh("b1"), fresh("c1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "an instance whose connections drain does not count against maxSurge",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").deregistering(), old("b1"), fresh("b2")},
			want:      Batch{Surge: 2, Continue: []string{"a1"}, MayPostpone: []string{"a1"}},
		},
		{
			name:      "that gives no surge to a group that has none",
			group:     Group{Desired: 3, Settings: maxUnavailable(1)},
			instances: []Instance{old("a1").deregistering(), old("b1"), fresh("c1")},
			want:      Batch{Continue: []string{"a1"}, MayPostpone: []string{"a1"}},
		},
		{
			name:      "an instance that kops has detached uses up the surge",
			group:     Group{Desired: 2, Settings: maxSurge(1)},
			instances: []Instance{old("a1"), old("b1").detached(), fresh("b2")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "one that is detached and empty does not",
			group:     Group{Desired: 2, Settings: maxSurge(1)},
			instances: []Instance{old("a1"), old("b1").detached().empty(), fresh("b2")},
			want:      Batch{Surge: 1, Continue: []string{"b1"}},
		},
		{
			name:      "as many go as may be unavailable",
			group:     Group{Desired: 4, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1"), old("b1"), old("c1"), fresh("d1")},
			want:      Batch{Start: []string{"a1", "b1"}},
		},
		{
			name:      "maxSurge and maxUnavailable are used together",
			group:     Group{Desired: 3, Settings: limits(1, 1)},
			instances: []Instance{old("a1"), old("b1"), fresh("c1")},
			want:      Batch{Surge: 1, Start: []string{"a1"}},
		},
		{
			name:      "a percentage is one of the group's size",
			group:     Group{Desired: 4, Settings: percent(50)},
			instances: []Instance{old("a1"), old("b1"), old("c1"), fresh("d1")},
			want:      Batch{Start: []string{"a1", "b1"}},
		},
		{
			name:      "one that is too small for an instance still replaces one",
			group:     Group{Desired: 3, Settings: percent(10)},
			instances: []Instance{old("a1"), old("b1"), fresh("c1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "an instance that is validating goes if the group can spare it",
			group:     Group{Desired: 1, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").validating(), fresh("b1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "it stays if the group needs it",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").validating(), fresh("b1")},
			wantWait:  condition.PaceWaits,
		},
		{
			name:      "a group that runs Quorate surges although its settings do not",
			group:     Group{Desired: 1, Settings: maxUnavailable(1), RunsQuorate: true},
			instances: []Instance{old("a1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "it also does so after its canary, which may be full",
			group:     Group{Desired: 2, Settings: maxUnavailable(1), RunsQuorate: true},
			instances: []Instance{old("a1"), fresh("b1")},
			want:      Batch{Surge: 1},
		},
		{
			name:      "that surge does not make its batches larger",
			group:     Group{Desired: 3, CurrentSurge: 1, Settings: maxUnavailable(2), RunsQuorate: true},
			instances: []Instance{old("a1"), old("b1"), old("c1"), fresh("d1")},
			want:      Batch{Start: []string{"a1", "b1"}},
		},
	})
}

// Without the property that a case names, a1 would go first.
func TestWhichInstanceGoesFirst(t *testing.T) {
	for _, tc := range []struct {
		name      string
		instances []Instance
		want      string
	}{
		{name: "one that an operator has cordoned", instances: []Instance{old("a1"), old("b1").cordoned()}, want: "b1"},
		{name: "one whose drain has not been blocked", instances: []Instance{old("a1").blocked(), old("b1")}, want: "b1"},
		{name: "one that is still a member", instances: []Instance{old("a1").detached(), old("b1")}, want: "b1"},
		{name: "one that is broken", instances: []Instance{old("a1"), old("b1").notReady()}, want: "b1"},
		{name: "one on which a pod crashes", instances: []Instance{old("a1"), old("b1").crashing()}, want: "b1"},
		{name: "one that is no healthy target", instances: []Instance{old("a1").serving(), old("b1")}, want: "b1"},
		{name: "one from the zone with the most old instances", instances: []Instance{old("a1"), old("b1"), old("b2")}, want: "b1"},
		{name: "one outside the zone of the surge", instances: []Instance{old("a1"), old("b1"), fresh("a2")}, want: "b1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			batch := Next(Group{Desired: 1, Instances: append(tc.instances, fresh("c1")), Settings: maxUnavailable(1)})

			if len(batch.Start) == 0 || batch.Start[0] != tc.want {
				t.Errorf("Next() starts %q, want %s first", batch.Start, tc.want)
			}
		})
	}
}

func TestWhichDrainsContinue(t *testing.T) {
	raised := func(desired int) Group { return Group{Desired: desired, CurrentSurge: 1, Settings: maxSurge(1)} }

	runBatchCases(t, Next, []batchCase{
		{
			name:      "all do once the template has worked",
			group:     Group{Desired: 3, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1").draining(), old("b1").draining(), fresh("c1")},
			want:      Batch{Continue: []string{"a1", "b1"}},
		},
		{
			name:      "only one does for a template that has not",
			group:     Group{Desired: 2, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1").draining(), old("b1").draining()},
			want:      Batch{Continue: []string{"a1", "b1"}, Return: []string{"b1"}},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "that one is empty if possible, and a broken node does not return",
			group:     Group{Desired: 3, Settings: maxUnavailable(3)},
			instances: []Instance{old("a1").draining().notReady(), old("b1").draining(), old("c1").empty()},
			want:      Batch{Continue: []string{"a1", "b1", "c1"}, Return: []string{"b1"}},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "a second empty node returns too",
			group:     Group{Desired: 2, Settings: maxUnavailable(2)},
			instances: []Instance{old("a1").empty(), old("b1").empty()},
			want:      Batch{Continue: []string{"a1", "b1"}, Return: []string{"a1"}},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "one that has made room only waits, and a canary launches",
			group:     Group{Desired: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").empty().detached(), old("a2")},
			want:      Batch{Surge: 1, Continue: []string{"a1"}, Held: []string{"a1"}},
			wantWait:  condition.CanaryFirst,
		},
		{
			name:      "a drain may make way for an instance that has not been tried",
			group:     raised(2),
			instances: []Instance{old("a1").draining(), old("b1"), fresh("c1")},
			want:      Batch{Continue: []string{"a1"}, MayPostpone: []string{"a1"}},
		},
		{
			name:      "it does not if its node would stay cordoned",
			group:     raised(2),
			instances: []Instance{old("a1").draining().cordoned(), old("b1"), fresh("c1")},
			want:      Batch{Continue: []string{"a1"}},
		},
		{
			name:      "nor if its node is not Ready",
			group:     raised(2),
			instances: []Instance{old("a1").draining().notReady(), old("b1"), fresh("c1")},
			want:      Batch{Continue: []string{"a1"}},
		},
		{
			name:      "nor if the others have been tried",
			group:     raised(2),
			instances: []Instance{old("a1").draining(), old("b1").blocked(), fresh("c1")},
			want:      Batch{Continue: []string{"a1"}},
		},
		{
			name:      "after two blocked batches it stays, so that it becomes overdue",
			group:     raised(4),
			instances: []Instance{old("a1").draining(), old("b1").blocked(), old("b2").blocked(), old("c1"), fresh("c2")},
			want:      Batch{Continue: []string{"a1"}},
		},
		{
			name:      "a postponed drain is tried again when it is the last",
			group:     raised(1),
			instances: []Instance{old("a1").blocked(), fresh("b1")},
			want:      Batch{Start: []string{"a1"}},
		},
	})
}

func TestRetireRespectsRollingUpdateSettings(t *testing.T) {
	one := Group{Desired: 3, Settings: maxSurge(1)}

	runBatchCases(t, Retire, []batchCase{
		{
			name:      "one instance goes at a time, without a canary or a surge",
			group:     one,
			instances: []Instance{old("a1"), old("b1"), old("c1")},
			want:      Batch{Start: []string{"a1"}},
		},
		{
			name:      "maxSurge and maxUnavailable add up",
			group:     Group{Desired: 3, Settings: limits(1, 1)},
			instances: []Instance{old("a1"), old("b1"), old("c1")},
			want:      Batch{Start: []string{"a1", "b1"}},
		},
		{
			name:      "a drain that has begun goes first",
			group:     one,
			instances: []Instance{old("a1"), old("b1").draining(), fresh("c1")},
			want:      Batch{Continue: []string{"b1"}},
		},
		{
			name:      "an empty node no longer counts",
			group:     one,
			instances: []Instance{old("a1"), old("b1").empty(), fresh("c1")},
			want:      Batch{Start: []string{"a1"}, Continue: []string{"b1"}},
		},
		{
			name:      "the next waits until the last has ended",
			group:     one,
			instances: []Instance{old("a1").leaving(), old("b1"), fresh("c1")},
			wantWait:  condition.InstancesEnding,
		},
		{
			name:  "a node with a crashing pod goes even before a cordoned one",
			group: one,
			instances: []Instance{
				{ID: "a1", Zone: "a", Old: true, Ready: true, Cordoned: true},
				{ID: "b1", Zone: "b", Old: true, Ready: true, HasFailingPod: true},
			},
			want: Batch{Start: []string{"b1"}},
		},
		{
			name:      "the next comes from the largest zone, although one of its instances stays",
			group:     one,
			instances: []Instance{old("a1"), old("b1"), old("c1"), fresh("c2")},
			want:      Batch{Start: []string{"c1"}},
		},
		{
			name:      "a batch is spread over the zones",
			group:     Group{Desired: 6, Settings: maxSurge(3)},
			instances: []Instance{old("a1"), old("a2"), old("b1"), old("b2"), old("c1"), fresh("c2")},
			want:      Batch{Start: []string{"a1", "b1", "c1"}},
		},
		{
			name:      "a group without surplus instances is done",
			group:     one,
			instances: []Instance{fresh("c1")},
		},
	})
}

// The instances that are empty are those that end.
func TestWhichInstancesEndWithoutAReplacement(t *testing.T) {
	for _, tc := range []struct {
		name      string
		group     Group
		instances []Instance
		want      []string
	}{
		{
			name:      "none does without a surge",
			group:     Group{Desired: 2, Settings: maxUnavailable(1)},
			instances: []Instance{old("a1").empty(), fresh("b1")},
		},
		{
			name:      "none does while another needs the surge",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").empty(), old("b1"), fresh("a2")},
		},
		{
			name:      "the last one gives the surge back",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").empty(), fresh("a2"), fresh("b1")},
			want:      []string{"a1"},
		},
		{
			name:      "it is replaced if its zone would be two short",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("b1").empty(), fresh("a1"), fresh("a2")},
		},
		{
			name:      "of two, the one in the larger zone does",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: limits(1, 1)},
			instances: []Instance{old("a1").empty(), old("b1").empty(), fresh("b2")},
			want:      []string{"b1"},
		},
		{
			name:      "a surge shrinks with the old instances that are left",
			group:     Group{Desired: 2, CurrentSurge: 2, Settings: maxSurge(2)},
			instances: []Instance{old("a1").empty(), old("b1"), fresh("a2"), fresh("b2")},
			want:      []string{"a1"},
		},
		{
			name:      "it gives the surge back if its successor could launch in a zone that has its new instance",
			group:     Group{Desired: 3, CurrentSurge: 2, Settings: maxSurge(2)},
			instances: []Instance{old("a1"), fresh("a2"), old("b1").empty(), fresh("b2"), old("c1")},
			want:      []string{"b1"},
		},
		{
			name:      "the old instances that follow do not count for their zones",
			group:     Group{Desired: 2, CurrentSurge: 3, Settings: maxSurge(3)},
			instances: []Instance{old("a1").empty(), old("b1"), old("b2"), fresh("a2"), fresh("b3")},
			want:      []string{"a1"},
		},
		{
			name:      "a canary beyond maxSurge is given back by the first",
			group:     Group{Desired: 2, CurrentSurge: 1, Settings: maxUnavailable(1)},
			instances: []Instance{old("a1").empty(), old("b1"), fresh("a2")},
			want:      []string{"a1"},
		},
		{
			name:      "a detached instance has no place in the group to give back",
			group:     Group{Desired: 1, CurrentSurge: 1, Settings: maxSurge(1)},
			instances: []Instance{old("a1").empty().detached(), fresh("a2"), fresh("a3")},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.group.Instances = tc.instances

			if diff := cmp.Diff(tc.want, SelectUnreplaced(tc.group, listEnding(tc.group))); diff != "" {
				t.Errorf("SelectUnreplaced() (-want +got):\n%s", diff)
			}
		})
	}
}

// listEnding returns the IDs of the instances whose drain is over.
func listEnding(group Group) (ids []string) {
	for _, inst := range group.Instances {
		if inst.Draining && !inst.Leaving && (inst.Empty || !inst.Ready) {
			ids = append(ids, inst.ID)
		}
	}
	return ids
}

func TestADetachedInstanceGoesFirstIfItHasLeftTheLoadBalancers(t *testing.T) {
	for targets, want := range map[int]string{0: "member", 1: "detached"} {
		batch := Next(Group{
			Desired:  2,
			Settings: topology.RollingUpdate{MaxSurge: topology.Count{N: 1}},
			Instances: []Instance{
				{ID: "member", Old: true, Ready: true, Targets: targets},
				{ID: "detached", Old: true, Ready: true, Detached: true},
				{ID: "new", Ready: true, Targets: targets},
			},
		})
		if len(batch.Start) != 1 || batch.Start[0] != want {
			t.Errorf("with %d load balancers, %v begin to drain, want %s", targets, batch.Start, want)
		}
	}
}

func TestAnEmptyNodeWaitsForThoseOfLargerZones(t *testing.T) {
	for name, tc := range map[string]struct {
		inZoneB Instance
		want    []string
	}{
		"the second of a zone waits while a larger zone drains": {inZoneB: old("b1").draining(), want: []string{"a2"}},
		"it does not wait for a drain that is blocked":          {inZoneB: old("b1").draining().blocked()},
		"nor for a node that is not being drained":              {inZoneB: old("b1")},
	} {
		group := Group{
			Desired:   6,
			Settings:  maxSurge(3),
			Instances: []Instance{old("a1").empty(), old("a2").empty(), fresh("a3"), tc.inZoneB, fresh("b2"), fresh("b3")},
		}
		if diff := cmp.Diff(tc.want, SelectEarly(group, []string{"a1", "a2"})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
