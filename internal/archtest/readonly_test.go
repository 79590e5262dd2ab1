package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// isReadOnlyCall reports whether a call changes nothing, going by AWS's naming convention.
func isReadOnlyCall(call string) bool {
	return slices.ContainsFunc([]string{"Describe", "Get", "Head", "List", "Lookup", "Simulate"}, func(verb string) bool {
		return strings.HasPrefix(call, verb)
	})
}

// findWrites returns the number of inputs of read-only calls in a file, and a description of every other input.
// [TestNoCallIsMadeWithoutNamingItsInput] ensures that every call can be found by its input type.
func findWrites(file *ast.File) (reads int, found []string) {
	for sel := range sdkInputs(file) {
		if isReadOnlyCall(sel.Sel.Name) {
			reads++
		} else {
			found = append(found, fmt.Sprintf("the input %s.%s", sel.X, sel.Sel.Name))
		}
	}
	return reads, found
}

// sdkInputs yields the SDK input types that a file mentions, such as ec2.DeleteVpcInput.
func sdkInputs(file *ast.File) iter.Seq[*ast.SelectorExpr] {
	return func(yield func(*ast.SelectorExpr) bool) {
		services := importedServices(file)
		for n := range ast.Preorder(file) {
			sel, ok := n.(*ast.SelectorExpr)
			if ok && strings.HasSuffix(sel.Sel.Name, "Input") && services[fmt.Sprint(sel.X)] != "" && !yield(sel) {
				return
			}
		}
	}
}

// parseSources parses the non-test files of a package, and returns them by path. The paths start with root.
func parseSources(t *testing.T, pkg string) map[string]*ast.File {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, pkg, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no files: %v", pkg, err)
	}
	files := map[string]*ast.File{}
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			files[name] = parseFile(t, strings.TrimPrefix(name, root+"/"))
		}
	}
	return files
}

func TestPackageActualOnlyReadsAWS(t *testing.T) {
	all := 0
	for _, pkg := range []string{"actual/discovery", "actual/history"} {
		for name, file := range parseSources(t, pkg) {
			reads, found := findWrites(file)
			all += reads
			for _, what := range found {
				t.Errorf("%s: %s: actual may only make calls that start with Describe, Get, Head, List, Lookup or Simulate", filepath.Base(name), what)
			}
		}
	}
	if all == 0 {
		t.Error("found no AWS call in actual, so this test checks nothing")
	}
}

// sdkOperations returns the names of all operations of the AWS services that Quorate uses. The SDK has one file for each.
func sdkOperations(t *testing.T) map[string]bool {
	t.Helper()
	used := map[string]bool{}
	for _, pkg := range awsCallers {
		for _, file := range parseSources(t, pkg) {
			for _, spec := range file.Imports {
				if path, _ := strconv.Unquote(spec.Path.Value); strings.HasPrefix(path, sdkServicePrefix) && !strings.HasSuffix(path, "/types") {
					used[path] = true
				}
			}
		}
	}
	dirs, err := exec.CommandContext(t.Context(), "go", append([]string{"list", "-f", "{{.Dir}}"}, slices.Sorted(maps.Keys(used))...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	for dir := range strings.FieldsSeq(string(dirs)) {
		files, err := filepath.Glob(filepath.Join(dir, "api_op_*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s has no operations: %v", dir, err)
		}
		for _, file := range files {
			known[strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), "api_op_"), ".go")] = true
		}
	}
	return known
}

// findCallsWithoutInput returns the operations that the files mention without their input types. That happens in a call with
// a nil input, or if the method is handed to a function that builds the input.
func findCallsWithoutInput(files map[string]*ast.File, operations map[string]bool) []string {
	named, mentioned := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		for sel := range sdkInputs(file) {
			named[strings.TrimSuffix(sel.Sel.Name, "Input")] = true
		}
		for n := range ast.Preorder(file) {
			if sel, ok := n.(*ast.SelectorExpr); ok {
				mentioned[strings.TrimSuffix(strings.TrimPrefix(sel.Sel.Name, "New"), "Paginator")] = true
			}
		}
	}
	maps.DeleteFunc(mentioned, func(name string, _ bool) bool { return !operations[name] || named[name] })
	return slices.Sorted(maps.Keys(mentioned))
}

// The other tests of this package find AWS calls by the names of their input types.
func TestNoCallIsMadeWithoutNamingItsInput(t *testing.T) {
	known := sdkOperations(t)
	delete(known, "Verify") // Quorate has methods of this name, and never calls kms:Verify
	for _, pkg := range awsCallers {
		for _, operation := range findCallsWithoutInput(parseSources(t, pkg), known) {
			t.Errorf("%s uses the operation %s without naming its input type, which hides the call from these tests", pkg, operation)
		}
	}
}

