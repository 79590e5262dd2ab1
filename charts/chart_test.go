//go:build integration

package charts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"

	"github.com/quorate/quorate/test/framework/kubetest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// runHelm runs the real helm binary, and returns its standard output.
func runHelm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	program := testprocess.Require(t, "helm/helm")
	home := t.TempDir()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "HOME="+home, "HELM_CACHE_HOME="+home, "HELM_CONFIG_HOME="+home, "HELM_DATA_HOME="+home, "KUBECONFIG="+filepath.Join(home, "none"))
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return out.String(), errors.New(stderr.String() + out.String())
	}
	return out.String(), nil
}

// minimalValues sets only what is required, and fullValues sets everything.
var (
	minimalValues = []string{"--set", "repository.url=https://git.example.com/acme/clusters.git,stateStore=s3://state.example.com"}
	fullValues    = []string{"--values", "testdata/full.yaml"}
	valueSets     = map[string][]string{"plain": minimalValues, "full": fullValues}
)

func render(t *testing.T, values ...string) []unstructured.Unstructured {
	t.Helper()
	return renderRelease(t, "ops", values...)
}

func renderRelease(t *testing.T, release string, values ...string) []unstructured.Unstructured {
	t.Helper()
	text, err := runHelm(t, append([]string{"template", release, "quorate", "--namespace", "quorate"}, values...)...)
	if err != nil {
		t.Fatal(err)
	}
	var all []unstructured.Unstructured
	for decoder := yaml.NewYAMLOrJSONDecoder(strings.NewReader(text), 4096); ; {
		var u unstructured.Unstructured
		if err := decoder.Decode(&u); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		if len(u.Object) > 0 {
			all = append(all, u)
		}
	}
}

