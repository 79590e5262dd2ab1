package kopskeys

import (
	"strings"
	"testing"
)

func TestDroppedKeysAreNamedWithoutTheirValues(t *testing.T) {
	const (
		one   = "{aescbc: {keys: [{name: one, secret: hunter1}]}}"
		two   = "{aescbc: {keys: [{name: two, secret: hunter2}]}}"
		plain = "{identity: {}}"
	)
	rule := func(resource string, providers ...string) string {
		return "{resources: ['" + resource + "'], providers: [" + strings.Join(providers, ", ") + "]}"
	}
	config := func(rules ...string) string { return "resources: [" + strings.Join(rules, ", ") + "]" }
	stored := config(rule("secrets", one, plain))
	const lostOne = `the aescbc key "one" of secrets`

	for name, c := range map[string]struct{ secret, old, updated, want string }{
		"a key is added":         {EncryptionConfig, stored, config(rule("secrets", two, one, plain)), ""},
		"a key is replaced":      {EncryptionConfig, stored, config(rule("secrets", two, plain)), lostOne},
		"a key is renamed":       {EncryptionConfig, stored, strings.Replace(stored, "name: one", "name: old", 1), lostOne},
		"a name has another key": {EncryptionConfig, stored, strings.Replace(stored, "hunter1", "hunter2", 1), lostOne},
		"another cipher":         {EncryptionConfig, stored, strings.Replace(stored, "aescbc", "aesgcm", 1), lostOne},
		"another resource":       {EncryptionConfig, stored, config(rule("configmaps", one, plain)), lostOne},
		"a wildcard keeps it":    {EncryptionConfig, stored, config(rule("*.*", one, plain)), ""},
		"an exception hides it":  {EncryptionConfig, config(rule("*.", one, plain)), config(rule("secrets", plain), rule("*.", one, plain)), lostOne},
		"no configuration":       {EncryptionConfig, config(rule("secrets", one)), "kind: Policy", lostOne},
		"plain text":             {EncryptionConfig, stored, config(rule("secrets", one)), "the provider identity of secrets"},
		"another KMS version": {
			EncryptionConfig, config(rule("secrets", "{kms: {name: aws}}")), config(rule("secrets", "{kms: {name: aws, apiVersion: v2}}")),
			`the kms v1 key "aws" of secrets`,
		},
		"a damaged version":  {EncryptionConfig, "", stored, unknownKeys},
		"another IPsec key":  {CiliumPassword, "keys: 3 gcm hunter1 128", "keys: 4 gcm hunter2 128", "the IPsec key"},
		"the same IPsec key": {CiliumPassword, "keys: 3 gcm hunter1 128", `keys: "3 gcm hunter1 128"`, ""},
		"a new password":     {DockerConfig, `{"auths": {"a": {"auth": "hunter1"}}}`, `{"auths": {"a": {"auth": "hunter2"}}}`, ""},
		"another registry":   {DockerConfig, `{"auths": {"a": {"auth": "hunter1"}}}`, `{"auths": {"b": {"auth": "hunter1"}}}`, `the credentials for "a"`},
	} {
		if got := strings.Join(listDroppedKeys(c.secret, []byte(c.old), []byte(c.updated)), ", "); got != c.want {
			t.Errorf("%s: dropped %q, want %q", name, got, c.want)
		}
	}
}
