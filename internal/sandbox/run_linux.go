//go:build amd64 || arm64

package sandbox

import (
	"context"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A setupError is the report of the launcher (the child process that sets up the sandbox) that it could not confine itself or
// start the program.
type setupError string

func (e setupError) Error() string { return string(e) }

// probe caches the result of [Check].
var probe struct {
	sync.Mutex
	done bool
	err  error
}

// Check returns nil if the sandbox is enforced on this host, and otherwise the reason. The first call sets up an empty sandbox.
func Check() error {
	probe.Lock()
	defer probe.Unlock()

	if probe.done {
		return probe.err
	}

	// Only the kernel's refusal is final. Any other failure, such as a lack of memory, must not turn the sandbox off.
	err := setUpEmptySandbox()
	if _, refused := errors.AsType[setupError](err); refused || err == nil {
		probe.done = true
		probe.err = err
	}
	return probe.err
}

// setUpEmptySandbox tests whether the kernel supports the sandbox. It takes no context, because it lasts only milliseconds and
// all later callers share its result.
var setUpEmptySandbox = func() error {
	_, err := runAndCapture(context.Background(), Command{Dir: "/"}, runConfined)
	return err
}

// runConfined starts this executable as the launcher, which confines itself and then execs the program. It supervises the
// program until it exits.
func runConfined(ctx context.Context, r *run) error {
	spec, err := encodeLaunch(r)
	if err != nil {
		return err
	}

	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("create the sandbox's control socket: %w", err)
	}
	control := pair[0]
	launcherEnd := os.NewFile(uintptr(pair[1]), "control")
	defer unix.Close(control)

	command := exec.CommandContext(ctx, "/proc/self/exe")
	command.Args = []string{launcherName}
	command.Env = []string{launchVariable + "=" + spec, "GOGC=off", "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1"}
	command.Dir = r.Dir
	command.Stdout = &r.stdout
	command.Stderr = &r.stderr
	command.ExtraFiles = []*os.File{launcherEnd}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}

	runtime.LockOSThread() // Pdeathsig is sent when the thread that started the process ends
	defer runtime.UnlockOSThread()

	err = command.Start()
	_ = launcherEnd.Close()
	if err != nil {
		return fmt.Errorf("start the sandbox: %w", err)
	}

	var supervising sync.WaitGroup
	supervising.Go(func() {
		if err := supervise(r, command.Process.Pid, control); err != nil {
			r.stop(err)
		}
	})
	err = command.Wait()
	supervising.Wait()

	// The launcher may have failed after it sent the listener, as when the exec fails.
	if _, failure := receiveFromLauncher(control); failure != nil {
		return failure
	}
	return r.explainExit(err)
}

// encodeLaunch returns, as JSON, what the launcher needs to know: the program, its arguments, environment and mapping limits. It
// fails if the program is not an ELF binary.
func encodeLaunch(r *run) (string, error) {
	const mappingCeiling = 1 << 31 // a seccomp filter compares only 32 bits
	launch := launchSpec{
		Path:       r.Path,
		Args:       r.Args,
		Env:        r.environment(proxyAddress),
		MaxMapping: uint32(min(r.Limits.Memory/4, mappingCeiling)),
		MapsFiles:  r.Limits.MappedFiles > 0,
	}

	if r.Path != "" {
		program, err := elf.Open(r.Path)
		if err != nil {
			return "", fmt.Errorf("%s is not a Linux binary (a wrapper script cannot run in the sandbox): %w", r.Path, err)
		}
		defer program.Close()
		launch.Dynamic = slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	}

	spec, err := json.Marshal(launch)
	if err != nil {
		return "", fmt.Errorf("encode the command for the sandbox: %w", err)
	}
	return string(spec), nil
}

// noListener stands for the seccomp listener if the launcher has sent none.
const noListener = -1

// receiveFromLauncher returns the seccomp listener or the launcher's error. If the launcher is gone, it returns noListener and nil.
func receiveFromLauncher(control int) (listener int, err error) {
	text := make([]byte, 4096)
	rights := make([]byte, unix.CmsgSpace(4))
	n, rightsLen, _, _, err := unix.Recvmsg(control, text, rights, unix.MSG_CMSG_CLOEXEC|unix.MSG_DONTWAIT)
	if err != nil {
		return noListener, nil //nolint:nilerr // there is no message
	}
	if n == 0 {
		return noListener, nil
	}

	if messages, _ := unix.ParseSocketControlMessage(rights[:rightsLen]); len(messages) == 1 {
		if fds, _ := unix.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return fds[0], nil
		}
	}

	// The kernel delivers the message without its descriptor if this process cannot open another.
	if string(text[:n]) == listenerMessage {
		return noListener, errors.New("receive the seccomp listener: too many open files")
	}
	return noListener, setupError(text[:n])
}

// outOfMemoryMessage matches the Go runtime's message for a failed allocation. The kernel reports the memory limit only to the
// program itself, so the parent must read its standard error.
var outOfMemoryMessage = regexp.MustCompile(`(?m)^(fatal error|runtime): .*(out of memory|cannot allocate memory)`)

// explainExit returns a [LimitError] if the CPU or memory rlimit ended the program, and err otherwise.
func (r *run) explainExit(err error) error {
	exit, failed := errors.AsType[*exec.ExitError](err)
	if !failed {
		return err
	}

	limit := r.Limits.CPUTime.Truncate(time.Second)
	// The kernel enforces the limit in clock ticks but reports the exact time, which can be below the limit.
	isNearCPULimit := exit.UserTime()+exit.SystemTime() > limit/2
	wasKilled := !exit.Exited() && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
	if wasKilled && isNearCPULimit {
		return LimitError{Resource: "CPU time", Limit: limit.String()}
	}

	// Out of memory, the Go runtime exits with 2. A program that exits with 1 has only printed such a message.
	if exit.ExitCode() != 1 && outOfMemoryMessage.Match(r.stderr.data.Bytes()) {
		return sizeLimitError("memory", r.Limits.Memory)
	}
	return err
}
