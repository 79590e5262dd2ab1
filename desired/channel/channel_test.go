package channel

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

const (
	noble       = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218"
	jammy       = "099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20260410"
	channelYAML = `spec:
  images:
  - {providerID: gce, name: other-cloud}
  - {providerID: aws, kubernetesVersion: "nonsense", name: invalid-range}
  - {providerID: aws, architectureID: amd64, kubernetesVersion: ">=1.32.0", name: ` + noble + `}
  - {providerID: aws, kubernetesVersion: ">=1.30.0", name: any-architecture}
  kubernetesVersions:
  - {range: ">=1.35.0", recommendedVersion: 1.35.5}
  - {range: ">=1.34.0", recommendedVersion: v1.34.8}
`
)

func TestRecommendations(t *testing.T) {
	c, err := Parse(channelYAML)
	if err != nil {
		t.Fatal(err)
	}
	for i, test := range []struct{ got, want any }{
		{c.RecommendedPatch("v1.34.2"), "1.34.8"},
		{c.RecommendedPatch("1.35.9"), "1.35.5"},
		{c.RecommendedPatch("1.36.0"), ""},
		{c.RecommendedPatch("1.33.0"), ""},
		{c.RecommendedImage("amd64", "1.34.2"), noble},
		{c.RecommendedImage("arm64", "1.34.2"), "any-architecture"},
		{c.RecommendedImage("amd64", "1.29.0"), ""},
		{c.IsStockImage(jammy), true},
		{c.IsStockImage(strings.Replace(noble, "20260218", "*", 1)), false},
		{c.IsStockImage(strings.Replace(noble, "noble-24.04", "resolute-26.04", 1)), false},
		{c.IsStockImage("ami-0123456789abcdef0"), false},
		{IsOlderImage(jammy, noble), true},
		{IsOlderImage(noble, noble+".1"), true},
		{IsOlderImage(noble, jammy), false},
	} {
		if test.got != test.want {
			t.Errorf("row %d: got %v, want %v", i, test.got, test.want)
		}
	}
}

func TestResolve(t *testing.T) {
	for location, want := range map[string]string{"": Base + "stable", "alpha": Base + "alpha", "none": "", "https://a.example/c": "https://a.example/c"} {
		if got, err := Resolve(location); got != want || err != nil {
			t.Errorf("Resolve(%q) = %q, %v; want %q", location, got, err, want)
		}
	}
}

func TestFetchReachesOnlyAllowedHosts(t *testing.T) {
	var reached atomic.Bool
	forbidden := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
	defer forbidden.Close()
	allowed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/channel", publishedPathPrefix + Host + "/kubernetes/kops/master/channels/stable":
			io.WriteString(w, channelYAML)
		case "/redirect":
			http.Redirect(w, r, forbidden.URL, http.StatusFound)
		case "/large":
			io.WriteString(w, channelYAML+strings.Repeat("#", maxSize))
		case "/secret":
			io.WriteString(w, "spec: hunter2")
		default:
			http.NotFound(w, r)
		}
	}))
	defer allowed.Close()
	fetch := NewFetcher(allowed.URL, strings.TrimPrefix(allowed.URL, "http://"))
	for location, want := range map[string]string{
		"stable": "", allowed.URL + "/channel": "",
		forbidden.URL: "fetched only from", allowed.URL + "/redirect": "fetched only from", "file:///dev/zero": "fetched only from",
		"http://" + Host + "/x": "fetched only from", "//" + forbidden.Listener.Addr().String(): "fetched only from",
		allowed.URL + "/large": "larger than", allowed.URL + "/secret": "is not a kops channel", allowed.URL + "/missing": "404",
	} {
		c, err := fetch.Load(t.Context(), location)
		if want == "" && c.RecommendedPatch("1.35.0") != "1.35.5" || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", location, err, want)
		}
	}
	if reached.Load() {
		t.Error("a host that is not allowed got a request")
	}
}
