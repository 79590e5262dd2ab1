package simnet_test

import (
	"testing"

	"github.com/quorate/quorate/sim/simnet"
)

func TestReservedNetworksAreDistinct(t *testing.T) {
	taken := map[byte]bool{}
	for _, reserve := range []func() (simnet.Network, func(), error){simnet.Reserve, simnet.Reserve, simnet.ReserveDefault, simnet.ReserveDefault} {
		network, release, err := reserve()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
		if taken[network.Octet] {
			t.Errorf("network %d was reserved twice", network.Octet)
		}
		taken[network.Octet] = true
	}
}
