package templates

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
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
		regexp.MustCompile(`^Channel`),
		"reads kops's channel, which changes outside Git; write the version or image in a values file",
	},
	{
		regexp.MustCompile(`^(env|expandenv)$`),
		"reads the environment, which is not in Git; write the value in a values file",
	},
	{
		regexp.MustCompile(`^getHostByName$`),
		"reads DNS, which is not in Git; write the address in a values file",
	},
	{
		regexp.MustCompile(`^(now|ago|date|dateInZone|date_in_zone|htmlDate|htmlDateInZone|durationRound)$`),
		"reads the clock; write the value in a values file",
	},
	{
		regexp.MustCompile(`^(rand[A-Z].*|gen[A-Z].*|uuidv4|shuffle|bcrypt|htpasswd|encryptAES)$`),
		"has a random result; write the value in a values file",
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
			if defined == mainTemplate || (isDefined && path.Base(other) != name) {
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

var syntaxError = regexp.MustCompile(`(?s)^template: .*?:(\d+): (.*)`)

// syntaxProblem converts an error message of the template parser to a problem at the line that it names.
func syntaxProblem(file, message string) kopsspec.Problem {
	line := 1
	if match := syntaxError.FindStringSubmatch(message); match != nil {
		line, _ = strconv.Atoi(match[1])
		message = match[2]
	}
	return newProblem(file, line, 1, "this is not a valid template: "+message)
}

func newProblem(file string, line, column int, message string) kopsspec.Problem {
	return kopsspec.Problem{
		File:     file,
		Line:     line,
		Column:   column,
		Severity: kopsspec.Error,
		Message:  fmt.Sprintf("%.500s", message),
		Syntax:   true,
	}
}

// A functionChecker walks the parse tree of one file and reports calls of functions with unstable results.
type functionChecker struct {
	file     File
	problems []kopsspec.Problem
	// sortAlphaDepth is the number of enclosing pipelines that call sortAlpha.
	sortAlphaDepth int
}

func (c *functionChecker) report(at parse.Node, message string) {
	if len(c.problems) < maxProblems {
		before := string(c.file.Data[:at.Position()])
		c.problems = append(c.problems,
			newProblem(c.file.Path, 1+strings.Count(before, "\n"), len(before)-strings.LastIndex(before, "\n"), message))
	}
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

	if slices.ContainsFunc(n.Cmds, func(command *parse.CommandNode) bool {
		function, ok := command.Args[0].(*parse.IdentifierNode)
		return ok && function.Ident == "sortAlpha"
	}) {
		c.sortAlphaDepth++
		defer func() { c.sortAlphaDepth-- }()
	}

	for _, command := range n.Cmds {
		for _, argument := range command.Args {
			c.walk(argument)
		}
	}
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
