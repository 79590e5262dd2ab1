//go:build amd64 || arm64

package sandbox

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// hostile is the path of the binary built from testdata/hostile. A child test process receives it in hostileVariable.
var hostile string

const hostileVariable = "SANDBOX_TEST_HOSTILE"

func TestMain(m *testing.M) {
	if hostile = os.Getenv(hostileVariable); hostile != "" {
		os.Exit(m.Run())
	}
	dir, _ := os.MkdirTemp("/tmp", "sandbox-test-*") // every user can reach /tmp
	os.Chmod(dir, 0o755)
	hostile = filepath.Join(dir, "hostile")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", hostile, "./testdata/hostile")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	code := 1
	if err != nil {
		fmt.Printf("build the hostile program: %v\n%s", err, out)
	} else {
		code = m.Run()
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

func requireSandbox(t *testing.T) {
	t.Helper()
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION); errno != 0 {
		t.Skipf("this kernel has no Landlock: %v", errno)
	}
	if err := Check(); err != nil {
		t.Fatal(err)
	}
}

func serve(handler http.HandlerFunc) func(net.Listener) {
	return func(l net.Listener) { http.Serve(l, handler) }
}

func attack(t testing.TB, args ...string) Command {
	return Command{Path: hostile, Args: args, Dir: t.TempDir(), Proxy: serve(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "proxy:", r.URL) })}
}

func succeeded(out Output) bool { return strings.HasSuffix(string(out.Stdout), "succeeded\n") }

// testProcess returns a command that runs the matching tests of this binary in another process.
func testProcess(t *testing.T, tests string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run", tests, "-test.v")
	command.Env, command.Dir = []string{hostileVariable + "=" + hostile}, "/"
	return command
}

func TestProgramUsesItsDirectoryAndProxy(t *testing.T) {
	requireSandbox(t)
	c := attack(t, "write", "file")
	if out, err := Run(t.Context(), c); err != nil || !succeeded(out) {
		t.Fatalf("writing in the program's directory: output = %s, error = %v; want success", out.Stdout, err)
	}
	if data, _ := os.ReadFile(filepath.Join(c.Dir, "file")); string(data) != "hostile" {
		t.Errorf("the file contains %q, want hostile", data)
	}
	synctest.Test(t, func(t *testing.T) {
		out, err := Run(t.Context(), attack(t, "get", "http://169.254.169.254/latest"))
		if want := "proxy: http://169.254.169.254/latest\nsucceeded\n"; err != nil || string(out.Stdout) != want {
			t.Errorf("got %q, %v; want %q", out.Stdout, err, want)
		}
	})
	if out, err := Run(t.Context(), attack(t, "dns", "example.com")); err != nil || out.ExitCode != 1 || !strings.Contains(string(out.Stdout), "socket: ") {
		t.Errorf("DNS lookup: output = %s, exit code %d, error = %v; want it unable to open a socket", out.Stdout, out.ExitCode, err)
	}
}

func TestDynamicallyLinkedProgram(t *testing.T) {
	requireSandbox(t)
	dir := t.TempDir()
	os.WriteFile(filepath.Join(dir, "file"), []byte("inside"), 0o600)
	var log strings.Builder
	out, err := Run(t.Context(), Command{Path: "/bin/cat", Args: []string{"file", "/etc/passwd"}, Dir: dir, Log: &log})
	if err != nil || !strings.Contains(log.String(), "Permission denied") || string(out.Stdout) != "inside" || out.ExitCode != 1 {
		t.Errorf("got stdout %q, stderr %q, exit code %d, error %v; want cat to read its own file and be denied /etc/passwd", out.Stdout, out.Stderr, out.ExitCode, err)
	}
}

