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

// kopsVersionIn is empty if the topology has no state store.
func kopsVersionIn(t topology.Topology) string {
	file, _ := topology.Find[topology.StoreFile](t, kopsVersionRef)
	return strings.TrimSpace(file.Content)
}

// refuseUnaskedKops refuses a plan by a newer kops than Git asks for, which a user has run by hand. Following it could replace
// every instance without a commit.
func (p *Planned) refuseUnaskedKops() {
	if why, unasked := p.kopsDrift(kopsVersionIn(p.Cluster.Topology)); unasked {
		p.Plan.Refuse(kopsVersionRef, why)
		p.KopsDrift = why
	}
}

// kopsDrift compares the version that the cluster needs with the annotation or, without one, with the last version applied.
func (p Planned) kopsDrift(needed string) (why condition.Condition, unasked bool) {
	expected := cmp.Or(p.Cluster.Policy.KopsVersion, p.accepted.KopsVersion)
	if expected == "" || rendering.Newer(needed, expected) == expected {
		return why, false
	}
	if needed == p.accepted.KopsVersion { // Quorate applied it, and a commit takes that back
		reason := "has been applied, and kops cannot be downgraded"
		return condition.Of(condition.KopsVersionUnasked, "version", needed, "why", reason, "action", "write", "build", needed), true
	}
	reason := condition.Long{Short: "ran, not " + expected, Whole: "wrote the state store, not " + expected}
	return condition.Of(condition.KopsVersionUnasked, "version", needed, "why", reason, "action", "write", "build", needed).Prefix("drift: "), true
}

// refuseMissingKops turns the error of a rendering into a refusal if the state store names a kops that is not available, and
// a commit can name a better one.
func (p Planned) refuseMissingKops(err error) (Planned, error) {
	var why condition.Condition
	if missing, is := errors.AsType[*kopsbin.NotFoundError](err); is && missing.Version != p.Cluster.Policy.KopsVersion {
		var drifted bool
		next := slices.IndexFunc(missing.Installed, func(v string) bool { return rendering.Newer(v, missing.Version) == v })
		if why, drifted = p.kopsDrift(missing.Version); drifted {
			p.KopsDrift = why
		} else if next >= 0 {
			reason := condition.Long{Short: "is not installed", Whole: "wrote the state store, and is not installed (" + missing.Remedy + ")"}
			action := condition.Long{Short: "install it, or upgrade with", Whole: "install it, or upgrade the cluster, which replaces every instance and cannot be undone, with"}
			why = condition.Of(condition.KopsVersionUnasked, "version", missing.Version, "why", reason, "action", action, "build", missing.Installed[next])
		}
	}
	if old, is := errors.AsType[*kopsbin.UnsupportedError](err); is && old.TooOld && old.Version != p.Cluster.Policy.KopsVersion {
		why = condition.Of(condition.KopsVersionUnasked, "version", old.Version, "why", "is older than "+kopsbin.OldestMinor, "action", "write", "build", kopsbin.DefaultVersion)
	}
	if why.Code == "" {
		return p, explainKopsError(err)
	}
	p.Plan = diff.Plan{Cluster: p.Cluster.Name, Region: p.Cluster.Region}
	p.Plan.Refuse(kopsVersionRef, why)
	return p, nil
}

// explainKopsError gives a missing or unsupported kops its condition. It stays an error, so the reconcile is retried.
func explainKopsError(err error) error {
	if missing, is := errors.AsType[*kopsbin.NotFoundError](err); is {
		why := condition.Long{Short: "kops " + missing.Version + " is not installed", Whole: missing.Cause() + ": " + missing.Remedy}
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", why, "remedy", "see docs/how-to/install-kops.md"))
	}
	if unsupported, is := errors.AsType[*kopsbin.UnsupportedError](err); is {
		return condition.Fail(condition.Of(condition.KopsUnavailable, "why", unsupported.Cause(), "remedy", unsupported.Remedy()))
	}
	return err
}
