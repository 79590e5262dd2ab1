//go:build integration

package charts

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// TestSelfHostedScript in test/e2e shows that the default pods run in a cluster without a storage class.
func TestHelmClaimsVolumesAndLimitsDisruptions(t *testing.T) {
	for value, want := range map[string]struct {
		claims    int
		hasBudget bool
	}{
		"replicas=2":                        {0, true},
		"persistence.enabled=true":          {1, true},
		"replicas=1":                        {0, false},
		"planOnly=true":                     {0, false},
		"podDisruptionBudget.enabled=false": {0, false},
	} {
		all := render(t, append(slices.Clone(minimalValues), "--set", value)...)
		if got := len(singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.VolumeClaimTemplates); got != want.claims {
			t.Errorf("%s: got %d volume claim templates, want %d", value, got, want.claims)
		}

		hasBudget := slices.ContainsFunc(all, func(u unstructured.Unstructured) bool { return u.GetKind() == "PodDisruptionBudget" })
		if hasBudget != want.hasBudget {
			t.Errorf("%s: has a PodDisruptionBudget: %t, want %t", value, hasBudget, want.hasBudget)
		}
	}
}

// With Cilium, only a rule without peers matches the nodes of the pod's own cluster.
func TestHelmAllowsEgressToItsOwnControlPlane(t *testing.T) {
	var open []int
	for _, rule := range singleObject[networkingv1.NetworkPolicy](t, render(t, minimalValues...), "NetworkPolicy").Spec.Egress {
		for _, port := range rule.Ports {
			if len(rule.To) == 0 {
				open = append(open, port.Port.IntValue())
			}
		}
	}

	for _, port := range []int{443, 4001, 4002} {
		if !slices.Contains(open, port) {
			t.Errorf("ports without peers = %v, want %d too", open, port)
		}
	}
}

// renderCredentialRecipes renders the values in docs/how-to/set-up-aws-credentials.md.
func renderCredentialRecipes(t *testing.T) map[string][]unstructured.Unstructured {
	t.Helper()
	names := []string{"pod-identity", "web-identity", "access-key"}
	recipes := map[string][]unstructured.Unstructured{}
	for i, file := range readDocumentedValues(t, "set-up-aws-credentials.md", len(names)) {
		recipes[names[i]] = render(t, append(slices.Clone(minimalValues), "--values", file)...)
	}
	return recipes
}

const tokenFile = "/etc/quorate/web-identity/token"

func TestHelmGivesOnlyTheChosenCredentials(t *testing.T) {
	const noMetadata = "AWS_EC2_METADATA_DISABLED=true"
	want := map[string][]string{
		"pod-identity": {noMetadata},
		"web-identity": {noMetadata, "AWS_ROLE_ARN=arn:aws:iam::123456789012:role/quorate", "AWS_WEB_IDENTITY_TOKEN_FILE=" + tokenFile},
		"access-key":   {noMetadata, "QUORATE_AWS_KEY_DIR=Secret quorate-aws"},
	}

	got := map[string][]string{}
	for name, all := range renderCredentialRecipes(t) {
		for _, e := range singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec.Containers[0].Env {
			if mounts, secrets := podMounts(t, all); e.Name == "QUORATE_AWS_KEY_DIR" {
				e.Value = "Secret " + secrets[mounts[e.Value]]
			}
			if strings.Contains(e.Name, "AWS_") {
				got[name] = append(got[name], e.Name+"="+e.Value)
			}
		}
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("AWS variables (-want +got):\n%s", d)
	}
}

// The real kops must create an OIDC provider with the issuer that the page names, and the audience of the pod's token.
func TestKopsTrustsTheTokenOfThePod(t *testing.T) {
	all := renderCredentialRecipes(t)["web-identity"]
	mounts, _ := podMounts(t, all)
	volumes := singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec.Volumes
	i := slices.IndexFunc(volumes, func(v corev1.Volume) bool { return v.Name == mounts[path.Dir(tokenFile)] })
	if i < 0 {
		t.Fatalf("mounts = %v, want one for %s", mounts, tokenFile)
	}
	token := volumes[i].Projected.Sources[0].ServiceAccountToken
	if token.Path != path.Base(tokenFile) {
		t.Errorf("the token is in the file %s, want %s", token.Path, tokenFile)
	}

	page, err := os.ReadFile("../docs/how-to/set-up-aws-credentials.md")
	if err != nil {
		t.Fatal(err)
	}
	spec := regexp.MustCompile(`  serviceAccountIssuerDiscovery:\n(    .*\n)+`).FindString(string(page))
	issuer := regexp.MustCompile(`OIDCProvider=(\S+)`).FindStringSubmatch(string(page))[1]

	resources := renderExampleCluster(t, spec)
	for _, want := range []string{"https://" + issuer, token.Audience} {
		if !strings.Contains(resources, strconv.Quote(want)) {
			t.Errorf("no resource of kops has the value %q", want)
		}
	}
}

// renderExampleCluster adds lines to the spec of the example cluster, and returns its AWS resources as JSON.
func renderExampleCluster(t *testing.T, spec string) string {
	t.Helper()
	manifest, err := os.ReadFile("../examples/ha.example.com/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(strings.Replace(string(manifest), "\nspec:\n", "\nspec:\n"+spec, 1)), 0o600); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), filepath.Join(testprocess.Quorate(t), "quorate"), "render", file, "--resources", "--output", "json")
	cmd.Env = []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(testprocess.Kops(t)), "AWS_ACCOUNT_ID=123456789012"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func TestHelmPlansWithoutTheSandboxOnlyOnRequest(t *testing.T) {
	for want, values := range map[bool][]string{
		false: minimalValues,
		true:  append(slices.Clone(minimalValues), "--set", "planWithoutSandbox=true"),
	} {
		args := singleObject[appsv1.StatefulSet](t, render(t, values...), "StatefulSet").Spec.Template.Spec.Containers[0].Args
		if slices.Contains(args, "--plan-without-sandbox") != want {
			t.Errorf("arguments = %v, want --plan-without-sandbox among them: %t", args, want)
		}
	}
}
