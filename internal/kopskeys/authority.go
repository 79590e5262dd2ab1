package kopskeys

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
)

// A Purpose selects one of a cluster's certificate authorities, and describes the client certificates to issue from it.
type Purpose struct {
	// keysets are the names that kops has used for the CA's keyset, newest first.
	keysets []string
	subject pkix.Name
	// lifetime is how long a client certificate is valid.
	lifetime time.Duration
}

// Kubernetes is the purpose for admin access to the Kubernetes API, through the group system:masters. The lifetime of one hour
// covers a reconcile, and is below the 18 hours that kops export kubeconfig --admin defaults to.
var Kubernetes = Purpose{
	keysets:  []string{"kubernetes-ca", "ca"}, // kops before 1.22 used "ca"
	subject:  pkix.Name{CommonName: "quorate", Organization: []string{"system:masters"}},
	lifetime: time.Hour,
}

// Etcd returns the purpose for connecting to the members of the named etcd cluster. They give full access to every client of
// the CA. Connections last only seconds, so the lifetime is short. All etcd clusters share one CA, except Cilium's.
func Etcd(etcd string) Purpose {
	keyset := "etcd-clients-ca"
	if etcd == "cilium" {
		keyset += "-cilium"
	}
	return Purpose{keysets: []string{keyset}, subject: pkix.Name{CommonName: "quorate"}, lifetime: 5 * time.Minute}
}

// An Authority is one of a cluster's certificate authorities, with its private key.
type Authority struct {
	purpose     Purpose
	certificate *x509.Certificate
	key         crypto.Signer
	trusted     []*x509.Certificate
}

// String returns a fixed text, so that the private key is never printed.
func (Authority) String() string { return "the certificate authority of a cluster" }

// GoString is [Authority.String], for %#v.
func (a Authority) GoString() string { return a.String() }

