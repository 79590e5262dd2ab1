package topology

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Marks are tags in which Quorate records its own progress. They are ignored when AWS is compared with the manifests. The first
// four are set on Auto Scaling groups while Quorate replaces outdated instances (a rollout) or broken ones (a repair), and are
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
	// TagSuspended is set by apply/node on a group whose Launch process Quorate has suspended for a scale-down.
	TagSuspended = "quorate.dev/suspended"
	// TagSwap is set by apply/node on a group while a detached instance returns to it. Its value is a [Swap].
	TagSwap = "quorate.dev/swap"
	// TagAttachRefused is set on a detached instance that AWS has refused to attach again.
	TagAttachRefused = "quorate.dev/attach-refused"
	// TagApplied is set on the cluster's security groups once Quorate has first made AWS match the manifests in full, so that
	// this fact survives the loss of the state store. kops ignores unknown tags on security groups, but not on Auto Scaling
	// groups.
	TagApplied = "quorate.dev/applied"
)

// MarkTags lists the marks that record rollouts and repairs, sorted.
var MarkTags = []string{TagTerminated, TagHalted, TagRolledFrom, TagUnhealthy}

// IsMarkTag reports whether key is one of the tags in which Quorate records its own progress.
func IsMarkTag(key string) bool {
	return key == TagApplied || key == TagSuspended || key == TagSwap || slices.Contains(MarkTags, key)
}

// Marks are the records of rollouts and repairs that are stored in a group's tags.
type Marks struct {
	// Halt is zero unless this group's rollout has failed, which stops (halts) all rollouts of the cluster.
	Halt Mark
	// RolledFrom records the last launch template version that had a validated node before the rollout in progress. It is removed
	// when the rollout has succeeded.
	RolledFrom Mark
	// Terminated records the last instance that a repair terminated, and how many were terminated in a row.
	Terminated Mark
	// Unhealthy records an instance that had been ready, and when it was first seen unhealthy.
	Unhealthy Mark
	// TagKeys lists the keys of the mark tags that the group has.
	TagKeys []string
}

// A Mark is the value of one tag on a group. Each kind of mark uses only some of the fields.
type Mark struct {
	// Digest is the hash of the manifests in [Marks.Terminated], and the hash of the failed launch template in [Marks.Halt].
	Digest string
	// Addons has a hash of each addon that the halted rollout has changed, separated by commas.
	Addons string
	At     time.Time
	// Instance is an EC2 instance id.
	Instance string

	// Version is a launch template version; LastGoodVersion is the one that worked before it.
	Version, LastGoodVersion string
	// Accepted is the newest version that Auto Scaling has accepted for the group. Refused is a version that AWS would not launch
	// or copy.
	Accepted, Refused string
	// Image is the AMI id of Version.
	Image string

	// Count is how many instances were terminated in a row, or how often a halted group's template was rolled back.
	Count int
	// Limit is how long an instance may take to become ready (quorate.dev/ready-within), as set when the rollout began.
	Limit time.Duration

	// Inconclusive is set while it is unknown whether the instance is broken.
	Inconclusive bool
	// Irreversible is set on the mark of a rollout that cannot be rolled back once it has launched an instance, and on that
	// of a halt that is not rolled back for that reason.
	Irreversible bool
	// Held is set if the launch template was written during a hold. Auto Scaling checks it again at the release.
	Held bool
}

// IsSet reports whether there is such a mark.
func (m Mark) IsSet() bool { return !m.At.IsZero() }

// String returns the tag value: key=value pairs separated by spaces. AWS allows at most 256 characters.
func (m Mark) String() string {
	pairs := []struct{ key, value string }{
		{key: "for", value: m.Digest},
		{key: "addons", value: m.Addons},
		{key: "instance", value: m.Instance},
		{key: "version", value: m.Version},
		{key: "good", value: m.LastGoodVersion},
		{key: "image", value: m.Image},
		{key: "count", value: strconv.Itoa(m.Count)},
		{key: "limit", value: m.Limit.String()},
		{key: "accepted", value: m.Accepted},
		{key: "refused", value: m.Refused},
	}

	words := []string{"at=" + m.At.UTC().Format(time.RFC3339)}
	for _, pair := range pairs {
		isZero := pair.value == "" || pair.value == "0" || pair.value == "0s"
		if !isZero {
			words = append(words, pair.key+"="+pair.value)
		}
	}

	if m.Inconclusive {
		words = append(words, "doubt=true")
	}
	if m.Irreversible {
		words = append(words, "irreversible=true")
	}
	if m.Held {
		words = append(words, "held=true")
	}
	return strings.Join(words, " ")
}

// parseMark parses what [Mark.String] wrote. It ignores unknown keys, and leaves a field zero if its value is malformed. Without a
// valid time the mark is not set.
func parseMark(value string) Mark {
	values := map[string]string{}
	for word := range strings.FieldsSeq(value) {
		key, text, _ := strings.Cut(word, "=")
		values[key] = text
	}

	at, _ := time.Parse(time.RFC3339, values["at"])
	count, _ := strconv.Atoi(values["count"])
	limit, _ := time.ParseDuration(values["limit"])

	return Mark{
		Digest:          values["for"],
		Addons:          values["addons"],
		At:              at,
		Instance:        values["instance"],
		Version:         values["version"],
		LastGoodVersion: values["good"],
		Accepted:        values["accepted"],
		Refused:         values["refused"],
		Image:           values["image"],
		Count:           count,
		Limit:           limit,
		Inconclusive:    values["doubt"] == "true",
		Irreversible:    values["irreversible"] == "true",
		Held:            values["held"] == "true",
	}
}

// ParseMarks parses the marks in a group's tags.
func ParseMarks(tags Tags) Marks {
	marks := Marks{
		Halt:       parseMark(tags[TagHalted]),
		RolledFrom: parseMark(tags[TagRolledFrom]),
		Terminated: parseMark(tags[TagTerminated]),
		Unhealthy:  parseMark(tags[TagUnhealthy]),
	}

	for _, key := range MarkTags {
		if _, marked := tags[key]; marked {
			marks.TagKeys = append(marks.TagKeys, key)
		}
	}
	return marks
}
