package diff

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// An OldInstance is an instance that is to be replaced.
type OldInstance struct {
	topology.Instance
	// Why ends the sentence "it was …": "made from an older template".
	Why string
	// Surplus instances are ended, and no other takes their place.
	Surplus bool
	// Outdated instances are not what their group launches, as opposed to those that are too old or are leaving.
	Outdated bool
	// Grown are its etcd volumes, as wanted, whose new size only its successor can use.
	Grown []topology.Volume
}

// Among reports whether an instance is one of the old ones.
func Among(old []OldInstance, m topology.Instance) bool {
	return slices.ContainsFunc(old, func(o OldInstance) bool { return o.ID == m.ID })
}

// InstancesField stands for the instances of a group, which are no field of it.
const InstancesField = "instances"

// outOfDate lists the instances of a group that are to be replaced, although the group itself may be
// pinned right already.
func (p Policy) outOfDate(group topology.AutoScalingGroup, instances []topology.Instance) []OldInstance {
	var old []OldInstance
	for _, m := range instances {
		if why := p.whyOld(group, m); why != "" && !m.Gone() {
			old = append(old, OldInstance{Instance: m, Why: why, Outdated: m.Detached != group.Ref() && m.Template != group.Template, Grown: p.grownVolumes(m)})
		}
	}
	slices.SortFunc(old, func(a, b OldInstance) int { return byAge(a.Instance, b.Instance) })
	return old
}

// whyOld is the one rule that says which instances are to be replaced.
func (p Policy) whyOld(group topology.AutoScalingGroup, m topology.Instance) string {
	if m.Detached == group.Ref() {
		return "detached to be replaced"
	}
	if m.Group != group.Ref() {
		return ""
	}
	if m.Template != group.Template {
		return "made from an older template" // by content: a new version of equal content replaces nothing
	}
	if outside(group, m) {
		return "in " + m.Zone + ", which the group no longer uses"
	}
	if _, stays := p.want.Get(m.Subnet); m.Subnet.Kind == topology.KindSubnet && !stays && !p.KeepUnwanted {
		return "in " + m.Subnet.String() + ", which is removed" // AWS removes no subnet that has an instance
	}
	if why := p.tooOld(p.Rolling[group.Ref()], m.Launched); why != "" {
		return why
	}
	if len(p.grownVolumes(m)) > 0 {
		return whyGrown
	}
	if group.Role == topology.Worker && !m.Launched.IsZero() && m.Launched.Before(p.RestoredAt) {
		return "launched before etcd was restored at " + moment(p.RestoredAt)
	}
	if p.Marked[m.ID] {
		return "marked on its node (kops.k8s.io/needs-update)"
	}
	return p.markedByAddon[m.ID]
}

// tooOld judges by the moment of the launch alone. It names moments and no ages: a plan that is made a
// minute later reads the same.
func (p Policy) tooOld(limits topology.RollingUpdate, launched time.Time) string {
	if p.Now.IsZero() || launched.IsZero() {
		return ""
	}
	for _, at := range limits.RollAt {
		if !at.After(p.Now) && launched.Before(at) {
			return "launched before " + moment(at) + " (quorate.dev/roll-at)"
		}
	}
	if limits.MaxAge > 0 && p.Now.Sub(launched) > limits.MaxAge {
		return fmt.Sprintf("launched on %s, more than %s ago (quorate.dev/max-instance-age)", moment(launched), printable.Duration(limits.MaxAge))
	}
	return ""
}

// expired are the workers that AWS would end at once, whatever runs on them, when their group gets a shorter
// maxInstanceLifetime.
func (p Policy) expired(c Change, instances []topology.Instance) []OldInstance {
	group, ok := c.Want.(topology.AutoScalingGroup)
	if !ok || !c.Has("maxInstanceLifetime") || group.MaxInstanceLifetime == 0 || p.Now.IsZero() {
		return nil
	}
	limit := time.Duration(group.MaxInstanceLifetime) * time.Second
	var old []OldInstance
	for _, m := range topology.Members(group.Ref(), instances) {
		if !Among(c.Old, m) && p.Now.Sub(m.Launched) > limit {
			old = append(old, OldInstance{Instance: m, Why: "launched longer ago than the new maxInstanceLifetime of " + printable.Duration(limit)})
		}
	}
	return old
}

func moment(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// oldField tells the instances by what makes them old.
func oldField(group topology.AutoScalingGroup, old []OldInstance) []FieldChange {
	if len(old) == 0 {
		return nil
	}
	ids := map[string][]string{}
	for _, m := range old {
		ids[m.Why] = append(ids[m.Why], m.ID)
	}
	var have []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		have = append(have, strings.Join(slices.Sorted(slices.Values(ids[why])), ", ")+" "+why)
	}
	return []FieldChange{{Path: InstancesField, Effect: Roll, Have: strings.Join(have, "; "), Want: "all made from template " + group.Template}}
}

// noteRollsToCome tells which instances a time in the future will replace.
func (p Policy) noteRollsToCome(plan *Plan, want topology.Topology, instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		for _, at := range p.Rolling[group.Ref()].RollAt {
			var ids []string
			for _, m := range instances {
				if m.Group == group.Ref() && !m.Gone() && m.Launched.Before(at) {
					ids = append(ids, m.ID)
				}
			}
			if !p.Now.IsZero() && at.After(p.Now) && len(ids) > 0 {
				slices.Sort(ids)
				plan.note(group.Ref(), "from "+moment(at)+" on its instances launched before are replaced (quorate.dev/roll-at), among them "+strings.Join(ids, ", "))
			}
		}
	}
}

// leavesToOwner reports that a group with drainAndTerminate: false has detached as many of its old instances as its surge
// allows. That can last for weeks, and is what the manifest asks for.
func (p Policy) leavesToOwner(group topology.AutoScalingGroup, old []OldInstance, instances []topology.Instance) bool {
	settings := p.Rolling[group.Ref()]
	surge, _ := settings.Pace(len(topology.Members(group.Ref(), instances)))
	attached := slices.DeleteFunc(slices.Clone(old), func(m OldInstance) bool { return m.Detached == group.Ref() })
	warm := slices.ContainsFunc(old, func(m OldInstance) bool { return m.Warm() }) // nothing runs on these, so they are replaced
	return settings.SurgeOnly && !warm && (len(attached) == 0 || len(old)-len(attached) >= surge)
}

func (p Policy) noteLeftToOwner(plan *Plan, want topology.Topology, instances []topology.Instance) {
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		old := p.outOfDate(group, instances)
		if len(old) == 0 || !p.leavesToOwner(group, old, instances) {
			continue
		}
		var ids []string
		for _, m := range old {
			ids = append(ids, m.ID)
		}
		plan.LeftToOwner += len(old)
		plan.note(group.Ref(), "drainAndTerminate is false, so its outdated instances stay until you terminate them: "+printable.Some(ids, 5, ", "))
	}
}
