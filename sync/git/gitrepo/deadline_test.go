package gitrepo

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport/client"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/quorate/quorate/test/framework/testsize"
)

// A stallProxy forwards TCP connections. When its budget is spent, one connection goes silent but stays open.
type stallProxy struct {
	addr string
	// budget is the number of the server's writes that pass before the stall. If it is negative, all do.
	budget  atomic.Int64
	stalled chan struct{}
}

func newStallProxy(t *testing.T, target string) *stallProxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	p := &stallProxy{addr: listener.Addr().String(), stalled: make(chan struct{})}
	p.budget.Store(-1)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(t.Context(), conn, target)
		}
	}()
	return p
}

func (p *stallProxy) forward(ctx context.Context, conn net.Conn, target string) {
	defer conn.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	go func() { _, _ = io.Copy(server, conn); server.Close() }()

	buffer := make([]byte, 512) // small, so that stalls also fall within an advertisement or a pack
	for {
		n, err := server.Read(buffer)
		if err != nil {
			return
		}
		if p.budget.Add(-1) == -1 {
			close(p.stalled)
			<-ctx.Done()
			return
		}
		_, _ = conn.Write(buffer[:n])
	}
}

// manualDeadline is a context whose deadline passes when a channel is closed.
type manualDeadline chan struct{}

func (manualDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }
func (manualDeadline) Value(any) any               { return nil }
func (d manualDeadline) Done() <-chan struct{}     { return d }

func (d manualDeadline) Err() error {
	select {
	case <-d:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// A remoteServer starts a server for o. It returns its address, and the configuration for reaching it through a proxy.
type remoteServer func(t *testing.T, o *origin) (addr string, via func(proxy string) Config)

func serveOverSSH(t *testing.T, o *origin) (string, func(string) Config) {
	host, user := newSSHKey(t), newSSHKey(t)
	return serveSSH(t, host, user), func(proxy string) Config {
		hosts := filepath.Join(t.TempDir(), "known_hosts")
		if err := os.WriteFile(hosts, []byte(knownhosts.Line([]string{proxy}, host.signer.PublicKey())), 0o600); err != nil {
			t.Fatal(err)
		}
		return Config{URL: "ssh://git@" + proxy + o.dir, Dir: t.TempDir(), Auth: Auth{SSHKeyFile: user.file, KnownHosts: []string{hosts}}}
	}
}

func serveOverHTTPS(t *testing.T, o *origin) (string, func(string) Config) {
	server := httptest.NewUnstartedServer(o.serve("").Config.Handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)

	// A stall can begin just after a response. Without keep-alives, the next operation cannot inherit it.
	server.Client().Transport.(*http.Transport).DisableKeepAlives = true
	original := client.Protocols["https"]
	client.InstallProtocol("https", githttp.NewClient(server.Client()))
	t.Cleanup(func() { client.InstallProtocol("https", original) })

	return server.Listener.Addr().String(), func(proxy string) Config {
		return Config{URL: "https://" + proxy + "/clusters.git", Dir: t.TempDir()}
	}
}

// A remoteOperation uses the network. commit is the head of the branch.
type remoteOperation func(ctx context.Context, r *Repo, commit string) error

var remoteOperations = map[string]remoteOperation{
	"poll": func(ctx context.Context, r *Repo, _ string) error {
		_, err := r.Head(ctx)
		return err
	},
	"fetch": func(ctx context.Context, r *Repo, _ string) error {
		m, err := r.OpenPullMirror(filepath.Join(r.cfg.Dir, "pulls"))
		if err != nil {
			return err
		}
		_, err = m.Fetch(ctx, mainRef, "")
		return err
	},
	"push": func(ctx context.Context, r *Repo, commit string) error {
		// Each push has a ref of its own, because the server may still be working on an abandoned one.
		return r.EditNote(ctx, notesRef+rand.Text(), commit, func(string) string { return "note\n" })
	},
}

// await returns the error of an operation, and fails the test if it hangs.
func await(t *testing.T, operation func() error) error {
	t.Helper()
	result := make(chan error, 1)
	go func() { result <- operation() }()

	select {
	case err := <-result:
		return err
	case <-time.After(20 * time.Second):
		t.Fatal("the operation has outlived its deadline")
		return nil
	}
}

// The server goes silent before each of its writes in turn. That covers every phase: handshake, authentication, session,
// advertisement, pack, report and close.
func TestOperationEndsAtItsDeadlineInEveryPhase(t *testing.T) {
	testsize.Large(t)
	for protocol, serve := range map[string]remoteServer{"ssh": serveOverSSH, "https": serveOverHTTPS} {
		for name, operation := range remoteOperations {
			t.Run(protocol+"/"+name, func(t *testing.T) { stallInEveryPhase(t, serve, operation) })
		}
	}
}

func stallInEveryPhase(t *testing.T, serve remoteServer, operation remoteOperation) {
	o := newOrigin(t)
	commit := o.commit(someFiles)
	addr, via := serve(t, o)

	for writes := int64(0); ; writes++ {
		proxy := newStallProxy(t, addr)
		proxy.budget.Store(writes)
		r := openWith(t, via(proxy.addr))

		err := await(t, func() error { return operation(manualDeadline(proxy.stalled), r, commit) })
		if proxy.budget.Swap(-1) >= 0 {
			if err != nil {
				t.Fatalf("without a stall: %v", err)
			}
			t.Logf("stalled at %d points", writes)
			return
		}

		// A stall during the close leaves the result intact.
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("stall after %d writes: error = %v, want the deadline", writes, err)
		}
		if errors.Is(err, ErrCorrupt) {
			t.Errorf("stall after %d writes: the mirror was taken for damaged: %v", writes, err)
		}
		if err := operation(t.Context(), r, commit); err != nil {
			t.Errorf("stall after %d writes: the next attempt failed: %v", writes, err)
		}
	}
}

func TestOperationEndsAtItsDeadlineBehindAStalledOne(t *testing.T) {
	o := newOrigin(t)
	commit := o.commit(someFiles)
	addr, via := serveOverSSH(t, o)
	proxy := newStallProxy(t, addr)
	proxy.budget.Store(0)
	r := openWith(t, via(proxy.addr))

	ctx, shutDown := context.WithCancel(t.Context())
	defer shutDown()
	first := make(chan error, 1)
	go func() { first <- remoteOperations["fetch"](ctx, r, commit) }()
	<-proxy.stalled

	for name, operation := range remoteOperations {
		err := await(t, func() error { return operation(manualDeadline(proxy.stalled), r, commit) })
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("%s: error = %v, want ErrUnreachable", name, err)
		}
	}

	shutDown()
	if err := await(t, func() error { return <-first }); !errors.Is(err, context.Canceled) {
		t.Errorf("after a shutdown: error = %v, want context.Canceled", err)
	}
}

func TestSSHAgentIsUsedUntilTheDeadline(t *testing.T) {
	o := newOrigin(t)
	o.commit(someFiles)
	addr, via := serveOverSSH(t, o)
	cfg := via(addr)
	cfg.Auth.SSHKeyFile = ""
	r := openWith(t, cfg)

	t.Chdir(t.TempDir()) // the path of a socket must be short
	t.Setenv("SSH_AUTH_SOCK", "agent")
	listener, err := net.Listen("unix", "agent")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	asked := make(manualDeadline)
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = conn.Read(make([]byte, 1))
		close(asked)
		<-t.Context().Done()
	}()

	if err := await(t, func() error { return remoteOperations["poll"](asked, r, "") }); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error = %v, want the deadline", err)
	}
}
