package discovery

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

// The secret can be replaced between the writes of the addon and of the channel. Timestamps do not reveal that; the hash does.
func TestCiliumAddonIsCurrentOnlyIfChannelHasItsHash(t *testing.T) {
	const head = "apiVersion: v1\nkind: Secret\n"
	const path, addon = topology.CiliumFolder + "a.yaml", head + "other: real\nstringData:\n  keys: real\n"
	for hashed, current := range map[string]bool{addon: true, "stringData:\n  keys: newer\n": false} {
		l := storeObserver{contents: map[string]string{topology.BootstrapChannel: fmt.Sprintf("manifestHash: %x\n", sha256.Sum256([]byte(hashed)))}}
		l.addCiliumAddon(path, topology.NewAddonCopy(addon))
		if got := l.contents[path]; (got == head+topology.NoIPsecKeys) != current || strings.Contains(got, "real") {
			t.Errorf("with the hash of %q in the channel, the addon is %q; want its keys hidden, and current only if the hash matches", hashed, got)
		}

		hash := fmt.Sprintf("%x", sha256.Sum256([]byte(addon)))
		if got := l.state.Facts.IPsecAddonHash; (got == hash) != current {
			t.Errorf("with the hash of %q in the channel, IPsecAddonHash = %q; want the real one only if the hash matches", hashed, got)
		}
	}
}
