package keyset

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"slices"
	"time"
)

// Subject describes the certificate to issue.
type Subject struct {
	Name         string
	Organization []string
	Names        []string // DNS names and IP addresses; empty strings are skipped
	Usages       []x509.ExtKeyUsage
}

// The extended key usages of client certificates, server certificates, and certificates that are both.
var (
	Client = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	Server = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	Both   = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
)

// Pair is an issued certificate and its key, in PEM.
type Pair struct{ Certificate, Key []byte }

// certificateValidity is the validity period that etcd-manager uses. No simulation runs that long.
const certificateValidity = 2 * 365 * 24 * time.Hour

// Issue signs a certificate for a new key. It uses ECDSA because that is fast, and nothing depends on the key type.
func (k Key) Issue(s Subject) (Pair, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return Pair{}, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: s.Name, Organization: s.Organization},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(certificateValidity),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: s.Usages,
	}
	for _, name := range s.Names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else if name != "" && !slices.Contains(template.DNSNames, name) {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, k.Certificate, private.Public(), k.private)
	if err != nil {
		return Pair{}, fmt.Errorf("issue a certificate for %s: %w", s.Name, err)
	}
	return Pair{Certificate: encodePEM("CERTIFICATE", der), Key: encodeKeyPEM(private)}, nil
}

// TLS returns the pair as a tls.Certificate.
func (p Pair) TLS() (tls.Certificate, error) { return tls.X509KeyPair(p.Certificate, p.Key) }

// Pool returns a certificate pool for a PEM bundle.
func Pool(bundle []byte) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(bundle)
	return pool
}

func encodeKeyPEM(key crypto.Signer) []byte {
	if rsaKey, ok := key.(*rsa.PrivateKey); ok {
		return encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaKey))
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err) // this package creates and parses only supported key types
	}
	return encodePEM("PRIVATE KEY", der)
}
