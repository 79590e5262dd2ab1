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

// mainTemplate is kops's name for the template that it expands; snippets go by their file names.
const mainTemplate = "mainTemplate"

// unstableFunctions are those of kops and Sprig whose result is not decided by their arguments. With one of them a restart
// or another replica would change the cluster without a commit. No function evaluates text, so each use is in the source.
var unstableFunctions = []struct {
	name *regexp.Regexp
	why  string
}{
	{regexp.MustCompile(`^Channel`), "reads kops's channel, which changes outside Git; write the version or image in a values file"},
	{regexp.MustCompile(`^(env|expandenv)$`), "reads the environment, which is not in Git; write the value in a values file"},
	{regexp.MustCompile(`^getHostByName$`), "reads DNS, which is not in Git; write the address in a values file"},
	{regexp.MustCompile(`^(now|ago|date|dateInZone|date_in_zone|htmlDate|htmlDateInZone|durationRound)$`), "reads the clock; write the value in a values file"},
	{regexp.MustCompile(`^(rand[A-Z].*|gen[A-Z].*|uuidv4|shuffle|bcrypt|htpasswd|encryptAES)$`), "has a random result; write the value in a values file"},
}

// checkFunctions finds what would make two expansions of the same files differ. Syntax errors are left to kops.
func checkFunctions(in Input) (problems []kopsspec.Problem) {
	definedIn := map[string]string{}
	for i, f := range slices.Concat(in.Templates, in.Snippets) {
		isSnippet := i >= len(in.Templates)
		name := mainTemplate
		if isSnippet {
			name = path.Base(f.Path)
		}
		trees := map[string]*parse.Tree{}
		top := &parse.Tree{Name: name, Mode: parse.SkipFuncCheck}
		if _, err := top.Parse(string(f.Data), "", "", trees); err != nil {
			problems = append(problems, syntaxProblem(f.Path, err.Error()))
			continue
		}
		c := functionChecker{file: f}
		for _, defined := range slices.Sorted(maps.Keys(trees)) {
			root := trees[defined].Root
			c.walk(root)
			// kops parses snippets in no fixed order, and the last definition wins.
			if other, twice := definedIn[defined]; isSnippet && (defined == mainTemplate || twice && path.Base(other) != name) {
				c.report(root, fmt.Sprintf("%.60q is defined in another file, too; rename it", defined))
			} else if isSnippet {
				definedIn[defined] = f.Path
			}
		}
		problems = append(problems, c.problems...)
	}
	return problems[:min(len(problems), maxProblems)]
}

// maxProblems bounds the report on a hostile template.
const maxProblems = 50

var syntaxError = regexp.MustCompile(`(?s)^template: .*?:(\d+): (.*)`)

func syntaxProblem(file, message string) kopsspec.Problem {
	line := 1
	if match := syntaxError.FindStringSubmatch(message); match != nil {
		line, _ = strconv.Atoi(match[1])
		message = match[2]
	}
	return newProblem(file, line, 1, "this is not a valid template: "+message)
}

func newProblem(file string, line, column int, message string) kopsspec.Problem {
	return kopsspec.Problem{File: file, Line: line, Column: column, Severity: kopsspec.Error, Message: fmt.Sprintf("%.500s", message), Syntax: true}
}

type functionChecker struct {
	file     File
	problems []kopsspec.Problem
	// sorted counts the pipelines around the current node that call sortAlpha.
	sorted int
}

func (c *functionChecker) report(at parse.Node, message string) {
	if len(c.problems) < maxProblems {
		before := string(c.file.Data[:at.Position()])
		c.problems = append(c.problems, newProblem(c.file.Path, 1+strings.Count(before, "\n"), len(before)-strings.LastIndex(before, "\n"), message))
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
		c.sorted++
		defer func() { c.sorted-- }()
	}
	for _, command := range n.Cmds {
		for _, argument := range command.Args {
			c.walk(argument)
		}
	}
}

func (c *functionChecker) checkCall(n *parse.IdentifierNode) {
	if (n.Ident == "keys" || n.Ident == "values") && c.sorted == 0 {
		c.report(n, fmt.Sprintf("the function %s returns a list in random order; write %[1]s … | sortAlpha", n.Ident))
	}
	for _, f := range unstableFunctions {
		if f.name.MatchString(n.Ident) {
			c.report(n, fmt.Sprintf("the function %.60s %s", n.Ident, f.why))
		}
	}
}
