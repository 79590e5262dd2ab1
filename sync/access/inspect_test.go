package access

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/topology"
)

func TestServingCertificateIsFetchedByPortForwardOrDirectly(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	connect := func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", server.Listener.Addr().String())
	}
	errRefused := errors.New("no way")
	for name, c := range map[string]struct {
		forward, direct error
		dialed          string
	}{
		"through Kubernetes, where instances let nobody in": {nil, errRefused, "main i-a:443"},
		"directly, where Kubernetes does not allow it":      {errRefused, nil, "172.20.32.5:443"},
	} {
		t.Run(name, func(t *testing.T) {
			dialed := ""
			prober := etcdclient.Prober{
				Forward: func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error) {
					if c.forward != nil {
						return nil, c.forward
					}
					dialed = fmt.Sprintf("%s %s:%d", etcd, instance, port)
					return connect(ctx)
				},
				Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
					if c.direct != nil {
						return nil, c.direct
					}
					dialed = address
					return connect(ctx)
				},
			}
			instance := topology.Instance{ID: "i-a", PrivateIP: netip.MustParseAddr("172.20.32.5")}
			got, err := connection{prober: prober}.fetchCertificate(t.Context(), instance, "api")
			if err != nil || !got.Equal(server.Certificate()) || dialed != c.dialed {
				t.Errorf("dialed %s and got %+v, want the server's certificate over the working route", dialed, got)
			}
		})
	}
}
