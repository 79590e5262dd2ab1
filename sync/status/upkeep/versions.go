package upkeep

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/condition"
)

// assessKubernetes returns the channel's verdict, and then kops's own if that deprecates the version. They have separate sources, so
// either can be known without the other.
func (f Facts) assessKubernetes() []Item {
	advised := f.assessVersion(Kubernetes, f.Kubernetes, f.Channel.AdviseKubernetes(f.Kubernetes))
	if !isNewer(f.DeprecatedBefore, f.Kubernetes) {
		return []Item{advised}
	}

	// A minor upgrade cannot be undone, so it is proposed one at a time.
	deprecated := Item{
		Kind:    Kubernetes,
		State:   Deprecated,
		Current: f.Kubernetes,
		Target:  f.Channel.RecommendedPatch(nextMinor(f.Kubernetes)),
		Why:     condition.Of(condition.KubernetesDeprecated, "version", f.Kubernetes, "kops", f.Kops, "oldest", f.DeprecatedBefore),
	}
	if advised.State == Current {
		return []Item{deprecated}
	}
	return []Item{advised, deprecated}
}

func (f Facts) assessKops() Item { return f.assessVersion(Kops, f.Kops, f.Channel.AdviseKops(f.Kops)) }

// assessVersion compares a version with the channel's advice, as kops update cluster does.
func (f Facts) assessVersion(kind Kind, version string, advice channel.Advice) Item {
	item := Item{Kind: kind, State: Current, Current: version}
	if version == "" {
		return item.notCompared(Unknown, cmp.Or(f.Unplanned, "kops has not run"))
	}
	if item, isMissing := f.withoutChannel(item); isMissing {
		return item
	}

	switch {
	case isNewer(advice.Required, version):
		item.State = Required
		item.Target = advice.Required
		if isNewer(advice.Recommended, advice.Required) {
			item.Target = advice.Recommended
		}
		item.Why = condition.Of(condition.UpgradeRequired, "what", item.Title(), "required", advice.Required, "version", version)
	case isNewer(advice.Recommended, version):
		item.State = Due
		item.Target = advice.Recommended
		item.Why = condition.Of(condition.UpgradeRecommended, "what", item.Title(), "target", item.Target, "version", version)
	case advice == channel.Advice{}:
		return item.notCompared(Unchecked, "its channel recommends no version of "+item.Title()+" for it")
	}
	return item
}

// isNewer reports whether both versions are valid, and the first is the later one.
func isNewer(version, than string) bool {
	return semver.IsValid("v"+than) && semver.Compare("v"+version, "v"+than) > 0
}

// nextMinor returns "1.32" for "1.31.2", and "" for an invalid version.
func nextMinor(version string) string {
	major, minor, _ := strings.Cut(strings.TrimPrefix(semver.MajorMinor("v"+version), "v"), ".")
	number, err := strconv.Atoi(minor)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%s.%d", major, number+1)
}
