// Package keyset reads and creates certificate authorities in the format of the kops state store.
//
// Each CA of a cluster is stored as a document of kind Keyset. A simulated node reads them as nodeup does, by the IDs in its
// configuration, and signs its own certificates. Tests create new ones. The product uses internal/kopskeys instead.
package keyset

import (
	"cmp"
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

// Keyset is a CA with all of its keys, oldest first.
type Keyset struct {
	Name    string
	Primary string // ID of the signing key
	Keys    []Key
}

// Key is one keypair of a CA.
type Key struct {
	ID           string // decimal; also the certificate's serial number
	Certificate  *x509.Certificate
	private      crypto.Signer
	distrustedAt string // empty if the key is trusted
}

// document is a kops v1alpha2 Keyset, as it is kept in the state store.
type document struct {
	APIVersion string            `yaml:"apiVersion"`
	Kind       string            `yaml:"kind"`
	Metadata   map[string]string `yaml:"metadata"`
	Spec       struct {
		Keys    []keysetItem `yaml:"keys"`
		Primary string       `yaml:"primaryId"`
		Type    string       `yaml:"type"`
	} `yaml:"spec"`
}

// keysetItem is one key of a document. Its key material is base64-encoded PEM.
type keysetItem struct {
	ID         string `yaml:"id"`
	Distrusted string `yaml:"distrustTimestamp,omitempty"`
	Private    string `yaml:"privateMaterial,omitempty"`
	Public     string `yaml:"publicMaterial"`
}

// caValidity is the validity period of kops's CAs.
const caValidity = 10 * 365 * 24 * time.Hour

// New creates a CA with one key.
func New(name string) (Keyset, error) {
	k := Keyset{Name: name}
	err := k.Rotate()
	return k, err
}

// Rotate adds a key and makes it the primary one.
func (k *Keyset) Rotate() error {
	if err := k.add(); err != nil {
		return err
	}
	k.Primary = k.Keys[len(k.Keys)-1].ID
	return nil
}

// Edit does to each document what kops does in one step of a rotation: add, promote or distrust.
func Edit(step string, documents map[string]string) (map[string]string, error) {
	edited := map[string]string{}
	for name, document := range documents {
		k, err := Parse([]byte(document))
		if err != nil {
			return nil, err
		}

		switch step {
		case "add":
			err = k.add()
		case "promote":
			k.Primary = k.Keys[len(k.Keys)-1].ID
		case "distrust":
			for i := 0; k.Keys[i].ID != k.Primary; i++ {
				k.Keys[i].distrustedAt = cmp.Or(k.Keys[i].distrustedAt, time.Now().UTC().Format(time.RFC3339))
			}
		}
		if err != nil {
			return nil, err
		}
		edited[name] = string(k.YAML())
	}
	return edited, nil
}

// TrustedIDs returns the IDs of the keys that are not distrusted. Unlike [Parse], it accepts a document without private keys.
func TrustedIDs(data []byte) (primary string, trusted []string, err error) {
	var d document
	if err := yaml.Unmarshal(data, &d); err != nil {
		return "", nil, errors.New("it is no Keyset document as kops writes it")
	}
	for _, key := range d.Spec.Keys {
		if key.Distrusted == "" {
			trusted = append(trusted, key.ID)
		}
	}
	return d.Spec.Primary, trusted, nil
}

// add adds a key that is only trusted.
func (k *Keyset) add() error {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return fmt.Errorf("make a key for %s: %w", k.Name, err)
	}
	// As in kops, IDs increase over time.
	serial := new(big.Int).Lsh(big.NewInt(time.Now().UnixNano()), 32)
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: k.Name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(caValidity),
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
	k.Keys = append(k.Keys, Key{ID: serial.String(), Certificate: certificate, private: private})
	return nil
}

// Parse parses a Keyset document. Its errors never quote the document, which contains private keys.
func Parse(data []byte) (Keyset, error) {
	var d document
	if err := yaml.Unmarshal(data, &d); err != nil || d.Kind != "Keyset" {
		return Keyset{}, errors.New("it is no Keyset document as kops writes it")
	}
	k := Keyset{Name: d.Metadata["name"], Primary: d.Spec.Primary}
	for _, i := range d.Spec.Keys {
		key, err := i.parseKey()
		if err != nil {
			return Keyset{}, fmt.Errorf("key %s: %w", i.ID, err)
		}
		k.Keys = append(k.Keys, key)
	}
	return k, nil
}

func (i keysetItem) parseKey() (Key, error) {
	key := Key{ID: i.ID, distrustedAt: i.Distrusted}
	public, private := decodePEM(i.Public), decodePEM(i.Private)
	if public == nil || private == nil {
		return Key{}, errors.New("it is not a certificate and a private key in PEM")
	}
	var err error
	if key.Certificate, err = x509.ParseCertificate(public.Bytes); err != nil {
		return Key{}, err
	}
	if key.private, err = x509.ParsePKCS1PrivateKey(private.Bytes); err != nil { // kops writes no other format
		return Key{}, errors.New("its private key is not in PKCS #1")
	}
	return key, nil
}

// decodePEM decodes base64-encoded PEM. It returns nil if material is invalid.
func decodePEM(material string) *pem.Block {
	text, err := base64.StdEncoding.DecodeString(material)
	if err != nil {
		return nil
	}
	block, _ := pem.Decode(text)
	return block
}

// YAML returns the Keyset document for the state store.
func (k Keyset) YAML() []byte {
	d := document{APIVersion: "kops.k8s.io/v1alpha2", Kind: "Keyset", Metadata: map[string]string{"name": k.Name}}
	d.Spec.Primary, d.Spec.Type = k.Primary, "Keypair"
	for _, key := range k.Keys {
		d.Spec.Keys = append(d.Spec.Keys, keysetItem{
			ID: key.ID, Distrusted: key.distrustedAt,
			Public:  base64.StdEncoding.EncodeToString(encodePEM("CERTIFICATE", key.Certificate.Raw)),
			Private: base64.StdEncoding.EncodeToString(encodeKeyPEM(key.private)),
		})
	}
	data, err := yaml.Marshal(d)
	if err != nil {
		panic(err) // the document contains only strings
	}
	return data
}

// Key returns the key with the given ID, which comes from a node's configuration. It fails if the key was removed, even if
// there is a newer one: a node must not sign with a key that is not in its configuration.
func (k Keyset) Key(id string) (Key, error) {
	for _, key := range k.Keys {
		if key.ID == id {
			return key, nil
		}
	}
	return Key{}, fmt.Errorf("keyset %s has no key %s", k.Name, id)
}

// Trusted returns the PEM bundle of all certificates that are not distrusted.
func (k Keyset) Trusted() []byte {
	var bundle []byte
	for _, key := range k.Keys {
		if key.distrustedAt == "" {
			bundle = append(bundle, encodePEM("CERTIFICATE", key.Certificate.Raw)...)
		}
	}
	return bundle
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
