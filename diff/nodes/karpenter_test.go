package nodes_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestKarpenterInstancesInPlans(t *testing.T) {
	now := time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)
	pool := topology.NodePool{Name: "spot"}.Ref()
	instances := []topology.Instance{
		{ID: "i-old", NodePool: "spot", Pool: pool, Launched: now.Add(-48 * time.Hour)},
		{ID: "i-new", NodePool: "spot", Pool: pool, Launched: now},
		{ID: "i-gone", NodePool: "spot", Pool: pool, State: "shutting-down"},
		{ID: "i-other", NodePool: "own", Pool: topology.NodePool{Name: "own"}.Ref(), Launched: now},
	}
	addon := func(spec string) topology.Topology {
		all, err := topology.New(topology.StoreFile{
			Path:      "addons/karpenter.sh/a.yaml",
			Content:   "apiVersion: karpenter.sh/v1\nkind: NodePool\nmetadata: {name: spot}\nspec: {" + spec + "}\n",
			Karpenter: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	marked := map[string]bool{"i-old": true, "i-gone": true}

	const hold = `disruption: {budgets: [{nodes: "0", reasons: [Drifted]}]}`

	type result struct {
		risk                       diff.Risk
		old, held, left, disrupted int
	}
	for name, tc := range map[string]struct {
		policy   diff.Policy
		settings topology.RollingUpdate
		deleted  bool
		spec     string
		stored   string
		want     result
	}{
		"nothing changes":      {},
		"needs-update":         {policy: diff.Policy{NeedsUpdate: marked}, want: result{risk: diff.RiskRolling, old: 1}},
		"roll-at":              {settings: topology.RollingUpdate{RollAt: []time.Time{now}}, want: result{risk: diff.RiskRolling, old: 1}},
		"max-instance-age":     {settings: topology.RollingUpdate{MaxAge: time.Hour}, want: result{risk: diff.RiskRolling, old: 1}},
		"a restore":            {policy: diff.Policy{RestoredAt: now}, want: result{risk: diff.RiskRolling, old: 1}},
		"a hold":               {policy: diff.Policy{NeedsUpdate: marked}, settings: topology.RollingUpdate{Held: true}, want: result{held: 1}},
		"a drifted node":       {policy: diff.Policy{Drifted: marked}, want: result{left: 1}},
		"a held, drifted node": {policy: diff.Policy{Drifted: marked}, settings: topology.RollingUpdate{Held: true}, want: result{held: 1}},
		"a held template":      {stored: "template: a, " + hold, spec: "template: b, " + hold, want: result{risk: diff.RiskRolling}},
		"a release":            {stored: "template: a, " + hold, want: result{risk: diff.RiskRolling, disrupted: 2}},
		"a node of no group":   {policy: diff.Policy{NeedsUpdate: map[string]bool{"i-other": true}}, want: result{left: 1}},
		"a deleted group":      {deleted: true, want: result{risk: diff.RiskDestructive, old: 2}},
		"without pruning":      {deleted: true, policy: diff.Policy{KeepUnwanted: true}},
		"a new template":       {spec: "template: b", want: result{risk: diff.RiskRolling, disrupted: 2}},
		"fewer replicas":       {stored: "template: a, replicas: 2", spec: "template: a, replicas: 1", want: result{risk: diff.RiskRolling, disrupted: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			tc.policy.Now = now
			if !tc.deleted {
				tc.policy.Rolling = map[topology.Ref]topology.RollingUpdate{pool: tc.settings}
			}

			plan := planner.Between(tc.policy, addon(cmp.Or(tc.spec, "template: a")), addon(cmp.Or(tc.stored, "template: a")), instances)

			got := result{risk: plan.Risk(), held: plan.CountHeld(), left: len(plan.LeftToKarpenter)}
			for _, c := range plan.Changes {
				got.old += len(c.Old)
				got.disrupted += c.Disrupted
			}
			if got != tc.want {
				t.Errorf("got %+v, want %+v", got, tc.want)
			}
		})
	}
}

func TestANodePoolKeepsItsMode(t *testing.T) {
	addon := func(name, spec string) topology.Topology {
		return difftest.NewTopology(t, topology.StoreFile{
			Path:      "addons/karpenter.sh/a.yaml",
			Content:   "apiVersion: karpenter.sh/v1\nkind: NodePool\nmetadata: {name: " + name + "}\nspec: {" + spec + "}\n",
			Karpenter: true,
		})
	}

	for name, tc := range map[string]struct {
		have, want topology.Topology
		refused    bool
	}{
		"a first minimum is refused": {
			have:    addon("a", ""),
			want:    addon("a", "replicas: 2"),
			refused: true,
		},
		"dropping the minimum is refused": {
			have:    addon("a", "replicas: 2"),
			want:    addon("a", ""),
			refused: true,
		},
		"the minimum may change": {
			have: addon("a", "replicas: 2"),
			want: addon("a", "replicas: 3"),
		},
		"a renamed group may get a minimum": {
			have: addon("a", ""),
			want: addon("b", "replicas: 2"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := planner.Between(diff.Policy{}, tc.want, tc.have, nil)

			if refused := len(plan.Forbidden()) > 0; refused != tc.refused {
				t.Errorf("refused = %t, want %t", refused, tc.refused)
			}
		})
	}
}