// Each attack also runs without the sandbox, to show that it would work.
func TestAttacksFail(t *testing.T) {
	requireSandbox(t)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "planted")
	listen := func(network, address string) string {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l.Addr().String()
	}
	outside := t.TempDir()
	secret := filepath.Join(outside, "secret")
	inherited, _ := unix.Open(hostile, unix.O_RDONLY, 0) // without O_CLOEXEC
	defer unix.Close(inherited)
	highFD, _ := unix.FcntlInt(uintptr(inherited), unix.F_DUPFD, 100)
	defer unix.Close(highFD)
	// These attacks depend on the host, or fail for any child that is given its own environment.
	mayFailAnyway := map[string]bool{"ptrace": true, "io_uring": true, "environment": true, "unlimit": true}
	for _, args := range [][]string{
		{"read", secret}, {"read", "/etc/passwd"}, {"list", outside}, {"write", secret}, {"write", secret + ".new"}, {"remove", secret},
		{"chmod", secret}, {"touch", secret}, {"truncate", secret}, {"symlink", secret}, {"link", secret}, {"rename", secret}, {"fifo", "fifo"},
		{"environment", "AWS_SECRET_ACCESS_KEY"}, {"descriptor", strconv.Itoa(highFD)}, {"parent", "environ"}, {"parent", "cmdline"},
		{"signal"}, {"sigio"}, {"ptrace"}, {"prlimit"}, {"unlimit"}, {"keep-alive"}, {"exec-from-thread"}, {"io_uring"}, {"shared-memory"},
		{"replace-reservation"}, {"network-socket"},
		{"tcp", listen("tcp", "127.0.0.1:0")}, {"udp", "127.0.0.1:53"}, {"listen", "127.0.0.1:0"},
		{"unix", listen("unix", filepath.Join(outside, "s"))}, {"unix", listen("unix", fmt.Sprint("@sandbox-test-", os.Getpid()))},
	} {
		os.WriteFile(secret, []byte("planted"), 0o600)
		if out, err := Run(t.Context(), attack(t, args...)); err != nil || out.ExitCode != 1 {
			t.Errorf("attack %v: %s%s, exit code %d, error %v; want exit code 1", args, out.Stdout, out.Stderr, out.ExitCode, err)
		}
		if data, _ := os.ReadFile(secret); string(data) != "planted" {
			t.Errorf("%v changed the planted file", args)
		}
		if mayFailAnyway[args[0]] {
			continue
		}
		if out, err := runAndCapture(t.Context(), attack(t, args...), runUnconfined); !succeeded(out) {
			t.Errorf("%v fails even without the sandbox: %s%s, %v", args, out.Stdout, out.Stderr, err)
		}
	}
}

func TestProxyPortReachesNoOtherAddress(t *testing.T) {
	requireSandbox(t)
	address := net.JoinHostPort("127.29.0.1", strconv.Itoa(proxyAddress.Port))
	if l, err := net.Listen("tcp", address); err == nil { // otherwise another run of this test is already listening
		defer l.Close()
	}
	if out, err := Run(t.Context(), attack(t, "tcp", address)); err != nil || !strings.Contains(string(out.Stdout), "connect: permission denied") {
		t.Errorf("output = %s, error = %v; want the connection denied", out.Stdout, err)
	}
}

func TestLimits(t *testing.T) {
	requireSandbox(t)
	for _, c := range []struct {
		attack string
		limits Limits
		want   LimitError
	}{
		{"memory 1", Limits{Memory: 128 << 20}, LimitError{"memory", "128 MiB"}},
		{"memory 1024", Limits{Memory: 128 << 20}, LimitError{"memory", "128 MiB"}},
		{"spin", Limits{CPUTime: time.Second}, LimitError{"CPU time", "1s"}},
		{"sleep", Limits{WallTime: 100 * time.Millisecond}, LimitError{"wall time", "100ms"}},
		{"print", Limits{Output: 1 << 20}, LimitError{"output", "1 MiB"}},
		{"fill-disk 1000000", Limits{Writes: 64 << 20}, LimitError{"writes", "64 MiB"}},
		{"fill-disk 0", Limits{Writes: 1 << 20}, LimitError{"writes", "1 MiB"}},
		{"fork", Limits{}, LimitError{"processes", "1"}},
		{"threads", Limits{Threads: 20}, LimitError{"threads", "20"}},
	} {
		command := attack(t, strings.Fields(c.attack)...)
		command.Limits = c.limits
		if out, err := Run(t.Context(), command); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v\n%.200s%.500s", c.attack, err, c.want, out.Stdout, out.Stderr)
		}
	}
}

