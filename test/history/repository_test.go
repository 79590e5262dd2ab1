package history

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// A repository is the Git repository that the operators of all clusters share.
type repository struct {
	*rig.Repository
	world *world
	// remote is the service's link to the repository. It is missing while Git is down.
	remote string

	// draft is the policy that the next push commits, and pushed is that of the head.
	draft, pushed policy
	commitCount   int
}

func newRepository(w *world) *repository {
	r := &repository{
		Repository: rig.NewRepository(w.t, testprocess.MemoryDir(w.t)),
		world:      w,
		remote:     filepath.Join(testprocess.MemoryDir(w.t), "clusters"),
	}
	w.must(os.Symlink(r.Dir, r.remote))

	// A saved region was built from another copy of this repository, so all begin with the same commit.
	r.Commit("founder", "Begin", time.Unix(0, 0).UTC())
	return r
}

// push makes one commit of all drafts, unless they change nothing.
func (r *repository) push() {
	w := r.world
	hasChanges := r.draft != r.pushed
	for _, c := range w.clusters {
		if c.operator.hasDraft() {
			hasChanges = true
			r.Files[manifestPath(c.name)] = c.operator.draft.manifest(c.name)
		}
	}
	if !hasChanges {
		return
	}

	r.Files["quorate.yaml"] = r.draft.rules()
	r.pushed = r.draft
	r.commit()
}

// commit commits the files, even if none has changed.
func (r *repository) commit() {
	author := fmt.Sprint("author-", r.commitCount)
	hash := r.Commit(author, fmt.Sprint("Commit ", r.commitCount), time.Now())

	r.commitCount++
	for _, c := range r.world.clusters {
		c.operator.recordCommit(hash, author, r.pushed)
	}
}
