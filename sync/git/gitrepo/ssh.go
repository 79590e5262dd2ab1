package gitrepo

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-git/go-git/v5/plumbing/transport"
	"github.com/go-git/go-git/v5/plumbing/transport/client"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/net/proxy"

	"github.com/quorate/quorate/internal/netutil"
)

const (
	// dialTimeout bounds the TCP connect, which should not use up the minutes that a fetch may take.
	dialTimeout = 20 * time.Second
	// dialerScheme is the scheme of the proxy URLs that name an entry of sshDialers.
	dialerScheme = "quorate-dialer"
)

// sshDialers maps a random ID to the [sshDialer] of each session that is being opened.
var sshDialers sync.Map

//nolint:gochecknoinits // both tables are globals without a lock
func init() {
	client.InstallProtocol("ssh", sshTransport{})
	proxy.RegisterDialerType(dialerScheme, func(u *url.URL, _ proxy.Dialer) (proxy.Dialer, error) {
		dialer, found := sshDialers.Load(u.Host)
		if !found {
			return nil, errors.New("no SSH session has this dialer")
		}
		return dialer.(sshDialer), nil
	})
}

// sshTransport is go-git's SSH transport, with connections that close when the context of their operation ends.
//
// go-git v5 ignores the context during the handshake, the authentication, the start of the command and the close. Its only hook
// for the connection is the URL of a proxy, so each session gets a URL that resolves to its own dialer.
type sshTransport struct{}

func (sshTransport) NewUploadPackSession(ep *transport.Endpoint, auth transport.AuthMethod) (transport.UploadPackSession, error) {
	return openSSHSession(*ep, auth, gitssh.DefaultClient.NewUploadPackSession)
}

func (sshTransport) NewReceivePackSession(ep *transport.Endpoint, auth transport.AuthMethod) (transport.ReceivePackSession, error) {
	return openSSHSession(*ep, auth, gitssh.DefaultClient.NewReceivePackSession)
}

func openSSHSession[S any](
	ep transport.Endpoint,
	auth transport.AuthMethod,
	open func(*transport.Endpoint, transport.AuthMethod) (S, error),
) (S, error) {
	own, isOwn := auth.(sshAuth)
	if !isOwn { // another user of go-git in this process
		return open(&ep, auth)
	}

	id := rand.Text()
	sshDialers.Store(id, own.dial)
	defer sshDialers.Delete(id)

	ep.Proxy = transport.ProxyOptions{URL: dialerScheme + "://" + id}
	return open(&ep, auth)
}

// An sshDialer opens the connections of one operation, to the host and to the SSH agent.
type sshDialer func(network, address string) (net.Conn, error)

// newSSHDialer returns a dialer whose connections close when ctx ends.
func newSSHDialer(ctx context.Context) sshDialer {
	return func(network, address string) (net.Conn, error) {
		return netutil.Dial(ctx, dialWithProxy, network, address)
	}
}

func (d sshDialer) Dial(network, address string) (net.Conn, error) { return d(network, address) }

// DialContext ignores go-git's context, which does not derive from that of the operation.
func (d sshDialer) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	return d(network, address)
}

// dialWithProxy connects through $ALL_PROXY, as go-git does by default, unless the address is a Unix socket.
func dialWithProxy(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	if network == "unix" {
		return proxy.Direct.DialContext(ctx, network, address)
	}
	return proxy.Dial(ctx, network, address)
}

// sshAuth reads the key, agent and known hosts for each connection, so that Quorate needs no restart after a key rotation or
// an agent restart.
type sshAuth struct {
	Auth
	user, addr string
	dial       sshDialer
}

func (sshAuth) Name() string { return "ssh" }

func (s sshAuth) String() string { return "ssh as " + s.user }

func (s sshAuth) ClientConfig() (*ssh.ClientConfig, error) {
	db, err := gitssh.NewKnownHostsDb(s.KnownHosts...)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrHostKey, err)
	}
	hosts := gitssh.HostKeyCallbackHelper{
		HostKeyCallback: db.HostKeyCallback(),
		// Without this the server may offer a key of a type that known_hosts does not list.
		HostKeyAlgorithms: db.HostKeyAlgorithms(s.addr),
	}

	method, err := s.publicKeyAuth(hosts)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAuth, err)
	}
	cfg, err := method.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAuth, err)
	}
	return cfg, nil
}

// publicKeyAuth authenticates with the key file, or with the agent's keys if no file is configured.
func (s sshAuth) publicKeyAuth(hosts gitssh.HostKeyCallbackHelper) (gitssh.AuthMethod, error) {
	if s.SSHKeyFile == "" {
		return s.agentAuth(hosts)
	}

	passphrase, err := s.readPassphrase()
	if err != nil {
		return nil, err
	}
	key, err := gitssh.NewPublicKeysFromFile(s.user, s.SSHKeyFile, passphrase)
	if err != nil {
		return nil, fmt.Errorf("read the SSH key %s: %w", s.SSHKeyFile, err)
	}
	key.HostKeyCallbackHelper = hosts
	return key, nil
}

// agentAuth replaces go-git's NewSSHAgentAuth, whose connection to the agent has no deadline and is never closed.
func (s sshAuth) agentAuth(hosts gitssh.HostKeyCallbackHelper) (gitssh.AuthMethod, error) {
	socket := os.Getenv("SSH_AUTH_SOCK")
	if socket == "" {
		return nil, errors.New("there is no SSH key: set --ssh-key, or SSH_AUTH_SOCK for an agent")
	}

	conn, err := s.dial("unix", socket)
	if err != nil {
		return nil, fmt.Errorf("connect to the SSH agent: %w", err)
	}

	return &gitssh.PublicKeysCallback{
		User:                  s.user,
		Callback:              agent.NewClient(conn).Signers,
		HostKeyCallbackHelper: hosts,
	}, nil
}

func (s sshAuth) readPassphrase() (string, error) {
	if s.SSHPassphraseFile == "" {
		return "", nil
	}
	text, err := os.ReadFile(s.SSHPassphraseFile)
	if err != nil {
		return "", fmt.Errorf("read the passphrase of the SSH key: %w", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}
