package desired

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const nameWithUpgradeSteps = "  name: k.example.com\n  annotations: {quorate.dev/upgrade-steps: \"v1.33.5\"}\n"

func TestUpgradeStepsAreReadFromTheAnnotation(t *testing.T) {
	plain := buildOne(t)
	if diff := cmp.Diff(map[int]string{}, plain.UpgradeSteps); diff != "" {
		t.Error(diff)
	}
	annotated := buildOne(t, edit{"  name: k.example.com\n", nameWithUpgradeSteps})
	if diff := cmp.Diff(map[int]string{33: "v1.33.5"}, annotated.UpgradeSteps); diff != "" {
		t.Error(diff)
	}
}

// An upgrade step equals the manifest with that Kubernetes version, but it keeps the original digest and upgrade steps.
func TestAnUpgradeStepIsTheManifestAtAnotherVersion(t *testing.T) {
	c := buildOne(t, edit{"  name: k.example.com\n", nameWithUpgradeSteps})
	step, problems := c.WithKubernetesVersion("v1.33.5")
	if len(problems) > 0 {
		t.Fatal(listProblems(problems))
	}
	atOlderVersion := buildOne(t, edit{"  name: k.example.com\n", nameWithUpgradeSteps[:strings.Index(nameWithUpgradeSteps, "  annotations")]}, edit{"kubernetesVersion: v1.34.2", "kubernetesVersion: v1.33.5"})
	var got, want strings.Builder
	describeTopology(&got, step)
	describeTopology(&want, atOlderVersion)
	if diff := cmp.Diff(want.String(), got.String()); diff != "" {
		t.Errorf("the upgrade step differs from a manifest with that version (-want +got):\n%s", diff)
	}
	if step.Digest != c.Digest || step.KubernetesVersion != "v1.33.5" || cmp.Diff(c.UpgradeSteps, step.UpgradeSteps) != "" {
		t.Errorf("got digest %s, version %s and steps %v; want v1.33.5 with the original digest and steps", step.Digest, step.KubernetesVersion, step.UpgradeSteps)
	}

}

func TestUpgradeStepWithInvalidVersionIsRejected(t *testing.T) {
	if _, problems := buildOne(t).WithKubernetesVersion("latest"); len(problems) == 0 || !strings.Contains(problems[0].Message, "is not a Kubernetes version") {
		t.Errorf("problems = %v, want an invalid Kubernetes version", problems)
	}
}
