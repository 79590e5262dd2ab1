package gitrepo

import (
	"cmp"
	"math"
)

// Limits bound what one fetch or one trial merge may read, because any user who can push can push a Git bomb.
type Limits struct {
	FileBytes  int64 // of one file that is merged, or that [Repo.File] reads; 1 MiB if zero
	TotalBytes int64 // of all files of one merge; 64 MiB if zero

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

		PackBytes:     cmp.Or(l.PackBytes, math.MaxInt64),
		UnpackedBytes: cmp.Or(l.UnpackedBytes, math.MaxInt64),
		ObjectBytes:   cmp.Or(l.ObjectBytes, 512<<20),
		Objects:       cmp.Or(l.Objects, 5_000_000),
	}
}
