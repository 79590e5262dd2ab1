// Package upgrade edits manifests, so that a commit ends what is due in their clusters, or keeps what was edited with kops.
//
// [Recommend] turns the items of package upkeep into changes, and [Editor.Edit] makes those in the text of the files. The command
// quorate upgrade calls these two, and quorate import calls [Editor.Import].
package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// A Field is the Kubernetes version of a cluster, the image of one of its instance groups, or an annotation of either.
type Field struct {
	Cluster string `json:"cluster"`
	// InstanceGroup is empty for a field of the Cluster.
	InstanceGroup string `json:"instanceGroup,omitempty"`
	// Annotation is empty for the Kubernetes version and for an image.
	Annotation string `json:"annotation,omitempty"`
}

func (f Field) isVersion() bool { return f.InstanceGroup == "" && f.Annotation == "" }

func (f Field) isImage() bool { return f.InstanceGroup != "" && f.Annotation == "" }

func (f Field) String() string {
	switch {
	case f.isVersion():
		return f.Cluster + ": Kubernetes"
	case f.InstanceGroup == "":
		return f.Cluster + ": " + f.Annotation
	}
	return f.Cluster + ": " + cmp.Or(f.Annotation, "image") + " of " + f.InstanceGroup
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

func (c Change) String() string {
	return fmt.Sprintf("%s %s → %s", c.Field, cmp.Or(c.From, "unset"), c.To)
}

// A Note says why a field is not changed.
type Note struct {
	Field
	Reason string `json:"reason"`
}

func (n Note) String() string { return fmt.Sprintf("%s: %s", n.Field, n.Reason) }

// A Recommendation is the result of [Recommend]. For each cluster, the change of version comes before the others.
type Recommendation struct {
	Changes []Change
	// Skipped are the fields that are left unchanged on purpose, or for lack of access to AWS. Failed are the clusters that
	// could not be compared with their channel, or cannot go to the requested version.
	Skipped, Failed []Note
}

// targetVersion matches versions such as 1.35, v1.35.4 and 1.36.0-rc.1.
var targetVersion = regexp.MustCompile(`^v?1\.\d+(\.\d+(-[0-9a-z.]+)?)?$`)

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

// An Observer finds what only AWS and the state store know of a cluster. access.Inspector implements it.
type Observer interface {
	UpkeepFacts(ctx context.Context, cluster desired.Cluster) (upkeep.Facts, error)
}

// Recommend finds the changes that end what is due in the clusters. version is the Kubernetes version to take them to: exact (1.35.4),
// a minor version (1.35), or empty for the one that is due. Nothing is downgraded.
func Recommend(ctx context.Context, fetch channel.Fetch, observer Observer, clusters []desired.Cluster, version string) (result Recommendation) {
	type loaded struct {
		channel.Channel
		err error
	}
	channels := map[string]loaded{}

	for _, cluster := range clusters {
		if cluster.Policy.Deletion || cluster.Policy.Stopped {
			result.skip(Field{Cluster: cluster.Name}, "the cluster is stopped, or is being deleted")
			continue
		}

		// The manifests and the channel are enough for the version and for dated images, so a job without credentials still gets those.
		facts, err := observer.UpkeepFacts(ctx, cluster)
		if err != nil {
			facts = upkeep.FactsOf(cluster)
			facts.Unplanned = "the cluster cannot be read from AWS: " + err.Error()
		}

		fetched, known := channels[cluster.Channel()]
		if !known {
			fetched.Channel, fetched.err = fetch.Load(ctx, cluster.Channel())
			channels[cluster.Channel()] = fetched
		}
		facts.Channel, facts.ChannelErr = fetched.Channel, fetched.err

		result.addCluster(cluster, facts, version)
	}
	return result
}

// addCluster adds the changes of one cluster.
func (r *Recommendation) addCluster(cluster desired.Cluster, facts upkeep.Facts, version string) {
	// The channel's images depend on the version, so they are chosen for the new one, or not at all.
	target, err := r.addVersion(cluster, facts, version)
	if err != nil {
		r.fail(Field{Cluster: cluster.Name}, err)
	}
	facts.Kubernetes = cmp.Or(target, facts.Kubernetes)
	report := upkeep.Assess(facts)

	if err == nil {
		r.addImages(cluster, report.Of(upkeep.Image))
	}
	r.addRefresh(cluster, report.Of(upkeep.Image))
	r.addKops(cluster, report.Of(upkeep.Kops)[0])
	r.addRotation(cluster, report.Of(upkeep.Authority))
	r.addRolls(cluster, report.Of(upkeep.NodeCertificates))
}

// addVersion adds the change of a cluster's Kubernetes version, if one is due. It returns the version that the cluster then has.
func (r *Recommendation) addVersion(cluster desired.Cluster, facts upkeep.Facts, version string) (string, error) {
	if facts.ChannelErr != nil {
		return "", facts.ChannelErr
	}

	field := Field{Cluster: cluster.Name}
	current := cluster.KubernetesVersion

	target := version
	switch {
	case version == "":
		target = r.findDueVersion(field, upkeep.Assess(facts).Of(upkeep.Kubernetes))
		if target == "" {
			return current, nil
		}
	case strings.Count(version, ".") == 1: // a minor version
		target = facts.Channel.RecommendedPatch(version)
		if target == "" {
			return "", fmt.Errorf("its channel recommends no patch of %s; name one", version)
		}
	}

	// A cluster may be ahead of its channel. That is only an error if the user has asked for the older version.
	order := semver.Compare(withV(target), withV(current))
	asksForOwnMinor := withV(version) == semver.MajorMinor(withV(current))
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

// findDueVersion returns the first target of the items, so that a deprecated version gets its last patch before the next minor
// version. If there is none, it notes why, and returns "".
func (r *Recommendation) findDueVersion(field Field, items upkeep.Report) string {
	if at := slices.IndexFunc(items, func(item upkeep.Item) bool { return item.Target != "" }); at >= 0 {
		return items[at].Target
	}

	if last := items[len(items)-1]; last.State != upkeep.Current {
		r.skip(field, last.Why.Cause()+"; name a version with --kubernetes-version")
	}
	return ""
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

func (r *Recommendation) skip(field Field, reason string) {
	r.Skipped = append(r.Skipped, Note{Field: field, Reason: reason})
}

func (r *Recommendation) fail(field Field, err error) {
	r.Failed = append(r.Failed, Note{Field: field, Reason: err.Error()})
}

func withV(version string) string { return "v" + strings.TrimPrefix(version, "v") }
