package formattest

import (
	"bytes"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"
)

// A State is what a release's own binary had written when make soak ONLY=upgrades stopped it. Its archive has these files:
//
//	store/…                 the objects below .quorate/, without certificates and kops's output
//	cache/…                 the copies of the service's documents in --cache-dir
//	notes/…                 the files of the Git notes
//	manifests/COMMIT.yaml   the manifests of each commit
//	tags, annotations       a line for each of Quorate's own: OWNER KEY=VALUE
type State struct {
	// Name is COMMIT/STATE, such as a2d92a69/halted.
	Name  string
	Files map[string][]byte
}

// States returns all frozen states of all releases.
func States(t testing.TB) (states []State) {
	t.Helper()

	archives, err := filepath.Glob(dataPath("releases/*/*.txtar"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("%s has no frozen state: %v", Dir, err)
	}

	for _, file := range archives {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}

		name := filepath.Base(filepath.Dir(file)) + "/" + strings.TrimSuffix(filepath.Base(file), ".txtar")
		state := State{Name: name, Files: map[string][]byte{}}
		for _, entry := range archive.Files {
			state.Files[entry.Name] = entry.Data
		}
		states = append(states, state)
	}
	return states
}

// Folder returns the files below a folder of the archive, by their paths in it.
func (s State) Folder(name string) map[string][]byte {
	files := map[string][]byte{}
	for file, data := range s.Files {
		if rest, isBelow := strings.CutPrefix(file, name+"/"); isBelow {
			files[rest] = data
		}
	}
	return files
}

// Marks returns the marks of the kind [Tag] or [Annotation] in the present format, by resource or node.
func (s State) Marks(kind string) map[string]map[string]string {
	byOwner := map[string]map[string]string{}
	for line := range strings.Lines(string(s.Files[kind+"s"])) {
		owner, mark, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		key, value, _ := strings.Cut(mark, "=")
		if byOwner[owner] == nil {
			byOwner[owner] = map[string]string{}
		}
		byOwner[owner][key] = value
	}

	for owner, marks := range byOwner {
		byOwner[owner] = migrateMarks(kind, marks)
	}
	return byOwner
}

// A Document is a JSON file of a frozen state.
type Document struct {
	// Kind is the name by which [Check] knows it.
	Kind string
	Path string
	Data []byte
}

// renamedKinds has the documents whose kind is not their base name.
var renamedKinds = map[string]*regexp.Regexp{
	"audit-record.json":    regexp.MustCompile(`^notes/audit/records/|/commands/`),
	"clusters.json":        regexp.MustCompile(`/clusters-\w+\.json$`),
	"head.json":            regexp.MustCompile(`/head-\w+\.json$`),
	"launch-settings.json": regexp.MustCompile(`/launch/`),
	"lease.json":           regexp.MustCompile(`/leader\.json$`),
}

// KindOf returns the name by which [Check] knows the document at a path.
func KindOf(file string) string {
	for kind, pattern := range renamedKinds {
		if pattern.MatchString(file) {
			return kind
		}
	}
	return path.Base(file)
}

// Documents returns the state's documents, in the order of their paths. One of the session is there twice: the second
// has the kind of its envelope.
func (s State) Documents() (documents []Document) {
	for _, file := range slices.Sorted(maps.Keys(s.Files)) {
		if path.Ext(file) != ".json" && !strings.HasPrefix(file, "store/") {
			continue
		}

		document := Document{Kind: KindOf(file), Path: file, Data: s.Files[file]}
		documents = append(documents, document)

		if strings.HasPrefix(file, "cache/") {
			documents = append(documents, Document{Kind: "session-cache.json", Path: file, Data: document.Data})
		} else if strings.Contains(file, "/state/") && bytes.Contains(document.Data, []byte(`"term":`)) {
			documents = append(documents, Document{Kind: "session.json", Path: file, Data: document.Data})
		}
	}
	return documents
}
