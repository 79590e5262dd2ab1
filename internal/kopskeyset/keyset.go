// Package kopskeyset reads and writes kops's documents of kind Keyset, and says how far their rotation has come. It does no I/O.
package kopskeyset

import (
	"errors"

	"go.yaml.in/yaml/v4"
)

// A Keyset is kops's document of that kind, in v1alpha2. It can be encoded as YAML or as JSON.
type Keyset struct {
	APIVersion string `json:"apiVersion" yaml:"apiVersion"`
	Kind       string `json:"kind" yaml:"kind"`
	Metadata   struct {
		Name string `json:"name" yaml:"name"`
	} `json:"metadata" yaml:"metadata"`
	Spec struct {
		Type      string `json:"type" yaml:"type"`
		PrimaryID string `json:"primaryId" yaml:"primaryId"`
		Keys      []Pair `json:"keys" yaml:"keys"`
	} `json:"spec" yaml:"spec"`
}

// A Pair is one entry of a keyset. Public and Private are base64-encoded PEM. An entry with a distrustTimestamp is no longer
// trusted.
type Pair struct {
	ID         string `json:"id" yaml:"id"`
	Distrusted string `json:"distrustTimestamp,omitempty" yaml:"distrustTimestamp,omitempty"`
	Public     string `json:"publicMaterial" yaml:"publicMaterial"`
	Private    string `json:"privateMaterial,omitempty" yaml:"privateMaterial,omitempty"`
}

const kind = "Keyset"

// New returns a keyset of key pairs.
func New(name, primaryID string, pairs []Pair) Keyset {
	k := Keyset{APIVersion: "kops.k8s.io/v1alpha2", Kind: kind}
	k.Metadata.Name = name
	k.Spec.Type = "Keypair"
	k.Spec.PrimaryID = primaryID
	k.Spec.Keys = pairs
	return k
}

// errNotKeyset stands in for the error of the parser, which may quote a private key.
var errNotKeyset = errors.New("it is not a kops Keyset document")

// Parse parses a document in YAML or JSON. Its errors never quote the document, which may contain private keys.
func Parse(data []byte) (Keyset, error) {
	var k Keyset
	if err := yaml.Unmarshal(data, &k); err != nil || k.Kind != kind {
		return Keyset{}, errNotKeyset
	}
	return k, nil
}
