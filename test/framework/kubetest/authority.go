package kubetest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Authority is a certificate authority like the one that kops creates for a cluster. Certificate and Key are PEM-encoded.
type Authority struct {
	Certificate, Key []byte

	parsed *x509.Certificate
	key    *rsa.PrivateKey
}

// caValidity is the validity period of kops's CAs.
const caValidity = 10 * 365 * 24 * time.Hour

// NewAuthority creates a CA for a test.
func NewAuthority(t testing.TB) Authority {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kubernetes-ca"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(caValidity),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	signs, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return Authority{Certificate: encodePEM("CERTIFICATE", der), Key: encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)), parsed: signs, key: key}
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// WriteServingCertificate writes the API server's certificate and key to folder, along with the CA certificate, and returns their paths. The
// certificate is valid for the loopback address and for the API names of the test clusters.
func (a Authority) WriteServingCertificate(t testing.TB, folder string) (certificate, key string) {
	t.Helper()
	pair, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "kubernetes-master"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(365 * 24 * time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		DNSNames: []string{"localhost", "api.internal.ha.example.com", "api.internal.small.example.com"},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.parsed, pair.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, key = filepath.Join(folder, "server.crt"), filepath.Join(folder, "server.key")
	for name, data := range map[string][]byte{
		certificate: encodePEM("CERTIFICATE", der), key: encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(pair)), filepath.Join(folder, "ca.crt"): a.Certificate,
	} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return certificate, key
}

// Keyset returns the Keyset document that kops keeps in a state store, with or without the private key.
func (a Authority) Keyset(private bool) []byte {
	const id = "7411036785329271808923456789"
	secret := ""
	if private {
		secret = fmt.Sprintf("    privateMaterial: %s\n", base64.StdEncoding.EncodeToString(a.Key))
	}
	return fmt.Appendf(nil, `apiVersion: kops.k8s.io/v1alpha2
kind: Keyset
metadata:
  creationTimestamp: null
  name: kubernetes-ca
spec:
  keys:
  - id: "%s"
%s    publicMaterial: %s
  primaryId: "%s"
  type: Keypair
`, id, secret, base64.StdEncoding.EncodeToString(a.Certificate), id)
}
