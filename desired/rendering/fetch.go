package rendering

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Fetch reads a short text from the internet.
type Fetch func(ctx context.Context, url string) (string, error)

// publishers are the hosts that the projects of kops and Kubernetes publish their programs on. A manifest can
// name any other; such a host is only asked if the operator of this service allows it.
var publishers = []string{"artifacts.k8s.io", "dl.k8s.io", "github.com", "storage.googleapis.com"}

const (
	// FetchLimit bounds the wait for a checksum, and for all digests of a [Lookup].
	FetchLimit = 20 * time.Second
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
	client := http.Client{Timeout: FetchLimit}
	return func(ctx context.Context, address string) (string, error) {
		u, err := url.Parse(address)
		if err != nil || !slices.Contains(allowed, u.Host) || !strings.Contains(u.Path, ".sha256") {
			return "", fmt.Errorf("kops wants %s, and this service fetches checksums only from %s; QUORATE_CHECKSUM_HOSTS allows others", address, strings.Join(allowed, ", "))
		}
		if region != "" {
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

// texts are all that were fetched for a build. They never change: a published program does not.
func (r *Renderer) texts(b Build) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known[b.Version] == nil {
		r.known[b.Version] = map[string]string{}
		var kept map[string]string
		if data, err := os.ReadFile(r.textsAt(b)); err == nil && json.Unmarshal(data, &kept) == nil {
			maps.DeleteFunc(kept, func(_, text string) bool { return !checksum.MatchString(text) })
			maps.Copy(r.known[b.Version], kept)
		}
	}
	return maps.Clone(r.known[b.Version])
}

func (r *Renderer) textsAt(b Build) string {
	name := "checksums-" + b.Version
	if r.Region != "" {
		name += fmt.Sprintf("-%.6x", sha256.Sum256([]byte(r.Region)))
	}
	return r.cached(name)
}

// fetchFor adds texts to those of a build, all at once.
func (r *Renderer) fetchFor(ctx context.Context, b Build, addresses []string) error {
	if r.fetch == nil {
		return fmt.Errorf("kops %s does not know %s, and nothing is fetched", b.Version, strings.Join(addresses, ", "))
	}
	texts, failures := make([]string, len(addresses)), make([]error, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			text, err := r.fetch(ctx, address)
			if texts[i] = strings.TrimSpace(text); err == nil && !checksum.MatchString(texts[i]) {
				err = errors.New("the answer is no checksum; check whether a proxy answers in the place of that host")
			}
			if err != nil {
				failures[i] = fmt.Errorf("kops %s needs %s: %w", b.Version, address, err)
			}
		})
	}
	wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, address := range addresses {
		if failures[i] == nil {
			r.known[b.Version][address] = texts[i]
		}
	}
	if data, err := json.Marshal(r.known[b.Version]); err == nil {
		keep(r.textsAt(b), data)
	}
	return errors.Join(failures...)
}
