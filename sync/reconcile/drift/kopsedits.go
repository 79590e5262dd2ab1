package drift

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// groupFolder has the manifests of the instance groups in a state store.
const groupFolder = "instancegroup/"

// KopsEdits are the changes to the manifests in the state store that no commit asked for, as kops edit makes them.
type KopsEdits struct {
	edits []kopsEdit
	// command copies them into a clone. It is empty if quorate import cannot read the cluster's folder.
	command string
	// isRecorded is set if it is known what was applied. Otherwise a commit that waits may be the cause of each.
	isRecorded bool
}

// A kopsEdit is one field of a manifest in the state store, or a whole group.
type kopsEdit struct {
	file topology.Ref
	// name says what was edited, and keepingEdit how the manifests in Git can keep that.
	name, keepingEdit string
}

// FindKopsEdits returns the edits behind the report of the last Evaluate call, which had this input.
func (t *Tracker) FindKopsEdits(in Input, report Report) KopsEdits {
	findings := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return f.Unmanaged || !isManifest(f.Ref) })
	if len(findings) == 0 {
		return KopsEdits{}
	}

	applied, isRecorded := t.saved.Applied.loadTopology(in.Cluster.Topology)
	found := KopsEdits{isRecorded: isRecorded}
	if isRecorded {
		found.command = formatImport(in.Cluster)
	}

	// A service that only plans stores no record for quorate import to read. It knows that Git has not changed since AWS matched it.
	if found.command != "" && in.NeverApplied && report.PreviouslyApplied {
		found.command += " --force"
	}

	for _, change := range in.Plan.Changes {
		own := slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Ref != change.Ref })
		if len(own) > 0 {
			found.edits = append(found.edits, listKopsEdits(change, own, applied)...)
		}
	}
	return found
}

func isManifest(ref topology.Ref) bool {
	return ref == diff.ClusterManifestRef || (ref.Kind == topology.KindStoreFile && strings.HasPrefix(ref.Name, groupFolder))
}

// listKopsEdits returns the edits of one manifest that the change would undo. findings are those of the change.
func listKopsEdits(change diff.Change, findings []Finding, applied topology.Topology) (edits []kopsEdit) {
	object := nameObject("")
	if group, isGroup := strings.CutPrefix(change.Ref.Name, groupFolder); isGroup {
		object = nameObject(group)
	}

	switch {
	case change.Have == nil:
		return []kopsEdit{{file: change.Ref, name: "the deletion of " + object, keepingEdit: "remove " + object}}
	case change.Want == nil:
		return []kopsEdit{{file: change.Ref, name: "the new " + object, keepingEdit: "add " + object}}
	}

	// Say that a commit which waits changes the same manifest. Its fields differ from the state store too, and are no edit of kops.
	undone := change.Settings()
	if before, wasApplied := applied.Get(change.Ref); wasApplied {
		edited := diff.Change{Ref: change.Ref, Want: before, Have: change.Have}.Settings()
		undone = slices.DeleteFunc(undone, func(setting diff.Setting) bool {
			return !slices.ContainsFunc(edited, func(edit diff.Setting) bool { return overlap(edit.Path, setting.Path) })
		})
	}
	for _, finding := range findings {
		if overlap(finding.setting, "metadata.labels") || overlap(finding.setting, "metadata.annotations") {
			undone = append(undone, diff.Setting{Path: finding.setting, Have: finding.Have, Want: finding.Want})
		}
	}

	for _, setting := range undone {
		keepingEdit := describeEdit(object, setting.Path, setting.Have)
		if shown := (Finding{Have: setting.Have, Want: setting.Want, setting: setting.Path}); !shown.showsValues() && setting.Have != "" {
			keepingEdit = fmt.Sprintf("set %s in %s (value not shown)", setting.Path, object)
		}
		edits = append(edits, kopsEdit{file: change.Ref, name: setting.Path + " of " + object, keepingEdit: keepingEdit})
	}
	return edits
}

// overlap reports whether two fields are the same, or one contains the other.
func overlap(a, b string) bool {
	return strings.HasPrefix(a+".", b+".") || strings.HasPrefix(b+".", a+".")
}

// plainWord matches what a shell passes on as it is.
var plainWord = regexp.MustCompile(`^[\w./:@=+-]+$`)

// formatImport returns the command that imports this cluster, whatever the environment names, or "" if there is none.
func formatImport(cluster desired.Cluster) string {
	store, isNamedAfterCluster := strings.CutSuffix(strings.TrimRight(cluster.ConfigBase, "/"), "/"+cluster.Name)
	if !isNamedAfterCluster || store == "s3:/" {
		return ""
	}
	if !plainWord.MatchString(store) {
		store = "'" + strings.ReplaceAll(store, "'", `'\''`) + "'"
	}
	return "quorate import " + cluster.Name + " --state-store " + store
}

// afterCorrection returns the edits in the files of done. The state store no longer has them, so no command can copy them.
func (k KopsEdits) afterCorrection(done []topology.Ref) KopsEdits {
	return KopsEdits{edits: slices.DeleteFunc(slices.Clone(k.edits), func(edit kopsEdit) bool { return !slices.Contains(done, edit.file) })}
}

// DescribeKopsEdits returns a condition if the plan undoes edits that were made with kops, and otherwise zero. Say that a freeze holds
// the plan: the status would otherwise speak only of "the change" that waits, and offer to release it.
func (r Report) DescribeKopsEdits() condition.Condition {
	if len(r.KopsEdits.edits) == 0 || !r.KopsEdits.isRecorded || r.Refused {
		return condition.Condition{}
	}

	var names []string
	for _, edit := range r.KopsEdits.edits {
		names = append(names, edit.name)
	}
	return condition.Of(condition.KopsEditToUndo, "fields", strings.Join(names, ", "), "keep", adviseKeeping(nil, r.KopsEdits, ""))
}

// StoreRecord is what Quorate knows of the files that it has written to a cluster's folder in the state store. Both fields are by
// the path in that folder.
type StoreRecord struct {
	// Files has the content that the last manifests which were allowed to proceed have asked for.
	Files map[string]string
	// InDoubt has the files of which Quorate may have left another version: it has yet to write them, or quorate apply has.
	InDoubt map[string]bool
}

// StoreRecord returns the record of the state store's files. found is false if nothing was ever applied, or the record is lost.
func (h History) StoreRecord() (record StoreRecord, found bool) {
	applied, found := h.Applied.loadTopology(topology.Topology{})
	if _, hasCluster := applied.Get(diff.ClusterManifestRef); !found || !hasCluster {
		return StoreRecord{}, false
	}

	record = StoreRecord{Files: map[string]string{}, InDoubt: map[string]bool{}}
	for _, file := range topology.Of[topology.StoreFile](applied) {
		record.Files[file.Path] = file.Content
	}

	unwritten := h.Applied.Pending
	if byCommand, isKnown := h.Command.loadTopology(topology.Topology{}); isKnown {
		unwritten = unwritten.union(changedParts(applied, byCommand))
	}
	for ref := range unwritten {
		if ref.Kind == topology.KindStoreFile {
			record.InDoubt[ref.Name] = true
		}
	}
	return record, true
}
