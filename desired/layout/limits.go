package layout

import "github.com/quorate/quorate/desired/kopsspec"

// limits bound what one scan for manifests may read. Any user who can push can push a Git bomb: a few kilobytes of trees that
// refer to each other can expand to billions of paths.
type limits struct {
	fileBytes  int64 // of one manifest file
	totalBytes int64 // of all manifest files together
	entries    int   // in the folders that lead to manifests
	depth      int   // folders below the path
}

var defaultLimits = limits{fileBytes: kopsspec.MaxBytes, totalBytes: 64 << 20, entries: 250_000, depth: 32}

// usage counts entries and bytes, for comparison with the [limits].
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
func (u usage) isWithin(limits limits, factor int) bool {
	return u.entries <= factor*limits.entries && u.bytes <= int64(factor)*limits.totalBytes
}
