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
	// parameterPattern matches a {parameter} in the message or remedy of a condition.
	parameterPattern = regexp.MustCompile(`\{([a-z]+)\}`)
	// textInspectors matches the functions of packages strings and regexp that search or split a string.
	textInspectors = regexp.MustCompile(`^(Contains|ContainsAny|Count|Cut|CutPrefix|CutSuffix|EqualFold|Fields|Find\w*|HasPrefix|HasSuffix|Index|MatchString|ReplaceAllString|Split|SplitN|TrimPrefix|TrimSuffix)$`)
)

// Each message of package condition must be used somewhere, and always with exactly the parameters of its text and remedy.
func TestEveryConditionIsUsedWithItsParameters(t *testing.T) {
	declared := declaredConditions(t)
	used := map[string]bool{"ReconcileCrashed": true} // condition.Recover creates it
	for dir := range packageImports(t) {
		if dir == "internal/condition" {
			continue
		}
		for name, file := range parseSources(t, dir) {
			ast.Inspect(file, func(n ast.Node) bool {
				if code, names := parseConditionOf(n); code != "" {
					used[code] = true
					if want, is := declared[code]; !is || !slices.Equal(names, want) {
						t.Errorf("%s/%s: condition.%s has the parameters %q, but is created with %q", dir, name, code, want, names)
					}
				}
				return true
			})
		}
	}
	for code := range declared {
		if !used[code] {
			t.Errorf("condition.%s is never used", code)
		}
	}
}

// declaredConditions returns the sorted parameter names of each message that package condition defines.
func declaredConditions(t *testing.T) map[string][]string {
	t.Helper()
	declared := map[string][]string{}
	for name, file := range parseSources(t, "internal/condition") {
		ast.Inspect(file, func(n ast.Node) bool {
			spec, is := n.(*ast.ValueSpec)
			if !is || len(spec.Values) != 1 {
				return true
			}
			if call, is := spec.Values[0].(*ast.CallExpr); is && len(call.Args) == 2 && isMessageLiteral(call.Args[1]) {
				code := spec.Names[0].Name
				if stringLiteral(call.Args[0]) != code {
					t.Errorf("%s: condition.%s is defined with the different name %q", name, code, stringLiteral(call.Args[0]))
				}
				declared[code] = []string{}
				for _, found := range parameterPattern.FindAllStringSubmatch(joinStringLiterals(call.Args[1]), -1) {
					declared[code] = append(declared[code], found[1])
				}
				declared[code] = sortedUnique(slices.DeleteFunc(declared[code], func(name string) bool { return name == "do" }))
			}
			return true
		})
	}
	return declared
}

func isMessageLiteral(e ast.Expr) bool {
	literal, is := e.(*ast.CompositeLit)
	return is && types.ExprString(literal.Type) == "message"
}

// joinStringLiterals concatenates all string literals in an expression.
func joinStringLiterals(e ast.Expr) (text string) {
	ast.Inspect(e, func(n ast.Node) bool {
		if literal, is := n.(*ast.BasicLit); is {
			text += stringLiteral(literal)
		}
		return true
	})
	return text
}

// parseConditionOf returns the code and the sorted parameter names of a call of condition.Of. For other nodes, code is "".
func parseConditionOf(n ast.Node) (code string, names []string) {
	call, is := n.(*ast.CallExpr)
	if !is || !isSelector(call.Fun, "condition", "Of") {
		return "", nil
	}
	names = []string{}
	for i := 1; i < len(call.Args); i += 2 {
		names = append(names, stringLiteral(call.Args[i]))
	}
	if of, is := call.Args[0].(*ast.SelectorExpr); is {
		return of.Sel.Name, sortedUnique(names)
	}
	return "(not a named code)", names
}

// mayInspectMessages lists the only files that may compare or search a human-readable message, each with its reason.
var mayInspectMessages = map[string]string{
	"sync/report/cause/cause.go":              "only its text says which field a refusal is about, and that decides only who is named",
	"actual/discovery/users.go":               "only its description names the load balancer of a network interface",
	"internal/kubeclient/evict.go":            "only its message tells a denial by an admission webhook from other errors",
	"actual/discovery/apiendpoint.go":         "only its description says which load balancer a network interface belongs to",
	"actual/discovery/leftovers.go":           "only its description says which load balancer a network interface belongs to",
	"actual/discovery/targethealth.go":        "a Classic load balancer reports a draining instance only as text",
	"apply/resource/errors.go":                "Auto Scaling uses one error code for all refusals",
	"internal/etcdclient/reach.go":            "proxies report a refused connection as text",
	"internal/kubeclient/forward.go":          "client-go reports a refused upgrade as text",
	"internal/kubeclient/readyz.go":           "the API server lists its checks as text",
	"apply/backstop/replacements.go":          "it asks only whether two instances are replaced for the same reason, whichever that is",
	"apply/node/cloud.go":                     "Auto Scaling uses one error code for all refusals",
	"actual/discovery/securitygrouprule.go":   "only its description says that a rule is for a Service's load balancer",
	"actual/discovery/launch.go":              "Auto Scaling says only in its description that an activity is a launch",
	"cmd/quorate/check.go":                    "it does not print the same line twice",
	"sync/status/upkeep/upkeep.go":            "it does not list the same remedy twice",
	"sync/report/web/buttons.go":              "it asks only whether a user has repeated a pause, whatever its reason",
	"internal/awsapi/encryption.go":           "S3 says only in its message that a bucket's policy has denied a write",
	"internal/awscall/errors.go":              "it classifies AWS's errors",
	"internal/awscall/explain.go":             "it renders AWS's errors, with the text that was wrapped around them",
	"apply/preflight/launches.go":             "EC2 names what it refused only in its message",
	"internal/kopsbin/run.go":                 "kops reports a full disk as text",
	"desired/rendering/proxy.go":              "kops reports a missing checksum as text",
	"sync/git/host/gitlabstatus.go":           "it posts a pending status again only if its text has changed",
	"sync/branch/authorization/check.go":      "it asks only whether the status of a hold must be posted again",
	"sync/state/pause.go":                     "it asks only whether the operator has given the same reason as before",
	"sync/report/audit/recording/appender.go": "it does not write \"halted\" twice",
	"sync/git/gitrepo/errors.go":              "Git servers and SSH report errors as text",
	"sync/git/commitstatus/describe.go":       "it shortens a message without cutting its remedy",
}

