package kopskeys

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// Secrets are the names of the secrets that kops does not generate, and that operators must supply.
var Secrets = []string{"ciliumpassword", "dockerconfig", "encryptionconfig"}

// PutSecret writes one of [Secrets] to a cluster's secrets folder, in kops's format. If the secret exists and replace is false,
// the error wraps [io/fs.ErrExist]. Errors never quote the data.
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
