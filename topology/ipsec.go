package topology

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

// Wherever the secret [CiliumPassword] exists, kops copies it into Cilium's addon, and the addon's hash into the [Channel].
// No topology holds these keys: both sides of a plan have a stand-in, and the step that writes one of the two files puts
// the keys in.
const (
	// CiliumPassword is the path of the secret. Operators make it, and may replace it: quorate secret ciliumpassword.
	CiliumPassword = "secrets/ciliumpassword"
	// CiliumFolder has the addon.
	CiliumFolder = "addons/networking.cilium.io/"
	// IPsecStandIn is what kops is given as the secret, and NoIPsecKeys is what it makes of that in the addon.
	IPsecStandIn = "keys: not-shown"
	NoIPsecKeys  = "stringData:\n  " + IPsecStandIn + "\n"
)

var ipsecKeys = regexp.MustCompile(`(?m)^stringData:.*\n(?:\n* .*\n)*`)

// WithIPsecKeys is the text of a file as it would be if Cilium's addon had other keys, which are given like [NoIPsecKeys].
// Only the addon itself and the channel differ.
func WithIPsecKeys(text, addon, keys string) string {
	other := ipsecKeys.ReplaceAllLiteralString(addon, keys)
	if text == addon {
		return other
	}
	hash := func(of string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(of))) }
	return strings.Replace(text, hash(addon), hash(other), 1)
}
