//go:build integration

package discovery

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Only kops's source can show an alias that we have never heard of.
func TestImageOwnersAreThoseOfKops(t *testing.T) {
	module, err := exec.CommandContext(t.Context(), "go", "list", "-C", "../../hack/tools/kops", "-m", "-f", "{{.Dir}}", "k8s.io/kops").Output()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(module)), "upup/pkg/fi/cloudup/awsup/aws_cloud.go"))
	if err != nil {
		t.Fatal(err)
	}

	cases := regexp.MustCompile(`case (".*"):\s+return (WellKnownAccount\w+)`).FindAllStringSubmatch(string(source), -1)
	if len(cases) == 0 {
		t.Fatal("kops no longer resolves aliases in this way")
	}

	for _, match := range cases {
		account := regexp.MustCompile(match[2] + ` += "(\d+)"`).FindStringSubmatch(string(source))[1]
		for alias := range strings.SplitSeq(strings.ReplaceAll(match[1], `"`, ""), ", ") {
			if imageOwners[alias] != account {
				t.Errorf("the owner %s is %q, but kops has %s", alias, imageOwners[alias], account)
			}
		}
	}
}
