package kopskeys

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/quorate/quorate/internal/kopsstore"
)

// A testCA is the certificate and private key of a certificate authority.
type testCA struct {
	certificate *x509.Certificate
	key         *rsa.PrivateKey
}

func newTestCA(t *testing.T, name string) testCA {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(10, 0, 0),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return testCA{certificate, key}
}

func encodeMaterial(kind string, der []byte) string {
	return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (ca testCA) public() string { return encodeMaterial("CERTIFICATE", ca.certificate.Raw) }
func (ca testCA) private() string {
	return encodeMaterial("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(ca.key))
}

// keysetEntry returns the YAML of one key of a keyset. It omits empty fields.
func keysetEntry(id, public, private, distrusted string) string {
	text := "  - id: \"" + id + "\"\n"
	for field, value := range map[string]string{"publicMaterial": public, "privateMaterial": private, "distrustTimestamp": distrusted} {
		if value != "" {
			text += "    " + field + ": \"" + value + "\"\n"
		}
	}
	return text
}

func keysetDocument(primary string, entries ...string) string {
	return "apiVersion: kops.k8s.io/v1alpha2\nkind: Keyset\nmetadata:\n  creationTimestamp: null\n  name: kubernetes-ca\nspec:\n  keys:\n" +
		strings.Join(entries, "") + "  primaryId: \"" + primary + "\"\n  type: Keypair\n"
}

// newStore returns a local state store that has the given keyset documents below pki.
func newStore(t *testing.T, documents map[string]string) kopsstore.Store {
	t.Helper()
	dir := t.TempDir()
	for name, text := range documents {
		path := filepath.Join(dir, "pki", name, "keyset.yaml")
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := kopsstore.NewBuckets("", nil).Open(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// startServer starts a TLS server with a certificate from the CA. It verifies client certificates according to clientAuth, at
// the time that now returns. It responds with the subject and the remaining lifetime of the client's certificate.
func (ca testCA) startServer(t *testing.T, clientAuth tls.ClientAuthType, now func() time.Time) *httptest.Server {
	t.Helper()
	return ca.startServerOn(t, nil, clientAuth, now)
}

// startServerOn is like startServer, but uses the listener unless it is nil.
func (ca testCA) startServerOn(t *testing.T, listener net.Listener, clientAuth tls.ClientAuthType, now func() time.Time) *httptest.Server {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{"api.ha.example.com"},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.certificate, key.Public(), ca.key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.certificate)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.TLS.PeerCertificates[0]
		if now().After(c.NotAfter) {
			http.Error(w, "expired", http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, "%s %v %s", c.Subject.CommonName, c.Subject.Organization, c.NotAfter.Sub(now()))
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, ClientAuth: clientAuth, ClientCAs: roots, Time: now}
	if listener != nil {
		s.Listener.Close()
		s.Listener = listener
	}
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func TestAdminCertificateLastsAnHourAndIsRenewed(t *testing.T) {
	ca := newTestCA(t, "kubernetes-ca")
	clock := time.Now()
	now := func() time.Time { return clock }
	server := ca.startServer(t, tls.RequireAndVerifyClientCert, now)
	a, err := Open(t.Context(), newStore(t, map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))}), "", Kubernetes)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: a.Transport("", dialerFor(server), nil, now)}
	for i := range 20 { // one client for five hours
		response, err := client.Get("https://api.ha.example.com/")
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if !strings.HasPrefix(string(body), "quorate [system:masters] ") || response.StatusCode != http.StatusOK {
			t.Fatalf("after %d × 15 minutes: got %s: %s, want 200 for quorate in system:masters", i, response.Status, body)
		}
		left, err := time.ParseDuration(string(body[strings.LastIndexByte(string(body), ' ')+1:]))
		if err != nil || left > time.Hour || left < 25*time.Minute {
			t.Errorf("after %d × 15 minutes: the certificate expires in %v (%v), want 25 to 60 minutes", i, left, err)
		}
		clock = clock.Add(15 * time.Minute)
	}
}

// A blackholeConn discards what is written to it once dropping is set, like a connection to an instance in a failed zone.
type blackholeConn struct {
	net.Conn
	dropping atomic.Bool
}

func (c *blackholeConn) Write(b []byte) (int, error) {
	if c.dropping.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestConnectionToAVanishedServerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := newTestCA(t, "kubernetes-ca")
		listener := bufconn.Listen(1 << 16)
		ca.startServerOn(t, listener, tls.RequireAndVerifyClientCert, time.Now)
		a, err := parseAuthority([]byte(keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))), Kubernetes)
		if err != nil {
			t.Fatal(err)
		}
		var latest atomic.Pointer[blackholeConn]
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := listener.DialContext(ctx)
			latest.Store(&blackholeConn{Conn: conn})
			return latest.Load(), err
		}
		client := &http.Client{Transport: a.Transport("", dial, nil, time.Now), Timeout: 20 * time.Second}
		defer client.CloseIdleConnections()
		get := func() error {
			response, err := client.Get("https://api.ha.example.com/")
			if err != nil {
				return err
			}
			return response.Body.Close()
		}
		if err := get(); err != nil {
			t.Fatal(err)
		}

		latest.Load().dropping.Store(true)
		for start := time.Now(); get() != nil; {
			if time.Since(start) > time.Minute {
				t.Fatal("requests still go to the vanished server after a minute")
			}
		}
	})
}

