package kopsspec

import (
	"fmt"
	"maps"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxStrictValues limits the number of values in a file for [DecodeStrict]. It also bounds the time, because the YAML library
// compares every pair of keys in a mapping.
const maxStrictValues = 20_000

// DecodeStrict decodes one of Quorate's own files, such as quorate.yaml, into a struct with yaml tags. Like [Decode], it checks
// size, encoding, syntax and value types, but every unknown field is an error, and so is a second document.
func DecodeStrict(file string, data []byte, into any) (Source, []Problem) {
	check := newChecker(file)
	check.strict = true
	node, problems := parseSingleDocument(check.Source, data)
	if problems != nil {
		return check.Source, problems
	}

	expansion := expander{file: file, maxValues: maxStrictValues, ownFile: true}
	root := expansion.expand(node, 0)
	if expansion.problems != nil {
		return check.Source, expansion.problems
	}

	check.start = check.positionOf(root)
	check.positions[""] = check.start // also if it is null
	check.checkValue(root, strictSchemaOf(reflect.TypeOf(into).Elem()), "")
	if check.problems != nil {
		return check.Source, check.problems
	}

	if err := node.Load(into); err != nil {
		return check.Source, []Problem{syntaxProblem(file, 0, err)}
	}
	return check.Source, nil
}

// A Report collects the problems of a file that [DecodeStrict] has decoded.
type Report struct {
	Source
	Problems []Problem
}

// Errorf adds an error at a path of the file.
func (r *Report) Errorf(path, format string, args ...any) {
	r.Problems = append(r.Problems, r.Problem(Error, path, fmt.Sprintf(format, args...)))
}

// ExpectKind adds an error if apiVersion is not quorate.dev/v1, and another if kind is not the wanted one.
func (r *Report) ExpectKind(wanted, apiVersion, kind string) {
	const version = "quorate.dev/v1"
	if apiVersion != version {
		r.Errorf("apiVersion", "%q is not supported; write apiVersion: %s", apiVersion, version)
	}
	if kind != wanted {
		r.Errorf("kind", "%q is not supported; write kind: %s", kind, wanted)
	}
}

// parseSingleDocument parses a file that must have exactly one YAML document.
func parseSingleDocument(source Source, data []byte) (node *yaml.Node, problems []Problem) {
	data = Text(data)
	if problem, bad := checkText(source.file, data); bad {
		return nil, []Problem{problem}
	}

	for parsed, err := range parseDocuments(data) {
		if err != nil {
			return nil, []Problem{syntaxProblem(source.file, 0, err)}
		}
		if node != nil {
			source.start.Line = parsed.Line
			return nil, []Problem{source.Problem(Error, "", "another document begins here; the file holds one")}
		}
		node = parsed
	}

	if node == nil {
		return nil, []Problem{source.Problem(Error, "", "it is empty")}
	}
	return node, nil
}

// strictSchemaOf derives a schema from a Go type with yaml tags. Its objects allow no additional fields.
func strictSchemaOf(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Slice:
		return &schema{listItem: strictSchemaOf(t.Elem())}
	case reflect.Map:
		return &schema{mapValue: strictSchemaOf(t.Elem())}
	case reflect.Pointer:
		return strictSchemaOf(t.Elem())
	case reflect.Interface:
		return &schema{scalar: TypeAny}
	case reflect.String:
		return &schema{scalar: "text"}
	case reflect.Struct:
		s := &schema{fields: map[string]*schema{}}
		for f := range t.Fields() {
			name, option, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			if option == "inline" {
				maps.Copy(s.fields, strictSchemaOf(f.Type).fields)
			} else if name != "-" && name != "" {
				s.fields[name] = strictSchemaOf(f.Type)
			}
		}
		return s
	}
	return &schema{scalar: t.Kind().String()}
}