// Open reads a certificate authority and its private key from the cluster's folder in the state store. If no keyset of the
// purpose can be read, it returns the error of the first.
func Open(ctx context.Context, s kopsstore.Store, folder string, purpose Purpose) (Authority, error) {
	// Any error leads to the older name, because S3 reports a missing object as denied to a caller that may not list the bucket.
	var firstErr error
	for _, name := range purpose.keysets {
		authority, err := readAuthority(ctx, s, folder, name, purpose)
		if err == nil {
			return authority, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return Authority{}, firstErr
}

// readAuthority reads the certificate authority in the named keyset.
func readAuthority(ctx context.Context, s kopsstore.Store, folder, name string, purpose Purpose) (Authority, error) {
	data, err := kopsstore.ReadPrivateKeyset(ctx, s, folder, name)
	if err != nil {
		return Authority{}, err // it names the object's URL
	}

	authority, err := parseAuthority(data, purpose)
	if err != nil {
		return Authority{}, fmt.Errorf("read keyset %s: %w", name, err)
	}
	return authority, nil
}

// parseAuthority parses a Keyset document, and checks that its primary key matches its primary certificate.
func parseAuthority(data []byte, purpose Purpose) (Authority, error) {
	keys, err := kopskeyset.Parse(data)
	if err != nil {
		return Authority{}, err
	}

	trusted, primary, err := trustedCertificates(keys)
	if err != nil {
		return Authority{}, err
	}
	if primary == nil {
		return Authority{}, errors.New("it has no certificate under its primaryId")
	}

	signer, err := primarySigner(keys)
	if err != nil {
		return Authority{}, err
	}
	if !isKeyOf(signer, primary) {
		return Authority{}, errors.New("its private key does not belong to its certificate")
	}

	return Authority{purpose: purpose, certificate: primary, key: signer, trusted: trusted}, nil
}

// isKeyOf reports whether a private key belongs to a certificate.
func isKeyOf(key crypto.Signer, certificate *x509.Certificate) bool {
	publicKey, canCompare := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return canCompare && publicKey.Equal(certificate.PublicKey)
}

// issueClientCertificate generates a key and signs a client certificate for it. The key never leaves the process.
func (a Authority) issueClientCertificate(now time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("generate a client key: %w", err)
	}

	template := &x509.Certificate{
		Subject:     a.purpose.subject,
		NotBefore:   now.Add(-5 * time.Minute), // allow for clock skew
		NotAfter:    now.Add(a.purpose.lifetime),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key.Public(), a.key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("sign a client certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// certificateCache reuses a client certificate for half its lifetime, because signing costs more than connecting.
type certificateCache struct {
	Authority

	mu     sync.Mutex
	cached *tls.Certificate
	issued time.Time
}

// currentCertificate returns the cached certificate. It issues a new one if that is too old or the clock has gone backwards.
func (c *certificateCache) currentCertificate(now time.Time) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	age := now.Sub(c.issued)
	if c.cached != nil && age >= 0 && age <= c.purpose.lifetime/2 {
		return c.cached, nil
	}

	fresh, err := c.issueClientCertificate(now)
	if err != nil {
		return nil, err
	}
	c.cached = &fresh
	c.issued = now
	return c.cached, nil
}

// ClientTLSConfig returns a client configuration that trusts the authorities. Each connection presents a client certificate from
// the first authority that its server accepts.
func ClientTLSConfig(now func() time.Time, authorities ...Authority) *tls.Config {
	roots := x509.NewCertPool()
	var caches []*certificateCache
	for _, authority := range authorities {
		caches = append(caches, &certificateCache{Authority: authority})
		for _, certificate := range authority.trusted {
			roots.AddCert(certificate)
		}
	}

	return &tls.Config{
		RootCAs:    roots,
		MinVersion: tls.VersionTLS12,
		Time:       now,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return chooseCertificate(caches, request, now)
		},
	}
}

// chooseCertificate returns the first client certificate that the server accepts. If it accepts none, the last one is returned, so
// that the server reports why.
func chooseCertificate(caches []*certificateCache, request *tls.CertificateRequestInfo, now func() time.Time) (*tls.Certificate, error) {
	last := &tls.Certificate{}
	for _, cache := range caches {
		certificate, err := cache.currentCertificate(now())
		if err != nil {
			return nil, err
		}
		if request.SupportsCertificate(certificate) == nil {
			return certificate, nil
		}
		last = certificate
	}
	return last, nil
}

// PEMSource returns a function that gives the trusted CA certificates, a current client certificate and its key, all PEM-encoded. It
// is for libraries that do not accept a [tls.Config].
func (a Authority) PEMSource(now func() time.Time) func() (trusted, certificate, key []byte, err error) {
	cache := &certificateCache{Authority: a}
	return func() (trusted, certificate, key []byte, err error) {
		client, err := cache.currentCertificate(now())
		if err != nil {
			return nil, nil, nil, err
		}

		der, err := x509.MarshalPKCS8PrivateKey(client.PrivateKey)
		if err != nil {
			return nil, nil, nil, fmt.Errorf("encode the client key: %w", err)
		}

		for _, ca := range a.trusted {
			trusted = append(trusted, encodePEM("CERTIFICATE", ca.Raw)...)
		}
		return trusted, encodePEM("CERTIFICATE", client.Certificate[0]), encodePEM("PRIVATE KEY", der), nil
	}
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// HTTP/2 sends all requests over one connection. If its server vanishes, as in a zone outage, only a ping detects that before TCP
// gives up, which takes 15 minutes. The values are client-go's defaults.
const (
	pingAfterSilence = 30 * time.Second
	pingTimeout      = 15 * time.Second
)

// Dial connects to an address.
type Dial = func(ctx context.Context, network, address string) (net.Conn, error)

// Transport returns a transport that authenticates to the cluster's API servers as an administrator. dial and proxy are as in
// [http.Transport], and may be nil.
//
// The API server checks a connection's client certificate on every request. The transport therefore reconnects with a new
// certificate after half the certificate's lifetime.
//
// The server's certificate must have serverName or, if that is empty, the host of the request.
func (a Authority) Transport(
	serverName string,
	dial Dial,
	proxy func(*http.Request) (*url.URL, error),
	now func() time.Time,
) http.RoundTripper {
	return &renewingTransport{authority: a, serverName: serverName, dial: dial, proxy: proxy, now: now}
}

// renewingTransport replaces its underlying transport before the client certificate expires.
type renewingTransport struct {
	authority  Authority
	serverName string
	dial       Dial
	proxy      func(*http.Request) (*url.URL, error)
	now        func() time.Time

	mu      sync.Mutex
	current *http.Transport
	renewAt time.Time
}

func (r *renewingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return r.currentTransport().RoundTrip(request)
}

// CloseIdleConnections closes the idle connections of the current transport.
func (r *renewingTransport) CloseIdleConnections() { r.currentTransport().CloseIdleConnections() }

// currentTransport returns the underlying transport, and first replaces it if it is due for renewal.
func (r *renewingTransport) currentTransport() *http.Transport {
	r.mu.Lock()
	defer r.mu.Unlock()

	now := r.now()
	if r.current != nil && now.Before(r.renewAt) {
		return r.current
	}

	if r.current != nil {
		r.current.CloseIdleConnections() // requests in progress keep their connections
	}
	r.renewAt = now.Add(r.authority.purpose.lifetime / 2)
	r.current = &http.Transport{
		DialContext:         r.dial,
		Proxy:               r.proxy,
		ForceAttemptHTTP2:   true,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,
		TLSClientConfig:     ClientTLSConfig(r.now, r.authority),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: pingAfterSilence, PingTimeout: pingTimeout},
	}
	r.current.TLSClientConfig.ServerName = r.serverName
	return r.current
}
