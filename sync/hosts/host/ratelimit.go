package host

import (
	"bytes"
	"cmp"
	"net/http"
	"regexp"
	"strconv"
	"time"
)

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
