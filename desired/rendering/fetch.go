package rendering

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Fetch reads a short text from the internet.
type Fetch func(ctx context.Context, url string) (string, error)

// publishers are the hosts that the projects of kops and Kubernetes publish their programs on. A manifest can
// name any other; such a host is only asked if the operator of this service allows it.
var publishers = []string{"artifacts.k8s.io", "dl.k8s.io", "github.com", "storage.googleapis.com"}

const (
	// fetchLimit bounds the wait for a checksum.
	fetchLimit = 20 * time.Second
	// textLimit is far above a checksum.
	textLimit = 4 << 10
)

// Published is the folder below which a region that is not AWS's may have what others publish, by host and path:
// `quorate sim` does, and needs no internet.
const Published = "/_published/"

var checksum = regexp.MustCompile(`^[0-9a-f]{64}\b`)

// Checksums fetches the checksums of published programs, from kops's and Kubernetes's own hosts and from those
// that are named besides. Nothing else is fetched: manifests are untrusted input. A region with an address of its own
// is asked first.
func Checksums(region string, others ...string) Fetch {
	allowed := slices.Concat(others, publishers)
	client := http.Client{Timeout: fetchLimit}
	return func(ctx context.Context, address string) (string, error) {
		u, err := url.Parse(address)
		if err != nil || !slices.Contains(allowed, u.Host) || !strings.Contains(u.Path, ".sha256") {
			return "", fmt.Errorf("kops wants %s, and this service fetches checksums only from %s; QUORATE_CHECKSUM_HOSTS allows others", address, strings.Join(allowed, ", "))
		}
		if region != "" && !strings.HasPrefix(u.Path, Published) {
			text, err := get(ctx, client, strings.TrimRight(region, "/")+Published+u.Host+u.Path)
			if err == nil && checksum.MatchString(text) {
				return text, nil
			}
		}
		return get(ctx, client, address)
	}
}

func get(ctx context.Context, client http.Client, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("fetch %s: %s", address, response.Status)
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, textLimit))
	return string(text), err
}
