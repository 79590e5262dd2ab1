// Package layout finds the files that form each cluster, in a commit or in folders on disk. [Unit] has the rules.
//
// Start with [Lister.List] for a commit, and [ListLocal] for folders. Both run the same walk (walk.go) and group its findings
// (units.go), so the service and the CLI see the same manifests. The package decodes no manifest.
//
// Files are classified before they are counted, and the result is cached by hash, so a Git bomb costs no more than its objects.
package layout
