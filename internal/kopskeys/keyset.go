package kopskeys

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
)

// StripPrivateKeys returns a Keyset document with its private keys removed.
func StripPrivateKeys(document string) (string, error) {
	k, err := kopskeyset.Parse([]byte(document))
	if err != nil {
		return "", err
	}

	for i := range k.Spec.Keys {
		k.Spec.Keys[i].Private = ""
	}

	text, err := yaml.Marshal(k)
	if err != nil {
		return "", fmt.Errorf("encode the keyset: %w", err)
	}
	return string(text), nil
}

// PublicPath returns the key under which Quorate stores the result of [StripPrivateKeys] or [SecretDigest] for the document with
// the given S3 ETag. The key is outside the cluster's folder, because kops refuses to delete a cluster whose folder has unknown
// files. The ETag distinguishes the keysets of successive clusters with the same name.
func PublicPath(cluster, name, etag string) string {
	return path.Join(".quorate", cluster, "pki", name+"-"+strings.Trim(etag, `"`)+".yaml")
}

// trustedCertificates returns the certificates that are not distrusted. primary is nil if the primary is not among them.
func trustedCertificates(k kopskeyset.Keyset) (all []*x509.Certificate, primary *x509.Certificate, err error) {
	for _, pair := range k.Spec.Keys {
		if pair.Distrusted != "" || pair.Public == "" {
			continue
		}

		pemData, err := base64.StdEncoding.DecodeString(pair.Public)
		if err != nil {
			return nil, nil, fmt.Errorf("certificate %s is not base64", pair.ID)
		}
		parsed, err := cert.ParseCertsPEM(pemData)
		if err != nil {
			return nil, nil, fmt.Errorf("parse certificate %s: %w", pair.ID, err)
		}

		all = append(all, parsed[0])
		if pair.ID == k.Spec.PrimaryID {
			primary = parsed[0]
		}
	}
	return all, primary, nil
}

// primarySigner returns the primary private key. It accepts all PEM formats that kops or a user may have written.
func primarySigner(k kopskeyset.Keyset) (crypto.Signer, error) {
	for _, pair := range k.Spec.Keys {
		if pair.ID != k.Spec.PrimaryID || pair.Private == "" {
			continue
		}

		pemData, err := base64.StdEncoding.DecodeString(pair.Private)
		if err != nil {
			return nil, fmt.Errorf("private key %s is not base64", pair.ID)
		}
		key, err := keyutil.ParsePrivateKeyPEM(pemData)
		if err != nil {
			return nil, fmt.Errorf("private key %s is not in a known PEM format", pair.ID)
		}

		signer, canSign := key.(crypto.Signer)
		if !canSign {
			return nil, fmt.Errorf("private key %s cannot sign certificates", pair.ID)
		}
		return signer, nil
	}
	return nil, errors.New("it has no private key under its primaryId")
}

// ReadCACertificates returns the trusted certificates of the Kubernetes CA from the nodeup configuration of a control-plane group, so
// it needs no access to private keys. s must be the cluster's folder.
func ReadCACertificates(ctx context.Context, s kopsstore.Store) ([]*x509.Certificate, error) {
	const folder = "igconfig/control-plane"
	files, err := s.List(ctx, folder)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, errors.New("the state store has no nodeup configuration in " + folder)
	}

	data, err := s.Read(ctx, files[0])
	if err != nil {
		return nil, err
	}

	var config struct {
		CAs map[string]string `yaml:"CAs"`
	}
	if err := yaml.Unmarshal(data, &config); err != nil {
		return nil, fmt.Errorf("parse %s: %w", files[0], err)
	}

	all, err := cert.ParseCertsPEM([]byte(config.CAs["kubernetes-ca"]))
	if err != nil {
		return nil, fmt.Errorf("parse the certificate of kubernetes-ca in %s: %w", files[0], err)
	}
	return all, nil
}
