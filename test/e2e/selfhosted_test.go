//go:build integration && soak

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/reconcile/records"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// TestSelfHostedScript installs the chart in the cluster that the service manages, under the real scheduler and controllers.
func TestSelfHostedScript(t *testing.T) {
	t.Parallel()
	params := scriptParams(install(t, nil))
	params.Cmds["run-pods"] = runPodsCommand
	params.Cmds["end-trial"] = endTrialCommand
	runScripts(t, params, "testdata/selfhosted")
}

// runPodsCommand is: run-pods
//
// It starts a real control plane for the region's nodes, and points kubectl and helm at it. Each pod with the label
// kubetest/process runs quorate with the pod's arguments and an empty cache. All of them write to pods.log.
func runPodsCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "run-pods")
	t := ts.Value(scriptKey{}).(scriptQueue).T
	for _, program := range []string{"kubernetes/kubectl", "helm/helm"} {
		ts.Setenv("PATH", ts.Getenv("PATH")+":"+filepath.Dir(testprocess.Require(t, program)))
	}
	api := startMirroredKubernetes(t, ts)

	log, err := os.OpenFile(ts.MkAbs("pods.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	ts.Check(err)
	ts.Defer(func() {
		log.Close()
		ts.Logf("[pods.log]\n%s", ts.ReadFile("pods.log"))
	})

	program := findScriptProgram(ts, "quorate")
	env := scriptEnviron(ts)
	dir := ts.MkAbs(".")
	host := ts.Getenv("ADDRESS")
	port := 8080
	launch := func(pod *corev1.Pod) (*exec.Cmd, string) {
		port++
		address := fmt.Sprintf("%s:%d", host, port)
		container := pod.Spec.Containers[0]
		overrides := []string{"--listen", address, "--cache-dir", filepath.Join(dir, string(pod.UID))}
		fmt.Fprintf(log, "pod %s starts on %s\n", pod.Name, pod.Spec.NodeName)

		cmd := exec.Command(program, slices.Concat(container.Args, overrides)...)
		cmd.Dir = dir
		cmd.Env = env
		cmd.Stdout = log
		cmd.Stderr = log
		return cmd, "http://" + address + container.ReadinessProbe.HTTPGet.Path
	}
	runDuringScript(t, ts, func(ctx context.Context) error { return api.RunProcesses(ctx, launch) })
}

// endTrialCommand is: end-trial CLUSTER
//
// It edits watch.json, so that each evicted workload has run on the new nodes for another hour. Use it once the nodes are done: the
// service then leaves the document alone, and reads it at its next drift check.
func endTrialCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 1, "end-trial CLUSTER")
	path := "/state.example.com/.quorate/" + args[0] + "/watch.json"

	var record records.Watch
	ts.Check(format.Unmarshal(path, []byte(getFromRegion(ts, path)), &record))
	for _, workload := range record.Workloads {
		for template, since := range workload.Tried {
			if !since.IsZero() {
				workload.Tried[template] = since.Add(-time.Hour)
			}
		}
	}
	record.Serial++ // or the copy in rollout.json would count

	data, err := format.MarshalIndent(path, record)
	ts.Check(err)
	callFromScript(ts, http.MethodPut, path, string(data))
}
