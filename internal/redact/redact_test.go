package redact

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestANumberCanBeASecret(t *testing.T) {
	got := redactValue("", map[string]any{"password": 123456, "port": 443})
	if d := cmp.Diff(map[string]any{"password": Placeholder, "port": 443}, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestHideSecret(t *testing.T) {
	for _, tt := range []struct {
		name    string
		keyPath []string
		value   string
		isShown bool
	}{
		{
			name:    "a field is named as a secret",
			keyPath: []string{"cloudLabels", "DB_PASS"},
			value:   "hunter2",
		},
		{
			name:    "a variable of the environment can have any name",
			keyPath: []string{"manager", "env", "DSN", "value"},
			value:   "hunter2",
		},
		{
			name:    "an address has a password",
			keyPath: []string{"httpProxy", "host"},
			value:   "https://ada:hunter2@proxy.example.com",
		},
		{
			name:    "the address of a webhook is its password",
			keyPath: []string{"cloudLabels", "hook"},
			value:   "https://hooks.slack.com/services/hunter2",
		},
		{
			name:    "a script can have anything",
			keyPath: []string{"script"},
			value:   "#!/bin/sh\nlogin hunter2",
		},
		{
			name:    "the setting for IMDSv2 only sounds like a secret",
			keyPath: []string{"instanceMetadata", "httpTokens"},
			value:   "optional",
			isShown: true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := HideSecret(tt.keyPath, tt.value); (got == tt.value) != tt.isShown {
				t.Errorf("HideSecret() = %q, want the value shown: %t", got, tt.isShown)
			}
		})
	}
}
