package audit

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Ref is the Git ref of the audit trail. The notes with commit statuses are in the same ref, so that one fetch or push
// covers both.
//
//	audit/records/ha.example.com/00000/012.json   the 12th record, which is never rewritten
//	audit/last.json                               a link to the newest record of any cluster
//	the note of a commit                          "audit: ha.example.com record 12 sha256:5f2a…"
//
// Records are files, not notes. A commit has only one note, which would grow without limit while that commit is the head,
// and would clutter the statuses in git log. Git preserves other files in a notes tree, and no two writers write the same record.
const Ref = "refs/notes/quorate"

const (
	// Root is the directory of the trail. Files in it are only ever added, except for last.json.
	Root       = "audit"
	recordsDir = Root + "/records"
	lastFile   = Root + "/last.json"
	// recordsPerFolder limits the size of the Git tree object that each new record rewrites.
	recordsPerFolder = 1000
)

// A Tree is read and write access to the notes ref during one update. gitrepo.Notes implements it.
type Tree interface {
	Names(dir string) ([]string, error)
	Read(path string) ([]byte, error)
	Put(path string, data []byte) error
	EditNote(commit string, edit func(old string) string) error
}

// recordPath returns the path of a record. For record 1012 it ends in CLUSTER/00001/012.json.
func recordPath(cluster string, sequence int) string {
	return fmt.Sprintf("%s/%s/%05d/%03d.json", recordsDir, cluster, sequence/recordsPerFolder, sequence%recordsPerFolder)
}

// recordPathPattern captures the cluster, the number of the folder, and the number within that folder.
var recordPathPattern = regexp.MustCompile(`^` + recordsDir + `/([^/]+)/(\d{5,})/(\d{3})\.json$`)

// parseRecordPath is the inverse of [recordPath]. ok is false for a path that recordPath would not return.
func parseRecordPath(name string) (cluster string, sequence int, ok bool) {
	match := recordPathPattern.FindStringSubmatch(name)
	if match == nil {
		return "", 0, false
	}

	folder, err := strconv.Atoi(match[2])
	if err != nil {
		return "", 0, false
	}
	offset, _ := strconv.Atoi(match[3]) // three digits always parse

	cluster = match[1]
	sequence = folder*recordsPerFolder + offset
	return cluster, sequence, name == recordPath(cluster, sequence)
}

// A ReadTree is read-only access to a notes ref. gitrepo.Notes implements it.
type ReadTree interface {
	Names(dir string) ([]string, error)
	Read(path string) ([]byte, error)
	Annotated() ([]string, error)
	Note(commit string) (string, error)
}

// Load reads the whole audit trail, all record files and the notes of all commits, from a notes ref.
func Load(tree ReadTree) (Trail, error) {
	trail := Trail{Files: map[string][]byte{}, Notes: map[string]string{}}
	if err := trail.loadFiles(tree, Root); err != nil {
		return Trail{}, fmt.Errorf("read the audit trail: %w", err)
	}

	commits, err := tree.Annotated()
	if err != nil {
		return Trail{}, fmt.Errorf("list the commits that have notes: %w", err)
	}

	for _, commit := range commits {
		note, err := tree.Note(commit)
		if err != nil {
			return Trail{}, fmt.Errorf("read the note of commit %s: %w", commit, err)
		}
		trail.Notes[commit] = note
	}
	return trail, nil
}

// loadFiles reads the files below dir into t.Files, recursively.
func (t Trail) loadFiles(tree ReadTree, dir string) error {
	names, err := tree.Names(dir)
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}

	for _, name := range names {
		entry := path.Join(dir, name)
		data, err := tree.Read(entry)
		if errors.Is(err, fs.ErrNotExist) { // the entry is a directory
			if err := t.loadFiles(tree, entry); err != nil {
				return err
			}
			continue
		}
		if err != nil && !isUnusable(err) { // Verify reports a file that is too large, and it must not hide the others
			return fmt.Errorf("read %s: %w", entry, err)
		}

		t.Files[entry] = data
	}
	return nil
}

// Records returns the records, oldest first. It skips files that are damaged or stored at the wrong path.
func (t Trail) Records() []Record {
	var all []Record
	for _, record := range newVerifier(t).allRecords() {
		if record.data != nil {
			all = append(all, record.Record)
		}
	}

	slices.SortFunc(all, func(a, b Record) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Sequence, b.Sequence))
	})
	return all
}

// Clusters returns the sorted names of the clusters that have a record.
func (t Trail) Clusters() []string {
	clusters := map[string]bool{}
	for name := range t.Files {
		if cluster, _, isRecord := parseRecordPath(name); isRecord {
			clusters[cluster] = true
		}
	}
	return slices.Sorted(maps.Keys(clusters))
}

// formatNoteLine returns the line of a commit's note that names a cluster's newest record about that commit. An attacker who
// deletes that record must therefore edit the note, too.
func formatNoteLine(link Link) string {
	return fmt.Sprintf("audit: %s record %d sha256:%s", link.Cluster, link.Sequence, link.SHA256)
}

// noteLinePattern captures the cluster, the sequence number and the hash.
var noteLinePattern = regexp.MustCompile(`^audit: (\S+) record (\d+) sha256:([0-9a-f]{64})$`)

// parseNoteLine is the inverse of [formatNoteLine]. It returns false for any other line.
func parseNoteLine(text string) (Link, bool) {
	match := noteLinePattern.FindStringSubmatch(text)
	if match == nil {
		return Link{}, false
	}

	sequence, err := strconv.Atoi(match[2])
	if err != nil {
		return Link{}, false
	}

	link := Link{Cluster: match[1], Sequence: sequence, SHA256: match[3]}
	if formatNoteLine(link) != text { // such as a number with leading zeros
		return Link{}, false
	}
	return link, true
}

// setNoteLine returns the note with a line for link at its end, and without any earlier audit line for the same cluster.
func setNoteLine(note string, link Link) string {
	var lines []string
	for text := range strings.Lines(note) {
		text = strings.TrimRight(text, "\n")
		if old, isAuditLine := parseNoteLine(text); !isAuditLine || old.Cluster != link.Cluster {
			lines = append(lines, text)
		}
	}

	lines = append(lines, formatNoteLine(link))
	return strings.Join(lines, "\n") + "\n"
}
