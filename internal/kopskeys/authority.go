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
	"sync"
	"time"

	"github.com/quorate/quorate/internal/kopsstore"
)

// A Purpose is what an authority of a cluster signs for.
type Purpose struct {
	// keysets are the names under which kops keeps the authority, the newest first.
	keysets []string
	subject pkix.Name
	// lifetime is how long a client certificate is good for.
	lifetime time.Duration
}

// Kubernetes is the administration of a cluster: the organization is the group that Kubernetes lets do
// everything. An hour is no more than kops gives by --admin unasked (18 h) and no less than a reconcile takes.
var Kubernetes = Purpose{
	keysets: []string{"kubernetes-ca", "ca"}, // the second is that of kops before 1.22
	subject: pkix.Name{CommonName: "quorate", Organization: []string{"system:masters"}}, lifetime: time.Hour,
}

// Etcd is to ask the members of an etcd cluster, who let every client of the authority do everything. A
// connection to them lives for seconds. All etcd clusters share an authority, but for that of Cilium.
func Etcd(etcd string) Purpose {
	keyset := "etcd-clients-ca"
	if etcd == "cilium" {
		keyset += "-cilium"
	}
	return Purpose{keysets: []string{keyset}, subject: pkix.Name{CommonName: "quorate"}, lifetime: 5 * time.Minute}
}

// An Authority may sign for a cluster.
type Authority struct {
	purpose     Purpose
	certificate *x509.Certificate
	key         crypto.Signer
	trusted     []*x509.Certificate
}

// String keeps the key out of what is printed.
func (Authority) String() string { return "the certificate authority of a cluster" }

// GoString is [Authority.String], for %#v.
func (a Authority) GoString() string { return a.String() }

// Open reads an authority of a cluster with its private key. The folder is the cluster's in the store.
func Open(ctx context.Context, s kopsstore.Store, folder string, purpose Purpose) (a Authority, first error) {
	for _, name := range purpose.keysets {
		data, err := kopsstore.ReadPrivateKeyset(ctx, s, folder, name)
		if err == nil {
			if a, err = authorityOf(data, purpose); err == nil {
				return a, nil
			}
			err = fmt.Errorf("read keyset %s: %w", name, err)
		}
		first = cmp.Or(first, err)
	}
	return Authority{}, first
}

func authorityOf(data []byte, purpose Purpose) (Authority, error) {
	k, err := parse(data)
	if err != nil {
		return Authority{}, err
	}
	a := Authority{purpose: purpose}
	if a.trusted, a.certificate, err = k.certificates(); err != nil {
		return Authority{}, err
	}
	if a.certificate == nil {
		return Authority{}, errors.New("it has no certificate under its primaryId")
	}
	if a.key, err = k.signer(); err != nil {
		return Authority{}, err
	}
	if of, ok := a.key.Public().(interface{ Equal(crypto.PublicKey) bool }); !ok || !of.Equal(a.certificate.PublicKey) {
		return Authority{}, errors.New("its private key does not belong to its certificate")
	}
	return a, nil
}

// client signs a certificate for a new key, which never leaves the process.
func (a Authority) client(now time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		Subject:     a.purpose.subject,
		NotBefore:   now.Add(-5 * time.Minute), // clocks differ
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

// holder keeps a client certificate of an authority for half its life: a signature costs more than a connection.
type holder struct {
	Authority

	mu     sync.Mutex
	cached *tls.Certificate
	issued time.Time
}

func (h *holder) certificate(now time.Time) (*tls.Certificate, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if age := now.Sub(h.issued); h.cached == nil || age < 0 || age > h.purpose.lifetime/2 {
		fresh, err := h.client(now)
		if err != nil {
			return nil, err
		}
		h.cached = &fresh
		h.issued = now
	}
	return h.cached, nil
}

// TLS is for clients of servers that these authorities signed for. A connection gets a certificate by the authority that
// its server asks for.
func TLS(now func() time.Time, authorities ...Authority) *tls.Config {
	roots := x509.NewCertPool()
	var holders []*holder
	for _, a := range authorities {
		holders = append(holders, &holder{Authority: a})
		for _, c := range a.trusted {
			roots.AddCert(c)
		}
	}
	return &tls.Config{
		RootCAs: roots, MinVersion: tls.VersionTLS12, Time: now,
		GetClientCertificate: func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			mine := &tls.Certificate{} // if none is asked for, the server says what is wrong with the last
			for _, h := range holders {
				var err error
				if mine, err = h.certificate(now()); err != nil || asked.SupportsCertificate(mine) == nil {
					return mine, err
				}
			}
			return mine, nil
		},
	}
}

// PEM returns a source of client certificates with their keys, and of the certificates to trust, for a library that takes nothing else.
func (a Authority) PEM(now func() time.Time) func() (trusted, certificate, key []byte, err error) {
	h := &holder{Authority: a}
	return func() (trusted, certificate, key []byte, err error) {
		mine, err := h.certificate(now())
		if err != nil {
			return nil, nil, nil, err
		}
		der, err := x509.MarshalPKCS8PrivateKey(mine.PrivateKey)
		for _, c := range a.trusted {
			trusted = append(trusted, encode("CERTIFICATE", c.Raw)...)
		}
		return trusted, encode("CERTIFICATE", mine.Certificate[0]), encode("PRIVATE KEY", der), err
	}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
