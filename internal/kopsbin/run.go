package kopsbin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/sandbox"
)

// A Workspace is a scratch directory in which one version of kops runs. Close removes it.
type Workspace struct {
	// Root is the directory. kops can write to it, so everything in it is untrusted after a run.
	*os.Root
	// Env is added to kops's environment, as KEY=VALUE.
	Env []string
	// Network answers every HTTP and HTTPS request of kops, whatever its host. Nil means that kops has no network.
	Network http.Handler
	// Log, if set, gets a copy of kops's standard error as it is written.
	Log io.Writer
	// Timeout limits each run, not counting the wait for other kops processes to finish. Zero means the sandbox's default.
	Timeout time.Duration

	binary Binary
}

// NewWorkspace creates an empty scratch directory.
func (b Binary) NewWorkspace() (*Workspace, error) {
	dir, err := os.MkdirTemp("", "quorate-kops-*")
	if err != nil {
		return nil, fmt.Errorf("create a scratch directory for kops: %w", err)
	}

	root, err := os.OpenRoot(dir)
	if err != nil {
		_ = os.Remove(dir)
		return nil, fmt.Errorf("open the scratch directory for kops: %w", err)
	}
	return &Workspace{Root: root, binary: b}, nil
}

// Close removes the directory.
func (w *Workspace) Close() error {
	_ = w.Root.Close() // it holds no unwritten data
	if err := os.RemoveAll(w.Name()); err == nil {
		return nil
	}

	// kops may have created directories that cannot be listed.
	_ = filepath.WalkDir(w.Name(), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	if err := os.RemoveAll(w.Name()); err != nil {
		return fmt.Errorf("remove the scratch directory of kops: %w", err)
	}
	return nil
}

// Write creates a file and its parent directories. The name is relative to the workspace.
func (w *Workspace) Write(name string, data []byte) error {
	if err := w.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return fmt.Errorf("create a directory for kops: %w", err)
	}
	if err := w.WriteFile(name, data, 0o600); err != nil {
		return fmt.Errorf("write a file for kops: %w", err)
	}
	return nil
}

// Run runs kops in the workspace. If kops exits with an error, Run returns the output and an [ExitError]. It first waits if too
// many kops processes are running; see [MaxProcesses] and [ForPullRequest].
func (w *Workspace) Run(ctx context.Context, args ...string) (sandbox.Output, error) {
	release, err := acquireSlot(ctx)
	if err != nil {
		return sandbox.Output{}, err
	}
	defer release()
	return w.runInSandbox(ctx, sandbox.Limits{WallTime: w.Timeout}, args...)
}

// runInSandbox runs kops at once, regardless of how many other kops processes are running. It refuses to run a binary that has
// changed since its digest was checked against the allow-list. If kops fails, it returns what kops printed beside the error.
func (w *Workspace) runInSandbox(ctx context.Context, limits sandbox.Limits, args ...string) (sandbox.Output, error) {
	if w.binary.pinnedFingerprint != "" {
		current, err := fileFingerprint(w.binary.Path)
		if err != nil {
			return sandbox.Output{}, fmt.Errorf("check that kops is unchanged: %w", err)
		}
		if current != w.binary.pinnedFingerprint {
			return sandbox.Output{}, fmt.Errorf("%s has changed since its digest was checked", w.binary.Path)
		}
	}

	command := sandbox.Command{
		Limits: limits,
		Path:   w.binary.Path,
		Args:   args,
		Dir:    w.Name(),
		Log:    w.Log,
		Env:    slices.Concat(w.baseEnvironment(), w.Env),
	}

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)

	if w.Network != nil {
		if err := w.connectNetwork(&command, abort); err != nil {
			return sandbox.Output{}, err
		}
	}

	if len(args) > 0 && runCounts[args[0]] != nil {
		runCounts[args[0]].Add(1)
	}
	out, err := sandbox.Run(ctx, command)

	if cause := context.Cause(ctx); errors.Is(cause, ErrProxyDistrusted) {
		err = fmt.Errorf("%w; "+distrustRemedy, cause, w.binary.Version)
	}
	if err != nil {
		return out, fmt.Errorf("run %s: %w", strings.TrimSpace("kops "+w.binary.Version), err)
	}
	if out.ExitCode == 0 {
		return out, nil
	}

	// An ExitError would be blamed on the manifests, and be remembered as their result.
	message := errorMessage(string(out.Stderr))
	if strings.Contains(message, syscall.ENOSPC.Error()) {
		return out, fmt.Errorf("run kops: the disk of %s is full: %w", os.TempDir(), syscall.ENOSPC)
	}
	return out, ExitError{Message: message}
}

// maxCPUs limits kops's GOMAXPROCS, because it cannot read its cgroup's quota.
const maxCPUs = 4

