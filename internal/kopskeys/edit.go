package kopskeys

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// The secrets that kops does not generate, and that operators must supply.
const (
	CiliumPassword   = "ciliumpassword"
	DockerConfig     = "dockerconfig"
	EncryptionConfig = "encryptionconfig"
)

// Secrets are the names of those secrets.
var Secrets = []string{CiliumPassword, DockerConfig, EncryptionConfig}

// A SecretStore is a cluster's folder of secrets. Its errors never quote a secret.
type SecretStore struct{ folder kopsstore.Notes }

// OpenSecretStore opens the folder at a URL.
func OpenSecretStore(ctx context.Context, stores *kopsstore.Buckets, url string) (SecretStore, error) {
	folder, err := stores.OpenUnrestricted(ctx, url)
	if err != nil {
		return SecretStore{}, err
	}
	return SecretStore{folder: folder}, nil
}

// A SecretEdit is a new version of a secret that has been compared with the stored one, and is not written yet.
type SecretEdit struct {
	// Exists is set if the store has the secret already.
	Exists bool
	// Copy is the name under which the stored version is kept. It is empty if there is none, or if it equals the new one.
	Copy string
	// Dropped describes the keys that only the stored version has, without their values.
	Dropped []string
	// Digest identifies the two versions, and when the stored one was written.
	Digest string

	name, etag     string
	stored, wanted []byte
}

// Prepare checks the data for one of [Secrets], and compares it with the stored version. If there is one and replace is false, the
// error wraps [fs.ErrExist].
func (s SecretStore) Prepare(ctx context.Context, name string, data []byte, replace bool) (SecretEdit, error) {
	wanted, err := encodeSecret(name, data)
	if err != nil {
		return SecretEdit{}, err
	}
	edit := SecretEdit{name: name, wanted: wanted}

	// Unlike a read, the list needs no right to the secret.
	objects, err := s.folder.List(ctx, name)
	if err != nil {
		return SecretEdit{}, err
	}
	at := slices.IndexFunc(objects, func(object kopsstore.Object) bool { return object.Key == name })
	if at < 0 {
		return edit, nil
	}
	if !replace {
		return SecretEdit{}, fs.ErrExist
	}

	edit.Exists = true
	edit.stored, edit.etag, err = s.folder.Get(ctx, name)
	if err != nil {
		return SecretEdit{}, fmt.Errorf("read the version to keep: %w", err)
	}
	old, err := parseSecret(string(edit.stored))
	if err == nil && bytes.Equal(old, data) {
		return edit, nil
	}

	// The copy is beside the secret, so whatever protects that from other readers protects the copy too. Its name follows from
	// the stored version, so a repeated attempt adds no second one.
	written := objects[at].LastModified.UTC().Format("20060102T150405Z")
	edit.Copy = fmt.Sprintf("%s-%s-%.4x", name, written, sha256.Sum256([]byte(edit.etag)))
	edit.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %q %q", edit.Copy, edit.stored, wanted)))
	edit.Dropped = listDroppedKeys(name, old, data)
	return edit, nil
}

// Write keeps the stored version of a secret, and then writes the new one in kops's format. It fails if the secret has changed since
// [SecretStore.Prepare], because that version was neither compared nor kept.
func (s SecretStore) Write(ctx context.Context, edit SecretEdit) error {
	if edit.Copy != "" {
		if _, err := s.folder.Put(ctx, edit.Copy, edit.stored, kopsstore.AnyETag); err != nil {
			return fmt.Errorf("keep the stored version: %w", err)
		}
	}

	_, err := s.folder.Put(ctx, edit.name, edit.wanted, edit.etag)
	return err
}

// ReadCopy returns the data of a replaced version of the named secret, given its [SecretEdit.Copy].
func (s SecretStore) ReadCopy(ctx context.Context, name, copyName string) ([]byte, error) {
	if !strings.HasPrefix(copyName, name+"-") {
		return nil, errors.New("it is not a replaced version of this cluster's " + name)
	}

	document, _, err := s.folder.Get(ctx, copyName)
	if err != nil {
		return nil, err
	}
	return parseSecret(string(document))
}

// encodeSecret checks the data of the named secret, and returns the document that kops would store.
func encodeSecret(name string, data []byte) ([]byte, error) {
	var fields map[string]any
	isYAMLMapping := yaml.Unmarshal(data, &fields) == nil && len(fields) > 0
	if !isYAMLMapping || (name == DockerConfig && !json.Valid(data)) {
		return nil, errors.New("it must be a YAML document with fields, or JSON for dockerconfig")
	}

	document, err := json.Marshal(secret{Data: data})
	if err != nil {
		return nil, fmt.Errorf("encode the secret: %w", err)
	}

	// Otherwise a wrong form would show only when the addon is rendered.
	if "secrets/"+name == topology.CiliumPassword {
		if _, err := CiliumIPsecYAML(string(document)); err != nil {
			return nil, err
		}
	}
	return document, nil
}
