package pace

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// The test calls Next for every group of up to four instances in every state, with maxSurge and maxUnavailable up to two.
func TestNoBatchExceedsMaxSurgeOrMaxUnavailable(t *testing.T) {
	states := []Instance{
		fresh("a"), fresh("a").notReady(), fresh("a").leaving(),
		old("a"), old("a").notReady(), old("a").blocked(), old("a").leaving(),
		old("a").draining(), old("a").deregistering(), old("a").empty(),
		old("a").detached(), old("a").detached().empty(),
	}

	// The order of instances does not matter, so each combination is tested only once.
	var visit func(instances, states []Instance)
	visit = func(instances, states []Instance) {
		for desired := range 4 {
			for raised := range 3 {
				for settings := range 9 {
					group := Group{Desired: desired, CurrentSurge: raised, Instances: instances, Settings: limits(settings/3, settings%3)}
					if err := checkBatch(group, Next(group)); err != nil {
						t.Fatalf("%v\ngroup: %+v\nbatch: %+v", err, group, Next(group))
					}
				}
			}
		}
		if len(instances) == 4 {
			return
		}

		for i, inst := range states {
			inst.ID, inst.Zone = fmt.Sprint(len(instances)), zoneNames[len(instances)%2]
			visit(append(slices.Clone(instances), inst), states[i:])
		}
	}
	visit(nil, states)
}

// checkBatch works out the effect of a batch independently of the implementation, and returns the rule that it breaks.
func checkBatch(group Group, batch Batch) error {
	surge, unavailable := group.Settings.MaxSurge.N, group.Settings.MaxUnavailable.N
	if surge+unavailable == 0 {
		unavailable = 1
	}

	var available, taken, remaining, deregistering int
	hasCanary := false
	for _, inst := range group.Instances {
		starts, continues := slices.Contains(batch.Start, inst.ID), slices.Contains(batch.Continue, inst.ID)
		isDue := inst.Old && !inst.Leaving
		switch {
		case (starts || continues) && !isDue:
			return fmt.Errorf("%s is touched, although it is new or terminating", inst.ID)
		case starts && inst.Draining:
			return fmt.Errorf("the drain of %s starts again", inst.ID)
		case isDue && inst.Draining != continues:
			return fmt.Errorf("%s continues: %t, but is draining: %t", inst.ID, continues, inst.Draining)
		}

		works := inst.Ready && !inst.Draining && !inst.Leaving
		available += boolToInt(works && !starts)
		taken += boolToInt(works && starts)
		remaining += boolToInt(isDue)
		deregistering += boolToInt(isDue && inst.Deregistering)
		hasCanary = hasCanary || (works && !inst.Old)
	}

	switch {
	case taken > 0 && available < group.Desired-unavailable:
		return fmt.Errorf("only %d instances would work", available)
	case batch.Surge > 0 && batch.Surge <= group.CurrentSurge:
		return errors.New("the surge does not raise the group")
	case batch.Surge > 0 && surge == 0:
		return errors.New("the group surges without maxSurge")
	case hasCanary && batch.Surge > surge+deregistering, !hasCanary && batch.Surge > surge+1:
		return errors.New("the surge exceeds maxSurge")
	case !hasCanary && len(batch.Start)+max(0, batch.Surge-group.CurrentSurge) > 1:
		return errors.New("several instances launch before the new template has worked")
	case remaining == 0 && batch.Surge > 0:
		return errors.New("the group surges although nothing is old")
	case remaining > 0 && batch.isDone():
		return errors.New("the batch says that the group is done")
	}
	return nil
}

func (b Batch) isDone() bool { return b.Surge+len(b.Start)+len(b.Continue) == 0 && !b.Wait.IsSet() }

// The test simulates rollouts to their end. Instances boot and sometimes fail, some drains are blocked for a while, and an autoscaler
// adds nodes.
func TestRandomRolloutsEndWithNewInstancesInBalancedZones(t *testing.T) {
	for seed := range uint64(2000) {
		sim := newSimulation(seed)
		if err := sim.run(); err != nil {
			t.Fatalf("seed %d: %v\ngroup: %+v", seed, err, sim.group)
		}

		sizes := slices.Collect(maps.Values(sim.countPerZone()))
		if slices.Max(sizes)-slices.Min(sizes) > 1 {
			t.Fatalf("seed %d: the zones end with %v instances", seed, sim.countPerZone())
		}
		if got := len(sim.group.Instances); got != sim.group.Desired || sim.group.CurrentSurge != 0 {
			t.Fatalf("seed %d: the group ends with %d instances and a surge of %d, want %d and none", seed, got, sim.group.CurrentSurge, sim.group.Desired)
		}
	}
}

var zoneNames = []string{"a", "b", "c"}

