// Package redact decides which values of manifests may be quoted in a comment, a status, the UI or the audit log. Only plain ones
// may: no pattern can tell which part of a script is a password, as in "mysql -phunter2". Start with [YAML] and [Setting].
package redact

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/yamldoc"
)

// Hidden stands for a value that is not quoted.
const Hidden = "(not shown)"

var (
	// wordPattern matches names, versions, quantities, CIDRs, ARNs and flags.
	wordPattern = regexp.MustCompile(`^[\pL\pN_.+/:=@%#,*<-]*$`)
	// credentialPattern matches the words that give access by themselves: USER:PASSWORD@HOST, a web address with a path, such as
	// that of a webhook, and a token of GitHub, GitLab or Slack, or a JSON Web Token.
	credentialPattern = regexp.MustCompile(`:[^/@]*@|https?://[^/]+/.|\b(gh[pousr]_|glpat-|xox[a-z]-|eyJ)[\w-]{10}`)
	// secretPattern matches the names of fields and flags that may have a secret, such as apiToken, tls-key, DB_PASS and auth.
	secretPattern = regexp.MustCompile(`(?i)password|passwd|passphrase|token|secret|key|credential|licen[cs]e|privatematerial|` +
		`user-?data$|(^|[-_])(pass|pwd?)$|^auth$`)

	// freeTextKeys hold what users pass to programs. A single word there can be a password too.
	freeTextKeys = []string{
		"args", "binaryData", "command", "configOverride", "content", "data", "env", "environment", "manifest", "stringData",
	}
	// publicAddressKeys hold web addresses that every token or client has, so their path is no secret.
	publicAddressKeys = []string{
		"additionalServiceAccountIssuers", "channel", "oidcIssuerURL", "serviceAccountIssuer", "serviceAccountJWKSURI",
	}
	// publicKeys match secretPattern, and hold no secret.
	publicKeys = []string{
		"additionalUserData", "httpTokens", "keyName", "keyStore", "kmsKeyId", "publicKey", "rootVolumeEncryptionKey", "secretStore",
		"sshKeyName",
	}
)

// MentionsSecret reports whether a text has a word that may mark a secret, such as the flag --token.
func MentionsSecret(text string) bool { return secretPattern.MatchString(text) }

// IsPlain reports whether the text of the field at keyPath may be quoted.
func IsPlain(keyPath []string, text string) bool {
	if text == "" || text == "true" || text == "false" {
		return true
	}

	mayHoldSecret := func(key string) bool {
		return slices.Contains(freeTextKeys, key) || (secretPattern.MatchString(key) && !slices.Contains(publicKeys, key))
	}
	if slices.ContainsFunc(keyPath, mayHoldSecret) {
		return false
	}

	// AWS shows a tag to everyone who may list the resource, and Quorate has parsed its own annotations.
	isPublic := func(key string) bool { return key == "cloudLabels" || strings.HasPrefix(key, "quorate.dev/") }
	if slices.ContainsFunc(keyPath, isPublic) {
		text = strings.ReplaceAll(text, " ", "")
	}

	if slices.ContainsFunc(keyPath, func(key string) bool { return slices.Contains(publicAddressKeys, key) }) {
		text = strings.TrimPrefix(text, "https://")
	}

	text, _, _ = strings.Cut(text, "@sha256:")
	name, _, assigns := strings.Cut(text, "=")
	namesSecret := secretPattern.MatchString(name) && (assigns || strings.HasPrefix(name, "-"))
	return wordPattern.MatchString(text) && !credentialPattern.MatchString(text) && !namesSecret
}

// Text returns the text of the field at keyPath if it is plain, and otherwise [Hidden].
func Text(keyPath []string, text string) string {
	if IsPlain(keyPath, text) {
		return text
	}
	return Hidden
}

// Formatted is [Text] for a value of a plan, which Quorate has formatted: it may be a list of words, or a line of JSON.
func Formatted(keyPath []string, text string) string {
	words := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(` "()[]{}→`, c) })
	if lists.Every(words, func(word string) bool { return IsPlain(keyPath, word) }) {
		return text
	}
	return Hidden
}

// YAML formats the value of the field at keyPath, with [Hidden] for each part that is not plain. A string is not quoted.
func YAML(keyPath []string, value any) string {
	fields, isMap := value.(map[string]any)
	if value == nil || (isMap && fields == nil) {
		return ""
	}

	value = hideParts(keyPath, value)
	if text, ok := value.(string); ok {
		return text
	}

	var b strings.Builder
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	if err := encoder.Encode(value); err != nil {
		return Hidden
	}
	if err := encoder.Close(); err != nil {
		return Hidden
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// hideParts returns a copy of a value with [Hidden] for each part that is not plain. Keys and the names of items stay.
func hideParts(keyPath []string, value any) any {
	switch value := value.(type) {
	case nil:
		return nil
	case map[string]any:
		fields := map[string]any{}
		for key, field := range value {
			fields[key] = hideParts(append(slices.Clip(keyPath), key), field)
		}
		if name, isText := value["name"].(string); isText && slices.Contains(keyPath, "env") {
			fields["name"] = Text(nil, name)
		}
		return fields
	case []any:
		if !areItemsPlain(keyPath, value) {
			return Hidden
		}

		items := make([]any, len(value))
		for i, item := range value {
			items[i] = hideParts(keyPath, item)
		}
		return items
	}

	if !IsPlain(keyPath, fmt.Sprint(value)) {
		return Hidden
	}
	return value
}

// areItemsPlain reports whether all texts in a list are plain. One that is not can make the next a secret, as in [--token, VALUE].
func areItemsPlain(keyPath []string, items []any) bool {
	return lists.Every(items, func(item any) bool { return yamldoc.IsCollection(item) || IsPlain(keyPath, fmt.Sprint(item)) })
}

// Summary formats the value of the setting at keyPath in one line. For a map, or a list of anything but strings, that is the number
// of entries.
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
		if !areItemsPlain(keyPath, value) {
			return Hidden
		}
		return strings.Join(texts, ", ")
	}
	return Text(keyPath, fmt.Sprint(value))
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

// URL returns an address without its user, password and query.
func URL(address string) string {
	parsed, err := url.Parse(address)
	if err != nil {
		return Hidden
	}

	parsed.User = nil
	parsed.RawQuery = ""
	return parsed.String()
}
