// Package state stores what Quorate must remember and neither Git nor AWS records.
//
// State is a few JSON documents in S3, in the folder .quorate next to the clusters of a kops state store. Every write is
// conditional on the ETag that was read. A document of a newer release is neither decoded nor overwritten; see [format.IsTooNew].
// A damaged one is an error, and is overwritten only after a copy has been kept beside it.
//
//	.quorate/CLUSTER/NAME.json       shared by all processes: [Get], [Update], [Store.Pause]
//	.quorate/CLUSTER/commands/…      left by commands for the service: [Store.LeaveRecord]
//	.quorate/services/ID/state/…     written only by the leader of a service: [Session]
package state

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
)

const (
	// maxAttempts is how often a conditional write is tried while other writers keep winning the race.
	maxAttempts = 8
	// retryJitter, multiplied by the number of the attempt, is the longest random delay before the next attempt.
	retryJitter = 25 * time.Millisecond
)

// A Store is a folder of JSON documents in S3. It caches nothing and is safe for concurrent use. It can write only if its AWS
// clients are not read-only.
type Store struct {
	notes  kopsstore.Notes
	prefix string
	// skipsDamaged is set by [Store.WithoutDamaged].
	skipsDamaged bool
}

// New returns the Store for a folder, without making a request. prefix must end in "/". For a cluster it is the cluster's name
// followed by "/".
func New(notes kopsstore.Notes, prefix string) *Store { return &Store{notes: notes, prefix: prefix} }

// WithoutDamaged returns a view in which a damaged document does not exist. It is for finding what is safe whatever that document
// held. A pause that was seen still holds, by its [PauseCopy]. A write to a damaged document fails.
func (s *Store) WithoutDamaged() *Store {
	return &Store{notes: s.notes, prefix: s.prefix, skipsDamaged: true}
}

// Get reads and decodes the named document, such as "settings.json", in one request. found is false if it does not exist. A
// document that cannot be read or decoded is an error, never a zero value.
func Get[T any](ctx context.Context, s *Store, name string) (value T, found bool, err error) {
	value, version, err := readDocument[T](ctx, s, name)
	return value, version.etag != "" && err == nil, err
}

// Update reads a document, applies change, and writes the result. If another writer came first, it starts over, a bounded number
// of times. Nothing is written if change fails or leaves the value as it was.
//
// change gets the zero value if there is no document. It must be idempotent, because it is applied again to its own result if the
// response to a write was lost.
func Update[T any](ctx context.Context, s *Store, name string, change func(*T) error) error {
	return update(ctx, s, name, readDocument[T], change)
}

// UpdateOrReplace is like [Update], but keeps a damaged document aside and begins with the zero value. It is for a write that must
// not wait for an operator, to a document that loses nothing by that.
func UpdateOrReplace[T any](ctx context.Context, s *Store, name string, change func(*T) error) error {
	return update(ctx, s, name, readOrKeepAside[T], change)
}

// A reader is [readDocument] or [readOrKeepAside].
type reader[T any] func(ctx context.Context, s *Store, name string) (T, storedVersion, error)

func update[T any](ctx context.Context, s *Store, name string, read reader[T], change func(*T) error) error {
	for attempt := 1; ; attempt++ {
		conflict, err := updateOnce(ctx, s, name, read, change)
		if !conflict {
			return err
		}
		if attempt == maxAttempts {
			return fmt.Errorf("%s%s was changed by another process %d times in a row; try again: %w", s.prefix, name, attempt, err)
		}

		delay := rand.N(time.Duration(attempt) * retryJitter)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(delay):
		}
	}
}

// Put replaces a document, unless a newer release wrote it. It keeps a damaged one aside, and otherwise takes two requests. The error
// wraps [fs.ErrExist] if another writer came between them.
func Put[T any](ctx context.Context, s *Store, name string, value T) error {
	data, err := format.MarshalIndent(name, value)
	if err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}

	_, old, err := readOrKeepAside[T](ctx, s, name)
	if err != nil {
		return err
	}

	_, err = s.writeIfMatch(ctx, name, data, old.etag)
	return err
}

// path returns the name of a document for a message.
func (s *Store) path(name string) string { return ".quorate/" + s.prefix + name }

// updateOnce is one attempt of [Update]. conflict is true if another writer came first.
func updateOnce[T any](ctx context.Context, s *Store, name string, read reader[T], change func(*T) error) (conflict bool, err error) {
	value, old, err := read(ctx, s, name)
	if err != nil {
		return false, err
	}

	before, err := json.Marshal(&value)
	if err != nil {
		return false, fmt.Errorf("encode %s: %w", name, err)
	}
	if err := change(&value); err != nil {
		return false, err
	}
	after, err := json.Marshal(&value)
	if err != nil {
		return false, fmt.Errorf("encode %s: %w", name, err)
	}
	if bytes.Equal(before, after) && old.keptIn == "" {
		return false, nil
	}

	if string(after) == "null" {
		after = []byte("{}") // a nil map that replaces a damaged document
	}
	data, err := format.MarshalIndent(name, json.RawMessage(after))
	if err != nil {
		return false, fmt.Errorf("encode %s: %w", name, err)
	}
	_, err = s.writeIfMatch(ctx, name, data, old.etag)
	return errors.Is(err, fs.ErrExist), err
}

// A storedVersion is a document as it was read from S3. It is zero if the document does not exist.
type storedVersion struct {
	data []byte
	etag string
	// keptIn is the key of the copy of a damaged document, or "".
	keptIn string
}

// readDocument returns a decoded document. If that is damaged, it returns the version beside the error.
func readDocument[T any](ctx context.Context, s *Store, name string) (value T, version storedVersion, err error) {
	var zero T
	version.data, version.etag, err = s.notes.Get(ctx, s.prefix+name)
	if errors.Is(err, fs.ErrNotExist) {
		return zero, storedVersion{}, nil
	}
	if err != nil {
		return zero, storedVersion{}, err
	}

	err = format.Unmarshal(s.path(name), version.data, &value)
	if format.IsDamaged(err) && s.skipsDamaged {
		return zero, storedVersion{}, nil
	}
	if err != nil {
		return zero, version, err
	}
	return value, version, nil
}

// readOrKeepAside is like readDocument, but copies a damaged document and returns the zero value for it.
func readOrKeepAside[T any](ctx context.Context, s *Store, name string) (T, storedVersion, error) {
	value, version, err := readDocument[T](ctx, s, name)
	if format.IsDamaged(err) {
		version.keptIn, err = s.keepAside(ctx, name, version.data)
	}
	return value, version, err
}

func (s *Store) keepAside(ctx context.Context, name string, data []byte) (key string, err error) {
	return kopsstore.Note{Notes: s.notes, Key: s.prefix + name}.KeepAside(ctx, data)
}

// writeIfMatch writes a document and returns its new ETag. It fails with [fs.ErrExist] if the document no longer has the given
// ETag.
func (s *Store) writeIfMatch(ctx context.Context, name string, data []byte, etag string) (string, error) {
	if len(data) >= kopsstore.MaxObject {
		return "", fmt.Errorf("%s is too large to be saved: it has %d bytes", s.path(name), len(data))
	}
	return s.notes.Put(ctx, s.prefix+name, append(data, '\n'), etag)
}
