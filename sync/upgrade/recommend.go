// Package upgrade edits manifests to take clusters to the Kubernetes version and the images that kops recommends.
//
// [Recommend] compares clusters with their channels, and [Editor.Edit] makes the changes in the text of their files. The command
// quorate upgrade calls these two.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/desired/kopsbin"
)

// A Field is the Kubernetes version of a cluster, or the image of one of its instance groups.
type Field struct {
	Cluster string `json:"cluster"`
	// InstanceGroup is empty for the Kubernetes version.
	InstanceGroup string `json:"instanceGroup,omitempty"`
}

func (f Field) String() string {
	if f.InstanceGroup == "" {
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
	targetVersion = regexp.MustCompile(`^v?1\.\d+(\.\d+(-[0-9a-z.]+)?)?$`)
	// imageName matches valid image names. It keeps a channel from injecting other text into a manifest.
	imageName = regexp.MustCompile(`^[\w./:*+-]{1,300}$`)
)

// CheckVersion returns an error unless version is empty, a Kubernetes minor version such as 1.35, or an exact one such as 1.35.4.
func CheckVersion(version string) error {
	if version != "" && (!targetVersion.MatchString(version) || !semver.IsValid(withV(version))) {
		return fmt.Errorf("%q is not a Kubernetes version; write one such as 1.35.4, or 1.35 for the patch that the channel recommends", version)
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
		if cluster.Policy.Deletion || cluster.Policy.Stopped {
			result.Skipped = append(result.Skipped, Note{Field{Cluster: cluster.Name}, "the cluster is stopped, or is being deleted"})
			continue
		}

		fetched, known := channels[cluster.Channel()]
		if !known {
			fetched.Channel, fetched.err = fetch.Load(ctx, cluster.Channel())
			channels[cluster.Channel()] = fetched
		}

		err := fetched.err
		if err == nil {
			err = result.addCluster(cluster, fetched.Channel, version)
		}
		if err != nil {
			result.Failed = append(result.Failed, Note{Field{Cluster: cluster.Name}, err.Error()})
		}
	}
	return result
}

// addCluster adds the changes that take a cluster to version and to the channel's images for it. version is exact, a minor
// version, or empty for the cluster's own minor.
func (r *Recommendation) addCluster(cluster desired.Cluster, ch channel.Channel, version string) error {
	field := Field{Cluster: cluster.Name}
	current := cluster.KubernetesVersion
	target := version
	switch {
	case version == "":
		target = ch.RecommendedPatch(current)
	case strings.Count(version, ".") == 1:
		if target = ch.RecommendedPatch(version); target == "" {
			return errors.New("its channel recommends no patch of " + version + "; name one")
		}
	}

	newestKops := kopsbin.NewestMinor
	if kopsbin.IsUntested(cluster.Policy.KopsVersion) {
		newestKops = kopsbin.NextMinor
	}

	switch order := semver.Compare(withV(target), withV(current)); {
	case target == "" && cluster.Channel() == channel.None:
		r.Skipped = append(r.Skipped, Note{field, "spec.channel is none; remove it, or name a version"})
		target = current
	case order > 0 && semver.Compare(semver.MajorMinor(withV(target)), "v"+newestKops) > 0:
		return fmt.Errorf("no supported kops runs Kubernetes %s; the newest is %s", target, newestKops)
	case target == "":
		r.Skipped = append(r.Skipped, Note{
			field,
			"its channel recommends no patch of " + strings.TrimPrefix(semver.MajorMinor(withV(current)), "v"),
		})
		target = current
	case order > 0:
		target = strings.TrimPrefix(target, "v")
		if strings.HasPrefix(current, "v") { // keep the manifest's spelling
			target = withV(target)
		}
		r.Changes = append(r.Changes, Change{field, current, target, cluster.File})
	case order < 0 && version != "" && withV(version) != semver.MajorMinor(withV(current)):
		return fmt.Errorf("%s is older than %s, and a cluster is never downgraded", target, current)
	default:
		target = current
	}

	for _, written := range cluster.WrittenImages() {
		r.addImage(cluster, written, ch.RecommendedImage(written.Architecture, target), ch)
	}
	return nil
}

// addImage adds the change of an instance group's image to the recommended one. It leaves custom images, unset images and newer
// images unchanged.
func (r *Recommendation) addImage(cluster desired.Cluster, written desired.WrittenImage, recommended string, ch channel.Channel) {
	field := Field{cluster.Name, written.InstanceGroup}
	current := written.Image
	switch {
	case current == recommended, !imageName.MatchString(recommended), channel.IsOlderImage(recommended, current):
	case current == "":
		r.Skipped = append(r.Skipped, Note{field, "it names none, and keeps the AMI that it has; to upgrade it, write image: " + recommended})
	case !ch.IsStockImage(current):
		r.Skipped = append(r.Skipped, Note{field, "it is a custom image"})
	default:
		r.Changes = append(r.Changes, Change{field, current, recommended, cluster.File})
	}
}

func withV(version string) string { return "v" + strings.TrimPrefix(version, "v") }
