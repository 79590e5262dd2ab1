//go:build integration && linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/test/framework/audittest"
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

// writeAuditLog returns a packed repository with one commit, and an audit log about it.
func writeAuditLog(b *testing.B, clusters, records int) string {
	b.Helper()
	dir := b.TempDir()
	audittest.Git(b, dir, "", "init", "--quiet", "--bare", "--initial-branch=main")
	audittest.Git(b, dir, fmt.Sprintf(audittest.CommitHeader, "refs/heads/main"), "fast-import", "--quiet")

	var names []string
	for i := range clusters {
		names = append(names, fmt.Sprintf("cluster%d.example.com", i))
	}
	audittest.WriteLog(b, dir, names, records)
	return dir
}
