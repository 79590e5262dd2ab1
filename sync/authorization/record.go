package authorization

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/sync/state"
)

// A Record says how far the branch is authorised. The service stores it. It is zero at a first start, and after an upgrade from a
// release that had none.
type Record struct {
	// Head is the last commit that was judged.
	Head string `json:"head"`
	// Entries are by cluster name, and [RulesKey]. A cluster keeps its entry while its manifests are invalid or gone. Otherwise two
	// pushes, one that breaks them and one that repairs them, would make any change.
	Entries map[string]Entry `json:"entries,omitempty"`
}

// An Entry is the last authorised version of a cluster or of the rules.
type Entry struct {
	// Commit has that version, and later merges are judged from there.
	Commit string `json:"commit"`
	// Identity is the digest and path of the manifests, or the text of the rules. It is empty if there are none. It outlasts a force
	// push that drops Commit.
	Identity string `json:"identity,omitempty"`
	// Used has the last pull requests whose approvals have counted. After a revert, they do not count again.
	Used []int `json:"used,omitempty"`
	// HeldSince is zero unless the head has a version that is not authorised.
	HeldSince time.Time `json:"heldSince,omitzero"`
}

// maxUsed is how many pull requests an entry remembers.
const maxUsed = 200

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
