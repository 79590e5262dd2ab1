package changelog

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/redact"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// A ManifestEdit is one field that differs between two versions of a cluster's manifests.
type ManifestEdit struct {
	// Object is "Cluster", or the kind and the name of another document, as in "InstanceGroup nodes".
	Object string `json:"object"`
	// Path is written like that of a [diff.Setting].
	Path string `json:"path"`
	// Old and New are empty if the field is not set. They have passed [redact.Setting].
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
	// IsItem is set if the field is a list of strings, which loses the item Old or gains the item New.
	IsItem bool `json:"item,omitempty"`

	// OldHash and NewHash tell apart the values that Old and New hide or shorten, and are zero for all others. They must not be stored,
	// so they are also zero in an edit that was read from a record.
	OldHash, NewHash uint64 `json:"-"`
}

// hashSeed is random and stays in this process. With a known hash function, whoever saw a hash could try passwords against it.
var hashSeed = maphash.MakeSeed()

// An editValue is the old or the new value of an edit.
type editValue struct {
	text string
	hash uint64
}

func (e ManifestEdit) oldValue() editValue { return editValue{text: e.Old, hash: e.OldHash} }
func (e ManifestEdit) newValue() editValue { return editValue{text: e.New, hash: e.NewHash} }

func (v editValue) isAbridged() bool {
	return v.text == redact.Hidden || strings.HasSuffix(v.text, "…")
}

// isKnown is false for an abridged value that was read from a record.
func (v editValue) isKnown() bool { return !v.isAbridged() || v.hash != 0 }

// mayEqual reports whether two values are equal, or look alike and cannot be compared.
func (v editValue) mayEqual(other editValue) bool {
	if v.isKnown() && other.isKnown() {
		return v == other
	}
	return v.text == other.text
}

// String describes the edit, as in "Cluster spec.sshAccess: added 203.0.113.0/24".
func (e ManifestEdit) String() string {
	field := e.Object + " " + e.Path
	switch {
	case e.New == "":
		return field + ": removed " + e.Old
	case e.IsItem:
		return field + ": added " + e.New
	case e.Old == "":
		return field + ": set to " + e.New
	}
	return fmt.Sprintf("%s: %s → %s", field, e.Old, e.New)
}

// Overwrites reports whether nothing is left of an earlier edit after this one. It is false if that is unknown: "removed (not shown)"
// after a stored "added (not shown)" may be about another item, and the earlier commit would then wrongly count as reverted.
func (e ManifestEdit) Overwrites(earlier ManifestEdit) bool {
	if e.Object != earlier.Object || e.Path != earlier.Path {
		return false
	}

	isInverse := e.oldValue() == earlier.newValue() && e.newValue() == earlier.oldValue()
	return !earlier.IsItem || (isInverse && earlier.item().isKnown())
}

// Steers reports whether the edit is a pause, a resume or a confirmation.
func (e ManifestEdit) Steers() bool {
	return e.Path == "metadata.annotations.quorate.dev/paused" || e.Path == "metadata.annotations.quorate.dev/confirm"
}

// item returns the item that the edit of a list adds or removes.
func (e ManifestEdit) item() editValue { return cmp.Or(e.newValue(), e.oldValue()) }

// IsAffectedBy reports whether another edit is of the same field, of a part of it, or of a field that contains it. An item of a list
// is affected only by an edit that may add or remove that item.
func (e ManifestEdit) IsAffectedBy(other ManifestEdit) bool {
	if e.Object != other.Object {
		return false
	}
	if e.IsItem {
		return other.IsItem && e.Path == other.Path && e.item().mayEqual(other.item())
	}
	return strings.HasPrefix(e.Path+".", other.Path+".") || strings.HasPrefix(other.Path+".", e.Path+".")
}

// ManifestObjects are the documents of one cluster, by their [ManifestEdit.Object].
type ManifestObjects map[string]any

// ReadManifestObjects parses YAML files, and leaves out the documents of other clusters. They need not be valid manifests. It
// returns false if a file is not YAML.
func ReadManifestObjects(cluster string, files []string) (ManifestObjects, bool) {
	objects := ManifestObjects{}
	for _, file := range files {
		parsed, valid := yamldoc.ParseResolved(file)
		if !valid {
			return nil, false
		}

		documents, hasSeveral := parsed.([]any)
		if !hasSeveral {
			documents = []any{parsed}
		}
		for _, document := range documents {
			if name, owner := identifyObject(document); owner == "" || owner == cluster {
				objects[name] = document
			}
		}
	}
	return objects, true
}

