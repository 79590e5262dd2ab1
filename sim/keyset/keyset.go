// Package keyset reads and creates certificate authorities in the format of the kops state store.
//
// Each CA of a cluster is stored as a document of kind Keyset. A simulated node reads them as nodeup does, by the IDs in its
// configuration, and signs its own certificates. Tests create new ones. The product uses internal/kopskeys instead.
package keyset

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"time"

	"go.yaml.in/yaml/v4"
)

// Keyset is an authority with all its keys, the oldest first.
type Keyset struct {
	Name    string
	Primary string // id of the key that signs
	Keys    []Key
}

// Key is one pair of an authority.
type Key struct {
	ID          string // decimal; it is the certificate's serial number as well
	Certificate *x509.Certificate
	private     crypto.Signer
	distrusted  string // since when; empty for a key that is trusted
}

// document is the form in the store, kops's v1alpha2.
type document struct {
	APIVersion string            `yaml:"apiVersion"`
	Kind       string            `yaml:"kind"`
	Metadata   map[string]string `yaml:"metadata"`
	Spec       struct {
		Keys    []item `yaml:"keys"`
		Primary string `yaml:"primaryId"`
		Type    string `yaml:"type"`
	} `yaml:"spec"`
}

// item is one key: base64 of PEM.
type item struct {
	ID         string `yaml:"id"`
	Distrusted string `yaml:"distrustTimestamp,omitempty"`
	Private    string `yaml:"privateMaterial,omitempty"`
	Public     string `yaml:"publicMaterial"`
}

// authorityLife is what kops gives its authorities.
const authorityLife = 10 * 365 * 24 * time.Hour

// New makes an authority with one key.
func New(name string) (Keyset, error) {
	k := Keyset{Name: name}
	return k, k.Rotate()
}

// Rotate adds a key and makes it the primary one.
func (k *Keyset) Rotate() error {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return fmt.Errorf("make a key for %s: %w", k.Name, err)
	}
	// As in kops, ids grow with time.
	serial := new(big.Int).Lsh(big.NewInt(time.Now().UnixNano()), 32)
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: k.Name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(authorityLife),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return fmt.Errorf("make a certificate for %s: %w", k.Name, err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}
	k.Primary = serial.String()
	k.Keys = append(k.Keys, Key{ID: k.Primary, Certificate: certificate, private: private})
	return nil
}

// Parse reads a document of the store. Its errors say nothing of the text: that holds private keys.
func Parse(data []byte) (Keyset, error) {
	var d document
	if err := yaml.Unmarshal(data, &d); err != nil || d.Kind != "Keyset" {
		return Keyset{}, errors.New("it is no Keyset document as kops writes it")
	}
	k := Keyset{Name: d.Metadata["name"], Primary: d.Spec.Primary}
	for _, i := range d.Spec.Keys {
		key, err := i.key()
		if err != nil {
			return Keyset{}, fmt.Errorf("key %s: %w", i.ID, err)
		}
		k.Keys = append(k.Keys, key)
	}
	return k, nil
}

func (i item) key() (Key, error) {
	key := Key{ID: i.ID, distrusted: i.Distrusted}
	public, private := decode(i.Public), decode(i.Private)
	if public == nil || private == nil {
		return Key{}, errors.New("it is not a certificate and a private key in PEM")
	}
	var err error
	if key.Certificate, err = x509.ParseCertificate(public.Bytes); err != nil {
		return Key{}, err
	}
	if key.private, err = x509.ParsePKCS1PrivateKey(private.Bytes); err != nil { // kops makes no others
		return Key{}, errors.New("its private key is not in PKCS #1")
	}
	return key, nil
}

// decode gives nil for what is not PEM in base64.
func decode(material string) *pem.Block {
	text, err := base64.StdEncoding.DecodeString(material)
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(text)
	return block
}

// YAML is the document for the store.
func (k Keyset) YAML() []byte {
	d := document{APIVersion: "kops.k8s.io/v1alpha2", Kind: "Keyset", Metadata: map[string]string{"name": k.Name}}
	d.Spec.Primary, d.Spec.Type = k.Primary, "Keypair"
	for _, key := range k.Keys {
		d.Spec.Keys = append(d.Spec.Keys, item{
			ID: key.ID, Distrusted: key.distrusted,
			Public:  base64.StdEncoding.EncodeToString(pemOf("CERTIFICATE", key.Certificate.Raw)),
			Private: base64.StdEncoding.EncodeToString(pemOfKey(key.private)),
		})
	}
	data, err := yaml.Marshal(d)
	if err != nil {
		panic(err) // it consists of strings
	}
	return data
}

// Key finds a key by the id that a node's configuration names. One that has left the keyset is an error, also
// if there is a newer one: the node must not sign with what its configuration does not know.
func (k Keyset) Key(id string) (Key, error) {
	for _, key := range k.Keys {
		if key.ID == id {
			return key, nil
		}
	}
	return Key{}, fmt.Errorf("keyset %s has no key %s", k.Name, id)
}

// Trusted is the bundle of all certificates that are not distrusted, in PEM.
func (k Keyset) Trusted() []byte {
	var bundle []byte
	for _, key := range k.Keys {
		if key.distrusted == "" {
			bundle = append(bundle, pemOf("CERTIFICATE", key.Certificate.Raw)...)
		}
	}
	return bundle
}

func pemOf(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
