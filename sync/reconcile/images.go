package reconcile

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/topology"
)

// pinImages decides the AMI of each group, and returns the cluster with those AMIs. Each group is pinned to one AMI, so that it
// does not roll whenever its image name resolves to a newer one. If a recorded pin is in no launch template, pinImages observes
// AWS again and replaces *state. That happens if a user changed the template, or if the service stopped before it could update
// the template.
func (p Planner) pinImages(
	ctx context.Context, c desired.Cluster, state *actual.State, accepted desired.Settings,
) (_ desired.Cluster, _ []GroupImage, err error) {
	if c.Policy.Deletion {
		return c, nil, nil
	}

	requests := c.ImageRequests()
	scope := ScopeOf(c)
	namedImages := len(scope.Images)
	for _, request := range requests {
		ami := accepted.Images[request.Group].AMI
		if _, observed := state.Facts.AMIs[ami]; ami != "" && !observed {
			scope.Images = append(scope.Images, ami)
		}
	}
	if len(scope.Images) > namedImages {
		if *state, err = p.Observe(ctx, scope); err != nil {
			return c, nil, fmt.Errorf("observe %s: %w", c.Name, err)
		}
	}

	pins := imagePinner{state: *state, oldPins: map[topology.Ref]desired.ImagePin{}}
	// A rollout of these manifests keeps the image that it started with.
	isRollingOut := accepted.Digest == c.Digest && isRolling(c, *state)
	pins.mayFollow = !p.imageWait.IsSet() && !c.Policy.Stopped && !isRollingOut

	maps.Copy(pins.oldPins, accepted.Images)
	for _, request := range requests {
		if err := p.adoptPin(ctx, c, pins, request); err != nil {
			return c, nil, err
		}
	}

	images := pins.decidePins(requests)
	return c.WithImages(pins.pinnedImages(images)), images, nil
}

// isRolling reports whether any group has a rollout that is in progress or halted. That of a held group is not in progress.
func isRolling(c desired.Cluster, state actual.State) bool {
	for group, tags := range state.Facts.Marks {
		marks := topology.ParseMarks(tags)
		if marks.Halt.IsSet() || (marks.RolledFrom.IsSet() && !c.Rolling[group].Held) {
			return true
		}
	}
	return false
}

// adoptPin creates a pin for a group that has none, from the AMI in its launch template. The pin gets the image name that kops
// made the template from, so a different name in Git still counts as a change. It also drops a recorded pin if both its AMI and
// the template are gone, because the template could never be recreated from it.
func (p Planner) adoptPin(ctx context.Context, c desired.Cluster, pins imagePinner, request desired.ImageRequest) error {
	ami := pins.templateAMI(request)
	if pin, recorded := pins.oldPins[request.Group]; recorded || ami == "" {
		if ami == "" && !pins.amiExists(pin.AMI) {
			delete(pins.oldPins, request.Group)
		}
		return nil
	}

	pin := desired.ImagePin{AMI: ami, Name: ami}
	switch {
	case pins.resolveImage(request.Name) == ami:
		pin.Name = request.Name
	case !request.Default && pins.mayHaveResolvedTo(request.Name, ami):
		stored, found, err := p.StoredImage(ctx, c, request.InstanceGroup)
		if err != nil {
			return fmt.Errorf("read instance group %s from the state store: %w", request.InstanceGroup, err)
		}
		if found && stored != "" {
			pin.Name = stored
		}
	}
	pins.oldPins[request.Group] = pin
	return nil
}

// imagePins returns the pins to record before the plan is applied, by Auto Scaling group.
func (p Planned) imagePins() map[topology.Ref]desired.ImagePin {
	pins := map[topology.Ref]desired.ImagePin{}
	for _, g := range p.Images {
		if g.Pin.AMI != "" {
			pins[g.Group] = g.Pin
		}
	}
	return pins
}

// imageName returns the name under which a launch template refers to an AMI. Drift detection uses it to compare images under the
// same name.
func (p Planned) imageName(template topology.Ref, ami string) string {
	for _, g := range p.Images {
		if g.Template == template {
			return g.nameOf(ami, p.State)
		}
	}
	return ami
}

// blockedGroups returns a condition for each group whose AMI is deregistered. The plan replaces no instance of such a group,
// because no new one could launch.
func blockedGroups(images []GroupImage) map[topology.Ref]condition.Condition {
	blocked := map[topology.Ref]condition.Condition{}
	for _, g := range images {
		if g.Deregistered {
			blocked[g.Group] = condition.Of(condition.ImageDeregistered, "ami", g.Pin.AMI, "groups", g.InstanceGroup)
		}
	}
	return blocked
}

