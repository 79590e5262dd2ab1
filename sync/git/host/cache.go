package host

import (
	"bytes"
	"io"
	"net/http"
	"sync"

	"github.com/sandrolain/httpcache"
	"k8s.io/utils/lru"
)

const (
	// maxCacheBytes bounds the cached responses of one client.
	maxCacheBytes = 32 << 20
	// maxCachedBody keeps one pull request with huge comments from evicting everything else at once.
	maxCachedBody = 4 << 20
)

// withConditionalRequests sends each repeated read with the ETag of its last response. The cache sits above next, so it
// never sees a token that next adds, and a 304 is subject to the same limits as any response.
func withConditionalRequests(next http.RoundTripper) http.RoundTripper {
	cache := httpcache.NewTransport(newResponseCache(maxCacheBytes))
	cache.Transport = revalidatingTransport{next: next}
	// The library stores a response when it has been read to its end, which a JSON decoder may not do.
	return bufferingTransport{next: cache}
}

// bufferingTransport reads each body completely before it returns the response.
type bufferingTransport struct{ next http.RoundTripper }

func (t bufferingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	body, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it has been read
	if err != nil {
		return nil, err
	}

	resp.Body = io.NopCloser(bytes.NewReader(body))
	resp.ContentLength = int64(len(body))
	resp.TransferEncoding = nil
	return resp, nil
}

// revalidatingTransport replaces the host's caching policy: GitHub allows a response to be reused for a minute, but
// approvals and roles must be current.
type revalidatingTransport struct{ next http.RoundTripper }

func (t revalidatingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	// The library takes a short read for the end of a body. With a known length, it cannot store a truncated one.
	resp, err := bufferingTransport(t).RoundTrip(req)
	if err != nil {
		return nil, err
	}

	// Only the ETag may validate a response: Last-Modified misses a second change within one second.
	for _, name := range []string{"Last-Modified", "Vary", "Age"} {
		resp.Header.Del(name)
	}

	resp.Header.Set("Cache-Control", "no-store")
	if isCacheable(resp) {
		resp.Header.Set("Cache-Control", "no-cache")
	}
	return resp, nil
}

func isCacheable(resp *http.Response) bool {
	if resp.StatusCode == http.StatusNotModified {
		return true // its headers replace those of the cached response
	}
	return resp.StatusCode == http.StatusOK && resp.Header.Get("ETag") != "" && resp.ContentLength <= maxCachedBody
}

// nextPage returns the page to read after page, or 0 at the end. next is the page that the response links to. An ETag covers
// only the body, so if a full page came from the cache, its link may be stale and the following page is read anyway.
func nextPage(resp *http.Response, page, next int, full bool) int {
	revalidated := resp != nil && resp.Header.Get(httpcache.XRevalidated) != ""
	if revalidated && full {
		return page + 1
	}
	return next
}

// responseCache is an [httpcache.Cache] that evicts the least recently used responses beyond a size in bytes.
type responseCache struct {
	limit int

	mu      sync.Mutex
	size    int
	entries *lru.Cache
}

func newResponseCache(limit int) *responseCache {
	c := &responseCache{limit: limit}

	// The number of entries is unlimited, because Set evicts by their size.
	c.entries = lru.NewWithEvictionFunc(0, func(_ lru.Key, value any) {
		response, _ := value.([]byte)
		c.size -= cap(response)
	})
	return c
}

func (c *responseCache) Get(key string) ([]byte, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, _ := c.entries.Get(key)
	response, found := value.([]byte)
	return response, found
}

func (c *responseCache) Set(key string, response []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.entries.Remove(key) // Add would replace the old response without subtracting its size
	c.entries.Add(key, response)
	c.size += cap(response)

	for c.size > c.limit {
		c.entries.RemoveOldest()
	}
}

func (c *responseCache) Delete(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Remove(key)
}
