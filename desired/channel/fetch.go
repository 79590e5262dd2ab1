package channel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/printable"
)

const (
	// Host is where kops publishes its channels.
	Host = "raw.githubusercontent.com"
	// Base is the URL that kops resolves the name of a channel against.
	Base = "https://" + Host + "/kubernetes/kops/master/channels/"
	// Default is the channel of a manifest that names none.
	Default = "stable"
	// None is the value of spec.channel that turns the channel off.
	None = "none"

	// publishedPathPrefix is the path below which Quorate's AWS simulator serves copies of public files, as HOST/PATH.
	publishedPathPrefix = "/_published/"
	// maxSize is in bytes. kops's stable channel has about 12 KiB.
	maxSize      = 256 << 10
	timeout      = 20 * time.Second
	maxRedirects = 5
)

// Resolve returns the URL that kops reads for a value of spec.channel, or "" for [None].
func Resolve(location string) (string, error) {
	if location == None {
		return "", nil
	}

	base, _ := url.Parse(Base) // it is a valid constant
	address, err := url.Parse(cmp.Or(location, Default))
	if err != nil {
		return "", fmt.Errorf("%q is not a channel; write a name such as stable, or an https URL", location)
	}
	if !address.IsAbs() {
		address = base.ResolveReference(address)
	}
	return address.String(), nil
}

// Fetch returns the text of the channel at a URL. The text is one that [Parse] accepts.
type Fetch func(ctx context.Context, url string) (string, error)

// Load resolves, fetches and parses the channel that spec.channel names.
func (fetch Fetch) Load(ctx context.Context, location string) (Channel, error) {
	address, err := Resolve(location)
	if err != nil {
		return Channel{}, err
	}
	if address == "" {
		return Channel{}, nil
	}

	text, err := fetch(ctx, address)
	if err != nil {
		return Channel{}, err
	}
	return Parse(text)
}

// NewFetcher returns a [Fetch] that does not cache. Because the URL comes from a manifest, it only contacts [Host] over HTTPS and
// the hosts that the operator allows (QUORATE_CHECKSUM_HOSTS), also for redirects. If simulatorURL is not empty, it is the
// endpoint of the AWS simulator (AWS_ENDPOINT_URL), which is tried first.
func NewFetcher(simulatorURL string, hosts ...string) Fetch {
	client := &http.Client{
		Transport: netutil.Transport,
		Timeout:   timeout,
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects {
				return errors.New("too many redirects")
			}
			return checkAllowed(next.URL, hosts)
		},
	}

	return func(ctx context.Context, address string) (string, error) {
		u, err := url.Parse(address)
		if err != nil {
			return "", errors.New("fetch the channel: its URL is invalid")
		}
		if err := checkAllowed(u, hosts); err != nil {
			return "", fmt.Errorf("fetch the channel %s: %w", u.Redacted(), err)
		}

		// The simulator may lack the file, so a failure here falls through to the real host. A path with ".." could reach its
		// other endpoints.
		if simulatorURL != "" && !strings.Contains(u.Path, "..") {
			mirrored := strings.TrimRight(simulatorURL, "/") + publishedPathPrefix + u.Host + u.EscapedPath()
			if text, err := downloadChannel(ctx, client, mirrored); err == nil {
				return text, nil
			}
		}

		text, err := downloadChannel(ctx, client, address)
		if err != nil {
			return "", fmt.Errorf("fetch the channel %s: %w", address, err)
		}
		return text, nil
	}
}

// checkAllowed returns an error unless u is an HTTPS URL on [Host], or an HTTP or HTTPS URL on one of hosts. It also rejects
// URLs with credentials.
func checkAllowed(u *url.URL, hosts []string) error {
	isOperatorHost := slices.Contains(hosts, u.Host) && (u.Scheme == "https" || u.Scheme == "http")
	isDefaultHost := u.Host == Host && u.Scheme == "https"
	allowed := isOperatorHost || isDefaultHost
	if !allowed || u.User != nil {
		return fmt.Errorf("channels are fetched only from %s; QUORATE_CHECKSUM_HOSTS allows other hosts",
			strings.Join(append([]string{"https://" + Host}, hosts...), ", "))
	}
	return nil
}

// downloadChannel returns the text at a URL, after checking that it is a channel of at most maxSize bytes.
func downloadChannel(ctx context.Context, client *http.Client, address string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}

	response, err := client.Do(request)
	if err != nil {
		return "", printable.WithoutURL(err) // the caller adds the URL
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("HTTP status %d", response.StatusCode)
	}

	text, err := io.ReadAll(io.LimitReader(response.Body, maxSize+1))
	if err != nil {
		return "", fmt.Errorf("read the response: %w", err)
	}
	if len(text) > maxSize {
		return "", fmt.Errorf("it is larger than %d KiB", maxSize>>10)
	}

	// Hide the parser's error: it could reveal parts of the response to the author of a pull request.
	if _, err := Parse(string(text)); err != nil {
		return "", errors.New("the response is not a kops channel")
	}
	return string(text), nil
}