// describeImages groups the instance groups by the AMI that amiOf returns, and calls describe once for each AMI. Groups for which
// amiOf returns "" are skipped.
func (p Planned) describeImages(
	amiOf func(GroupImage) string, describe func(ami string, groups condition.Long) condition.Condition,
) (all []condition.Condition) {
	groups := map[string][]string{}
	for _, g := range p.Images {
		if ami := amiOf(g); ami != "" {
			groups[ami] = append(groups[ami], g.InstanceGroup)
		}
	}

	for _, ami := range slices.Sorted(maps.Keys(groups)) {
		names := condition.Long{Whole: printable.JoinFirst(groups[ami], 5, ", "), Short: printable.Count(len(groups[ami]), "group")}
		all = append(all, describe(ami, names))
	}
	return all
}

// DeregisteredImages returns a condition for each pinned AMI that no longer exists.
func (p Planned) DeregisteredImages() []condition.Condition {
	return p.describeImages(
		func(g GroupImage) string { return onlyIf(g.Deregistered, g.Pin.AMI) },
		func(ami string, groups condition.Long) condition.Condition {
			return condition.Of(condition.ImageDeregistered, "ami", ami, "groups", groups)
		})
}

// newerImages returns a condition for each newer AMI that an image name resolves to, but that its groups do not use yet. Updates
// that wait under quorate.dev/follow-image come first.
func (p Planned) newerImages() []condition.Condition {
	isWaiting := func(g GroupImage) bool { return g.Follow && p.imageWait.IsSet() }
	waiting := p.describeImages(
		func(g GroupImage) string { return onlyIf(g.Outdated() && isWaiting(g), g.Latest) },
		func(ami string, groups condition.Long) condition.Condition {
			return condition.Of(condition.ImageUpdateWaits, "ami", ami, "groups", groups, "why", p.imageWait)
		})
	outdated := p.describeImages(
		func(g GroupImage) string { return onlyIf(g.Outdated() && !isWaiting(g), g.Latest) },
		func(ami string, groups condition.Long) condition.Condition {
			return condition.Of(condition.ImageOutdated, "ami", ami, "groups", groups)
		})
	return append(waiting, outdated...)
}

// onlyIf returns text if include is true, and otherwise "".
func onlyIf(include bool, text string) string {
	if include {
		return text
	}
	return ""
}

// Notices returns informational conditions that block nothing, such as resources added outside Quorate, a stopped cluster, held
// groups, unused IDs in quorate.dev/confirm and newer images.
func (p Planned) Notices() (notices []condition.Condition) {
	if report := drift.ReportUnmanaged(p.Plan, p.At); len(report.Findings) > 0 && !p.restore.isActive() {
		notices = append(notices, report.Condition(p.Cluster.Name))
	}
	if p.Stopped() {
		notices = append(notices, condition.Of(condition.ClusterStopped))
	}
	if left := p.Plan.KarpenterNotice(); left.IsSet() {
		notices = append(notices, left)
	}
	if held := p.Plan.HeldNotice(); held.IsSet() {
		notices = append(notices, held)
	}
	if unused := p.unusedConfirmations(); unused.IsSet() {
		notices = append(notices, unused)
	}
	return append(notices, p.newerImages()...)
}

// addImageNotes adds notes to the plan about image choices that the manifests do not show, and warns about deregistered AMIs.
func (p *draft) addImageNotes() {
	for _, g := range p.Images {
		_, exists := p.State.Topology.Get(g.Template)
		text := ""
		switch {
		case g.Deregistered: // it gets a warning below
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

// planWithImageUpdates plans with the newest images for the groups that have quorate.dev/follow-image. If that plan could not
// proceed now, it plans again with the pinned images. No commit asked for the update, so the update must not block other changes
// or get a commit refused.
func (w reconcileRun) planWithImageUpdates(ctx context.Context) (Planned, error) {
	planned, err := w.planner.Plan(ctx, w.Cluster)
	if err != nil || !slices.ContainsFunc(planned.Images, func(g GroupImage) bool { return g.Follows }) {
		return planned, err
	}

	why := holdReason(Result{Planned: planned})
	decision := planOnlyDecision(planned)
	if w.applier != nil {
		decision = evaluateRules(w.Request, planned, false) // an override is not for an image that no commit asked for
	}
	if decision != nil && decision.Answer != rules.Proceed {
		why = decision.Reason
	}
	if !why.IsSet() {
		return planned, nil
	}

	w.planner.imageWait = why
	return w.planner.Plan(ctx, w.Cluster)
}
