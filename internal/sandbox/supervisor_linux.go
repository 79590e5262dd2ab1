//go:build amd64 || arm64

package sandbox

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notification, response and addFD are struct seccomp_notif, seccomp_notif_resp and seccomp_notif_addfd of linux/seccomp.h.
type (
	notification struct {
		id        uint64
		thread, _ uint32
		call, _   uint32
		_         uint64
		args      [6]uint64
	}
	response struct {
		id    uint64
		value int64
		errno int32
		flags uint32
	}
	addFD struct {
		id                      uint64
		_, source, _, openFlags uint32
	}
)

// A supervisor runs in the parent process, and answers the sandboxed program's system calls that the seccomp filter forwards.
// What it permits depends only on the values of arguments, which the program cannot change after the check, and never on memory
// that they point to.
type supervisor struct {
	*run
	pid, listener   int
	proxy           *proxyListener
	memory          *os.File
	threads, writes int64
}

// supervise handles the program's supervised system calls. It returns nil when the program has exited, or the reason to kill
// it.
func supervise(r *run, pid, control int) error {
	deadline := monotonicTime() + r.Limits.WallTime
	if _, err := r.waitForInput(control, deadline); err != nil {
		return err
	}
	listener, err := receiveFromLauncher(control)
	if err != nil {
		return err
	}
	if listener == noListener {
		return nil
	}

	s := &supervisor{
		run:      r,
		pid:      pid,
		listener: listener,
		proxy:    newProxyListener(),
	}
	defer s.close()

	// This only speeds up the calls, and needs Linux 6.6.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)

	if r.Proxy != nil {
		go r.Proxy(s.proxy)
	}

	if err := s.handleNotifications(deadline); err != nil {
		r.stop(err) // kill first: once the listener is closed, the program would fail with a misleading error
		return err
	}
	return nil
}

// handleNotifications answers the program's system calls until it has exited, or must be killed.
func (s *supervisor) handleNotifications(deadline time.Duration) error {
	for {
		ready, err := s.waitForInput(s.listener, deadline)
		if err != nil {
			return err
		}
		if !ready {
			return nil
		}

		if err := s.handleNotification(); err != nil {
			return err
		}
	}
}

func (s *supervisor) close() {
	_ = unix.Close(s.listener)
	_ = s.memory.Close()
	_ = s.proxy.Close()
	s.proxy.drain()
}

// monotonicTime reads the kernel's monotonic clock. Unlike time.Now, it also advances inside a testing/synctest bubble.
func monotonicTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // the clock exists
	return time.Duration(now.Nano())
}

// waitForInput waits until fd is readable. It returns false if the peer has closed it, and a [LimitError] at the deadline,
// which is a [monotonicTime].
func (r *run) waitForInput(fd int, deadline time.Duration) (bool, error) {
	for left := deadline - monotonicTime(); left > 0; left = deadline - monotonicTime() {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, int(left.Milliseconds())+1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return false, fmt.Errorf("wait for the sandbox: %w", err)
		}

		// The listener reports POLLERR if a signal interrupts its lock.
		if n > 0 && fds[0].Revents != unix.POLLERR {
			return fds[0].Revents&unix.POLLIN != 0, nil
		}
	}
	return false, r.Limits.wallTimeError()
}

// ioctl calls ioctl on the seccomp listener, and retries on EINTR.
func (s *supervisor) ioctl(request uintptr, argument unsafe.Pointer) (int64, unix.Errno) {
	for {
		result, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s.listener), request, uintptr(argument))
		if errno != unix.EINTR {
			return int64(result), errno
		}
	}
}

// handleNotification receives one system call from the program and sends the response. ENOENT means that a signal interrupted
// the call, which the program will repeat.
func (s *supervisor) handleNotification() error {
	var n notification
	_, errno := s.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
	if errno == unix.ENOENT {
		return nil
	}
	if errno != 0 {
		return fmt.Errorf("receive a system call from the sandbox: %w", errno)
	}

	reply, err := s.decideSyscall(&n)
	if err != nil {
		return err
	}

	reply.id = n.id
	_, errno = s.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply))
	if errno != 0 && errno != unix.ENOENT {
		return fmt.Errorf("answer a system call from the sandbox: %w", errno)
	}
	return nil
}

func errnoResponse(errno unix.Errno) response { return response{errno: -int32(errno)} }

