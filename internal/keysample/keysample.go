// Package keysample answers: does a restored etcd have the data of its backup?
//
// Kubernetes rewrites and deletes most keys as soon as it runs, so only some are compared: namespaces, and keys that are not
// Kubernetes's. A [Sample] has hashes of them, and no name or value.
package keysample

import (
	"bytes"
	"crypto/sha256"
	"fmt"
)

// A Range has the keys from From up to, and without, To.
type Range struct{ From, To string }

// Ranges have the keys that are compared. "0" is the character after "/".
var Ranges = []Range{
	{"\x00", "/registry/"},
	{"/registry/namespaces/", "/registry/namespaces0"},
	{"/registry0", "\xff"},
}

// maxKeys keeps a sample below 5 kB.
const maxKeys = 100

// A Key is one of etcd's. Version is 1 until it is written again.
type Key struct {
	Name, Value []byte
	Version     int64
	// Leased keys are gone soon.
	Leased bool
}

// A Sample maps the hash of a key's name to that of its value.
type Sample map[string]string

// New picks keys evenly from those that a backup has in [Ranges].
func New(keys []Key) Sample {
	sample := Sample{}
	step := 1 + len(keys)/maxKeys
	for i := 0; i < len(keys); i += step {
		key := keys[i]
		isBeingDeleted := bytes.Contains(key.Value, []byte("Terminating")) // the phase of a namespace
		if !key.Leased && !isBeingDeleted {
			sample[hash(key.Name)] = hash(key.Value)
		}
	}
	return sample
}

// Mismatches counts the sampled keys that are not among found, or have another value although they were not written again.
func (s Sample) Mismatches(found []Key) int {
	matches := 0
	for _, key := range found {
		if value, sampled := s[hash(key.Name)]; sampled && (key.Version > 1 || value == hash(key.Value)) {
			matches++
		}
	}
	return len(s) - matches
}

func hash(data []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(data)) }
