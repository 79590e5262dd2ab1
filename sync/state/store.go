// Package state stores what Quorate must remember and neither Git nor AWS records.
//
// State is a few JSON documents in S3, in the folder .quorate next to the clusters of a kops state store. Every write is
// conditional on the ETag that was read. A document of a newer release is neither decoded nor overwritten; see [format.IsTooNew].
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
}

// New returns the Store for a folder, without making a request. prefix must end in "/". For a cluster it is the cluster's name
// followed by "/".
func New(notes kopsstore.Notes, prefix string) *Store { return &Store{notes: notes, prefix: prefix} }

// Get reads and decodes the named document, such as "settings.json", in one request. found is false if it does not exist. A
// document that cannot be read or decoded is an error, never a zero value.
func Get[T any](ctx context.Context, s *Store, name string) (value T, found bool, err error) {
	value, etag, err := readDocument[T](ctx, s, name)
	return value, etag != "", err
}

// Update reads a document, applies change, and writes the result. If another writer came first, it starts over, a bounded number
// of times. Nothing is written if change fails or leaves the value as it was.
//
// change gets the zero value if there is no document. It must be idempotent, because it is applied again to its own result if the
// response to a write was lost.
func Update[T any](ctx context.Context, s *Store, name string, change func(*T) error) error {
	for attempt := 1; ; attempt++ {
		conflict, err := updateOnce(ctx, s, name, change)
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

// Put replaces a document, even a damaged one, unless a newer release wrote it. It takes two requests. The error wraps
// [fs.ErrExist] if another writer came between them.
func Put(ctx context.Context, s *Store, name string, value any) error {
	data, err := format.MarshalIndent(value)
	if err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}

	old, etag, err := s.notes.Get(ctx, s.prefix+name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := format.Unmarshal(s.path(name), old, &struct{}{}); format.IsTooNew(err) {
		return err
	}

	_, err = s.writeIfMatch(ctx, name, data, etag)
	return err
}

// path returns the name of a document for a message.
func (s *Store) path(name string) string { return ".quorate/" + s.prefix + name }

// updateOnce is one attempt of [Update]. conflict is true if another writer came first.
func updateOnce[T any](ctx context.Context, s *Store, name string, change func(*T) error) (conflict bool, err error) {
	value, etag, err := readDocument[T](ctx, s, name)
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
	if bytes.Equal(before, after) {
		return false, nil
	}

	data, err := format.MarshalIndent(json.RawMessage(after))
	if err != nil {
		return false, fmt.Errorf("encode %s: %w", name, err)
	}
	_, err = s.writeIfMatch(ctx, name, data, etag)
	return errors.Is(err, fs.ErrExist), err
}

// readDocument returns a decoded document and its ETag. The ETag is empty if the document does not exist.
func readDocument[T any](ctx context.Context, s *Store, name string) (value T, etag string, err error) {
	var zero T
	data, etag, err := s.notes.Get(ctx, s.prefix+name)
	if errors.Is(err, fs.ErrNotExist) {
		return zero, "", nil
	}
	if err != nil {
		return zero, "", err
	}

	err = format.Unmarshal(s.path(name), data, &value)
	if format.IsTooNew(err) {
		return zero, "", err
	}
	if err != nil {
		return zero, "", fmt.Errorf("%s in the state store is damaged; restore an earlier version of the object, or delete it: %w",
			s.path(name), err)
	}
	return value, etag, nil
}

// writeIfMatch writes a document and returns its new ETag. It fails with [fs.ErrExist] if the document no longer has the given
// ETag.
func (s *Store) writeIfMatch(ctx context.Context, name string, data []byte, etag string) (string, error) {
	if len(data) >= kopsstore.MaxObject {
		return "", fmt.Errorf("%s is too large to be saved: it has %d bytes", s.path(name), len(data))
	}
	return s.notes.Put(ctx, s.prefix+name, append(data, '\n'), etag)
}
