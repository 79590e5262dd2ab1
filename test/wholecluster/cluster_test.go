//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/wait"
)

// TestWholeCluster lets quorate run create a cluster from one commit, and then commits changes while one client writes to
// the API and another calls a Service. Each scenario leaves a healthy cluster, so any of them can be run alone.
func TestWholeCluster(t *testing.T) {
	if requireSupportedHost(t); rerunInNamespaces(t) {
		return
	}

	selected := selectScenarios(t)
	spec := clusterSpec{Zones: strings.Split(*zones, ","), KubernetesVersion: newVersion, WorkerImage: goodImage}
	if selected[0].name == "upgrade" {
		spec.KubernetesVersion = oldVersion
	}

	c := &cluster{environment: newEnvironment(t), spec: spec}
	defer c.writeShellScript(t)()
	defer c.logStateIfFailed(t)
	c.create(t, selected[0].name == "labels")
	c.checkSettled(t)

	for _, s := range selected {
		if t.Failed() {
			return
		}
		t.Run(s.name, func(t *testing.T) {
			if s.withClients {
				defer c.startClients(t)()
			}
			s.run(c, t)
			c.checkSettled(t)
		})
	}
}

type scenario struct {
	name string
	run  func(*cluster, *testing.T)
	// withClients runs the clients from start to end.
	withClients bool
}

// scenarios run in this order. All but the first begin with newVersion.
var scenarios = []scenario{
	{name: "upgrade", run: (*cluster).testUpgrade, withClients: true},
	{name: "labels", run: (*cluster).testLabels, withClients: true},
	{name: "reboot", run: (*cluster).testReboot},     // a reboot drains nothing, so requests may fail
	{name: "requests", run: (*cluster).testRequests}, // its clients are stricter
	{name: "instance-profile", run: (*cluster).testInstanceProfile, withClients: true},
	{name: "bad-worker-image", run: (*cluster).testBadWorkerImage, withClients: true},
	{name: "bad-controller-manager-flag", run: (*cluster).testBadControllerManagerFlag, withClients: true},
	{name: "key-rotation", run: (*cluster).testKeyRotation}, // it restarts the clients with new credentials
	{name: "restore", run: (*cluster).testRestore},          // the API is down for minutes
	{name: "zone-loss", run: (*cluster).testZoneLoss},       // it has a client of its own, whose requests may fail
}

// selectScenarios returns the scenarios that -scenarios names. There is at least one.
func selectScenarios(t *testing.T) []scenario {
	t.Helper()
	if *only == "" {
		return scenarios
	}

	names := strings.Split(*only, ",")
	selected := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return !slices.Contains(names, s.name) })
	if len(selected) != len(names) {
		t.Fatalf("one of the scenarios %q is unknown; README.md lists them", names)
	}
	return selected
}

// testUpgrade raises the minor version of Kubernetes, and with it that of etcd.
func (c *cluster) testUpgrade(t *testing.T) {
	before := c.nodes(t, "")
	c.spec.KubernetesVersion = newVersion
	c.commit(t, c.spec, "Upgrade Kubernetes")
	c.awaitStatus(t, `^success: `)
	c.validate(t)
	after := c.nodes(t, "")
	if len(after) != len(before) || len(subtract(before, after)) != len(before) {
		t.Errorf("nodes before = %v, after = %v; want the same number, all replaced", before, after)
	}
	for version := range strings.FieldsSeq(c.run(t, "kubectl get nodes -o 'jsonpath={..kubeletVersion}'")) {
		if version != "v"+newVersion {
			t.Errorf("a kubelet has version %s; want the new version", version)
		}
	}
	if versions := c.run(t, "kubectl version"); !strings.Contains(versions, "Server Version: v"+newVersion) {
		t.Errorf("the API server was not upgraded:\n%s", versions)
	}
}

// testInstanceProfile gives the workers a role that the running kops-controller does not know.
func (c *cluster) testInstanceProfile(t *testing.T) {
	const trust = `{"Statement": [{"Effect": "Allow", "Principal": {"Service": "ec2.amazonaws.com"}, "Action": "sts:AssumeRole"}]}`
	c.run(t, "aws iam create-role --region us-east-1 --role-name jobs-role --assume-role-policy-document '"+trust+"'")

	// kops never writes this tag, but reports a change for as long as it is missing.
	const tag = "Key=kubernetes.io/cluster/ha.example.com,Value=shared"
	c.run(t, "aws iam create-instance-profile --region us-east-1 --instance-profile-name jobs --tags "+tag)
	c.run(t, "aws iam add-role-to-instance-profile --region us-east-1 --instance-profile-name jobs --role-name jobs-role")
	controlPlane := c.nodes(t, "control-plane")
	workers := c.nodes(t, "node")

	c.spec.WorkerProfile = "jobs"
	c.commit(t, c.spec, "Give the workers a role of their own")
	c.awaitStatus(t, `^success: `)
	c.validate(t)

	if replaced := subtract(workers, c.nodes(t, "node")); len(replaced) != len(workers) {
		t.Errorf("of the workers %v, only %v were replaced", workers, replaced)
	}
	if diff := cmp.Diff(controlPlane, c.nodes(t, "control-plane")); diff != "" {
		t.Errorf("control-plane nodes were replaced (-before +after):\n%s", diff)
	}
	if update := c.run(t, "kops update cluster"); !strings.Contains(update, "No changes need to be applied") {
		t.Errorf("kops would change something:\n%s", update)
	}
}

