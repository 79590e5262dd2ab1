package quorum

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

const maxMembers = 7 // the largest size that the etcd FAQ recommends

// decideAnswer is Decide without the reason. Formatting reasons would dominate the run time for millions of inputs.
func decideAnswer(rules []rule, c topology.EtcdCluster, out []bool) Answer {
	if r := firstMatchingRule(rules, newRequest(c, selectByIndex(out))); r != nil {
		return r.answer
	}
	return Proceed
}

func describe(c topology.EtcdCluster, out []bool) string {
	return fmt.Sprintf("%+v, out %v", c, out)
}

func TestDecideMatchesTheReferenceForUpToSevenMembers(t *testing.T) {
	t.Parallel()
	var total atomic.Int64
	var wg sync.WaitGroup
	for n := range testsize.Choose(5, maxMembers) + 1 {
		wg.Go(func() { total.Add(compareWithReference(t, allInputs(n))) })
		wg.Go(func() { total.Add(compareWithReference(t, singleZoneInputs(n))) })
	}
	wg.Wait()
	t.Logf("%d questions", total.Load())
}

func compareWithReference(t *testing.T, space iter.Seq2[topology.EtcdCluster, []bool]) (n int64) {
	for c, out := range space {
		n++
		got := decideAnswer(rules, c, out)
		if want := referenceDecide(c, out); got != want {
			t.Errorf("%s: got %v, the reference implementation returns %v", describe(c, out), got, want)
			return n
		}
		if got != Proceed {
			continue
		}
		for _, l := range invariants {
			if !l.holds(c, out) {
				t.Errorf("%s: proceeds, although %s", describe(c, out), l.violation)
				return n
			}
		}
	}
	return n
}

// invariants must hold whenever the answer is Proceed. They state directly what the reference implementation should guarantee.
var invariants = []struct {
	violation string
	holds     func(c topology.EtcdCluster, out []bool) bool
}{
	{"no majority is certainly up", func(c topology.EtcdCluster, out []bool) bool {
		return hasMajority(c, func(i int) bool { return c.Members[i].Health == topology.MemberHealthy && !out[i] })
	}},
	{"a member is joining, or there is doubt about one that stays", func(c topology.EtcdCluster, out []bool) bool {
		for i, m := range c.Members {
			if m.Learner || (m.Health == topology.MemberUnknown && !out[i]) {
				return false
			}
		}
		return true
	}},
	{"a second zone would be down", func(c topology.EtcdCluster, out []bool) bool {
		zones := slices.Clone(c.InProgress)
		for i, m := range c.Members {
			if out[i] {
				zones = append(zones, m.Zone)
			}
		}
		slices.Sort(zones)
		return len(slices.Compact(zones)) <= 1
	}},
	{"it would not if one more member were healthy", func(c topology.EtcdCluster, out []bool) bool {
		for i := range c.Members {
			healed := c
			healed.Members = slices.Clone(c.Members)
			healed.Members[i].Health = topology.MemberHealthy
			if decideAnswer(rules, healed, out) != Proceed {
				return false
			}
		}
		return true
	}},
}

// Every rule is necessary: without it, the answer for some input differs from that of the reference implementation.
func TestDroppingAnyRuleChangesAnAnswer(t *testing.T) {
	for i, dropped := range rules {
		t.Run(dropped.name, func(t *testing.T) {
			rest := slices.Delete(slices.Clone(rules), i, i+1)
			for n := range maxMembers + 1 {
				for c, out := range allInputs(n) {
					if decideAnswer(rest, c, out) != referenceDecide(c, out) {
						t.Logf("noticed with %s", describe(c, out))
						return
					}
				}
			}
			t.Error("no input has a different answer without this rule")
		})
	}
}

// The order of the rules is part of the contract. Uncertainty is checked before votes are counted. Work in progress is checked
// before the refusals that it may cause.
func TestSwappingAdjacentWaitAndRefuseRulesChangesAnAnswer(t *testing.T) {
	for i := range rules[1:] {
		if rules[i].answer == rules[i+1].answer {
			continue // swapping these changes only the reason
		}
		swapped := slices.Clone(rules)
		swapped[i], swapped[i+1] = swapped[i+1], swapped[i]
		t.Run(swapped[i].name+" before "+swapped[i+1].name, func(t *testing.T) {
			for n := range maxMembers + 1 {
				for c, out := range allInputs(n) {
					if decideAnswer(swapped, c, out) != referenceDecide(c, out) {
						return
					}
				}
			}
			t.Error("no input has a different answer with these rules swapped")
		})
	}
}