// baseEnvironment returns the variables that every run of kops has.
func (w *Workspace) baseEnvironment() []string {
	return []string{
		"HOME=" + w.Name(),
		"TMPDIR=" + w.Name(),
		"GOGC=400", // kops lives for seconds, and would spend a fifth of them collecting garbage
		// On a busy host, Go's preemption signals can interrupt one supervised system call thousands of times in a row, and the
		// sandbox counts each attempt against its limit on writes.
		// The second setting makes Go 1.27 read SSL_CERT_FILE on macOS, also in a module for an older Go.
		"GODEBUG=asyncpreemptoff=1,x509sslcertoverrideplatform=1",
		fmt.Sprint("GOMEMLIMIT=", sandbox.DefaultLimits.Memory/2),
		fmt.Sprint("GOMAXPROCS=", min(runtime.GOMAXPROCS(0), maxCPUs)),
	}
}

const caFile = "proxy-ca.pem"

// connectNetwork makes the command send its requests to w.Network, and trust only the certificates of that proxy. The proxy calls
// abort if kops rejects them.
func (w *Workspace) connectNetwork(command *sandbox.Command, abort func(error)) error {
	authority, err := loadAuthority()
	if err != nil {
		return err
	}
	if err := w.Write(caFile, authority.pem); err != nil {
		return err
	}

	caPath := filepath.Join(w.Name(), caFile)
	command.Env = append(command.Env,
		"AWS_CA_BUNDLE="+caPath,
		"SSL_CERT_FILE="+caPath,
		"SSL_CERT_DIR="+filepath.Join(w.Name(), "none"),
	)
	command.Proxy = newProxy(authority, w.Network, abort)
	command.Resolver = answerDNS
	return nil
}

// runCounts counts the kops processes that were started, by subcommand.
var runCounts = map[string]*atomic.Int64{
	"create":   {},
	"distrust": {},
	"get":      {},
	"promote":  {},
	"toolbox":  {},
	"update":   {},
	"version":  {},
}

// RunCounts returns how often this process has started kops, by the first word of the command, such as "update".
func RunCounts() map[string]int64 {
	counts := map[string]int64{}
	for command, count := range runCounts {
		counts[command] = count.Load()
	}
	return counts
}

// MaxProcesses is the maximum number of concurrent kops processes. Half of the slots are for pull requests, and half for
// everything else. The Helm chart's memory limit allows for that many processes at their own limit.
const MaxProcesses = 4

// These semaphores are global, because the memory limit applies to the whole process. Waiters are served in FIFO order.
var (
	branchSlots      = make(chan struct{}, MaxProcesses/2)
	pullRequestSlots = make(chan struct{}, MaxProcesses/2)
)

// A tenant is the party that kops runs for: a pull request, a CLI command, or by default the merged commits.
type tenant struct {
	// slots are the semaphores that each run must acquire, in this order.
	slots []chan struct{}
	fork  bool
}

type tenantKey struct{}

// ForPullRequest returns the context for all work on one pull request. It allows one kops process at a time, so the pull
// request leaves a slot for other pull requests, and takes none from merged commits. For a fork, kops is never downloaded, and
// never runs without the sandbox.
func ForPullRequest(ctx context.Context, fork bool) context.Context {
	ownSlot := make(chan struct{}, 1)
	return context.WithValue(ctx, tenantKey{}, tenant{slots: []chan struct{}{ownSlot, pullRequestSlots}, fork: fork})
}

// WithProcesses returns a context that allows n concurrent kops processes, independently of [MaxProcesses]. It is for CLI
// commands, which do not share the service's memory limit.
func WithProcesses(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant{slots: []chan struct{}{make(chan struct{}, n)}})
}

func tenantOf(ctx context.Context) tenant {
	if t, set := ctx.Value(tenantKey{}).(tenant); set {
		return t
	}
	return tenant{slots: []chan struct{}{branchSlots}}
}

// acquireSlot waits until the context's tenant may start kops, and returns a function that frees the slot. For a fork, it
// returns an error if the sandbox is not enforced.
func acquireSlot(ctx context.Context) (release func(), err error) {
	owner := tenantOf(ctx)
	if err := sandbox.Check(); err != nil && owner.fork {
		return nil, fmt.Errorf("kops does not run for a fork, because the sandbox is not enforced: %w", err)
	}

	taken := 0
	release = func() {
		for _, slots := range owner.slots[:taken] {
			<-slots
		}
	}

	for _, slots := range owner.slots {
		select {
		case slots <- struct{}{}:
			taken++
		case <-ctx.Done():
			release()
			return nil, fmt.Errorf("wait for other runs of kops: %w", ctx.Err())
		}
	}
	return release, nil
}
