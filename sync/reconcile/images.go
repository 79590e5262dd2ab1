package reconcile

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/topology"
)

// pinImages returns the cluster with the image of each group. It observes again, and replaces the state, if a recorded pin
// is in no launch template: a user has changed that, or the service stopped before it could.
func (p Planner) pinImages(ctx context.Context, c desired.Cluster, state *actual.State, accepted desired.Settings) (_ desired.Cluster, _ []GroupImage, err error) {
	if c.Policy.Deletion {
		return c, nil, nil
	}
	requests := c.ImageRequests()
	scope := ScopeOf(c)
	named := len(scope.Images)
	for _, r := range requests {
		ami := accepted.Images[r.Group].AMI
		if _, observed := state.Facts.AMIs[ami]; ami != "" && !observed {
			scope.Images = append(scope.Images, ami)
		}
	}
	if len(scope.Images) > named {
		if *state, err = p.Observe(ctx, scope); err != nil {
			return c, nil, fmt.Errorf("observe %s: %w", c.Name, err)
		}
	}
	pins := pinning{state: *state, earlier: map[topology.Ref]desired.ImagePin{}}
	pins.mayFollow = p.imageWait.Code == "" && !c.Policy.Stopped && (accepted.Digest != c.Digest || !isRolling(*state))
	maps.Copy(pins.earlier, accepted.Images)
	for _, r := range requests {
		if err := p.adoptPin(ctx, c, pins, r); err != nil {
			return c, nil, err
		}
	}
	images := pins.decide(requests)
	return c.WithImages(pins.pinnedImages(images)), images, nil
}

// isRolling reports whether a rollout has begun or halted. It keeps the image that it began with.
func isRolling(state actual.State) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(state.Facts.Marks)), func(tags topology.Tags) bool {
		marks := repair.Read(tags)
		return marks.From.Set() || marks.Halt.Set()
	})
}

// adoptPin pins a group without a record to the AMI of its launch template, unless Git names another image than the
// manifest that kops made the template from. It also forgets a pin from which the template could never be created again.
func (p Planner) adoptPin(ctx context.Context, c desired.Cluster, pins pinning, r desired.ImageRequest) error {
	ami := pins.templateAMI(r)
	if pin, recorded := pins.earlier[r.Group]; recorded || ami == "" {
		if ami == "" && !pins.exists(pin.AMI) {
			delete(pins.earlier, r.Group)
		}
		return nil
	}
	pin := desired.ImagePin{AMI: ami, Name: ami}
	switch {
	case pins.resolve(r.Name) == ami:
		pin.Name = r.Name
	case !r.Default && pins.couldHaveMeant(r.Name, ami):
		stored, found, err := p.StoredImage(ctx, c, r.InstanceGroup)
		if err != nil {
			return fmt.Errorf("read instance group %s from the state store: %w", r.InstanceGroup, err)
		}
		if found && stored != "" {
			pin.Name = stored
		}
	}
	pins.earlier[r.Group] = pin
	return nil
}

// imagePins are what is recorded before the plan is carried out.
func (p Planned) imagePins() map[topology.Ref]desired.ImagePin {
	pins := map[topology.Ref]desired.ImagePin{}
	for _, g := range p.Images {
		if g.Pin.AMI != "" {
			pins[g.Group] = g.Pin
		}
	}
	return pins
}

// imageName is [drift.Input.ImageName].
func (p Planned) imageName(template topology.Ref, ami string) string {
	for _, g := range p.Images {
		if g.Template == template {
			return g.nameOf(ami, p.State)
		}
	}
	return ami
}

// blockedGroups are those whose image is deregistered, for [diff.Policy.Blocked].
func blockedGroups(images []GroupImage) map[topology.Ref]condition.Condition {
	blocked := map[topology.Ref]condition.Condition{}
	for _, g := range images {
		if g.Deregistered {
			blocked[g.Group] = condition.Of(condition.ImageDeregistered, "ami", g.Pin.AMI, "groups", g.InstanceGroup)
		}
	}
	return blocked
}

