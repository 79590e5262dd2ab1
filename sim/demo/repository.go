package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/go-git/go-git/v5"
	gitconfig "github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/quorate/quorate/desired"
)

// repository is a bare repository, like that of a Git host, and an author's clone of it.
type repository struct {
	origin, clone string
	work          *git.Repository
}

// newRepository creates the bare repository and the clone in dir. It does not need the git command.
func newRepository(dir string) (*repository, error) {
	r := &repository{origin: filepath.Join(dir, "origin.git"), clone: filepath.Join(dir, "clusters")}
	main := git.PlainInitOptions{Bare: true, InitOptions: git.InitOptions{DefaultBranch: plumbing.Main}}
	if _, err := git.PlainInitWithOptions(r.origin, &main); err != nil {
		return nil, fmt.Errorf("make the repository: %w", err)
	}
	main.Bare = false
	work, err := git.PlainInitWithOptions(r.clone, &main)
	if err != nil {
		return nil, fmt.Errorf("make the clone: %w", err)
	}
	r.work = work
	_, err = work.CreateRemote(&gitconfig.RemoteConfig{Name: "origin", URLs: []string{r.origin}})
	if err != nil {
		return nil, fmt.Errorf("make the clone: %w", err)
	}
	config, err := work.Config()
	if err != nil {
		return nil, fmt.Errorf("make the clone: %w", err)
	}
	config.User.Name, config.User.Email = "You", "you@example.com"
	config.Branches["main"] = &gitconfig.Branch{Name: "main", Remote: "origin", Merge: plumbing.NewBranchReferenceName("main")}
	return r, work.SetConfig(config)
}

// push writes the manifest, commits it and pushes the commit.
func (r *repository) push(content, message string) error {
	full := filepath.Join(r.clone, manifestPath)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		return fmt.Errorf("write %s: %w", manifestPath, err)
	}
	if err := os.WriteFile(full, []byte(content), 0o644); err != nil {
		return fmt.Errorf("write %s: %w", manifestPath, err)
	}
	tree, err := r.work.Worktree()
	if err != nil {
		return fmt.Errorf("commit %s: %w", manifestPath, err)
	}
	if _, err := tree.Add(manifestPath); err != nil {
		return fmt.Errorf("commit %s: %w", manifestPath, err)
	}
	author := &object.Signature{Name: "Demo", Email: "demo@example.com", When: time.Now()}
	if _, err := tree.Commit(message, &git.CommitOptions{Author: author}); err != nil {
		return fmt.Errorf("commit %s: %w", manifestPath, err)
	}
	if err := r.work.Push(&git.PushOptions{RemoteName: "origin"}); err != nil {
		return fmt.Errorf("push: %w", err)
	}
	return nil
}

// validateCommit returns the problems in the manifest at a commit. It returns none if the clone does not have the commit.
func (r *repository) validateCommit(hash string, schemaOf desired.SchemaFunc) []desired.Problem {
	commit, err := r.work.CommitObject(plumbing.NewHash(hash))
	if err != nil {
		return nil
	}
	file, err := commit.File(manifestPath)
	if err != nil {
		return nil
	}
	text, err := file.Contents()
	if err != nil {
		return nil
	}
	_, problems := desired.BuildChecked("", []desired.File{{Name: manifestPath, Data: []byte(text)}}, schemaOf, nil)
	return problems
}

var (
	documentEnd  = regexp.MustCompile(`(?m)^---[ \t]*$`)
	controlPlane = regexp.MustCompile(`(?m)^\s*role:\s*(Master|ControlPlane|control-plane)\s*$`)
	machineType  = regexp.MustCompile(`(?m)^([ \t]*machineType:[ \t]*)\S+[ \t]*$`)
)

// withControlPlaneType returns the manifest with another instance type in every control-plane instance group. It edits the text,
// as a user would.
func withControlPlaneType(manifest, instanceType string) string {
	documents := documentEnd.Split(manifest, -1)
	for i, d := range documents {
		if controlPlane.MatchString(d) {
			documents[i] = machineType.ReplaceAllString(d, "${1}"+instanceType)
		}
	}
	return strings.Join(documents, "---")
}
