package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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

func recordPath(cluster string, sequence int) string {
	return fmt.Sprintf("%s/%s/%05d/%03d.json", recordsDir, cluster, sequence/recordsPerFolder, sequence%recordsPerFolder)
}

var recordPathPattern = regexp.MustCompile(`^` + recordsDir + `/([^/]+)/(\d{5,})/(\d{3})\.json$`)

// parseRecordPath is the inverse of [recordPath]. ok is false for a path that recordPath would not return.
func parseRecordPath(name string) (cluster string, sequence int, ok bool) {
	m := recordPathPattern.FindStringSubmatch(name)
	if m == nil {
		return "", 0, false
	}

	folder, err := strconv.Atoi(m[2])
	offset, _ := strconv.Atoi(m[3]) // three digits always parse
	cluster = m[1]
	sequence = folder*recordsPerFolder + offset
	return cluster, sequence, err == nil && name == recordPath(cluster, sequence)
}

var clusterNamePattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`)

// hashedRecord is a stored record with the SHA-256 of its JSON.
type hashedRecord struct {
	Record
	SHA256 string
}

func (w hashedRecord) link() *Link { return &Link{w.Cluster, w.Sequence, w.SHA256} }

// readLatestRecord returns the cluster's record with the highest sequence number, or a zero record if there is none.
func readLatestRecord(t Tree, cluster string) (hashedRecord, error) {
	dir := path.Join(recordsDir, cluster)
	for range 2 { // first the highest folder, then the highest file in it
		names, err := t.Names(dir)
		if err != nil || len(names) == 0 {
			return hashedRecord{}, err
		}
		// Comparing the lengths first orders the names as numbers.
		highest := slices.MaxFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b)) })
		dir = path.Join(dir, highest)
	}
	return readRecord(t, dir)
}

// readRecord reads the record at a path. For a damaged file it returns only the cluster, the sequence number and the hash.
func readRecord(t Tree, name string) (hashedRecord, error) {
	data, err := t.Read(name)
	if err != nil {
		return hashedRecord{}, err
	}

	text := strings.TrimSuffix(string(data), "\n")
	var r Record
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		r = Record{} // Verify reports the damage; new records are still chained to this file
	}
	r.Cluster, r.Sequence, _ = parseRecordPath(name)
	return hashedRecord{r, sha256Hex([]byte(text))}, nil
}

// readLastLink returns the cluster, sequence number and hash of the newest record from last.json, or nil if that file is
// missing or damaged.
func readLastLink(t Tree) (*Link, error) {
	data, err := t.Read(lastFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var l Link
	if err := json.Unmarshal(data, &l); err != nil {
		return nil, nil //nolint:nilerr // Verify reports a damaged file; it must not block new records
	}
	return &l, nil
}

// duplicateSearchDepth is how many of a cluster's newest records are searched for the ID of a new one. A push is repeated if its
// response was lost, and other writers may have added records in between.
const duplicateSearchDepth = 2 * maxRecordsPerPush

// appendRecord writes a record with the next sequence number and the hash of the cluster's newest record. If a recent
// record has the same ID, it returns that one instead. lastPushed is the cluster's newest record that this service wrote, or
// zero.
func appendRecord(tree Tree, record Record, lastPushed Link) (hashedRecord, error) {
	latest, err := readLatestRecord(tree, record.Cluster)
	if err != nil {
		return hashedRecord{}, err
	}

	for n := latest.Sequence; n > max(0, latest.Sequence-duplicateSearchDepth); n-- {
		if old, err := readRecord(tree, recordPath(record.Cluster, n)); err == nil && old.ID == record.ID {
			return old, nil
		}
	}

	if record.After, err = readLastLink(tree); err != nil {
		return hashedRecord{}, err
	}
	if record.Identity == nil {
		record.Identity = latest.Identity
	}

	record.Sequence = latest.Sequence + 1
	record.Previous = latest.SHA256
	if lastPushed.Sequence > latest.Sequence {
		// Records of this service were deleted. Continue their numbering, so that Verify sees the gap.
		record.Sequence = lastPushed.Sequence + 1
		record.Previous = lastPushed.SHA256
	}

	data, err := record.encode()
	if err != nil {
		return hashedRecord{}, err
	}

	stored := hashedRecord{record, sha256Hex(data)}
	link, err := marshalCanonical(stored.link())
	return stored, errors.Join(
		err,
		tree.Put(recordPath(stored.Cluster, stored.Sequence), append(data, '\n')),
		tree.Put(lastFile, append(link, '\n')),
		tree.EditNote(stored.Commit, func(old string) string { return setNoteLine(old, *stored.link()) }),
	)
}

// formatNoteLine returns the line of a commit's note that names a cluster's newest record about that commit. An attacker who
// deletes that record must therefore edit the note, too.
func formatNoteLine(l Link) string {
	return fmt.Sprintf("audit: %s record %d sha256:%s", l.Cluster, l.Sequence, l.SHA256)
}

var noteLinePattern = regexp.MustCompile(`^audit: (\S+) record (\d+) sha256:([0-9a-f]{64})$`)

// parseNoteLine is the inverse of [formatNoteLine]. It returns false for any other line.
func parseNoteLine(text string) (Link, bool) {
	m := noteLinePattern.FindStringSubmatch(text)
	if m == nil {
		return Link{}, false
	}

	n, err := strconv.Atoi(m[2])
	l := Link{m[1], n, m[3]}
	return l, err == nil && formatNoteLine(l) == text
}

// setNoteLine returns the note with a line for l at its end, and without any earlier audit line for the same cluster.
func setNoteLine(note string, l Link) string {
	var lines []string
	prefix := "audit: " + l.Cluster + " "
	for text := range strings.Lines(note) {
		text = strings.TrimRight(text, "\n")
		if strings.HasPrefix(text, prefix) {
			if _, ok := parseNoteLine(text); ok {
				continue
			}
		}
		lines = append(lines, text)
	}
	return strings.Join(append(lines, formatNoteLine(l)), "\n") + "\n"
}
