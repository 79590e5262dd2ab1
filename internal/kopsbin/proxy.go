package kopsbin

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// maxRequestBytes is far above the largest file that kops writes to a state store.
const maxRequestBytes = 16 << 20

// newProxy returns a function that serves an HTTP proxy on a listener. The proxy makes no outgoing connections: it terminates
// TLS, and sends every request to the handler. It calls abort if kops rejects its certificate.
func newProxy(authority *certificateAuthority, handler http.Handler, abort func(error)) func(net.Listener) {
	config := &tls.Config{
		GetCertificate:   authority.issueCertificate,
		CurvePreferences: []tls.CurveID{tls.X25519},
		MinVersion:       tls.VersionTLS13,
	}

	return func(listener net.Listener) {
		tunnels := &tunnelListener{Listener: listener, conns: make(chan net.Conn), closed: make(chan struct{})}
		server := &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
		server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodConnect {
				http.MaxBytesHandler(handler, maxRequestBytes).ServeHTTP(w, r)
				return
			}

			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n") // a write error also fails the TLS handshake

			// The server closes a tunnel whose handshake has failed.
			tunnel := tls.Server(conn, config)
			if err := tunnel.HandshakeContext(r.Context()); isAlert(err) {
				abort(ErrProxyDistrusted)
			}
			tunnels.enqueue(tunnel)
		})

		// One server handles both the proxy's own connections and the decrypted ones inside them.
		go server.Serve(tunnels)
		_ = server.Serve(listener)
		_ = server.Close()
	}
}

// ErrProxyDistrusted means that kops does not accept the certificate of the proxy that answers its requests.
var ErrProxyDistrusted = errors.New("this kops ignores SSL_CERT_FILE, as one that was built before Go 1.27 does on macOS")

// distrustRemedy is a format for the version of kops. No image of Quorate is published yet, so the container builds it.
const distrustRemedy = "in a clone of Quorate, run make bin/kops-%s and give --kops-dir bin; " +
	"or use a container, with your manifests in ~/clusters: " +
	`docker run --rm -it -v "$PWD:/src" -v "$HOME/clusters:/clusters" -v "$HOME/.aws:/root/.aws" -e AWS_PROFILE -w /src ` +
	"golang:1.26 go run ./cmd/quorate plan /clusters --kops-sources download"

// isAlert reports whether the client has ended a TLS handshake with an alert. A client that only hangs up sends none.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// A tunnelListener hands the connections that were opened with CONNECT back to the server.
type tunnelListener struct {
	net.Listener
	conns  chan net.Conn
	closed chan struct{}
}

// enqueue hands a connection to Accept, or closes it if the listener is closed.
func (l *tunnelListener) enqueue(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		_ = conn.Close()
	}
}

func (l *tunnelListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept and enqueue. http.Server guarantees that it is called only once.
func (l *tunnelListener) Close() error {
	close(l.closed)
	return nil
}

// answerDNS answers every NS query with a dummy name server, and every other query with NXDOMAIN. kops rejects a cluster with a
// public zone unless it finds NS records for the zone. That is the only lookup that bypasses the HTTP proxy of kops's sandbox.
func answerDNS(query []byte) []byte {
	var message dnsmessage.Message
	if err := message.Unpack(query); err != nil {
		return nil
	}
	if len(message.Questions) != 1 {
		return nil
	}

	question := message.Questions[0]
	answer := dnsmessage.Message{Questions: message.Questions}
	answer.ID = message.ID
	answer.Response = true
	answer.Authoritative = true
	answer.RCode = dnsmessage.RCodeNameError

	if question.Type == dnsmessage.TypeNS {
		answer.RCode = dnsmessage.RCodeSuccess
		answer.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
			Body:   &dnsmessage.NSResource{NS: dnsmessage.MustNewName("ns.invalid.")},
		}}
	}

	packed, err := answer.Pack()
	if err != nil {
		return nil // kops reports the failed lookup
	}
	return packed
}

// A certificateAuthority signs certificates for any host that kops connects to. Only kops trusts it, and its key never leaves
// this process.
type certificateAuthority struct {
	certificate *x509.Certificate
	key         ed25519.PrivateKey
	pem         []byte
}

var loadAuthority = sync.OnceValues(func() (*certificateAuthority, error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the key of kops's proxy: %w", err)
	}

	// The validity does not depend on the clock: the process may run for years.
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "quorate proxy"},
		NotBefore:             time.Unix(0, 0),
		NotAfter:              time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return nil, fmt.Errorf("create the certificate of kops's proxy: %w", err)
	}

	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse the certificate of kops's proxy: %w", err)
	}
	return &certificateAuthority{
		certificate: certificate,
		key:         key,
		pem:         pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
	}, nil
})

func (a *certificateAuthority) issueCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	template := &x509.Certificate{
		DNSNames:  []string{hello.ServerName},
		NotBefore: a.certificate.NotBefore,
		NotAfter:  a.certificate.NotAfter,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, fmt.Errorf("issue a certificate for %s: %w", hello.ServerName, err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.key}, nil
}
