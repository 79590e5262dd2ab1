//go:build integration

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
)

// withKubernetesVersion returns the HA example at a Kubernetes version.
func withKubernetesVersion(version string) string {
	return strings.Replace(small, "kubernetesVersion: v1.34.2", "kubernetesVersion: "+version, 1)
}

// describeVersions lists the Kubernetes versions of the control-plane nodes by zone, and then the distinct worker versions. It
// skips an instance that was terminated between two AWS calls, so that EC2 reports it as running but it has no group.
func describeVersions(instances []topology.Instance) string {
	controlPlane, workers := map[string]string{}, map[string]bool{}
	for _, m := range instances {
		version := strings.TrimPrefix(m.KubernetesVersion, "v") // a kubelet reports it with the prefix
		switch {
		case m.IsGone(), m.Group.IsZero() && m.Detached.IsZero():
		case m.Role == topology.ControlPlane:
			controlPlane[m.Zone] = version
		case m.Role == topology.Worker:
			workers[version] = true
		}
	}
	var text []string
	for _, zone := range []string{"us-east-1a", "us-east-1b", "us-east-1c"} {
		text = append(text, controlPlane[zone])
	}
	for version := range workers {
		text = append(text, "workers "+version)
	}
	slices.Sort(text[3:])
	return strings.Join(text, " ")
}

const karpenterPool = `
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: pool, labels: {kops.k8s.io/cluster: ha.example.com}}
spec: {role: Node, manager: Karpenter, image: ami-0123456789abcdef0, subnets: [us-east-1a]}
`

// nextKarpenterInstance returns the instance that Karpenter would launch now. It fails unless all its files have one version.
func nextKarpenterInstance(t *testing.T, have topology.Topology) []topology.Instance {
	t.Helper()
	addon, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: "addons/karpenter.sh/a.yaml"}.Ref())
	channel, _ := topology.Find[topology.StoreFile](have, topology.StoreFile{Path: topology.BootstrapChannel}.Ref())
	version := topology.BootVersion(addon.With)
	if version == "" || !strings.Contains(addon.Content, version) || !strings.Contains(channel.Content, version) {
		t.Fatalf("nodes boot version %q, want the same version in the addon and the channel:\n%s%s", version, addon.Content, channel.Content)
	}
	return []topology.Instance{{Role: topology.Worker, State: "running", KubernetesVersion: version}}
}

// TestOneCommitUpgradesAcrossFourMinorVersions checks the version skew after every reconcile. API servers are at most one
// minor version apart and skip none. No kubelet is newer than an API server, or more than three minor versions older.
func TestOneCommitUpgradesAcrossFourMinorVersions(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		sim := newSim(t)
		proc := &serviceProcess{region: sim.region}
		proc.usePlainKops(t, "us-east-1")
		proc.converge(t, sim, withKubernetesVersion("v1.32.0")+karpenterPool, "base")
		want := withKubernetesVersion("v1.36.1") + karpenterPool
		var upgradeSteps []string
		minors := map[string]int{}
		proc.converge(t, sim, want, "climb", func(result reconcile.Result) {
			proc.newPatches.Store(true) // this must not change the steps of an upgrade that has started
			checkVersionSkew(t, append(nextKarpenterInstance(t, result.Planned.State.Topology), result.Planned.State.Instances...), minors)
			if upgradeStep := result.Planned.Plan.UpgradeStep; upgradeStep != nil {
				if _, steps, _ := strings.Cut(upgradeStep.String(), ": "); len(upgradeSteps) == 0 || upgradeSteps[len(upgradeSteps)-1] != steps {
					upgradeSteps = append(upgradeSteps, steps)
				}
			}
			if result.Status.Converged {
				if got := describeVersions(result.Planned.State.Instances); got != "1.36.1 1.36.1 1.36.1 workers 1.36.1" {
					t.Errorf("final versions = %s, want 1.36.1 on all nodes", got)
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
		sim.checkQuorum(t) // the zone order is not checked: a zone that is late with its last upgrade step is unhealthy
	})
}

// checkVersionSkew checks the instances against the Kubernetes version skew policy, and against the last minor version of each
// zone's control-plane node.
func checkVersionSkew(t *testing.T, instances []topology.Instance, last map[string]int) {
	t.Helper()
	oldest, newestMinor, kubelet := 99, 0, []int{99, 0}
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
		oldest, newestMinor = min(oldest, minor), max(newestMinor, minor)
	}
	if newestMinor > oldest+1 || kubelet[1] > oldest || newestMinor > kubelet[0]+3 {
		t.Errorf("version skew violated: API servers run 1.%d to 1.%d, kubelets 1.%d to 1.%d", oldest, newestMinor, kubelet[0], kubelet[1])
	}
}

func TestAnUpgradeWaitsForABackup(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.usePlainKops(t, "us-east-1")
		n.until("the instances boot from the store", 3*time.Hour, n.isConverged)

		n.process.backupsFail = true
		n.commitManifest(withKubernetesVersion("v1.35.5"), "upgrade")
		n.reconcile()
		if reason := n.last.Status.SyncReason().String(); !strings.Contains(reason, "no backup") {
			t.Fatalf("reason = %q, want the missing backup", reason)
		}

		n.process.backupsFail = false
		n.until("a node has the new version", time.Hour, func() bool {
			return strings.Contains(describeVersions(n.last.Planned.State.Instances), "1.35.5")
		})
	})
}

func TestAnUpgradeCanBeRevertedUntilItHasLaunchedAControlPlaneNode(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process.usePlainKops(t, "us-east-1")
		n.until("the instances boot from the store", 3*time.Hour, n.isConverged)
		n.sim.blockDrains() // no drain finishes
		n.commitManifest(withKubernetesVersion("v1.35.5"), "upgrade")
		n.until("the first node is drained", time.Hour, func() bool { return n.countCordoned() > 0 })
		before := n.sim.describeLosses()

		n.commitManifest(small, "revert")
		n.until("the upgrade is taken back", time.Hour, n.isConverged)
		if got := describeVersions(n.last.Planned.State.Instances); got != "1.34.2 1.34.2 1.34.2 workers 1.34.2" || n.sim.describeLosses() != before {
			t.Errorf("versions = %s with %s, want 1.34.2 on all nodes and none replaced", got, n.sim.describeLosses())
		}

		n.sim.unblockDrains()
		n.commitManifest(withKubernetesVersion("v1.35.5"), "upgrade again")
		n.until("a node has the new version", time.Hour, func() bool { return strings.Contains(describeVersions(n.last.Planned.State.Instances), "1.35.5") })
		n.commitManifest(small, "revert too late")
		if n.reconcile(); len(n.last.Planned.Plan.Forbidden()) == 0 {
			t.Errorf("the downgrade is not refused: %s", n.last.Status.SyncReason().String())
		}
	})
}
