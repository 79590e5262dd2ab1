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

var clusterNamePattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`)

// hashedRecord is a stored record with the SHA-256 of its JSON.
type hashedRecord struct {
	Record
	SHA256 string
}

func (r hashedRecord) link() *Link {
	return &Link{Cluster: r.Cluster, Sequence: r.Sequence, SHA256: r.SHA256}
}

// readLatestRecord returns the cluster's record with the highest sequence number, or a zero record if there is none.
func readLatestRecord(tree Tree, cluster string) (hashedRecord, error) {
	dir := path.Join(recordsDir, cluster)
	for range 2 { // first the highest folder, then the highest file in it
		names, err := tree.Names(dir)
		if err != nil {
			return hashedRecord{}, fmt.Errorf("list %s: %w", dir, err)
		}
		if len(names) == 0 {
			return hashedRecord{}, nil
		}

		dir = path.Join(dir, slices.MaxFunc(names, compareAsNumbers))
	}
	return readRecord(tree, dir)
}

// compareAsNumbers orders names that are numbers, which may have more digits than they are padded to.
func compareAsNumbers(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// readRecord reads the record at a path. For a damaged file it returns only the cluster, the sequence number and the hash.
func readRecord(tree Tree, name string) (hashedRecord, error) {
	data, err := tree.Read(name)
	if err != nil {
		return hashedRecord{}, fmt.Errorf("read a record: %w", err)
	}

	text := strings.TrimSuffix(string(data), "\n")
	var record Record
	if err := json.Unmarshal([]byte(text), &record); err != nil {
		record = Record{} // Verify reports the damage; new records are still chained to this file
	}
	record.Cluster, record.Sequence, _ = parseRecordPath(name) // Verify reports a file with any other name
	return hashedRecord{Record: record, SHA256: sha256Hex([]byte(text))}, nil
}

// readLastLink returns the cluster, sequence number and hash of the newest record from last.json, or nil if that file is
// missing or damaged.
func readLastLink(tree Tree) (*Link, error) {
	data, err := tree.Read(lastFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the link to the last record: %w", err)
	}

	var link Link
	if err := json.Unmarshal(data, &link); err != nil {
		return nil, nil //nolint:nilerr // Verify reports a damaged file; it must not block new records
	}
	return &link, nil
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
		old, err := readRecord(tree, recordPath(record.Cluster, n))
		if err != nil {
			continue // Verify reports a missing record; it must not block new ones
		}
		if old.ID == record.ID {
			return old, nil
		}
	}

	record.After, err = readLastLink(tree)
	if err != nil {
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

	return writeRecord(tree, record)
}

// writeRecord writes a record, and names it in last.json and in the note of its commit.
func writeRecord(tree Tree, record Record) (hashedRecord, error) {
	data, err := record.encode()
	if err != nil {
		return hashedRecord{}, fmt.Errorf("encode record %d: %w", record.Sequence, err)
	}
	if err := tree.Put(recordPath(record.Cluster, record.Sequence), append(data, '\n')); err != nil {
		return hashedRecord{}, fmt.Errorf("store record %d: %w", record.Sequence, err)
	}
	stored := hashedRecord{Record: record, SHA256: sha256Hex(data)}

	link, err := marshalCanonical(stored.link())
	if err != nil {
		return hashedRecord{}, fmt.Errorf("encode the link to record %d: %w", record.Sequence, err)
	}
	if err := tree.Put(lastFile, append(link, '\n')); err != nil {
		return hashedRecord{}, fmt.Errorf("link to record %d: %w", record.Sequence, err)
	}

	nameRecord := func(note string) string { return setNoteLine(note, *stored.link()) }
	if err := tree.EditNote(record.Commit, nameRecord); err != nil {
		return hashedRecord{}, fmt.Errorf("edit the note of commit %.10s: %w", record.Commit, err)
	}
	return stored, nil
}

// formatNoteLine returns the line of a commit's note that names a cluster's newest record about that commit. An attacker who
// deletes that record must therefore edit the note, too.
func formatNoteLine(link Link) string {
	return fmt.Sprintf("audit: %s record %d sha256:%s", link.Cluster, link.Sequence, link.SHA256)
}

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
	return link, formatNoteLine(link) == text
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
