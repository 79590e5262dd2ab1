package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// permissionsPage contains the output of quorate iam-policy, between marker comments.
const permissionsPage = "../../docs/reference/iam-permissions.md"

func runIAMPolicy(t *testing.T, use string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "quorate", "iam-policy", use, "../../examples/ha.example.com", "--account", "123456789012").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func TestIAMPermissionsPageMatchesCommandOutput(t *testing.T) {
	t.Setenv("PATH", installPrograms(t, nil))
	old, err := os.ReadFile(permissionsPage)
	if err != nil {
		t.Fatal(err)
	}
	plan := runIAMPolicy(t, "--plan")
	more, begins := strings.CutPrefix(runIAMPolicy(t, "--apply"), plan)
	if !begins {
		t.Fatal("the output of --apply does not begin with the output of --plan")
	}
	page := string(old)
	for name, text := range map[string]string{"plan": plan, "apply": more} {
		head, rest, opened := strings.Cut(page, "<!-- "+name+" -->\n")
		_, tail, closed := strings.Cut(rest, "<!-- end -->\n")
		if !opened || !closed {
			t.Fatalf("%s has no marker comments for %s", permissionsPage, name)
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
		t.Errorf("(-page +printed); regenerate the page with make golden, and review the diff:\n%s", d)
	}
}