// The safety tests alone would accept a gate that always waits.
func TestThreeHealthyMembersInThreeZonesProceedOneByOne(t *testing.T) {
	c := threeMembers(topology.MemberHealthy, topology.MemberHealthy, topology.MemberHealthy)
	for _, m := range c.Members {
		if v := Decide(c, selectByName(m.Name)); v.Answer != Proceed {
			t.Errorf("removing %s: got %v: %s; want proceed", m.Name, v.Answer, v.Reason)
		}
	}
}

func TestTheMemberThatIsAlreadyDownMayBeRepaired(t *testing.T) {
	c := threeMembers(topology.MemberHealthy, topology.MemberUnhealthy, topology.MemberHealthy)
	if v := Decide(c, selectByName("b")); v.Answer != Proceed {
		t.Errorf("removing b, which is down: got %v: %s; want proceed", v.Answer, v.Reason)
	}
	if v := Decide(c, selectByName("a")); v.Answer != Wait {
		t.Errorf("removing a while b is down: got %v: %s; want wait", v.Answer, v.Reason)
	}
}

// With five members in five zones and one down, the vote count alone would allow a second removal.
func TestSecondZoneWaitsEvenIfAMajorityWouldRemain(t *testing.T) {
	c := topology.EtcdCluster{Name: "main", InProgress: []string{"z1"}}
	for i := range 5 {
		c.Members = append(c.Members, topology.EtcdMember{Name: fmt.Sprintf("m%d", i), Zone: fmt.Sprintf("z%d", i), Health: topology.MemberHealthy})
	}
	c.Members[1].Health = topology.MemberUnhealthy
	if v := Decide(c, selectByName("m0")); v.Answer != Wait {
		t.Errorf("removing a member of a second zone: got %v: %s; want wait", v.Answer, v.Reason)
	}
	if v := Decide(c, selectByName("m1")); v.Answer != Proceed {
		t.Errorf("removing the member of the zone in progress: got %v: %s; want proceed", v.Answer, v.Reason)
	}
}

// This test justifies the symmetries that enumerate_test.go relies on, so it uses none of them. It takes every list in every
// order, and compares it with its neighbors. A neighbor differs by one swap: of two members, two member names, or two zones.
// Swaps generate all permutations.
func TestNamesAndOrderChangeNothing(t *testing.T) {
	t.Parallel()
	for n := range testsize.Choose(3, 4) {
		out := make([]bool, n)
		for members := range orderedLists(n) {
			for _, inProgress := range allZoneSets {
				c := topology.EtcdCluster{Name: "main", Members: members, InProgress: inProgress}
				for o := range candidates(members, out) {
					q := newNamedInput(c, o)
					wantSameAnswers(t, q, neighbors(q))
				}
			}
		}
	}
}

func wantSameAnswers(t *testing.T, a namedInput, others []namedInput) {
	t.Helper()
	qa := newRequest(a.EtcdCluster, a.isRemoved)
	ra := firstMatchingRule(rules, qa)
	for _, b := range others {
		qb := newRequest(b.EtcdCluster, b.isRemoved)
		if rb := firstMatchingRule(rules, qb); ra != rb || qa.margin != qb.margin {
			t.Fatalf("equivalent inputs have different results:\n%+v: %v %+v\n%+v: %v %+v", a, ra, qa.margin, b, rb, qb.margin)
		}
	}
}

// A namedInput identifies the members to remove by name, so that members can be reordered.
type namedInput struct {
	topology.EtcdCluster
	names []string
}

func (a namedInput) isRemoved(m topology.EtcdMember) bool { return slices.Contains(a.names, m.Name) }

func newNamedInput(c topology.EtcdCluster, out []bool) namedInput {
	a := namedInput{EtcdCluster: c}
	for i, m := range c.Members {
		if out[i] {
			a.names = append(a.names, m.Name)
		}
	}
	return a
}