func TestNoDecisionDependsOnMessageText(t *testing.T) {
	for dir := range packageImports(t) {
		if dir == "internal/condition" || dir == "sync/fleet/schedule" || isTestCode(dir) {
			continue
		}
		for name, file := range parseSources(t, dir) {
			name = strings.TrimPrefix(name, root+"/")
			var found []string
			for _, decl := range file.Decls {
				found = append(found, findInspectedMessages(decl)...)
			}
			if allowed := mayInspectMessages[name] != ""; allowed != (len(found) > 0) {
				t.Errorf("%s inspects the messages %q (listed in mayInspectMessages: %t): decide by a condition code, or update that list", name, found, allowed)
			}
		}
	}
}

// messageNames are the fields and methods that yield a human-readable message, or a condition that formats as one.
var messageNames = strings.Fields(`
	Cause Description MainCondition NotReadyReason OrderReason ReadError Reason Remedy Sentence Trouble UnhealthyReason Why
	WorstFinding`)

// reasonCodes have the name of a message, but are codes: a schedule.Reason and an action.RemovalReason.
var reasonCodes = []string{"trigger.Reason", "remove.Reason"}

// messageVariables is the set of local variables that hold a human-readable message. The check relies on names, because type
// checking would mean compiling all dependencies.
type messageVariables map[string]bool

// findInspectedMessages returns the messages that a declaration compares or searches. Checking for an empty one is allowed.
func findInspectedMessages(decl ast.Node) (found []string) {
	s := messageVariables{"why": true}
	ast.Inspect(decl, func(n ast.Node) bool {
		var read []ast.Expr
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if local, is := n.Lhs[i].(*ast.Ident); is && s.isMessage(value) {
					s[local.Name] = true
				}
			}
		case *ast.BinaryExpr:
			isComparison := n.Op == token.EQL || n.Op == token.NEQ
			checksForEmpty := stringLiteral(n.X) == "" || stringLiteral(n.Y) == "" || types.ExprString(n.Y) == "nil"
			if isComparison && !checksForEmpty {
				read = []ast.Expr{n.X, n.Y}
			}
		case *ast.SwitchStmt:
			read = []ast.Expr{n.Tag}
		case *ast.CallExpr:
			if f, is := n.Fun.(*ast.SelectorExpr); is && textInspectors.MatchString(f.Sel.Name) {
				read = n.Args
			}
		}
		if i := slices.IndexFunc(read, s.isMessage); i >= 0 && !slices.Contains(reasonCodes, types.ExprString(read[i])) {
			found = append(found, types.ExprString(read[i]))
		}
		return true
	})
	return found
}

// isMessage reports whether an expression appears to be a human-readable message, or to be derived from one.
func (s messageVariables) isMessage(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return s[e.Name]
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (s.isMessage(e.X) || s.isMessage(e.Y))
	case *ast.SelectorExpr:
		if e.Sel.Name == "String" {
			return s.isMessage(e.X)
		}
		return slices.Contains(messageNames, e.Sel.Name)
	case *ast.CallExpr:
		f, is := e.Fun.(*ast.SelectorExpr)
		if !is {
			return false
		}
		if s.isMessage(f) || slices.Contains([]string{"Error", "Explain", "ExplainLaunchFailure", "Message", "WithRemedy"}, f.Sel.Name) {
			return true
		}
		if f.Sel.Name == "Describe" && len(e.Args) == 0 { // with arguments, it reads from AWS
			return true
		}
		transformsText := slices.Contains([]string{"aws", "fmt", "printable", "strings"}, types.ExprString(f.X))
		return transformsText && slices.ContainsFunc(e.Args, s.isMessage)
	}
	return false
}

// isSelector reports whether an expression is pkg.name.
func isSelector(e ast.Expr, pkg, name string) bool {
	s, is := e.(*ast.SelectorExpr)
	if !is || s.Sel.Name != name {
		return false
	}
	of, is := s.X.(*ast.Ident)
	return is && of.Name == pkg
}

// stringLiteral returns the value of a string literal. For any other expression it returns "\x00", which differs from "".
func stringLiteral(e ast.Expr) string {
	if lit, is := e.(*ast.BasicLit); is {
		if s, err := strconv.Unquote(lit.Value); err == nil {
			return s
		}
	}
	return "\x00"
}

func sortedUnique(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func TestInspectedMessagesAreDetected(t *testing.T) {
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
		`o.Reason.Is(condition.Paused)`:              false,
		`fmt.Sprintf("waits: %s", o.Reason)`:         false,
	} {
		e, err := parser.ParseExpr("func() {" + line + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := len(findInspectedMessages(e)) > 0; got != want {
			t.Errorf("%s: reported as inspecting a message = %t, want the opposite", line, got)
		}
	}
	e, _ := parser.ParseExpr(`condition.Of(condition.Paused, "why", x)`)
	if code, names := parseConditionOf(e); code != "Paused" || !slices.Equal(names, []string{"why"}) {
		t.Errorf("parseConditionOf = %s, %q; want Paused, [why]", code, names)
	}
}
