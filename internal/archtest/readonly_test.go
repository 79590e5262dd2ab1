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

// isRead is how AWS names calls that change nothing.
func isRead(call string) bool {
	return slices.ContainsFunc([]string{"Describe", "Get", "Head", "List", "Lookup", "Simulate"}, func(verb string) bool {
		return strings.HasPrefix(call, verb)
	})
}

// writes finds what could change AWS in one file: inputs of calls that are not named like a read. That no call is made
// without naming its input is held by [TestNoCallIsMadeWithoutNamingItsInput].
func writes(file *ast.File) (reads int, found []string) {
	for sel := range inputs(file) {
		if isRead(sel.Sel.Name) {
			reads++
		} else {
			found = append(found, fmt.Sprintf("the input %s.%s", sel.X, sel.Sel.Name))
		}
	}
	return reads, found
}

// inputs are those of the SDK's calls that a file names.
func inputs(file *ast.File) iter.Seq[*ast.SelectorExpr] {
	return func(yield func(*ast.SelectorExpr) bool) {
		services := services(file)
		for n := range ast.Preorder(file) {
			sel, ok := n.(*ast.SelectorExpr)
			if ok && strings.HasSuffix(sel.Sel.Name, "Input") && services[fmt.Sprint(sel.X)] != "" && !yield(sel) {
				return
			}
		}
	}
}

// sources are the files of a package without its tests.
func sources(t *testing.T, pkg string) map[string]*ast.File {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, pkg, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no files: %v", pkg, err)
	}
	files := map[string]*ast.File{}
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			files[name] = parse(t, strings.TrimPrefix(name, root+"/"))
		}
	}
	return files
}

func TestDiscoveryCannotWrite(t *testing.T) {
	all := 0
	for _, pkg := range []string{"actual", "actual/vitals", "actual/history", "actual/inventory"} {
		for name, file := range sources(t, pkg) {
			reads, found := writes(file)
			all += reads
			for _, what := range found {
				t.Errorf("%s: %s: discovery only makes calls that start with Describe, Get, List or Lookup", filepath.Base(name), what)
			}
		}
	}
	if all == 0 {
		t.Error("actual makes no call to AWS, so its names prove nothing")
	}
}

// operations are the names of the calls of the services that the program uses: the SDK has a file for each.
func operations(t *testing.T) map[string]bool {
	t.Helper()
	used := map[string]bool{}
	for _, pkg := range callers {
		for _, file := range sources(t, pkg) {
			for _, spec := range file.Imports {
				if path, _ := strconv.Unquote(spec.Path.Value); strings.HasPrefix(path, sdk) && !strings.HasSuffix(path, "/types") {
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

// nameless finds operations that a package mentions without their inputs: by calling with nil, or by handing the method on
// to somebody who makes the input.
func nameless(files map[string]*ast.File, operations map[string]bool) []string {
	named, mentioned := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		for sel := range inputs(file) {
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

// What the other tests of this package prove about calls, they prove by the names of inputs.
func TestNoCallIsMadeWithoutNamingItsInput(t *testing.T) {
	known := operations(t)
	delete(known, "Verify") // the audit trail, which is no key of KMS's
	for _, pkg := range callers {
		for _, operation := range nameless(sources(t, pkg), known) {
			t.Errorf("%s calls %s, or hands it on, and does not name its input", pkg, operation)
		}
	}
}

// An etcd volume holds what nothing else has.
func TestVolumesAreRemovedAndDetachedInOnePlaceEach(t *testing.T) {
	places := map[string]string{"DeleteVolumeInput": "volumedeletion.go", "DetachVolumeInput": "instance.go"}
	for _, pkg := range callers {
		for name, file := range sources(t, pkg) {
			for sel := range inputs(file) {
				if place := places[sel.Sel.Name]; place != "" && (pkg != "apply/resource" || filepath.Base(name) != place) {
					t.Errorf("%s names %s, which only apply/resource/%s may", name, sel.Sel.Name, place)
				}
			}
		}
	}
}

// wet finds inputs of mutating calls that would change something: those that are not written out with
// DryRun, whose value is one that the package's own tests see on the wire. Named in a signature they do
// nothing.
func wet(file *ast.File) (dry int, found []string) {
	harmless := map[*ast.SelectorExpr]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StarExpr:
			if sel, ok := n.X.(*ast.SelectorExpr); ok {
				harmless[sel] = true
			}
		case *ast.CompositeLit:
			if sel, ok := n.Type.(*ast.SelectorExpr); ok && saysDryRun(n) {
				harmless[sel] = true
				dry++
			}
		case *ast.SelectorExpr:
			if strings.HasSuffix(n.Sel.Name, "Input") && !isRead(n.Sel.Name) && !harmless[n] {
				found = append(found, fmt.Sprintf("the input %s.%s", n.X, n.Sel.Name))
			}
		}
		return true
	})
	return dry, found
}

// saysDryRun reports whether a literal has the field with the package's constant answer.
func saysDryRun(lit *ast.CompositeLit) bool {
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
	for name, file := range sources(t, "apply/preflight") {
		dry, found := wet(file)
		all += dry
		for _, what := range found {
			t.Errorf("%s: %s: the preflight writes DryRun: dry into every input of a mutating call", filepath.Base(name), what)
		}
	}
	if all == 0 {
		t.Error("preflight makes no dry run, so its inputs prove nothing")
	}
}

func TestAWetInputInThePreflightWouldBeFound(t *testing.T) {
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
		if _, found := wet(file); len(found) != want {
			t.Errorf("%s: found %q", source, found)
		}
	}
}

func TestAWriteInDiscoveryWouldBeFound(t *testing.T) {
	const reader = `package actual
import "github.com/aws/aws-sdk-go-v2/service/ec2"
func f(c *ec2.Client) { c.DescribeSubnets(nil, &ec2.DescribeSubnetsInput{}) }
`
	operations := map[string]bool{"DescribeSubnets": true, "DeleteVpc": true}
	for name, c := range map[string]struct{ source, want string }{
		"a reader":                    {reader, ""},
		"a call that deletes":         {reader + "func g(c *ec2.Client) { c.DeleteVpc(nil, &ec2.DeleteVpcInput{}) }", "the input ec2.DeleteVpcInput"},
		"a call with nothing":         {reader + "func g(c *ec2.Client) { c.DeleteVpc(nil, nil) }", "DeleteVpc"},
		"a call that others carry on": {reader + "func g(c *ec2.Client) { call(c.DeleteVpc) }", "DeleteVpc"},
		"a method of the type":        {reader + "var g = (*ec2.Client).DeleteVpc", "DeleteVpc"},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := parser.ParseFile(token.NewFileSet(), "x.go", c.source, 0)
			if err != nil {
				t.Fatal(err)
			}
			reads, found := writes(file)
			got := strings.Join(append(found, nameless(map[string]*ast.File{"x.go": file}, operations)...), "\n")
			if reads != 1 || (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
				t.Errorf("%d reads, found %q; want %q", reads, got, c.want)
			}
		})
	}
}
