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
		"or commit the rendered files and list this one in .quorateignore; see https://github.com/quorate/quorate/blob/main/docs/how-to/use-templates.md"
	variableMessage = "Quorate does not run envsubst, so this variable would stay as it is; write the value, " +
		"or commit the rendered files and list this one in .quorateignore; see https://github.com/quorate/quorate/blob/main/docs/how-to/use-templates.md"
)

var (
	templateAction = regexp.MustCompile(`\{\{-? *[.$a-zA-Z(/].*\}\}`)
	// templateValue does not match the placeholders of other programs, such as {{SessionName}}.
	templateValue = regexp.MustCompile(`\{\{(.*[ (-])?[.$][a-zA-Z].*\}\}`)
	shellVariable = regexp.MustCompile(`\$\{[A-Za-z_]\w*(:?[-=?][^}]*)?\}|(^|[^$\w])\$[A-Z_][A-Z0-9_]+`)
	// freeText matches the fields that hold scripts, or templates of other programs.
	freeText = regexp.MustCompile(`(?i)^(annotations|identityMappings|hooks|fileAssets|additionalUserData|env|containerd)$` +
		`|template$|corefile|^(additionalPolicies|inlinePolicy)$|password`)
)

// reportPlaceholder adds an error for the first unexpanded Go template action or shell variable in v, and reports whether it
// found one. It skips multi-line values and the fields that match freeText.
func (d *decoder) reportPlaceholder(v *value) bool {
	isSingleLine := v.kind == yaml.ScalarNode && !v.block && !strings.Contains(v.text, "\n")
	if isSingleLine {
		switch {
		case templateValue.MatchString(v.text):
			d.errorf(v, "", templateMessage)
		case shellVariable.MatchString(v.text):
			d.errorf(v, "", variableMessage)
		default:
			return false
		}
		return true
	}

	return slices.ContainsFunc(v.items, d.reportPlaceholder) ||
		slices.ContainsFunc(v.fields, func(f field) bool { return !freeText.MatchString(f.key) && d.reportPlaceholder(f.value) })
}

// explainTemplate detects a Go template that was mistaken for a manifest: a problem without a YAML path is on, or just below, a
// line with a template action. It then returns one problem to report instead of all the others.
func explainTemplate(data []byte, problems []Problem) (Problem, bool) {
	if len(problems) == 0 || !bytes.Contains(data, []byte("{{")) {
		return Problem{}, false
	}

	var hasAction []bool
	for line := range bytes.Lines(data) {
		isComment := bytes.HasPrefix(bytes.TrimSpace(line), []byte("#"))
		hasAction = append(hasAction, templateAction.Match(line) && !isComment)
	}

	for _, p := range problems {
		if p.Path != "" || p.Line > len(hasAction) {
			continue
		}

		thisLineAndPrevious := hasAction[max(p.Line-2, 0):p.Line]
		if slices.Contains(thisLineAndPrevious, true) {
			return newSyntaxError(p.Position(), "", templateMessage), true
		}
	}
	return Problem{}, false
}
