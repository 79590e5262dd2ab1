package main

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"go.yaml.in/yaml/v4"
)

// scriptFolders contain the scripts that make test-all runs. make test runs those in presubmit.
var scriptFolders = []string{"presubmit", "integration", "gitea"}

// TestEveryDocumentedFeatureHasAScript fails when a feature is added without an end-to-end script. It only checks that a
// script uses the feature. Mutation testing checks that scripts detect a broken feature: make soak ONLY=mutants.
func TestEveryDocumentedFeatureHasAScript(t *testing.T) {
	documented, used := documentedFeatures(t), map[string]bool{}
	for _, folder := range scriptFolders {
		files, err := filepath.Glob(filepath.Join("testdata", folder, "*.txtar"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			for _, feature := range featuresUsedBy(txtar.Parse([]byte(readText(t, file))), documented) {
				isPromise := strings.HasPrefix(feature, "promise ")
				if !isPromise || folder == "presubmit" {
					used[feature] = true
				}
				if isPromise && documented[feature] == "" {
					t.Errorf("%s: README.md has no %s", file, feature)
				}
			}
		}
	}
	for _, feature := range slices.Sorted(maps.Keys(documented)) {
		if !used[feature] {
			t.Errorf("no script in cmd/quorate/testdata covers the %s: %s", feature, documented[feature])
		}
	}
}

// documentedFeatures maps each feature to what a script must contain for it. The tables of annotations and of keys are
// generated from the code, and other tests keep them current.
func documentedFeatures(t *testing.T) map[string]string {
	features := map[string]string{}
	add := func(kind, text, pattern, remedy string) {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
		if len(found) == 0 {
			t.Fatalf("found no %s with %s", kind, pattern)
		}
		for _, match := range found {
			features[kind+" "+strings.ReplaceAll(match[1], "[]", "")] = remedy
		}
	}
	const tableRow = "(?m)^\\| `(\\S+)` \\|"
	const annotationRow = "(?m)^\\| `(quorate.dev/\\S+)` \\|"
	const setIt = "set it with annotate, in a script that starts sim"
	const writeIt = "write it in a file of kind Rules, in a script that starts sim"
	add("Cluster annotation", readSection(t, "docs/reference/annotations.md", "On the Cluster"), annotationRow, setIt)
	add("InstanceGroup annotation", readSection(t, "docs/reference/annotations.md", "On an InstanceGroup"), annotationRow, setIt)
	add("key", readSection(t, "docs/how-to/require-approvals.md", "All keys"), tableRow, writeIt)
	add("key", readSection(t, "docs/how-to/require-signed-commits.md", "All keys"), tableRow, writeIt)
	promises := readSection(t, "README.md", "What it promises")
	add("promise", promises, `(?m)^- \*\*(.+?)\.\*\*`, "put the comment '# promise: TITLE' above the lines that check it, in testdata/presubmit")
	if strings.Count(promises, "\n- ") != strings.Count(promises, "\n- **") {
		t.Error("README.md: begin every promise with a title in bold")
	}
	for _, c := range runnableCommands(rootCommand()) {
		features["command "+c.CommandPath()] = "run it, other than with --help"
	}
	return features
}

var (
	promiseLine  = regexp.MustCompile(`^# promise: (.+)`)
	annotateLine = regexp.MustCompile(`^annotate \S+ (\S+) `)
	annotation   = regexp.MustCompile(`(quorate.dev/[a-z-]+)=`)
	commandLine  = regexp.MustCompile(`^(?:exec|exits \d+|start \S+) (quorate .*)`)
	simLine      = regexp.MustCompile(`(?m)^sim\b`)
)

// featuresUsedBy returns the features that a script uses. Annotations and keys count only if the script starts a region.
func featuresUsedBy(script *txtar.Archive, documented map[string]string) (features []string) {
	hasRegion := simLine.Match(script.Comment)
	if hasRegion {
		features = append(features, "command quorate sim")
	}
	for line := range strings.SplitSeq(string(script.Comment), "\n") {
		if m := promiseLine.FindStringSubmatch(line); m != nil {
			features = append(features, "promise "+m[1])
		}
		if m := annotateLine.FindStringSubmatch(line); m != nil && hasRegion {
			kind := "InstanceGroup"
			if strings.HasSuffix(m[1], ".example.com") {
				kind = "Cluster"
			}
			for _, set := range annotation.FindAllStringSubmatch(line, -1) {
				features = append(features, kind+" annotation "+set[1])
			}
		}
		if m := commandLine.FindStringSubmatch(line); m != nil && !strings.Contains(line, "--help") {
			for feature := range documented {
				if strings.HasPrefix("command "+m[1]+" ", feature+" ") {
					features = append(features, feature)
				}
			}
		}
	}
	for _, file := range script.Files {
		var document map[string]any
		if hasRegion && yaml.Unmarshal(file.Data, &document) == nil && document["kind"] == "Rules" {
			features = append(features, listKeyPaths(document, "key ")...)
		}
	}
	return features
}

func listKeyPaths(value any, prefix string) (keys []string) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			keys = append(keys, listKeyPaths(item, prefix)...)
		}
	case map[string]any:
		for key, below := range value {
			keys = append(append(keys, prefix+key), listKeyPaths(below, prefix+key+".")...)
		}
	}
	return keys
}

func readText(t *testing.T, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// readSection returns the text below a second-level heading of a page.
func readSection(t *testing.T, page, heading string) string {
	t.Helper()
	_, below, _ := strings.Cut(readText(t, filepath.Join(repositoryRoot, page)), "\n## "+heading+"\n")
	section, _, _ := strings.Cut(below, "\n## ")
	return section
}