func (c *cluster) testBadWorkerImage(t *testing.T) {
	bad := c.spec
	bad.WorkerImage = badImage
	c.testRollback(t, bad, "node", `kube-proxy-i-\w+`)
}

func (c *cluster) testBadControllerManagerFlag(t *testing.T) {
	bad := c.spec
	bad.FeatureGate = "CSIMigrationAWS" // removed in Kubernetes 1.27
	c.testRollback(t, bad, "control-plane", `kube-controller-manager`)
}

// testRollback commits a change that breaks the new nodes of a role. The status must match cause.
func (c *cluster) testRollback(t *testing.T, bad clusterSpec, role, cause string) {
	t.Helper()
	before, ofRole, launched := c.nodes(t, ""), c.nodes(t, role), c.host.boots.Load()
	bad.ReadyWithin = "5m" // the minimum
	c.commit(t, bad, "Break the nodes of role "+role)
	statuses := c.awaitStatus(t, `^failure: .*`+cause+`.*\[RollHalted\]`)
	if pending := regexp.MustCompile(`^pending: .*` + cause + `.*\[Validating\]`); !slices.ContainsFunc(statuses, pending.MatchString) {
		t.Errorf("no pending status named the cause before the rollout halted; want a match for %s", pending)
	}
	c.validate(t)
	after := c.nodes(t, "")
	replaced := subtract(before, after)
	if len(after) != len(before) || len(replaced) > 1 || len(subtract(replaced, ofRole)) > 0 {
		t.Errorf("nodes before = %v, after = %v; want the same number, and at most one of %v replaced", before, after, ofRole)
	}
	want := int32(2) // a broken instance and its replacement
	if role == "node" {
		want = 1 // only the surge
	}
	if n := c.host.boots.Load() - launched; n != want {
		t.Errorf("%d instances were launched; want %d", n, want)
	}

	c.commit(t, c.spec, "Revert")
	c.awaitStatus(t, `^success: `)
	c.validate(t)
	if diff := cmp.Diff(after, c.nodes(t, "")); diff != "" {
		t.Errorf("the revert replaced nodes (-before +after):\n%s", diff)
	}
}

// cluster is a cluster that quorate run manages, with a workload.
type cluster struct {
	*environment
	// spec is the last spec that was applied successfully.
	spec clusterSpec
	// shopHost is the DNS name of the workload's load balancer.
	shopHost string
	// restartService kills the service, and starts another.
	restartService func() error
}

// create starts the service, which creates the cluster. If byKops is set, it takes over one that kops has created.
func (c *cluster) create(t *testing.T, byKops bool) {
	t.Helper()
	c.run(t, "git init -q --bare -b main clusters.git; git init -q -b main clusters")
	c.commit(t, c.spec, "Add a cluster")
	if byKops {
		c.run(t, "kops create -f clusters/cluster.yaml; kops update cluster --yes --admin; kops validate cluster --wait 15m --interval 5s")
	}

	c.startService(t)
	c.awaitStatus(t, `^success: `)
	c.run(t, "kops export kubeconfig --admin")
	c.validate(t)
	if workers := c.nodes(t, "node"); len(workers) != 2 {
		t.Fatalf("the workers are %v; want two", workers)
	}

	shop, err := filepath.Abs("testdata/shop.yaml")
	must(t, err)
	c.run(t, "kubectl apply -f "+shop+"; kubectl rollout status deployment shop --timeout 5m")
	eventually(t, func(ctx context.Context) error {
		if c.shopHost, err = c.tryRun(ctx, "kubectl get service shop -o 'jsonpath={.status..hostname}'"); err != nil {
			return err
		}
		return placeOrder(ctx, c.shopHost)
	})
}

// startService starts the service, and sets c.restartService. The processes last as long as t, whichever scenario restarts them.
func (c *cluster) startService(t *testing.T) {
	t.Helper()
	log := c.createLog(t, "quorate.log")
	start := func() (*exec.Cmd, error) {
		service := c.shell(t.Context(), "exec quorate run --repo clusters.git --poll 2s --soon 5s --drift '@every 1m' --cache-dir state --listen "+serviceAddress)
		service.Stderr = log
		return service, service.Start()
	}

	service, err := start()
	must(t, err)
	t.Cleanup(func() { _ = service.Wait() })

	c.restartService = func() (err error) {
		if err := service.Process.Kill(); err != nil {
			return err
		}
		_ = service.Wait() // it reports the kill
		service, err = start()
		return err
	}
}

