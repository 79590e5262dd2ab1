package kopskeys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// unknownKeys stands for the keys of a stored secret that cannot be parsed. They may be in use like any other.
const unknownKeys = "whatever the stored version has, which cannot be parsed"

// listDroppedKeys describes the keys that the old data of a secret has, and the new data lacks. It quotes only their names.
func listDroppedKeys(name string, old, updated []byte) []string {
	switch name {
	case EncryptionConfig:
		return listDroppedProviders(old, updated)
	case DockerConfig:
		return listDroppedRegistries(old, updated)
	default:
		return listDroppedIPsecKeys(old, updated)
	}
}

// listDroppedIPsecKeys compares Cilium's keys, of which each line has one.
func listDroppedIPsecKeys(old, updated []byte) []string {
	var before, after struct{ Keys string }
	if err := yaml.Unmarshal(old, &before); err != nil || before.Keys == "" {
		return []string{unknownKeys}
	}
	_ = yaml.Unmarshal(updated, &after) // what cannot be parsed keeps no key

	kept := strings.Split(after.Keys, "\n")
	for key := range strings.SplitSeq(strings.TrimSpace(before.Keys), "\n") {
		if !slices.Contains(kept, key) {
			return []string{"the IPsec key"}
		}
	}
	return nil
}

// listDroppedRegistries returns the registries that are left without credentials. New credentials for a registry are no loss:
// unlike a key, the old ones unlock nothing else.
func listDroppedRegistries(old, updated []byte) (dropped []string) {
	var before, after struct{ Auths map[string]map[string]any }
	if err := yaml.Unmarshal(old, &before); err != nil || len(old) == 0 {
		return []string{unknownKeys}
	}
	_ = yaml.Unmarshal(updated, &after) // what cannot be parsed keeps no credentials

	for _, registry := range slices.Sorted(maps.Keys(before.Auths)) {
		if len(before.Auths[registry]) > 0 && len(after.Auths[registry]) == 0 {
			dropped = append(dropped, fmt.Sprintf("the credentials for %.100q", registry))
		}
	}
	return dropped
}

// An encryptionConfiguration is the part of Kubernetes's EncryptionConfiguration that decides what an API server can read.
type encryptionConfiguration struct {
	Resources []struct {
		Resources []string
		// Each provider has one key, its type.
		Providers []map[string]*encryptionProvider
	}
}

type encryptionProvider struct {
	Keys []struct{ Name, Secret string }
	// These are set for KMS.
	Name, APIVersion string
}

// An encryptionKey is one way to read a stored object. The object names the provider and the key, so a renamed key is another one.
type encryptionKey struct{ provider, name, secret string }

// plainText reads the objects that were written without encryption.
var plainText = encryptionKey{provider: "identity"}

func (k encryptionKey) String() string {
	if k == plainText {
		return "the provider identity"
	}
	return fmt.Sprintf("the %.20s key %.100q", k.provider, k.name)
}

// listDroppedProviders returns each key with which the API servers could read a resource before, and cannot afterwards.
func listDroppedProviders(old, updated []byte) (dropped []string) {
	var before, after encryptionConfiguration
	if err := yaml.Unmarshal(old, &before); err != nil || len(before.Resources) == 0 {
		return []string{unknownKeys}
	}
	if err := yaml.Unmarshal(updated, &after); err != nil {
		after = encryptionConfiguration{} // the API server would refuse all of it
	}

	had, has := before.indexKeys(), after.indexKeys()
	resources := slices.AppendSeq(slices.Collect(maps.Keys(had)), maps.Keys(has))
	slices.Sort(resources)

	for _, resource := range slices.Compact(resources) {
		kept := selectKeys(has, resource)
		for _, key := range selectKeys(had, resource) {
			if !slices.Contains(kept, key) {
				dropped = append(dropped, fmt.Sprintf("%s of %.100s", key, resource))
			}
		}
	}
	return dropped
}

// indexKeys returns the keys by resource, which may be a wildcard.
func (c encryptionConfiguration) indexKeys() map[string][]encryptionKey {
	index := map[string][]encryptionKey{}
	for _, rule := range c.Resources {
		var keys []encryptionKey
		for _, providers := range rule.Providers {
			for kind, provider := range providers {
				keys = append(keys, provider.listKeys(kind)...)
			}
		}

		for _, resource := range rule.Resources {
			index[resource] = append(index[resource], keys...)
		}
	}
	return index
}

// listKeys returns the keys of a provider of the given type. p may be nil.
func (p *encryptionProvider) listKeys(kind string) (keys []encryptionKey) {
	switch {
	case p == nil:
		return nil
	case kind == plainText.provider:
		return []encryptionKey{plainText}
	case kind == "kms":
		return []encryptionKey{{provider: "kms " + cmp.Or(p.APIVersion, "v1"), name: p.Name}}
	}

	for _, key := range p.Keys {
		keys = append(keys, encryptionKey{provider: kind, name: key.Name, secret: key.Secret})
	}
	return keys
}

// selectKeys returns the keys for a resource. As in the API server, the most specific entry counts alone.
func selectKeys(index map[string][]encryptionKey, resource string) []encryptionKey {
	_, group, _ := strings.Cut(resource, ".")
	for _, pattern := range []string{resource, "*." + group, "*.*"} {
		if keys, found := index[pattern]; found {
			return keys
		}
	}
	return []encryptionKey{plainText}
}
