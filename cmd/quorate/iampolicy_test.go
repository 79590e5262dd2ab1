package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// permissionsPage shows what the command prints, between marks.
const permissionsPage = "../../docs/reference/iam-permissions.md"

func printedPolicies(t *testing.T, use string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "quorate", "iam-policy", use, "../../examples/ha.example.com", "--account", "123456789012").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func TestThePageOfPermissionsShowsWhatTheCommandPrints(t *testing.T) {
	t.Setenv("PATH", installed(t, nil))
	old, err := os.ReadFile(permissionsPage)
	if err != nil {
		t.Fatal(err)
	}
	plan := printedPolicies(t, "--plan")
	more, begins := strings.CutPrefix(printedPolicies(t, "--apply"), plan)
	if !begins {
		t.Fatal("the policies for applying do not begin with that for planning")
	}
	page := string(old)
	for name, text := range map[string]string{"plan": plan, "apply": more} {
		head, rest, opened := strings.Cut(page, "<!-- "+name+" -->\n")
		_, tail, closed := strings.Cut(rest, "<!-- end -->\n")
		if !opened || !closed {
			t.Fatalf("%s has no place for %s", permissionsPage, name)
		}
		page = head + "<!-- " + name + " -->\n```json\n" + text + "```\n<!-- end -->\n" + tail
	}
	if *update {
		if err := os.WriteFile(permissionsPage, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if d := cmp.Diff(string(old), page); d != "" {
		t.Errorf("(-page +printed); write it anew with make golden, and read what changed:\n%s", d)
	}
}