func neighbors(a namedInput) []namedInput {
	var all []namedInput
	for i := range a.Members[min(1, len(a.Members)):] {
		reordered, names := a, a
		reordered.Members, names.Members = slices.Clone(a.Members), slices.Clone(a.Members)
		reordered.Members[i], reordered.Members[i+1] = reordered.Members[i+1], reordered.Members[i]
		swap := swapNames(memberNames[i], memberNames[i+1])
		names.names = replaceAll(swap, a.names)
		for j := range names.Members {
			names.Members[j].Name = swap(names.Members[j].Name)
		}
		all = append(all, reordered, names)
	}
	for i := range zoneNames[1:] {
		swap := swapNames(zoneNames[i], zoneNames[i+1])
		zones := a
		zones.Members = slices.Clone(a.Members)
		zones.InProgress = replaceAll(swap, a.InProgress)
		for j := range zones.Members {
			zones.Members[j].Zone = swap(zones.Members[j].Zone)
		}
		all = append(all, zones)
	}
	return all
}

func swapNames(a, b string) func(string) string {
	return func(s string) string {
		switch s {
		case a:
			return b
		case b:
			return a
		}
		return s
	}
}

func replaceAll(swap func(string) string, words []string) []string {
	replaced := make([]string, len(words))
	for i, w := range words {
		replaced[i] = swap(w)
	}
	return replaced
}

func TestEveryVerdictHasAReasonThatNamesItsCluster(t *testing.T) {
	for n := range 4 {
		for c, out := range allInputs(n) {
			v := Decide(c, selectByIndex(out))
			if reason := v.Reason.String(); !strings.Contains(reason, "etcd main") || strings.ContainsAny(reason, "{}") {
				t.Fatalf("%s: reason = %q, want a sentence that names the cluster", describe(c, out), reason)
			}
			if v.Answer != decideAnswer(rules, c, out) {
				t.Fatalf("%s: Decide() = %v, which differs from the first matching rule", describe(c, out), v.Answer)
			}
		}
	}
}

func TestAnUndefinedHealthIsUnknown(t *testing.T) {
	c := threeMembers(topology.MemberHealthy, topology.MemberHealth(42), topology.MemberHealthy)
	if v := Decide(c, selectByName("a")); v.Answer != Wait || !v.Reason.Is(condition.EtcdHealthUnknown) {
		t.Errorf("got %v: %s; want wait with EtcdHealthUnknown", v.Answer, v.Reason)
	}
}

func TestStrictest(t *testing.T) {
	verdict := func(a Answer, name string) Verdict { return Verdict{Answer: a, Cluster: name} }
	for _, tc := range []struct {
		name string
		in   []Verdict
		want Verdict
	}{
		{"both agree", []Verdict{verdict(Proceed, "main"), verdict(Proceed, "events")}, verdict(Proceed, "main")},
		{"one waits", []Verdict{verdict(Proceed, "main"), verdict(Wait, "events")}, verdict(Wait, "events")},
		{"refuse beats wait", []Verdict{verdict(Wait, "main"), verdict(Refuse, "events")}, verdict(Refuse, "events")},
		{"the first of equals", []Verdict{verdict(Wait, "main"), verdict(Wait, "events")}, verdict(Wait, "main")},
		{"a verdict nobody filled in", []Verdict{verdict(Proceed, "main"), {}}, Verdict{}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := Strictest(tc.in...); !reflect.DeepEqual(got, tc.want) {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
	if v := Strictest(); v.Answer != Refuse || !v.Reason.IsSet() {
		t.Errorf("Strictest() = %+v without verdicts, want a refusal with a reason", v)
	}
}

func threeMembers(a, b, c topology.MemberHealth) topology.EtcdCluster {
	return topology.EtcdCluster{Name: "main", Members: []topology.EtcdMember{
		{Name: "a", Zone: "us-test-1a", Health: a},
		{Name: "b", Zone: "us-test-1b", Health: b},
		{Name: "c", Zone: "us-test-1c", Health: c},
	}}
}

func selectByName(name string) func(topology.EtcdMember) bool {
	return func(m topology.EtcdMember) bool { return m.Name == name }
}

func selectNone(topology.EtcdMember) bool { return false }
