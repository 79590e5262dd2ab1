//go:build amd64 || arm64

package sandbox

import (
	"errors"
	"fmt"
	"os"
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
