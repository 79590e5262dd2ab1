package topology

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

// If the [CiliumPassword] secret exists, kops copies it into the Cilium addon and writes the addon's hash to the bootstrap
// channel. Quorate keeps these IPsec keys out of the files that it compares: both the wanted and the stored version have a
// placeholder instead. It substitutes the real keys when it writes either file to the state store.
const (
	// CiliumPassword is the path of the secret. Operators create or replace it with "quorate secret ciliumpassword".
	CiliumPassword = "secrets/ciliumpassword"
	// CiliumAddon is the name of the Cilium addon, and CiliumFolder is its folder in the state store.
	CiliumAddon  = "networking.cilium.io"
	CiliumFolder = "addons/" + CiliumAddon + "/"
	// IPsecPlaceholder is the placeholder that kops receives instead of the secret. NoIPsecKeys is how kops renders the
	// placeholder in the addon.
	IPsecPlaceholder = "keys: not-shown"
	NoIPsecKeys      = "stringData:\n  " + IPsecPlaceholder + "\n"
	// OutdatedIPsecKeys takes the place of stored keys that may differ from the secret.
	OutdatedIPsecKeys = "stringData:\n  keys: older-than-the-secret\n"
)

var ipsecKeys = regexp.MustCompile(`(?m)^stringData:.*\n(?:\n* .*\n)*`)

// WithIPsecKeys returns the text of a state store file as it would be if the Cilium addon had the given keys, which have the
// format of [NoIPsecKeys]. If text is the addon, its keys are replaced. If text is the channel, the addon's hash is replaced.
// Other files are returned unchanged.
func WithIPsecKeys(text, addon, keys string) string {
	newAddon := ipsecKeys.ReplaceAllLiteralString(addon, keys)
	if text == addon {
		return newAddon
	}
	hash := func(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }
	return strings.Replace(text, hash(addon), hash(newAddon), 1)
}