// A simulation models a group, Auto Scaling, and what Quorate does with a batch. Auto Scaling ends no instance, as if all were protected.
type simulation struct {
	*rand.Rand
	group       Group
	zones       []string
	hasBalancer bool
	launches    int
}

func newSimulation(seed uint64) *simulation {
	sim := &simulation{Rand: rand.New(rand.NewPCG(seed, 1))}
	sim.zones = slices.Clone(zoneNames[:1+sim.IntN(len(zoneNames))])
	sim.hasBalancer = sim.IntN(2) == 0
	sim.group = Group{Desired: 1 + sim.IntN(9), Settings: limits(sim.IntN(4), sim.IntN(3))}

	for range sim.group.Desired {
		sim.launch(Instance{Old: true, Ready: true})
	}
	return sim
}

func (s *simulation) run() error {
	for turn := range 2000 {
		s.planLeftFromSurge()

		batch := Next(s.group)
		if err := checkBatch(s.group, batch); err != nil {
			return fmt.Errorf("%w: %+v", err, batch)
		}
		if batch.isDone() {
			return nil
		}

		s.apply(batch)
		s.advanceAWS(turn)
	}
	return errors.New("the rollout does not end")
}

// planLeftFromSurge does what diff does for a raised group that has too few old instances left to give its surge back.
func (s *simulation) planLeftFromSurge() {
	for {
		perZone := map[string]int{}
		var staying []*Instance
		for i, inst := range s.group.Instances {
			if inst.isMember() && !inst.Old {
				perZone[inst.Zone]++
				staying = append(staying, &s.group.Instances[i])
			}
		}
		if len(staying) <= s.group.Desired {
			return
		}

		slices.MaxFunc(staying, func(a, b *Instance) int {
			return cmp.Or(cmp.Compare(perZone[a.Zone], perZone[b.Zone]), a.Launched.Compare(b.Launched))
		}).Old = true
	}
}

func (s *simulation) apply(batch Batch) {
	s.group.CurrentSurge = max(s.group.CurrentSurge, batch.Surge)
	ending := listEnding(s.group)
	unreplaced := SelectUnreplaced(s.group, ending)

	for i := range s.group.Instances {
		inst := &s.group.Instances[i]
		isBlocked := slices.Contains(batch.MayPostpone, inst.ID) && s.IntN(6) == 0
		isWaiting := s.IntN(2) == 0

		switch {
		case slices.Contains(batch.Start, inst.ID):
			inst.Draining, inst.Deregistering = true, s.hasBalancer
		case !slices.Contains(batch.Continue, inst.ID):
			continue
		case isBlocked, slices.Contains(batch.Return, inst.ID):
			inst.Draining, inst.Deregistering, inst.Blocked = false, false, true
		case slices.Contains(unreplaced, inst.ID):
			inst.Leaving = !isWaiting
			s.group.CurrentSurge -= boolToInt(inst.Leaving)
		case slices.Contains(ending, inst.ID):
			inst.Leaving = !isWaiting
			inst.Detached = inst.Detached || isWaiting
		case inst.Deregistering:
			inst.Deregistering = isWaiting
		default:
			inst.Empty = !isWaiting
		}
	}
}

func (s *simulation) advanceAWS(turn int) {
	s.group.Instances = slices.DeleteFunc(s.group.Instances, func(inst Instance) bool { return inst.Leaving && s.IntN(2) == 0 })

	members := 0
	for i := range s.group.Instances {
		inst := &s.group.Instances[i]
		inst.Ready = (inst.Ready && s.IntN(200) != 0) || (!inst.Ready && s.IntN(3) == 0)
		members += boolToInt(inst.isMember())
	}

	if turn < 100 && s.IntN(40) == 0 {
		s.group.Desired++
	}
	for range s.group.Desired + s.group.CurrentSurge - members {
		s.launch(Instance{})
	}
}

// launch adds an instance to one of the smallest zones.
func (s *simulation) launch(inst Instance) {
	perZone := s.countPerZone()
	s.Shuffle(len(s.zones), func(i, j int) { s.zones[i], s.zones[j] = s.zones[j], s.zones[i] })

	s.launches++
	inst.ID = fmt.Sprintf("i-%d", s.launches)
	inst.Zone = slices.MinFunc(s.zones, func(a, b string) int { return cmp.Compare(perZone[a], perZone[b]) })
	inst.Launched = time.Unix(int64(s.launches), 0)
	s.group.Instances = append(s.group.Instances, inst)
}

// countPerZone counts the members of each of the group's zones.
func (s *simulation) countPerZone() map[string]int {
	perZone := map[string]int{}
	for _, zone := range s.zones {
		perZone[zone] = 0
	}
	for _, inst := range s.group.Instances {
		perZone[inst.Zone] += boolToInt(inst.isMember())
	}
	return perZone
}
