// Package audittest generates long audit logs for benchmarks.
package audittest

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/test/framework/statetest"
)

// CommitHeader begins a commit in the input of git fast-import. Its argument is the ref.
const CommitHeader = "commit %s\ncommitter Eve <eve@example.com> 1700000000 +0000\ndata 0\n"

// Git runs git in a repository, without the user's configuration, and returns its output.
func Git(t testing.TB, dir, input string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "git", append([]string{"-C", dir}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_SYSTEM="+os.DevNull)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("git %s: %v", args, err)
	}
	return strings.TrimSpace(string(out))
}

// WriteLog gives the repository in dir notes with one commit for each record. The clusters take turns, and all records are about the
// head of main.
func WriteLog(t testing.TB, dir string, clusters []string, records int) {
	t.Helper()
	commit := Git(t, dir, "", "rev-parse", "main")

	tree := &importedTree{files: map[string][]byte{}, newest: map[string]string{}}
	log := audit.Open(audit.Config{
		State:  statetest.Document(t, filepath.Join(t.TempDir(), "audit.json")),
		Outbox: outbox.New(),
		Write: func(_ context.Context, change func(audit.Tree) error) error {
			fmt.Fprintf(&tree.stream, CommitHeader, audit.Ref)
			return change(tree)
		},
	})
	for i := range records {
		at := time.Date(2026, 3, 1, 0, i, 0, 0, time.UTC)
		err := log.Record(t.Context(), audit.Record{
			Cluster:  clusters[i%len(clusters)],
			Commit:   commit,
			Identity: &audit.Identity{},
			Result:   audit.Changed,
			Began:    at,
			Ended:    at,
			Steps:    []audit.Step{{Ref: "autoscaling-group/nodes", Effect: "update", State: "done"}},
		})
		if err == nil {
			err = log.Flush(t.Context()) // with many clusters, Record leaves the push to the outbox
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	Git(t, dir, tree.stream.String(), "fast-import", "--quiet")
}

// An importedTree is an [audit.Tree] that writes the input of git fast-import. To be fast, it shows only the newest entry of a folder.
type importedTree struct {
	stream strings.Builder
	files  map[string][]byte
	newest map[string]string
}

func (t *importedTree) Names(dir string) ([]string, error) { return strings.Fields(t.newest[dir]), nil }

func (t *importedTree) Read(name string) ([]byte, error) {
	if t.files[name] == nil || strings.HasPrefix(name, audit.Root+"/records/") && t.newest[path.Dir(name)] != path.Base(name) {
		return nil, fs.ErrNotExist
	}
	return t.files[name], nil
}

func (t *importedTree) Put(name string, data []byte) error {
	fmt.Fprintf(&t.stream, "M 100644 inline %s\ndata %d\n%s\n", name, len(data), data)
	t.files[name] = data
	for ; name != "."; name = path.Dir(name) {
		t.newest[path.Dir(name)] = path.Base(name)
	}
	return nil
}

func (t *importedTree) EditNote(commit string, edit func(string) string) error {
	return t.Put(commit, []byte(edit(string(t.files[commit]))))
}
