// Package keysample checks that a restored etcd has the data of its backup, by comparing a sample of keys.
//
// Kubernetes rewrites and deletes most keys as soon as it runs, so only namespaces and keys outside /registry/ are compared. A
// [Sample] contains only hashes, never names or values.
package keysample

import (
	"bytes"
	"crypto/sha256"
	"fmt"
)

// A Range is a range of etcd keys. From is inclusive and To is exclusive.
type Range struct{ From, To string }

// Ranges cover the keys that are compared. "0" is the character after "/".
var Ranges = []Range{
	{From: "\x00", To: "/registry/"},
	{From: "/registry/namespaces/", To: "/registry/namespaces0"},
	{From: "/registry0", To: "\xff"},
}

// maxKeys keeps a sample below 5 kB.
const maxKeys = 100

// A Key is an etcd key with its value. Version is 1 until the key is written again.
type Key struct {
	Name, Value []byte
	Version     int64
	// Leased is set for a key with an etcd lease, which expires soon.
	Leased bool
}

// A Sample maps the hash of a key's name to that of its value.
type Sample map[string]string

// New returns an evenly spaced sample of the keys, which should be a backup's keys in [Ranges]. It skips leased keys and
// terminating namespaces.
func New(keys []Key) Sample {
	sample := Sample{}
	step := 1 + len(keys)/maxKeys
	for i := 0; i < len(keys); i += step {
		key := keys[i]
		isBeingDeleted := bytes.Contains(key.Value, []byte("Terminating")) // the phase of a namespace
		if !key.Leased && !isBeingDeleted {
			sample[shortHash(key.Name)] = shortHash(key.Value)
		}
	}
	return sample
}

// Mismatches counts the sampled keys that are missing from found, or have a different value although they were not rewritten.
func (s Sample) Mismatches(found []Key) int {
	matches := 0
	for _, key := range found {
		valueHash, isSampled := s[shortHash(key.Name)]
		if !isSampled {
			continue
		}

		wasRewritten := key.Version > 1
		if wasRewritten || valueHash == shortHash(key.Value) {
			matches++
		}
	}
	return len(s) - matches
}

func shortHash(data []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(data)) }
