//go:build amd64 || arm64

package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// launcherName is argv[0] of the launcher: a child copy of this executable that confines itself and then execs the sandboxed
	// program. launchVariable holds its [launchSpec] as JSON.
	launcherName   = "quorate-sandbox"
	launchVariable = "QUORATE_SANDBOX_LAUNCH"
	// controlFD is the launcher's socket to the supervisor, the parent process that decides on some of the program's system
	// calls. It carries listenerMessage with the seccomp listener, and errors.
	controlFD       = 3
	listenerMessage = "listener"
)

// A launchSpec tells the launcher which program to exec. With an empty Path, the launcher confines itself and exits.
type launchSpec struct {
	Path      string
	Args, Env []string
	// Dynamic means that the program needs the system's shared libraries.
	Dynamic bool
	// MaxMapping is the size of the largest writable mapping, in bytes.
	MaxMapping uint32
	// MapsFiles also allows the system calls that an embedded database needs, such as read-only shared file mappings.
	MapsFiles bool
}

// init runs the launcher if this executable was started as one. Go cannot run code between fork and exec, so the sandbox
// re-executes this binary instead. An init function works in every program that links this package, test binaries included, and
// runs before the large packages are initialized.
func init() { //nolint:gochecknoinits // see above
	if len(os.Args) != 1 || os.Args[0] != launcherName {
		return
	}

	runtime.LockOSThread() // the restrictions apply to this thread, and exec ends the others
	if err := launchProgram(); err != nil {
		_, _ = unix.Write(controlFD, []byte(err.Error()))
		unix.Exit(1)
	}
	unix.Exit(0)
}

// launchProgram confines this process and execs the program. It returns only on failure, or if there is no program.
func launchProgram() error {
	var spec launchSpec
	if err := json.Unmarshal([]byte(os.Getenv(launchVariable)), &spec); err != nil {
		return fmt.Errorf("parse %s: %w", launchVariable, err)
	}

	// The OOM killer should pick the program, not the service. The sandbox also works without that.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)

	if err := dropPrivileges(); err != nil {
		return err
	}
	if err := restrictFiles(spec); err != nil {
		return err
	}
	if err := unix.CloseRange(controlFD, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close inherited file descriptors: %w", err)
	}

	// The system calls are restricted last, because the allowlist lacks those of the steps above.
	if err := restrictSyscalls(spec); err != nil {
		return err
	}
	if spec.Path == "" {
		return nil
	}

	argv := append([]string{spec.Path}, spec.Args...)
	err := unix.Exec(spec.Path, argv, spec.Env) // returns only if it fails
	return fmt.Errorf("execute %s: %w", spec.Path, err)
}

// dropPrivileges gives up all capabilities. With no_new_privs, root does not get them back from exec.
func dropPrivileges() error {
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("set no_new_privs: %w", err)
	}

	var have, none [2]unix.CapUserData
	header := &unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	if unix.Capget(header, &have[0]) == nil && have == none {
		return nil // the systemd unit forbids capset
	}
	if err := unix.Capset(header, &none[0]); err != nil {
		return fmt.Errorf("drop capabilities: %w", err)
	}
	return nil
}

const (
	// landlockV1 is every right of Linux 5.13. The seccomp filter covers what later versions added.
	landlockV1      = unix.LANDLOCK_ACCESS_FS_MAKE_SYM<<1 - 1
	accessRead      = unix.LANDLOCK_ACCESS_FS_READ_FILE
	accessExecute   = accessRead | unix.LANDLOCK_ACCESS_FS_EXECUTE
	accessReadWrite = accessRead | unix.LANDLOCK_ACCESS_FS_WRITE_FILE
	// accessWorkDir does not allow executing files, or creating links, pipes, sockets or devices.
	accessWorkDir = accessReadWrite | unix.LANDLOCK_ACCESS_FS_READ_DIR | unix.LANDLOCK_ACCESS_FS_REFER |
		unix.LANDLOCK_ACCESS_FS_MAKE_REG | unix.LANDLOCK_ACCESS_FS_MAKE_DIR |
		unix.LANDLOCK_ACCESS_FS_REMOVE_FILE | unix.LANDLOCK_ACCESS_FS_REMOVE_DIR
)

// restrictFiles uses Landlock to limit file access to the working directory, /dev/null, the program and its shared libraries.
func restrictFiles(spec launchSpec) error {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno == unix.EPERM {
		return fmt.Errorf("the host forbids Landlock, as a container's seccomp profile may: %w", errno)
	}
	if errno != 0 {
		return fmt.Errorf("it needs Linux 5.13 or later with Landlock enabled, and a seccomp profile that allows Landlock: %w", errno)
	}

	handled := uint64(landlockV1)
	if version >= 2 {
		handled |= unix.LANDLOCK_ACCESS_FS_REFER
	}
	ruleset, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&handled)), unsafe.Sizeof(handled), 0)
	if errno != 0 {
		return fmt.Errorf("create a Landlock ruleset: %w", errno)
	}

	rules := map[string]uint64{".": accessWorkDir, os.DevNull: accessReadWrite, spec.Path: accessExecute}
	if spec.Dynamic {
		rules["/etc/ld.so.cache"] = accessRead
		for _, dir := range []string{"/lib", "/lib64", "/usr/lib", "/usr/lib64", "/nix/store"} {
			rules[dir] = accessExecute
		}
	}
	for path, access := range rules {
		if err := allowPath(ruleset, path, access&handled); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("allow access to %s: %w", path, err)
		}
	}

	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, ruleset, 0, 0); errno != 0 {
		return fmt.Errorf("enforce the Landlock ruleset: %w", errno)
	}
	return nil
}

// allowPath adds a Landlock rule that grants access to a path and everything beneath it.
func allowPath(ruleset uintptr, path string, access uint64) error {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	rule := unix.LandlockPathBeneathAttr{Allowed_access: access, Parent_fd: int32(fd)}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE,
		ruleset, unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// restrictSyscalls installs two seccomp filters. The first forwards some calls to the supervisor, and the second is the
// allowlist. They are separate because the allowlist forbids the sendmsg that hands the first filter's listener to the
// supervisor.
func restrictSyscalls(spec launchSpec) error {
	listener, err := installFilter(supervisedCalls(), allow, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
	if err != nil {
		return fmt.Errorf("install a seccomp filter with user notification: %w", err)
	}

	err = unix.Sendmsg(controlFD, []byte(listenerMessage), unix.UnixRights(listener), nil, 0)
	_ = unix.Close(listener) // once the supervisor is gone, supervised calls fail instead of waiting
	if err != nil {
		return fmt.Errorf("send the seccomp listener: %w", err)
	}

	rules := allowedCalls(uint32(os.Getpid()), spec.MaxMapping)
	if spec.MapsFiles {
		rules = append(databaseCalls(), rules...)
	}
	// Go and the C library fall back to older calls on ENOSYS.
	if _, err := installFilter(rules, failWith(unix.ENOSYS), 0); err != nil {
		return fmt.Errorf("install a seccomp filter: %w", err)
	}
	return nil
}
