package awssim_test

import (
	"bufio"
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/sim/simnet"
)

func TestDialerRefusesWhatIsOutsideTheRegion(t *testing.T) {
	s := newVPCFixture(t)
	zone := s.createZone(t, "example.com", "")
	call(s.changeRecord(t, zone, types.ChangeActionCreate, plainRecord("outside.example.com", types.RRTypeA, "192.0.2.7"))).must(t)

	// A canceled context keeps a dialer that lacks the guard from sending anything.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for what, address := range map[string]string{
		"a public address":             "192.0.2.7:8080",
		"a private address in no VPC":  "10.20.1.5:443",
		"this host":                    "127.0.0.1:8080",
		"an IPv6 address":              "[2001:db8::1]:443",
		"an unknown name":              "host.invalid:443",
		"a record that points outside": "outside.example.com:443",
	} {
		_, err := s.DialContext(ctx, "tcp", address)
		if !errors.Is(err, simnet.ErrNotSimulated) || !strings.Contains(err.Error(), address) {
			t.Errorf("%s: got %v, want a refusal that names %s", what, err, address)
		}
	}
}

func TestInstanceInAPublicRangeIsReachedOnLoopback(t *testing.T) {
	s, network := newEchoFixture(t)
	subnet := s.createSubnet(t, s.createVPC(t, "198.51.100.0/24"), "198.51.100.0/25", "us-east-1b")
	if local := network.Addr(netip.MustParseAddrPort("198.51.100.5:443")); !local.Addr().IsLoopback() {
		t.Fatalf("the range is mapped to %s, so this test would leave the host", local)
	}

	instance := s.instance(t, subnet)
	waitForBoot(t, network, instance)
	zone := s.createZone(t, "example.com", "")
	call(s.changeRecord(t, zone, types.ChangeActionCreate, plainRecord("api.example.com", types.RRTypeA, *instance.PrivateIpAddress))).must(t)

	for _, host := range []string{*instance.PrivateIpAddress, "api.example.com"} {
		conn, err := s.DialContext(t.Context(), "tcp", host+":443")
		if err != nil {
			t.Fatal(err)
		}
		greeting, err := bufio.NewReader(conn).ReadString('\n')
		conn.Close()
		if greeting != "us-east-1b\n" {
			t.Errorf("%s sent %q, %v; want the instance's zone", host, greeting, err)
		}
	}
}
