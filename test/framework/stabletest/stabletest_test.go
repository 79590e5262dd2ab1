package stabletest

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Without this, deleting a line would let a name go without an upgrade step.
func TestReleasedListsAreUnchanged(t *testing.T) {
	for file, want := range map[string]string{
		"releases/0.1.0.txt": "341d349f7e38a9f2b7371bde11cb1cdefe8417e73df2805528c88c93779ff035",
		"releases/0.2.0.txt": "1a543881d8d2b484a679f000d90f4a243413093427f5c953c9f286c8e9667f8b",
	} {
		list, err := releases.ReadFile(file)
		if got := fmt.Sprintf("%x", sha256.Sum256(list)); got != want {
			t.Errorf("%s has the checksum %s (%v). Restore it, and give a removed name its step in CHANGELOG.md", file, got, err)
		}
	}
}

func TestOnlyAnUpgradeStepExcusesABreak(t *testing.T) {
	const wait, waitAll = "quorate check --wait", "quorate check --wait-all"
	r := release{version: "0.1.0", kind: Flag, names: []string{wait, waitAll}}

	for name, c := range map[string]struct {
		product      []string
		newer, older string // lines of the changelog's entries
		want         string // part of the only problem; empty if there is none
	}{
		"a name is added":      {product: []string{wait, waitAll, "quorate check --new"}},
		"a name goes":          {product: []string{waitAll}, want: "--wait` of 0.1.0 is gone"},
		"with its step":        {product: []string{waitAll}, newer: "- Removed the flag `quorate check --wait`: use status."},
		"with its command":     {newer: "- Removed the command `quorate check`: use status."},
		"with a mention":       {product: []string{waitAll}, newer: "- The flag `quorate check --wait` is faster.", want: "is gone"},
		"with an empty step":   {product: []string{waitAll}, newer: "- Removed the flag `quorate check --wait`: ", want: "is gone"},
		"as another kind":      {product: []string{waitAll}, newer: "- Removed the rule `quorate check --wait`: no.", want: "is gone"},
		"in the release's own": {product: []string{waitAll}, older: "- Removed the flag `quorate check --wait`: no.", want: "is gone"},
		"a longer name too":    {newer: "- Removed the flag `quorate check --wait`: use status.", want: "--wait-all` of 0.1.0 is gone"},
		"an alias stays":       {product: r.names, newer: "- Removed the flag `quorate check --wait`: use status.", want: "keep no alias"},
	} {
		t.Run(name, func(t *testing.T) {
			changelog := "# Changelog\n\n## 0.2.0 (unreleased)\n\n" + c.newer + "\n\n## 0.1.0 (2027-01-05)\n\n" + c.older + "\n"
			problems := r.findBreaks(c.product, changelog)
			if c.want == "" && len(problems) > 0 {
				t.Errorf("got %q, want no problem", problems)
			}
			if c.want != "" && (len(problems) != 1 || !strings.Contains(problems[0], c.want)) {
				t.Errorf("got %q, want one problem with %q", problems, c.want)
			}
		})
	}
}

func TestFieldsAreThoseThatAreEncoded(t *testing.T) {
	type item struct {
		At    time.Time `json:"at,omitzero"`
		Items []item    `json:"items"`
	}
	type embedded struct{ Untagged string }
	type report struct {
		embedded
		Hidden string  `json:"-"`
		Items  []*item `json:"items"`
	}

	want := []string{"check Untagged", "check items", "check items[].at", "check items[].items"}
	if diff := cmp.Diff(want, Fields("check ", reflect.TypeFor[report](), "json")); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
