package upgrade

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// No value in this file depends on the day on which the command runs. A scheduled job would otherwise open a new pull request each
// time, for the same items.

// addImages adds a change of spec.image for each group whose dated image the channel has replaced.
func (r *Recommendation) addImages(cluster desired.Cluster, items upkeep.Report) {
	for _, item := range items {
		for _, group := range item.Subjects {
			field := Field{Cluster: cluster.Name, InstanceGroup: group}
			switch {
			case item.Why.Is(condition.ImageRecommended):
				r.Changes = append(r.Changes, Change{Field: field, From: item.Current, To: item.Target, file: cluster.File})
			case item.Why.Is(condition.NotCompared):
				r.skip(field, item.Why.Cause())
			}
		}
	}
}

// addRefresh asks for the newer AMIs of all groups with one annotation on the Cluster. The other groups resolve to what they have.
func (r *Recommendation) addRefresh(cluster desired.Cluster, items upkeep.Report) {
	var amis []string
	for _, item := range items {
		if item.Why.Is(condition.ImageOutdated, condition.ImageNotPromoted) && !item.Requested {
			amis = append(amis, item.Target)
		}
	}
	if len(amis) == 0 {
		return
	}
	slices.Sort(amis)
	value := strings.Join(slices.Compact(amis), ",")

	// The last refresh may have given the cluster an older AMI, which an earlier environment had tested. Only a new value acts.
	if count, isRepeat := strings.CutPrefix(cluster.Annotations()[""][upkeep.RefreshImage], value); isRepeat {
		last, _ := strconv.Atoi(strings.TrimPrefix(count, "-")) // zero for the first, which has no count
		value = fmt.Sprintf("%s-%d", value, max(last, 1)+1)
	}
	r.addAnnotation(cluster, Field{Annotation: upkeep.RefreshImage}, value)
}

// addKops moves the cluster to the kops that its channel recommends.
func (r *Recommendation) addKops(cluster desired.Cluster, item upkeep.Item) {
	field := Field{Cluster: cluster.Name, Annotation: upkeep.KopsVersion}
	isSupported := kopsbin.CheckVersion(item.Target) == nil && !kopsbin.IsUntested(item.Target) && !strings.Contains(item.Target, "-")

	switch {
	case item.State == upkeep.Unknown && item.Current == "":
		r.skip(field, item.Why.Cause())
	case item.State.IsDue() && !isSupported:
		r.skip(field, "its channel recommends kops "+item.Target+", which this release of Quorate is not tested with")
	case item.State.IsDue():
		r.addAnnotation(cluster, field, item.Target)
	}
}

// addRotation rotates the CAs that are due. The token is the day on which the first of them expires.
func (r *Recommendation) addRotation(cluster desired.Cluster, items upkeep.Report) {
	field := Field{Cluster: cluster.Name, Annotation: upkeep.RotateKeys}
	if len(items) > 0 && items[0].State == upkeep.Unknown {
		r.skip(field, "the age of the CAs and of the nodes is unknown: "+items[0].Why.Cause())
		return
	}

	due := items.Due()
	if len(due) == 0 {
		return
	}

	// A new value would interfere with the rotation that has begun.
	if slices.ContainsFunc(due, func(item upkeep.Item) bool { return item.Requested }) {
		r.skip(field, "a rotation is requested or has begun; finish it")
		return
	}

	var keysets []string
	for _, item := range due {
		keysets = append(keysets, item.Subjects...)
	}
	slices.Sort(keysets)
	r.addAnnotation(cluster, field, due[0].Expires.UTC().Format(time.DateOnly)+":"+strings.Join(keysets, ","))
}

// addRolls replaces the nodes whose certificates are due. The time is that at which they became due, so it has passed.
func (r *Recommendation) addRolls(cluster desired.Cluster, items upkeep.Report) {
	for _, item := range items.Due() {
		group := item.Subjects[0]
		isInManifests := slices.ContainsFunc(cluster.WrittenImages(), func(w desired.WrittenImage) bool { return w.InstanceGroup == group })
		if isInManifests && !item.Requested {
			dueSince := item.Expires.Add(-upkeep.NodeNotice.Due)
			r.addAnnotation(cluster, Field{InstanceGroup: group, Annotation: upkeep.RollAt}, dueSince.UTC().Format(time.RFC3339))
		}
	}
}

// addAnnotation adds the change of an annotation, unless that has the value already.
func (r *Recommendation) addAnnotation(cluster desired.Cluster, field Field, value string) {
	field.Cluster = cluster.Name
	if old := cluster.Annotations()[field.InstanceGroup][field.Annotation]; old != value {
		r.Changes = append(r.Changes, Change{Field: field, From: old, To: value, file: cluster.File})
	}
}
