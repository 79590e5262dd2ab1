package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// goldenPolicies is the output of quorate iam-policy --apply, so that a review shows each change of a permission.
const goldenPolicies = "testdata/iam-policy.golden"

func runIAMPolicy(t *testing.T, use string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "quorate", "iam-policy", use, "../../examples/ha.example.com", "--account", "123456789012")
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "AWS_") }),
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull) // ask no real account
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func TestIAMPoliciesMatchTheGoldenFile(t *testing.T) {
	t.Setenv("PATH", installPrograms(t, nil))
	printed := runIAMPolicy(t, "--plan") + runIAMPolicy(t, "--apply")
	if *update {
		if err := os.WriteFile(goldenPolicies, []byte(printed), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(goldenPolicies)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), printed); d != "" {
		t.Errorf("(-%s +printed); run make golden, and review the diff:\n%s", goldenPolicies, d)
	}
}
