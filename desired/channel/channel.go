// Package channel reads the versions of Kubernetes and kops, and the images, that a kops channel recommends.
//
// [Resolve] turns a manifest's spec.channel into a URL, a [Fetch] from [NewFetcher] reads it, and [Parse] decodes the text.
// [Fetch.Load] does all three, and a [Watcher] does that in the background.
package channel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/blang/semver/v4"
	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/printable"
)

// A Channel has the recommendations of a kops channel for AWS. The zero Channel recommends nothing.
// In each of its lists the first entry that matches wins, as in kops.
type Channel struct {
	spec spec
}

type spec struct {
	Images []struct {
		Name         string `json:"name"`
		Provider     string `json:"providerID"`
		Architecture string `json:"architectureID"`
		Range        string `json:"kubernetesVersion"`
	} `json:"images"`
	KubernetesVersions []versionEntry `json:"kubernetesVersions"`
	KopsVersions       []versionEntry `json:"kopsVersions"`
}

type versionEntry struct {
	Range       string `json:"range"`
	Recommended string `json:"recommendedVersion"`
	Required    string `json:"requiredVersion"`
}

// Advice is what a channel says to the users of one version of Kubernetes or kops. A field is empty if the channel has no valid
// version for it. Either can be older than the version in use.
type Advice struct{ Recommended, Required string }

// Parse decodes a channel. Like kops, it ignores unknown fields and needs no apiVersion or kind.
func Parse(text string) (Channel, error) {
	var document struct {
		Spec *spec `json:"spec"`
	}
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return Channel{}, fmt.Errorf("not a kops channel: %w", err)
	}
	if document.Spec == nil {
		return Channel{}, errors.New("not a kops channel: it has no spec")
	}
	return Channel{spec: *document.Spec}, nil
}

// AdviseKubernetes returns what the channel says to a cluster on a version of Kubernetes.
func (c Channel) AdviseKubernetes(version string) Advice {
	return findAdvice(c.spec.KubernetesVersions, version)
}

// AdviseKops returns what the channel says to the users of a version of kops.
func (c Channel) AdviseKops(version string) Advice { return findAdvice(c.spec.KopsVersions, version) }

func findAdvice(entries []versionEntry, version string) Advice {
	current, err := semver.ParseTolerant(version)
	if err != nil {
		return Advice{}
	}

	normalize := func(text string) string {
		parsed, err := semver.ParseTolerant(text)
		if err != nil {
			return ""
		}
		return parsed.String()
	}
	for _, entry := range entries {
		if inRange(entry.Range, current) {
			return Advice{Recommended: normalize(entry.Recommended), Required: normalize(entry.Required)}
		}
	}
	return Advice{}
}

// RecommendedPatch returns the version that the channel recommends to a cluster on version, such as "1.34.8" for "v1.34.2".
// It returns "" if the channel recommends no version of the same minor. The result can be older than version.
func (c Channel) RecommendedPatch(version string) string {
	current, err := semver.ParseTolerant(version)
	if err != nil {
		return ""
	}

	recommended := c.AdviseKubernetes(version).Recommended
	if !strings.HasPrefix(recommended, fmt.Sprintf("%d.%d.", current.Major, current.Minor)) {
		return ""
	}
	return recommended
}

// imageName matches valid image names. It keeps a channel from injecting other text into a manifest.
var imageName = regexp.MustCompile(`^[\w./:*+-]{1,300}$`)

// IsImageName reports whether a channel's text can be written into a manifest as an image.
func IsImageName(text string) bool { return imageName.MatchString(text) }

// RecommendedImage returns the image for an architecture ("amd64" or "arm64") and a Kubernetes version, as spec.image spells it.
// It returns "" if the channel has none.
func (c Channel) RecommendedImage(architecture, version string) string {
	kubernetes, err := semver.ParseTolerant(version)
	if err != nil {
		return ""
	}

	for _, image := range c.spec.Images {
		matchesArchitecture := image.Architecture == "" || image.Architecture == architecture
		if image.Provider == "aws" && matchesArchitecture && inRange(image.Range, kubernetes) {
			return image.Name
		}
	}
	return ""
}

// ubuntuImage matches one build of Canonical's server images. Its groups are the release and the build date.
var ubuntuImage = regexp.MustCompile(`^099720109477/ubuntu/images/hvm-ssd(?:-gp3)?/` +
	`ubuntu-[a-z]+-(\d\d\.\d\d)-(?:amd64|arm64)-server-(\d{8}(?:\.\d+)?)$`)

// pastReleases are the Ubuntu releases that kops's channels have had. kops upgrades them even if a channel no longer lists them.
var pastReleases = []string{"20.04", "22.04", "24.04"}

// IsStockImage reports whether image is one of the Ubuntu images that kops's channels recommend. Any other image, such as an
// AMI ID, an SSM parameter, a wildcard or another distribution, is the user's choice, and an upgrade keeps it.
func (c Channel) IsStockImage(image string) bool {
	match := ubuntuImage.FindStringSubmatch(image)
	if match == nil {
		return false
	}

	for _, listed := range c.spec.Images {
		if other := ubuntuImage.FindStringSubmatch(listed.Name); other != nil && other[1] == match[1] {
			return true
		}
	}
	return slices.Contains(pastReleases, match[1])
}

// IsOlderImage reports whether image is known to be an older Ubuntu release than other, or an older build of the same release.
func IsOlderImage(image, other string) bool {
	a := ubuntuImage.FindStringSubmatch(image)
	b := ubuntuImage.FindStringSubmatch(other)
	if a == nil || b == nil {
		return false
	}
	return slices.Compare(a[1:], b[1:]) < 0 // by release, then by build date
}

// inRange reports whether version is in a semver range. As in kops, an empty range matches all versions, and an invalid one
// matches none.
func inRange(text string, version semver.Version) bool {
	if text == "" {
		return true
	}

	contains, err := semver.ParseRange(text)
	if err != nil {
		return false
	}
	return contains(version)
}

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
