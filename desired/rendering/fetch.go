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

	"github.com/quorate/quorate/internal/netutil"
)

// Fetch downloads a short text from a URL.
type Fetch func(ctx context.Context, url string) (string, error)

// defaultChecksumHosts are the hosts on which kops and Kubernetes publish their binaries. A manifest can name any other host,
// but Quorate contacts it only if the operator allows it.
var defaultChecksumHosts = []string{"artifacts.k8s.io", "dl.k8s.io", "github.com", "storage.googleapis.com"}

const (
	// fetchTimeout limits the download of one checksum.
	fetchTimeout = 20 * time.Second
	// maxChecksumBytes is far more than a checksum file needs.
	maxChecksumBytes = 4 << 10
)

// PublishedPathPrefix is the URL path below which Quorate's AWS simulator mirrors published files, as HOST/PATH. `quorate sim`
// uses it to work offline.
const PublishedPathPrefix = "/_published/"

var checksumPattern = regexp.MustCompile(`^[0-9a-f]{64}\b`)

// NewChecksumFetcher returns a Fetch for the checksum files of published binaries. It contacts only the hosts of kops and
// Kubernetes and extraHosts, and fetches nothing but checksums, because manifests are untrusted input. If simulatorURL is not
// empty, the mirror of that AWS simulator is tried first.
func NewChecksumFetcher(simulatorURL string, extraHosts ...string) Fetch {
	allowed := slices.Concat(extraHosts, defaultChecksumHosts)
	client := http.Client{Transport: netutil.Transport, Timeout: fetchTimeout}

	return func(ctx context.Context, address string) (string, error) {
		u, err := url.Parse(address)
		if err != nil {
			return "", fmt.Errorf("parse the URL of a checksum: %w", err)
		}
		if !slices.Contains(allowed, u.Host) || !strings.Contains(u.Path, ".sha256") {
			return "", fmt.Errorf("kops wants %s, and this service fetches checksums only from %s; QUORATE_CHECKSUM_HOSTS allows others",
				address, strings.Join(allowed, ", "))
		}

		// The endpoint may have no mirror or lack the file, so a failure here falls through to the real host.
		if simulatorURL != "" && !strings.HasPrefix(u.Path, PublishedPathPrefix) {
			text, err := httpGet(ctx, client, strings.TrimRight(simulatorURL, "/")+PublishedPathPrefix+u.Host+u.Path)
			if err == nil && checksumPattern.MatchString(text) {
				return text, nil
			}
		}
		return httpGet(ctx, client, address)
	}
}

// httpGet returns up to maxChecksumBytes of the response body. Any status other than 200 is an error.
func httpGet(ctx context.Context, client http.Client, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", fmt.Errorf("fetch %s: %w", address, err)
	}

	response, err := client.Do(request)
	if err != nil {
		return "", err // it names the method and the URL
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("fetch %s: %s", address, response.Status)
	}

	text, err := io.ReadAll(io.LimitReader(response.Body, maxChecksumBytes))
	if err != nil {
		return "", fmt.Errorf("read %s: %w", address, err)
	}
	return string(text), nil
}