// An etcd volume holds data that exists nowhere else.
func TestVolumesAreRemovedAndDetachedInOnePlaceEach(t *testing.T) {
	places := map[string]string{"DeleteVolumeInput": "volumedeletion.go", "DetachVolumeInput": "instance.go"}
	for _, pkg := range awsCallers {
		for name, file := range parseSources(t, pkg) {
			for sel := range sdkInputs(file) {
				if place := places[sel.Sel.Name]; place != "" && (pkg != "apply/resource" || filepath.Base(name) != place) {
					t.Errorf("%s names %s, which only apply/resource/%s may", name, sel.Sel.Name, place)
				}
			}
		}
	}
}

// findInputsWithoutDryRun returns the number of literals that set "DryRun: dry", and a description of every other input of a
// mutating call. Pointer types, as in signatures, are ignored. The tests of apply/preflight check the value of dry on the wire.
func findInputsWithoutDryRun(file *ast.File) (dry int, found []string) {
	exempt := map[*ast.SelectorExpr]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StarExpr:
			if sel, ok := n.X.(*ast.SelectorExpr); ok {
				exempt[sel] = true
			}
		case *ast.CompositeLit:
			if sel, ok := n.Type.(*ast.SelectorExpr); ok && hasDryRun(n) {
				exempt[sel] = true
				dry++
			}
		case *ast.SelectorExpr:
			if strings.HasSuffix(n.Sel.Name, "Input") && !isReadOnlyCall(n.Sel.Name) && !exempt[n] {
				found = append(found, fmt.Sprintf("the input %s.%s", n.X, n.Sel.Name))
			}
		}
		return true
	})
	return dry, found
}

// hasDryRun reports whether a literal contains "DryRun: dry".
func hasDryRun(lit *ast.CompositeLit) bool {
	return slices.ContainsFunc(lit.Elts, func(e ast.Expr) bool {
		kv, ok := e.(*ast.KeyValueExpr)
		if !ok {
			return false
		}
		key, isName := kv.Key.(*ast.Ident)
		value, isConstant := kv.Value.(*ast.Ident)
		return isName && isConstant && key.Name == "DryRun" && value.Name == "dry"
	})
}

func TestThePreflightOnlyMakesDryRuns(t *testing.T) {
	all := 0
	for name, file := range parseSources(t, "apply/preflight") {
		dry, found := findInputsWithoutDryRun(file)
		all += dry
		for _, what := range found {
			t.Errorf("%s: %s: every mutating call in apply/preflight must set DryRun: dry", filepath.Base(name), what)
		}
	}
	if all == 0 {
		t.Error("found no dry run in apply/preflight, so this test checks nothing")
	}
}

func TestInputWithoutDryRunIsDetected(t *testing.T) {
	for source, want := range map[string]int{
		"func f(*ec2.DeleteVpcInput) {}":                  0,
		"var x = &ec2.DescribeVpcsInput{}":                0,
		"var x = &ec2.DeleteVpcInput{DryRun: dry}":        0,
		"var x = &ec2.DeleteVpcInput{}":                   1,
		"var x = &ec2.DeleteVpcInput{DryRun: maybe()}":    1,
		"var x ec2.DeleteVpcInput":                        1,
		"var x = new(ec2.DeleteVpcInput)":                 1,
		"type T struct{ ec2.DeleteVpcInput }":             1,
		"var x = []ec2.DeleteVpcInput{{VpcId: wherever}}": 1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", "package preflight\n"+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, found := findInputsWithoutDryRun(file); len(found) != want {
			t.Errorf("%s: found %q, want one finding for each mutating input without DryRun: dry", source, found)
		}
	}
}

func TestWriteInPackageActualIsDetected(t *testing.T) {
	const reader = `package actual
import "github.com/aws/aws-sdk-go-v2/service/ec2"
func f(c *ec2.Client) { c.DescribeSubnets(nil, &ec2.DescribeSubnetsInput{}) }
`
	operations := map[string]bool{"DescribeSubnets": true, "DeleteVpc": true}
	for name, c := range map[string]struct{ source, want string }{
		"a reader":                {reader, ""},
		"a call that deletes":     {reader + "func g(c *ec2.Client) { c.DeleteVpc(nil, &ec2.DeleteVpcInput{}) }", "the input ec2.DeleteVpcInput"},
		"a call with a nil input": {reader + "func g(c *ec2.Client) { c.DeleteVpc(nil, nil) }", "DeleteVpc"},
		"a method value":          {reader + "func g(c *ec2.Client) { call(c.DeleteVpc) }", "DeleteVpc"},
		"a method expression":     {reader + "var g = (*ec2.Client).DeleteVpc", "DeleteVpc"},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := parser.ParseFile(token.NewFileSet(), "x.go", c.source, 0)
			if err != nil {
				t.Fatal(err)
			}
			reads, found := findWrites(file)
			got := strings.Join(append(found, findCallsWithoutInput(map[string]*ast.File{"x.go": file}, operations)...), "\n")
			if reads != 1 || (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %d reads and the findings %q, want 1 read and %q", reads, got, c.want)
			}
		})
	}
}
