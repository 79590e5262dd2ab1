package archtest

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// syncFolders lists the folders below sync from the top down. A package in one imports only its own folder and those after it.
var syncFolders = []string{
	"review", "watchers", "report", "fleet", "branch", "access", "reconcile", "upgrade", "status", "rules", "git", "state",
}

// syncRank returns the position of a package's folder in [syncFolders]. isListed is false for any other package.
func syncRank(pkg string) (rank int, isListed bool) {
	rank = slices.IndexFunc(syncFolders, func(folder string) bool { return componentOf(pkg) == "sync/"+folder })
	return rank, rank >= 0
}

// importsUpward reports whether a package below sync imports a folder above its own.
func importsUpward(pkg, imported string) bool {
	from, isFromSync := syncRank(pkg)
	to, isToSync := syncRank(imported)
	return isFromSync && isToSync && to < from
}

func TestEveryFolderOfSyncHasARank(t *testing.T) {
	for pkg := range packageImports(t) {
		if _, isListed := syncRank(pkg); strings.HasPrefix(pkg, "sync/") && !isListed {
			t.Errorf("%s is in none of syncFolders: move it into the one whose purpose it shares", pkg)
		}
	}
}

var callbackName = regexp.MustCompile(`^On[A-Z]`)

// An interface or a callback is how a part would call the loop without importing it.
func TestThePartsOfTheLoopReturnValues(t *testing.T) {
	const remedy = "return a value, and let term.poll or term.reconcile hand it on"
	for _, pkg := range []string{"sync/branch", "sync/fleet", "sync/report", "sync/watchers"} {
		for name, file := range parseSources(t, pkg) {
			for node := range ast.Preorder(file) {
				switch node := node.(type) {
				case *ast.InterfaceType:
					t.Errorf("%s declares an interface: %s", name, remedy)
				case *ast.Field:
					if slices.ContainsFunc(node.Names, func(field *ast.Ident) bool { return callbackName.MatchString(field.Name) }) {
						t.Errorf("%s declares the callback %s: %s", name, node.Names[0], remedy)
					}
				}
			}
		}
	}
}
