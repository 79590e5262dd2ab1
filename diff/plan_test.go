package diff_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func digestPlan() diff.Plan {
	vpc := topology.VPC{Name: "ha.example.com", CIDR: netip.MustParsePrefix("172.20.0.0/16")}
	group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.ha.example.com"}
	return diff.Plan{Cluster: "ha.example.com", Region: "us-east-1", Changes: []diff.Change{
		{Ref: vpc.Ref(), Effect: diff.Create, Want: vpc},
		{Ref: group, Effect: diff.InPlace, Fields: []diff.FieldChange{{Path: "maxSize", Have: "2", Want: "3", Effect: diff.InPlace}}},
	}}
}

func TestPlanDigestDependsOnlyOnWhatIsApplied(t *testing.T) {
	before := digestPlan().Digest()
	for name, c := range map[string]struct {
		edit func(*diff.Plan)
		same bool
	}{
		"nothing":     {func(*diff.Plan) {}, true},
		"the listing": {func(p *diff.Plan) { slices.Reverse(p.Changes) }, true},
		"a sentence": {func(p *diff.Plan) {
			p.Changes[1].Reason = condition.Of(condition.ClusterEnds)
			p.Notes = []diff.Note{{Text: "x"}}
		}, true},
		"a value":            {func(p *diff.Plan) { p.Changes[1].Fields[0].Want = "4" }, false},
		"what was there":     {func(p *diff.Plan) { p.Changes[1].Fields[0].Have = "1" }, false},
		"an effect":          {func(p *diff.Plan) { p.Changes[1].Effect = diff.Roll }, false},
		"a field's effect":   {func(p *diff.Plan) { p.Changes[1].Fields[0].Effect = diff.Roll }, false},
		"a new resource":     {func(p *diff.Plan) { p.Changes[0].Want = topology.VPC{Name: "ha.example.com"} }, false},
		"a change that went": {func(p *diff.Plan) { p.Changes = p.Changes[:1] }, false},
		"another cluster":    {func(p *diff.Plan) { p.Cluster = "other.example.com" }, false},
		"the cluster's end":  {func(p *diff.Plan) { p.MarkTeardown() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := digestPlan()
			c.edit(&p)
			if same := p.Digest() == before; same != c.same {
				t.Errorf("same digest: %t, want %t", same, c.same)
			}
		})
	}
}

func TestLaterUpgradeStepsCountForReviewersOnly(t *testing.T) {
	plan := diff.Plan{UpgradeStep: &diff.UpgradeStep{Version: "v1.34.2", Next: []string{"v1.35.4"}}}

	if got := plan.Risk(); got != diff.RiskQuorum {
		t.Errorf("risk = %s, want %s", got, diff.RiskQuorum)
	}
	if got := plan.ImmediateRisk(); got != diff.RiskNothing {
		t.Errorf("immediate risk = %s, want %s", got, diff.RiskNothing)
	}
}

func TestNoRuleIsWrittenIntoTheSecurityGroupOfAnotherCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		tags        topology.Tags
		wantRefused bool
	}{
		"the group belongs to no cluster":      {},
		"kops has created it for this cluster": {tags: topology.BaseTags("dev.example.com", "nodes")},
		"kops has created it for another":      {tags: topology.BaseTags("prod.example.com", "nodes"), wantRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			named := topology.SecurityGroup{Name: "sg-1", Ownership: topology.Shared}
			found := named
			found.Tags = tc.tags
			have := difftest.NewTopology(t, found)

			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, named, difftest.IngressRule(named, "tcp", 22, 22, "203.0.113.0/24")), have, nil)
			plan.Cluster = "dev.example.com"
			plan.RefuseForeignRules(have)

			if isRefused := len(plan.Forbidden()) > 0; isRefused != tc.wantRefused || plan.Empty() {
				t.Errorf("changes = %+v, want the rule to be refused: %t", plan.Changes, tc.wantRefused)
			}
		})
	}
}
