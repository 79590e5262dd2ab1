package diff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// guardEncryptionKeys forbids a change to the completed cluster spec that takes an encryption key from the API servers, unless
// the user has confirmed it. Only the user knows whether etcd still has data that needs the key.
func (p Policy) guardEncryptionKeys(c *Change) {
	if len(c.Fields) == 0 {
		return
	}
	want, have := c.listEncryptionKeys()
	if containsKeys(want, have) {
		return
	}

	field := FieldChange{Path: "encryption keys", Have: "as they are", Want: "removed or replaced"}
	field.Effect, field.Reason = p.confirmKeyLoss()
	c.Fields = slices.Insert(c.Fields, 0, field)
}

func (p Policy) confirmKeyLoss() (Effect, condition.Condition) {
	keyIsLost := condition.Of(condition.EncryptionKeyIsLost)
	if p.ConfirmKeyLoss == nil {
		return Forbid, keyIsLost
	}

	id, confirmed := p.ConfirmKeyLoss()
	if !confirmed {
		return Forbid, condition.Of(condition.EncryptionKeyWouldBeLost, "confirm", id)
	}
	return InPlace, keyIsLost
}

// AddsEncryptionKey reports whether the API servers of an existing cluster get an encryption key, which a revert would take away.
func (c Change) AddsEncryptionKey() bool {
	want, have := c.listEncryptionKeys()
	return c.Have != nil && !containsKeys(have, want)
}

func containsKeys(keys, needed []string) bool {
	return every(needed, func(key string) bool { return slices.Contains(keys, key) })
}

// listEncryptionKeys returns the keys after and before a change to the completed cluster spec, and none for any other change.
func (c Change) listEncryptionKeys() (want, have []string) {
	if c.Ref != clusterFileRef {
		return nil, nil
	}

	wanted, _ := c.Want.(topology.StoreFile)
	stored, _ := c.Have.(topology.StoreFile)
	return readEncryptionKeys(wanted.Content), readEncryptionKeys(stored.Content)
}

// readEncryptionKeys returns one text for each key with which the API servers can decrypt. A configuration that cannot be read
// counts as one key. The texts are only for comparison, and may be secret.
func readEncryptionKeys(completedSpec string) []string {
	spec := valueAt(readFields(completedSpec), "spec")
	if stringAt(spec, "encryptionConfig") == "true" { // nodeup then overrides encryptionProviderConfig
		return []string{topology.EncryptionConfig}
	}

	path := stringAt(spec, "kubeAPIServer", "encryptionProviderConfig")
	if path == "" {
		return nil
	}

	var content string
	assets, _ := valueAt(spec, "fileAssets").([]any)
	for _, asset := range assets {
		if stringAt(asset, "path") == path {
			content = stringAt(asset, "content")
		}
	}

	rules, isReadable := valueAt(readFields(content), "resources").([]any)
	if !isReadable {
		return []string{cmp.Or(content, path)}
	}

	var keys []string
	for _, rule := range rules {
		resources, _ := valueAt(rule, "resources").([]any)
		for _, resource := range resources {
			for _, key := range listProviderKeys(rule) {
				keys = append(keys, fmt.Sprintln(resource, key))
			}
		}
	}
	return keys
}

// listProviderKeys returns the keys of one entry in the resources of an EncryptionConfiguration.
func listProviderKeys(rule any) []string {
	var keys []string
	providers, _ := valueAt(rule, "providers").([]any)
	for _, provider := range providers {
		if name := stringAt(provider, "kms", "name"); name != "" {
			keys = append(keys, fmt.Sprintln("kms", cmp.Or(stringAt(provider, "kms", "apiVersion"), "v1"), name))
		}

		for _, cipher := range []string{"aescbc", "aesgcm", "secretbox"} {
			secrets, _ := valueAt(provider, cipher, "keys").([]any)
			for _, secret := range secrets {
				keys = append(keys, fmt.Sprintln(cipher, secret))
			}
		}
	}
	return keys
}
