package diff

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestOnlyAdds(t *testing.T) {
	group, rule := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}, topology.Ref{Kind: topology.KindSecurityGroupRule, Name: "ssh"}
	field := func(path, have, want string) Change {
		return Change{Ref: group, Effect: InPlace, Fields: []FieldChange{{Path: path, Have: have, Want: want, Effect: InPlace}}}
	}
	file := field("spec.sshAccess", "10.0.0.0/8", "10.1.0.0/16")
	file.Ref = topology.StoreFile{Path: "config"}.Ref()
	for name, c := range map[string]struct {
		change Change
		want   bool
	}{
		"a new rule":            {Change{Ref: rule, Effect: Create}, true},
		"a new tag":             {field("tags[team]", "", `"a"`), true},
		"a higher maximum":      {field("max", "9", "10"), true},
		"a first list item":     {field("metrics", "null", `["a"]`), true},
		"another list item":     {field("metrics", `["b"]`, `["a","b"]`), true},
		"another statement":     {field("inlinePolicies[p]", `{"Statement":[{"Action":"a"}]}`, `{"Statement":[{"Action":"a"},{"Action":"b"}]}`), true},
		"a file of the store":   {file, true},
		"a deleted rule":        {Change{Ref: rule, Effect: Delete}, false},
		"a replaced rule":       {Change{Ref: rule, Effect: Replace}, false},
		"a roll":                {Change{Ref: group, Effect: Roll}, false},
		"a removed tag":         {field("tags[team]", `"a"`, ""), false},
		"an overwritten tag":    {field("tags[team]", `"a"`, `"b"`), false},
		"a lower maximum":       {field("max", "10", "9"), false},
		"a removed list item":   {field("metrics", `["a","b"]`, `["b","c"]`), false},
		"an emptied list":       {field("metrics", `["a"]`, "null"), false},
		"a removed statement":   {field("inlinePolicies[p]", `{"Statement":[{"Action":"a"},{"Action":"b"}]}`, `{"Statement":[{"Action":"a"}]}`), false},
		"a new boundary":        {field("permissionsBoundary", "", "arn:aws:iam::123456789012:policy/b"), false},
		"a route that is moved": {field("routes[0.0.0.0/0]", "tgw-1", "internet-gateway/a"), false},
	} {
		if got := (Plan{Changes: []Change{c.change}}).OnlyAdds(c.change); got != c.want {
			t.Errorf("%s: OnlyAdds = %t, want the opposite", name, got)
		}
	}
}
