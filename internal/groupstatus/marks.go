package groupstatus

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// Marks are the records of rollouts and repairs that are stored in a group's tags.
type Marks struct {
	// IsRolling is set from the start of a group's rollout until it succeeds or halts. IsHalted is set if it has failed, which stops
	// all rollouts of the cluster.
	IsRolling, IsHalted bool
	// Halt is zero unless IsHalted is set. Change it only with [Marks.WithHalt].
	Halt Halt
	// RolledFrom records the last launch template version that had a validated node before the rollout in progress. It is removed
	// when the rollout has succeeded.
	RolledFrom RollbackPoint
	// Terminated records the last instance that a repair terminated, and how many were terminated in a row.
	Terminated Termination
	// Unhealthy records an instance that had been ready, and when it was first seen unhealthy.
	Unhealthy UnhealthyInstance
	// Round is set while nodes are replaced, for whatever reason.
	Round Round
	// Surge is set while the group's sizes are raised.
	Surge Surge
	// TagKeys lists those of [topology.MarkTags] that the group has.
	TagKeys []string
	// Other has the remaining marks, such as [topology.TagSuspended], as they are stored.
	Other topology.Tags
	// Damaged says, by key, why a mark cannot be parsed. Such a mark is in no other field, so it is neither copied nor removed.
	Damaged map[string]error
}

// ParseMarks parses the marks in a group's tags. Discovery calls it, and hands on only the result.
func ParseMarks(tags topology.Tags) Marks {
	marks := Marks{Other: maps.Clone(tags)}
	marks.Halt = parseMark(&marks, topology.TagHalted, parseTimed[Halt])
	marks.RolledFrom = parseMark(&marks, topology.TagRolledFrom, parseTimed[RollbackPoint])
	marks.Terminated = parseMark(&marks, topology.TagTerminated, parseTimed[Termination])
	marks.Unhealthy = parseMark(&marks, topology.TagUnhealthy, parseTimed[UnhealthyInstance])
	marks.Round = parseMark(&marks, topology.TagLimits, parseTimed[Round])
	marks.Surge = parseMark(&marks, topology.TagSurge, parseSurge)

	for _, key := range topology.MarkTags {
		if _, marked := marks.Other[key]; marked {
			marks.TagKeys = append(marks.TagKeys, key)
			delete(marks.Other, key)
		}
	}
	return marks.WithHalt(marks.Halt)
}

// parseMark returns the value of a tag in marks.Other, or zero. It moves one that cannot be parsed to marks.Damaged.
func parseMark[T any](marks *Marks, key string, parse func(string) (T, error)) (zero T) {
	value, found := marks.Other[key]
	if !found {
		return zero
	}

	mark, err := parse(value)
	if err != nil {
		if marks.Damaged == nil {
			marks.Damaged = map[string]error{}
		}
		marks.Damaged[key] = err
		delete(marks.Other, key)
		return zero
	}
	return mark
}

// parseTimed parses a mark whose first field is a time. Without that time, the mark would count as not set.
func parseTimed[T any, P interface {
	*T
	fields() []topology.TagField
}](value string) (mark T, _ error) {
	fields := P(&mark).fields()
	if err := topology.ParseFields(value, fields); err != nil {
		return mark, err
	}
	if topology.FormatFields(fields[:1]) == "" {
		return mark, fmt.Errorf("%q lacks %s=TIME", value, fields[0].Key)
	}
	return mark, nil
}

// WithHalt returns the marks with another halt, or with none if that is zero.
func (m Marks) WithHalt(halt Halt) Marks {
	m.Halt = halt
	m.IsHalted = !halt.At.IsZero()
	m.IsRolling = m.RolledFrom.IsSet() && !m.IsHalted
	return m
}

// IsSet reports whether the group has any mark.
func (m Marks) IsSet() bool { return len(m.TagKeys) > 0 || len(m.Other) > 0 || len(m.Damaged) > 0 }

