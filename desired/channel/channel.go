// Package channel reads the Kubernetes versions and images that a kops channel recommends.
//
// [Resolve] turns a manifest's spec.channel into a URL, a [Fetch] from [NewFetcher] reads it, and [Parse] decodes the text.
// [Fetch.Load] does all three.
package channel

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/blang/semver/v4"
	"sigs.k8s.io/yaml"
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
	KubernetesVersions []struct {
		Range       string `json:"range"`
		Recommended string `json:"recommendedVersion"`
	} `json:"kubernetesVersions"`
}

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

// RecommendedPatch returns the version that the channel recommends to a cluster on version, such as "1.34.8" for "v1.34.2".
// It returns "" if the channel recommends no version of the same minor. The result can be older than version.
func (c Channel) RecommendedPatch(version string) string {
	current, err := semver.ParseTolerant(version)
	if err != nil {
		return ""
	}

	for _, entry := range c.spec.KubernetesVersions {
		if !inRange(entry.Range, current) {
			continue
		}

		recommended, err := semver.ParseTolerant(entry.Recommended)
		if err != nil {
			return ""
		}
		if recommended.Major != current.Major || recommended.Minor != current.Minor {
			return ""
		}
		return recommended.String()
	}
	return ""
}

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
