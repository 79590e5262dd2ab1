package rules

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Say that one commit gives the group batch a new kubelet flag in staging and in prod, and that batch is empty in staging. Staging
// applies it, and stays healthy for the whole soak. Prod's nodes would still be the first to boot with the flag.

// A Launch is what one group of a cluster launches, and how much of that its nodes have run. It is stored.
type Launch struct {
	Group    string                  `json:"group"`
	Settings manifest.LaunchSettings `json:"settings,omitempty"`

	// HasRun is set once a working node has been seen that had the group's settings of that time. Untried are the paths that have been
	// edited or removed since, and the instance types that no node has had.
	HasRun  bool     `json:"hasRun,omitempty"`
	Untried []string `json:"untried,omitempty"`

	// ChangedAt is when other settings were last applied, and TriedAt when a node was last seen to try one. Both may be zero.
	ChangedAt time.Time `json:"changedAt,omitzero"`
	TriedAt   time.Time `json:"triedAt,omitzero"`

	// Held is set if the group keeps its old nodes.
	Held bool `json:"held,omitempty"`
	// NewestNode is when the newest node of a Karpenter group was launched. Nothing else tells which settings such a node has.
	NewestNode time.Time `json:"-"`
}

// hasTried reports whether a node of the group has run with a value. The empty value stands for the absence of the path.
func (l Launch) hasTried(path, value string) bool {
	return l.HasRun && l.Settings[path] == value && !slices.Contains(l.Untried, path)
}

// WithHistory adds to what the present nodes show at the time now what earlier ones have run. old is the group's last record, or zero.
func (l Launch) WithHistory(old Launch, now time.Time) Launch {
	l.ChangedAt, l.TriedAt = old.ChangedAt, old.TriedAt
	if old.Group != "" && !maps.Equal(l.Settings, old.Settings) {
		l.ChangedAt = now
	}
	if !l.NewestNode.IsZero() && l.NewestNode.Before(l.ChangedAt) {
		l.HasRun = false
	}
	l.NewestNode = time.Time{}

	paths := slices.Concat(slices.Collect(maps.Keys(l.Settings)), slices.Collect(maps.Keys(old.Settings)), old.Untried)
	slices.Sort(paths)

	var untried []string
	for _, path := range slices.Compact(paths) {
		value := l.Settings[path]
		switch {
		case old.hasTried(path, value):
		case !l.hasTried(path, value):
			untried = append(untried, path)
		case old.Group != "":
			l.TriedAt = now
		}
	}

	l.HasRun = l.HasRun || old.HasRun
	l.Untried = nil
	if l.HasRun {
		l.Untried = untried
	}
	return l
}

// A LaunchEdit is one change that a plan makes to what nodes launch.
type LaunchEdit struct {
	// Settings has the new value, which is empty for a removal. A node proves new instance types if it has any one of them.
	Settings manifest.LaunchSettings
	// Groups are the groups that get the edit.
	Groups []string
}

// ListLaunchEdits returns the edits between two versions of a cluster's settings, by group. It leaves out the groups that after lacks.
func ListLaunchEdits(before, after map[string]manifest.LaunchSettings) (edits []LaunchEdit) {
	add := func(group string, settings manifest.LaunchSettings) {
		at := slices.IndexFunc(edits, func(edit LaunchEdit) bool { return maps.Equal(edit.Settings, settings) })
		if at < 0 {
			edits = append(edits, LaunchEdit{Settings: settings, Groups: []string{group}})
			return
		}
		edits[at].Groups = append(edits[at].Groups, group)
	}

	for _, group := range slices.Sorted(maps.Keys(after)) {
		paths := manifest.LaunchSettings{}
		maps.Copy(paths, before[group])
		maps.Copy(paths, after[group])

		newTypes := manifest.LaunchSettings{}
		for _, path := range slices.Sorted(maps.Keys(paths)) {
			value := after[group][path]
			_, isType := manifest.InstanceTypeOf(path)

			switch {
			case value == before[group][path]:
			case !isType:
				add(group, manifest.LaunchSettings{path: value})
			case value != "": // a type that is removed launches nothing
				newTypes[path] = value
			}
		}
		if len(newTypes) > 0 {
			add(group, newTypes)
		}
	}
	return edits
}

