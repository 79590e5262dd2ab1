package promotion

import (
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/rules"
)

// Earlier returns what a plan needs to choose the AMIs of a cluster. proposed are the other clusters of a pull request, whose
// manifests take the place of those at the head.
func (p *Promotion) Earlier(cluster desired.Cluster, proposed []desired.Cluster) rules.Earlier {
	p.mu.Lock()
	defer p.mu.Unlock()

	environment := p.rulebook.Rules.EnvironmentFor(cluster.File)
	if len(environment.After) == 0 {
		return rules.Earlier{}
	}

	others := p.describeOtherClusters(cluster.Name)
	for _, other := range proposed {
		at := slices.IndexFunc(others, func(state rules.ClusterState) bool { return state.Cluster == other.Name })
		if at < 0 {
			at = len(others)
			others = append(others, rules.ClusterState{Cluster: other.Name})
		}
		others[at].Path = other.File
		others[at].ImageUses = other.ImageUses()
	}

	return rules.Earlier{
		Rules:       p.rulebook.Rules,
		Environment: environment,
		Clusters:    others,
		Now:         time.Now().UTC().Round(0),
		Revision:    p.revision,
	}
}

// maxReplacedImages bounds the record of a cluster that follows a busy publisher.
const maxReplacedImages = 8

// withImages returns the progress with the AMIs that the cluster has after a reconcile that ended at the time now. It must follow
// [progress.withHealth].
func (p progress) withImages(outcome Outcome, now time.Time) progress {
	if outcome.Images == nil {
		return p
	}

	isRolledOut := outcome.Applied && !outcome.Halted && !outcome.NeedsPerson
	var current []rules.Image
	for _, image := range outcome.Images {
		at := slices.IndexFunc(p.Images, func(old rules.Image) bool {
			return old.Use == image.Use && old.AMI == image.AMI && old.Until.IsZero()
		})
		if at >= 0 {
			image.Since = p.Images[at].Since
		}

		// AWS no longer describes an AMI that is deregistered, but another region may still have it.
		if at >= 0 && image.Name == "" {
			old := p.Images[at]
			image.Owner, image.Name, image.Created = old.Owner, old.Name, old.Created
		}

		image.Unused = image.Unused && isRolledOut && image.Since.IsZero()
		isSoaking := isRolledOut && !image.Unused && outcome.UnhealthyReason == ""
		if isSoaking && image.Since.IsZero() {
			image.Since = now
		}
		current = append(current, image)
	}

	replaced := p.listReplacedImages(current, now)
	p.Images = slices.Concat(current, replaced[:min(len(replaced), maxReplacedImages)])
	return p
}

// listReplacedImages returns the recorded images that the cluster has run, and has left only to follow a newer one. The latest
// comes first. One that a commit has replaced or reverted may be bad, so it is forgotten.
func (p progress) listReplacedImages(current []rules.Image, now time.Time) (replaced []rules.Image) {
	for _, old := range p.Images {
		isSame := func(image rules.Image) bool { return image.Use == old.Use && image.AMI == old.AMI }
		isSuccessor := func(image rules.Image) bool { return image.Use == old.Use && image.IsNewerThan(old) }
		if old.Since.IsZero() || slices.ContainsFunc(current, isSame) || !slices.ContainsFunc(current, isSuccessor) {
			continue
		}

		if old.Until.IsZero() {
			if p.Healthy.IsZero() {
				continue // a failure has ended its soak
			}
			if p.Healthy.After(old.Since) {
				old.Since = p.Healthy
			}
			old.Until = now
		}
		replaced = append(replaced, old)
	}
	return replaced
}
