package archtest

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/awsapi"
)

func TestEveryOperationThatIsCalledIsClassified(t *testing.T) {
	called := map[string]bool{}
	for _, pkg := range awsCallers {
		for action := range calledActions(t, pkg) {
			_, operation, _ := strings.Cut(action, ":")
			called[operation] = true
			if awsapi.Classify(operation) == awsapi.Unclassified {
				t.Errorf("%s calls %s: list it as harmless or disruptive in internal/awsapi/operations.go", pkg, operation)
			}
		}
	}
	for _, operation := range awsapi.HarmlessOperations() {
		if !called[operation] {
			t.Errorf("%s is listed as harmless, but is never called", operation)
		}
	}
}

// permitUsers maps each identifier that issues or bypasses a permit to the only files of the product that may use it.
var permitUsers = map[string][]string{
	"awscall.WithPermit":    {"apply/disruption/permit.go"},
	"disruption.QuorumGate": {"apply/quorum/gate.go"},
	"disruption.WorkerGate": {"apply/availability/gate.go"},
	"disruption.Teardown":   {"apply/permit.go", "apply/teardown.go"},
	"disruption.Stop":       {"apply/stop.go"},
	"disruption.Restore":    {"apply/restore.go"},
	"disruption.Recovery":   {"apply/repair.go", "apply/permit.go", "apply/template.go"},
	"External":              {"internal/awsapi/clients.go", "internal/awsapi/permit.go"},
}

func TestOnlyListedFilesIssuePermits(t *testing.T) {
	for dir := range packageImports(t) {
		if isTestCode(dir) {
			continue
		}
		for name, file := range parseSources(t, dir) {
			name = strings.TrimPrefix(name, root+"/")
			usesAWS := dir == "internal/awsapi" || slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool { return strings.HasSuffix(stringLiteral(i.Path), "/awsapi") })
			for n := range ast.Preorder(file) {
				used := ""
				if id, ok := n.(*ast.Ident); ok && usesAWS {
					used = id.Name
				} else if sel, ok := n.(*ast.SelectorExpr); ok {
					if pkg, ok := sel.X.(*ast.Ident); ok {
						used = pkg.Name + "." + sel.Sel.Name
					}
				}
				if allowed, restricted := permitUsers[used]; restricted && !slices.Contains(allowed, name) {
					t.Errorf("%s uses %s, which only %v may", name, used, allowed)
				}
			}
		}
	}
}