func (c *cluster) commit(t *testing.T, spec clusterSpec, message string) {
	t.Helper()
	manifest, err := spec.manifest()
	must(t, err)
	must(t, os.WriteFile(filepath.Join(c.dir, "clusters/cluster.yaml"), []byte(manifest), 0o600))
	c.run(t, "cd clusters; git add .; git commit -qm '"+message+"'; git push -q ../clusters.git main")
	logf(t, "committed: %s", message)
}

var (
	applyStatus = regexp.MustCompile(`(?m)quorate/apply/` + clusterName + `: (.*) \(\S+\)$`)
	digits      = regexp.MustCompile(`\d`)
)

// awaitStatus waits until the last commit has a status that is not pending, which must match pattern. It returns the
// statuses that it has seen.
func (c *cluster) awaitStatus(t *testing.T, pattern string) (seen []string) {
	t.Helper()
	var status string
	eventually(t, func(ctx context.Context) error {
		notes, err := c.tryRun(ctx, "git -C clusters.git notes --ref=quorate show main")
		all := applyStatus.FindAllStringSubmatch(notes, -1)
		if len(all) == 0 {
			return errors.Join(errors.New("the commit has no status"), err)
		}
		previous := status
		if status = all[len(all)-1][1]; digits.ReplaceAllString(status, "") != digits.ReplaceAllString(previous, "") {
			logf(t, "%s", status)
			seen = append(seen, status)
		}
		if strings.HasPrefix(status, "pending: ") {
			return errors.New(status)
		}
		return nil
	})
	if !regexp.MustCompile(pattern).MatchString(status) {
		t.Fatalf("the status is %q; want %s", status, pattern)
	}
	return seen
}

// checkSettled checks that Quorate calls the cluster Healthy and Synced, and that etcd has the wanted version.
func (c *cluster) checkSettled(t *testing.T) {
	t.Helper()

	// Only the service knows what it has given up on, and only a new observation shows drift since its last reconcile.
	for _, source := range []string{"--server http://" + serviceAddress, "clusters"} {
		logf(t, "quorate status %s:\n%s", source, c.run(t, "quorate status --wait 5m "+source))
	}

	c.checkEtcdVersion(t)
}

// validate runs kops validate cluster. kops finds the node of a static pod by its hostIP, which the kubelet fills in up to 90 s
// after the pod has become ready.
func (c *cluster) validate(t *testing.T) {
	t.Helper()
	c.run(t, "kops validate cluster --wait 3m --interval 3s")
	logf(t, "kops validate cluster succeeded")
	eventually(t, func(ctx context.Context) error { // the cloud controller deletes the nodes of terminated instances
		nodes, err := c.tryRun(ctx, "kubectl get nodes -o 'jsonpath={.items[*].metadata.name}'")
		for id := range strings.FieldsSeq(nodes) {
			if c.host.find(func(m *instance) bool { return m.InstanceID == id }) == nil {
				return fmt.Errorf("node %s has no instance", id)
			}
		}
		return err
	})
}

// nodes returns the names of the nodes of a role, or of all nodes.
func (c *cluster) nodes(t *testing.T, role string) []string {
	t.Helper()
	line := "kubectl get nodes -o name"
	if role != "" {
		line += " -l node-role.kubernetes.io/" + role
	}
	return strings.Fields(c.run(t, line))
}

func (c *cluster) logStateIfFailed(t *testing.T) {
	t.Helper()
	if t.Failed() {
		out, _ := c.shell(t.Context(), `set +e; tail -n 10 quorate.log; quorate check clusters; kops export kubeconfig --admin
			kubectl get nodes,pods -A --request-timeout 10s; kubectl events -A --types Warning --request-timeout 10s | tail -n 10`).CombinedOutput()
		t.Logf("%s", out)
	}
}

// waitTimeout limits each wait. An upgrade takes about ten minutes on two cores.
const waitTimeout = 30 * time.Minute

// eventually calls try every second until it succeeds.
func eventually(t *testing.T, try func(context.Context) error) {
	t.Helper()
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), time.Second, waitTimeout, true, func(context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		last = try(ctx)
		return last == nil, nil
	})
	if err != nil {
		t.Fatalf("after %s: %v", waitTimeout, last)
	}
}

func subtract(from, other []string) []string {
	return slices.DeleteFunc(slices.Clone(from), func(s string) bool { return slices.Contains(other, s) })
}

// logf logs a message with a timestamp, for comparison with the cluster's logs.
func logf(t *testing.T, format string, args ...any) {
	t.Helper()
	t.Log(time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
