package authorization

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/sync/state"
)

// StoredFile is the document in a cluster's folder of Quorate's state that has its [Stored].
const StoredFile = "baseline.json"

// Stored is what is authorized for one cluster: its manifests, their place and their rules. It has the text of each, because a force
// push can drop any commit. A service stores one for each cluster that has rules, and a command once they ask for approvals.
type Stored struct {
	// Serial grows with each write, and is never zero. It follows the clock, so it also grows across a loss of the document.
	Serial int64 `json:"serial"`

	// Commit has the manifests, unless a command has applied local edits. Later merges are judged from there.
	Commit string `json:"commit,omitempty"`
	// File is the path of the Cluster document in the repository, which selects the environment.
	File      string           `json:"file"`
	Manifests []storedManifest `json:"manifests"`
	// StateStore is that of manifests without a configBase.
	StateStore string `json:"stateStore"`
	// Sizes are those of the workers. They exceed those in Manifests if workers were added during a hold.
	Sizes map[string]desired.Size `json:"sizes,omitempty"`
	// Identity is that of the version, which is known even if a later release no longer accepts the manifests.
	Identity string `json:"identity"`

	// Rules is the text of quorate.yaml as of RulesCommit. It is empty once the file's removal is authorized.
	Rules       string `json:"rules"`
	RulesCommit string `json:"rulesCommit,omitempty"`

	// Used has the heads of the last pull requests whose approvals have counted. Their numbers mean nothing in another repository.
	Used []string `json:"used,omitempty"`
	// Approved has the merges that had their approvals, and wait behind one that had not. A reviewer who leaves does not undo them.
	Approved []approvedMerge `json:"approved,omitempty"`
}

type storedManifest struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// An approvedMerge is a difference, the commit at which it ends, and the pull request in which it had its approvals.
type approvedMerge struct {
	Commit string `json:"commit"`
	Digest string `json:"digest"`
	Number int    `json:"number"`
	Head   string `json:"head"`
}

// withVersion returns the document for a version that is authorized at a commit.
func (s Stored) withVersion(version Version, commit string) Stored {
	cluster := version.Cluster
	s.Commit, s.File, s.Identity = commit, cluster.File, version.identity()
	s.StateStore, s.Sizes = cluster.StateStore(), cluster.WorkerSizes()

	s.Manifests = nil
	for _, file := range version.Files {
		s.Manifests = append(s.Manifests, storedManifest{Name: file.Name, Text: string(file.Data)})
	}
	return s
}

// readVersionAt decodes the manifests. If this release does not accept them, the version is unknown.
func (s Stored) readVersionAt(name string) versionAt {
	var files []desired.File
	for _, manifest := range s.Manifests {
		files = append(files, desired.File{Name: manifest.Name, Data: []byte(manifest.Text)})
	}

	clusters, _ := desired.BuildChecked(s.StateStore, files, nil, nil)
	i := slices.IndexFunc(clusters, func(cluster desired.Cluster) bool { return cluster.Name == name })
	if i < 0 {
		return versionAt{commit: s.Commit, isUnknown: true}
	}

	cluster := clusters[i].WithAtLeast(s.Sizes)
	cluster.File = s.File
	return versionAt{Version: Version{Cluster: cluster, Files: files}, commit: s.Commit}
}

// says reports whether two documents authorize the same.
func (s Stored) says(other Stored) bool {
	return s.Identity == other.Identity && s.Rules == other.Rules && slices.Equal(s.Used, other.Used) && slices.Equal(s.Approved, other.Approved)
}

// Load returns what is authorized for a cluster. It is zero if the document is missing or damaged. That allows nothing: a cluster that
// exists then needs every approval for a change.
func Load(ctx context.Context, store *state.Store) (Stored, error) {
	stored, _, err := state.Get[Stored](ctx, store, StoredFile)
	if err != nil && !format.IsDamaged(err) {
		return Stored{}, fmt.Errorf("read what is authorized: %w", err)
	}
	return stored, nil
}

var errChanged = errors.New("other manifests or rules have been authorized meanwhile")

// Save stores what is authorized, with a new serial. It fails if a document that is newer than next.Serial says otherwise.
func Save(ctx context.Context, store *state.Store, next Stored) error {
	seen := next.Serial
	next.Serial = nextSerial(seen)
	return overwrite(ctx, store, next, seen)
}

func nextSerial(seen int64) int64 { return max(seen+1, time.Now().UnixMilli()) }

func overwrite(ctx context.Context, store *state.Store, next Stored, seen int64) error {
	err := state.UpdateOrReplace(ctx, store, StoredFile, func(stored *Stored) error {
		switch {
		case stored.Serial <= seen:
			*stored = next
		case stored.Identity != next.Identity || stored.Rules != next.Rules:
			return errChanged
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("save what is authorized: %w", err)
	}
	return nil
}
