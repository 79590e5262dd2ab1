package archtest

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"unicode"

	"github.com/google/go-cmp/cmp"
)

// styleGuide is the page that contains the table of words to avoid.
const styleGuide = "docs/development/style.md"

// wordExceptions are the legitimate uses of words that the style guide rejects. Each allows a text in the files that match its
// path.
var wordExceptions = []struct{ path, text *regexp.Regexp }{
	// Names that kops, Kubernetes, Git and AWS chose.
	{anyPath, regexp.MustCompile("[mM]achineType|[mM]asterPublicName|RoleMaster|role:.*Master|[\"`][mM]asters?[\"`]|[.:]masters|master-us-|kops/master/|HopLimit|hop_limit|PassRole|LookPath")},
	{regexp.MustCompile(`^diff/(redact|securityrules)\.go$`), regexp.MustCompile(`masterKubelet|control-plane,master|pass\|pwd`)},
	// Ordinary English, and the field's own expressions.
	{anyPath, regexp.MustCompile(`\blooks? (like|up)\b|(tests?|checks?) (that )?pass(es)?\b|virtual machine|standing by`)},
	{anyPath, regexp.MustCompile(`\bback (within|after)\b`)}, // rejected only as a name
	// Keys of what Quorate has stored in its state folder, in leases and beside the state store.
	{regexp.MustCompile(`^sync/reconcile/(drift|lease)/`), regexp.MustCompile(`json:"(standing|deed|pass)\b`)},
	// The style guide quotes the words to say what replaces them.
	{regexp.MustCompile(`^docs/development/style\.md$`), backquoted},
}

var (
	anyPath    = regexp.MustCompile(``)
	backquoted = regexp.MustCompile("`[^`]+`")
	// notLinted are tests, the simulator, tools, and what is built or downloaded.
	notLinted = regexp.MustCompile(`^(\.[^/]+|bin|hack/tools|hack/testreport|sim/[^/]+)$|(^|/)(testdata|node_modules|dist|cache)$|_test\.go$|-lock\.json$`)
	linted    = regexp.MustCompile(`\.(go|md|html|css|js|mts|json|ya?ml|tpl|txt|service)$`)
)

func TestNoAvoidedWordIsUsed(t *testing.T) {
	for _, finding := range lintWords(t, os.DirFS("../..")) {
		t.Error(finding)
	}
}

func TestAvoidedWordsAreDetected(t *testing.T) {
	const table = "## Words to avoid\n| `gizmo`, `is back`, `back-after`, `emptying`, `machine` | this |\n"
	for _, c := range []struct{ name, path, text, want string }{
		{"a string of one word", "apply/a.go", "package a\nvar s = \"gizmo\"", `apply/a.go:2: "gizmo"`},
		{"after an escape", "apply/a.go", `"\ngizmo"`, `apply/a.go:1: "gizmo"`},
		{"a comment", "internal/a/a.go", "// The node is back.", `internal/a/a.go:1: "is back"`},
		{"an identifier", "diff/a.go", "func newAWSGizmoID()", `diff/a.go:1: "gizmo"`},
		{"a file name", "sync/gizmo.go", "", `sync/gizmo.go:0: "gizmo"`},
		{"documentation", "README.md", "Gizmo", `README.md:1: "gizmo"`},
		{"a metric in the chart", "charts/a/rules.yaml", "quorate_gizmo_total", `charts/a/rules.yaml:1: "gizmo"`},
		{"a tag", "topology/a.go", `"quorate.dev/back-after"`, `topology/a.go:1: "back after"`},
		{"an annotation of a node", "internal/kube/node.go", `since = "quorate.dev/emptying-since"`, `internal/kube/node.go:1: "emptying"`},
		{"a mark that is written", "topology/mark.go", `{"machine", m.Instance}`, `topology/mark.go:1: "machine"`},
		{"the demo", "sim/demo/a.go", "gizmo", `sim/demo/a.go:1: "gizmo"`},
		{"beside an exception", "docs/a.md", "a virtual machine, and another machine", `docs/a.md:1: "machine"`},
		{"not in an exception", "docs/a.md", "a virtual machine", ""},
		{"not in a longer word", "docs/a.md", "machinery", ""},
		{"not in a test", "apply/a_test.go", "gizmo", ""},
	} {
		var want []string
		if c.want != "" {
			want = []string{c.want + ": write this"}
		}
		got := lintWords(t, fstest.MapFS{styleGuide: {Data: []byte(table)}, c.path: {Data: []byte(c.text)}})
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", c.name, diff)
		}
	}
}

// lintWords returns a finding for each line that uses an avoided word. It reads Go as plain text, which covers strings, tags,
// comments and identifiers alike. Line 0 is the file's name.
func lintWords(t *testing.T, root fs.FS) (findings []string) {
	t.Helper()
	avoid := wordsToAvoid(t, root)
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		skip := notLinted.MatchString(path) && path != "sim/demo" // users read what the demo prints
		switch {
		case err != nil:
			return err
		case skip && entry.IsDir():
			return fs.SkipDir
		case skip || entry.IsDir() || !linted.MatchString(path):
			return nil
		}
		data, err := fs.ReadFile(root, path)
		for i, line := range strings.Split(path+"\n"+string(data), "\n") {
			if firstAvoidedWord(avoid, line) == "" {
				continue // regular expressions are too slow for every line
			}
			if word := firstAvoidedWord(avoid, withoutExceptions(path, line)); word != "" {
				findings = append(findings, fmt.Sprintf("%s:%d: %q: write %s", path, i, word, avoid[word]))
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return findings
}

// wordsToAvoid maps each word or pair of words in the style guide's table to its replacement.
func wordsToAvoid(t *testing.T, root fs.FS) map[string]string {
	t.Helper()
	page, err := fs.ReadFile(root, styleGuide)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "## Words to avoid\n")
	avoid := map[string]string{}
	for row := range strings.Lines(table) {
		if cells := strings.Split(row, "|"); len(cells) == 4 {
			for _, word := range backquoted.FindAllString(cells[1], -1) {
				avoid[strings.ReplaceAll(strings.Trim(word, "`"), "-", " ")] = strings.TrimSpace(cells[2])
			}
		}
	}
	if len(avoid) == 0 {
		t.Fatal(styleGuide + " has no table of words to avoid")
	}
	return avoid
}

func withoutExceptions(path, line string) string {
	for _, e := range wordExceptions {
		if e.path.MatchString(path) {
			line = e.text.ReplaceAllString(line, " x ")
		}
	}
	return line
}

// firstAvoidedWord returns the first word or pair of words of the line that is a key of avoid, or "".
func firstAvoidedWord(avoid map[string]string, line string) string {
	previous := ""
	for word := range strings.FieldsSeq(lowerWords(line)) {
		if avoid[word] != "" {
			return word
		}
		if avoid[previous+" "+word] != "" {
			return previous + " " + word
		}
		previous = word
	}
	return ""
}

// lowerWords separates words by spaces, also inside identifiers: newAWSClient becomes "new aws client".
func lowerWords(line string) string {
	var b strings.Builder
	runes := []rune(" " + line + " ")
	for i := 1; i < len(runes)-1; i++ {
		r := runes[i]
		switch {
		case !unicode.IsLetter(r) || runes[i-1] == '\\':
			r = ' '
		case unicode.IsUpper(r) && (unicode.IsLower(runes[i-1]) || unicode.IsLower(runes[i+1])):
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
