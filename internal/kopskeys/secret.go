package kopskeys

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"

	kopsyaml "sigs.k8s.io/yaml"
)

// secret is kops's JSON document for a secret.
type secret struct{ Data []byte }

// These errors stand in for those of the parsers, which may quote a secret.
var (
	errNotSecret     = errors.New("it is not a secret in kops's format")
	errNotCiliumKeys = errors.New("it is not of the form keys: KEY; replace it with quorate secret ciliumpassword --from FILE --force")
)

// parseSecret returns the data of a kops secret document.
func parseSecret(document string) ([]byte, error) {
	var parsed secret
	if err := json.Unmarshal([]byte(document), &parsed); err != nil {
		return nil, errNotSecret
	}
	if len(parsed.Data) == 0 {
		return nil, errNotSecret
	}
	return parsed.Data, nil
}

// SecretDigest returns the hash of a secret that kops puts in the configuration of instances, given the secret's document.
func SecretDigest(document string) (string, error) {
	data, err := parseSecret(document)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(data)
	return base64.URLEncoding.EncodeToString(sum[:]), nil
}

// CiliumIPsecYAML returns the YAML that kops copies into Cilium's addon, given the document of the ciliumpassword secret. It uses the
// same YAML library as kops, because the addon's hash depends on where long lines break.
func CiliumIPsecYAML(document string) (string, error) {
	data, err := parseSecret(document)
	if err != nil {
		return "", err
	}

	// Only the first line is indented, so a second field of the secret would end up beside stringData.
	embedded := append([]byte("stringData:\n  "), data...)
	var fields map[string]map[string]any
	if err := kopsyaml.Unmarshal(embedded, &fields); err != nil {
		return "", errNotCiliumKeys
	}
	if len(fields) != 1 {
		return "", errNotCiliumKeys
	}

	text, err := kopsyaml.Marshal(fields)
	if err != nil {
		return "", fmt.Errorf("encode Cilium's keys: %w", err)
	}
	return string(text), nil
}
