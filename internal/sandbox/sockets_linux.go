//go:build amd64 || arm64

package sandbox

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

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

// proxyAddress exists only inside the sandbox. Nothing listens there, so no other process can use the proxy.
var proxyAddress = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1).To4(), Port: 3128}

// A proxyListener accepts the connections that the supervisor creates.
type proxyListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newProxyListener() *proxyListener {
	const backlog = 256
	return &proxyListener{conns: make(chan net.Conn, backlog), closed: make(chan struct{})}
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
