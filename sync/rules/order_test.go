package rules

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/testsize"
)

var noon = time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)

// listStates returns every combination of how far a cluster is, how it fares, and which slot it holds.
func listStates() []ClusterState {
	stages := []ClusterState{
		{},
		{Begun: true},
		{Begun: true, AdmittedAt: noon},
		{UpToDate: true, Healthy: noon},
		{UpToDate: true, Healthy: noon, Begun: true, AdmittedAt: noon},
	}

	states := []ClusterState{{Unobserved: true}}
	for _, state := range stages {
		for _, state.Slot = range []Slot{NoSlot, OrdinarySlot, QuorumSlot} {
			unhealthy, halted := state, state
			unhealthy.UnhealthyReason = "a node is down"
			halted.NeedsPerson = true
			halted.Failed = true
			states = append(states, state, unhealthy, halted)
		}
	}
	return states
}

// settleWaits returns whom each cluster waits for, once those that wait have given up their slots as package promotion has them do.
func settleWaits(r Rules, clusters []ClusterState) map[string][]string {
	waits := map[string][]string{}
	for i, cluster := range clusters {
		verdict := r.Decide(Request{
			Now:          noon,
			ClusterState: cluster,
			NeededSlot:   QuorumSlot,
			Others:       slices.Concat(clusters[:i], clusters[i+1:]),
		})
		if len(verdict.WaitsFor) > 0 && cluster.Slot != NoSlot {
			clusters[i].Slot = NoSlot
			return settleWaits(r, clusters)
		}
		waits[cluster.Cluster] = verdict.WaitsFor
	}
	return waits
}

func leadsToCircle(waits map[string][]string, path ...string) bool {
	return slices.ContainsFunc(waits[path[len(path)-1]], func(next string) bool {
		return slices.Contains(path, next) || leadsToCircle(waits, append(path, next)...)
	})
}

func TestWaitsFormNoCircle(t *testing.T) {
	testsize.Large(t)
	r := Rules{
		Environments: []Environment{
			{Name: "staging", Paths: []string{"staging"}},
			{Name: "prod", Paths: []string{"prod"}, After: []string{"staging"}, MaxConcurrent: 1},
		},
		MaxConcurrent:       2,
		MaxConcurrentQuorum: 1,
	}
	names := []string{"a", "b", "c"}
	states := listStates()
	n := len(states)

	for name, paths := range map[string][]string{
		"two clusters follow one":  {"staging", "prod", "prod"},
		"one cluster follows two":  {"staging", "staging", "prod"},
		"three clusters are peers": {"prod", "prod", "prod"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for combination := range n * n * n {
				clusters := []ClusterState{states[combination%n], states[combination/n%n], states[combination/n/n]}
				for i := range clusters {
					clusters[i].Cluster = names[i]
					clusters[i].Path = paths[i]
				}

				waits := settleWaits(r, clusters)
				if slices.ContainsFunc(names, func(start string) bool { return leadsToCircle(waits, start) }) {
					t.Fatalf("the waits %v form a circle among %+v", waits, clusters)
				}
			}
		})
	}
}

func TestAFreezeOfAnEarlierEnvironmentDelaysTheEarliestStart(t *testing.T) {
	thaw := noon.Add(48 * time.Hour)
	r := Rules{Environments: []Environment{
		{Name: "staging", Paths: []string{"staging"}, Freezes: []Freeze{{From: noon, To: thaw}}},
		{Name: "prod", Paths: []string{"prod"}, After: []string{"staging"}},
	}}

	for name, staging := range map[string]ClusterState{
		"staging has yet to begin":  {Cluster: "staging", Path: "staging"},
		"staging is frozen halfway": {Cluster: "staging", Path: "staging", Begun: true},
	} {
		outlook := r.Forecast(Request{Now: noon, ClusterState: ClusterState{Path: "prod"}, Others: []ClusterState{staging}})
		if !outlook.Earliest.Equal(thaw) {
			t.Errorf("%s: earliest start = %s, want %s", name, outlook.Earliest, thaw)
		}
	}
}
