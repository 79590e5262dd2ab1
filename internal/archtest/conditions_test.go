package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	parameter = regexp.MustCompile(`\{([a-z]+)\}`)
	// readers are the functions that find something out about a text.
	readers = regexp.MustCompile(`^(Contains|ContainsAny|Count|Cut|CutPrefix|CutSuffix|EqualFold|Fields|Find\w*|HasPrefix|HasSuffix|Index|MatchString|ReplaceAllString|Split|SplitN|TrimPrefix|TrimSuffix)$`)
)

// TestReasonsAreValues holds that each code of package condition is made somewhere, with the parameters that its
// sentence has.
func TestReasonsAreValues(t *testing.T) {
	table, made := conditions(t), map[string]bool{"ReconcileCrashed": true} // condition.Recover makes it
	for dir := range packageImports(t) {
		if dir == "condition" {
			continue
		}
		for name, file := range sources(t, dir) {
			ast.Inspect(file, func(n ast.Node) bool {
				if code, names := madeBy(n); code != "" {
					made[code] = true
					if want, is := table[code]; !is || !slices.Equal(names, want) {
						t.Errorf("%s/%s: condition.%s has the parameters %q, and is made with %q", dir, name, code, want, names)
					}
				}
				return true
			})
		}
	}
	for code := range table {
		if !made[code] {
			t.Errorf("condition.%s: nothing has this reason", code)
		}
	}
}

// conditions are the codes of the table, each with its parameters in order.
func conditions(t *testing.T) map[string][]string {
	t.Helper()
	table := map[string][]string{}
	for name, file := range sources(t, "condition") {
		ast.Inspect(file, func(n ast.Node) bool {
			spec, is := n.(*ast.ValueSpec)
			if !is || len(spec.Values) != 1 {
				return true
			}
			if call, is := spec.Values[0].(*ast.CallExpr); is && len(call.Args) == 5 {
				code := spec.Names[0].Name
				if text(call.Args[0]) != code {
					t.Errorf("%s: condition.%s is called %q", name, code, text(call.Args[0]))
				}
				table[code] = []string{}
				for _, found := range parameter.FindAllStringSubmatch(text(call.Args[2])+text(call.Args[4]), -1) {
					table[code] = append(table[code], found[1])
				}
				table[code] = inOrder(slices.DeleteFunc(table[code], func(name string) bool { return name == "do" }))
			}
			return true
		})
	}
	return table
}

// madeBy is the code of a call of condition.Of, with the names of its parameters in order.
func madeBy(n ast.Node) (code string, names []string) {
	call, is := n.(*ast.CallExpr)
	if !is || !selects(call.Fun, "condition", "Of") {
		return "", nil
	}
	names = []string{}
	for i := 1; i < len(call.Args); i += 2 {
		names = append(names, text(call.Args[i]))
	}
	if of, is := call.Args[0].(*ast.SelectorExpr); is {
		return of.Sel.Name, inOrder(names)
	}
	return "a code that is not written there", names
}

// mayRead are the files that may read a sentence, each with its reason.
var mayRead = map[string]string{
	"actual/apiendpoint.go":                  "only its description says which load balancer a network interface belongs to",
	"actual/leftovers.go":                    "only its description says which load balancer a network interface belongs to",
	"apply/resource/balancers.go":            "a Classic load balancer has no state for an instance that it drains",
	"apply/resource/autoscalinggroup.go":     "Auto Scaling has one code for all refusals",
	"apply/controlplane/etcdclient/reach.go": "proxies report a refused connection as text",
	"internal/kube/forward.go":               "client-go reports a refused upgrade as text",
	"internal/kube/readyz.go":                "the API server lists its checks as text",
	"apply/node/cloud.go":                    "Auto Scaling has one code for all refusals",
	"apply/resource/instance.go":             "Auto Scaling has one code for all refusals",
	"sync/checkup/groups.go":                 "it quotes an activity of Auto Scaling without its full stop",
	"cmd/quorate/check.go":                   "it does not print the same line twice",
	"internal/awsapi/errors.go":              "it classifies AWS's errors",
	"internal/awsapi/explain.go":             "it renders AWS's errors",
	"apply/preflight/launches.go":            "EC2 names what it refused only in its message",
	"desired/rendering/proxy.go":             "kops reports a missing checksum as text",
	"sync/hosts/host/gitlabstatus.go":        "it posts a pending status again only if its text has changed",
	"sync/publisher.go":                      "it does not write \"halted\" twice",
	"sync/git/gitrepo/errors.go":             "Git servers and SSH report errors as text",
	"sync/hosts/commitstatus/status.go":      "it shortens a sentence without cutting its remedy",
}

