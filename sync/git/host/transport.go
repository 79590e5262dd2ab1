package host

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/watchdog"
)

const (
	// requestTimeout bounds one request, including redirects and reading the body.
	requestTimeout = 30 * time.Second
	// maxResponseBytes bounds one response. It fits a page of twenty of GitLab's longest comments.
	maxResponseBytes = 32 << 20
	// maxErrorResponseBytes is how much of an error response is read.
	maxErrorResponseBytes = 16 << 10
	// maxDetail bounds the host's text in an error message, in characters.
	maxDetail = 200
	// maxRedirects allows for a repository that was renamed.
	maxRedirects = 3
)

// userAgent is required by GitHub, and tells the host's administrators whom to ask.
const userAgent = "quorate"

// apiTransport authenticates all requests to a host and obeys its rate limits. Contrary to the http.RoundTripper contract, it
// returns a response with status 400 or above as an [Error]. The three client libraries each parse errors differently, and
// none of them limits how much it reads.
type apiTransport struct {
	origin *url.URL // the only place that the credential is sent to
	cred   credential
	next   http.RoundTripper

	mu sync.Mutex
	// No request is sent before limitedUntil, and no comment is written before commentsLimitedUntil.
	limitedUntil, commentsLimitedUntil time.Time
}

// newHTTPClient returns an HTTP client for the host's API. If cred is nil, it adds no Authorization header.
func (a address) newHTTPClient(cred credential) *http.Client {
	transport := a.transport
	if transport == nil {
		transport = newNetworkTransport()
	}

	transport = withConditionalRequests(&apiTransport{origin: a.apiURL(), cred: cred, next: transport})
	return &http.Client{
		Timeout:       requestTimeout,
		Transport:     lenientTransport{next: transport},
		CheckRedirect: checkRedirect,
	}
}

func newNetworkTransport() *http.Transport {
	transport := netutil.NewTransport()
	transport.DialContext = (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	transport.ResponseHeaderTimeout = requestTimeout / 2
	transport.MaxResponseHeaderBytes = 64 << 10
	return transport
}

// checkRedirect allows the redirects of a renamed repository. It rejects a redirect that turns a POST into a GET, which would
// appear to succeed without posting anything.
func checkRedirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects || req.Method != via[0].Method {
		return &Error{Class: ErrMoved, Detail: "the redirect cannot be followed"}
	}
	return nil
}

func (t *apiTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	watchdog.Heartbeat(req.Context())
	if err := t.checkRequest(req); err != nil {
		return nil, err
	}

	ctx := req.Context()
	req = req.Clone(ctx)
	req.Header.Set("User-Agent", userAgent)
	if t.cred != nil {
		token, err := t.cred.token(ctx)
		if err != nil {
			return nil, err
		}
		// GitHub, GitLab and Gitea accept every type of token as a bearer token.
		req.Header.Set("Authorization", "Bearer "+token)
	}

	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, classifyError(ctx, err)
	}

	if resp.StatusCode == http.StatusMovedPermanently {
		// Gitea answers writes to a renamed repository with 301, which net/http would follow with a GET. 308 keeps method and body.
		resp.StatusCode = http.StatusPermanentRedirect
	}
	if resp.StatusCode < http.StatusBadRequest {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes-1) // it reads one byte beyond its limit
		return resp, nil
	}
	return nil, t.handleErrorResponse(req, resp)
}

// checkRequest rejects a request to another origin, and one that a rate limit holds back.
func (t *apiTransport) checkRequest(req *http.Request) error {
	if req.URL.Scheme != t.origin.Scheme || req.URL.Host != t.origin.Host {
		return &Error{
			Class:  ErrMoved,
			Detail: t.origin.Host + " redirects to " + req.URL.Host + ", which must not get the credentials; check --host-url too",
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Now().Before(t.limitedUntil) {
		return &Error{Class: ErrRateLimited, Until: t.limitedUntil}
	}
	if time.Now().Before(t.commentsLimitedUntil) && writesComment(req) {
		return &Error{Class: ErrRateLimited, Until: t.commentsLimitedUntil}
	}
	return nil
}

// handleErrorResponse converts an error response to an [Error]. For a rate limit, it also records when requests may resume.
func (t *apiTransport) handleErrorResponse(req *http.Request, resp *http.Response) error {
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorResponseBytes)) // a partial body is good enough
	apiErr := &Error{Status: resp.StatusCode, Detail: parseErrorDetail(body, req.Header.Get("Authorization"))}

	if until, limited := parseRateLimit(resp, body, time.Now()); limited {
		t.recordLimit(req, resp, until)
		apiErr.Class = ErrRateLimited
		apiErr.Until = until
		return apiErr
	}
	apiErr.Class = classifyStatus(resp.StatusCode)
	if resp.StatusCode == http.StatusUnauthorized && t.cred != nil {
		t.cred.invalidate()
	}

	// GitLab redirects the reads of a moved project, but refuses writes without naming the new path (find_project! in its API).
	if resp.StatusCode == http.StatusMethodNotAllowed && strings.Contains(apiErr.Detail, "moved projects") {
		apiErr.Class = ErrMoved
	}
	return apiErr
}

