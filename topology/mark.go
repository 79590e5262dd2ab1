package topology

import (
	"slices"
	"strings"
	"time"
)

// Marks are tags in which Quorate records its own progress. They are ignored when AWS is compared with the manifests. The first
// five are set on Auto Scaling groups while Quorate replaces outdated instances (a rollout) or broken ones (a repair), and are
// not propagated to instances. Their values are key=value pairs, starting with a time.
const (
	// TagHalted is set on the group whose rolling update failed, which stops the rollout for the whole cluster.
	TagHalted = "quorate.dev/halted"
	// TagRolledFrom records the launch template version that a rollback would copy, until the new one is proven to work.
	TagRolledFrom = "quorate.dev/rolled-from"
	// TagTerminated is set on a group after Quorate has terminated one of its instances for failing to recover.
	TagTerminated = "quorate.dev/ended"
	// TagUnhealthy is set on a group whose instance was ready earlier and has become unhealthy.
	TagUnhealthy = "quorate.dev/unhealthy"
	// TagLimits is set by apply/backstop on a group while its nodes are replaced, and while a limit forbids that. It shows an attempt
	// that keeps the launch template, in case the record in the state store is lost.
	TagLimits = "quorate.dev/limits"
	// TagSuspended is set by apply/node on a group whose Launch process Quorate has suspended for a scale-down.
	TagSuspended = "quorate.dev/suspended"
	// TagSurge is set by apply/node on a group whose sizes a rollout has raised. Its value is a [Surge].
	TagSurge = "quorate.dev/surge"
	// TagApplied is set on the cluster's security groups once Quorate has first made AWS match the manifests in full, so that
	// this fact survives the loss of the state store. kops ignores unknown tags on security groups, but not on Auto Scaling
	// groups.
	TagApplied = "quorate.dev/applied"
)

// MarkTags lists the marks that record rollouts and repairs, sorted.
var MarkTags = []string{TagTerminated, TagHalted, TagRolledFrom, TagUnhealthy}

// GroupMarkTags lists all marks that a group can have. They count towards AWS's limit on its tags.
var GroupMarkTags = append([]string{TagLimits, TagSuspended, TagSurge}, MarkTags...)

// IsMarkTag reports whether key is one of the tags in which Quorate records its own progress.
func IsMarkTag(key string) bool {
	return key == TagApplied || slices.Contains(GroupMarkTags, key)
}

// Marks are the records of rollouts and repairs that are stored in a group's tags.
type Marks struct {
	// Halt is zero unless this group's rollout has failed, which stops (halts) all rollouts of the cluster.
	Halt Halt
	// RolledFrom records the last launch template version that had a validated node before the rollout in progress. It is removed
	// when the rollout has succeeded.
	RolledFrom WayBack
	// Terminated records the last instance that a repair terminated, and how many were terminated in a row.
	Terminated Termination
	// Unhealthy records an instance that had been ready, and when it was first seen unhealthy.
	Unhealthy Sighting
	// Round is set while nodes are replaced, for whatever reason.
	Round Round
	// TagKeys lists those of [MarkTags] that the group has.
	TagKeys []string
}

// ParseMarks parses the marks in a group's tags.
func ParseMarks(tags Tags) Marks {
	var marks Marks
	parseFields(tags[TagHalted], marks.Halt.fields())
	parseFields(tags[TagRolledFrom], marks.RolledFrom.fields())
	parseFields(tags[TagTerminated], marks.Terminated.fields())
	parseFields(tags[TagUnhealthy], marks.Unhealthy.fields())
	parseFields(tags[TagLimits], marks.Round.fields())

	for _, key := range MarkTags {
		if _, marked := tags[key]; marked {
			marks.TagKeys = append(marks.TagKeys, key)
		}
	}
	return marks
}

// ManifestDigests record what the manifests said when a group was given a launch template.
type ManifestDigests struct {
	// Spec covers their text, apart from cloud tags and the sizes of worker groups, and the images that they follow.
	Spec string
	// Boot covers what kops makes of that for a new instance of the group, apart from tags and labels, and its [LaunchSettings].
	Boot string
}

// IsSet reports whether the manifests are known.
func (d ManifestDigests) IsSet() bool { return d.Spec != "" }

// A WayBack is the value of [TagRolledFrom].
type WayBack struct {
	// At is when the attempt began.
	At time.Time
	// Version is the launch template version that a rollback copies. Digest is that of the template that the attempt writes.
	Version, Digest string
	// Manifests are those that the attempt last worked for. A halt blames them if it comes while later ones have to wait.
	Manifests ManifestDigests
	// Accepted is the newest version that Auto Scaling has accepted for the group.
	Accepted string
	// Copy is the version that Quorate's own rollback has written, or is about to write.
	Copy string

	// Launch is the [LaunchSettings.Digest] of the saved settings. Restores has those of [LaunchFields] that the attempt has changed,
	// separated by commas.
	Launch, Restores string
	// Limit is quorate.dev/ready-within, as set when the attempt began.
	Limit time.Duration

	// Irreversible is set if the attempt cannot be rolled back once it has launched an instance.
	Irreversible bool
	// Held is set if the launch template was written during a hold. Auto Scaling checks it again at the release.
	Held bool
}

