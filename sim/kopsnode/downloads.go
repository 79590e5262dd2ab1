package kopsnode

import (
	"context"
	"io"
	"net/http"
	"strings"
)

// Checksum is what a node would compare a download with. Nodes here download nothing, so all programs have the same.
func Checksum(context.Context, string) (string, error) {
	return strings.Repeat("0123456789abcdef", 4), nil
}

// Downloads answers for the programs that kops publishes and has its nodes download: with a checksum, for that is all
// that anybody here reads of them. KOPS_BASE_URL leads kops there, with the path /VERSION. It also serves [StableChannel].
func Downloads(w http.ResponseWriter, r *http.Request) {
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
