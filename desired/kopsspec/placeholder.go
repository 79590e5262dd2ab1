package kopsspec

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	templateMessage = "this is a template, not a manifest; name it in a quorate-template.yaml to have kops toolbox template expand it, " +
		"or commit the rendered files and list this one in .quorateignore; see docs/how-to/use-templates.md"
	variableMessage = "Quorate does not run envsubst, so this variable would stay as it is; write the value, " +
		"or commit the rendered files and list this one in .quorateignore; see docs/how-to/use-templates.md"
)

var (
	templateAction = regexp.MustCompile(`\{\{-? *[.$a-zA-Z(/].*\}\}`)
	// templateValue does not match the placeholders of other programs, such as {{SessionName}}.
	templateValue = regexp.MustCompile(`\{\{(.*[ (-])?[.$][a-zA-Z].*\}\}`)
	shellVariable = regexp.MustCompile(`\$\{[A-Za-z_]\w*(:?[-=?][^}]*)?\}|(^|[^$\w])\$[A-Z_][A-Z0-9_]+`)
	// freeText matches the fields that hold scripts, or templates of other programs.
	freeText = regexp.MustCompile(`(?i)^(annotations|identityMappings|hooks|fileAssets|additionalUserData|env|containerd)$|template$|corefile|^(additionalPolicies|inlinePolicy)$|password`)
)

// findPlaceholder finds the first value of a kops document that a tool was meant to replace.
func (d *decoder) findPlaceholder(v *value) bool {
	if v.kind == yaml.ScalarNode && !v.block && !strings.Contains(v.text, "\n") {
		switch {
		case templateValue.MatchString(v.text):
			d.problem(v, "", templateMessage)
		case shellVariable.MatchString(v.text):
			d.problem(v, "", variableMessage)
		default:
			return false
		}
		return true
	}
	return slices.ContainsFunc(v.items, d.findPlaceholder) ||
		slices.ContainsFunc(v.fields, func(f field) bool { return !freeText.MatchString(f.key) && d.findPlaceholder(f.value) })
}

// explainTemplate returns one problem in place of all if the text is no YAML at or next to an action of a Go template.
func explainTemplate(data []byte, problems []Problem) (Problem, bool) {
	if len(problems) == 0 || !bytes.Contains(data, []byte("{{")) {
		return Problem{}, false
	}
	var hasAction []bool
	for line := range bytes.Lines(data) {
		hasAction = append(hasAction, templateAction.Match(line) && !bytes.HasPrefix(bytes.TrimSpace(line), []byte("#")))
	}
	for _, p := range problems {
		if p.Path == "" && p.Line <= len(hasAction) && slices.Contains(hasAction[max(p.Line-2, 0):p.Line], true) {
			return Problem{File: p.File, Line: p.Line, Column: p.Column, Severity: Error, Message: templateMessage, Syntax: true}, true
		}
	}
	return Problem{}, false
}
