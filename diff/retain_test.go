package diff

import (
	"maps"
	"testing"

	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func allowing(actions ...string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":` + formatValue(actions) + `,"Resource":"*"}]}`
}

func TestRetainPermissions(t *testing.T) {
	const own, random = "nodes." + cluster, "kms:GenerateRandom"
	old := kopsTemplate("t3.medium")
	next := with(old, func(lt *topology.LaunchTemplate) { lt.UserData = "another nodeup" })
	role := func(policies ...topology.InlinePolicy) topology.IAMRole {
		return topology.IAMRole{Name: own, InlinePolicies: policies, Tags: topology.BaseTags(cluster, own), Ownership: topology.Owned}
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
			workers := group(topology.Worker, c.pinned)
			marks := map[topology.Ref]groupstatus.Marks{}
			if c.mayRollBack {
				marks[workers.Ref()] = groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: "at=2026-11-21T12:00:00Z version=1"})
			}
			have := newTopology(t, c.have, c.latest, workers)
			want := RetainPermissions(newTopology(t, role(after), next, group(topology.Worker, next)), have, marks)
			expected := role(after)
			if c.retains {
				expected = role(retained, after)
			}
			if got, _ := topology.Find[topology.IAMRole](want, expected.Ref()); !maps.Equal(inlinePoliciesByName(got), inlinePoliciesByName(expected)) {
				t.Errorf("policies = %v, want %v", got.InlinePolicies, expected.InlinePolicies)
			}
			if warnings := (Policy{}).Between(want, have, nil).Warnings; (len(warnings) > 0) != c.warns {
				t.Errorf("warnings = %q, want some: %t", warnings, c.warns)
			}
		})
	}
}