// Tags returns the marks in the form in which they are stored.
func (m Marks) Tags() topology.Tags {
	values := topology.Tags{
		topology.TagHalted:     m.Halt.String(),
		topology.TagRolledFrom: m.RolledFrom.String(),
		topology.TagTerminated: m.Terminated.String(),
		topology.TagUnhealthy:  m.Unhealthy.String(),
	}
	maps.DeleteFunc(values, func(key, _ string) bool { return !slices.Contains(m.TagKeys, key) })
	return values.With(m.Other)
}

// ManifestDigests record what the manifests said when a group was given a launch template.
type ManifestDigests struct {
	// Spec covers their text, apart from cloud tags and the sizes of worker groups, and the images that they follow.
	Spec string
	// Boot covers what kops makes of that for a new instance of the group, apart from tags and labels, and its [topology.LaunchSettings].
	Boot string
}

// IsSet reports whether the manifests are known.
func (d ManifestDigests) IsSet() bool { return d.Spec != "" }

// A RollbackPoint is the value of [topology.TagRolledFrom].
type RollbackPoint struct {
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

	// Launch is the [topology.LaunchSettings.Digest] of the saved settings. Restores has those of [topology.LaunchFields] that the attempt has changed,
	// separated by commas.
	Launch, Restores string
	// Limit is quorate.dev/ready-within, as set when the attempt began.
	Limit time.Duration

	// Irreversible is set if the attempt cannot be rolled back once it has launched an instance.
	Irreversible bool
	// Held is set if the launch template was written during a hold. Auto Scaling checks it again at the release.
	Held bool
}

// RestoredFields returns [RollbackPoint.Restores] as a list.
func (w RollbackPoint) RestoredFields() []string {
	return strings.FieldsFunc(w.Restores, func(r rune) bool { return r == ',' })
}

// IsSet reports whether the group has this mark.
func (w RollbackPoint) IsSet() bool { return !w.At.IsZero() }

// String returns the value of the tag.
func (w RollbackPoint) String() string { return topology.FormatFields(w.fields()) }

func (w *RollbackPoint) fields() []topology.TagField {
	return []topology.TagField{
		{Key: "at", Value: &w.At},
		{Key: "for", Value: &w.Digest},
		{Key: "version", Value: &w.Version},
		{Key: "limit", Value: &w.Limit},
		{Key: "accepted", Value: &w.Accepted},
		{Key: "copy", Value: &w.Copy},
		{Key: "launch", Value: &w.Launch},
		{Key: "spec", Value: &w.Manifests.Spec},
		{Key: "boot", Value: &w.Manifests.Boot},
		{Key: "restores", Value: &w.Restores},
		{Key: "irreversible", Value: &w.Irreversible},
		{Key: "held", Value: &w.Held},
	}
}

