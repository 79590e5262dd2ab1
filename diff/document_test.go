package diff_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/difftest"
)

// formatFields returns the field changes as a plan shows them, one per line.
func formatFields(changes []diff.FieldChange) string {
	var lines []string
	for _, f := range changes {
		lines = append(lines, strings.TrimSuffix(f.Path+": "+f.Have+" → "+f.Want, ":  → "))
	}
	return strings.Join(lines, "\n")
}

const nodeupConfig = `Assets:
  amd64:
  - aa@https://dl.k8s.io/release/v1.34.8/bin/linux/amd64/kubelet
APIServerConfig:
  KubeAPIServer:
    image: registry.k8s.io/kube-apiserver:v1.34.8
KubeletConfig:
  maxPods: 110
KubernetesVersion: 1.34.8
`

func TestFileChangesAreSummarized(t *testing.T) {
	newer := strings.NewReplacer("1.34.8", "1.35.5", "aa@", "bb@", "110", "200").Replace(nodeupConfig)
	const deployment = "kind: ServiceAccount\nmetadata:\n  name: coredns\n---\nkind: Deployment\nmetadata:\n  name: coredns\nspec:\n  containers:\n  - name: coredns\n    image: registry.k8s.io/coredns/coredns:v1.11.3\n"
	const fields = "a: 1\nb: 1\nc: 1\nd: 1\ne: 1\nf: 1\ng: 1\nh: 1\n"
	a, b := "@sha256:"+strings.Repeat("a", 64), "@sha256:"+strings.Repeat("b", 64)
	pinned := strings.NewReplacer("server:v1.34.8", "server:v1.34.8"+a, "server:v1.35.5", "server:v1.35.5"+b, "1.11.3", "1.11.3"+a).Replace
	for name, c := range map[string]struct{ file, have, want, summary string }{
		"digests that go with their tags are left out":       {"igconfig/node/nodes/nodeupconfig.yaml", pinned(nodeupConfig), pinned(newer), "Kubernetes: 1.34.8 → 1.35.5\nkubelet maxPods: 110 → 200"},
		"a digest is told if it is alone":                    {"addons/coredns.addons.k8s.io/k8s-1.12.yaml", deployment, pinned(deployment), "addon coredns: 1.11.3 → 1.11.3" + a},
		"an upgrade is one line, and what goes with it none": {"igconfig/node/nodes/nodeupconfig.yaml", nodeupConfig, newer, "Kubernetes: 1.34.8 → 1.35.5\nkubelet maxPods: 110 → 200"},
		"what goes with something is told if it is alone":    {"igconfig/node/nodes/nodeupconfig.yaml", nodeupConfig, strings.Replace(nodeupConfig, "aa@", "bb@", 1), "Assets.amd64: aa@kubelet → bb@kubelet"},
		"an addon goes by its version":                       {"addons/coredns.addons.k8s.io/k8s-1.12.yaml", deployment, strings.Replace(deployment, "1.11.3", "1.12.0", 1), "addon coredns: 1.11.3 → 1.12.0"},
		"a list goes by names":                               {"addons/bootstrap-channel.yaml", "spec:\n  addons:\n  - name: a\n    id: x\n  - name: c\n    id: y\n", "spec:\n  addons:\n  - name: a\n    id: x\n  - name: b\n    id: z\n  - name: c\n    id: y\n", "addon b:  → 2 settings"},
		"a command line goes by its flags":                   {"manifests/etcd/main-a.yaml", "args: [--a=1, --v=6]", "args: [--a=1, --v=2]", "etcd main args: --v=6 → --v=2"},
		"unless one may be followed by a secret":             {"config", "args: [--password, hunter1]", "args: [--password, hunter2]", "args: (not shown) → (not shown), changed"},
		"text that is no document is itself":                 {"kops-version.txt", "1.36.1", "1.36.2", "kops: 1.36.1 → 1.36.2"},
		"the cluster grows":                                  {"backups/etcd/main/control/etcd-cluster-spec", `{"memberCount": 1, "etcdVersion": "3.6.12"}`, `{"memberCount": 3, "etcdVersion": "3.6.12"}`, "etcd members: 1 → 3"},
		"another form of the same is a difference":           {"config", "a: {b: 1}\n", "a:\n  b: 1\n", "content: 10 bytes → 10 bytes"},
		"most is counted":                                    {"config", fields, strings.ReplaceAll(fields, "1", "2"), "a: 1 → 2\nb: 1 → 2\nc: 1 → 2\nd: 1 → 2\ne: 1 → 2\nf: 1 → 2\nand 2 more"},
		"what is broken is not read":                         {"config", "a: [", "a: 1", "content: 4 bytes → 4 bytes"},
		"nor is anything of a Secret that is a file of its own": {"clusteraddons/default", "kind: Secret\nmetadata: {name: db}\nstringData: {dsn: hunter1}\n",
			"kind: Secret\nmetadata: {name: db}\nstringData: {dsn: hunter2}\n", "stringData.dsn: (not shown) → (not shown), changed"},
		"secrets are not shown": {"config", "spec:\n  password: hunter1\n  env: [{name: API_TOKEN, value: hunter1}]\n  args: --secret=hunter1\n  additionalUserData:\n  - {name: x, content: hunter1}\nca: '-----BEGIN hunter1'\n",
			"spec:\n  password: hunter2\n  env: [{name: API_TOKEN, value: hunter2}]\n  args: --secret=hunter2\n  additionalUserData:\n  - {name: x, content: hunter2}\nca: '-----BEGIN hunter2'\n",
			"ca: (not shown) → (not shown), changed\nspec.additionalUserData.x.content: (not shown) → (not shown), changed\nspec.args: (not shown) → (not shown), changed\nspec.env.API_TOKEN.value: (not shown) → (not shown), changed\nspec.password: (not shown) → (not shown), changed"},
	} {
		t.Run(name, func(t *testing.T) {
			if d := cmp.Diff(c.summary, formatFields(diff.SummarizeChanges(diff.DocumentChanges(c.file, c.want, c.have)))); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// controlPlaneBootingFrom returns a launch template and a control-plane group whose instances boot from the given nodeup config.
func controlPlaneBootingFrom(configHash, config string) (topology.LaunchTemplate, topology.AutoScalingGroup) {
	lt := difftest.With(difftest.Template("t3.medium"), func(t *topology.LaunchTemplate) { t.UserData = "NodeupConfigHash: " + configHash })
	g := difftest.Group(topology.ControlPlane, lt)
	g.BootFiles = []topology.BootFile{{Path: "igconfig/control-plane/a/nodeupconfig.yaml", Content: config}}
	g.KubernetesVersion = topology.BootVersion(g.BootFiles)
	return lt, g
}

func TestKubernetesUpgradeIsDescribedAndRollsGroup(t *testing.T) {
	lt, g := controlPlaneBootingFrom("old", nodeupConfig)
	newLT, newG := controlPlaneBootingFrom("new", strings.ReplaceAll(nodeupConfig, "1.34.8", "1.35.5"))
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, newLT, newG), difftest.NewTopology(t, lt, g), nil)
	if len(plan.Changes) != 2 || plan.Changes[1].Effect != diff.Roll {
		t.Fatalf("changes = %+v, want a template change and a roll", plan.Changes)
	}
	if f := plan.Changes[0].Fields[0]; f.Have != "Kubernetes 1.34.8" || f.Want != "Kubernetes 1.35.5" {
		t.Errorf("the template's field change is %+v, want Kubernetes 1.34.8 to 1.35.5", f)
	}
	if !strings.Contains(formatFields(plan.Changes[1].Fields), "Kubernetes: 1.34.8 → 1.35.5") {
		t.Errorf("want the group's fields to show the upgrade, got:\n%s", formatFields(plan.Changes[1].Fields))
	}
}

func TestEditedBootFileIsRestoredInPlace(t *testing.T) {
	lt, g := controlPlaneBootingFrom("same", nodeupConfig)
	edited := difftest.With(g, func(g *topology.AutoScalingGroup) {
		g.BootFiles = []topology.BootFile{{Path: g.BootFiles[0].Path, Content: nodeupConfig + "x: 1\n"}}
	})
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, lt, g), difftest.NewTopology(t, lt, edited), nil)
	if len(plan.Changes) != 1 || plan.Changes[0].Effect != diff.InPlace {
		t.Errorf("changes = %+v, want one in-place change", plan.Changes)
	}
}

