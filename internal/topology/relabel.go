package topology

import (
	"slices"
	"strings"
	"time"
)

// TagLabelPrefix precedes the key of a node label in the key of a tag. kops copies nodeLabels to such tags, and kops-controller
// sets a node's labels from those of its instance. It never removes one.
const TagLabelPrefix = "k8s.io/cluster-autoscaler/node-template/label/"

// TagTaintPrefix precedes the key of a taint in the key of a tag. kops copies taints to such tags, for the cluster autoscaler.
const TagTaintPrefix = "k8s.io/cluster-autoscaler/node-template/taint/"

// TagRelabeled is set on an instance whose tags and node labels Quorate has changed in place. Its value is a [Relabel].
const TagRelabeled = "quorate.dev/relabeled"

// A Relabel records which launch template versions an instance has its tags and labels from. It is zero for an instance that still
// has those of its launch.
type Relabel struct {
	// Version is the number of the version that the instance last equaled in full. It takes the place of the one that launched it.
	Version string
	// Pending lists the later versions of which it may have some tags or labels. It is empty once the change has proven healthy.
	Pending []string
	// Began is when the first of those was written.
	Began time.Time

	// Tagged is the pending version whose tags are all written, or "".
	Tagged string
	// Labeled is when the node got the labels of that version, or zero.
	Labeled time.Time
}

// IsPending reports whether a change of tags or labels has begun, and has not proven healthy yet.
func (r Relabel) IsPending() bool { return len(r.Pending) > 0 }

// String returns the tag value, such as "version=1 pending=2 began=2027-01-02T03:04:05Z".
func (r Relabel) String() string {
	pending := strings.Join(r.Pending, ",")
	return FormatFields(r.fields(&pending))
}

func (r *Relabel) fields(pending *string) []TagField {
	return []TagField{
		{Key: "version", Value: &r.Version},
		{Key: "pending", Value: pending},
		{Key: "began", Value: &r.Began},
		{Key: "tagged", Value: &r.Tagged},
		{Key: "labeled", Value: &r.Labeled},
	}
}

// ParseRelabel parses what [Relabel.String] wrote. A tag can be edited, so it returns zero if a version is not a number.
func ParseRelabel(value string) Relabel {
	var relabel Relabel
	var pending string
	ParseFields(value, relabel.fields(&pending))
	if pending != "" {
		relabel.Pending = strings.Split(pending, ",")
	}

	isInvalid := func(version string) bool { return !IsNewerTemplateVersion(version, "0") }
	if isInvalid(relabel.Version) || slices.ContainsFunc(relabel.Pending, isInvalid) {
		return Relabel{}
	}
	return relabel
}
