// Command shop is a sample workload that shows whether requests still succeed while nodes are replaced.
//
// GET /order calls the Service shop by name, so it succeeds only if CoreDNS, kube-proxy and the routes between pods work.
// Any other path responds immediately.
package main

import (
	"fmt"
	"net/http"
	"os"
	"time"
)

// timeout leaves the test's client time to report this error rather than its own.
const timeout = 4 * time.Second

func main() {
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/order", func(w http.ResponseWriter, r *http.Request) {
		if err := checkStock(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: timeout}
	fmt.Fprintln(os.Stderr, server.ListenAndServe())
	os.Exit(1)
}

func checkStock(order *http.Request) error {
	request, err := http.NewRequestWithContext(order.Context(), http.MethodGet, "http://shop.default.svc.cluster.local./stock", nil)
	if err != nil {
		return err
	}
	request.Close = true // each order needs a DNS lookup and a new connection
	response, err := (&http.Client{Timeout: timeout}).Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