// decideSyscall allows, denies or emulates one system call. An error means that the program must be killed.
func (s *supervisor) decideSyscall(n *notification) (response, error) {
	proceed := response{flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	switch n.call {
	case unix.SYS_WRITE, unix.SYS_PWRITE64:
		return proceed, s.chargeWrite(roundUpToBlocks(n.args[2]))
	case unix.SYS_OPENAT, unix.SYS_MKDIRAT:
		return proceed, s.chargeWrite(entrySize)
	case unix.SYS_CLONE:
		return proceed, s.chargeThread(n.args[0])
	case unix.SYS_EXECVE:
		// An exec from any but the first thread would lose the signal that kills the program with its parent.
		if int(n.thread) != s.pid {
			return errnoResponse(unix.EPERM), nil
		}
		return proceed, s.setRlimits()
	case unix.SYS_SOCKET:
		reply := s.openSocket(n)
		return reply, s.chargeWrite(entrySize)
	case unix.SYS_CONNECT:
		return s.emulateConnect(n), nil
	case unix.SYS_GETSOCKNAME:
		return s.getSocketName(n), nil
	}
	return errnoResponse(unix.ENOSYS), nil
}

const (
	// blockSize is the disk space that the smallest write takes. Creating a file, a directory or a connection counts as
	// entrySize bytes against the limit on writes.
	blockSize = 4 << 10
	entrySize = 32 << 10
)

// roundUpToBlocks returns the disk space that a write of size bytes can take.
func roundUpToBlocks(size uint64) int64 {
	const maxSize = 1 << 40 // the program chooses the size, which must not overflow
	blocks := (int64(min(size, maxSize)) + blockSize - 1) / blockSize
	return blocks * blockSize
}

// chargeWrite counts size bytes against the limit on writes, and returns a [LimitError] once it is exceeded.
func (s *supervisor) chargeWrite(size int64) error {
	s.writes += size
	if s.writes > s.Limits.Writes {
		return sizeLimitError("writes", s.Limits.Writes)
	}
	return nil
}

// chargeThread counts a clone call against the thread limit, and rejects new processes. RLIMIT_NPROC cannot do this, because it
// counts all processes of a user and does not apply to root.
func (s *supervisor) chargeThread(flags uint64) error {
	if flags&unix.CLONE_THREAD == 0 {
		return LimitError{Resource: "processes", Limit: "1"}
	}

	s.threads++
	if s.threads > s.Limits.Threads {
		return LimitError{Resource: "threads", Limit: strconv.FormatInt(s.Limits.Threads, 10)}
	}
	return nil
}

// setRlimits sets the program's rlimits while the launcher (the child process that sets up the sandbox) is blocked in exec. They
// cannot be set earlier, because the launcher itself may need more than the program gets.
func (s *supervisor) setRlimits() error {
	// The limit on the address space bounds the page tables. It is generous, because Go reserves over 1 GiB that it never uses.
	addressSpace := s.Limits.Memory + s.Limits.MappedFiles + 4<<30

	limits := map[int]int64{
		unix.RLIMIT_DATA:       s.Limits.Memory,
		unix.RLIMIT_AS:         addressSpace,
		unix.RLIMIT_STACK:      2 << 20, // the C library gives every thread as much
		unix.RLIMIT_CPU:        int64(s.Limits.CPUTime / time.Second),
		unix.RLIMIT_FSIZE:      s.Limits.Writes / 4, // for sparse files, which the caller may read
		unix.RLIMIT_NOFILE:     512,
		unix.RLIMIT_SIGPENDING: 4096,
		unix.RLIMIT_CORE:       0,
	}
	for resource, value := range limits {
		if err := lowerRlimit(s.pid, resource, uint64(value)); err != nil {
			return fmt.Errorf("set rlimit %d of the sandbox: %w", resource, err)
		}
	}
	return nil
}

// lowerRlimit sets the soft and the hard limit of a process to value, or to the current hard limit if that is lower.
func lowerRlimit(pid, resource int, value uint64) error {
	var current unix.Rlimit
	if err := unix.Prlimit(pid, resource, nil, &current); err != nil {
		return err
	}

	limit := min(current.Max, value)
	return unix.Prlimit(pid, resource, &unix.Rlimit{Cur: limit, Max: limit}, nil)
}
