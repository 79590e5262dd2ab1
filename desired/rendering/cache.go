package rendering

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// cacheFormat is part of every cache key. Increment it when the responses that kops gets from Quorate's fake AWS or the format of
// an entry change.
const cacheFormat = 2

// maxCacheBytes bounds the directory of kops's output. It is enough for several renderings of each of 100 clusters.
const maxCacheBytes = 512 << 20

// hashOf returns the hexadecimal SHA-256 of the values as JSON, together with cacheFormat.
func hashOf(values ...any) string {
	sum := sha256.New()
	if err := json.NewEncoder(sum).Encode(append(values, cacheFormat)); err != nil {
		panic("a cache key is plain data: " + err.Error())
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// entryKey returns the cache key of an entry of the cluster with this configBase. A pull request can name any state store, so what
// was read from one must never answer for a cluster in another.
//
// Entries with 32 digits for the cluster may be copies of an object in S3, and must not be read.
func entryKey(configBase, name string) string { return hashOf(configBase) + "-" + name + ".json" }

// loadOrRun returns the cached output of kops for a key, or runs kops and caches the output. If isCurrent is not nil, it decides
// whether a cached output is still valid.
func loadOrRun[T interface{ problems() []Problem }](
	j *job,
	command string,
	key any,
	isCurrent func(T) bool,
	run func() (T, error),
) (T, error) {
	entry := entryKey(j.documents.configBase, command+"-"+hashOf(j.kops.Digest, key))

	load := func() (T, bool) {
		var output, zero T
		if !j.cache.Load(entry, &output) {
			return zero, false
		}
		if isCurrent != nil && !isCurrent(output) {
			return zero, false
		}
		return output, true
	}
	if output, found := load(); found {
		return output, nil
	}

	// Another caller may run kops while this one waits for the lock, so look again afterwards.
	unlock := j.cache.Lock(entry)
	defer unlock()
	if output, found := load(); found {
		return output, nil
	}

	output, err := run()
	if err != nil {
		var zero T
		return zero, err
	}

	// Do not cache a problem that names no field. It may be caused by this host, for example by a lack of memory.
	mayBeTemporary := slices.ContainsFunc(output.problems(), func(p Problem) bool { return p.Path == "" })
	if !mayBeTemporary {
		j.cache.Store(entry, output)
	}
	return output, nil
}
