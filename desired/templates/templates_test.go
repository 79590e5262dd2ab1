package templates

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/test/framework/testprocess"
)

func TestNondeterministicTemplatesAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		`{{ env "HOME" }}`:                            "t:1:4: the function env",
		"\n{{ if .a }}{{ else }}{{ now }}{{ end }}":   "t:2:25: the function now",
		`{{ define "x" }}{{ uuidv4 }}{{ end }}`:       "function uuidv4",
		`{{ (genCA "a" 1).Cert }}`:                    "function genCA",
		`{{ template "x" (list (randInt 1 9)) }}`:     "function randInt",
		`{{ range keys .labels }}{{ end }}`:           "random order",
		`{{ range keys .a | sortAlpha }}{{ end }}`:    "",
		`{{ .env }} {{ "now" }} {{/* env */}} env()`:  "",
		`{{ with $now := .date }}{{ $now }}{{ end }}`: "",
		"\n\n{{ if }}": "t:3:1: this is not a valid template",
	} {
		got := fmt.Sprint(checkFunctions(Input{Templates: []File{{"t", []byte(text)}}}))
		if !strings.Contains(got, want) || want == "" && got != "[]" {
			t.Errorf("%s: got %s, want %q", text, got, want)
		}
	}
	define := func(name string) []byte { return []byte(`{{ define "` + name + `" }}x{{ end }}`) }
	for _, snippets := range [][]File{{{"a", define(mainTemplate)}}, {{"a", define("x")}, {"b", define("x")}}} {
		if len(checkFunctions(Input{Snippets: snippets})) != 1 {
			t.Errorf("the duplicate definition in %s was not rejected", snippets)
		}
	}
}

func TestExpansionIsCachedByInputAndKopsBinary(t *testing.T) {
	binary := kopsbin.Binary{Path: testprocess.Kops(t), Digest: "one"}
	dir := t.TempDir()
	expand := func(values string) (string, error) { // a new Expander each time, as after a restart
		e := Expander{Cache: &durable.Cache{Dir: dir}, Find: func(context.Context, string) (kopsbin.Binary, error) { return binary, nil }}
		text, _, err := e.Expand(t.Context(), Input{
			Cluster: "a.example.com", Templates: []File{{"t", []byte("{{ .clusterName }} {{ .size }}")}}, Values: []File{{"v", []byte(values)}},
		})
		return string(text), err
	}
	if got, err := expand("size: 1"); got != "a.example.com 1" {
		t.Fatalf("got %q, %v; want a.example.com 1", got, err)
	}
	binary.Path = filepath.Join(os.DevNull, "kops")
	if got, err := expand("size: 1"); got != "a.example.com 1" {
		t.Errorf("same input: got %q, %v; want the cached output", got, err)
	}
	if got, err := expand("size: 2"); err == nil {
		t.Errorf("different values: got %q, want a cache miss and an error from the missing kops", got)
	}
	binary.Digest = "two"
	if got, err := expand("size: 1"); err == nil {
		t.Errorf("different kops: got %q, want a cache miss and an error from the missing kops", got)
	}
}

func TestMisspelledValueGivesOneErrorThatNamesItsLine(t *testing.T) {
	binary := kopsbin.Binary{Path: testprocess.Kops(t), Digest: "one"}
	e := Expander{Cache: &durable.Cache{Dir: t.TempDir()}, Find: func(context.Context, string) (kopsbin.Binary, error) { return binary, nil }}
	_, problems, err := e.Expand(t.Context(), Input{
		Cluster:   "a.example.com",
		Templates: []File{{"t", []byte("{{ .nodes.minSize }}\n{{ .nodes.maxSize }}\n{{ .nodes.maxSize }}")}},
		Values:    []File{{"v", []byte("nodes:\n  minSize: 1\n  maxSiez: 2\n")}},
	})
	if err != nil {
		t.Fatal(err)
	}

	const want = `map has no entry for key "maxSize"; v:3 has the similar key "maxSiez"`
	if len(problems) != 1 || !strings.Contains(problems[0].Message, want) {
		t.Errorf("problems = %v, want one with %q", problems, want)
	}
}
