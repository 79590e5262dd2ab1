package reconcile

import (
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// describeLeftBehind names what Quorate has added to a cluster, for a user who is about to hand it back to kops. What goes on acting
// on the cluster comes first. Without manifests only the groups are observed, so their tags stand for policies and alarms.
func describeLeftBehind(cluster desired.Cluster, observed actual.State) condition.Condition {
	var scaled, suspended, surged []string
	hasAlarms := false
	for _, group := range topology.Of[topology.AutoScalingGroup](observed.Topology) {
		marks := observed.Facts.Marks[group.Ref()]
		if group.Tags[topology.TagScaling] != "" {
			scaled = append(scaled, group.Name)
		}
		if marks.Other[topology.TagSuspended] != "" {
			suspended = append(suspended, group.Name)
		}
		if marks.Surge.IsSet() {
			surged = append(surged, group.Name)
		}
		hasAlarms = hasAlarms || group.Tags[topology.TagAlarms] != ""
	}

	var protected []string
	for _, instance := range observed.Instances {
		if instance.ProtectedByQuorate && !instance.IsGone() {
			protected = append(protected, instance.ID)
		}
	}

	var left []string
	add := func(what string, names []string) {
		if len(names) > 0 {
			left = append(left, what+printable.JoinFirst(names, 5, ", "))
		}
	}
	add("the scaling policy "+topology.CPUPolicyName+", which goes on resizing ", scaled)
	add("suspended processes of ", suspended)
	add("the raised sizes of ", surged)
	add("the scale-in protection of ", protected)
	if hasAlarms {
		left = append(left, "the alarms "+topology.AlarmPrefix(cluster.Name)+"*")
	}

	left = append(left,
		"any snapshots and retired volumes of etcd",
		"the tags quorate.dev/*",
		"the files in "+topology.ParentFolder(cluster.ConfigBase)+"/.quorate/"+cluster.Name+"/",
	)
	return condition.Of(condition.LeftByQuorate, "what", strings.Join(left, "; "))
}
