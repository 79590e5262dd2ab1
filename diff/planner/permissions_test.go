package planner_test

import (
	"maps"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/iampolicy"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

func allowing(actions ...string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":` + string(topology.StableJSON(actions)) + `,"Resource":"*"}]}`
}

func TestRetainPermissions(t *testing.T) {
	const own, random = "nodes." + difftest.Cluster, "kms:GenerateRandom"
	old := difftest.KopsTemplate("t3.medium")
	next := difftest.With(old, func(lt *topology.LaunchTemplate) { lt.UserData = "another nodeup" })
	role := func(policies ...topology.InlinePolicy) topology.IAMRole {
		return topology.IAMRole{Name: own, InlinePolicies: policies, Tags: topology.BaseTags(difftest.Cluster, own), Ownership: topology.Owned}
	}
	before := topology.InlinePolicy{Name: own, Document: allowing("ec2:DescribeRegions", random)}
	after := topology.InlinePolicy{Name: own, Document: allowing("ec2:DescribeRegions")}
	retained := topology.InlinePolicy{Name: topology.RetainedPolicy, Document: allowing(random)}
	for name, c := range map[string]struct {
		have           topology.IAMRole
		latest, pinned topology.LaunchTemplate
		mayRollBack    bool
		retains, warns bool
	}{
		"kops removes a permission":        {have: role(before), latest: old, pinned: old, retains: true},
		"a crash between the two policies": {have: role(retained, before), latest: old, pinned: old, retains: true},
		"the group waits":                  {have: role(retained, after), latest: next, pinned: old, retains: true},
		"the group may roll back":          {have: role(retained, after), latest: next, pinned: next, mayRollBack: true, retains: true},
		"the rollout has ended":            {have: role(retained, after), latest: next, pinned: next},
		"drift during the rollout":         {have: role(before), latest: next, pinned: old, warns: true},
		"the manifests revoke a policy": {
			have: role(topology.InlinePolicy{Name: "additional." + own, Document: allowing(random)}, after), latest: old, pinned: old, warns: true,
		},
		"the manifests revoke the registry": {
			have: role(topology.InlinePolicy{Name: own, Document: allowing("ec2:DescribeRegions", "ecr:BatchGetImage")}), latest: old, pinned: old, warns: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			workers := difftest.Group(topology.Worker, c.pinned)
			marks := map[topology.Ref]groupstatus.Marks{}
			if c.mayRollBack {
				marks[workers.Ref()] = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-11-21T12:00:00Z version=1"})
			}
			have := difftest.NewTopology(t, c.have, c.latest, workers)
			want := planner.RetainPermissions(difftest.NewTopology(t, role(after), next, difftest.Group(topology.Worker, next)), have, marks)
			expected := role(after)
			if c.retains {
				expected = role(retained, after)
			}
			if got, _ := topology.Find[topology.IAMRole](want, expected.Ref()); !maps.Equal(iampolicy.InlinePolicies(got), iampolicy.InlinePolicies(expected)) {
				t.Errorf("policies = %v, want %v", got.InlinePolicies, expected.InlinePolicies)
			}
			if warnings := planner.Between(diff.Policy{}, want, have, nil).Warnings; (len(warnings) > 0) != c.warns {
				t.Errorf("warnings = %q, want some: %t", warnings, c.warns)
			}
		})
	}
}