func TestControlPlaneBootFilesCannotSkipMinorVersion(t *testing.T) {
	lt, g := controlPlaneBootingFrom("old", nodeupConfig)
	for version, refused := range map[string]bool{"1.35.5": false, "1.36.0": true, "1.33.9": true} {
		newLT, newG := controlPlaneBootingFrom("new", strings.ReplaceAll(nodeupConfig, "1.34.8", version))
		if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, newLT, newG), difftest.NewTopology(t, lt, g), nil); len(plan.Forbidden()) > 0 != refused {
			t.Errorf("from 1.34.8 to %s: forbidden changes = %+v, want only a skipped minor version or a downgrade forbidden", version, plan.Forbidden())
		}
	}
	// The boot files may be at the intermediate version while an instance still runs the one before it.
	newLT, newG := controlPlaneBootingFrom("new", strings.ReplaceAll(nodeupConfig, "1.34.8", "1.35.5"))
	instance := topology.Instance{ID: "i-1", Group: g.Ref(), Template: "older", State: "running", KubernetesVersion: "v1.33.1"}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, newLT, newG), difftest.NewTopology(t, lt, g), []topology.Instance{instance}); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want the roll of an instance two minor versions behind to be forbidden", plan.Changes)
	}
}

func TestPendingValuesAreShownAsNotKnownYet(t *testing.T) {
	lt, g := controlPlaneBootingFrom("old", nodeupConfig)
	file := topology.StoreFile{Path: "config", Content: "a: 1", Ownership: topology.Owned}
	pendingTemplate := difftest.With(lt, func(t *topology.LaunchTemplate) {
		t.UserData, t.UserDataPending = "", "the load balancer has no address"
	})
	pendingFile := difftest.With(file, func(f *topology.StoreFile) { f.Content, f.Pending = "", "keys are not made" })
	pendingGroup := difftest.With(g, func(g *topology.AutoScalingGroup) { g.BootFiles, g.BootFilesPending = nil, "keys are not made" })
	plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, pendingTemplate, pendingFile, pendingGroup), difftest.NewTopology(t, lt, file, g), nil)
	for _, c := range plan.Changes {
		if !strings.Contains(formatFields(c.Fields), "not known yet: ") {
			t.Errorf("the fields of %s are %s, want them to say \"not known yet\"", c.Ref, formatFields(c.Fields))
		}
	}
	if len(plan.Changes) != 3 {
		t.Errorf("changes = %+v, want 3", plan.Changes)
	}
}

