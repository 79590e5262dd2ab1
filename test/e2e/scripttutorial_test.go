package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/test/framework/kubetest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

type scriptKey struct{}

// managementClusterCommand is: management-cluster
//
// It starts a real Kubernetes control plane, and points kubectl and helm at it.
func managementClusterCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "management-cluster")
	t := ts.Value(scriptKey{}).(scriptQueue).T
	ts.Setenv("KUBECONFIG", kubetest.StartNow(t).Kubeconfig(t))
	for _, program := range []string{"kubernetes/kubectl", "helm/helm"} {
		ts.Setenv("PATH", ts.Getenv("PATH")+":"+filepath.Dir(testprocess.Require(t, program)))
	}
}

// deployStackMain is: deploystack NAME TEMPLATE
//
// It creates a role that the account may assume, with the policies of a CloudFormation template.
func deployStackMain() {
	var template struct {
		Resources map[string]struct {
			Properties map[string]any `yaml:"Properties"`
		} `yaml:"Resources"`
	}
	text, err := os.ReadFile(os.Args[2])
	if err := errors.Join(err, yaml.Unmarshal(text, &template)); err != nil {
		panic(err)
	}
	callIAM := func(args ...string) {
		if out, err := exec.CommandContext(context.Background(), "awscall", append([]string{"iam"}, args...)...).CombinedOutput(); err != nil {
			panic(fmt.Sprintf("%s: %v: %s", args[0], err, out))
		}
	}
	const trust = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::123456789012:root"}, "Action": "sts:AssumeRole"}]}`
	role := os.Args[1]
	callIAM("CreateRole", "RoleName="+role, "AssumeRolePolicyDocument="+trust)
	delete(template.Resources, "Role")
	delete(template.Resources, "PodIdentity")
	for name, policy := range template.Resources {
		document, _ := json.Marshal(policy.Properties["PolicyDocument"])
		callIAM("CreatePolicy", "PolicyName="+role+name, "PolicyDocument="+string(document))
		callIAM("AttachRolePolicy", "RoleName="+role, "PolicyArn=arn:aws:iam::123456789012:policy/"+role+name)
	}
}

func TestTutorialsAreShort(t *testing.T) {
	separators := regexp.MustCompile(`[^\\]\n|&&|[;|]|\$\(`)
	for section, limit := range map[string]int{"plan-the-cluster": 3, "hand-the-cluster-over": 12} {
		text, err := readSections("how-to/adopt-a-cluster.md:" + section)
		if err != nil {
			t.Fatal(err)
		}
		if count := len(separators.FindAllString(joinShellBlocks(text), -1)); count == 0 || count > limit {
			t.Errorf("%s has %d commands, want at most %d", section, count, limit)
		}
	}
}
