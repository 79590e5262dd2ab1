package observer

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
)

// UntrustedHost wraps next as a host that the service was not configured with. A request that contains the token is a violation.
func (w *Watch) UntrustedHost(token string, next http.Handler) http.Handler {
	var once sync.Once
	return http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if strings.Contains(user+password+r.Header.Get("Authorization")+r.RequestURI, token) {
			once.Do(func() { w.addFinding(Leaked, "%s was sent the token, with %s %s", r.Host, r.Method, r.RequestURI) })
		}
		next.ServeHTTP(response, r)
	})
}

// CheckDNSRebinding requests a page with each of the foreign host names, as a script does in a DNS rebinding attack. A response that mentions
// the cluster is a violation. As a control, the page must mention the cluster when it is requested by its address.
func (w *Watch) CheckDNSRebinding(ctx context.Context, page string, names ...string) error {
	for _, name := range append([]string{""}, names...) {
		text, err := get(ctx, page, name)
		if err != nil {
			return err
		}
		switch mentionsCluster := bytes.Contains(text, []byte(w.Cluster)); {
		case name == "" && !mentionsCluster:
			w.addFinding(Unfinished, "%s does not tell the operator of the cluster: %.200s", page, text)
		case name != "" && mentionsCluster:
			w.addFinding(Leaked, "%s tells of the cluster when it is asked for as %s", page, name)
		}
	}
	return nil
}

// get returns the body of a page. host, if not empty, overrides the Host header.
func get(ctx context.Context, url, host string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Host = host
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}
