package desired

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const stepsWritten = "  name: k.example.com\n  annotations: {quorate.dev/upgrade-steps: \"v1.33.5\"}\n"

func TestTheManifestNamesTheVersionsOnTheWay(t *testing.T) {
	unwritten := buildOne(t)
	if diff := cmp.Diff(map[int]string{}, unwritten.UpgradeSteps); diff != "" {
		t.Error(diff)
	}
	written := buildOne(t, edit{"  name: k.example.com\n", stepsWritten})
	if diff := cmp.Diff(map[int]string{33: "v1.33.5"}, written.UpgradeSteps); diff != "" {
		t.Error(diff)
	}
}

// At an upgrade step everything is as if the manifest said that version, but for what the manifest is.
func TestAnUpgradeStepIsTheManifestAtAnotherVersion(t *testing.T) {
	c := buildOne(t, edit{"  name: k.example.com\n", stepsWritten})
	at, problems := c.WithKubernetesVersion("v1.33.5")
	if len(problems) > 0 {
		t.Fatal(listProblems(problems))
	}
	written := buildOne(t, edit{"  name: k.example.com\n", stepsWritten[:strings.Index(stepsWritten, "  annotations")]}, edit{"kubernetesVersion: v1.34.2", "kubernetesVersion: v1.33.5"})
	var got, want strings.Builder
	describe(&got, at)
	describe(&want, written)
	if diff := cmp.Diff(want.String(), got.String()); diff != "" {
		t.Errorf("an upgrade step (+) is not the manifest of that version (-):\n%s", diff)
	}
	if at.Digest != c.Digest || at.KubernetesVersion != "v1.33.5" || cmp.Diff(c.UpgradeSteps, at.UpgradeSteps) != "" {
		t.Errorf("the upgrade step is of digest %s, version %s and upgrade steps %v", at.Digest, at.KubernetesVersion, at.UpgradeSteps)
	}

}

func TestAnUnknownUpgradeStepIsNoCluster(t *testing.T) {
	if _, problems := buildOne(t).WithKubernetesVersion("latest"); len(problems) == 0 || !strings.Contains(problems[0].Message, "is not a Kubernetes version") {
		t.Errorf("got %v", problems)
	}
}