// describeImages makes one condition for each AMI that the function returns, with the names of the groups.
func (p Planned) describeImages(amiOf func(GroupImage) string, describe func(ami string, groups condition.Long) condition.Condition) (all []condition.Condition) {
	groups := map[string][]string{}
	for _, g := range p.Images {
		if ami := amiOf(g); ami != "" {
			groups[ami] = append(groups[ami], g.InstanceGroup)
		}
	}
	for _, ami := range slices.Sorted(maps.Keys(groups)) {
		names := condition.Long{Whole: printable.Some(groups[ami], 5, ", "), Short: printable.Count(len(groups[ami]), "group")}
		all = append(all, describe(ami, names))
	}
	return all
}

// DeregisteredImages has a condition for each pinned AMI that no longer exists.
func (p Planned) DeregisteredImages() []condition.Condition {
	return p.describeImages(func(g GroupImage) string { return onlyIf(g.Deregistered, g.Pin.AMI) }, func(ami string, groups condition.Long) condition.Condition {
		return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", groups)
	})
}

// newerImages has a condition for each AMI that a name resolves to, and that its groups do not get.
func (p Planned) newerImages() []condition.Condition {
	waits := func(g GroupImage) bool { return g.Follow && p.imageWait.Code != "" }
	waiting := p.describeImages(func(g GroupImage) string { return onlyIf(g.Outdated() && waits(g), g.Latest) }, func(ami string, groups condition.Long) condition.Condition {
		return condition.Of(condition.ImageUpdateWaits, "ami", ami, "groups", groups, "why", p.imageWait)
	})
	return append(waiting, p.describeImages(func(g GroupImage) string { return onlyIf(g.Outdated() && !waits(g), g.Latest) }, func(ami string, groups condition.Long) condition.Condition {
		return condition.Of(condition.ImageOutdated, "ami", ami, "groups", groups)
	})...)
}

func onlyIf(is bool, text string) string {
	if is {
		return text
	}
	return ""
}

// Notices are good to know about a cluster, and keep nothing from happening: unmanaged drift, that it is stopped, unused confirmations, and newer images.
func (p Planned) Notices() (notices []condition.Condition) {
	if report := drift.ReportUnmanaged(p.Plan, p.At); len(report.Findings) > 0 && !p.restore.active() {
		notices = append(notices, report.Why(p.Cluster.Name))
	}
	if p.Stopped() {
		notices = append(notices, condition.Of(condition.ClusterStopped))
	}
	if unused := p.unusedConfirmations(); unused.Code != "" {
		notices = append(notices, unused)
	}
	return append(notices, p.newerImages()...)
}

// noteImages adds to the plan what the manifests do not tell about its images.
func (p *Planned) noteImages() {
	for _, g := range p.Images {
		_, exists := p.State.Topology.Get(g.Template)
		text := ""
		switch {
		case g.Deregistered:
		case g.Follows:
			text = g.Name + " now resolves to " + g.Latest + ", and quorate.dev/follow-image asks for it"
		case g.Outdated():
			text = "it is pinned to " + g.Pin.AMI + "; a newer image exists, " + g.Latest + ": set quorate.dev/refresh-image to roll it out"
		case g.Default && !exists:
			text = "its group names no image, and gets kops's default: " + g.Name
		case g.Latest == "" && g.Pin.AMI != "" && !g.Default:
			text = "it is pinned to " + g.Pin.AMI + ", which still exists; " + g.Name + " no longer resolves to any image"
		}
		if text != "" {
			p.Plan.Notes = append(p.Plan.Notes, diff.Note{Ref: g.Template, Text: text})
		}
	}
	for _, why := range p.DeregisteredImages() {
		p.Cluster.Warnings = append(slices.Clip(p.Cluster.Warnings), why.String())
	}
}

// planFollowing plans with the images that the manifests follow. If that plan could not proceed now, it plans with the pinned
// ones instead: no commit asked for the update, so none is refused, and other changes go on.
func (w work) planFollowing(ctx context.Context) (Planned, error) {
	planned, err := w.planner.Plan(ctx, w.Cluster)
	if err != nil || !slices.ContainsFunc(planned.Images, func(g GroupImage) bool { return g.Follows }) {
		return planned, err
	}
	why := holdReason(Result{Planned: planned})
	decision := onlyPlanned(planned)
	if w.applier != nil {
		decision = evaluateRules(ctx, w.Request, planned)
	}
	if decision != nil && decision.Answer != rules.Proceed {
		why = decision.Reason
	}
	if why.Code == "" {
		return planned, nil
	}
	w.planner.imageWait = why
	return w.planner.Plan(ctx, w.Cluster)
}
