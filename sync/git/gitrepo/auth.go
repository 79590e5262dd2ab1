package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/go-git/go-git/v5/plumbing/transport"
	githttp "github.com/go-git/go-git/v5/plumbing/transport/http"
	gitssh "github.com/go-git/go-git/v5/plumbing/transport/ssh"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/quorate/quorate/internal/watchdog"
)

// Auth holds the credentials for a remote, or where to find them. Files are read and GetCredentials is called for each request, so
// secrets can be rotated without a restart. The zero value uses the credentials in the URL, or the running agent for SSH. SSH
// hosts are always checked against known_hosts.
type Auth struct {
	// Token is sent over HTTPS as the password. The user is the one in the URL, or else "git", which every Git host accepts
	// with a token.
	Token string
	// GetCredentials, if set, supplies user name and password in place of Token. GitHub App tokens need it: they expire after an hour.
	GetCredentials func(ctx context.Context) (username, password string, err error)
	// DropCredentials, if set, is called when the host has refused those in a poll.
	DropCredentials func()

	// SSHKeyFile is a private key in PEM; if it is empty, the agent is used. SSHPassphraseFile contains the key's passphrase.
	// KnownHosts defaults to $SSH_KNOWN_HOSTS, and then to OpenSSH's usual files.
	SSHKeyFile        string
	SSHPassphraseFile string
	KnownHosts        []string
}

// validateFor rejects unsupported schemes, and credentials that would be sent over plain HTTP to another host.
func (a Auth) validateFor(ep *transport.Endpoint) error {
	switch ep.Protocol {
	case "https", "ssh", "file":
		return nil
	case "http":
		hasSecretInURL := ep.User != "" || ep.Password != "" // a token can be given as the user
		hasSecret := a.Token != "" || a.GetCredentials != nil || hasSecretInURL
		if hasSecret && !isLoopback(ep.Host) {
			return errors.New("a token or password is only sent over https")
		}
		return nil
	}
	return fmt.Errorf("scheme %s:// is not supported; use a path, file, https or ssh", ep.Protocol)
}

// authMethod returns the authentication for the endpoint's protocol. It returns nil if there is nothing to add to the URL.
// Every network operation starts here, with its deadline in ctx. Its SSH connections close when ctx ends.
func (a Auth) authMethod(ctx context.Context, ep *transport.Endpoint) (transport.AuthMethod, error) {
	watchdog.Heartbeat(ctx)

	switch ep.Protocol {
	case "http", "https":
		return a.httpAuth(ctx, ep)
	case "ssh":
		port := cmp.Or(ep.Port, gitssh.DefaultPort)
		return sshAuth{
			Auth: a,
			user: cmp.Or(ep.User, gitssh.DefaultUsername),
			addr: net.JoinHostPort(ep.Host, strconv.Itoa(port)),
			dial: newSSHDialer(ctx),
		}, nil
	}
	return nil, nil
}

func (a Auth) httpAuth(ctx context.Context, ep *transport.Endpoint) (transport.AuthMethod, error) {
	username := ""
	password := a.Token
	if a.GetCredentials != nil {
		var err error
		if username, password, err = a.GetCredentials(ctx); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrAuth, err)
		}
	}

	if password == "" {
		return nil, nil
	}
	return &githttp.BasicAuth{Username: cmp.Or(username, ep.User, "git"), Password: password}, nil
}

// sshAuth reads the key, agent and known hosts for each connection, so that Quorate needs no restart after a key rotation or
// an agent restart.
type sshAuth struct {
	Auth
	user, addr string
	dial       sshDialer
}

func (sshAuth) Name() string     { return "ssh" }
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

func isLoopback(host string) bool {
	if host == "localhost" {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsLoopback()
}
