package redact

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/printable"
)

// Hidden stands for a whole value that may be a secret.
const Hidden = "(not shown)"

// secretPattern matches field names and values that may contain a secret.
var secretPattern = regexp.MustCompile(`(?i)password|passwd|token|secret|key|credential|privatematerial|user-?data|-----BEGIN|^content$`)

// MentionsSecret reports whether a text has a word that may mark a secret, such as the flag --token.
func MentionsSecret(text string) bool { return secretPattern.MatchString(text) }

// Summary formats the value of the setting at keyPath for display. Possible secrets are hidden. For a map, or a list of
// anything but strings, only the number of entries is shown.
func Summary(keyPath []string, value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case map[string]any:
		return printable.Count(len(value), "setting")
	case []any:
		var texts []string
		for _, item := range value {
			text, ok := item.(string)
			if !ok {
				return printable.Count(len(value), "entry", "entries")
			}
			texts = append(texts, text)
		}
		return Summary(keyPath, strings.Join(texts, ", "))
	case string:
		if mayBeSecret(keyPath, value) {
			return Hidden
		}
		return value
	}
	return fmt.Sprint(value)
}

// Setting is like [Summary], but writes an empty value as YAML does, because "" means that a field is not set.
func Setting(keyPath []string, value any) string {
	switch value := value.(type) {
	case map[string]any:
		if len(value) == 0 {
			return "{}"
		}
	case []any:
		if len(value) == 0 {
			return "[]"
		}
	}

	text := Summary(keyPath, value)
	if text == "" && value != nil {
		return `""`
	}
	return text
}

func mayBeSecret(keyPath []string, value string) bool {
	// These two settings say where secrets are stored, and are not secret themselves.
	if setting := strings.Join(keyPath, "."); setting == "spec.keyStore" || setting == "spec.secretStore" {
		return false
	}

	isNamedSecret := slices.ContainsFunc(keyPath, secretPattern.MatchString) || slices.ContainsFunc(keyPath, secretKeyPattern.MatchString)
	return isNamedSecret || secretPattern.MatchString(value) || Text(value) != value
}

var (
	// freeFormKeys hold what users pass to programs. No name tells which part of that is a secret.
	freeFormKeys = []string{"args", "binaryData", "command", "configOverride", "data", "env", "environment", "manifest", "stringData"}
	// publicKeys match secretPattern, and hold no secret.
	publicKeys = []string{"httpTokens", "keyName", "kmsKeyId", "publicKey", "sshKeyName"}
)

// HideSecret returns the value of the field at keyPath, or "(not shown)" if it may have a secret. It is stricter than a plan,
// because it is for records that can never be edited.
func HideSecret(keyPath []string, value string) string {
	if value == "" || value == "true" || value == "false" {
		return value
	}

	mayHoldSecret := func(key string) bool {
		isNamedSecret := secretPattern.MatchString(key) || secretKeyPattern.MatchString(key)
		return slices.Contains(freeFormKeys, key) || (isNamedSecret && !slices.Contains(publicKeys, key))
	}
	isDocument := strings.Contains(strings.TrimSpace(value), "\n")
	if isDocument || mayBeSecret(nil, value) || slices.ContainsFunc(keyPath, mayHoldSecret) {
		return Hidden
	}
	return value
}
