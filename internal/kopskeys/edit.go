package kopskeys

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// Secrets are the names of the secrets that kops does not generate, and that operators must supply.
var Secrets = []string{"ciliumpassword", "dockerconfig", "encryptionconfig"}

// PutSecret writes one of [Secrets] to a cluster's secrets folder, in kops's format. If the secret exists and replace is false,
// the error wraps [fs.ErrExist]. Errors never quote the data.
func PutSecret(ctx context.Context, stores *kopsstore.Buckets, url, name string, data []byte, replace bool) error {
	document, err := encodeSecret(name, data)
	if err != nil {
		return err
	}

	folder, err := stores.OpenUnrestricted(ctx, url)
	if err != nil {
		return err
	}

	etag := ""
	if replace {
		etag = kopsstore.AnyETag
	}
	_, err = folder.Put(ctx, name, document, etag)
	return err
}

// encodeSecret checks the data of the named secret, and returns the document that kops would store.
func encodeSecret(name string, data []byte) ([]byte, error) {
	var fields map[string]any
	isYAMLMapping := yaml.Unmarshal(data, &fields) == nil && len(fields) > 0
	if !isYAMLMapping || (name == "dockerconfig" && !json.Valid(data)) {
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

// Rotate reads the keysets in a cluster's pki folder, calls edit with their documents by name, and writes the documents that
// edit returns. It covers all keysets that kops rotates, or just the one named by only. It returns the names of the keysets
// that it wrote, even beside an error, because those writes have taken effect.
//
// Writes are conditional on the ETag, so edit's checks hold for what is written. If another writer has changed a keyset
// meanwhile, Rotate leaves that keyset alone and stops with an error.
func Rotate(
	ctx context.Context,
	stores *kopsstore.Buckets,
	url, only string,
	edit func(map[string]string) (map[string]string, error),
) (written []string, err error) {
	folder, err := stores.OpenUnrestricted(ctx, url)
	if err != nil {
		return nil, err
	}

	keysets, etags, err := readRotatableKeysets(ctx, folder, only)
	if err != nil {
		return nil, err
	}
	if len(keysets) == 0 {
		return nil, fmt.Errorf("%sprivate has no such keyset; only certificate authorities and service-account can be rotated", url)
	}

	edited, err := edit(keysets)
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(edited)) {
		_, err := folder.Put(ctx, "private/"+name+"/keyset.yaml", []byte(edited[name]), etags[name])
		if errors.Is(err, fs.ErrExist) {
			return written, fmt.Errorf("another writer changed the keyset %s meanwhile; run the command again", name)
		}
		if err != nil {
			return written, err
		}
		written = append(written, name)
	}
	return written, nil
}

// readRotatableKeysets returns the documents and the ETags of the keysets that kops rotates, by name. If only is set, it skips
// all others.
func readRotatableKeysets(ctx context.Context, pki kopsstore.Notes, only string) (documents, etags map[string]string, err error) {
	objects, err := pki.List(ctx, "private/")
	if err != nil {
		return nil, nil, err
	}

	documents = map[string]string{}
	etags = map[string]string{}
	for _, object := range objects {
		name := topology.StoreSecret{Path: "pki/" + object.Key}.Keyset()
		isRotatable := !strings.Contains(name, "/") && (name == "service-account" || strings.Contains(name, "-ca"))
		isSelected := only == "" || name == only
		if !isRotatable || !isSelected {
			continue
		}

		data, etag, err := pki.Get(ctx, object.Key)
		if err != nil {
			return nil, nil, err
		}
		documents[name] = string(data)
		etags[name] = etag
	}
	return documents, etags, nil
}
