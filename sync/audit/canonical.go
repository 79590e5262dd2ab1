package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
)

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
