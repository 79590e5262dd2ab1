//go:build soak

package e2e

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/test/framework/testprocess"
)

var clusterAutoscaler = flag.String("cluster-autoscaler", "", "path of a build of the cluster autoscaler")

// TestRealAutoscaler runs the scripts in testdata/autoscaler, under the real scheduler and the real cluster autoscaler. Each runs
// twice, because a drain waits for the connections of a target group.
func TestRealAutoscaler(t *testing.T) {
	t.Parallel()
	if *clusterAutoscaler == "" {
		t.Skip("NOT RUN: set CLUSTER_AUTOSCALER to the path of your build of the cluster autoscaler")
	}

	setup := install(t, map[string]string{
		"cluster-autoscaler": *clusterAutoscaler,
		"kubectl":            testprocess.Path("kubernetes/kubectl"),
	})

	for _, balancer := range []string{"none", "target-group"} {
		t.Run(balancer, func(t *testing.T) {
			params := scriptParams(func(env *testscript.Env) error {
				env.Setenv("BALANCER", balancer)
				return errors.Join(setup(env), os.CopyFS(filepath.Join(env.WorkDir, "given"), os.DirFS("testdata/autoscaler/given")))
			})
			params.Cmds["autoscaled-cluster"] = autoscaledClusterCommand
			runScripts(t, params, "testdata/autoscaler")
		})
	}
}

var autoscalerFlag = regexp.MustCompile(`(?m)^ +- (--\S+)$`)

// autoscaledClusterCommand is: autoscaled-cluster
//
// It starts given/cluster.yaml, the service and the cluster autoscaler, with the flags of kops's addon. The autoscaler then grows the
// group nodes to three workers, each of which is full with two pods of web.
func autoscaledClusterCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "autoscaled-cluster")
	t := ts.Value(scriptKey{}).(scriptQueue).T

	kopsEnvCommand(ts, false, nil)
	ts.Setenv("QUORATE_SIM_OPEN_ETCD", "1") // the kubelets of the real API server forward no ports
	simScriptCommand(ts, false, []string{"--running", "given/cluster.yaml"})
	startMirroredKubernetes(t, ts)

	repositoryCommand(ts, false, []string{"clusters"})
	ts.Check(ts.Exec("cp", "given/cluster.yaml", "given/quorate.yaml", "clusters"))
	if ts.Getenv("BALANCER") == "target-group" {
		addTargetGroup(ts, "clusters/cluster.yaml")
	}
	pushCommand(ts, false, []string{"clusters", "Add the cluster"})

	startCommand(ts, false, []string{
		"service", "quorate", "run", "--repo", "clusters.git", "--kubeconfig", ts.Getenv("KUBECONFIG"), "--keys-from-state",
		"--proxy", ts.Getenv("PROXY"), "--cache-dir", "state", "--poll", "1s", "--soon", "3s", "--drift", "@every 10s",
	})
	awaitCommand(ts, false, []string{"quorate/apply/small.example.com: success: "})

	startAutoscaler(ts)

	ts.Check(ts.Exec("kubectl", "create", "-f", "given/workloads.yaml"))
	eventuallyCommand(ts, false, []string{"^6$", "kubectl", "get", "deployment/web", "-o", "jsonpath={.status.readyReplicas}"})
	ts.Check(ts.Exec("kubectl", "delete", "events", "--all"))
}

// startAutoscaler runs the cluster autoscaler with the flags of the addon in the state store.
func startAutoscaler(ts *testscript.TestScript) {
	// It ignores AWS_ENDPOINT_URL.
	var config []byte
	for _, service := range []string{"autoscaling", "ec2"} {
		const override = "[ServiceOverride %[1]q]\nService = %[1]s\nRegion = us-east-1\nSigningRegion = us-east-1\nURL = %s\n"
		config = fmt.Appendf(config, override, service, ts.Getenv("AWS_ENDPOINT_URL"))
	}
	ts.Check(os.WriteFile(ts.MkAbs("cloud.conf"), config, 0o600))

	command := []string{
		"autoscaler", "env", "AWS_REGION=us-east-1", "cluster-autoscaler", "--cloud-config=cloud.conf",
		"--kubeconfig", ts.Getenv("KUBECONFIG"), "--leader-elect=false", "--address=127.0.0.1:0", "--scan-interval=2s",
	}
	addon := getFromRegion(ts, "/state.example.com/small.example.com/addons/cluster-autoscaler.addons.k8s.io/k8s-1.15.yaml")
	for _, match := range autoscalerFlag.FindAllStringSubmatch(addon, -1) {
		command = append(command, match[1])
	}
	startCommand(ts, false, command)
}

// addTargetGroup attaches a new target group to the last instance group of a manifest.
func addTargetGroup(ts *testscript.TestScript, manifest string) {
	captureCommand(ts, false, []string{"VPC", `<vpcId>(\S+?)<`, "awscall", "ec2", "DescribeVpcs"})
	captureCommand(ts, false, []string{
		"TARGET_GROUP", `<TargetGroupArn>(\S+?)<`, "awscall", "elasticloadbalancing", "CreateTargetGroup",
		"Version=2015-12-01", "Name=web", "Protocol=TCP", "Port=30080", "VpcId=" + ts.Getenv("VPC"),
	})

	text := ts.ReadFile(manifest) + "  externalLoadBalancers:\n  - targetGroupArn: " + ts.Getenv("TARGET_GROUP") + "\n"
	ts.Check(os.WriteFile(ts.MkAbs(manifest), []byte(text), 0o600))
}
