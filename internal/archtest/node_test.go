package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// removalCalls take a node out of service or terminate it: the inputs of AWS's calls, and the methods of internal/kubeclient.
var removalCalls = strings.Fields(`
	TerminateInstancesInput TerminateInstanceInAutoScalingGroupInput StopInstancesInput DetachInstancesInput EnterStandbyInput
	SetInstanceHealthInput StartInstanceRefreshInput SetDesiredCapacityInput DeleteAutoScalingGroupInput CompleteLifecycleActionInput
	DeregisterTargetsInput DeregisterInstancesFromLoadBalancerInput SetInstanceProtectionInput Cordon Drain SetTaint`)

// evictionCalls are the client-go names that internal/kubeclient uses to cordon and drain a node.
var evictionCalls = []string{"Evictions", "Evict", "EvictV1", "Patch", "Unschedulable"}

// undrainedActions are the actions that remove a node without draining it.
var undrainedActions = []string{"Terminate", "DetachInstance", "SetDesiredToZero", "ScaleToZero", "DeleteGroup"}

// undrainedCallers lists the only packages that may remove a node without draining it, each with its reason.
var undrainedCallers = map[string]string{
	"apply":          "it carries out the actions of the others",
	"apply/teardown": "no workload outlives the cluster",
	"apply/restore":  "there is no API to drain with",
	"apply/stop":     "it has deleted the workers' pods, and the control plane stops last",
	"apply/etcd":     "apply/node has drained the node, or its instance is dead",
	"apply/rollout":  "a control-plane group is deleted after its members have moved, and a dead node runs nothing",
}

// findRemovals returns the node removal calls and fields that the file uses but its package may not.
func findRemovals(pkg string, file *ast.File) (found []string) {
	usesKubernetes := slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.HasPrefix(stringLiteral(i.Path), "k8s.io/") })
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			name := n.Sel.Name
			switch {
			case isSelector(n, "actual", "Drain"): // a type, not a call
			case pkg == "apply" && (isSelector(n, "node", "Cordon") || isSelector(n, "node", "Drain")): // the verbs of apply/node
			case slices.Contains(removalCalls, name) && pkg != "apply/node",
				slices.Contains(evictionCalls, name) && usesKubernetes && pkg != "internal/kubeclient",
				name == "WithoutDrain" && pkg != "apply",
				slices.Contains(undrainedActions, name) && isSelector(n, "action", name) && undrainedCallers[pkg] == "":
				found = append(found, name)
			}
		case *ast.StarExpr:
			return false // a pointer type, as in a type switch, makes no call
		case *ast.CompositeLit:
			if isSelector(n.Type, "autoscaling", "CreateAutoScalingGroupInput") {
				return false
			}
		case *ast.KeyValueExpr:
			if key, is := n.Key.(*ast.Ident); is && key.Name == "DesiredCapacity" && pkg != "apply/node" {
				found = append(found, key.Name)
			}
		case *ast.AssignStmt:
			for _, target := range n.Lhs {
				if field, is := target.(*ast.SelectorExpr); is && field.Sel.Name == "DesiredCapacity" && pkg != "apply/node" {
					found = append(found, field.Sel.Name)
				}
			}
		}
		return true
	})
	return found
}

func TestOnlyOnePackageRemovesNodes(t *testing.T) {
	for pkg := range packageImports(t) {
		if isTestCode(pkg) {
			continue
		}
		for name, file := range parseSources(t, pkg) {
			if found := findRemovals(pkg, file); len(found) > 0 {
				t.Errorf("%s uses %v: nodes are removed only through apply/node", strings.TrimPrefix(name, root+"/"), found)
			}
		}
	}
}

func TestNodeRemovalElsewhereIsDetected(t *testing.T) {
	for statement, want := range map[string]bool{
		"api.Cordon(ctx, node)":                                           true,
		"api.Drain(ctx, node, pace)":                                      true,
		"api.PolicyV1().Evictions(ns)":                                    true,
		"_ = elb.DeregisterTargetsInput{}":                                true,
		"_ = autoscaling.DetachInstancesInput{}":                          true,
		"_ = autoscaling.SetInstanceProtectionInput{}":                    true,
		"_ = ec2.TerminateInstancesInput{}":                               true,
		"_ = autoscaling.DeleteAutoScalingGroupInput{}":                   true,
		"_ = autoscaling.UpdateAutoScalingGroupInput{DesiredCapacity: n}": true,
		"in.DesiredCapacity = n":                                          true,
		"nodes.WithoutDrain()":                                            true,
		"n = live.DesiredCapacity":                                        false,
		"_ = autoscaling.CreateAutoScalingGroupInput{DesiredCapacity: n}": false,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", "package x\nimport \"k8s.io/api\"\nfunc f() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := findRemovals("apply/repair", file); len(got) > 0 != want {
			t.Errorf("%s: findRemovals = %v, want a finding exactly if the statement removes a node", statement, got)
		}
	}
}

// retiredNames are the declarations that the worker gate has replaced, by package. A field is TYPE.FIELD. docs/development/design.md#node-removal has
// the reasons.
var retiredNames = map[string][]string{
	"apply/node":           {"removal", "Roll"},
	"apply/rollout":        {"Baseline.Balancers", "isIdle"},
	"internal/groupstatus": {"Machine.IsIdle"},
}

func TestWhatTheWorkerGateReplacedStaysGone(t *testing.T) {
	for pkg, retired := range retiredNames {
		for path, file := range parseSources(t, pkg) {
			for _, name := range listDeclared(file) {
				if slices.Contains(retired, name) {
					t.Errorf("%s declares %s: ask apply/availability whether a worker may leave", strings.TrimPrefix(path, root+"/"), name)
				}
			}
		}
	}
}

// listDeclared returns the names of a file's functions, methods, types and fields.
func listDeclared(file *ast.File) (names []string) {
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.FuncDecl:
			names = append(names, n.Name.Name)
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)

			if structure, is := n.Type.(*ast.StructType); is {
				for _, field := range structure.Fields.List {
					for _, name := range field.Names {
						names = append(names, n.Name.Name+"."+name.Name)
					}
				}
			}
		}
	}
	return names
}
