package reconcile

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

var kopsVersionRef = topology.StoreFile{Path: topology.KopsVersionFile}.Ref()

// kopsVersionIn returns the content of the state store's kops version file, or "" if the topology has no such file.
func kopsVersionIn(t topology.Topology) string {
	file, _ := topology.Find[topology.StoreFile](t, kopsVersionRef)
	return strings.TrimSpace(file.Content)
}

// refuseUnexpectedKops refuses the plan if it was rendered by a newer kops than Git asks for. That happens after a user has run
// the newer kops by hand. Applying the plan could replace every instance without a commit.
func (p *draft) refuseUnexpectedKops() {
	if why, isNewer := p.kopsDrift(kopsVersionIn(p.Cluster.Topology)); isNewer {
		p.Plan.Refuse(kopsVersionRef, why)
		p.KopsDrift = why
	}
}

// kopsDrift reports whether the kops version that the cluster needs is newer than expected, and returns a condition if so. The
// expected version is quorate.dev/kops-version or, without that annotation, the last applied version.
func (p Planned) kopsDrift(needed string) (why condition.Condition, isNewer bool) {
	expected := cmp.Or(p.Cluster.Policy.KopsVersion, p.accepted.KopsVersion)
	if expected == "" || rendering.NewerVersion(needed, expected) == expected {
		return why, false
	}

	if needed == p.accepted.KopsVersion { // Quorate applied this version, and a commit now asks for an older one
		reason := "has been applied, and kops cannot be downgraded"
		return condition.Of(condition.KopsVersionDiffers, "version", needed, "why", reason, "action", "write", "build", needed), true
	}

	reason := condition.Long{Short: "ran, not " + expected, Whole: "wrote the state store, not " + expected}
	return condition.Of(condition.KopsVersionDiffers,
		"version", needed,
		"why", reason,
		"action", "write",
		"build", needed,
	).Prefix("drift: "), true
}

// refuseMissingKops converts a rendering error into a plan that is refused, and so never applied, if the state store needs an
// unavailable kops version and a commit could fix that. It returns any other error.
func (p *draft) refuseMissingKops(err error) error {
	var why condition.Condition
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok && missing.Version != p.Cluster.Policy.KopsVersion {
		var drifted bool
		next := slices.IndexFunc(missing.Installed, func(v string) bool { return rendering.NewerVersion(v, missing.Version) == v })
		if why, drifted = p.kopsDrift(missing.Version); drifted {
			p.KopsDrift = why
		} else if next >= 0 {
			reason := condition.Long{Short: "is not installed", Whole: "wrote the state store, and is not installed (" + missing.Remedy + ")"}
			action := condition.Long{
				Short: "install it, or upgrade with",
				Whole: "install it, or upgrade the cluster, which replaces every instance and cannot be undone, with",
			}
			why = condition.Of(condition.KopsVersionDiffers,
				"version", missing.Version,
				"why", reason,
				"action", action,
				"build", missing.Installed[next],
			)
		}
	}

	if next, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok && kopsbin.IsUntested(next.Version) {
		why = condition.Of(condition.KopsVersionDiffers,
			"version", next.Version,
			"why", "ran, and is untested",
			"action", "write",
			"build", next.Version,
		)
		p.KopsDrift, _ = p.kopsDrift(next.Version)
	}

	if old, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok && old.TooOld && old.Version != p.Cluster.Policy.KopsVersion {
		why = condition.Of(condition.KopsVersionDiffers,
			"version", old.Version,
			"why", "is older than "+kopsbin.OldestMinor,
			"action", "write",
			"build", kopsbin.DefaultVersion,
		)
	}

	if !why.IsSet() {
		return explainKopsError(err)
	}
	p.Plan = diff.Plan{Cluster: p.Cluster.Name, Region: p.Cluster.Region}
	p.Plan.Refuse(kopsVersionRef, why)
	return nil
}

// explainKopsError adds a code and a remedy for the user to an error about a missing or unsupported kops. It remains an error, so
// the reconcile is retried. Other errors are returned unchanged.
func explainKopsError(err error) error {
	if missing, ok := errors.AsType[*kopsbin.NotFoundError](err); ok {
		why := condition.Long{Short: "kops " + missing.Version + " is not installed", Whole: missing.Cause() + ": " + missing.Remedy}
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", why, "remedy", "see docs/how-to/install-kops.md"))
	}
	if unsupported, ok := errors.AsType[*kopsbin.UnsupportedError](err); ok {
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", unsupported.Cause(), "remedy", unsupported.Remedy()))
	}
	return err
}