// RestoredFields returns [WayBack.Restores] as a list.
func (w WayBack) RestoredFields() []string {
	return strings.FieldsFunc(w.Restores, func(r rune) bool { return r == ',' })
}

// IsSet reports whether the group has this mark.
func (w WayBack) IsSet() bool { return !w.At.IsZero() }

// String returns the value of the tag.
func (w WayBack) String() string { return formatFields(w.fields()) }

func (w *WayBack) fields() []tagField {
	return []tagField{
		{key: "at", value: &w.At},
		{key: "for", value: &w.Digest},
		{key: "version", value: &w.Version},
		{key: "limit", value: &w.Limit},
		{key: "accepted", value: &w.Accepted},
		{key: "copy", value: &w.Copy},
		{key: "launch", value: &w.Launch},
		{key: "spec", value: &w.Manifests.Spec},
		{key: "boot", value: &w.Manifests.Boot},
		{key: "restores", value: &w.Restores},
		{key: "irreversible", value: &w.Irreversible},
		{key: "held", value: &w.Held},
	}
}

// A Halt is the value of [TagHalted].
type Halt struct {
	At time.Time
	// Version is the launch template version that has failed. Digest, Image and Instance are its digest, its AMI and its instance.
	Version, Digest, Image, Instance string
	// Manifests are those that have failed. Addons has a hash of each addon that the rollout has changed, separated by commas.
	Manifests ManifestDigests
	Addons    string

	// LastGoodVersion is what the group rolls back to, or "". Count is how often that has been written.
	LastGoodVersion string
	Count           int
	// Refused is a version that AWS would not launch or copy.
	Refused string
	// Irreversible is set if the group is not rolled back because that cannot be done.
	Irreversible bool
	// KeepsNodes is set if the new nodes work, and only a workload fails on them. The rollback then replaces none.
	KeepsNodes bool
}

// IsSet reports whether the group has this mark.
func (h Halt) IsSet() bool { return !h.At.IsZero() }

// String returns the value of the tag.
func (h Halt) String() string { return formatFields(h.fields()) }

func (h *Halt) fields() []tagField {
	return []tagField{
		{key: "at", value: &h.At},
		{key: "for", value: &h.Digest},
		{key: "addons", value: &h.Addons},
		{key: "instance", value: &h.Instance},
		{key: "version", value: &h.Version},
		{key: "good", value: &h.LastGoodVersion},
		{key: "image", value: &h.Image},
		{key: "count", value: &h.Count},
		{key: "refused", value: &h.Refused},
		{key: "spec", value: &h.Manifests.Spec},
		{key: "boot", value: &h.Manifests.Boot},
		{key: "irreversible", value: &h.Irreversible},
		{key: "keep", value: &h.KeepsNodes},
	}
}

// A Termination is the value of [TagTerminated].
type Termination struct {
	At       time.Time
	Instance string
	// Count is how many instances were terminated in a row, under the manifests that have this Digest.
	Count  int
	Digest string
}

// IsSet reports whether the group has this mark.
func (t Termination) IsSet() bool { return !t.At.IsZero() }

// String returns the value of the tag.
func (t Termination) String() string { return formatFields(t.fields()) }

func (t *Termination) fields() []tagField {
	return []tagField{
		{key: "at", value: &t.At},
		{key: "for", value: &t.Digest},
		{key: "instance", value: &t.Instance},
		{key: "count", value: &t.Count},
	}
}

// A Sighting is the value of [TagUnhealthy].
type Sighting struct {
	At       time.Time
	Instance string
	// Inconclusive is set while it is unknown whether the instance is broken.
	Inconclusive bool
}

// IsSet reports whether the group has this mark.
func (s Sighting) IsSet() bool { return !s.At.IsZero() }

// String returns the value of the tag.
func (s Sighting) String() string { return formatFields(s.fields()) }

func (s *Sighting) fields() []tagField {
	return []tagField{
		{key: "at", value: &s.At},
		{key: "instance", value: &s.Instance},
		{key: "doubt", value: &s.Inconclusive},
	}
}

// A Round is the value of [TagLimits]. At is when the replacements began.
type Round struct{ At time.Time }

// IsSet reports whether the group has this mark.
func (r Round) IsSet() bool { return !r.At.IsZero() }

// String returns the value of the tag.
func (r Round) String() string { return formatFields(r.fields()) }

func (r *Round) fields() []tagField {
	return []tagField{
		{key: "at", value: &r.At},
	}
}
