package format_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/test/framework/formattest"
)

// releaseChecksums has the checksum of each release's frozen state. Add a line for a new release, and never change one.
var releaseChecksums = map[string]string{
	"054b004a": "0e8ea50697769cb8ebaca044933306a1",
	"8c03f32e": "caca31784d5046afd30a745b8e0c2ba1",
	"7757a068": "a3f5727598af849c8880e5dd415dde33",
	"a2d92a69": "e3c707b917f53f4b49be0c6f51aa6fb9",
	"02e22844": "1221bde7a629a7f7653feb7c21acbb60",
}

// releasedKeys says, by format, how many lines of its list of keys have been released, and has their checksum. A new release raises
// the count.
var releasedKeys = map[int]struct {
	lines    int
	checksum string
}{
	1: {1488, "93ed914a8d9bef7d84b53706b87c87ec"},
	2: {226, "d8719e77599a983b2f93ff6577a72fc7"},
}

func TestFrozenStateIsUnchanged(t *testing.T) {
	files, err := filepath.Glob("testdata/releases/*/*")
	if err != nil {
		t.Fatal(err)
	}

	contents := map[string][]byte{}
	for _, file := range files {
		commit := filepath.Base(filepath.Dir(file))
		contents[commit] = fmt.Appendf(contents[commit], "%s %x\n", filepath.Base(file), sha256.Sum256(readFile(t, file)))
	}

	found := map[string]string{}
	for commit, content := range contents {
		found[commit] = fmt.Sprintf("%.16x", sha256.Sum256(content))
	}
	if diff := cmp.Diff(releaseChecksums, found); diff != "" {
		t.Errorf("frozen state has changed. Restore it from Git; only a new release gets a line in releaseChecksums (-want +got):\n%s", diff)
	}
}

func TestReleasedKeysAreUnchanged(t *testing.T) {
	for version, released := range releasedKeys {
		file := filepath.Join("testdata", formattest.KeysFile(version))
		lines := slices.Collect(bytes.Lines(readFile(t, file)))

		kept := bytes.Join(lines[:min(len(lines), released.lines)], nil)
		if got := fmt.Sprintf("%.16x", sha256.Sum256(kept)); got != released.checksum {
			t.Errorf("the first %d lines of %s have the checksum %s, want %s. Restore them from Git, and only append lines.\n%s",
				released.lines, file, got, released.checksum, formattest.Remedy)
		}
	}
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()

	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// The TestStoredFormats of each package reads the documents of the listed kinds.
func TestEveryFrozenDocumentHasAListedKind(t *testing.T) {
	isListed := map[string]bool{}
	for _, key := range formattest.Keys(t, format.Version) {
		isListed[key.Owner] = true
	}

	for _, state := range formattest.States(t) {
		for _, document := range state.Documents() {
			if !isListed[document.Kind] {
				t.Errorf("%s: no test reads %s", state.Name, document.Path)
			}
		}
	}
}

func TestFrozenNotesVerify(t *testing.T) {
	for _, state := range formattest.States(t) {
		trail := audit.Trail{Files: map[string][]byte{}, Notes: map[string]string{}}
		for name, data := range state.Folder("notes") {
			if strings.HasPrefix(name, audit.Root+"/") {
				trail.Files[name] = data
			} else {
				trail.Notes[strings.ReplaceAll(name, "/", "")] = string(data)
			}
		}

		for _, finding := range trail.Verify().Findings {
			t.Errorf("%s, record %d: %s", state.Name, finding.Sequence, finding.Text)
		}
		if got, want := len(trail.Records()), len(state.Folder("notes/audit/records")); got != want || got == 0 {
			t.Errorf("%s: %d of %d records are read", state.Name, got, want)
		}
	}
}

// groupMark returns the syntax of a group's tag.
func groupMark[T fmt.Stringer](t *testing.T, key string, pick func(groupstatus.Marks) T) formattest.Syntax {
	return formattest.Syntax{
		Sample:  formattest.Sample[T](t).String(),
		Rewrite: func(value string) string { return pick(groupstatus.ParseMarks(topology.Tags{key: value})).String() },
	}
}

func listTagSyntaxes(t *testing.T) map[string]formattest.Syntax {
	type marks = groupstatus.Marks

	relabel := formattest.Sample[topology.Relabel](t)
	relabel.Version, relabel.Pending, relabel.Tagged = "1", []string{"2", "3"}, "2"

	return map[string]formattest.Syntax{
		topology.TagHalted:     groupMark(t, topology.TagHalted, func(m marks) groupstatus.Halt { return m.Halt }),
		topology.TagLimits:     groupMark(t, topology.TagLimits, func(m marks) groupstatus.Round { return m.Round }),
		topology.TagRolledFrom: groupMark(t, topology.TagRolledFrom, func(m marks) groupstatus.RollbackPoint { return m.RolledFrom }),
		topology.TagSurge:      groupMark(t, topology.TagSurge, func(m marks) groupstatus.Surge { return m.Surge }),
		topology.TagTerminated: groupMark(t, topology.TagTerminated, func(m marks) groupstatus.Termination { return m.Terminated }),
		topology.TagUnhealthy:  groupMark(t, topology.TagUnhealthy, func(m marks) groupstatus.UnhealthyInstance { return m.Unhealthy }),

		topology.TagLeadershipTransfer: {
			Sample:  formattest.Sample[actual.TransferAttempts](t).String(),
			Rewrite: func(value string) string { return actual.ParseTransferAttempts(value).String() },
		},
		topology.TagRelabeled: {
			Sample: relabel.String(),
			Rewrite: func(value string) string {
				parsed, _ := topology.ParseRelabel(value) // zero after an error
				return parsed.String()
			},
		},
		topology.TagReplaces: {
			Sample: formattest.Sample[topology.Replaces](t).Tag(),
			Rewrite: func(value string) string {
				parsed, _ := topology.ParseReplacesTag(value) // zero after an error
				return parsed.Tag()
			},
		},

		// Each of these has a single value, such as a time or an ID.
		topology.TagAlarms:          {},
		topology.TagApplied:         {},
		topology.TagBackup:          {},
		topology.TagBootedWith:      {},
		topology.TagEtcdVersions:    {},
		topology.TagLeaving:         {},
		topology.TagMountedSize:     {},
		topology.TagProtected:       {},
		topology.TagReadyAfter:      {},
		topology.TagRetired:         {},
		topology.TagRetiredFrom:     {},
		topology.TagRetiredInstance: {},
		topology.TagRetiredReason:   {},
		topology.TagScaling:         {},
		topology.TagSuspended:       {},
	}
}

func TestStoredTags(t *testing.T) {
	formattest.CheckMarks(t, formattest.Tag, listTagSyntaxes(t))
}

var tagConstant = regexp.MustCompile(`\bTag\w+ += "(quorate\.dev/[^"]*)"`)

func TestEveryTagHasASyntax(t *testing.T) {
	files, err := filepath.Glob("../topology/*.go")
	if err != nil {
		t.Fatal(err)
	}

	var declared []string
	for _, file := range files {
		for _, match := range tagConstant.FindAllSubmatch(readFile(t, file), -1) {
			declared = append(declared, string(match[1]))
		}
	}
	slices.Sort(declared)

	if diff := cmp.Diff(declared, slices.Sorted(maps.Keys(listTagSyntaxes(t)))); diff != "" {
		t.Errorf("the tags of package topology (-) and of listTagSyntaxes (+):\n%s", diff)
	}
}
