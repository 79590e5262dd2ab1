package kopsspec

import (
	"fmt"
	"maps"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// maxStrictValues also bounds time: the library compares each key of a mapping with each other one.
const maxStrictValues = 20_000

// Strict decodes one of Quorate's own files, such as quorate.yaml, into a struct with yaml tags. It checks what [Decode]
// checks, but every unknown field is an error, and so is a second document. With a section, only that top-level key is
// checked, and [Source.Has] tells whether it is there.
func Strict(file string, data []byte, section string, into any) (Source, []Problem) {
	c := newChecker(file)
	c.strict = true
	node, problems := only(c.Source, data)
	if problems != nil {
		return c.Source, problems
	}
	e := expander{file: file, most: maxStrictValues}
	v := e.expand(node, 0)
	s := schemaOf(reflect.TypeOf(into).Elem())
	if section != "" {
		v = v.get(section)
		s = s.fields[section]
	}
	if e.found != nil || v == nil {
		return c.Source, e.found
	}
	c.start = Position{file, v.line, v.column}
	c.at[section] = c.start // also if it is null
	if c.check(v, s, section); c.found != nil {
		return c.Source, c.found
	}
	if err := node.Load(into); err != nil {
		return c.Source, []Problem{syntaxProblem(file, 0, err)}
	}
	return c.Source, nil
}

// A Report collects what is wrong with a file that [Strict] has read.
type Report struct {
	Source
	Problems []Problem
}

// Errorf adds an error at a path of the file.
func (r *Report) Errorf(path, format string, args ...any) {
	r.Problems = append(r.Problems, r.Problem(Error, path, fmt.Sprintf(format, args...)))
}

// Expect adds errors unless the file says that it is Quorate's, and of the wanted kind.
func (r *Report) Expect(wanted, apiVersion, kind string) {
	const version = "quorate.dev/v1"
	if apiVersion != version {
		r.Errorf("apiVersion", "%q is not read; write apiVersion: %s", apiVersion, version)
	}
	if kind != wanted {
		r.Errorf("kind", "%q is not read; write kind: %s", kind, wanted)
	}
}

// only is the one document of a file.
func only(s Source, data []byte) (node *yaml.Node, problems []Problem) {
	if p, bad := textProblem(s.file, data); bad {
		return nil, []Problem{p}
	}
	for n, err := range nodes(data) {
		if err != nil {
			return nil, []Problem{syntaxProblem(s.file, 0, err)}
		}
		if node != nil {
			s.start.Line = n.Line
			return nil, []Problem{s.Problem(Error, "", "another document begins here; the file holds one")}
		}
		node = n
	}
	if node == nil {
		return nil, []Problem{s.Problem(Error, "", "it is empty")}
	}
	return node, nil
}

func schemaOf(t reflect.Type) *schema {
	switch t.Kind() {
	case reflect.Slice:
		return &schema{list: schemaOf(t.Elem())}
	case reflect.Map:
		return &schema{each: schemaOf(t.Elem())}
	case reflect.Pointer:
		return schemaOf(t.Elem())
	case reflect.Interface:
		return &schema{scalar: "any"}
	case reflect.String:
		return &schema{scalar: "text"}
	case reflect.Struct:
		s := &schema{fields: map[string]*schema{}}
		for f := range t.Fields() {
			if name, option, _ := strings.Cut(f.Tag.Get("yaml"), ","); option == "inline" {
				maps.Copy(s.fields, schemaOf(f.Type).fields)
			} else if name != "-" && name != "" {
				s.fields[name] = schemaOf(f.Type)
			}
		}
		return s
	}
	return &schema{scalar: t.Kind().String()}
}