// identifyObject returns the name of a document in an edit, and its cluster. An addon names no cluster.
func identifyObject(document any) (name, cluster string) {
	kind := yamldoc.String(document, "kind")
	name = yamldoc.String(document, "metadata", "name")
	if kind == "Cluster" {
		return kind, name
	}

	if namespace := yamldoc.String(document, "metadata", "namespace"); namespace != "" {
		name = namespace + "/" + name
	}
	return kind + " " + name, yamldoc.String(document, "metadata", "labels", "kops.k8s.io/cluster")
}

// ListEdits returns the fields that differ between two versions of the manifests, sorted by object and path.
func ListEdits(before, after ManifestObjects) (edits []ManifestEdit) {
	objects, _ := manifest.Edit{Old: map[string]any(before), New: map[string]any(after)}.Parts(manifest.Fields)
	for _, object := range objects {
		edits = append(edits, describeEdit(object)...)
	}
	return edits
}

// ListPlannedEdits returns how a plan edits the Cluster and the InstanceGroups in the state store.
func ListPlannedEdits(plan diff.Plan) (edits []ManifestEdit) {
	for _, change := range plan.Changes {
		settings := change.Settings()
		if len(settings) == 0 {
			continue
		}

		object := "Cluster"
		if group := settings[0].Group; group != "" {
			object = "InstanceGroup " + group
		}
		have, _ := change.Have.(topology.StoreFile)
		want, _ := change.Want.(topology.StoreFile)
		before := yamldoc.ParseMap(have.Content)["spec"]
		after := yamldoc.ParseMap(want.Content)["spec"]
		edits = append(edits, describeEdit(manifest.Edit{Path: []string{object, "spec"}, Old: before, New: after})...)
	}
	return edits
}

// describeEdit returns an edit as the fields and the items that it changes. Its path begins with the name of the object.
func describeEdit(edit manifest.Edit) (edits []ManifestEdit) {
	parts, isSplit := edit.Parts(func(value any) (map[string]any, bool) {
		children, hasChildren := yamldoc.Children(value)
		return children, hasChildren || yamldoc.IsEmpty(value)
	})
	for _, part := range parts {
		edits = append(edits, describeEdit(part)...)
	}

	oldItems, hadItems := edit.Old.([]any)
	newItems, hasItems := edit.New.([]any)
	if !isSplit && (hadItems || edit.Old == nil) && (hasItems || edit.New == nil) {
		edits = listItemEdits(edit.Path, oldItems, newItems)
	}

	// The value is plain, is empty, or has only changed its order.
	if len(edits) == 0 && !reflect.DeepEqual(edit.Old, edit.New) {
		return []ManifestEdit{newEdit(edit.Path, edit.Old, edit.New)}
	}
	return edits
}

func listItemEdits(keyPath []string, before, after []any) (edits []ManifestEdit) {
	for _, removed := range yamldoc.Subtract(before, after) {
		edits = append(edits, newEdit(keyPath, removed, nil))
	}
	for _, added := range yamldoc.Subtract(after, before) {
		edits = append(edits, newEdit(keyPath, nil, added))
	}

	for i := range edits {
		edits[i].IsItem = true
	}
	return edits
}

// maxEditText bounds each text of an edit, in characters.
const maxEditText = 300

func newEdit(keyPath []string, before, after any) ManifestEdit {
	from := newEditValue(keyPath, before)
	to := newEditValue(keyPath, after)

	return ManifestEdit{
		Object:  printable.Shorten(keyPath[0], maxEditText),
		Path:    printable.Shorten(strings.Join(keyPath[1:], "."), maxEditText),
		Old:     from.text,
		New:     to.text,
		OldHash: from.hash,
		NewHash: to.hash,
	}
}

func newEditValue(keyPath []string, value any) editValue {
	text := redact.Setting(keyPath[1:], value)

	// The times and the reason of a freeze in quorate.yaml are no secret: the status of each cluster shows them.
	if own, isText := value.(string); isText && own != "" && strings.TrimSpace(keyPath[0]) == "Rules" && slices.Contains(keyPath, "freezes") {
		text = printable.Line(own)
	}

	shown := editValue{text: printable.Shorten(text, maxEditText)}
	if shown.isAbridged() {
		shown.hash = maphash.String(hashSeed, fmt.Sprint(value))
	}
	return shown
}