// singleObject returns the only object of the given kind, converted to T.
func singleObject[T any](t *testing.T, all []unstructured.Unstructured, kind string) T {
	t.Helper()
	var found T
	n := 0
	for _, u := range all {
		if u.GetKind() == kind {
			n++
			if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(u.Object, &found, true); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n != 1 {
		t.Fatalf("got %d objects of kind %s, want 1", n, kind)
	}
	return found
}

func TestHelmLintSucceeds(t *testing.T) {
	for _, values := range valueSets {
		if out, err := runHelm(t, append([]string{"lint", "quorate", "--strict"}, values...)...); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

// readDocumentedValues writes each block of values in a page of docs/how-to to a file, and returns the files.
func readDocumentedValues(t *testing.T, name string, want int) (files []string) {
	t.Helper()
	page, err := os.ReadFile("../docs/how-to/" + name)
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile(`(?m)^    # values\.yaml\n(    .*\n)+`).FindAllString(string(page), -1)
	if len(blocks) != want {
		t.Fatalf("got %d blocks of values, want %d", len(blocks), want)
	}

	for _, block := range blocks {
		file := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(block, "\n    ", "\n")[4:]), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

func TestHelmRendersDocumentedValues(t *testing.T) {
	for _, file := range readDocumentedValues(t, "deploy-with-helm.md", 2) {
		render(t, "--values", file)
	}
}

// TestHelmConfiguresSignIn renders the sign-in values from docs/how-to/use-the-web-ui.md. The client secret is only referenced.
func TestHelmConfiguresSignIn(t *testing.T) {
	page, err := os.ReadFile("../docs/how-to/use-the-web-ui.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile(`(?m)^    web:\n(    .*\n)+`).FindString(string(page))
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(block, "\n    ", "\n")[4:]), 0o600); err != nil {
		t.Fatal(err)
	}
	all := render(t, "--values", file, "--set", "repository.url=https://git.example.com/clusters.git,stateStore=s3://state.example.com")
	args := singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec.Containers[0].Args
	for _, want := range []string{"--oidc-issuer=https://id.example.com/realms/acme", "--oidc-client-secret-file=/etc/quorate/sign-in/client-secret", "--viewers=engineering", "--operators=platform"} {
		if !slices.Contains(args, want) {
			t.Errorf("argument %s is missing from %q", want, args)
		}
	}
	if _, secrets := podMounts(t, all); secrets["sign-in"] != "quorate-oidc" {
		t.Errorf("Secrets by volume = %v, want quorate-oidc for sign-in", secrets)
	}
	if out, err := runHelm(t, "template", "ops", "quorate", "--set", "repository.url=x,web.signIn.issuer=https://id.example.com"); err == nil || !strings.Contains(out+err.Error(), "web.signIn.issuer needs") {
		t.Errorf("error = %v, want incomplete sign-in values to be rejected", err)
	}
}

func TestHelmRejectsInvalidValues(t *testing.T) {
	set := func(base []string, values ...string) []string {
		all := slices.Clone(base)
		for _, v := range values {
			all = append(all, "--set", v)
		}
		return all
	}
	for want, values := range map[string][]string{
		"url":                     set(nil, "repository.branch=main"),
		"set stateStore":          set(minimalValues, "stateStore="),
		"replicas":                set(minimalValues, "replicas=0"),
		"/web/port":               set(minimalValues, "web.port=99999"),
		"/aws/roleARN":            set(minimalValues, "aws.roleARN=quorate"),
		"/image/digest":           set(minimalValues, "image.digest=latest"),
		"/host/kind":              set(minimalValues, "host.kind=bitbucket"),
		"/repository/url":         set(nil, "repository.url=https://user:hush@git.example.com/a"),
		"/repository/commit":      set(minimalValues, "repository.commit=89e6c98"),
		"/terminationGrace":       set(minimalValues, "terminationGracePeriodSeconds=30"),
		"/persistence/accessMode": set(minimalValues, "persistence.accessMode=ReadWriteMany"),
		"/webhook/ingress/host":   set(minimalValues, "webhook.ingress.enabled=true"),
		"needs persistence":       set(minimalValues, "persistence.storageClass=gp3"),
		"set only one of":         set(minimalValues, "aws.accessKeySecret=a", "aws.webIdentity.roleARN=arn:aws:iam::123456789012:role/a"),
		"name of a Secret":        set(minimalValues, "credentials.keys.gitToken=token"),
		"webhook.enabled needs":   set(minimalValues, "webhook.enabled=true"),
		"webhook.ingress needs":   set(minimalValues, "webhook.ingress.enabled=true", "webhook.ingress.host=hooks.example.com"),
		"uses the name tmp":       set(minimalValues, "extraVolumes[0].name=tmp"),
		"credentials.keys.ap":     set(minimalValues, "host.app.id=7"),
		"repositories":            set(minimalValues, "repositories[0].name=a"),
	} {
		_, err := runHelm(t, append([]string{"template", "ops", "quorate"}, values...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: want an error that contains %q, got %v", values, want, err)
		}
	}
}

func TestHelmRunsPodWithLeastPrivilege(t *testing.T) {
	for _, values := range valueSets {
		d := singleObject[appsv1.StatefulSet](t, render(t, values...), "StatefulSet")
		if *d.Spec.Replicas != 2 {
			t.Errorf("got %d replicas, want 2", *d.Spec.Replicas)
		}
		pod := d.Spec.Template.Spec
		if !*pod.SecurityContext.RunAsNonRoot || *pod.SecurityContext.RunAsUser == 0 || *pod.AutomountServiceAccountToken || len(pod.Containers) != 1 ||
			pod.SecurityContext.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
			t.Errorf("want one non-root container, the default seccomp profile and no service account token; security context: %+v", pod.SecurityContext)
		}
		c := pod.Containers[0]
		if s := c.SecurityContext; *s.AllowPrivilegeEscalation || !*s.ReadOnlyRootFilesystem || !slices.Equal(s.Capabilities.Drop, []corev1.Capability{"ALL"}) {
			t.Errorf("container security context = %+v, want no privilege escalation, a read-only root and no capabilities", s)
		}
		if c.LivenessProbe.HTTPGet.Path != "/healthz" || c.ReadinessProbe.HTTPGet.Path != "/readyz" {
			t.Errorf("got liveness probe %v and readiness probe %v, want /healthz and /readyz", c.LivenessProbe, c.ReadinessProbe)
		}
	}
}

func TestHelmReferencesCredentialsInSecrets(t *testing.T) {
	all := render(t, fullValues...)
	account := singleObject[corev1.ServiceAccount](t, all, "ServiceAccount")
	if account.Annotations["eks.amazonaws.com/role-arn"] != "arn:aws:iam::123456789012:role/quorate" {
		t.Errorf("ServiceAccount annotations = %v, want the role ARN", account.Annotations)
	}
	c := singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec.Containers[0]
	for _, e := range c.Env {
		if e.ValueFrom != nil {
			t.Errorf("the variable %s comes from a Secret, so a rotation would need a restart", e.Name)
		}
	}
	for _, want := range []string{"--git-token-file=/etc/quorate/credentials/git", "--webhook-secret-file=/etc/quorate/credentials/webhook", "--host-app-key-file=/etc/quorate/credentials/app.pem", "--notify-file=/etc/quorate/notifications/people", "--public-url=https://quorate.example.com", "--trusted-keys-file=/etc/quorate/credentials/signers", "--poll=1m"} {
		if !slices.Contains(c.Args, want) {
			t.Errorf("argument %s is missing from %v", want, c.Args)
		}
	}
	for _, u := range all {
		if u.GetKind() == "Secret" {
			t.Error("the chart renders a Secret, want only references to existing ones")
		}
	}
}

// TestHelmRendersValidArguments runs quorate with the rendered arguments, so that a renamed flag fails here.
// With --help added, quorate only parses them.
func TestHelmRendersValidArguments(t *testing.T) {
	quorate := filepath.Join(testprocess.Quorate(t), "quorate")
	planOnly := append(slices.Clone(minimalValues), "--set", "planOnly=true")
	if s := singleObject[appsv1.StatefulSet](t, render(t, planOnly...), "StatefulSet").Spec; *s.Replicas != 1 || !slices.Contains(s.Template.Spec.Containers[0].Args, "--plan-only") {
		t.Errorf("got %d replicas with arguments %v, want 1 with --plan-only", *s.Replicas, s.Template.Spec.Containers[0].Args)
	}
	shard := append(slices.Clone(minimalValues), "--set", "repository.path=prod", "--set", "repository.shard=prod")
	if args := singleObject[appsv1.StatefulSet](t, render(t, shard...), "StatefulSet").Spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--shard=prod") {
		t.Errorf("arguments = %v, want --shard=prod", args)
	}
	for name, values := range map[string][]string{"plain": minimalValues, "full": fullValues, "plan only": planOnly, "shard": shard} {
		c := singleObject[appsv1.StatefulSet](t, render(t, values...), "StatefulSet").Spec.Template.Spec.Containers[0]
		if out, err := exec.CommandContext(t.Context(), quorate, append(c.Args, "--help")...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

// podMounts returns the pod's volume names by mount path, and its Secret names by volume name.
func podMounts(t *testing.T, all []unstructured.Unstructured) (mounts, secrets map[string]string) {
	t.Helper()
	pod := singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec
	mounts, secrets = map[string]string{}, map[string]string{}
	for _, m := range pod.Containers[0].VolumeMounts {
		mounts[m.MountPath] = m.Name
	}
	for _, v := range pod.Volumes {
		if v.Secret != nil {
			secrets[v.Name] = v.Secret.SecretName
		}
	}
	return mounts, secrets
}

func TestHelmExposesOnlyTheWebhook(t *testing.T) {
	all := render(t, fullValues...)
	rule := singleObject[networkingv1.Ingress](t, all, "Ingress").Spec.Rules[0]
	if b := rule.HTTP.Paths[0].Backend.Service; rule.Host != "hooks.example.com" || b.Name != "ops-quorate-webhook" || b.Port.Name != "webhook" {
		t.Errorf("got Ingress rule %+v with backend %+v, want hooks.example.com routed to the webhook Service", rule, b)
	}
	policy := singleObject[networkingv1.NetworkPolicy](t, render(t, append(slices.Clone(fullValues), "--set", "networkPolicy.webhookFrom=null")...), "NetworkPolicy")
	for _, in := range policy.Spec.Ingress {
		if port := in.Ports[0].Port.StrVal; len(in.From) == 0 && port != "webhook" {
			t.Errorf("port %s is open to all sources, want only the webhook port to be", port)
		}
	}
	if allowsEgress(policy, netip.MustParseAddrPort("169.254.169.254:80")) {
		t.Error("egress to the instance metadata service is allowed, so the pod can use the node's role")
	}
}

// allowsEgress reports whether a rule lets TCP connections out to the address.
func allowsEgress(policy networkingv1.NetworkPolicy, address netip.AddrPort) bool {
	contains := func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(address.Addr()) }
	matchesPeer := func(to networkingv1.NetworkPolicyPeer) bool {
		return to.IPBlock != nil && contains(to.IPBlock.CIDR) && !slices.ContainsFunc(to.IPBlock.Except, contains)
	}
	matchesPort := func(p networkingv1.NetworkPolicyPort) bool { return p.Port.IntValue() == int(address.Port()) }
	return slices.ContainsFunc(policy.Spec.Egress, func(rule networkingv1.NetworkPolicyEgressRule) bool {
		return slices.ContainsFunc(rule.Ports, matchesPort) && (len(rule.To) == 0 || slices.ContainsFunc(rule.To, matchesPeer))
	})
}

func TestHelmAllowsOnlyRequiredEgress(t *testing.T) {
	const metadata = "169.254.169.254:80 [fd00:ec2::254]:80"
	for name, c := range map[string]struct{ values, allowed, blocked string }{
		"by default": {
			`{}`, "10.0.0.1:443 10.0.0.1:8443 10.0.0.1:4003 10.0.0.1:3994 10.0.0.1:465 10.0.0.1:587 10.0.0.1:25 10.0.0.1:9090 169.254.170.23:80 [fd00:ec2::23]:80", metadata + " 10.0.0.1:80 10.0.0.1:3128",
		},
		"proxies in env": {
			`{"env": [{"name": "https_proxy", "value": "http://ada:99@[fd00::1]:3128/"}, {"name": "HTTP_PROXY", "value": "proxy"}, {"name": "NO_PROXY", "value": "a:81"}]}`,
			"10.0.0.1:3128 10.0.0.1:80", metadata + " 10.0.0.1:99 10.0.0.1:81",
		},
		"proxies in arguments": {
			`{"arguments": ["--proxy=socks5://bastion", "--proxy=a.example.com=http://ada:a=b@proxy:8888", "--proxy=b.example.com=", "--listen=:82"]}`,
			"10.0.0.1:1080 10.0.0.1:8888", "10.0.0.1:80 10.0.0.1:82",
		},
		"a proxy in a Secret": {
			`{"env": [{"name": "HTTPS_PROXY", "valueFrom": {"secretKeyRef": {"name": "proxy", "key": "url"}}}],
			  "networkPolicy": {"extraEgress": [{"ports": [{"port": 3128}], "to": [{"ipBlock": {"cidr": "10.0.0.0/24"}}]}]}}`,
			"10.0.0.1:3128", "10.0.1.1:3128 10.0.0.1:80",
		},
		"no ports": {`{"networkPolicy": {"egressPorts": []}}`, "", "10.0.0.1:443"},
	} {
		policy := singleObject[networkingv1.NetworkPolicy](t, render(t, append(slices.Clone(minimalValues), "--set-json", c.values)...), "NetworkPolicy")
		for _, rule := range policy.Spec.Egress {
			if len(rule.Ports) == 0 {
				t.Errorf("%s: a rule opens all ports to %v", name, rule.To)
			}
		}
		for want, addresses := range map[bool]string{true: c.allowed, false: c.blocked} {
			for address := range strings.FieldsSeq(addresses) {
				if got := allowsEgress(policy, netip.MustParseAddrPort(address)); got != want {
					t.Errorf("%s: %s is allowed: %t, want %t", name, address, got, want)
				}
			}
		}
	}
}

func TestHelmAddsVolumesAndInitContainers(t *testing.T) {
	all := render(t, fullValues...)
	if mounts, secrets := podMounts(t, all); secrets[mounts["/etc/quorate/ca"]] != "private-ca" {
		t.Errorf("the CA is not mounted; mounts: %v, Secrets: %v", mounts, secrets)
	}
	if got := singleObject[appsv1.StatefulSet](t, all, "StatefulSet").Spec.Template.Spec.InitContainers; len(got) != 1 || got[0].Name != "kops" {
		t.Errorf("init containers = %+v, want only kops", got)
	}
}

func TestHelmRendersServiceMonitor(t *testing.T) {
	all := render(t, fullValues...)
	i := slices.IndexFunc(all, func(u unstructured.Unstructured) bool { return u.GetKind() == "ServiceMonitor" })
	if i < 0 {
		t.Fatal("there is no ServiceMonitor")
	}
	labels, _, _ := unstructured.NestedStringMap(all[i].Object, "spec", "selector", "matchLabels")
	ends, _, _ := unstructured.NestedSlice(all[i].Object, "spec", "endpoints")
	want := map[string]any{"port": "web", "path": "/metrics", "interval": "30s", "honorLabels": true}
	if d := cmp.Diff([]any{want}, ends); d != "" || all[i].GetLabels()["release"] != "prometheus" {
		t.Errorf("ServiceMonitor endpoints (-want +got):\n%s\nlabels = %v, want release=prometheus", d, all[i].GetLabels())
	}
	served := false
	for _, u := range all {
		if u.GetKind() == "Service" && u.GetName() == "ops-quorate" {
			served = labels["app.kubernetes.io/instance"] == u.GetLabels()["app.kubernetes.io/instance"]
		}
	}
	if !served || len(labels) == 0 {
		t.Errorf("the ServiceMonitor's selector %v does not match the Service", labels)
	}
}

// TestHelmRendersValidPrometheusRules parses the rules and the dashboard's queries with Prometheus's own code.
// The tests in test/scenario check when the alerts fire.
func TestHelmRendersValidPrometheusRules(t *testing.T) {
	firing := testprocess.Require(t, "prometheus/firing")
	files := map[string]string{}
	for _, u := range render(t, fullValues...) {
		switch u.GetKind() {
		case "PrometheusRule":
			rules, err := json.Marshal(u.Object["spec"]) // JSON is valid YAML
			if err != nil {
				t.Fatal(err)
			}
			files["rules"] = string(rules)
		case "ConfigMap":
			files["dashboard"], _, _ = unstructured.NestedString(u.Object, "data", "quorate.json")
		}
	}
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), firing, filepath.Join(dir, "rules"), filepath.Join(dir, "dashboard")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// resourcesByKind maps each kind that the chart renders to its API resource.
var resourcesByKind = map[string]schema.GroupVersionResource{
	"ConfigMap":           {Version: "v1", Resource: "configmaps"},
	"StatefulSet":         {Group: "apps", Version: "v1", Resource: "statefulsets"},
	"Ingress":             {Group: "networking.k8s.io", Version: "v1", Resource: "ingresses"},
	"NetworkPolicy":       {Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	"PodDisruptionBudget": {Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
	"Service":             {Version: "v1", Resource: "services"},
	"ServiceAccount":      {Version: "v1", Resource: "serviceaccounts"},
}

// install creates the rendered objects in a new namespace that admits only restricted pods, and waits for both replicas.
func install(t *testing.T, control *kubetest.ControlPlane, name string, objects []unstructured.Unstructured) {
	t.Helper()
	client, err := dynamic.NewForConfig(control.Config)
	if err != nil {
		t.Fatal(err)
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}}
	if _, err := control.Client.CoreV1().Namespaces().Create(t.Context(), namespace, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, u := range objects {
		if strings.HasPrefix(u.GetAPIVersion(), "monitoring.coreos.com/") {
			continue // this cluster has no Prometheus operator
		}
		u.SetNamespace(name)
		if _, err := client.Resource(resourcesByKind[u.GetKind()]).Namespace(name).Create(t.Context(), &u, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict}); err != nil {
			t.Errorf("%s %s: %v", u.GetKind(), u.GetName(), err)
		}
	}
	awaitPods(t, control, name, 2)
}

func awaitPods(t *testing.T, control *kubetest.ControlPlane, namespace string, want int) {
	t.Helper()
	control.Await(t, fmt.Sprintf("namespace %s has %d pods", namespace, want), func(ctx context.Context) (bool, error) {
		pods, err := control.Client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=quorate"})
		return err == nil && len(pods.Items) == want, err
	})
}

func TestKubernetesAcceptsRenderedObjects(t *testing.T) {
	sets := map[string][]unstructured.Unstructured{}
	for name, values := range valueSets {
		sets[name] = render(t, values...)
	}
	maps.Copy(sets, renderCredentialRecipes(t))

	control := kubetest.Start(t)
	for name, objects := range sets {
		install(t, control, name, objects)
	}
}

// The script the-on-call-page-works runs the pages' other commands.
func TestKubectlCommandsOfTheOnCallPage(t *testing.T) {
	var pages []byte
	for _, name := range []string{"pause-a-cluster.md", "on-call.md", "respond-to-an-alert.md"} {
		page, err := os.ReadFile("../docs/how-to/" + name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page...)
	}
	objects := renderRelease(t, "quorate", minimalValues...) // the release that the manual installs
	control := kubetest.Start(t)
	install(t, control, "quorate", objects)

	programs := filepath.Dir(testprocess.Require(t, "kubernetes/kubectl"))
	commands := regexp.MustCompile(`(?m)^ *kubectl .+$`).FindAllString(string(pages), -1)
	// The first command stops the service, and later ones read its pods.
	for _, command := range slices.Backward(commands) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
		cmd.Env = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"), "HOME="+t.TempDir(), "KUBECONFIG="+control.Kubeconfig(t))
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", command, err, output)
		}
	}
	awaitPods(t, control, "quorate", 0)
}
