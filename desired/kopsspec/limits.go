package kopsspec

// Limits on one file. Anyone who can push to the repository can write a manifest, so a hostile one must cost a bounded amount
// of time and memory. The largest manifests in kops's own test suite have about 60 kB, 20 documents and a nesting depth of 12.
const (
	MaxBytes     = 1 << 20
	MaxDepth     = 64
	MaxDocuments = 500
	MaxValues    = 100_000 // values of one document, counted after aliases are expanded

	maxExpandedBytes     = 2 * MaxBytes // text of one document, counted in the same way
	maxExpansionProblems = 100          // invalid keys and scalars, after which a document is not read further
)
