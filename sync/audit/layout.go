package audit

import (
	"fmt"
	"regexp"
	"strconv"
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
