package access

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"
)

// errProxyURL does not quote the URL, which may contain a password.
var errProxyURL = errors.New("write a URL such as socks5://HOST:PORT, http://HOST:PORT or https://HOST:PORT, " +
	"and percent-encode a password")

// SetProxy parses one value of --proxy: URL for all clusters, or CLUSTER=URL for one. An empty URL means no proxy.
func (c *Config) SetProxy(value string) error {
	cluster, address, found := strings.Cut(value, "=")
	if !found || strings.Contains(cluster, ":") { // the = is part of a password
		if _, err := parseProxy(value); err != nil {
			return fmt.Errorf("--proxy: %w", err)
		}
		c.Proxy = value
		return nil
	}

	if _, err := parseProxy(address); err != nil {
		return fmt.Errorf("--proxy for %s: %w", cluster, err)
	}
	if c.Proxies == nil {
		c.Proxies = map[string]string{}
	}
	c.Proxies[cluster] = address
	return nil
}

// parseProxy parses and validates a proxy URL. It returns nil for an empty address.
func parseProxy(address string) (*url.URL, error) {
	if address == "" {
		return nil, nil
	}

	proxyURL, err := url.Parse(address)
	if err != nil {
		return nil, errProxyURL
	}
	if proxyURL.Host == "" {
		return nil, errProxyURL
	}
	if proxyURL.User == nil && strings.Contains(address, "@") { // a part of the password would be dialed, and logged, as the host
		return nil, errProxyURL
	}

	if proxyURL.Scheme == "socks5h" { // Go lets the proxy resolve names under either scheme, and client-go knows only one
		proxyURL.Scheme = "socks5"
	}
	if !slices.Contains([]string{"http", "https", "socks5"}, proxyURL.Scheme) {
		return nil, errProxyURL
	}
	return proxyURL, nil
}

// findProxy returns the proxy that --proxy sets for the cluster, or nil if there is none.
func (c *connector) findProxy(cluster string) (*url.URL, error) {
	if address, found := c.cfg.Proxies[cluster]; found {
		return parseProxy(address)
	}
	return parseProxy(c.cfg.Proxy)
}

// chooseAPIProxy returns the proxy function for the cluster's Kubernetes API. It uses --proxy if set, and otherwise HTTPS_PROXY
// and NO_PROXY.
func (c *connector) chooseAPIProxy(cluster string) (func(*http.Request) (*url.URL, error), error) {
	proxyURL, err := c.findProxy(cluster)
	if err != nil {
		return nil, err
	}
	if proxyURL != nil {
		return http.ProxyURL(proxyURL), nil
	}

	fromEnvironment := httpproxy.FromEnvironment().ProxyFunc()
	return func(r *http.Request) (*url.URL, error) { return fromEnvironment(r.URL) }, nil
}

// newInstanceDialer returns a dialer for the cluster's instances. It uses the cluster's SOCKS5 proxy if there is one, and
// otherwise connects directly. An HTTP proxy is used only for the Kubernetes API.
func (c *connector) newInstanceDialer(cluster string) (Dialer, error) {
	if dial := c.cfg.Environment.Dial; dial != nil {
		return dial, nil
	}

	proxyURL, err := c.findProxy(cluster)
	if err != nil {
		return nil, err
	}
	if proxyURL == nil || proxyURL.Scheme != "socks5" {
		return (&net.Dialer{}).DialContext, nil
	}

	socks, err := proxy.FromURL(proxyURL, proxy.Direct)
	if err != nil {
		return nil, fmt.Errorf("--proxy: %w", err)
	}
	return socks.(proxy.ContextDialer).DialContext, nil
}
