package templates

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"

	"github.com/quorate/quorate/desired/kopsspec"
)

var (
	workspaceFile = regexp.MustCompile(`(?s)\b(template|values|snippets)/(\d{6})/.*?, error: (.*)`)
	// The last position is the innermost one: an error in a snippet is wrapped in that of its include.
	templatePosition = regexp.MustCompile(`(?s)^(?:.*\s)?template: ([^:]+):(\d+)(?::(\d+))?: (?:executing "[^"]*" )?(.*)`)
	yamlPosition     = regexp.MustCompile(`(?s)yaml: line (\d+): (.*)`)
)

// problemFromKopsError converts an error message of kops to a problem at the corresponding file and line of the repository.
func (in Input) problemFromKopsError(message string) kopsspec.Problem {
	match := workspaceFile.FindStringSubmatch(message)
	if match == nil {
		return in.templateProblem(in.Config, message)
	}

	flag := match[1]
	index := parseDigits(match[2])
	detail := match[3]

	files := in.filesByFlag()[flag]
	switch {
	case index >= len(files):
		return in.templateProblem(in.Config, message)
	case flag == "values":
		return valuesProblem(files[index].Path, detail)
	}
	return in.templateProblem(files[index].Path, detail)
}

// valuesProblem converts kops's error about a values file to a problem.
func valuesProblem(file, message string) kopsspec.Problem {
	if match := yamlPosition.FindStringSubmatch(message); match != nil {
		return newProblem(file, parseDigits(match[1]), 1, "this is not valid YAML: "+match[2])
	}
	return newProblem(file, 1, 1, "kops cannot read these values, which must be a mapping: "+message)
}

// templateProblem converts kops's error about a template to a problem. If the error is in a snippet that the file includes, so is
// the problem.
func (in Input) templateProblem(file, message string) kopsspec.Problem {
	prefix := "kops cannot expand this for " + in.Cluster + ": "
	match := templatePosition.FindStringSubmatch(message)
	if match == nil {
		return newProblem(file, 1, 1, prefix+message)
	}

	name := match[1]
	line := parseDigits(match[2])
	column := parseDigits(match[3]) + 1 // Go's templates count columns from 0
	detail := match[4]

	for _, snippet := range slices.Backward(in.Snippets) {
		if path.Base(snippet.Path) == name {
			file = snippet.Path
			break
		}
	}
	return newProblem(file, line, column, prefix+detail+in.similarValueHint(detail))
}

var missingValue = regexp.MustCompile(`map has no entry for key "([^"]+)"`)

// maxSimilarKeys bounds the searches in the templates that a hostile values file can cause.
const maxSimilarKeys = 20

// similarValueHint returns the end of the message about a missing value, if the values have a similar key that no template
// mentions. It returns "" otherwise. Either of the two may be the misspelled one, so the hint does not say which.
func (in Input) similarValueHint(message string) string {
	match := missingValue.FindStringSubmatch(message)
	if match == nil {
		return ""
	}

	var keys []kopsspec.Key
	for _, values := range in.Values {
		keys = append(keys, kopsspec.FindSimilarKeys(values.Path, values.Data, match[1])...)
	}

	for _, key := range keys[:min(len(keys), maxSimilarKeys)] {
		if !in.mentions(key.Name) {
			return fmt.Sprintf("; %s:%d has the similar key %q, so check the spelling of both", key.File, key.Line, key.Name)
		}
	}
	return ""
}

// mentions reports whether a template or snippet seems to use a key of the values.
func (in Input) mentions(key string) bool {
	usage, err := regexp.Compile(`[."]` + regexp.QuoteMeta(key) + `\b`)
	if err != nil {
		return false // the key is not UTF-8
	}
	return slices.ContainsFunc(slices.Concat(in.Templates, in.Snippets), func(file File) bool { return usage.Match(file.Data) })
}

// parseDigits returns the number that a regular expression has matched, or 0 if it was absent.
func parseDigits(digits string) int {
	number, _ := strconv.Atoi(digits)
	return number
}

var syntaxError = regexp.MustCompile(`(?s)^template: .*?:(\d+): (.*)`)

// syntaxProblem converts an error message of the template parser to a problem at the line that it names.
func syntaxProblem(file, message string) kopsspec.Problem {
	line := 1
	if match := syntaxError.FindStringSubmatch(message); match != nil {
		line = parseDigits(match[1])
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
