package templates

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"text/template/parse"

	"github.com/quorate/quorate/desired/kopsspec"
)

// mainTemplate is kops's name for the template that it expands. Snippets are named after their files.
const mainTemplate = "mainTemplate"

// unstableFunctions are the template functions of kops and Sprig whose result does not depend only on their arguments. With one
// of them, a restart or another replica could change the cluster without a commit. No function evaluates text as a template, so
// checking the source finds every use.
var unstableFunctions = []struct {
	name        *regexp.Regexp
	explanation string
}{
	{
		name:        regexp.MustCompile(`^Channel`),
		explanation: "reads kops's channel, which changes outside Git; write the version or image in a values file",
	},
	{
		name:        regexp.MustCompile(`^(env|expandenv)$`),
		explanation: "reads the environment, which is not in Git; write the value in a values file",
	},
	{
		name:        regexp.MustCompile(`^getHostByName$`),
		explanation: "reads DNS, which is not in Git; write the address in a values file",
	},
	{
		name:        regexp.MustCompile(`^(now|ago|date|dateInZone|date_in_zone|htmlDate|htmlDateInZone|durationRound)$`),
		explanation: "reads the clock; write the value in a values file",
	},
	{
		name:        regexp.MustCompile(`^(rand[A-Z].*|gen[A-Z].*|uuidv4|shuffle|bcrypt|htpasswd|encryptAES)$`),
		explanation: "has a random result; write the value in a values file",
	},
}

// checkFunctions reports everything that could make two expansions of the same files differ: unstable functions, unsorted keys
// or values, and templates that are defined twice. It also reports files that do not parse.
func checkFunctions(in Input) (problems []kopsspec.Problem) {
	definedIn := map[string]string{}
	for i, file := range slices.Concat(in.Templates, in.Snippets) {
		isSnippet := i >= len(in.Templates)
		name := mainTemplate
		if isSnippet {
			name = path.Base(file.Path)
		}

		trees := map[string]*parse.Tree{}
		top := &parse.Tree{Name: name, Mode: parse.SkipFuncCheck}
		if _, err := top.Parse(string(file.Data), "", "", trees); err != nil {
			problems = append(problems, syntaxProblem(file.Path, err.Error()))
			continue
		}

		checker := functionChecker{file: file}
		for _, defined := range slices.Sorted(maps.Keys(trees)) {
			root := trees[defined].Root
			checker.walk(root)
			if !isSnippet {
				continue
			}

			// kops parses snippets in no fixed order, and the last definition wins.
			other, isDefined := definedIn[defined]
			isInOtherSnippet := isDefined && path.Base(other) != name
			if defined == mainTemplate || isInOtherSnippet {
				checker.report(root, fmt.Sprintf("%.60q is defined in another file, too; rename it", defined))
			} else {
				definedIn[defined] = file.Path
			}
		}
		problems = append(problems, checker.problems...)
	}
	return problems[:min(len(problems), maxProblems)]
}

// maxProblems bounds the report on a hostile template.
const maxProblems = 50

// A functionChecker walks the parse tree of one file and reports calls of functions with unstable results.
type functionChecker struct {
	file     File
	problems []kopsspec.Problem
	// sortAlphaDepth is the number of enclosing pipelines that call sortAlpha.
	sortAlphaDepth int
}

func (c *functionChecker) report(at parse.Node, message string) {
	if len(c.problems) >= maxProblems {
		return
	}

	before := string(c.file.Data[:at.Position()])
	line := 1 + strings.Count(before, "\n")
	column := len(before) - strings.LastIndex(before, "\n")
	c.problems = append(c.problems, newProblem(c.file.Path, line, column, message))
}

func (c *functionChecker) walk(node parse.Node) {
	switch n := node.(type) {
	case *parse.ListNode:
		if n != nil {
			for _, child := range n.Nodes {
				c.walk(child)
			}
		}
	case *parse.ActionNode:
		c.walkPipeline(n.Pipe)
	case *parse.TemplateNode:
		c.walkPipeline(n.Pipe)
	case *parse.IfNode:
		c.walkBranch(n.BranchNode)
	case *parse.RangeNode:
		c.walkBranch(n.BranchNode)
	case *parse.WithNode:
		c.walkBranch(n.BranchNode)
	case *parse.ChainNode:
		c.walk(n.Node)
	case *parse.PipeNode:
		c.walkPipeline(n)
	case *parse.IdentifierNode:
		c.checkCall(n)
	}
}

func (c *functionChecker) walkBranch(n parse.BranchNode) {
	c.walkPipeline(n.Pipe)
	c.walk(n.List)
	c.walk(n.ElseList)
}

func (c *functionChecker) walkPipeline(n *parse.PipeNode) {
	if n == nil {
		return
	}

	if slices.ContainsFunc(n.Cmds, callsSortAlpha) {
		c.sortAlphaDepth++
		defer func() { c.sortAlphaDepth-- }()
	}

	for _, command := range n.Cmds {
		for _, argument := range command.Args {
			c.walk(argument)
		}
	}
}

func callsSortAlpha(command *parse.CommandNode) bool {
	function, ok := command.Args[0].(*parse.IdentifierNode)
	return ok && function.Ident == "sortAlpha"
}

func (c *functionChecker) checkCall(n *parse.IdentifierNode) {
	if (n.Ident == "keys" || n.Ident == "values") && c.sortAlphaDepth == 0 {
		c.report(n, fmt.Sprintf("the function %s returns a list in random order; write %[1]s … | sortAlpha", n.Ident))
	}
	for _, f := range unstableFunctions {
		if f.name.MatchString(n.Ident) {
			c.report(n, fmt.Sprintf("the function %.60s %s", n.Ident, f.explanation))
		}
	}
}
