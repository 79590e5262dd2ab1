//go:build amd64 || arm64

package sandbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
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

const (
	// blockSize is the disk space that the smallest write takes. Creating a file, a directory or a connection counts as
	// entrySize bytes against the limit on writes.
	blockSize = 4 << 10
	entrySize = 32 << 10
)

// proxyAddress exists only inside the sandbox. Nothing listens there, so no other process can use the proxy.
var proxyAddress = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1).To4(), Port: 3128}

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
		proxy:    &proxyListener{conns: make(chan net.Conn, 256), closed: make(chan struct{})},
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

// openSocket emulates socket(2). Instead of a TCP or UDP socket, the program gets one end of a Unix socket pair, and the proxy
// or the resolver gets the other. So the program never has a socket that could reach a network.
func (s *supervisor) openSocket(n *notification) response {
	kind := int(uint32(n.args[1]))
	flags := kind & (unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC)
	kind &^= flags

	var serve func(net.Conn) bool
	switch {
	case kind == unix.SOCK_STREAM && s.Proxy != nil:
		serve = s.proxy.add
	case kind == unix.SOCK_DGRAM && s.Resolver != nil:
		kind = unix.SOCK_SEQPACKET // keeps message boundaries like SOCK_DGRAM, and also reports when the program closes its end
		serve = s.serveDNSQuery
	default:
		return errnoResponse(unix.EACCES)
	}

	pair, err := unix.Socketpair(unix.AF_UNIX, kind|flags|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return errnoResponse(unix.EMFILE)
	}

	// Both ends are duplicated below, so the originals are always closed.
	programEnd := pair[0]
	defer unix.Close(programEnd)
	serverEnd := os.NewFile(uintptr(pair[1]), "proxy")
	defer serverEnd.Close()

	conn, err := net.FileConn(serverEnd)
	if err != nil {
		return errnoResponse(unix.EMFILE)
	}
	if accepted := serve(conn); !accepted {
		return errnoResponse(unix.EMFILE)
	}

	request := addFD{id: n.id, source: uint32(programEnd), openFlags: unix.O_CLOEXEC}
	fd, errno := s.ioctl(unix.SECCOMP_IOCTL_NOTIF_ADDFD, unsafe.Pointer(&request))
	if errno != 0 {
		return errnoResponse(errno)
	}
	return response{value: fd}
}

// serveDNSQuery answers one DNS query in the background, and always returns true. Go opens a new socket for each query.
func (s *supervisor) serveDNSQuery(conn net.Conn) bool {
	go func() {
		defer conn.Close()
		query := make([]byte, blockSize)
		if n, err := conn.Read(query); err == nil {
			_, _ = conn.Write(s.Resolver(query[:n])) // fails only if the program has closed its end
		}
	}()
	return true
}

// sockaddr returns a port at the proxy's IP address as a struct sockaddr_in.
func sockaddr(port int) []byte {
	address := make([]byte, unix.SizeofSockaddrInet4)
	binary.NativeEndian.PutUint16(address, unix.AF_INET)
	binary.BigEndian.PutUint16(address[2:], uint16(port))
	copy(address[4:], proxyAddress.IP)
	return address
}

// emulateConnect emulates connect(2). Every socket is already connected to the proxy or the resolver, so the call never reaches
// the kernel. It reports EACCES for any other address, and success otherwise.
func (s *supervisor) emulateConnect(n *notification) response {
	address := make([]byte, 8) // family, port and IP
	if _, err := s.openMemory(n).ReadAt(address, int64(n.args[1])); err != nil {
		return response{} // safe, because the address only decides what the program is told
	}

	const dnsPort = 53 // on the proxy's IP, which is the default without /etc/resolv.conf
	isProxy := bytes.HasPrefix(sockaddr(proxyAddress.Port), address)
	isResolver := bytes.HasPrefix(sockaddr(dnsPort), address)
	if !isProxy && !isResolver {
		return errnoResponse(unix.EACCES)
	}
	return response{}
}

// getSocketName emulates getsockname(2) and reports a TCP address. Without one, Go dials three times before it accepts the
// connection.
func (s *supervisor) getSocketName(n *notification) response {
	address := sockaddr(proxyAddress.Port + 256) // any port but the proxy's, which Go would take for a connection to itself
	memory := s.openMemory(n)

	bufferSize := make([]byte, 4)
	if _, err := memory.ReadAt(bufferSize, int64(n.args[2])); err != nil {
		return errnoResponse(unix.EINVAL)
	}
	if int(binary.NativeEndian.Uint32(bufferSize)) < len(address) {
		return errnoResponse(unix.EINVAL)
	}

	// This could write to read-only mappings, whose copies RLIMIT_DATA does not count.
	if err := s.chargeWrite(2 * blockSize); err != nil {
		return errnoResponse(unix.ENOBUFS)
	}
	if _, err := memory.WriteAt(address, int64(n.args[1])); err != nil {
		return errnoResponse(unix.EFAULT)
	}
	return response{}
}

// openMemory returns the program's /proc/PID/mem. It returns nil, on which reads fail, if the system does not let a process
// access its child's memory.
func (s *supervisor) openMemory(n *notification) *os.File {
	if s.memory == nil {
		s.memory, _ = os.OpenFile(fmt.Sprintf("/proc/%d/mem", s.pid), os.O_RDWR, 0)
		// If the call is still waiting, the process ID has not been reused.
		if _, errno := s.ioctl(unix.SECCOMP_IOCTL_NOTIF_ID_VALID, unsafe.Pointer(&n.id)); errno != 0 {
			_ = s.memory.Close()
			s.memory = nil
		}
	}
	return s.memory
}

// A proxyListener accepts the connections that the supervisor creates.
type proxyListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// add queues a connection for Accept. If the backlog is full, it closes the connection and returns false.
func (l *proxyListener) add(conn net.Conn) bool {
	select {
	case l.conns <- conn:
		return true
	default:
		_ = conn.Close()
		return false
	}
}

// drain closes the connections that were never accepted.
func (l *proxyListener) drain() {
	for {
		select {
		case conn := <-l.conns:
			_ = conn.Close()
		default:
			return
		}
	}
}

func (l *proxyListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *proxyListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *proxyListener) Addr() net.Addr { return proxyAddress }
