package gitrepo

import (
	"cmp"
	"math"
)

// Limits bound what one fetch, or one scan of a commit for manifests, may read. Any user who can push can push a Git bomb: a
// few kilobytes of trees that refer to each other can expand to billions of paths.
type Limits struct {
	FileBytes  int64 // of one manifest file; 1 MiB if zero
	TotalBytes int64 // of all manifest files together; 64 MiB if zero
	Entries    int   // in the folders that lead to manifests; 250,000 if zero
	Depth      int   // folders below the path; 32 if zero

	PackBytes     int64 // of one fetch, as it is sent; unlimited if zero
	UnpackedBytes int64 // of all objects of one fetch; unlimited if zero
	// ObjectBytes bounds an object that must be loaded into memory: a commit, a tree, a delta or its base. If zero it is 512 MiB,
	// Git's core.bigFileThreshold, above which a file is not stored as a delta.
	ObjectBytes int64
	Objects     int64 // of one fetch, each of which takes memory; 5,000,000 if zero
}

func (l Limits) withDefaults() Limits {
	return Limits{
		FileBytes:  cmp.Or(l.FileBytes, 1<<20),
		TotalBytes: cmp.Or(l.TotalBytes, 64<<20),
		Entries:    cmp.Or(l.Entries, 250_000),
		Depth:      cmp.Or(l.Depth, 32),

		PackBytes:     cmp.Or(l.PackBytes, math.MaxInt64),
		UnpackedBytes: cmp.Or(l.UnpackedBytes, math.MaxInt64),
		ObjectBytes:   cmp.Or(l.ObjectBytes, 512<<20),
		Objects:       cmp.Or(l.Objects, 5_000_000),
	}
}

// usage counts entries and bytes, for comparison with the [Limits].
type usage struct {
	entries int
	bytes   int64
}

func (u usage) plus(other usage) usage {
	return usage{entries: u.entries + other.entries, bytes: u.bytes + other.bytes}
}

func (u usage) minus(other usage) usage {
	return usage{entries: u.entries - other.entries, bytes: u.bytes - other.bytes}
}

// isWithin reports whether the usage is at most factor times the limits.
func (u usage) isWithin(limits Limits, factor int) bool {
	return u.entries <= factor*limits.Entries && u.bytes <= int64(factor)*limits.TotalBytes
}