func dialerFor(s *httptest.Server) Dial {
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, s.Listener.Addr().String())
	}
}

func TestServerOfAnotherCAIsRejected(t *testing.T) {
	ca, otherCA := newTestCA(t, "kubernetes-ca"), newTestCA(t, "kubernetes-ca")
	server := otherCA.startServer(t, tls.RequireAnyClientCert, time.Now) // accepts any client certificate
	a, err := parseAuthority([]byte(keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))), Kubernetes)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: a.Transport("", dialerFor(server), nil, time.Now)}
	response, err := client.Get("https://api.ha.example.com/")
	if err == nil {
		response.Body.Close()
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); !unknown {
		t.Errorf("error = %v, want UnknownAuthorityError for a server of another CA", err)
	}
}

// Cilium's etcd has its own CA, and one TLS configuration is used for all etcd clusters.
func TestClientCertificateMatchesServerCA(t *testing.T) {
	main, cilium := newTestCA(t, "etcd-clients-ca"), newTestCA(t, "etcd-clients-ca-cilium")
	s := newStore(t, map[string]string{
		"private/etcd-clients-ca":        keysetDocument("1", keysetEntry("1", main.public(), main.private(), "")),
		"private/etcd-clients-ca-cilium": keysetDocument("1", keysetEntry("1", cilium.public(), cilium.private(), "")),
	})
	var authorities []Authority
	for _, etcd := range []string{"events", "cilium"} {
		a, err := Open(t.Context(), s, "", Etcd(etcd))
		if err != nil {
			t.Fatal(err)
		}
		authorities = append(authorities, a)
	}
	for _, ca := range []testCA{main, cilium} {
		server := ca.startServer(t, tls.RequireAndVerifyClientCert, time.Now)
		client := &http.Client{Transport: &http.Transport{DialContext: dialerFor(server), TLSClientConfig: ClientTLSConfig(time.Now, authorities...)}}
		response, err := client.Get("https://api.ha.example.com/")
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if !strings.HasPrefix(string(body), "quorate [] 4m5") {
			t.Errorf("%s: client certificate = %s, want no groups and a lifetime of five minutes", ca.certificate.Subject.CommonName, body)
		}
	}
}

func TestServerOfDistrustedCAIsRejected(t *testing.T) {
	old, current := newTestCA(t, "old"), newTestCA(t, "new")
	a, err := parseAuthority([]byte(keysetDocument("2", keysetEntry("1", old.public(), old.private(), "2026-01-01T00:00:00Z"), keysetEntry("2", current.public(), current.private(), ""))), Etcd("main"))
	if err != nil {
		t.Fatal(err)
	}
	server := old.startServer(t, tls.RequireAnyClientCert, time.Now)
	client := &http.Client{Transport: &http.Transport{DialContext: dialerFor(server), TLSClientConfig: ClientTLSConfig(time.Now, a)}}
	response, err := client.Get("https://api.ha.example.com/")
	if err == nil {
		response.Body.Close()
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); !unknown {
		t.Errorf("error = %v, want UnknownAuthorityError for a server of the distrusted CA", err)
	}
}

