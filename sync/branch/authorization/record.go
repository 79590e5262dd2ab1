package authorization

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/state"
)

// A Record says how far a service has judged its branch. It is zero at a first start, and for a service with another repository,
// branch or folder. The clusters then say what is authorized; see [Stored].
type Record struct {
	// Head is the last commit that was judged.
	Head string `json:"head"`
	// Entries are by cluster name, and [RulesKey]. A cluster keeps its entry while its manifests are invalid or gone. Otherwise two
	// pushes, one that breaks them and one that repairs them, would make any change.
	Entries map[string]Entry `json:"entries,omitempty"`
}

// An Entry names the last authorized version of a cluster or of the rules. It stands in for a cluster's [Stored] if that is lost.
type Entry struct {
	// Commit has that version, and later merges are judged from there.
	Commit string `json:"commit"`
	// Identity is the digest and path of the manifests, or the text of the rules. It is empty if there are none.
	Identity string `json:"identity,omitempty"`
	// Used has the last pull requests whose approvals have counted. After a revert, they do not count again.
	Used []int `json:"used,omitempty"`
	// HeldSince is zero unless the head has a version that is not authorized.
	HeldSince time.Time `json:"heldSince,omitzero"`

	// Region and ConfigBase say where the cluster's [Stored] is. A commit that names another store does not move them unless it passes.
	Region     string `json:"region,omitempty"`
	ConfigBase string `json:"configBase,omitempty"`
	// Serial is that of the [Stored] that this entry agrees with, or zero if there has been none.
	Serial int64 `json:"serial,omitempty"`
	// MayExist is set while the cluster has only been judged as a new one, and AWS has not confirmed that it is.
	MayExist bool `json:"mayExist,omitempty"`
}

// withVersion returns the entry for a version that is authorized at a commit.
func (e Entry) withVersion(version Version, commit string) Entry {
	e.Commit, e.Identity = commit, version.identity()
	e.Region, e.ConfigBase = version.Cluster.Region, version.Cluster.ConfigBase
	return e
}

// locate returns a cluster with no more than is needed to open its state store.
func (e Entry) locate(name string) desired.Cluster {
	return desired.Cluster{Name: name, Region: e.Region, ConfigBase: e.ConfigBase}
}

// maxUsed is how many pull requests are remembered as used.
const maxUsed = 200

// keepLast returns the end of a list that must not grow without a limit.
func keepLast[T any](list []T) []T { return list[max(0, len(list)-maxUsed):] }

// ConfirmationFile is the document in a cluster's folder of Quorate's state that has its [Confirmation].
const ConfirmationFile = "authorized.json"

// A Confirmation releases a hold. It is in the state store, which only the role that applies can write.
type Confirmation struct {
	ID string `json:"id"`
}

// Confirm saves the ID of a hold for the service to find.
func Confirm(ctx context.Context, store *state.Store, id string) error {
	if err := state.Put(ctx, store, ConfirmationFile, Confirmation{ID: id}); err != nil {
		return fmt.Errorf("save the confirmation for the service: %w", err)
	}
	return nil
}

// IsConfirmed reports whether [Confirm] has saved an ID.
func IsConfirmed(ctx context.Context, store *state.Store, id string) (bool, error) {
	saved, found, err := state.Get[Confirmation](ctx, store, ConfirmationFile)
	return found && saved.ID == id, err
}
