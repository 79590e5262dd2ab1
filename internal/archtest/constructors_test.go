package archtest

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// constructedIn lists, for each part of the service, the only files outside tests that may construct it. The simulator and
// the chaos suite are included: they must test the real service.
var constructedIn = map[string][]string{
	"reconcile.New":    {"sync/service.go"},
	"planning.Planner": {"sync/access/stages.go"},
	"apply.New":        {"sync/access/stages.go"},
	"leader.New":       {"sync/service.go"},
}

func TestTheServiceIsConstructedInOnePlace(t *testing.T) {
	found := map[string]bool{}
	for dir := range packageImports(t) {
		for name, file := range parseSources(t, dir) {
			name = strings.TrimPrefix(name, root+"/")
			for n := range ast.Preorder(file) {
				var constructor ast.Expr
				switch n := n.(type) {
				case *ast.CallExpr:
					constructor = n.Fun
				case *ast.CompositeLit:
					if len(n.Elts) > 0 {
						constructor = n.Type
					}
				}
				sel, ok := constructor.(*ast.SelectorExpr)
				if !ok {
					continue
				}
				if pkg, ok := sel.X.(*ast.Ident); ok {
					part := pkg.Name + "." + sel.Sel.Name
					found[part] = true
					if allowed, restricted := constructedIn[part]; restricted && !slices.Contains(allowed, name) {
						t.Errorf("%s constructs %s, which only %v may; use sync.New", name, part, allowed)
					}
				}
			}
		}
	}
	for part := range constructedIn {
		if !found[part] {
			t.Errorf("nothing constructs %s: update constructedIn", part)
		}
	}
}
