// Package state answers: what must Quorate remember that neither Git nor AWS records?
//
// State is a few JSON documents in S3, in the folder .quorate beside the clusters of a kops state store. Every write is
// conditional on the ETag that was read.
//
//	.quorate/CLUSTER/NAME.json       shared by all processes: [Get], [Update], [Store.Pause]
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

	"github.com/quorate/quorate/internal/kopsstore"
)

const (
	// maxAttempts bounds the writes of one Update while other writers win the race.
	maxAttempts = 8
	// retryJitter times the number of the attempt is the longest delay before the next one.
	retryJitter = 25 * time.Millisecond
)

// A Store is a folder of JSON documents. It caches nothing and is safe for concurrent use. It can write only if the
// clients behind its notes can.
type Store struct {
	notes  kopsstore.Notes
	prefix string
}

// New makes no request. The prefix ends in "/"; for a cluster it is the cluster's name followed by "/".
func New(notes kopsstore.Notes, prefix string) *Store { return &Store{notes: notes, prefix: prefix} }

// Get decodes the document name, such as "settings.json", in one request. found is false if there is none. A document
// that cannot be read or decoded is an error, never a zero value.
func Get[T any](ctx context.Context, s *Store, name string) (value T, found bool, err error) {
	value, etag, err := read[T](ctx, s, name)
	return value, etag != "", err
}

// Update reads a document, applies change, and writes the result unless another writer came first; then it starts
// over, a bounded number of times. change gets the zero value if there is no document. It must be idempotent: a write
// whose response was lost is retried on top of itself. Nothing is written if change fails or leaves the value as it was.
func Update[T any](ctx context.Context, s *Store, name string, change func(*T) error) error {
	for attempt := 1; ; attempt++ {
		conflict, err := updateOnce(ctx, s, name, change)
		if !conflict {
			return err
		}
		if attempt == maxAttempts {
			return fmt.Errorf("%s%s was changed by another process %d times in a row; try again: %w", s.prefix, name, attempt, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rand.N(time.Duration(attempt) * retryJitter)):
		}
	}
}

// Put replaces a document that has one writer, and on which no decision depends. It takes one request.
func Put(ctx context.Context, s *Store, name string, value any) error {
	data, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	_, err = s.notes.Put(ctx, s.prefix+name, data, kopsstore.Whatever)
	return err
}

func updateOnce[T any](ctx context.Context, s *Store, name string, change func(*T) error) (conflict bool, err error) {
	value, etag, err := read[T](ctx, s, name)
	if err != nil {
		return false, err
	}
	before, err := json.MarshalIndent(&value, "", "  ")
	if err != nil {
		return false, err
	}
	if err := change(&value); err != nil {
		return false, err
	}
	after, err := json.MarshalIndent(&value, "", "  ")
	if err != nil || bytes.Equal(before, after) {
		return false, err
	}
	_, err = s.write(ctx, name, after, etag)
	return errors.Is(err, fs.ErrExist), err
}

// read returns an empty ETag if there is no such document.
func read[T any](ctx context.Context, s *Store, name string) (value T, etag string, err error) {
	data, etag, err := s.notes.Get(ctx, s.prefix+name)
	if errors.Is(err, fs.ErrNotExist) {
		return value, "", nil
	}
	if err != nil {
		return value, "", err
	}
	if err := json.Unmarshal(data, &value); err != nil {
		var zero T
		return zero, "", fmt.Errorf(".quorate/%s%s in the state store is damaged; restore an earlier version of the object, or delete it: %w", s.prefix, name, err)
	}
	return value, etag, nil
}

// write fails with [fs.ErrExist] if the document no longer has the ETag.
func (s *Store) write(ctx context.Context, name string, data []byte, etag string) (string, error) {
	if len(data) >= kopsstore.MaxObject {
		return "", fmt.Errorf(".quorate/%s%s was not written: %d bytes are more than could be read again", s.prefix, name, len(data))
	}
	return s.notes.Put(ctx, s.prefix+name, append(data, '\n'), etag)
}
