//go:build integration && linux

package main

import (
	"bytes"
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

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sync/audit"
	"github.com/quorate/quorate/test/framework/statetest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// BenchmarkOfflineCommands reports the CPU time of the commands that need no cluster, for the built program and for kops.
func BenchmarkOfflineCommands(b *testing.B) {
	program := filepath.Join(testprocess.Quorate(b), "quorate")
	testprocess.Kops(b)

	// The program remembers kops's checksum and its fields, which it needs once for each release of kops.
	cache := b.TempDir()
	runTimed(b, program, cache, exitOK, "validate", writeClusters(b, "first", 1, ""))

	measure := func(b *testing.B, name string, wantExit int, args ...string) {
		b.Run(name, func(b *testing.B) {
			var own, kops time.Duration
			for b.Loop() {
				if name == "validate-changed" {
					check(b, os.RemoveAll(filepath.Join(cache, "quorate", "kops")))
				}
				inProgram, inKops := runTimed(b, program, cache, wantExit, args...)
				own, kops = own+inProgram, kops+inKops
			}
			b.ReportMetric(own.Seconds()/float64(b.N), "own-cpu-s/op")
			b.ReportMetric(kops.Seconds()/float64(b.N), "kops-cpu-s/op")
		})
	}

	for _, count := range []int{3, 30} {
		b.Run(fmt.Sprint("clusters=", count), func(b *testing.B) {
			dir := writeClusters(b, "cluster", count, "")
			measure(b, "validate-changed", exitOK, "validate", dir)
			measure(b, "validate-unchanged", exitOK, "validate", dir)
			measure(b, "render", exitOK, "render", dir)
			measure(b, "render-resources", exitOK, "render", "cluster0.example.com", dir, "--resources")
		})
	}

	b.Run("unknown-fields=6000", func(b *testing.B) {
		var fields strings.Builder
		for i := range 6000 {
			fmt.Fprintf(&fields, "  unknown%d: 1\n", i)
		}
		measure(b, "validate-changed", exitFailure, "validate", writeClusters(b, "unknown", 1, fields.String()))
	})

	for _, records := range []int{100, 10_000} {
		for _, clusters := range []int{3, 30} {
			b.Run(fmt.Sprintf("records=%d,clusters=%d", records, clusters), func(b *testing.B) {
				dir := writeAuditLog(b, clusters, records)
				measure(b, "history", exitOK, "history", "--repo", dir)
				measure(b, "history-verify", exitOK, "history", "--repo", dir, "--verify")
			})
		}
	}
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// runTimed runs the program, and returns its own CPU time and that of its child processes.
func runTimed(b *testing.B, program, cache string, wantExit int, args ...string) (own, children time.Duration) {
	b.Helper()
	var output bytes.Buffer
	cmd := exec.CommandContext(b.Context(), program, args...)
	cmd.Env = []string{"XDG_CACHE_HOME=" + cache}
	cmd.Stdout, cmd.Stderr = &output, &output
	check(b, cmd.Start())

	// Once a process is reaped, the kernel has only the sum of the two.
	var err error = unix.EINTR
	for err == unix.EINTR { //nolint:errorlint // a system call's error is not wrapped
		err = unix.Waitid(unix.P_PID, cmd.Process.Pid, &unix.Siginfo{}, unix.WEXITED|unix.WNOWAIT, nil)
	}
	check(b, err)
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
	check(b, err)

	const tick = 10 * time.Millisecond
	var user, system time.Duration
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[15:17], " "), &user, &system) // cutime and cstime
	check(b, err)
	children = (user + system) * tick

	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != wantExit {
		b.Fatalf("quorate %s: %v, want the exit code %d\n%.2000s", args, err, wantExit, &output)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime() - children, children
}

// writeClusters returns a folder with copies of the HA example, which have more fields in the Cluster's spec.
func writeClusters(b *testing.B, prefix string, count int, fields string) string {
	b.Helper()
	dir := b.TempDir()
	for i := range count {
		name := fmt.Sprintf("%s%d.example.com", prefix, i)
		manifest := strings.Replace(strings.ReplaceAll(string(examples.HA), "ha.example.com", name), "\nspec:\n", "\nspec:\n"+fields, 1)
		check(b, os.Mkdir(filepath.Join(dir, name), 0o700))
		check(b, os.WriteFile(filepath.Join(dir, name, "cluster.yaml"), []byte(manifest), 0o600))
	}
	return dir
}

// writeAuditLog returns a packed repository whose notes have one commit for each record. All records are about one commit.
func writeAuditLog(b *testing.B, clusters, records int) string {
	b.Helper()
	dir := b.TempDir()
	git := func(input string, args ...string) string {
		cmd := exec.CommandContext(b.Context(), "git", append([]string{"-C", dir}, args...)...)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_SYSTEM="+os.DevNull)
		cmd.Stdin = strings.NewReader(input)
		out, err := cmd.Output()
		check(b, err)
		return strings.TrimSpace(string(out))
	}

	const header = "commit %s\ncommitter Eve <eve@example.com> 1700000000 +0000\ndata 0\n"
	git("", "init", "--quiet", "--bare", "--initial-branch=main")
	git(fmt.Sprintf(header, "refs/heads/main"), "fast-import", "--quiet")
	commit := git("", "rev-parse", "main")

	tree := &importedTree{files: map[string][]byte{}, newest: map[string]string{}}
	log := audit.Open(audit.Config{
		State: statetest.Document(b, filepath.Join(b.TempDir(), "audit.json")),
		Write: func(_ context.Context, change func(audit.Tree) error) error {
			fmt.Fprintf(&tree.stream, header, audit.Ref)
			return change(tree)
		},
	})
	for i := range records {
		at := time.Date(2026, 3, 1, 0, i, 0, 0, time.UTC)
		check(b, log.Record(b.Context(), audit.Record{
			Cluster:  fmt.Sprintf("cluster%d.example.com", i%clusters),
			Commit:   commit,
			Identity: &audit.Identity{},
			Result:   audit.Changed,
			Began:    at,
			Ended:    at,
			Steps:    []audit.Step{{Ref: "autoscaling-group/nodes", Effect: "update", State: "done"}},
		}))
	}

	git(tree.stream.String(), "fast-import", "--quiet")
	return dir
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
