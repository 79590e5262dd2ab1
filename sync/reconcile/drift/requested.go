package drift

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// collectRequested adds the requested parts: those of commits, of operations such as a restore, of rollbacks and of held groups.
func (c *classifier) collectRequested() {
	// The commit comes first, because what an operation needs depends on what is already requested.
	if !c.previouslyApplied {
		c.requestCommitChanges()
	}
	for _, ref := range c.Requested {
		c.requested.add(ref, c.listNeededParts(ref)...)
	}

	for ref, restored := range c.RolledBack {
		group, _ := topology.Find[topology.AutoScalingGroup](c.Have, ref)
		c.requested.add(ref, diff.TemplatePart)
		c.requested.add(ref, restored...)
		c.requested.add(group.LaunchTemplate, wholeResource)
	}

	// Quorate suspends AZRebalance for a change of zones.
	for _, change := range c.Plan.Changes {
		if change.OnlySuspendsRebalance() && c.requested.has(change.Ref, "subnets") {
			c.requested.add(change.Ref, "suspendedProcesses")
		}
	}

	// A commit asked for what a hold has postponed, so doing it later corrects no drift.
	for _, group := range c.history.Applied.Held {
		change := c.Plan.Change(group)
		if len(change.Old) > 0 && !change.Has("template") {
			c.requested.add(group, diff.TemplatePart)
		}
		if change.ShortensLifetime() {
			c.requested.add(group, "maxInstanceLifetime")
		}
	}
}

// listNeededParts returns the parts of a resource that an operation needs as desired. That is the whole resource, except for a
// group that follows a drifted launch template: it can launch instances from that template, so the difference remains drift.
func (c *classifier) listNeededParts(ref topology.Ref) []string {
	// For a resource that is not an existing group, have is zero and follows no template.
	want, _ := topology.Find[topology.AutoScalingGroup](c.Cluster.Topology, ref)
	have, _ := topology.Find[topology.AutoScalingGroup](c.Have, ref)
	followsDrift := have.Follows != "" && have.Template != want.Template && !c.requested.has(ref, diff.TemplatePart)
	if !followsDrift {
		return []string{wholeResource}
	}
	return slices.DeleteFunc(diff.DifferingParts(want, have), func(part string) bool { return part == diff.TemplatePart })
}

// requestCommitChanges marks as requested the parts that changed since the last applied manifests. It skips parts that can only
// be written as a whole and have also drifted, because writing them would overwrite the drift.
func (c *classifier) requestCommitChanges() {
	applied := c.history.Applied
	before, recorded := applied.loadTopology(c.Cluster.Topology)
	before = applied.withCurrentImageNames(before, c.ImageName)
	isFirst := c.NeverApplied && !recorded
	if recorded || isFirst {
		c.changed = changedParts(before, c.Cluster.Topology)
	}

	// A document that is as quorate apply has written it comes from manifests too, so an edit may replace it.
	byCommand, _ := c.history.Command.loadTopology(c.Cluster.Topology)
	byCommand = c.history.Command.withCurrentImageNames(byCommand, c.ImageName)

	for ref, parts := range c.changed {
		drifted := c.driftedDocuments(ref, before)
		if _, isKnown := byCommand.Get(ref); isKnown {
			sinceCommand := c.driftedDocuments(ref, byCommand)
			drifted = slices.DeleteFunc(drifted, func(part string) bool { return !slices.Contains(sinceCommand, part) })
		}

		c.requested.add(ref, lists.Subtract(parts, drifted)...)
	}

	// A commit can also ask for changes that are no difference between the two topologies.
	prunesMore := isFirst || (recorded && applied.Pruning != pruningOf(c.Cluster))
	releasesNodes := slices.ContainsFunc(applied.Held, func(group topology.Ref) bool { return !c.Cluster.Rolling[group].Held })
	for _, change := range c.Plan.Changes {
		if change.Effect == diff.Delete && (prunesMore || releasesNodes) { // what held nodes use was kept until now
			c.requested.add(change.Ref, wholeResource)
		}
		if change.Stops() && (recorded || isFirst) {
			c.requested.add(change.Ref, "max")
		}
	}
}

// driftedDocuments returns the parts of a resource that can only be written as a whole, and that differ in AWS from what was
// applied.
func (c *classifier) driftedDocuments(ref topology.Ref, applied topology.Topology) []string {
	old, existed := applied.Get(ref)
	have, exists := c.Have.Get(ref)
	if !existed || !exists {
		return nil
	}
	if file, isFile := have.(topology.StoreFile); isFile && isAsApplied(file, applied) {
		return nil
	}
	return slices.DeleteFunc(diff.DifferingParts(old, have), func(part string) bool { return !diff.IsDocument(ref, part) })
}

// isAsApplied reports whether a file, and those that are written with it, have a content that was applied. It compares them one by
// one, because the set of files that go with Karpenter's addon differs from plan to plan.
func isAsApplied(have topology.StoreFile, applied topology.Topology) bool {
	contents := map[string][]string{}
	for _, bundle := range topology.Of[topology.StoreFile](applied) {
		for _, file := range bundle.Files() {
			contents[file.Path] = append(contents[file.Path], file.Content)
		}
	}

	if have.Karpenter {
		delete(contents, topology.BootstrapChannel) // it is a resource of its own too
	}

	for _, file := range have.Files() {
		if versions, wasApplied := contents[file.Path]; wasApplied && !slices.Contains(versions, file.Content) {
			return false
		}
	}
	return true
}

// isRequested reports whether a commit or a confirmation asks for any part of the change.
func (c *classifier) isRequested(change diff.Change) bool {
	if change.Effect == diff.Create && len(c.changed[change.Ref]) > 0 {
		return true // the commit changes a resource that is missing
	}
	return slices.ContainsFunc(listDifferences(change), func(f Finding) bool {
		return c.requested.has(f.Ref, f.part) || c.changed.has(f.Ref, f.part)
	})
}
