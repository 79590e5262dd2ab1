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
	"github.com/quorate/quorate/topology"
)

// Secrets are the names of the secrets that kops does not generate, and that operators must supply.
var Secrets = []string{"ciliumpassword", "dockerconfig", "encryptionconfig"}

// PutSecret writes one of [Secrets] to a cluster's secrets folder, in kops's format. If the secret exists and replace is false,
// the error wraps [fs.ErrExist]. Errors never quote the data.
func PutSecret(ctx context.Context, stores *kopsstore.Buckets, url, name string, data []byte, replace bool) error {
	var fields map[string]any
	isYAMLMapping := yaml.Unmarshal(data, &fields) == nil && len(fields) > 0
	if !isYAMLMapping || (name == "dockerconfig" && !json.Valid(data)) {
		return errors.New("it must be a YAML document with fields, or JSON for dockerconfig")
	}

	document, err := json.Marshal(struct{ Data []byte }{data})
	if err == nil && "secrets/"+name == topology.CiliumPassword {
		_, err = CiliumIPsecYAML(string(document))
	}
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

// Rotate reads the keysets in a cluster's pki folder, calls edit with their documents by name, and writes the documents that
// edit returns. It returns the names of the keysets that it wrote. It covers all keysets that kops rotates, or just the one
// named by only.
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
	objects, err := folder.List(ctx, "private/")
	if err != nil {
		return nil, err
	}

	keysets := map[string]string{}
	etags := map[string]string{}
	for _, o := range objects {
		name := topology.StoreSecret{Path: "pki/" + o.Key}.Keyset()
		isRotatable := !strings.Contains(name, "/") && (name == "service-account" || strings.Contains(name, "-ca"))
		isSelected := only == "" || name == only
		if !isRotatable || !isSelected {
			continue
		}

		data, etag, err := folder.Get(ctx, o.Key)
		if err != nil {
			return nil, err
		}
		keysets[name] = string(data)
		etags[name] = etag
	}
	if len(keysets) == 0 {
		return nil, fmt.Errorf("%sprivate has no such keyset; those of certificate authorities and service-account can be rotated", url)
	}

	if keysets, err = edit(keysets); err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(keysets)) {
		if _, err = folder.Put(ctx, "private/"+name+"/keyset.yaml", []byte(keysets[name]), etags[name]); errors.Is(err, fs.ErrExist) {
			return written, fmt.Errorf("another writer changed the keyset %s meanwhile; run the command again", name)
		} else if err != nil {
			return written, err
		}
		written = append(written, name)
	}
	return written, nil
}