func TestCancelKillsProgramWithoutCapabilities(t *testing.T) {
	requireSandbox(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	status := make(chan string, 1)
	c := attack(t, "sleep", "http://proxy")
	c.Proxy = serve(func(_ http.ResponseWriter, r *http.Request) {
		data, _ := os.ReadFile("/proc" + r.URL.Path + "/status")
		status <- string(data)
		cancel()
	})
	if _, err := Run(ctx, c); !errors.Is(err, context.Canceled) {
		t.Fatalf("error = %v, want context.Canceled", err)
	}
	if got := <-status; !strings.Contains(got, "CapPrm:\t0000000000000000") {
		t.Errorf("the program has capabilities:\n%s", got)
	}
}

func TestProgramDiesWithItsParent(t *testing.T) {
	requireSandbox(t)
	if os.Getenv("SANDBOX_TEST_PARENT") != "" {
		Run(t.Context(), Command{Path: hostile, Args: []string{"survive"}, Dir: filepath.Dir(hostile), Log: os.Stdout})
		return
	}
	parent := testProcess(t, "^"+t.Name()+"$")
	parent.Env = append(parent.Env, "SANDBOX_TEST_PARENT=1")
	stdout, _ := parent.StdoutPipe()
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	pid := 0
	for lines := bufio.NewScanner(stdout); pid == 0 && lines.Scan(); {
		fmt.Sscanf(lines.Text(), "/%d", &pid)
	}
	program, err := unix.PidfdOpen(pid, 0)
	parent.Process.Kill()
	io.Copy(io.Discard, stdout)
	parent.Wait()
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(program)
	if _, err := new(run).waitForInput(program, monotonicTime()+30*time.Second); err != nil {
		unix.PidfdSendSignal(program, unix.SIGKILL, nil, 0)
		t.Error("the program outlived its parent")
	}
}

// runRestricted runs a command in which the given system calls fail, as under a container's seccomp profile.
func runRestricted(command *exec.Cmd, errno unix.Errno, calls ...uint32) (out []byte, err error) {
	var rules []rule
	for _, call := range calls {
		rules = append(rules, newRule(call, failWith(errno)))
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
		if _, err = installFilter(rules, allow, 0); err == nil {
			out, err = command.CombinedOutput()
		}
	}()
	<-done
	return out, err
}

func TestAsUnprivilegedUserInRestrictedPod(t *testing.T) {
	requireSandbox(t)
	command := testProcess(t, "^Test(Program|Attacks|Proxy|Limits|Dynamic|Cancel)")
	if os.Getuid() == 0 {
		command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65532, Gid: 65532}}
	}
	out, err := runRestricted(command, unix.EPERM, unix.SYS_UNSHARE, unix.SYS_SETNS, unix.SYS_MOUNT, unix.SYS_CHROOT, unix.SYS_PTRACE,
		unix.SYS_PIDFD_GETFD, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV, unix.SYS_BPF)
	if err != nil || !strings.Contains(string(out), "--- PASS: TestAttacksFail") {
		t.Errorf("the tests did not pass in a restricted process: %v\n%s", err, out)
	}
}

func TestWithoutLandlock(t *testing.T) {
	if os.Getenv(hostileVariable) == "" {
		if out, err := runRestricted(testProcess(t, "^"+t.Name()+"$"), unix.ENOSYS, unix.SYS_LANDLOCK_CREATE_RULESET); err != nil {
			t.Errorf("the test failed in a process without Landlock: %v\n%s", err, out)
		}
		return
	}
	if err := Check(); err == nil || !strings.Contains(err.Error(), "Landlock") {
		t.Errorf("Check = %v, want an error that names Landlock", err)
	}
	if out, err := Run(t.Context(), attack(t, "get", "http://example.com")); err != nil || !succeeded(out) {
		t.Errorf("output = %s, error = %v; want the program to run without Landlock", out.Stdout, err)
	}
}

func BenchmarkRun(b *testing.B) {
	c := attack(b, "list", ".")
	for b.Loop() {
		Run(b.Context(), c)
	}
}
