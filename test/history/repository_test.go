package history

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/test/framework/testprocess"
)

// A repository is the Git repository that the operators of all clusters share.
type repository struct {
	world *world
	// remote is the service's link to the repository in dir. It is missing while Git is down.
	dir, remote string
	worktree    *git.Worktree

	// draft is the policy that the next push commits, and pushed is that of the head.
	draft, pushed policy
	commitCount   int
}

func newRepository(w *world) *repository {
	r := &repository{
		world:  w,
		dir:    testprocess.MemoryDir(w.t),
		remote: filepath.Join(testprocess.MemoryDir(w.t), "clusters"),
	}

	created, err := git.PlainInitWithOptions(r.dir, &git.PlainInitOptions{InitOptions: git.InitOptions{DefaultBranch: plumbing.Main}})
	w.must(err)
	r.worktree, err = created.Worktree()
	w.must(err)
	w.must(os.Symlink(r.dir, r.remote))

	// A saved region was built from another copy of this repository, so all begin with the same commit.
	founder := &object.Signature{Name: "founder", Email: "founder@example.com", When: time.Unix(0, 0).UTC()}
	w.mustCall(r.worktree.Commit("Begin", &git.CommitOptions{Author: founder, AllowEmptyCommits: true}))
	return r
}

// push makes one commit of all drafts, unless they change nothing.
func (r *repository) push() {
	w := r.world
	hasChanges := r.draft != r.pushed
	for _, c := range w.clusters {
		if c.operator.hasDraft() {
			hasChanges = true
			r.stage(manifestPath(c.name), c.operator.draft.manifest(c.name))
		}
	}
	if !hasChanges {
		return
	}

	r.stage("quorate.yaml", r.draft.rules())
	r.pushed = r.draft
	r.commit()
}

// commit commits what is staged, which may be nothing.
func (r *repository) commit() {
	author := fmt.Sprint("author-", r.commitCount)
	hash, err := r.worktree.Commit(fmt.Sprint("Commit ", r.commitCount), &git.CommitOptions{
		Author:            &object.Signature{Name: author, Email: author + "@example.com", When: time.Now()},
		AllowEmptyCommits: true,
	})
	r.world.must(err)

	r.commitCount++
	for _, c := range r.world.clusters {
		c.operator.recordCommit(hash.String(), author, r.pushed)
	}
}

func (r *repository) stage(name, content string) {
	path := filepath.Join(r.dir, name)
	r.world.must(os.MkdirAll(filepath.Dir(path), 0o755))
	r.world.must(os.WriteFile(path, []byte(content), 0o644))
	r.world.mustCall(r.worktree.Add(name))
}
