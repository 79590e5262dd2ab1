package kopsspec

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// These inputs would exhaust a naive decoder. Each must be rejected with an explanation, within a generous time limit.
func TestHostileManifestsAreRefusedQuickly(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		want string
	}{
		"alias bomb":             {aliasBomb(), "more than 100000 values after its aliases are expanded"},
		"alias to itself":        {string(clusterWithSpec("topology: &t", "  dns: *t")), "nested more than 64 deep"},
		"merge of itself":        {string(clusterWithSpec("topology: &t", "  <<: *t")), "nested more than 64 deep"},
		"alias bomb of itself":   {string(clusterWithSpec("addons: &a [*a, *a, *a]")), "values"},
		"deep flow nesting":      {string(clusterWithSpec("addons: " + strings.Repeat("[", 5000))), "exceeded max depth of 64"},
		"deep block nesting":     {string(clusterWithSpec("addons:", strings.Repeat("- ", 5000)+"a")), "exceeded max depth of 64"},
		"aliases of a long text": {string(clusterWithSpec("addons: [&a " + strings.Repeat("a", 1<<19) + strings.Repeat(", *a", 100) + "]")), "bytes after its aliases are expanded"},
		"too large":              {strings.Repeat("#", MaxBytes+1), "may have at most 1048576"},
		"too many documents":     {strings.Repeat("a: b\n---\n", MaxDocuments+1), "more than 500 documents"},
		"too many values":        {string(clusterWithSpec("addons: [" + strings.Repeat("1,", MaxValues) + "]")), "more than 100000 values; shorten its longest lists"},
		"not UTF-8":              {"a: b\nc: \xff", "byte 0xff is not UTF-8"},
		"a huge wrong value":     {string(clusterWithSpec("networkCIDR: [" + strings.Repeat("a", 1<<19) + "]")), "expected a string, found a list"},
	} {
		t.Run(name, func(t *testing.T) {
			start := time.Now()
			_, problems := Decode("a.yaml", []byte(c.data))
			if took := time.Since(start); took > 10*time.Second {
				t.Errorf("Decode took %v, want at most 10s", took)
			}
			if text := formatProblems(problems); !strings.Contains(text, c.want) || len(text) > 1<<20 {
				t.Errorf("want a report with %q, got %d bytes: %.500s", c.want, len(text), text)
			}
		})
	}
}

// aliasBomb returns a short document whose aliases expand to 4^18 values.
func aliasBomb() string {
	var b strings.Builder
	b.WriteString("a0: &a0 x\n")
	for i := range 18 {
		fmt.Fprintf(&b, "a%d: &a%d [*a%d, *a%d, *a%d, *a%d]\n", i+1, i+1, i, i, i, i)
	}
	return b.String()
}

func TestRealisticNestingIsWithinLimits(t *testing.T) {
	nested := strings.Repeat("{requiredDuringSchedulingIgnoredDuringExecution: ", 20) + "[]" + strings.Repeat("}", 20)
	c := decodeSpec(t, "kubeDNS:", "  affinity: "+nested)
	if c.Raw["kubeDNS"] == nil {
		t.Error("a nested affinity was lost")
	}
}
