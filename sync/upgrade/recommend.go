// Package upgrade edits manifests to take clusters to the Kubernetes version and the images that kops recommends.
//
// [Recommend] compares clusters with their channels, and [Editor.Edit] makes the changes in the text of their files. The command
// quorate upgrade calls these two.
package upgrade

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/kopsbin"
)

// A Field is the Kubernetes version of a cluster, or the image of one of its instance groups.
type Field struct {
	Cluster string `json:"cluster"`
	// InstanceGroup is empty for the Kubernetes version.
	InstanceGroup string `json:"instanceGroup,omitempty"`
}

func (f Field) isVersion() bool { return f.InstanceGroup == "" }

func (f Field) String() string {
	if f.isVersion() {
		return f.Cluster + ": Kubernetes"
	}
	return f.Cluster + ": image of " + f.InstanceGroup
}

// A Change gives a field a new value.
type Change struct {
	Field
	From string `json:"from"`
	To   string `json:"to"`
	// file is the manifest with the Cluster document. It identifies the cluster, because a working copy may have several clusters
	// of one name.
	file string
}

func (c Change) String() string { return fmt.Sprintf("%s %s → %s", c.Field, c.From, c.To) }

// A Note says why a field is not changed.
type Note struct {
	Field
	Reason string `json:"reason"`
}

func (n Note) String() string { return fmt.Sprintf("%s: %s", n.Field, n.Reason) }

// A Recommendation is the result of [Recommend]. For each cluster, the change of version comes before the changes of images.
type Recommendation struct {
	Changes []Change
	// Skipped are the fields that are left unchanged on purpose. Failed are the clusters that could not be compared with their
	// channel, or cannot go to the requested version.
	Skipped, Failed []Note
}

var (
	// targetVersion matches versions such as 1.35, v1.35.4 and 1.36.0-rc.1.
	targetVersion = regexp.MustCompile(`^v?1\.\d+(\.\d+(-[0-9a-z.]+)?)?$`)
	// imageName matches valid image names. It keeps a channel from injecting other text into a manifest.
	imageName = regexp.MustCompile(`^[\w./:*+-]{1,300}$`)
)

// CheckVersion returns an error unless version is empty, a Kubernetes minor version such as 1.35, or an exact one such as 1.35.4.
func CheckVersion(version string) error {
	if version == "" {
		return nil
	}
	if !targetVersion.MatchString(version) || !semver.IsValid(withV(version)) {
		const remedy = "write one such as 1.35.4, or 1.35 for the patch that the channel recommends"
		return fmt.Errorf("%q is not a Kubernetes version; %s", version, remedy)
	}
	return nil
}

// Recommend finds the changes that take clusters to a Kubernetes version, and to the channel's images for it. version is exact
// (1.35.4), a minor version (1.35), or empty for each cluster's own minor; the channel supplies the patch. Nothing is downgraded.
func Recommend(ctx context.Context, fetch channel.Fetch, clusters []desired.Cluster, version string) (result Recommendation) {
	type loaded struct {
		channel.Channel
		err error
	}
	channels := map[string]loaded{}

	for _, cluster := range clusters {
		field := Field{Cluster: cluster.Name}
		if cluster.Policy.Deletion || cluster.Policy.Stopped {
			result.skip(field, "the cluster is stopped, or is being deleted")
			continue
		}

		fetched, known := channels[cluster.Channel()]
		if !known {
			fetched.Channel, fetched.err = fetch.Load(ctx, cluster.Channel())
			channels[cluster.Channel()] = fetched
		}
		if fetched.err != nil {
			result.fail(field, fetched.err)
			continue
		}

		if err := result.addCluster(cluster, fetched.Channel, version); err != nil {
			result.fail(field, err)
		}
	}
	return result
}

