package nodes_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func mixedPolicy(onDemandPercent int, instanceTypes ...string) topology.MixedInstances {
	policy := topology.MixedInstances{OnDemandStrategy: topology.OnDemandPrioritized, OnDemandPercent: onDemandPercent}
	for _, name := range instanceTypes {
		policy.Overrides = append(policy.Overrides, topology.InstanceOverride{InstanceType: name})
	}
	return policy
}

func TestNodesThatKeepALostSettingAreCounted(t *testing.T) {
	now := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)

	// The group's one instance is a Spot Instance of the template's type, m5.large.
	for name, tc := range map[string]struct {
		before, after topology.MixedInstances
		maxPrice      string
		subnet        string
		rolling       topology.RollingUpdate

		wantEffect        diff.Effect
		wantLost          []string
		wantReplacedByAWS int
	}{
		"a Spot node outlives its policy": {
			before:     mixedPolicy(0),
			wantEffect: diff.InPlace,
			wantLost:   []string{"on Spot instances"},
		},
		"adopting a group with such a node changes nothing": {
			wantLost: []string{"on Spot instances"},
		},
		"the template asks for Spot Instances": {
			maxPrice: "0.1",
		},
		"the policy loses the node's type": {
			before:     mixedPolicy(0, "m5.large", "m6i.large"),
			after:      mixedPolicy(0, "m6i.large"),
			wantEffect: diff.InPlace,
			wantLost:   []string{"on m5.large"},
		},
		"the group no longer has the node's subnet": {
			maxPrice: "0.1",
			subnet:   "full",
			wantLost: []string{"in subnet full"},
		},
		"the policy loses another type": {
			before:     mixedPolicy(0, "m5.large", "m6i.large"),
			after:      mixedPolicy(0, "m5.large"),
			wantEffect: diff.InPlace,
		},
		"instance requirements may allow any type": {
			before: mixedPolicy(0, ""),
			after:  mixedPolicy(0, ""),
		},
		"AWS replaces the node for a new share": {
			before:            mixedPolicy(0),
			after:             mixedPolicy(100),
			wantEffect:        diff.InPlace,
			wantReplacedByAWS: 1,
		},
		"roll-at replaces the node": {
			rolling:    topology.RollingUpdate{RollAt: []time.Time{now}},
			wantEffect: diff.Roll,
		},
		"a held node counts only as held": {
			rolling: topology.RollingUpdate{RollAt: []time.Time{now}, Held: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			launched := difftest.Template("m5.large")
			launched.Spot.MaxPrice = tc.maxPrice
			have := difftest.Group(topology.Worker, launched)
			have.Mixed = tc.before
			want := have
			want.Mixed = tc.after

			instances := []topology.Instance{{
				ID:           "i-1",
				Group:        have.Ref(),
				Template:     have.Template,
				InstanceType: launched.InstanceType,
				Spot:         true,
				Launched:     now.Add(-time.Hour),
			}}
			resources := []topology.Resource{launched}
			if tc.subnet != "" {
				subnet := topology.Subnet{Name: tc.subnet, Ownership: topology.Owned}
				instances[0].Subnet = subnet.Ref()
				resources = append(resources, subnet)
			}
			policy := diff.Policy{Now: now, Rolling: map[topology.Ref]topology.RollingUpdate{have.Ref(): tc.rolling}}

			plan := planner.Between(policy, difftest.NewTopology(t, append(resources, want)...), difftest.NewTopology(t, append(resources, have)...), instances)

			change := plan.Change(have.Ref())
			if change.Effect != tc.wantEffect {
				t.Errorf("effect = %s, want %s", change.Effect, tc.wantEffect)
			}
			if change.CountSpotReplacements() != tc.wantReplacedByAWS {
				t.Errorf("AWS replaces %d instances, want %d", change.CountSpotReplacements(), tc.wantReplacedByAWS)
			}

			var settings []string
			for _, lost := range plan.LostSettings {
				settings = append(settings, lost.Setting)
			}
			if !slices.Equal(settings, tc.wantLost) {
				t.Errorf("lost settings = %q, want %q", settings, tc.wantLost)
			}
		})
	}
}