func TestNoDecisionDependsOnASentence(t *testing.T) {
	for dir := range packageImports(t) {
		if dir == "condition" || dir == "sync/schedule" || strings.HasPrefix(dir, "sim/") {
			continue
		}
		for name, file := range sources(t, dir) {
			name = strings.TrimPrefix(name, root+"/")
			var found []string
			for _, decl := range file.Decls {
				found = append(found, readSentences(decl)...)
			}
			if allowed := mayRead[name] != ""; allowed != (len(found) > 0) {
				t.Errorf("%s reads the sentences %q (listed in mayRead: %t): decide by a code", name, found, allowed)
			}
		}
	}
}

// sentences are the local variables that were given a sentence. The lint goes by names, since checking types would
// mean compiling all dependencies.
type sentences map[string]bool

// readSentences lists the sentences that a declaration compares or searches. Asking whether one is empty is allowed.
func readSentences(decl ast.Node) (found []string) {
	s := sentences{"why": true}
	ast.Inspect(decl, func(n ast.Node) bool {
		var read []ast.Expr
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if local, is := n.Lhs[i].(*ast.Ident); is && s.has(value) {
					s[local.Name] = true
				}
			}
		case *ast.BinaryExpr:
			if (n.Op == token.EQL || n.Op == token.NEQ) && text(n.X) != "" && text(n.Y) != "" && types.ExprString(n.Y) != "nil" {
				read = []ast.Expr{n.X, n.Y}
			}
		case *ast.SwitchStmt:
			read = []ast.Expr{n.Tag}
		case *ast.CallExpr:
			if f, is := n.Fun.(*ast.SelectorExpr); is && readers.MatchString(f.Sel.Name) {
				read = n.Args
			}
		}
		if i := slices.IndexFunc(read, s.has); i >= 0 && types.ExprString(read[i]) != "trigger.Reason" { // a schedule.Reason is a code
			found = append(found, types.ExprString(read[i]))
		}
		return true
	})
	return found
}

func (s sentences) has(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return s[e.Name]
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (s.has(e.X) || s.has(e.Y))
	case *ast.SelectorExpr:
		return slices.Contains([]string{"Cause", "Description", "Reason", "Remedy", "Sentence", "Trouble", "Why"}, e.Sel.Name) || e.Sel.Name == "String" && s.has(e.X)
	case *ast.CallExpr:
		f, is := e.Fun.(*ast.SelectorExpr)
		return is && (s.has(f) || slices.Contains([]string{"Error", "Explain", "WithRemedy"}, f.Sel.Name) ||
			slices.Contains([]string{"aws", "fmt", "printable", "strings"}, types.ExprString(f.X)) && slices.ContainsFunc(e.Args, s.has))
	}
	return false
}

func selects(e ast.Expr, pkg, name string) bool {
	s, is := e.(*ast.SelectorExpr)
	if !is || s.Sel.Name != name {
		return false
	}
	of, is := s.X.(*ast.Ident)
	return is && of.Name == pkg
}

// text is what a literal says, and otherwise something that no literal does.
func text(e ast.Expr) string {
	if lit, is := e.(*ast.BasicLit); is {
		if s, err := strconv.Unquote(lit.Value); err == nil {
			return s
		}
	}
	return "\x00"
}

func inOrder(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func TestAReasonThatIsReadWouldBeFound(t *testing.T) {
	for line, want := range map[string]bool{
		`o.Reason.String() == "paused"`:              true,
		`"paused" != r.Reason()`:                     true,
		`strings.Contains(r.Why().String(), "etcd")`: true,
		`digits.ReplaceAllString(r.Reason(), "")`:    true,
		`m.Why == older`:                             true,
		`said := c.Cause(); _ = said == last`:        true,
		`strings.HasPrefix(c.WithRemedy(), "x")`:     true,
		`strings.ToLower(err.Error()) == "x"`:        true,
		`switch o.Reason.String() {}`:                true,
		`aws.ToString(s.Description) == draining`:    true,
		`switch o.Reason.Code {}`:                    false,
		`r.Reason() != ""`:                           false,
		`o.Reason.Code == condition.Paused`:          false,
		`fmt.Sprintf("waits: %s", o.Reason)`:         false,
	} {
		e, err := parser.ParseExpr("func() {" + line + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := len(readSentences(e)) > 0; got != want {
			t.Errorf("%s: found %t", line, got)
		}
	}
	e, _ := parser.ParseExpr(`condition.Of(condition.Paused, "why", x)`)
	if code, names := madeBy(e); code != "Paused" || !slices.Equal(names, []string{"why"}) {
		t.Errorf("%s with %q is made", code, names)
	}
}
