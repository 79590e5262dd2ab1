package archtest

import (
	"errors"
	"go/ast"
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/quorate/quorate/"

// root is the path of the module's root directory, relative to this package.
const root = "../.."

// packageImports returns the imports of each package in the module, by the package's path relative to the module. It ignores
// test files.
func packageImports(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	err := filepath.WalkDir(root, func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if dir != root && isOutsideModule(dir) {
			return filepath.SkipDir
		}
		p, err := build.ImportDir(dir, 0)
		if _, empty := errors.AsType[*build.NoGoError](err); empty {
			return nil
		}
		name, relErr := filepath.Rel(root, dir)
		all[filepath.ToSlash(name)] = p.Imports
		return errors.Join(err, relErr)
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 2 {
		t.Fatalf("found only %d packages: is root correct?", len(all))
	}
	return all
}

// isOutsideModule reports whether the go command skips a directory: testdata, a name that starts with "." or "_", or a nested
// module.
func isOutsideModule(dir string) bool {
	name := filepath.Base(dir)
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || err == nil
}

// isTestCode reports whether a package belongs to the simulators or the suites, and not to the product.
func isTestCode(pkg string) bool { return matchesAny([]string{"sim/...", "test/..."}, pkg) }

// matchesAny reports whether pkg is in the list, or matches one of its "x/..." patterns.
func matchesAny(list []string, pkg string) bool {
	return slices.ContainsFunc(list, func(entry string) bool {
		if below, ok := strings.CutSuffix(entry, "/..."); ok {
			return pkg == below || strings.HasPrefix(pkg, below+"/")
		}
		return pkg == entry
	})
}

// findViolations returns a message for each rule that the imports of a package break.
func findViolations(pkg string, imports []string) []string {
	if _, known := importRules[pkg]; !known {
		return []string{"package " + pkg + " has no row in internal/archtest/table_test.go: add one that says what it may import, and why"}
	}
	var violations []string
	forbid := func(imported, reason string) {
		violations = append(violations, pkg+" must not import "+imported+": "+reason)
	}
	for _, path := range imports {
		if imported, inModule := strings.CutPrefix(path, module); inModule {
			if reason := checkModuleImport(pkg, imported); reason != "" {
				forbid(imported, reason)
			}
			continue
		}
		if isThirdParty := strings.Contains(path, "."); isThirdParty && slices.Contains(stdlibOnly, pkg) {
			forbid(path, "it may import only the standard library")
		}
		for _, rule := range libraryRules {
			if strings.HasPrefix(path, rule.prefix) && !matchesAny(rule.users, pkg) {
				forbid(path, rule.reason)
			}
		}
	}
	return violations
}

// views format a status. Of the reconcile, they may know only the plain values that describe backups.
var views = []string{
	"sync/access/findings", "sync/report/historytext", "sync/report/metrics", "sync/report/notify", "sync/report/web", "sync/status/statustext",
}

// checkModuleImport returns the reason why pkg must not import another package of this module, or "" if it may.
func checkModuleImport(pkg, imported string) string {
	rule := importRules[pkg]
	switch {
	case strings.HasPrefix(pkg, imported+"/") && mayImportParent[pkg] == "":
		return "a package must not import its parent"
	case slices.Contains(operations, pkg) && slices.Contains(operations, imported):
		return "no operation imports another"
	case (pkg == "apply/node" || pkg == "apply/availability") && (imported == "apply/pace" || imported == "apply/rollout"):
		return "it must not know why a node goes"
	case importsUpward(pkg, imported):
		return "a folder of sync imports only those below it; see syncFolders in internal/archtest/sync_test.go"
	case slices.Contains(views, pkg) && matchesAny([]string{"apply/...", "sync/reconcile/..."}, imported) && imported != "sync/reconcile/backups":
		return viewReason
	case !matchesAny(rule.imports, imported):
		return rule.reason + " (see its row in internal/archtest/table_test.go)"
	}
	return ""
}

func TestPackagesImportOnlyWhatTheTableAllows(t *testing.T) {
	for name, imports := range packageImports(t) {
		for _, violation := range findViolations(name, imports) {
			t.Error(violation)
		}
	}
}

func TestForbiddenImportsAreDetected(t *testing.T) {
	for name, c := range map[string]struct {
		pkg, imports string
		want         string // part of the message; empty if the import is allowed
	}{
		"a new package":                        {"brandnew", "fmt", "has no row"},
		"a stage imports a stage":              {"desired", module + "actual", "desired must not import actual: it is a pure function"},
		"a stage imports the service":          {"diff", module + "sync", "diff must not import sync"},
		"a package imports its parent":         {"apply/order", module + "apply", "apply/order must not import apply: a package must not import its parent"},
		"an exempt package imports its parent": {"diff/render", module + "diff", ""},
		"an operation imports another":         {"apply/stop", module + "apply/repair", "no operation imports another"},
		"a worker's moves import the pace":     {"apply/node", module + "apply/pace", "must not know why a node goes"},
		"the gate imports the rollout":         {"apply/availability", module + "apply/rollout", "must not know why a node goes"},
		"a view imports the reconcile":         {"sync/report/notify", module + "sync/reconcile", viewReason},
		"a view imports apply":                 {"sync/report/metrics", module + "apply/node", viewReason},
		"the branch posts a status":            {"sync/branch", module + "sync/report/commits", "only those below it"},
		"the branch asks the fleet":            {"sync/branch/authorization", module + "sync/fleet", "only those below it"},
		"the outputs read a job":               {"sync/report", module + "sync/fleet", ""},
		"apply reads a plan":                   {"apply", module + "diff", ""},
		"sync joins the stages":                {"sync", module + "sync/reconcile", ""},
		"a pattern is not a prefix":            {"cmd/quorate", module + "syncing", "cmd/quorate must not import syncing"},
		"a package imports its grandparent":    {"sync/report/web", module + "sync", "must not import its parent"},
		"the model uses a library":             {"internal/topology", "golang.org/x/exp/maps", "only the standard library"},
		"the model uses the standard library":  {"internal/topology", "net/netip", ""},
		"AWS types in a pure stage":            {"diff", "github.com/aws/aws-sdk-go-v2/service/ec2/types", "stay at the edges"},
		"a second package accesses Git":        {"sync", "github.com/go-git/go-git/v5", "only sync/git/gitrepo accesses Git"},
	} {
		t.Run(name, func(t *testing.T) {
			got := strings.Join(findViolations(c.pkg, []string{c.imports}), "\n")
			if (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
				t.Errorf("violations = %q, want %q", got, c.want)
			}
		})
	}
}

func TestEveryImportRuleHasAReason(t *testing.T) {
	for name, r := range importRules {
		if r.reason == "" {
			t.Errorf("the row of %s has no reason", name)
		}
	}
}

func TestImportRulesHaveNoUnusedEntries(t *testing.T) {
	all := packageImports(t)
	for pkg, rule := range importRules {
		for _, entry := range rule.imports {
			matchesEntry := func(path string) bool { return matchesAny([]string{entry}, strings.TrimPrefix(path, module)) }
			if !slices.ContainsFunc(all[pkg], matchesEntry) {
				t.Errorf("%s no longer imports %s: remove it from its row in internal/archtest/table_test.go", pkg, entry)
			}
		}
	}
}

var operations = []string{"apply/etcd", "apply/repair", "apply/restore", "apply/rollout", "apply/rotation", "apply/stop", "apply/teardown"}

// A client adds seconds to the linking of every test that reaches it.
func TestPackagesThatDecideImportNoClient(t *testing.T) {
	all := packageImports(t)
	clients := []string{"internal/awsapi", "internal/etcdclient", "internal/kubeclient"}
	deciders := []string{
		"actual/health", "apply/admission", "apply/availability", "apply/backstop", "apply/pace", "apply/quorum", "diff/planner",
		"sync/rules",
	}

	visited := map[string]bool{}
	var visit func(pkg, chain string)
	visit = func(pkg, chain string) {
		if slices.Contains(clients, pkg) {
			t.Errorf("%s: pass plain values instead", chain)
		}

		visited[pkg] = true
		for _, path := range all[pkg] {
			if imported, inModule := strings.CutPrefix(path, module); inModule && !visited[imported] {
				visit(imported, chain+" imports "+imported)
			}
		}
	}

	for _, pkg := range append(deciders, operations...) {
		visit(pkg, pkg)
	}
}

// Every function that does I/O takes a context.
func TestOperationsAndHealthArePure(t *testing.T) {
	stages := []string{"actual/health", "actual/watch", "apply/action", "apply/backstop", "apply/eviction", "internal/groupstatus", "apply/input"}
	for _, pkg := range append(stages, operations...) {
		for name, file := range parseSources(t, pkg) {
			ast.Inspect(file, func(n ast.Node) bool {
				if e, ok := n.(ast.Expr); ok && (isSelector(e, "context", "Context") || isSelector(e, "time", "Now")) {
					t.Errorf("%s uses a context or the clock: %s", name, pureStageReason)
				}
				return true
			})
		}
	}
}
