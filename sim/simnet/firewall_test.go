package simnet

import (
	"context"
	"errors"
	"net"
	"testing"
)

func TestCloseEtcdPorts(t *testing.T) {
	errDialed := errors.New("dialed")
	dial := CloseEtcdPorts(func(context.Context, string, string) (net.Conn, error) { return nil, errDialed })

	for address, want := range map[string]error{
		"172.20.1.5:443":       errDialed,
		"172.20.1.5:4001":      errPortClosed,
		"172.20.1.5:3994":      errPortClosed,
		"api.example.com:4002": errPortClosed,
	} {
		if _, err := dial(t.Context(), "tcp", address); !errors.Is(err, want) {
			t.Errorf("dial %s: got %v, want %v", address, err, want)
		}
	}
}
