// Package redact hides secrets in the values of manifests. [YAML] and [Text] replace only the secrets, so that a reviewer sees the
// rest. [Setting] hides a whole value that may have one, and [HideSecret] is stricter still.
package redact

import (
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/yamldoc"
)

// Placeholder replaces a secret value where a plan shows a security-sensitive change to the manifests.
const Placeholder = "(redacted)"

const (
	// secretWordPattern matches the words that mark a field or a flag as secret.
	secretWordPattern = `(?:password|passwd|passphrase|token|secret|credentials?|licen[cs]e|` +
		`(?:api|access|secret|private|licen[cs]e|auth)[-_]?key)`
	// secretValuePattern stops at shell metacharacters, so that a pull request cannot hide a command by labelling it a
	// password.
	secretValuePattern = "[^\\s\"'`$;|&<>()\\\\]+"
)

var (
	// secretKeyPattern matches the names of fields whose whole value is secret, such as apiToken, tls-key, DB_PASS and auth.
	secretKeyPattern = regexp.MustCompile(`(?i)` + secretWordPattern + `$|[-_]key$|(^|[-_])(pass|pwd?)$|^auth$`)
	// inlineSecretPatterns match secrets within a string. Redaction keeps the two capture groups and replaces what is between
	// them.
	inlineSecretPatterns = []*regexp.Regexp{
		// The body of a private key in PEM.
		regexp.MustCompile(`(-----BEGIN [A-Z ]*PRIVATE KEY-----\s*)(?:[A-Za-z0-9+/=]{16,}\s+)+(?:[A-Za-z0-9+/=]+\s+)?(-----END)?`),
		// A value after a word that marks it as secret: password=VALUE, --token VALUE or Bearer VALUE.
		regexp.MustCompile(`(?i)((?:` + secretWordPattern + `|[-_]key|\b(?:auth|key))["']?[ \t]*[=:][ \t]*["']?|--?[a-z-]*` +
			secretWordPattern + `[ \t]+["']?|\b(?:Bearer|Basic) )` + secretValuePattern + `()`),
		// The password in USER:PASSWORD@HOST.
		regexp.MustCompile(`((?:^|://|\s)[\w.-]+:)[^\s/@:$;|&]+(@[\w.-]+(?:$|[^\w.:-]|:\d+(?:$|[^\w])))`),
		// The address of a webhook of Slack or Discord, which is all that it takes to post.
		regexp.MustCompile(`(hooks\.slack\.com/|/api/webhooks/)[\w/-]+()`),
		// Tokens with a known prefix: those of GitHub, GitLab and Slack, and JSON Web Tokens.
		regexp.MustCompile(`()\b(?:gh[pousr]_\w{20,}|glpat-[\w-]{20,}|xox[a-z]-[\w-]{10,}|eyJ[\w-]{10,}\.[\w-]+\.[\w-]+)()`),
	}
)

// YAML formats the value of the field at path, with secrets redacted. A string is returned as it is, and any other
// value as YAML.
func YAML(path []string, value any) string {
	fields, isMap := value.(map[string]any)
	if value == nil || (isMap && fields == nil) {
		return ""
	}

	key := ""
	if len(path) > 0 {
		key = path[len(path)-1]
	}
	value = redactValue(key, value)
	if text, ok := value.(string); ok {
		return text
	}

	var b strings.Builder
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	if err := encoder.Encode(value); err != nil {
		return fmt.Sprint(value)
	}
	if err := encoder.Close(); err != nil {
		return fmt.Sprint(value)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// redactValue returns a copy of the value of the field named key, with secrets redacted.
func redactValue(key string, value any) any {
	switch value := value.(type) {
	case map[string]any:
		return redactFields(value)
	case []any:
		return redactItems(key, value)
	case string:
		if secretKeyPattern.MatchString(key) {
			return Placeholder
		}
		return Text(value)
	case int, int64, uint64, float64: // a password without quotes
		if secretKeyPattern.MatchString(key) {
			return Placeholder
		}
	case map[any]any: // a map with non-string keys
		fields := map[string]any{}
		for k, v := range value {
			fields[fmt.Sprint(k)] = v
		}
		return redactFields(fields)
	}
	return value
}

// redactItems returns a copy of a list with secrets redacted. An item that follows a flag counts as the value of that flag, as in
// args: [--token, VALUE].
func redactItems(key string, original []any) []any {
	items := make([]any, len(original))
	previous := ""
	for i, item := range original {
		if strings.HasPrefix(previous, "-") {
			items[i] = redactValue(previous, item)
		} else {
			items[i] = redactValue(key, item)
		}
		previous, _ = item.(string)
	}
	return items
}

// redactFields returns a copy of a map with secrets redacted, including the data of a Kubernetes Secret.
func redactFields(original map[string]any) map[string]any {
	fields := maps.Clone(original)

	// A file asset is shown decoded: a reviewer cannot read base64, and it could hold a private key.
	if text, ok := decodeFileAsset(fields); ok {
		delete(fields, "content")
		fields["content (decoded)"] = text
	}

	for key, value := range fields {
		switch {
		case original["kind"] == "Secret" && (key == "data" || key == "stringData"):
			entries, _ := value.(map[string]any)
			names := map[string]any{}
			for name := range entries {
				names[name] = Placeholder
			}
			fields[key] = names
		case key == "kubectl.kubernetes.io/last-applied-configuration": // it repeats the data of a Secret
			fields[key] = Placeholder
		case key == "value": // an environment variable, whose name says whether the value is secret
			fields[key] = redactValue(yamldoc.String(original, "name"), value)
		default:
			fields[key] = redactValue(key, value)
		}
	}
	return fields
}

// decodeFileAsset returns the content of a file asset that is text in base64. It returns false for any other map.
func decodeFileAsset(fields map[string]any) (string, bool) {
	if fields["isBase64"] != true {
		return "", false
	}

	content, err := base64.StdEncoding.DecodeString(yamldoc.String(fields, "content"))
	if err != nil {
		return "", false
	}
	if !utf8.Valid(content) {
		return "", false
	}
	return string(content), true
}

// Text returns a string with a [Placeholder] for each secret that it recognizes, such as the password in a URL.
func Text(text string) string {
	for _, secret := range inlineSecretPatterns {
		text = secret.ReplaceAllString(text, "${1}"+Placeholder+"${2}")
	}
	return text
}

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
