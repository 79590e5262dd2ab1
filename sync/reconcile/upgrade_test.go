package reconcile_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

// at is the example at a version of Kubernetes.
func at(version string) string {
	return strings.Replace(small, "kubernetesVersion: v1.34.2", "kubernetesVersion: "+version, 1)
}

// runs says what the instances of a cluster run: the control-plane nodes by zone, then the workers, without repeats. An instance can
// end between two answers of AWS: EC2 said that it runs, and its group has it no more.
func runs(instances []topology.Instance) string {
	masters, workers := map[string]string{}, map[string]bool{}
	for _, m := range instances {
		switch {
		case m.IsGone(), m.Group.IsZero() && m.Detached.IsZero():
		case m.Role == topology.ControlPlane:
			masters[m.Zone] = m.KubernetesVersion
		case m.Role == topology.Worker:
			workers[m.KubernetesVersion] = true
		}
	}
	var text []string
	for _, zone := range []string{"us-east-1a", "us-east-1b", "us-east-1c"} {
		text = append(text, masters[zone])
	}
	for version := range workers {
		text = append(text, "workers "+version)
	}
	slices.Sort(text[3:])
	return strings.Join(text, " ")
}

const pool = `
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: pool, labels: {kops.k8s.io/cluster: ha.example.com}}
spec: {role: Node, manager: Karpenter, image: ami-0123456789abcdef0, subnets: [us-east-1a]}
`

// karpenters is an instance as Karpenter would launch it now. All of its files must be of one version.
func karpenters(t *testing.T, have topology.Topology) []topology.Instance {
	t.Helper()
	addon, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: "addons/karpenter.sh/a.yaml"}.Ref())
	channel, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: topology.BootstrapChannel}.Ref())
	version := topology.BootVersion(addon.With)
	if version == "" || !strings.Contains(addon.Content, version) || !strings.Contains(channel.Content, version) {
		t.Fatalf("nodes boot %q, and the addon and the channel say:\n%s%s", version, addon.Content, channel.Content)
	}
	return []topology.Instance{{Role: topology.Worker, State: "running", KubernetesVersion: version}}
}

// TestAClusterClimbsFourMinorVersionsFromOneCommit checks every reconcile: no API server ever runs a version
// that is more than one minor version from another's, none skips one, and no kubelet is younger than they
// or more than three behind.
func TestAClusterClimbsFourMinorVersionsFromOneCommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSim(t)
		l := &life{region: sim.region}
		l.askPlainKops(t, "us-east-1")
		l.converge(t, sim, clusterOf(t, at("v1.32.0")+pool), "base")
		want := clusterOf(t, at("v1.36.1")+pool)
		var upgradeSteps []string
		minors := map[string]int{}
		l.converge(t, sim, want, "climb", func(result reconcile.Result) {
			l.newPatches.Store(true) // which must not move the steps of an upgrade that has begun
			holdSkew(t, append(karpenters(t, result.Planned.State.Topology), result.Planned.State.Instances...), minors)
			if upgradeStep := result.Planned.Plan.UpgradeStep; upgradeStep != nil {
				if _, way, _ := strings.Cut(upgradeStep.String(), ": "); len(upgradeSteps) == 0 || upgradeSteps[len(upgradeSteps)-1] != way {
					upgradeSteps = append(upgradeSteps, way)
				}
			}
			if result.Status.Converged {
				if got := runs(result.Planned.State.Instances); got != "1.36.1 1.36.1 1.36.1 workers 1.36.1" {
					t.Errorf("at the end run %s", got)
				}
			}
		})
		if diff := cmp.Diff([]string{
			"v1.33.13 now, then v1.34.4, v1.35.4, v1.36.1",
			"v1.34.4 now, then v1.35.4, v1.36.1",
			"v1.35.4 now, then v1.36.1",
		}, upgradeSteps); diff != "" {
			t.Error(diff)
		}
		sim.checkQuorum(t) // which zone goes first is not said: one that is late with its last upgrade step is unhealthy
	})
}

// holdSkew checks what runs now against Kubernetes's policy, and against what each zone's control-plane node ran last.
func holdSkew(t *testing.T, instances []topology.Instance, last map[string]int) {
	t.Helper()
	least, most, kubelet := 99, 0, []int{99, 0}
	for _, m := range instances {
		var minor int
		if _, err := fmt.Sscanf(m.KubernetesVersion, "1.%d.", &minor); err != nil || m.IsGone() {
			continue
		}
		if m.Role == topology.Worker {
			kubelet = []int{min(kubelet[0], minor), max(kubelet[1], minor)}
			continue
		}
		if before := last[m.Zone]; before != 0 && (minor < before || minor > before+1) {
			t.Errorf("the control-plane node of %s went from 1.%d to 1.%d", m.Zone, before, minor)
		}
		last[m.Zone] = minor
		least, most = min(least, minor), max(most, minor)
	}
	if most > least+1 || kubelet[1] > least || most > kubelet[0]+3 {
		t.Errorf("API servers run 1.%d to 1.%d, kubelets 1.%d to 1.%d", least, most, kubelet[0], kubelet[1])
	}
}

func TestAnUpgradeCanBeRevertedUntilItHasLaunchedAControlPlaneNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.life.askPlainKops(t, "us-east-1")
		n.until("the instances boot from the store", 3*time.Hour, n.well)
		n.sim.budget = true // no drain ends
		n.commits(at("v1.35.5"), "upgrade")
		n.until("the first node is drained", time.Hour, func() bool { return len(n.sim.draining) > 0 })
		before := n.sim.out()

		n.commits(small, "revert")
		n.until("the upgrade is taken back", time.Hour, n.well)
		if got := runs(n.last.Planned.State.Instances); got != "1.34.2 1.34.2 1.34.2 workers 1.34.2" || n.sim.out() != before {
			t.Errorf("the nodes run %s, with %s", got, n.sim.out())
		}

		n.sim.budget = false
		n.commits(at("v1.35.5"), "upgrade again")
		n.until("a node has the new version", time.Hour, func() bool { return strings.Contains(runs(n.last.Planned.State.Instances), "1.35.5") })
		n.commits(small, "revert too late")
		if n.reconcile(); len(n.last.Planned.Plan.Forbidden()) == 0 {
			t.Errorf("the downgrade is not refused: %s", n.last.Status.SyncReason().String())
		}
	})
}
