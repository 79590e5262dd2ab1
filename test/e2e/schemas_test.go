package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"
)

func TestSchemasAcceptTheDocumentedFilesAndRejectTypos(t *testing.T) {
	example := regexp.MustCompile(`(?m)^(    apiVersion: quorate.dev/v1\n(?:    .*\n)+)`)
	var rules []string
	for _, page := range []string{
		"docs/reference/rules.md",
		"docs/how-to/require-approvals.md",
		"docs/how-to/set-maintenance-windows.md",
		"docs/how-to/promote-between-environments.md",
		"docs/tutorials/put-staging-before-prod.md",
	} {
		text := example.FindString(readText(t, filepath.Join(repositoryRoot, page)))
		if text == "" {
			t.Fatalf("%s has no example", page)
		}
		rules = append(rules, text)
	}

	const header = "apiVersion: quorate.dev/v1\nkind: Rules\n"
	type file struct{ schema, text, problem string }
	files := []file{
		{"quorate.json", header + "environments: [{name: prod, sook: 2h}]", "sook"},
		{"annotations.json", "kind: Cluster\nmetadata: {annotations: {quorate.dev/paused: why, example.com/team: sre}}", ""},
		{"annotations.json", "kind: Cluster\nmetadata: {annotations: {quorate.dev/pawsed: why}}", "pawsed"},
		{"annotations.json", "kind: Cluster\nmetadata: {annotations: {quorate.dev/prune: false}}", "want string"},
		{"annotations.json", "kind: InstanceGroup\nmetadata: {annotations: {quorate.dev/paused: why}}", "paused"},
	}
	for _, text := range rules {
		files = append(files, file{"quorate.json", text, ""})
	}
	for _, f := range files {
		schema, err := jsonschema.NewCompiler().Compile(filepath.Join(repositoryRoot, "docs/public/schemas", f.schema))
		if err != nil {
			t.Fatal(err)
		}
		var document any
		if err := yaml.Unmarshal([]byte(regexp.MustCompile(`\b(\d{4}-\d\d-\d\d)`).ReplaceAllString(f.text, "day$1")), &document); err != nil { // editors read dates as strings
			t.Fatal(err)
		}
		if err := schema.Validate(document); f.problem == "" && err != nil || f.problem != "" && (err == nil || !strings.Contains(err.Error(), f.problem)) {
			t.Errorf("%s\ngot %v, want the problem %q", f.text, err, f.problem)
		}
	}
}