// recordLimit holds back later requests. GitHub and GitLab each have a limit on new comments alone, which must not keep a pull request
// from getting the statuses that its merge needs.
func (t *apiTransport) recordLimit(req *http.Request, resp *http.Response, until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if writesComment(req) && !isQuotaSpent(resp.Header) {
		t.commentsLimitedUntil = until
	} else {
		t.limitedUntil = until
	}
}

func classifyStatus(status int) error {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return ErrRefused
	case http.StatusNotFound, http.StatusGone:
		return ErrNotFound
	// A conflict is caused by a concurrent write, and is gone by the next attempt.
	case http.StatusConflict, http.StatusRequestTimeout, http.StatusTooEarly:
		return ErrUnavailable
	}
	if status >= http.StatusInternalServerError {
		return ErrUnavailable
	}
	return ErrRejected
}

// parseErrorDetail extracts a one-line message from an error response. All three hosts use "message", though GitLab may put
// an object there or use "error". A proxy's HTML page yields "". The token is redacted if the host echoes it.
func parseErrorDetail(body []byte, authorization string) string {
	var response struct {
		Message json.RawMessage `json:"message"`
		Error   json.RawMessage `json:"error"`
		Errors  json.RawMessage `json:"errors"`
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return ""
	}

	var parts []string
	for _, part := range []json.RawMessage{response.Message, response.Error, response.Errors} {
		var text string
		if err := json.Unmarshal(part, &text); err != nil {
			text = string(part) // an object or a list
		}
		if text != "" && text != "null" {
			parts = append(parts, text)
		}
	}

	text := strings.Join(parts, ": ")
	if _, token, ok := strings.Cut(authorization, " "); ok && token != "" {
		text = strings.ReplaceAll(text, token, "(our token)")
	}
	return printable.Shorten(text, maxDetail)
}

const (
	// maxBackoff bounds the wait after a rate limit. GitHub has the longest rate limit window, which is one hour.
	maxBackoff = time.Hour
	// defaultBackoff is the wait if the host gives no time. GitHub says to "wait for at least one minute before retrying":
	// https://docs.github.com/en/rest/using-the-rest-api/best-practices-for-using-the-rest-api
	defaultBackoff = time.Minute
)

// The sizes of the numbers of seconds that are accepted in headers. They keep a time.Duration from overflowing.
const (
	delayBits    = 31 // 68 years
	unixTimeBits = 33 // until the year 2242
)

// commentPath matches the paths at which comments are created, edited and deleted.
var commentPath = regexp.MustCompile(`/(comments|notes)(/\d+)?$`)

func writesComment(req *http.Request) bool {
	return req.Method != http.MethodGet && commentPath.MatchString(req.URL.Path)
}

// parseRateLimit reports whether a response is a rate limit and, if so, returns when requests may resume.
//
// GitHub answers 403 or 429, with Retry-After for its secondary limits or with X-RateLimit-Remaining: 0 and
// X-RateLimit-Reset in seconds of Unix time for the primary one, and sometimes only with a message:
// https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api. GitLab answers 429 with
// Retry-After and RateLimit-Reset: https://docs.gitlab.com/administration/settings/user_and_ip_rate_limits/.
// Gitea has no limits of its own, but proxies in front of it answer 429 or 503 with Retry-After (RFC 9110, 10.2.3).
func parseRateLimit(resp *http.Response, body []byte, now time.Time) (time.Time, bool) {
	header := resp.Header
	delay, hasDelay := parseRetryAfter(header, now)
	mentionsLimit := bytes.Contains(bytes.ToLower(body), []byte("rate limit"))
	quotaSpent := isQuotaSpent(header)

	isLimited := false
	switch resp.StatusCode {
	case http.StatusTooManyRequests:
		isLimited = true
	case http.StatusForbidden:
		isLimited = hasDelay || quotaSpent || mentionsLimit
	case http.StatusServiceUnavailable:
		isLimited = hasDelay
	}
	if !isLimited {
		return time.Time{}, false
	}

	// The reset time is that of GitHub's primary limit. It does not apply to a secondary limit, which only has a message.
	if !hasDelay && (quotaSpent || !mentionsLimit) {
		delay, hasDelay = parseRateLimitReset(header, now)
	}
	if !hasDelay {
		delay = defaultBackoff
	}
	delay = min(max(delay, time.Second), maxBackoff)
	return now.Add(delay), true
}

func isQuotaSpent(header http.Header) bool {
	return header.Get("X-RateLimit-Remaining") == "0" || header.Get("RateLimit-Remaining") == "0"
}

// parseRetryAfter returns the delay in the Retry-After header, which is either seconds or a date.
func parseRetryAfter(header http.Header, now time.Time) (time.Duration, bool) {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, delayBits); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	if at, err := http.ParseTime(value); err == nil {
		return at.Sub(now), true
	}
	return 0, false
}

// parseRateLimitReset returns the time until the rate limit window resets, from a header with a Unix time.
func parseRateLimitReset(header http.Header, now time.Time) (time.Duration, bool) {
	value := cmp.Or(header.Get("X-RateLimit-Reset"), header.Get("RateLimit-Reset"))
	seconds, err := strconv.ParseUint(value, 10, unixTimeBits)
	if err != nil {
		return 0, false
	}
	return time.Unix(int64(seconds), 0).Sub(now), true
}
