package audit

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
)

// hashedRecord is a stored record with the SHA-256 of its JSON.
type hashedRecord struct {
	Record
	SHA256 string
	// data is the JSON as it was read. It is nil if the file is damaged, or holds the record of another position.
	data []byte
	// signer checks the signature once, which costs more than to read the record. It is nil if data is.
	signer func() string
}

// newHashedRecord returns an intact record, which was decoded from data.
func newHashedRecord(record Record, data []byte) hashedRecord {
	signer, signature := record.Signer, record.Signature
	return hashedRecord{
		Record: record,
		SHA256: sha256Hex(data),
		data:   data,
		signer: sync.OnceValue(func() string { return proveSigner(data, signer, signature) }),
	}
}

func (r hashedRecord) link() *Link {
	return &Link{Cluster: r.Cluster, Sequence: r.Sequence, SHA256: r.SHA256}
}

// readLatestRecord returns the cluster's record with the highest sequence number, or a zero record if there is none.
func readLatestRecord(tree Tree, cluster string) (hashedRecord, error) {
	for record, err := range readNewestFirst(tree, cluster) {
		return record, err
	}
	return hashedRecord{}, nil
}

// readNewestFirst yields the cluster's records in descending order of their numbers.
func readNewestFirst(tree Tree, cluster string) iter.Seq2[hashedRecord, error] {
	return func(yield func(hashedRecord, error) bool) {
		for file, err := range listNewestFirst(tree, cluster) {
			if err != nil {
				yield(hashedRecord{}, err)
				return
			}
			if !yield(readRecord(tree, file)) {
				return
			}
		}
	}
}

// listNewestFirst yields the paths of those records. It skips files that are not named like a record, which Verify reports.
func listNewestFirst(tree Tree, cluster string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		folders, err := listHighestFirst(tree, path.Join(recordsDir, cluster))
		if err != nil {
			yield("", err)
			return
		}

		for _, folder := range slices.DeleteFunc(folders, isStrayFolder) {
			files, err := listHighestFirst(tree, folder)
			if err != nil {
				yield("", err)
				return
			}
			for _, file := range files {
				if isRecordPath(file) && !yield(file, nil) {
					return
				}
			}
		}
	}
}

// isStrayFolder reports whether a folder's name is not a number, or one from which counting on could overflow.
func isStrayFolder(folder string) bool {
	_, sequence, ok := parseRecordPath(path.Join(folder, "001.json"))
	return !ok || sequence > math.MaxInt/2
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
	return slices.Compact(paths), nil // a malformed tree can list a name twice
}

func isRecordPath(name string) bool {
	_, _, ok := parseRecordPath(name)
	return ok
}

// compareAsNumbers orders names that are numbers, which may have more digits than they are padded to.
func compareAsNumbers(a, b string) int {
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

// readRecord reads the record at a path. For a damaged or missing file it returns only the cluster, the sequence number and a hash.
func readRecord(tree Tree, name string) (hashedRecord, error) {
	data, err := tree.Read(name)
	if err != nil && !isUnusable(err) {
		return hashedRecord{}, fmt.Errorf("read a record: %w", err)
	}
	data = bytes.TrimSuffix(data, []byte("\n"))

	cluster, sequence, _ := parseRecordPath(name) // Verify reports a file with any other name
	record, err := unmarshalRecord(data)
	if err == nil && record.Cluster == cluster && record.Sequence == sequence {
		return newHashedRecord(record, data), nil
	}

	// Verify reports the damage. New records are still chained to this file.
	return hashedRecord{Record: Record{Cluster: cluster, Sequence: sequence}, SHA256: sha256Hex(data)}, nil
}

// isUnusable reports whether a file is missing, is a folder or is too large. Any user who can push can cause that, so it must not
// block new records.
func isUnusable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid)
}

// readLastLink returns the cluster, sequence number and hash of the newest record from last.json, or nil if that file is
// missing or damaged.
func readLastLink(tree Tree) (*Link, error) {
	data, err := tree.Read(lastFile)
	if isUnusable(err) {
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
// record of the same signer has the same ID, it returns that one instead. Some IDs can be guessed, so no other record counts.
func appendRecord(tree Tree, record Record, head clusterHead, by signer) (hashedRecord, error) {
	latest, err := readLatestRecord(tree, record.Cluster)
	if err != nil {
		return hashedRecord{}, err
	}

	for n := latest.Sequence; n > max(0, latest.Sequence-duplicateSearchDepth); n-- {
		old, err := readRecord(tree, recordPath(record.Cluster, n))
		if err != nil {
			return hashedRecord{}, err
		}
		if old.ID == record.ID && old.provenSigner() == by.id {
			return old, nil
		}
	}

	record.After, err = readLastLink(tree)
	if err != nil {
		return hashedRecord{}, err
	}
	if record.Identity == nil {
		record.Identity, err = findIdentity(tree, record.Cluster, head, by.id)
		if err != nil {
			return hashedRecord{}, err
		}
	}

	record.Sequence = latest.Sequence + 1
	record.Previous = latest.SHA256
	if head.Link.Sequence > latest.Sequence {
		// Records of this service were deleted. Continue their numbering, so that Verify sees the gap.
		record.Sequence = head.Link.Sequence + 1
		record.Previous = head.Link.SHA256
	}

	if latest.Signer != by.id {
		record.TakesOverFrom = latest.Signer
	}

	signed, err := by.sign(record)
	if err != nil {
		return hashedRecord{}, fmt.Errorf("sign record %d: %w", record.Sequence, err)
	}
	return writeRecord(tree, signed)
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

// encode returns the record as canonical JSON (RFC 8785). [marshalCanonical] is enough for that, because a record has no
// fractional numbers and no characters that Go escapes differently from the RFC.
func (r Record) encode() ([]byte, error) { return marshalCanonical(r) }

// marshalCanonical returns JSON with sorted keys, no whitespace and no HTML escaping.
func marshalCanonical(v any) ([]byte, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode as JSON: %w", err)
	}

	// Structs are encoded in the order of their fields, so they are turned into maps first.
	decoder := json.NewDecoder(bytes.NewReader(plain))
	decoder.UseNumber()
	var tree any
	if err := decoder.Decode(&tree); err != nil {
		return nil, fmt.Errorf("convert JSON to maps: %w", err)
	}

	var out bytes.Buffer
	encoder := json.NewEncoder(&out) // sorts the keys of maps
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(tree); err != nil {
		return nil, fmt.Errorf("encode as canonical JSON: %w", err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

// unmarshalRecord parses a record. It skips the fields that a later release has added, or that a later format has changed.
func unmarshalRecord(data []byte) (Record, error) {
	var record Record
	err := json.Unmarshal(data, &record)

	_, hasOtherType := errors.AsType[*json.UnmarshalTypeError](err)
	if hasOtherType && record.Format > Format {
		return record, nil
	}
	return record, err
}

// decodeRecord parses a record. It fails unless data is canonical JSON.
func decodeRecord(data []byte) (Record, error) {
	record, err := unmarshalRecord(data)
	if err != nil {
		return Record{}, err
	}

	reencoded, err := marshalCanonical(json.RawMessage(data))
	if err != nil {
		return Record{}, err
	}
	if !bytes.Equal(reencoded, data) {
		return Record{}, errors.New("it is not in the canonical form that Quorate writes")
	}
	return record, nil
}

// sha256Hex returns the hash by which records are chained.
func sha256Hex(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