func TestReducingEtcdMemberCountIsForbidden(t *testing.T) {
	spec := func(members string) topology.StoreFile {
		return topology.StoreFile{Path: "backups/etcd/main/control/etcd-cluster-spec", Content: `{"memberCount": ` + members + `}`, Ownership: topology.Owned}
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, spec("3")), difftest.NewTopology(t, spec("5")), nil); len(plan.Forbidden()) != 1 {
		t.Errorf("changes = %+v, want 5 to 3 members to be forbidden", plan.Changes)
	}
	if plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, spec("5")), difftest.NewTopology(t, spec("3")), nil); len(plan.Forbidden()) != 0 {
		t.Errorf("changes = %+v, want 3 to 5 members to be allowed", plan.Changes)
	}
}

// clusterSpec is a cluster file as kops writes it, reduced to the fields that these tests need.
const clusterSpec = `kind: Cluster
metadata:
  name: ha.example.com
spec:
  clusterDNSDomain: cluster.local
  etcdClusters:
  - name: main
    backups: {backupStore: s3://state/ha.example.com/backups/etcd/main}
    etcdMembers: [{name: a}]
    version: 3.5.31
  - name: events
    etcdMembers: [{name: a}]
  kubeAPIServer:
    additionalServiceAccountIssuers: [https://next]
    serviceAccountIssuer: https://now
  networking:
    cilium:
      ipam: kubernetes
      tunnel: vxlan
  nonMasqueradeCIDR: 100.64.0.0/10
  podCIDR: 100.96.0.0/12
  keyStore: s3://keys/pki
  secretStore: s3://keys/secrets
  serviceClusterIPRange: 100.64.0.0/13
`

