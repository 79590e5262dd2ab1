//go:build integration && soak

package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

var faultsFlag = flag.String("faults", ".", "regular expression for the faults that kops and Quorate are compared on")

// A rolloutFault is a change that harms a cluster.
type rolloutFault struct {
	name string
	// faults is the fault configuration of the simulated region, as JSON.
	faults string
	// old and new are the manifest edit that triggers the fault.
	old, new string
	// controlPlane asks for three control-plane nodes and one worker, instead of one and three.
	controlPlane bool
	// noSurge terminates a worker before its replacement is launched.
	noSurge bool
	// kopsPattern and quoratePattern match the output that proves that each tool stopped because of this fault.
	kopsPattern, quoratePattern string
}

func workerFault(name, fault, kopsPattern, quoratePattern string) rolloutFault {
	return rolloutFault{name: name, faults: `{"` + fault + `": ["m5.large"]}`, old: "t3.large", new: "m5.large", kopsPattern: kopsPattern, quoratePattern: quoratePattern}
}

func controlPlaneFault(name, fault, kopsPattern, quoratePattern string) rolloutFault {
	f := workerFault(name, fault, kopsPattern, quoratePattern)
	f.old, f.controlPlane = "t3.medium", true
	return f
}

func (f rolloutFault) withoutSurge() rolloutFault {
	f.noSurge = true
	return f
}

var rolloutFaults = []rolloutFault{
	workerFault("node-critical-pod-crashes", "crashNodeCritical", `system-node-critical pod \S+ is not ready`, `CrashLoopBackOff`),
	workerFault("cluster-critical-pod-crashes", "crashClusterCritical", `system-cluster-critical pod \S+ is not ready`, `CrashLoopBackOff`),
	workerFault("user-pod-crashes", "crashUserPods", `would violate the pod's disruption budget`, `web-.*CrashLoopBackOff`),
	workerFault("worker-does-not-boot", "unbootable", `has not yet joined cluster`, `has no node`),
	workerFault("worker-is-not-ready", "notReady", `of role "node" is not ready`, `node \S+ is not ready`).withoutSurge(),
	workerFault("worker-has-no-network", "networkUnavailable", `of role "node" is not ready`, `node \S+ is not ready`),
	controlPlaneFault("controller-manager-crashes", "crashControllerManager", `pod "kube-controller-manager-\S+ is not ready`, `kube-controller-manager.*CrashLoopBackOff`),
	controlPlaneFault("scheduler-is-missing", "missingScheduler", `is missing kube-scheduler pod`, `kube-scheduler.*missing`),
	controlPlaneFault("control-plane-is-not-ready", "notReady", `of role "control-plane" is not ready`, `node \S+ is not ready`),
	{
		name: "addon-breaks", faults: `{"breakAddons": ["networking.cilium.io"]}`, old: "cilium: {}", new: "cilium: {debug: true}", controlPlane: true,
		kopsPattern: `system-node-critical pod "cilium-\S+ is not ready`, quoratePattern: `cilium-.*CrashLoopBackOff`,
	},
}

// TestKopsStopsNoEarlierThanQuorate makes the same harmful change to two identical clusters, one with kops rolling-update and
// one with quorate run. Both must stop, and Quorate must have terminated no more of the original instances than kops.
//
// kops waits a minute before it gives up, so this test runs only in make soak.
func TestKopsStopsNoEarlierThanQuorate(t *testing.T) {
	t.Parallel()
	if os.Getenv(aloneVariable) == "" {
		rerunWithoutNetwork(t, "faults")
		return
	}
	selected, err := regexp.Compile(*faultsFlag)
	if err != nil {
		t.Fatal(err)
	}
	setup, ran := install(t, nil), false
	for _, fault := range rolloutFaults {
		if !selected.MatchString(fault.name) {
			continue
		}
		ran = true
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			byKops, byQuorate := -1, -1
			t.Cleanup(func() {
				t.Logf("%s: kops terminated %d of the original instances, Quorate %d", fault.name, byKops, byQuorate)
				// kops stops at the first node for each of these faults. More means that kops rolled for another reason.
				if byKops < 0 || byKops > 1 || byQuorate < 0 || byQuorate > byKops {
					t.Fail()
				}
			})
			params := scriptParams(func(env *testscript.Env) error {
				if err := setup(env); err != nil {
					return err
				}
				return fault.prepare(env)
			})
			params.Cmds["count-terminated"] = func(ts *testscript.TestScript, _ bool, _ []string) {
				*map[string]*int{"kops": &byKops, "quorate": &byQuorate}[ts.Name()] = countTerminated(ts)
			}
			runScripts(t, params, "testdata/differential")
		})
	}
	if !ran {
		t.Fatalf("-faults %s matches no fault", selected)
	}
}

// prepare writes the manifest before and after the change, and sets the variables of the scripts.
func (f rolloutFault) prepare(env *testscript.Env) error {
	roles := "Node"
	name, workers := "small", strings.NewReplacer("minSize: 1\n  maxSize: 2", "minSize: 3\n  maxSize: 4", "  sshAccess:", "  topology: {dns: {type: None}}\n  sshAccess:")
	if f.controlPlane {
		roles = "ControlPlane,Node"
		name, workers = "ha", strings.NewReplacer("t3.medium\n  minSize: 3", "t3.large\n  minSize: 1", "dns:\n      type: Public", "dns:\n      type: None", "  channel: stable\n", "")
	}
	data, err := os.ReadFile(filepath.Join(env.WorkDir, name+".yaml"))
	if err != nil {
		return err
	}
	settings := "  channel: none\n" // kops would download it
	if f.noSurge {
		settings += "  rollingUpdate: {maxSurge: 0, maxUnavailable: 1}\n"
	}
	before := strings.Replace(workers.Replace(string(data)), "  masterPublicName: api."+name+".example.com\n", settings, 1)
	workloads, err := os.ReadFile("testdata/differential/workloads.sh")
	if err != nil {
		return err
	}
	for file, text := range map[string]string{"before.yaml": before, "after.yaml": strings.ReplaceAll(before, f.old, f.new), "workloads.sh": string(workloads)} {
		if err := os.WriteFile(filepath.Join(env.WorkDir, file), []byte(text), 0o600); err != nil {
			return err
		}
	}
	for key, value := range map[string]string{
		"CLUSTER": name + ".example.com", "API": "/_kubernetes/" + name + ".example.com",
		"ROLES": roles, "FAULTS": f.faults, "KOPS_SAYS": f.kopsPattern, "QUORATE_SAYS": f.quoratePattern,
	} {
		env.Setenv(key, value)
	}
	return nil
}

// countTerminated returns how many of the instances in the script's file "original" no longer run.
func countTerminated(ts *testscript.TestScript) (count int) {
	ts.Check(ts.Exec("show", "instances"))
	now := ts.ReadFile("stdout")
	for line := range strings.Lines(ts.ReadFile("original")) {
		if !strings.Contains(now, line) {
			count++
		}
	}
	return count
}
