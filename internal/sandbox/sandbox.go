// Package sandbox runs a program on untrusted input, confined by the Linux kernel.
//
// The program can use its working directory and its proxy, and nothing else. That needs no privilege and no namespace:
// Landlock restricts files, seccomp restricts system calls, and rlimits restrict memory and CPU time.
// docs/development/design.md#the-sandbox has the design.
//
// Where the kernel cannot do this, [Check] says why, and [Run] applies only the limits on wall time and output.
//
// Go cannot run code between fork and exec, so the program starts itself as a launcher. Libraries for Landlock and seccomp
// restrict all threads of a running process, which a launcher does not need, and libseccomp needs cgo.
//
//   - Only the Landlock rights of Linux 5.13 are needed. The seccomp allow-list covers signals, ptrace, chmod, truncation,
//     io_uring and sockets. Any other system call gets ENOSYS, so the list must grow with kops. Starting a process stops the
//     program.
//   - Landlock filters TCP by port only, and only since Linux 6.7. So seccomp sends socket to the parent, and connect never
//     reaches the kernel. A runtime that uses seccomp notification itself cannot enforce the sandbox.
//   - The parent counts write, file creation and clone, because no rlimit bounds a directory, and RLIMIT_NPROC counts by user and
//     exempts root. It decides from registers only, which the program cannot change after the check.
//   - RLIMIT_DATA misses shared mappings, which are refused, and notices one mapping too late. A hostile program can exceed the
//     limit by the largest mapping, which is a quarter of it.
package sandbox

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"time"
)

// A Command is a program to run, with the resources that it may use.
type Command struct {
	// Path is the absolute path of the program. It must be a binary: a script has no access to its interpreter.
	Path string
	Args []string
	// Env is the whole environment, as KEY=VALUE. Run adds HTTP_PROXY and HTTPS_PROXY if there is a Proxy.
	Env []string
	// Dir is the working directory, and the only one that the program may read or write.
	Dir string
	// Proxy serves the program's connections until the listener is closed. Nil means no network.
	Proxy func(net.Listener)
	// Resolver answers a DNS query, both in wire format. Nil means that lookups fail.
	Resolver func(query []byte) []byte
	// Log, if set, gets a copy of standard error as it is written.
	Log io.Writer
	// Limits that are zero are taken from [DefaultLimits].
	Limits Limits
}

// Limits bound one run. Sizes are in bytes.
type Limits struct {
	// Memory bounds writable memory. One allocation may take a quarter of it.
	Memory int64
	// CPUTime is rounded down to seconds.
	CPUTime, WallTime time.Duration
	// Output bounds standard output and standard error, each.
	Output int64
	// Writes bounds all that is written to files, the proxy and the output, counted in blocks of 4 KiB.
	Writes int64
	// Threads bounds the threads that are started. The program can never start a process.
	Threads int64
	// MappedFiles, if not zero, lets the program map that much of its files read-only, as an embedded database does.
	// File locks and syncs then report success and do nothing.
	MappedFiles int64
}

// DefaultLimits leave room for kops to render a cluster of 200 instance groups. docs/development/performance.md has the measurements.
var DefaultLimits = Limits{
	Memory:   512 << 20,
	CPUTime:  3 * time.Minute,
	WallTime: 10 * time.Minute,
	Output:   16 << 20,
	Writes:   256 << 20,
	Threads:  256,
}

func (l Limits) withDefaults() Limits {
	return Limits{
		Memory:      cmp.Or(l.Memory, DefaultLimits.Memory),
		CPUTime:     cmp.Or(l.CPUTime, DefaultLimits.CPUTime),
		WallTime:    cmp.Or(l.WallTime, DefaultLimits.WallTime),
		Output:      cmp.Or(l.Output, DefaultLimits.Output),
		Writes:      cmp.Or(l.Writes, DefaultLimits.Writes),
		Threads:     cmp.Or(l.Threads, DefaultLimits.Threads),
		MappedFiles: l.MappedFiles,
	}
}

