// Package upkeep says what is due in a cluster: a newer Kubernetes, kops or image, or new certificates.
//
// [Assess] is the only place that decides this. The status, the plan and quorate upgrade all read its [Report]. Versions and images
// are judged by what the manifests ask for, because a commit is what ends them. Whether the cluster runs that yet is its sync.
package upkeep

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// A Kind is a part of a cluster that ages.
type Kind string

// The kinds.
const (
	Kubernetes       Kind = "kubernetes"
	Kops             Kind = "kops"
	Image            Kind = "image"
	Authority        Kind = "authority"
	NodeCertificates Kind = "node-certificates"
)

// Kinds lists the kinds, in the order of a report.
func Kinds() []Kind { return []Kind{Kubernetes, Kops, Image, Authority, NodeCertificates} }

// A State says how urgent an item is.
type State string

// The states.
const (
	// Required means that the channel requires a newer version, or that a certificate is about to expire.
	Required State = "required"
	// Deprecated means that a later kops will refuse the version of Kubernetes.
	Deprecated State = "deprecated"
	// Due means that something newer is recommended, or that it is time to renew a certificate.
	Due State = "due"
	// Unknown means that a source cannot be read, such as the channel.
	Unknown State = "unknown"
	// Current means that the source knows of nothing newer.
	Current State = "current"
	// Unchecked means that there is no source to compare with, as for a custom image.
	Unchecked State = "unchecked"
)

// States lists the states, the most urgent first.
func States() []State { return []State{Required, Deprecated, Due, Unknown, Current, Unchecked} }

// IsDue reports whether the state is [Due], or more urgent.
func (s State) IsDue() bool { return s == Required || s == Deprecated || s == Due }

// An Item is one answer of a [Report].
type Item struct {
	Kind  Kind  `json:"kind"`
	State State `json:"state"`
	// Subjects are the instance groups or the keysets that the answer is for.
	Subjects []string `json:"subjects,omitempty"`
	// Current is the version, image name or AMI in use. Target is the one to move to next, if that is known.
	Current string `json:"current,omitempty"`
	Target  string `json:"target,omitempty"`
	// Expires is when the first certificate expires. It is a date and not a count of days, because a status is stored for weeks.
	Expires time.Time `json:"expires,omitzero"`
	// Requested is set for an item that is due, and that needs no further commit.
	Requested bool `json:"requested,omitempty"`
	// Why is zero for a current item.
	Why condition.Condition `json:"why,omitzero"`

	// ServesAPI is set for the certificates of nodes that run an API server.
	ServesAPI bool `json:"-"`
}

// Title names the item, as in "image of nodes".
func (i Item) Title() string {
	const maxNamed = 3
	subjects := printable.JoinFirst(i.Subjects, maxNamed, ", ")

	switch {
	case i.Kind == Kubernetes:
		return "Kubernetes"
	case i.Kind == Image && subjects == "":
		return "images"
	case i.Kind == Image:
		return "image of " + subjects
	case i.Kind == Authority && (subjects == "" || len(i.Subjects) > maxNamed):
		return "CAs"
	case i.Kind == Authority:
		return "CA " + subjects
	case i.Kind == NodeCertificates:
		return "certificates of " + subjects
	}
	return string(i.Kind)
}

// Describe returns what the item has and could have, or how long it lasts.
func (i Item) Describe(now time.Time) string {
	switch {
	case !i.Expires.IsZero() && !i.Expires.After(now):
		return "no day left (" + formatDate(i.Expires) + ")"
	case !i.Expires.IsZero():
		return fmt.Sprintf("%s left (%s)", printable.Count(int(i.Expires.Sub(now)/day), "day"), formatDate(i.Expires))
	case i.Target != "":
		return i.Current + " → " + i.Target
	case i.Current != "" && i.Why.Is(condition.NotCompared):
		return i.Current + "; " + i.Why.Cause()
	case i.Why.IsSet():
		return i.Why.Cause()
	}
	return i.Current
}

