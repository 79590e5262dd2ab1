package kopskeys

import (
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"
	kopsyaml "sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/kopsstore"
)

// keyset is kops's document of kind Keyset, in v1alpha2.
type keyset struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string `yaml:"kind"`
	Metadata   struct {
		Name string `yaml:"name"`
	} `yaml:"metadata"`
	Spec struct {
		Type      string `yaml:"type"`
		PrimaryID string `yaml:"primaryId"`
		Keys      []item `yaml:"keys"`
	} `yaml:"spec"`
}

// item is one key pair: base64 of PEM. A key that is distrusted since some time counts no more.
type item struct {
	ID         string `yaml:"id"`
	Distrusted string `yaml:"distrustTimestamp,omitempty"`
	Public     string `yaml:"publicMaterial"`
	Private    string `yaml:"privateMaterial,omitempty"`
}

// parse says nothing of the text in its errors: it may be a key.
func parse(data []byte) (keyset, error) {
	var k keyset
	if err := yaml.Unmarshal(data, &k); err != nil || k.Kind != "Keyset" {
		return keyset{}, errors.New("it is no Keyset document as kops writes it")
	}
	return k, nil
}

// Public is the document of a keyset without its private keys.
func Public(document string) (string, error) {
	k, err := parse([]byte(document))
	if err != nil {
		return "", err
	}
	for i := range k.Spec.Keys {
		k.Spec.Keys[i].Private = ""
	}
	text, err := yaml.Marshal(k)
	return string(text), err
}

// secretOf is what is in a secret, by the secret's document.
func secretOf(document string) ([]byte, error) {
	var secret struct{ Data []byte }
	if json.Unmarshal([]byte(document), &secret) != nil || len(secret.Data) == 0 {
		return nil, errors.New("it is no secret as kops writes it") // and nothing is said of its text
	}
	return secret.Data, nil
}

// Digest is what kops tells instances of a secret, by the secret's document.
func Digest(document string) (string, error) {
	data, err := secretOf(document)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(data)
	return base64.URLEncoding.EncodeToString(sum[:]), nil
}

// IPsec is what kops copies into Cilium's addon, by the document of the secret ciliumpassword. kops's own YAML library
// writes it, for the addon's hash depends on where long lines break.
func IPsec(document string) (string, error) {
	data, err := secretOf(document)
	if err != nil {
		return "", err
	}
	var keys map[string]map[string]any
	if kopsyaml.Unmarshal(append([]byte("stringData:\n  "), data...), &keys) != nil || len(keys) != 1 {
		return "", errors.New("it is not of the form keys: KEY; write one that is: quorate secret ciliumpassword --from FILE --force")
	}
	text, err := kopsyaml.Marshal(keys)
	return string(text), err
}

// PublicPath is where Quorate keeps what [Public] or [Digest] gives of a document that S3 knows by that entity tag. It is
// beside the clusters' folders, for kops deletes no cluster in whose folder there is a file that it does not know;
// the tag tells keysets apart that were made after each other for clusters of one name.
func PublicPath(cluster, name, tag string) string {
	return path.Join(".quorate", cluster, "pki", name+"-"+strings.Trim(tag, `"`)+".yaml")
}

// certificates are those that are trusted.
func (k keyset) certificates() (all []*x509.Certificate, primary *x509.Certificate, err error) {
	for _, i := range k.Spec.Keys {
		if i.Distrusted != "" || i.Public == "" {
			continue
		}
		found, err := base64.StdEncoding.DecodeString(i.Public)
		if err != nil {
			return nil, nil, fmt.Errorf("certificate %s: it is not base64", i.ID)
		}
		parsed, err := cert.ParseCertsPEM(found)
		if err != nil {
			return nil, nil, fmt.Errorf("certificate %s: %w", i.ID, err)
		}
		all = append(all, parsed[0])
		if i.ID == k.Spec.PrimaryID {
			primary = parsed[0]
		}
	}
	return all, primary, nil
}

// signer is the primary key, in whatever form kops or a user wrote it.
func (k keyset) signer() (crypto.Signer, error) {
	for _, i := range k.Spec.Keys {
		if i.ID != k.Spec.PrimaryID || i.Private == "" {
			continue
		}
		text, err := base64.StdEncoding.DecodeString(i.Private)
		if err != nil {
			return nil, fmt.Errorf("private key %s: it is not base64", i.ID)
		}
		key, err := keyutil.ParsePrivateKeyPEM(text)
		signer, ok := key.(crypto.Signer)
		if err != nil || !ok {
			return nil, fmt.Errorf("private key %s: it is in no form that is known", i.ID)
		}
		return signer, nil
	}
	return nil, errors.New("it has no private key under its primaryId")
}

// Certificates reads the trusted certificates of the authority of Kubernetes where kops writes them down for the
// control plane. The store is the cluster's folder.
func Certificates(ctx context.Context, s kopsstore.Store) ([]*x509.Certificate, error) {
	const folder = "igconfig/control-plane"
	files, err := s.List(ctx, folder)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, errors.New("the state store has nothing below " + folder)
	}
	data, err := s.Read(ctx, files[0])
	if err != nil {
		return nil, err
	}
	var config struct {
		CAs map[string]string `yaml:"CAs"`
	}
	if err := yaml.Unmarshal(data, &config); err != nil {
		return nil, fmt.Errorf("read %s: %w", files[0], err)
	}
	all, err := cert.ParseCertsPEM([]byte(config.CAs["kubernetes-ca"]))
	if err != nil {
		return nil, fmt.Errorf("%s names no authority of Kubernetes: %w", files[0], err)
	}
	return all, nil
}