// A LimitError means that the program was stopped at a limit.
type LimitError struct {
	// Resource is memory, CPU time, wall time, output, writes, threads or processes.
	Resource string
	// Limit includes its unit, as in 512 MiB.
	Limit string
}

func (e LimitError) Error() string {
	return fmt.Sprintf("exceeded the sandbox's limit on %s (%s)", e.Resource, e.Limit)
}

func sizeLimitError(resource string, limit int64) LimitError {
	return LimitError{Resource: resource, Limit: fmt.Sprintf("%g MiB", float64(limit)/(1<<20))}
}

func (l Limits) wallTimeError() LimitError {
	return LimitError{Resource: "wall time", Limit: l.WallTime.String()}
}

// Output is what a program wrote, and how it exited.
type Output struct {
	Stdout, Stderr []byte
	ExitCode       int
}

// Run runs the command and waits for it to exit. A nonzero exit code is not an error. Run returns an error if the program
// cannot be started, exceeds a limit (a [LimitError]) or is killed. The output so far is returned beside the error,
// with the exit code -1.
func Run(ctx context.Context, c Command) (Output, error) {
	if Check() != nil {
		return runAndCapture(ctx, c, runUnconfined)
	}
	return runAndCapture(ctx, c, runConfined)
}

// A run is one execution of a command.
type run struct {
	Command
	stdout, stderr limitedBuffer
	// stop kills the program. The first cause is the error of the run.
	stop context.CancelCauseFunc
}

// runAndCapture calls execute, which returns the error of [exec.Cmd.Wait], and collects the output.
func runAndCapture(ctx context.Context, c Command, execute func(context.Context, *run) error) (Output, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	c.Limits = c.Limits.withDefaults()
	r := &run{Command: c, stop: stop}
	r.stdout.run = r
	r.stderr.run = r
	r.stderr.log = c.Log

	err := execute(ctx, r)
	out := Output{Stdout: r.stdout.data.Bytes(), Stderr: r.stderr.data.Bytes()}
	if exit, exited := errors.AsType[*exec.ExitError](err); exited && exit.Exited() {
		out.ExitCode = exit.ExitCode()
		err = nil
	}

	// The reason for stopping the program says more than the signal that ended it.
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	if err != nil {
		out.ExitCode = -1
	}
	return out, err
}

// environment returns the program's environment, with the proxy variables if there is a proxy. It never returns nil, because
// os/exec would then use the environment of this process.
func (r *run) environment(proxy net.Addr) []string {
	if r.Proxy == nil {
		return append([]string{}, r.Env...)
	}
	return slices.Concat(r.Env, []string{"HTTP_PROXY=http://" + proxy.String(), "HTTPS_PROXY=http://" + proxy.String()})
}

// A limitedBuffer stops the run when it is full.
type limitedBuffer struct {
	data bytes.Buffer
	run  *run
	log  io.Writer
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if limit := b.run.Limits.Output; int64(b.data.Len()+len(p)) > limit {
		err := sizeLimitError("output", limit)
		b.run.stop(err)
		return 0, err
	}

	if b.log != nil {
		_, _ = b.log.Write(p) // the copy must not stop the program
	}
	return b.data.Write(p)
}

// runUnconfined runs the program without a sandbox. Only the limits on wall time and output apply.
func runUnconfined(ctx context.Context, r *run) error {
	var proxy net.Addr
	if r.Proxy != nil {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("start the proxy: %w", err)
		}
		defer listener.Close()

		go r.Proxy(listener)
		proxy = listener.Addr()
	}

	timer := time.AfterFunc(r.Limits.WallTime, func() { r.stop(r.Limits.wallTimeError()) })
	defer timer.Stop()

	command := exec.CommandContext(ctx, r.Path, r.Args...)
	command.Dir = r.Dir
	command.Env = r.environment(proxy)
	command.Stdout = &r.stdout
	command.Stderr = &r.stderr
	command.WaitDelay = time.Second // a child of the program may hold the output open
	return command.Run()
}
