package pathpattern

import (
	"strings"
	"testing"
)

func TestPatternsMatchPathsFromTheRoot(t *testing.T) {
	for _, c := range []struct {
		pattern, path string
		want          bool
	}{
		{"**", "a/b.yaml", true}, {"clusters/**", "clusters/a/b.yaml", true}, {"clusters/*", "clusters/a/b.yaml", false},
		{"clusters/{dev,test}/**", "clusters/test/a.yaml", true}, {"clusters/{dev,test}/**", "clusters/prod/a.yaml", false},
		{"{a,b}/{c,d}", "b/d", true}, {"clusters/**", "other/clusters/a", false}, {"a?c", "abc", true},
	} {
		if got := Match(c.pattern, c.path); got != c.want {
			t.Errorf("Match(%s, %s) = %t, want the opposite", c.pattern, c.path, got)
		}
	}
}

func TestInvalidPatternMatchesNothing(t *testing.T) {
	for pattern, want := range map[string]string{
		"": "is not a valid pattern", "/clusters/**": "is not a valid pattern", "a[": "is not a valid pattern", "{a": "is not a valid pattern",
		strings.Repeat("a", 501):           "is too long",
		strings.Repeat("{a,a}", 40) + "**": "more than two groups", // matching this would take weeks
	} {
		if err := Check(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Check(%q) = %v, want an error that says why the pattern is invalid", pattern, err)
		}
		if Match(pattern, strings.Repeat("a", 41)) {
			t.Errorf("the invalid pattern %q matches a path", pattern)
		}
	}
}
