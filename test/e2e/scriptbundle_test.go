package e2e

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"

	"github.com/quorate/quorate/sync/access/bundle"
)

// misreadMain is the program: misread OLD NEW COMMAND…
//
// It runs the command against an AWS whose responses have NEW in place of OLD. Both must have the same length.
func misreadMain() {
	region, err := url.Parse(os.Getenv("AWS_ENDPOINT_URL"))
	exitOnError(err)

	proxy := httputil.NewSingleHostReverseProxy(region)
	proxy.ModifyResponse = func(response *http.Response) error {
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		response.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(os.Args[1]), []byte(os.Args[2]))))
		return err
	}
	server := httptest.NewServer(proxy)

	command := exec.Command(os.Args[3], os.Args[4:]...)
	command.Env = append(os.Environ(), "AWS_ENDPOINT_URL="+server.URL)
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	exitOnError(command.Run())
}

// bundleDiffMain is the program: bundlediff FILE
func bundleDiffMain() {
	data, err := os.ReadFile(os.Args[1])
	exitOnError(err)
	b, err := bundle.Decode(data)
	exitOnError(err)

	for _, cluster := range b.Clusters {
		cluster.WriteDiff(os.Stdout)
	}
}
