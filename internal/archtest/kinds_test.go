package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// stages are the packages that have a file named after each resource kind. If table is set, the package also has a row for
// each kind in its kinds.go.
var stages = []struct {
	dir   string
	table bool
}{
	{"internal/topology", false},
	{"desired/terraform", false},
	{"actual/discovery", true},
	{"diff", true},
	{"sim/awssim", false},
	{"apply/resource", true},
}

// nonKopsKinds are the resource kinds that kops does not manage.
var nonKopsKinds = map[string]bool{"Alarm": true, "DNSRecord": true, "ScalingPolicy": true, "ZoneAssociation": true}

func parseFile(t *testing.T, name string) *ast.File {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// listKinds returns the type names in topology.allKinds.
func listKinds(t *testing.T) []string {
	t.Helper()
	var names []string
	for _, d := range parseFile(t, "internal/topology/kind.go").Decls {
		list, ok := d.(*ast.GenDecl)
		if !ok || list.Tok != token.VAR || list.Specs[0].(*ast.ValueSpec).Names[0].Name != "allKinds" {
			continue
		}
		ast.Inspect(list, func(n ast.Node) bool {
			if one, ok := n.(*ast.CompositeLit); ok {
				if id, ok := one.Type.(*ast.Ident); ok {
					names = append(names, id.Name)
				}
			}
			return true
		})
	}
	if len(names) == 0 {
		t.Fatal("found no kinds in allKinds of internal/topology/kind.go")
	}
	return names
}

// tableKeys returns the kinds that are keys of a map literal in the file.
func tableKeys(file *ast.File) map[string]bool {
	found := map[string]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		pair, ok := n.(*ast.KeyValueExpr)
		if !ok {
			return true
		}
		if sel, ok := pair.Key.(*ast.SelectorExpr); ok && strings.HasPrefix(sel.Sel.Name, "Kind") {
			found[strings.TrimPrefix(sel.Sel.Name, "Kind")] = true
		}
		return true
	})
	return found
}

func TestEveryKindHasItsFileAndItsRowInEveryStage(t *testing.T) {
	all := listKinds(t)
	for _, stage := range stages {
		for _, kind := range all {
			file := stage.dir + "/" + strings.ToLower(kind) + ".go"
			switch {
			case stage.dir == "diff":
				continue // its tables have a few lines each, and share a file for each AWS service
			case stage.dir == "sim/awssim" && strings.HasPrefix(kind, "Store"):
				file = stage.dir + "/object.go" // to AWS, state store files are S3 objects
			case stage.dir == "desired/terraform" && strings.HasPrefix(kind, "Store"):
				file = stage.dir + "/storefile.go" // kops writes them as files, not as AWS resources
			case stage.dir == "desired/terraform" && nonKopsKinds[kind]:
				file = "desired/" + strings.ToLower(kind) + ".go"
			}
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				t.Errorf("the kind %s has no file %s", kind, file)
			}
		}
		if !stage.table {
			continue
		}
		rows := tableKeys(parseFile(t, stage.dir+"/kinds.go"))
		for _, kind := range all {
			if !rows[kind] {
				t.Errorf("the kind %s has no row in %s/kinds.go", kind, stage.dir)
			}
		}
	}
}