func TestOpenReadsValidKeysetsAndRejectsInvalidOnes(t *testing.T) {
	ca, old := newTestCA(t, "new"), newTestCA(t, "old")
	ec, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(ca.key)
	if err != nil {
		t.Fatal(err)
	}
	ecDER, err := x509.MarshalECPrivateKey(ec)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		documents map[string]string
		wantErr   string // empty if Open must succeed
	}{
		"as kops writes it":              {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))}, ""},
		"under the name before 1.22":     {map[string]string{"private/ca": keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))}, ""},
		"with a key that is rotated out": {map[string]string{"private/kubernetes-ca": keysetDocument("2", keysetEntry("1", old.public(), "", "2026-01-01T00:00:00Z"), keysetEntry("2", ca.public(), ca.private(), ""))}, ""},
		"in PKCS #8":                     {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), encodeMaterial("PRIVATE KEY", pkcs8), ""))}, ""},
		"the key of another pair":        {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), old.private(), ""))}, "does not belong"},
		"an elliptic key of another":     {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), encodeMaterial("EC PRIVATE KEY", ecDER), ""))}, "does not belong"},
		"no key under the primary":       {map[string]string{"private/kubernetes-ca": keysetDocument("2", keysetEntry("1", old.public(), old.private(), ""), keysetEntry("2", ca.public(), "", ""))}, "no private key under its primaryId"},
		"a distrusted primary":           {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), "2026-01-01T00:00:00Z"))}, "no certificate under its primaryId"},
		"a bundle of another kind":       {map[string]string{"private/kubernetes-ca": "kind: Secret\n"}, "not a kops Keyset document"},
		"a key that is not base64":       {map[string]string{"private/kubernetes-ca": keysetDocument("1", keysetEntry("1", ca.public(), "***", ""))}, "not base64"},
		"nothing":                        {nil, "kubernetes-ca"},
	} {
		t.Run(name, func(t *testing.T) {
			a, err := Open(t.Context(), newStore(t, c.documents), "", Kubernetes)
			if c.wantErr == "" && (err != nil || a.certificate.Subject.CommonName != "new") {
				t.Errorf("Open = %v, %v; want the CA named new", a, err)
			}
			if c.wantErr != "" && (err == nil || !strings.Contains(err.Error(), c.wantErr)) {
				t.Errorf("error = %v, want %q", err, c.wantErr)
			}
		})
	}
}

func TestCACertificatesAreReadFromNodeupConfig(t *testing.T) {
	dir := t.TempDir()
	s, err := kopsstore.NewBuckets("", nil).Open(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ReadCACertificates(t.Context(), s); err == nil {
		t.Error("ReadCACertificates succeeded on an empty store, want an error")
	}
	folder := filepath.Join(dir, "igconfig/control-plane/masters")
	bundle := append(encodePEM("CERTIFICATE", newTestCA(t, "now").certificate.Raw), encodePEM("CERTIFICATE", newTestCA(t, "next").certificate.Raw)...)
	config := "CAs:\n  kubernetes-ca: |\n    " + strings.ReplaceAll(strings.TrimSpace(string(bundle)), "\n", "\n    ")
	if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(filepath.Join(folder, "nodeupconfig.yaml"), []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
	all, err := ReadCACertificates(t.Context(), s)
	if err != nil || len(all) != 2 || all[0].Subject.CommonName != "now" || all[1].Subject.CommonName != "next" {
		t.Errorf("ReadCACertificates = %v, %v; want the certificates named now and next", all, err)
	}
}

func TestAKeyIsNeverPrinted(t *testing.T) {
	ca := newTestCA(t, "kubernetes-ca")
	text := keysetDocument("1", keysetEntry("1", ca.public(), ca.private(), ""))
	a, err := parseAuthority([]byte(text), Kubernetes)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "%v %+v %#v %s", a, a, a, a)
	slog.New(slog.NewTextHandler(&out, nil)).Info("look", "authority", a)
	_, parseErr := parseAuthority([]byte(strings.Replace(text, "kind: Keyset", "kind: [Keyset", 1)), Kubernetes)
	fmt.Fprintln(&out, parseErr)
	for _, secret := range []string{ca.private()[100:140], ca.key.D.String(), ca.key.Primes[0].String()} {
		if strings.Contains(out.String(), secret) {
			t.Errorf("the output contains a private key: %s", &out)
		}
	}
}
