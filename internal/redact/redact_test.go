package redact

import (
	"strings"
	"testing"
)

func TestOnlyPlainValuesAreQuoted(t *testing.T) {
	for name, tt := range map[string]struct {
		keyPath []string
		value   string
		isPlain bool
	}{
		"a field is named as a secret":                    {keyPath: []string{"cloudLabels", "DB_PASS"}, value: "hunter2"},
		"a variable of the environment can have any name": {keyPath: []string{"manager", "env", "DSN", "value"}, value: "hunter2"},
		"an address has a password":                       {keyPath: []string{"httpProxy", "host"}, value: "https://ada:hunter2@proxy.example.com"},
		"the address of a webhook is its password":        {keyPath: []string{"cloudLabels", "hook"}, value: "https://hooks.example.com/hunter2"},
		"so has an issuer":                                {keyPath: []string{"oidcIssuerURL"}, value: "https://ada:hunter2@id.example.com/ops"},
		"a script can have anything":                      {keyPath: []string{"script"}, value: "#!/bin/sh\nlogin hunter2"},
		"so can one command":                              {keyPath: []string{"run"}, value: "mysql -phunter2"},
		"a file of one word":                              {keyPath: []string{"fileAssets", "content"}, value: "hunter2"},
		"a flag is named as a secret":                     {keyPath: []string{"flags"}, value: "--token=hunter2"},

		"an issuer": {keyPath: []string{"kubeAPIServer", "oidcIssuerURL"}, value: "https://id.example.com/realms/ops", isPlain: true},
		"a range":   {keyPath: []string{"sshAccess"}, value: "0.0.0.0/0", isPlain: true},
		"an image":  {keyPath: []string{"image"}, value: "agent:1@sha256:1abc", isPlain: true},
		"a tag":     {keyPath: []string{"cloudLabels", "team"}, value: "web shop", isPlain: true},
		"the setting for IMDSv2 only sounds like a secret": {keyPath: []string{"instanceMetadata", "httpTokens"}, value: "optional", isPlain: true},
	} {
		if got := IsPlain(tt.keyPath, tt.value); got != tt.isPlain {
			t.Errorf("%s: IsPlain() = %t, want %t", name, got, tt.isPlain)
		}
	}
}

func TestYAMLKeepsTheKeysOfHiddenValues(t *testing.T) {
	got := YAML(nil, map[string]any{"password": 123456, "port": 443, "flags": []any{"--token", "hunter2"}})
	want := "flags: (not shown)\npassword: (not shown)\nport: 443"
	if strings.TrimSpace(got) != want {
		t.Errorf("YAML() = %q, want %q", got, want)
	}
}