func TestImmutableClusterSettingsAreForbidden(t *testing.T) {
	file := func(content string) topology.StoreFile {
		return topology.StoreFile{Path: "cluster-completed.spec", Content: content, Ownership: topology.Owned}
	}
	for name, c := range map[string]struct{ old, new, refused string }{
		"services move":                      {"100.64.0.0/13", "100.72.0.0/13", "set serviceClusterIPRange: 100.64.0.0/13"},
		"services get fewer addresses":       {"100.64.0.0/13", "100.64.0.0/16", "set serviceClusterIPRange: 100.64.0.0/13"},
		"services get more before the first": {"100.64.0.0/13", "100.0.0.0/8", "set serviceClusterIPRange: 100.64.0.0/13"},
		"services get more":                  {"100.64.0.0/13", "100.64.0.0/12", ""},
		"keys move":                          {"keys/pki", "other/pki", "set keyStore: s3://keys/pki"},
		"secrets move":                       {"keys/secrets", "other/secrets", "set secretStore: s3://keys/secrets"},
		"keys stay":                          {"keys/pki", "keys/pki/", ""},
		"pods move":                          {"100.96.0.0/12", "10.0.0.0/8", "set podCIDR: 100.96.0.0/12"},
		"pods get fewer addresses":           {"100.96.0.0/12", "100.96.0.0/16", "set podCIDR: 100.96.0.0/12"},
		"pods get more":                      {"100.96.0.0/12", "100.96.0.0/11", ""},
		"pods get addresses of the VPC":      {"ipam: kubernetes", "ipam: eni", "cannot reach each other"},
		"pods speak by another tunnel":       {"tunnel: vxlan", "tunnel: geneve", "cannot reach each other"},
		"etcd keeps its backups elsewhere":   {"s3://state/ha.example.com", "s3://elsewhere", "set backups.backupStore: s3://state/ha.example.com/backups/etcd/main"},
		"etcd gets another patch":            {"3.5.31", "3.5.21", ""},
		"etcd gets the next minor version":   {"3.5.31", "3.6.12", ""},
		"etcd goes back":                     {"3.5.31", "3.4.3", "set version: 3.5.31 for main in etcdClusters"},
		"etcd leaves one out":                {"3.5.31", "3.7.0", "set version: 3.5.31 for main in etcdClusters"},
		"etcd leaves one out, with a v":      {"3.5.31", "v3.7.0", "set version: 3.5.31 for main in etcdClusters"},
		"etcd gets the next one, with a v":   {"3.5.31", "v3.6.12", ""},
		"pods ask for other names":           {"cluster.local", "corp.local", "set clusterDNSDomain: cluster.local"},
		"another issuer signs tokens":        {"https://now", "https://other", "add https://other to kubeAPIServer.additionalServiceAccountIssuers first"},
		"issuers are exchanged":              {"[https://next]\n    serviceAccountIssuer: https://now", "[https://now]\n    serviceAccountIssuer: https://next", ""},
		"an etcd cluster goes":               {"  - name: events\n    etcdMembers: [{name: a}]\n", "", "put events back in etcdClusters"},
		"an etcd cluster comes":              {"  kubeAPIServer", "  - name: cilium\n    etcdMembers: [{name: a}]\n  kubeAPIServer", "an etcd cluster cannot be added to a running cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			plan := planner.Between(diff.Policy{}, difftest.NewTopology(t, file(strings.Replace(clusterSpec, c.old, c.new, 1))), difftest.NewTopology(t, file(clusterSpec)), nil)
			if len(plan.Changes) != 1 {
				t.Fatalf("changes = %+v, want one", plan.Changes)
			}
			change := plan.Changes[0]
			if refused := change.Effect == diff.Forbid; refused != (c.refused != "") || !strings.Contains(change.Reason.String(), c.refused) {
				t.Errorf("unexpected effect %s with reason: %s", change.Effect, change.Reason)
			}
		})
	}
	eni := file(strings.Replace(clusterSpec, "ipam: kubernetes", "ipam: eni", 1))
	if plan := planner.Between(diff.Policy{ConfirmNetwork: func(_, _ string) (string, bool) { return "", true }}, difftest.NewTopology(t, eni), difftest.NewTopology(t, file(clusterSpec)), nil); len(plan.Forbidden()) > 0 {
		t.Errorf("forbidden changes = %+v, want none after the user has confirmed", plan.Forbidden())
	}
}

func TestDisablingKarpenterNotesItsRemainingInstances(t *testing.T) {
	spec := func(karpenter string) topology.Topology {
		all, err := topology.New(topology.StoreFile{Path: diff.CompletedSpecRef.Name, Content: "spec:\n" + karpenter + "  kubernetesVersion: 1.35.5\n", Ownership: topology.Owned})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	const on = "  karpenter:\n    cpuRequest: 500m\n    enabled: true\n"
	running := []topology.Instance{{ID: "i-1", NodePool: "pool", State: "running"}, {ID: "i-2", State: "running"}}
	for name, c := range map[string]struct {
		want, have string
		instances  []topology.Instance
		notes      int
	}{
		"it has instances":      {"", on, running, 1},
		"it has none":           {"", on, running[1:], 0},
		"it stays on":           {strings.Replace(on, "500m", "1", 1), on, running, 0},
		"kops never managed it": {"  channel: stable\n", "", running, 0},
	} {
		if notes := planner.Between(diff.Policy{}, spec(c.want), spec(c.have), c.instances).Notes; len(notes) != c.notes {
			t.Errorf("%s: notes = %v, want one only if Karpenter is disabled while it has instances", name, notes)
		}
	}
}

func TestWhiteSpaceInTheClusterSpecOfEtcdIsNoChange(t *testing.T) {
	const file, byKops = "backups/etcd/main/control/etcd-cluster-spec", "{\n  \"memberCount\": 3,\n  \"etcdVersion\": \"3.6.5\"\n}"
	if changes := diff.DocumentChanges(file, byKops, `{"memberCount":  3, "etcdVersion":  "3.6.5"}`); len(changes) > 0 {
		t.Errorf("changes = %v, want none for a file that etcd-manager only reformatted", changes)
	}
	if changes := diff.DocumentChanges(file, byKops, `{"memberCount":  3, "etcdVersion":  "3.5.31"}`); len(changes) != 1 {
		t.Errorf("got %v; want a change of the version", changes)
	}
}