// A Halt is the value of [topology.TagHalted].
type Halt struct {
	At time.Time
	// Version is the launch template version that has failed. Digest and Instance are its digest and its instance.
	Version, Digest, Instance string
	// Manifests are those that have failed. Addons has a hash of each addon that the rollout has changed, separated by commas.
	Manifests ManifestDigests
	Addons    string
	// Launch is the [topology.LaunchSettings.Digest] of the settings that have failed. It is set only if the manifests were unknown.
	Launch string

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

// shortDigestLength is that of the digests of the manifests and of the launch settings.
const shortDigestLength = 8

// IsTruncated reports whether the tag parses, but has lost its end. What failed would then seem to differ from any manifests, and so
// the halt would end by itself.
func (h Halt) IsTruncated() bool {
	isCut := func(digest string) bool { return digest != "" && len(digest) < shortDigestLength }
	namesNothing := h.Version == "" && h.Launch == "" && !h.Manifests.IsSet()
	lacksBoot := h.Manifests.IsSet() && len(h.Manifests.Boot) < shortDigestLength
	return !h.At.IsZero() && (namesNothing || lacksBoot || isCut(h.Launch))
}

// String returns the value of the tag.
func (h Halt) String() string { return topology.FormatFields(h.fields()) }

func (h *Halt) fields() []topology.TagField {
	return []topology.TagField{
		{Key: "at", Value: &h.At},
		{Key: "for", Value: &h.Digest},
		{Key: "addons", Value: &h.Addons},
		{Key: "instance", Value: &h.Instance},
		{Key: "version", Value: &h.Version},
		{Key: "good", Value: &h.LastGoodVersion},
		{Key: "count", Value: &h.Count},
		{Key: "refused", Value: &h.Refused},
		{Key: "launch", Value: &h.Launch},
		{Key: "spec", Value: &h.Manifests.Spec},
		{Key: "boot", Value: &h.Manifests.Boot},
		{Key: "irreversible", Value: &h.Irreversible},
		{Key: "keep", Value: &h.KeepsNodes},
	}
}

// A Termination is the value of [topology.TagTerminated].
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
func (t Termination) String() string { return topology.FormatFields(t.fields()) }

func (t *Termination) fields() []topology.TagField {
	return []topology.TagField{
		{Key: "at", Value: &t.At},
		{Key: "for", Value: &t.Digest},
		{Key: "instance", Value: &t.Instance},
		{Key: "count", Value: &t.Count},
	}
}

// An UnhealthyInstance is the value of [topology.TagUnhealthy].
type UnhealthyInstance struct {
	At       time.Time
	Instance string
	// Inconclusive is set while it is unknown whether the instance is broken.
	Inconclusive bool
}

// IsSet reports whether the group has this mark.
func (s UnhealthyInstance) IsSet() bool { return !s.At.IsZero() }

// String returns the value of the tag.
func (s UnhealthyInstance) String() string { return topology.FormatFields(s.fields()) }

func (s *UnhealthyInstance) fields() []topology.TagField {
	return []topology.TagField{
		{Key: "at", Value: &s.At},
		{Key: "instance", Value: &s.Instance},
		{Key: "doubt", Value: &s.Inconclusive},
	}
}

// A Round is the value of [topology.TagLimits]. At is when the replacements began.
type Round struct{ At time.Time }

// IsSet reports whether the group has this mark.
func (r Round) IsSet() bool { return !r.At.IsZero() }

// String returns the value of the tag.
func (r Round) String() string { return topology.FormatFields(r.fields()) }

func (r *Round) fields() []topology.TagField {
	return []topology.TagField{
		{Key: "at", Value: &r.At},
	}
}

// A Surge is the value of [topology.TagSurge]: by how much a rollout has raised the sizes of a group. It is written before
// the sizes, so it only sets limits. What the group has left of its surge follows from its desired capacity.
type Surge struct {
	// Size is the desired capacity without the surge, and Count the number of instances that were added to it.
	Size, Count int
	// Max is the maximum size without the surge.
	Max int
}

const surgeFormat = "size=%d count=%d max=%d"

// String returns the tag value, such as "size=4 count=1 max=4".
func (s Surge) String() string {
	return fmt.Sprintf(surgeFormat, s.Size, s.Count, s.Max)
}

func parseSurge(value string) (Surge, error) {
	var s Surge
	_, err := fmt.Sscanf(value, surgeFormat, &s.Size, &s.Count, &s.Max)
	if err != nil || min(s.Size, s.Count, s.Max) < 0 || s.String() != value {
		return Surge{}, fmt.Errorf("%q is not size=N count=N max=N", value)
	}
	return s, nil
}

// IsSet reports whether the group has the tag. Its count is zero once the rollout has used the surge up.
func (s Surge) IsSet() bool { return s != Surge{} }

// Remaining returns how much of a group's desired capacity is surge. Whoever lowers that capacity, or raises the minimum size, uses
// up the surge first.
//
// So does whoever raises it. AWS does not say whether 5 means "two more" or "five in all", and an idle node is cheaper than a missing
// one.
func (s Surge) Remaining(minSize, desired int) int {
	if desired > s.Size+s.Count {
		return 0
	}
	return max(0, min(s.Count, desired-max(s.Size, minSize)))
}

// RestoredMax returns the maximum size that a group has without the surge. A value that the surge cannot explain is kept.
func (s Surge) RestoredMax(current int) int {
	if current > s.Max && current <= s.Size+s.Count {
		return s.Max
	}
	return current
}
