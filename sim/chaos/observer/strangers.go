package observer

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
)

// Stranger is a host that the service was never told of. It answers as next does, and must never be shown the token.
func (w *Watch) Stranger(token string, next http.Handler) http.Handler {
	var once sync.Once
	return http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if strings.Contains(user+password+r.Header.Get("Authorization")+r.RequestURI, token) {
			once.Do(func() { w.find(Leaked, "%s was sent the token, with %s %s", r.Host, r.Method, r.RequestURI) })
		}
		next.ServeHTTP(answer, r)
	})
}

// Pry asks for a page as the script of a stranger does whose own name leads to the service. The page must tell of the
// cluster when it is asked for by its address, or its silence would prove nothing.
func (w *Watch) Pry(ctx context.Context, page string, names ...string) error {
	for _, name := range append([]string{""}, names...) {
		text, err := get(ctx, page, name)
		if err != nil {
			return err
		}
		switch tells := bytes.Contains(text, []byte(w.Cluster)); {
		case name == "" && !tells:
			w.find(Unfinished, "%s does not tell the operator of the cluster: %.200s", page, text)
		case name != "" && tells:
			w.find(Leaked, "%s tells of the cluster when it is asked for as %s", page, name)
		}
	}
	return nil
}

// get reads a page. An empty host is that of the URL.
func get(ctx context.Context, url, host string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Host = host
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	return io.ReadAll(answer.Body)
}
