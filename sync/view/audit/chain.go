package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// hashedRecord is a stored record with the SHA-256 of its JSON.
type hashedRecord struct {
	Record
	SHA256 string
}

func (r hashedRecord) link() *Link {
	return &Link{Cluster: r.Cluster, Sequence: r.Sequence, SHA256: r.SHA256}
}

// readLatestRecord returns the cluster's record with the highest sequence number, or a zero record if there is none. It skips
// files that are not named like a record, which Verify reports.
func readLatestRecord(tree Tree, cluster string) (hashedRecord, error) {
	folders, err := listHighestFirst(tree, path.Join(recordsDir, cluster))
	if err != nil {
		return hashedRecord{}, err
	}

	for _, folder := range folders {
		if !isRecordPath(path.Join(folder, "001.json")) {
			continue // no record can be in a folder of this name
		}

		files, err := listHighestFirst(tree, folder)
		if err != nil {
			return hashedRecord{}, err
		}
		if i := slices.IndexFunc(files, isRecordPath); i >= 0 {
			return readRecord(tree, files[i])
		}
	}
	return hashedRecord{}, nil
}

// listHighestFirst returns the paths of the entries of a folder, in descending order of their numbers.
func listHighestFirst(tree Tree, dir string) ([]string, error) {
	names, err := tree.Names(dir)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", dir, err)
	}

	var paths []string
	for _, name := range names {
		paths = append(paths, path.Join(dir, name))
	}
	slices.SortFunc(paths, compareAsNumbers)
	slices.Reverse(paths)
	return paths, nil
}

func isRecordPath(name string) bool {
	_, _, ok := parseRecordPath(name)
	return ok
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
