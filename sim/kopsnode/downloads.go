package kopsnode

import (
	"context"
	"io"
	"net/http"
	"strings"
)

// Checksum returns the SHA-256 of a kops asset. Simulated nodes download nothing, so all assets have the same checksum.
func Checksum(context.Context, string) (string, error) {
	return strings.Repeat("0123456789abcdef", 4), nil
}

// ServeDownloads serves the checksums of the assets that kops publishes for nodes to download. It does not serve the assets
// themselves, because nothing reads them. Point KOPS_BASE_URL at it, with the path /VERSION. It also serves [StableChannel].
func ServeDownloads(w http.ResponseWriter, r *http.Request) {
	if IsChannelPath(r.URL.Path) {
		_, _ = io.WriteString(w, StableChannel)
		return
	}
	if !strings.HasSuffix(r.URL.Path, ".sha256") {
		http.NotFound(w, r)
		return
	}
	sum, _ := Checksum(r.Context(), r.URL.Path)
	_, _ = io.WriteString(w, sum)
}
