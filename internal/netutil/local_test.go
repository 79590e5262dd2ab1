package netutil

import (
	"net/http"
	"testing"
)

func TestWhichRequestsAreLocal(t *testing.T) {
	for name, c := range map[string]struct {
		from, host, header string
		want               bool
	}{
		"one through kubectl port-forward is":   {from: "127.0.0.1:4711", host: "localhost:8081", want: true},
		"one for an IPv6 address is":            {from: "[::1]:4711", host: "[::1]:8081", want: true},
		"one through Istio's sidecar is not":    {from: "127.0.0.6:4711", host: "localhost:8081"},
		"one that a proxy has forwarded is not": {from: "127.0.0.1:4711", host: "localhost:8081", header: "X-Forwarded-For"},
		"one for a public name is not":          {from: "127.0.0.1:4711", host: "quorate.example.com"},
	} {
		t.Run(name, func(t *testing.T) {
			request := &http.Request{RemoteAddr: c.from, Host: c.host, Header: http.Header{c.header: {""}}}

			if got := IsLocal(request); got != c.want {
				t.Errorf("IsLocal() = %t, want %t", got, c.want)
			}
		})
	}
}