// A Report has the items of one cluster, by kind. It is empty if the cluster has not been observed, or is being deleted.
type Report []Item

// State returns the most urgent state of the items. Those that are [Unchecked] do not count.
func (r Report) State() State {
	if len(r) == 0 {
		return Unknown
	}

	for _, state := range States() {
		if state != Unchecked && slices.ContainsFunc(r, func(item Item) bool { return item.State == state }) {
			return state
		}
	}
	return Current
}

// Of returns the items of some kinds.
func (r Report) Of(kinds ...Kind) Report {
	return slices.DeleteFunc(slices.Clone(r), func(item Item) bool { return !slices.Contains(kinds, item.Kind) })
}

// Due returns the items that are due.
func (r Report) Due() Report {
	return slices.DeleteFunc(slices.Clone(r), func(item Item) bool { return !item.State.IsDue() })
}

// Summarize names the items that are due or unknown, as in "due: Kubernetes, image of nodes". It is empty if there are none.
func (r Report) Summarize() string {
	const maxNamed = 4

	var parts []string
	for _, state := range []State{Required, Deprecated, Due, Unknown} {
		var titles []string
		for _, item := range r {
			if item.State == state {
				titles = append(titles, item.Title())
			}
		}
		if len(titles) > 0 {
			parts = append(parts, string(state)+": "+printable.JoinFirst(titles, maxNamed, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// Remedies returns what to do about the items that are due, without repeats.
func (r Report) Remedies() (remedies []string) {
	for _, item := range r.Due() {
		if remedy := item.Why.Remedy(); remedy != "" && !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}
	return remedies
}

// Notices returns the conditions that a status also lists among its notices: certificates that expire, and newer AMIs.
func (r Report) Notices() (notices []condition.Condition) {
	for _, item := range r.Due() {
		if item.Why.Code != condition.CodeUpgradeDue {
			notices = append(notices, item.Why)
		}
	}
	return notices
}

// Warnings returns what kops update cluster would warn of: a version that is old, and a channel that cannot be read.
func (r Report) Warnings() (warnings []string) {
	for _, item := range r.Of(Kubernetes, Kops) {
		switch {
		case item.State.IsDue():
			warnings = append(warnings, item.Why.String())
		case item.State == Unknown && item.Kind == Kubernetes && item.Current != "":
			warnings = append(warnings, "whether an upgrade is due is unknown: "+item.Why.Cause())
		}
	}
	return warnings
}

// Expiries returns when the first certificate of each type expires: "api-server", "kubelet" and "authority". A type is missing if
// nothing is known of it.
func (r Report) Expiries() map[string]time.Time {
	expiries := map[string]time.Time{}
	for _, item := range r {
		certificate := "kubelet"
		if item.ServesAPI {
			certificate = "api-server"
		} else if item.Kind == Authority {
			certificate = "authority"
		}

		earliest, found := expiries[certificate]
		if !item.Expires.IsZero() && (!found || item.Expires.Before(earliest)) {
			expiries[certificate] = item.Expires
		}
	}
	return expiries
}

// mergeItems joins the items that differ only in their subjects, so that a report of a hundred groups stays short.
func mergeItems(items []Item, isAlike func(a, b Item) bool) (merged []Item) {
	for _, item := range items {
		at := slices.IndexFunc(merged, func(other Item) bool { return isAlike(other, item) })
		if at < 0 {
			merged = append(merged, item)
			continue
		}
		merged[at].Subjects = slices.Concat(merged[at].Subjects, item.Subjects)
	}
	return merged
}

// notCompared returns the item in a state that has no verdict, with the reason.
func (i Item) notCompared(state State, why string) Item {
	i.State = state
	i.Why = condition.Of(condition.NotCompared, "why", why)
	return i
}

func formatDate(t time.Time) string { return t.UTC().Format(time.DateOnly) }