// findPaths returns the sorted paths under which a group of another cluster has the edit. Most groups lack what an edit removes, so
// only a group of the same name counts for that.
func (e LaunchEdit) findPaths(launch Launch) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(e.Settings)) {
		value := e.Settings[path]
		if launch.Settings[path] == value && (value != "" || slices.Contains(e.Groups, launch.Group)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// CheckEdits blocks the edits that an earlier environment has, until some node of it has run with each for the soak. all are the
// settings that the change edits.
func (e Earlier) CheckEdits(edits []LaunchEdit, all Edits) Verdict {
	if len(edits) == 0 {
		return proceed
	}

	order := evaluation{Request: Request{Others: e.Clusters}, rules: e.Rules, env: e.Environment}
	soak := proceed
	for _, environment := range e.Environment.After {
		clusters := order.clustersIn(environment)

		// The order of environments is checked later, by when a cluster may have caught up with an edit that is not known here.
		for _, other := range clusters {
			if all.isIndependentOf(other) && other.Launches != nil {
				continue // what it has yet to apply changes none of these settings
			}
			if !other.UpToDate {
				order.Edits = all
				_, verdict := order.findSoakStart(environment, other)
				if verdict.Answer == Proceed {
					verdict = order.checkEarlierCluster(environment, other, "")
				}
				verdict.WaitsFor = []string{other.Cluster}
				return verdict
			}
			if !other.KnowsLaunches {
				return unobservedVerdict(other)
			}
		}

		for _, edit := range edits {
			verdict := e.checkEdit(edit, environment, clusters)
			if verdict.Answer != Proceed && verdict.Until.IsZero() {
				return verdict
			}
			if verdict.Until.After(soak.Until) {
				soak = verdict
			}
		}
	}
	return soak
}

// checkEdit returns the mildest verdict of the groups that have an edit, because one node proves it for all.
func (e Earlier) checkEdit(edit LaunchEdit, environment string, clusters []ClusterState) Verdict {
	mildest := proceed
	for _, other := range clusters {
		for _, launch := range other.Launches {
			for _, path := range edit.findPaths(launch) {
				verdict := e.checkLaunch(environment, other.Cluster, launch, path)
				if verdict.Answer == Proceed {
					return proceed
				}

				endsSooner := !verdict.Until.IsZero() && (mildest.Until.IsZero() || verdict.Until.Before(mildest.Until))
				if mildest.Answer == Proceed || endsSooner {
					mildest = verdict
				}
			}
		}
	}
	return mildest
}

// checkLaunch blocks one of a group's settings until a node has run with it for the soak.
func (e Earlier) checkLaunch(environment, cluster string, launch Launch, path string) Verdict {
	verdict := Verdict{Answer: Wait, WaitsFor: []string{cluster}}
	if !launch.hasTried(path, launch.Settings[path]) {
		field, _, _ := strings.Cut(path, "[")
		verdict.Reason = condition.Of(condition.EditNotRun,
			"earlier", environment,
			"setting", printable.Line(field),
			"group", launch.Group,
			"cluster", cluster,
			"how", launch.adviseTrial(path),
		)
		return verdict
	}

	env := e.Environment
	verdict.Until = launch.TriedAt.Add(env.Soak)
	if !e.Now.Before(verdict.Until) {
		return proceed
	}

	verdict.Reason = condition.Of(condition.ChangeSoaks,
		"environment", env.Name,
		"soak", env.Soak,
		"earlier", environment,
		"ready", FormatTime(verdict.Until.In(env.zone())),
		"cluster", cluster,
		"since", FormatTime(launch.TriedAt.In(env.zone())),
	)
	return verdict
}

// adviseTrial says how to make the group launch a node with a setting.
func (l Launch) adviseTrial(path string) string {
	types := 0
	for other := range l.Settings {
		if _, isType := manifest.InstanceTypeOf(other); isType {
			types++
		}
	}

	_, isType := manifest.InstanceTypeOf(path)
	switch {
	case isType && types > 1:
		return "list only that type, and raise its minSize"
	case l.Held:
		return "raise its minSize, or release its hold"
	}
	return "raise its minSize"
}
