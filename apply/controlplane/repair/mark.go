package repair

import (
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/topology"
)

// Marks are what was done about a group, as its tags tell.
type Marks struct {
	// Halt is zero unless the roll of this group halted the cluster.
	Halt Mark
	// From is the template version that the group made instances from before the roll in
	// progress; zero when its instance has recovered since.
	From Mark
	// Ended is the instance that was ended last, and how many were in a row.
	Ended Mark
	// Unhealthy is the instance that was seen to be away although it had been ready.
	Unhealthy Mark
	// Old reports that there are marks.
	Old []string
}

// A Mark is one tag on a group. Which fields count depends on what it is a mark of.
type Mark struct {
	// Digest is that of the manifests for [Marks.Ended], and that of the template that failed for [Marks.Halt].
	Digest string
	// Addons has a hash of each addon that the halted rollout has changed, separated by commas.
	Addons string
	At     time.Time
	// Instance is an EC2 instance id.
	Instance string
	// Version is a launch template version; Good is the one that worked before it.
	Version, Good string
	// Image is the AMI id of Version.
	Image string
	// Count is how many instances were ended in a row.
	Count int
	// Limit is the ready-within of the manifests that began a roll.
	Limit time.Duration
	// Doubt is set while it is unknown whether the instance is broken.
	Doubt bool
	// Irreversible is set on the mark of a rollout that cannot be rolled back once it has launched an instance, and on that
	// of a halt that is not rolled back for that reason.
	Irreversible bool
}

// Set reports whether there is such a mark.
func (m Mark) Set() bool { return !m.At.IsZero() }

// String is the value of the tag: a few words, of which AWS takes 256 characters.
func (m Mark) String() string {
	words := []string{"at=" + m.At.UTC().Format(time.RFC3339)}
	for _, w := range []struct{ key, value string }{
		{"for", m.Digest}, {"addons", m.Addons}, {"instance", m.Instance}, {"version", m.Version}, {"good", m.Good}, {"image", m.Image}, {"count", strconv.Itoa(m.Count)},
		{"limit", m.Limit.String()},
	} {
		if w.value != "" && w.value != "0" && w.value != "0s" {
			words = append(words, w.key+"="+w.value)
		}
	}
	if m.Doubt {
		words = append(words, "doubt=true")
	}
	if m.Irreversible {
		words = append(words, "irreversible=true")
	}
	return strings.Join(words, " ")
}

// parse reads what String wrote. Any other value is not a mark.
func parse(value string) Mark {
	var m Mark
	fields := map[string]*string{"for": &m.Digest, "addons": &m.Addons, "instance": &m.Instance, "version": &m.Version, "good": &m.Good, "image": &m.Image}
	for word := range strings.FieldsSeq(value) {
		key, text, _ := strings.Cut(word, "=")
		switch field := fields[key]; {
		case field != nil:
			*field = text
		case key == "at":
			m.At, _ = time.Parse(time.RFC3339, text)
		case key == "count":
			m.Count, _ = strconv.Atoi(text)
		case key == "limit":
			m.Limit, _ = time.ParseDuration(text)
		case key == "doubt":
			m.Doubt = text == "true"
		case key == "irreversible":
			m.Irreversible = text == "true"
		}
	}
	return m
}

// Read reads the marks among the tags of a group.
func Read(tags topology.Tags) Marks {
	m := Marks{
		Halt:      parse(tags[topology.TagHalted]),
		From:      parse(tags[topology.TagRolledFrom]),
		Ended:     parse(tags[topology.TagEnded]),
		Unhealthy: parse(tags[topology.TagUnhealthy]),
	}
	for _, key := range topology.MarkTags {
		if _, marked := tags[key]; marked {
			m.Old = append(m.Old, key)
		}
	}
	return m
}
