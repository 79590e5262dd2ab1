package planning

import (
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// listSharedFiles returns the [topology.SharedBootFiles] that the plan overwrites, of the groups that count.
func (p Planned) listSharedFiles(counts func(group topology.Ref) bool) (files []topology.Ref) {
	for _, group := range topology.Of[topology.AutoScalingGroup](p.Cluster.Topology) {
		if !counts(group.Ref()) {
			continue
		}

		for path := range topology.FindSharedBootFiles(p.Cluster.Topology, group) {
			if file := (topology.StoreFile{Path: path}).Ref(); p.Plan.Change(file).Effect == diff.InPlace {
				files = append(files, file)
			}
		}
	}
	return slices.Compact(topology.SortRefs(files))
}

// listRestoredFiles returns the shared boot files that differ from the manifests because of a rollback, which is no drift.
func (p Planned) listRestoredFiles() []topology.Ref {
	in := p.Input(p.Cluster)
	return p.listSharedFiles(func(group topology.Ref) bool {
		return in.IsRolledBack(group) || p.State.Facts.Marks[group].IsHalted
	})
}

// keepRestoredFiles leaves the shared boot files of a group as its rollback has written them, until its halt ends.
//
// Say that a commit breaks a static pod of the control plane, and that the first zone rolls back. If the next plan wrote the file
// again, that zone's replacement would boot from it, and so would any other node that AWS replaces.
func (d *draft) keepRestoredFiles() {
	if !d.Compared {
		return
	}

	in := d.Input(d.manifests)
	kept := d.listSharedFiles(func(group topology.Ref) bool {
		marks := in.MarksOf(group)
		return marks.IsHalted && marks.Halt.LastGoodVersion != ""
	})

	for _, file := range kept {
		d.Plan.Changes = slices.DeleteFunc(slices.Clone(d.Plan.Changes), func(change diff.Change) bool { return change.Ref == file })
		d.Plan.AddNote(file, "a rollout has halted, so it keeps the content that the rollback has restored")
	}
}
