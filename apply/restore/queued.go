package restore

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// leaveQueue starts a queued restore, or cancels it.
func leaveQueue(in Input, record Restore) Transition {
	if why := findReasonToCancel(in, record); why != "" {
		record.Phase = Canceled
		return Transition{Decision: action.Wait(condition.Of(condition.RestoreExpired, "why", why)), Record: record}
	}

	groups, resolved := resolveSubnets(in.Cluster, record.Groups)
	if !resolved {
		return Transition{Decision: action.Wait(condition.Of(condition.RestoreStopping, "what", "the subnets in the new zones"))}
	}
	if wait := condition.First(in.PauseCheck, checkBackups(in, record)); wait.IsSet() {
		return Transition{Decision: action.Wait(wait)}
	}

	record.Phase = Stopping
	record.Started = in.At.Truncate(time.Second)
	record.Groups = withOldTemplates(in.Cluster, groups)
	return Transition{Record: record}
}

// findReasonToCancel checks that the operator's confirmation still applies, right before the first instance is terminated.
func findReasonToCancel(in Input, record Restore) string {
	_, issuedAt, _ := ParseID(record.Confirmation)
	switch {
	case in.At.Sub(record.Started) > maxQueueTime, in.At.Sub(issuedAt) > ConfirmationTTL:
		return "it has waited for too long"
	case record.IsForOutage() && in.Current.ClusterID("main") != "":
		return "etcd has quorum again"
	case in.PauseCheck.Is(condition.Paused), in.Paused.Is(condition.Paused):
		return "the cluster is paused"
	}
	return ""
}

// resolveSubnets adds the subnet IDs to the groups that move to other zones, so that moving them later needs no manifests.
// It reports whether all those subnets exist.
func resolveSubnets(in input.Cluster, groups map[string]Group) (map[string]Group, bool) {
	groups = maps.Clone(groups)
	for name, group := range groups {
		have, exists := findGroup(in.Have(), name)
		if !exists || slices.Equal(have.Zones, group.Zones) {
			continue
		}

		group.SubnetIDs = nil
		for _, subnet := range group.Subnets {
			id, exists := in.Bindings.ID(subnet)
			if !exists {
				return nil, false
			}
			group.SubnetIDs = append(group.SubnetIDs, id)
		}
		groups[name] = group
	}
	return groups, true
}

// withOldTemplates records the choice of templates, for reconciles that have no plan to apply.
func withOldTemplates(in input.Cluster, groups map[string]Group) map[string]Group {
	groups = maps.Clone(groups)
	for _, have := range topology.Of[topology.AutoScalingGroup](in.Have()) {
		want, _ := topology.Find[topology.AutoScalingGroup](in.Want, have.Ref())
		if group, restarts := groups[have.Name]; restarts && want.Template != have.Template {
			group.OldTemplate = have.Template
			groups[have.Name] = group
		}
	}
	return groups
}