// addCluster adds the changes that take a cluster to version and to the channel's images for it. version is exact, a minor
// version, or empty for the cluster's own minor.
func (r *Recommendation) addCluster(cluster desired.Cluster, ch channel.Channel, version string) error {
	target, err := r.addVersion(cluster, ch, version)
	if err != nil {
		return err
	}

	for _, written := range cluster.WrittenImages() {
		r.addImage(cluster, written, ch.RecommendedImage(written.Architecture, target), ch)
	}
	return nil
}

// addVersion adds the change of a cluster's Kubernetes version, if one is due. It returns the version that the cluster then has.
func (r *Recommendation) addVersion(cluster desired.Cluster, ch channel.Channel, version string) (string, error) {
	field := Field{Cluster: cluster.Name}
	current := cluster.KubernetesVersion
	currentMinor := semver.MajorMinor(withV(current))

	target := version
	switch {
	case version == "":
		target = ch.RecommendedPatch(current)
	case strings.Count(version, ".") == 1: // a minor version
		target = ch.RecommendedPatch(version)
		if target == "" {
			return "", fmt.Errorf("its channel recommends no patch of %s; name one", version)
		}
	}

	if target == "" {
		reason := "its channel recommends no patch of " + strings.TrimPrefix(currentMinor, "v")
		if cluster.Channel() == channel.None {
			reason = "spec.channel is none; remove it, or name a version"
		}
		r.skip(field, reason)
		return current, nil
	}

	// A cluster may be ahead of its channel. That is only an error if the user has asked for the older version.
	order := semver.Compare(withV(target), withV(current))
	asksForOwnMinor := version == "" || withV(version) == currentMinor
	if order < 0 && !asksForOwnMinor {
		return "", fmt.Errorf("%s is older than %s, and a cluster is never downgraded", target, current)
	}
	if order <= 0 {
		return current, nil
	}

	if err := checkKopsSupport(cluster, target); err != nil {
		return "", err
	}

	target = strings.TrimPrefix(target, "v")
	if strings.HasPrefix(current, "v") { // keep the manifest's spelling
		target = withV(target)
	}
	r.Changes = append(r.Changes, Change{Field: field, From: current, To: target, file: cluster.File})
	return target, nil
}

// checkKopsSupport returns an error if the target version of Kubernetes is newer than any kops that the cluster may use.
func checkKopsSupport(cluster desired.Cluster, target string) error {
	newestKops := kopsbin.NewestMinor
	if kopsbin.IsUntested(cluster.Policy.KopsVersion) {
		newestKops = kopsbin.NextMinor
	}
	if semver.Compare(semver.MajorMinor(withV(target)), withV(newestKops)) > 0 {
		return fmt.Errorf("no supported kops runs Kubernetes %s; the newest is %s", target, newestKops)
	}
	return nil
}

// addImage adds the change of an instance group's image to the recommended one. It leaves custom images, unset images and newer
// images unchanged.
func (r *Recommendation) addImage(cluster desired.Cluster, written desired.WrittenImage, recommended string, ch channel.Channel) {
	current := written.Image
	if current == recommended || !imageName.MatchString(recommended) || channel.IsOlderImage(recommended, current) {
		return
	}

	field := Field{Cluster: cluster.Name, InstanceGroup: written.InstanceGroup}
	switch {
	case current == "":
		r.skip(field, "it names none, and keeps the AMI that it has; to upgrade it, write image: "+recommended)
	case !ch.IsStockImage(current):
		r.skip(field, "it is a custom image")
	default:
		r.Changes = append(r.Changes, Change{Field: field, From: current, To: recommended, file: cluster.File})
	}
}

func (r *Recommendation) skip(field Field, reason string) {
	r.Skipped = append(r.Skipped, Note{Field: field, Reason: reason})
}

func (r *Recommendation) fail(field Field, err error) {
	r.Failed = append(r.Failed, Note{Field: field, Reason: err.Error()})
}

func withV(version string) string { return "v" + strings.TrimPrefix(version, "v") }
