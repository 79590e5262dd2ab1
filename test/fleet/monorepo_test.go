//go:build integration

package fleet

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A repositorySize describes a generated repository, in which other teams keep their files beside one cluster.
type repositorySize struct {
	commits, pullRefs, files int
	// binaryBytes is the size of all versions of the files that do not compress.
	binaryBytes int
}

const (
	monorepoManifest = "clusters/a/cluster.yaml"
	monorepoRules    = "apiVersion: quorate.dev/v1\nkind: Rules\nenvironments:\n- {name: prod, paths: [clusters/**]}\n"
)

// A monorepo is a bare repository that is written with git fast-import.
type monorepo struct {
	t      testing.TB
	dir    string
	random *rand.ChaCha8
	date   time.Time
}

func generateMonorepo(t testing.TB, size repositorySize, manifest string) *monorepo {
	r := &monorepo{
		t:      t,
		dir:    filepath.Join(t.TempDir(), "clusters.git"),
		random: rand.NewChaCha8([32]byte{}),
		date:   time.Now().AddDate(-1, 0, 0),
	}
	check(t, os.Mkdir(r.dir, 0o700))
	r.git("init", "--bare", "--initial-branch=main")
	r.git("config", "http.receivepack", "true")
	r.git("config", "core.compression", "1")
	r.git("config", "core.bigFileThreshold", "100k") // saves the search for deltas of random data
	r.fastImport(func(w io.Writer) { r.writeHistory(w, size, manifest) })

	// This is how a Git host keeps a repository: one pack with chains of deltas, a bitmap, and packed refs.
	r.git("repack", "-adfb")
	r.git("pack-refs", "--all")
	return r
}

// writeHistory writes commits that each edit a line in two text files. Every 25th also replaces a binary file.
func (r *monorepo) writeHistory(w io.Writer, size repositorySize, manifest string) {
	const linesPerFile, commitsPerBinary, binaries = 100, 25, 100
	random := rand.New(r.random)
	line := func() string { return fmt.Sprintf("setting%d: the value is %x\n", random.IntN(100), random.Uint32()) }
	name := func(n int) string {
		return fmt.Sprintf("teams/%d/app-%d/file-%d.%s", n/500, n/20, n, []string{"yaml", "go"}[n%2])
	}

	texts := make([][]string, size.files)
	files := map[string]string{monorepoManifest: manifest, "quorate.yaml": monorepoRules}
	for n := range texts {
		for range linesPerFile {
			texts[n] = append(texts[n], line())
		}
		files[name(n)] = strings.Join(texts[n], "")
	}

	for commit := range size.commits {
		for range 2 {
			n := random.IntN(1 + random.IntN(size.files)) // some files change more often than others
			texts[n][random.IntN(linesPerFile)] = line()
			files[name(n)] = strings.Join(texts[n], "")
		}
		if commit%commitsPerBinary == 0 {
			data := make([]byte, size.binaryBytes/size.commits*commitsPerBinary)
			r.random.Read(data)
			files[fmt.Sprintf("assets/%d.png", random.IntN(binaries))] = string(data)
		}
		r.writeCommit(w, "refs/heads/main", "", files)
		clear(files)

		if every := size.commits / size.pullRefs; commit%every == 0 {
			r.writeCommit(w, fmt.Sprintf("refs/pull/%d/head", 1+commit/every), "refs/heads/main", map[string]string{"README.md": line()})
		}
	}
}

// writeCommit writes one commit command. See https://git-scm.com/docs/git-fast-import#_commit
func (r *monorepo) writeCommit(w io.Writer, ref, parent string, files map[string]string) {
	r.date = r.date.Add(time.Minute)
	fmt.Fprintf(w, "commit %s\ncommitter Ada <ada@example.com> %d +0000\ndata 7\nChange\n", ref, r.date.Unix())
	if parent != "" {
		fmt.Fprintf(w, "from %s\n", parent)
	}
	for name, data := range files {
		fmt.Fprintf(w, "M 644 inline %s\ndata %d\n%s\n", name, len(data), data)
	}
}

// push points ref at a new commit on top of parent, and returns the commit.
func (r *monorepo) push(ref, parent, file, text string) string {
	r.fastImport(func(w io.Writer) { r.writeCommit(w, ref, parent, map[string]string{file: text}) })
	return r.git("rev-parse", ref)
}

func (r *monorepo) fastImport(write func(io.Writer)) {
	cmd := r.command("fast-import", "--quiet")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	check(r.t, err)
	check(r.t, cmd.Start())

	buffered := bufio.NewWriter(stdin)
	write(buffered)
	check(r.t, buffered.Flush())
	check(r.t, stdin.Close())
	check(r.t, cmd.Wait())
}

func (r *monorepo) git(args ...string) string {
	output, err := r.command(args...).CombinedOutput()
	if err != nil {
		r.t.Fatalf("git %v: %v\n%s", args, err, output)
	}
	return strings.TrimSpace(string(output))
}

func (r *monorepo) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), "git", args...)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_SYSTEM=/dev/null")
	return cmd
}
