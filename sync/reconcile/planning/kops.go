package planning

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// Kops renders a cluster's manifests into its desired topology. [bootfiles.TopologyBuilder] implements it.
type Kops interface {
	// Sketch renders the topology from the manifests alone. The planner needs it first, to know what to observe in AWS.
	Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error)
	// Complete renders the full topology for the observed AWS state, and adds the state store's files to that state.
	Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error)
	// Preview renders the full topology from the manifests alone, to compare two commits.
	Preview(ctx context.Context, c desired.Cluster) (desired.Cluster, error)
}

// renderSketch renders the cluster's topology from its manifests alone.
func (p Planner) renderSketch(ctx context.Context, cluster desired.Cluster) (desired.Cluster, error) {
	sketched, err := p.Kops.Sketch(ctx, cluster)
	if _, refused := errors.AsType[bootfiles.RefusalError](err); refused && cluster.Policy.Deletion {
		return cluster, nil // a deletion need not wait for the manifests to be fixed
	}
	if err != nil {
		return desired.Cluster{}, explainKopsError(err)
	}
	return sketched, nil
}

var kopsVersionRef = topology.StoreFile{Path: topology.KopsVersionFile}.Ref()

// kopsVersionIn returns the content of the state store's kops version file, or "" if the topology has no such file.
func kopsVersionIn(resources topology.Topology) string {
	file, _ := topology.Find[topology.StoreFile](resources, kopsVersionRef)
	return strings.TrimSpace(file.Content)
}

// refuseUnexpectedKops refuses the plan if it was rendered by a newer kops than Git asks for. That happens after a user has run
// the newer kops by hand. Applying the plan could replace every instance without a commit.
func (d *draft) refuseUnexpectedKops() {
	d.KopsDrift = findKopsDrift(kopsVersionIn(d.Cluster.Topology), d.Cluster, d.Accepted)
	if d.KopsDrift.IsSet() {
		d.Plan.Refuse(kopsVersionRef, d.KopsDrift)
	}
}

// findKopsDrift returns a condition if the kops version that the cluster needs is newer than expected. The expected version is
// quorate.dev/kops-version or, without that annotation, the last applied version.
func findKopsDrift(needed string, cluster desired.Cluster, accepted desired.Settings) condition.Condition {
	expected := cmp.Or(cluster.Policy.KopsVersion, accepted.KopsVersion)
	if expected == "" || rendering.NewerVersion(needed, expected) == expected {
		return condition.Condition{}
	}

	if needed == accepted.KopsVersion { // Quorate applied this version, and a commit now asks for an older one
		return askForKopsVersion(needed, "has been applied, and kops cannot be downgraded", needed)
	}

	why := condition.Long{Short: "ran, not " + expected, Whole: "wrote the state store, not " + expected}
	return askForKopsVersion(needed, why, needed).Prefix("drift: ")
}

// askForKopsVersion returns the condition that says why kops of the stored version is a problem, and asks for another one in Git.
func askForKopsVersion(stored string, why any, wanted string) condition.Condition {
	return condition.Of(condition.KopsVersionDiffers,
		"version", stored,
		"why", why,
		"action", "write",
		"build", wanted,
	)
}

// refuseMissingKops converts a rendering error into a plan that is refused, and so never applied, if the state store needs an
// unavailable kops version and a commit could fix that. It returns any other error.
func (d *draft) refuseMissingKops(err error) error {
	inGit := d.Cluster.Policy.KopsVersion

	var why condition.Condition
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok && missing.Version != inGit {
		d.KopsDrift = findKopsDrift(missing.Version, d.Cluster, d.Accepted)
		why = condition.First(d.KopsDrift, offerNewerKops(missing))
	}

	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		version := unsupported.Version
		if kopsbin.IsUntested(version) {
			d.KopsDrift = findKopsDrift(version, d.Cluster, d.Accepted)
			why = askForKopsVersion(version, "ran, and is untested", version)
		}
		if unsupported.TooOld && version != inGit {
			why = askForKopsVersion(version, "is older than "+kopsbin.OldestMinor, kopsbin.DefaultVersion)
		}
	}

	if !why.IsSet() {
		return explainKopsError(err)
	}

	d.Plan = diff.Plan{Cluster: d.Cluster.Name, Region: d.Cluster.Region}
	d.Plan.Refuse(kopsVersionRef, why)
	return nil
}

// offerNewerKops returns a condition that names an installed kops to upgrade to, or zero if none is newer than the missing one.
func offerNewerKops(missing *kopsbin.NotFoundError) condition.Condition {
	i := slices.IndexFunc(missing.Installed, func(version string) bool {
		return rendering.NewerVersion(version, missing.Version) == version
	})
	if i < 0 {
		return condition.Condition{}
	}

	why := condition.Long{
		Short: "is not installed",
		Whole: "wrote the state store, and is not installed (" + missing.Remedy + ")",
	}
	action := condition.Long{
		Short: "install it, or upgrade with",
		Whole: "install it, or upgrade the cluster, which replaces every instance and cannot be undone, with",
	}
	return condition.Of(condition.KopsVersionDiffers,
		"version", missing.Version,
		"why", why,
		"action", action,
		"build", missing.Installed[i],
	)
}

// explainKopsError adds a code and a remedy for the user to an error about a missing or unsupported kops. It remains an error, so
// the reconcile is retried. Other errors are returned unchanged.
func explainKopsError(err error) error {
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok {
		why := condition.Long{
			Short: "kops " + missing.Version + " is not installed",
			Whole: missing.Cause() + ": " + missing.Remedy,
		}
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", why, "remedy", "see https://github.com/quorate/quorate/blob/main/docs/how-to/install-kops.md"))
	}

	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", unsupported.Cause(), "remedy", unsupported.Remedy()))
	}
	return err
}
