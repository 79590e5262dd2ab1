package upgrade

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/git/manifests"
)

// An Editor changes fields in the files of a repository, and leaves every other byte as it is.
//
// It does not trace where a value comes from, which may be a YAML anchor, a values file or a template. Instead it tries an edit of the
// text, rereads all that uses the file, and keeps the edit only if it had the intended effect and no other.
type Editor struct {
	Listing layout.Listing
	Reader  *manifests.Reader
	// Store is the default state store, for clusters whose manifests name none.
	Store string
	// Partial is set if Listing, the manifest files that were found, may lack some clusters of the repository. Template inputs
	// outside a cluster's folder are then not edited.
	Partial bool
}

// Edits are the outcome of [Editor.Edit].
type Edits struct {
	// Files are the new texts of the edited files in UTF-8, by their paths in [Editor.Listing].
	Files   map[string][]byte
	Changes []Change
	Failed  []Note
}

// Edit makes as many of the changes as it can, in memory. If a cluster's version cannot be changed, its images
// are not changed either.
func (e Editor) Edit(changes []Change) Edits {
	session := e.newSession(changes)

	edits := Edits{Files: session.files}
	versions, others := lists.Partition(changes, Change.isVersion)
	for _, change := range slices.Concat(versions, others) {
		if session.wanted[change.Field] == "" {
			continue
		}

		if err := session.applyChange(change); err != nil {
			reason := fmt.Sprintf("cannot change it to %s: %v", change.To, err)
			edits.Failed = append(edits.Failed, Note{Field: change.Field, Reason: reason})
			if change.isVersion() { // the version failed, so skip the cluster's images
				maps.DeleteFunc(session.wanted, func(f Field, _ string) bool { return f.Cluster == change.Cluster && f.Annotation == "" })
			}
			continue
		}
		edits.Changes = append(edits.Changes, change)
	}
	return edits
}

// localName returns the name by which manifests and messages refer to a path in e.Listing.
func (e Editor) localName(path string) string {
	if e.Listing.LocalName == nil {
		return path
	}
	return e.Listing.LocalName(path)
}

// An editSession is the state of one call of [Editor.Edit] or [Editor.Import].
type editSession struct {
	Editor
	files  map[string][]byte      // as edited so far
	wanted map[Field]string       // the new values; a cluster's images are dropped if its version cannot be changed
	units  map[string]layout.Unit // by cluster
}

func (e Editor) newSession(changes []Change) editSession {
	byFile := map[string]layout.Unit{}
	for _, unit := range e.Listing.Units {
		for _, f := range unit.Files {
			byFile[e.localName(f.Path)] = unit
		}
		if unit.Template != nil {
			byFile[e.localName(unit.Template.Config)] = unit
		}
	}

	wanted := map[Field]string{}
	units := map[string]layout.Unit{}
	for _, change := range changes {
		wanted[change.Field] = change.To
		units[change.Cluster] = byFile[change.file]
	}
	return editSession{Editor: e, files: map[string][]byte{}, wanted: wanted, units: units}
}

// applyChange tries each occurrence of the old value in the cluster's files. If none makes the change, the error says why.
func (s editSession) applyChange(change Change) error {
	unit := s.units[change.Cluster]
	before := s.parseUnit(unit, s.files)
	if fieldValues(before)[change.Field] == change.To {
		return nil // an earlier change has already edited a shared value
	}

	err := s.keepFirstEdit(unit, goal{
		candidates: func(file templates.File) iter.Seq[[]byte] { return candidateEdits(file.Data, change) },
		isReached: func(trial map[string][]byte) (bool, error) {
			after := s.parseUnit(unit, trial)
			if problems := after.Errors(); len(problems) > 0 {
				return false, errors.New(problems[0].String())
			}
			return fieldValues(after)[change.Field] == change.To, nil
		},
		checkSideEffects: func(path string, trial map[string][]byte) error { return s.checkSideEffects(unit, path, trial) },
	})
	if !errors.Is(err, errNoPlace) || change.From == "" {
		return err
	}
	from := strings.TrimPrefix(change.From, "v")
	return fmt.Errorf("no file of the cluster sets it with the text %s; write the whole value in one place", from)
}

// A goal is what one edit is to achieve. A trial is the session's files with one candidate.
type goal struct {
	// candidates yields the new texts of a file that may reach it.
	candidates func(file templates.File) iter.Seq[[]byte]
	// isReached fails if the trial cannot be read.
	isReached func(trial map[string][]byte) (bool, error)
	// checkSideEffects fails if the trial, which edits the file at path, changes something else too.
	checkSideEffects func(path string, trial map[string][]byte) error
}

var errNoPlace = errors.New("no file of the cluster has a place for it; write it by hand")

// keepFirstEdit keeps the first candidate that reaches the goal and has no unwanted effect. If there is none, the error says why.
func (s editSession) keepFirstEdit(unit layout.Unit, goal goal) error {
	var refused, invalid []error
	for _, file := range sourceFiles(withFiles(unit, s.files)) {
		for data := range goal.candidates(file) {
			trial := maps.Clone(s.files)
			trial[file.Path] = data
			isReached, err := goal.isReached(trial)
			if err != nil {
				invalid = append(invalid, err)
				continue
			}
			if !isReached {
				continue
			}

			if err := goal.checkSideEffects(file.Path, trial); err != nil {
				refused = append(refused, err)
				continue
			}
			s.files[file.Path] = data
			return nil
		}
	}

	// An edit that had the intended effect says more than one that broke the manifests.
	return slices.Concat(refused, invalid, []error{errNoPlace})[0]
}

// checkSideEffects returns an error if the trial edit of the file at path also changes a cluster or a field that must stay as it is.
func (s editSession) checkSideEffects(edited layout.Unit, path string, trial map[string][]byte) error {
	name := s.localName(path)
	isOutsideUnit := edited.Path != "." && !strings.HasPrefix(path, edited.Path+"/")
	if s.Partial && edited.Template != nil && isOutsideUnit {
		return fmt.Errorf("it is set in %s, and outside a Git working copy it is unknown which other clusters use that file", name)
	}

	for _, unit := range s.Listing.Units {
		if !slices.ContainsFunc(sourceFiles(unit), func(f templates.File) bool { return f.Path == path }) {
			continue
		}

		before := s.parseUnit(unit, s.files)
		after := s.parseUnit(unit, trial)
		if problems := slices.Concat(before.Errors(), after.Errors()); len(problems) > 0 {
			return fmt.Errorf("it is set in %s, which %s uses, too, and there it cannot be checked: %s", name, unit.Path, problems[0])
		}
		if other := s.findUnwantedChange(before, after); other != "" {
			return fmt.Errorf(
				"it is set in %s, where it would also change %s; give each its own value, such as in the cluster's own values file",
				name, other)
		}
	}
	return nil
}

// findUnwantedChange names the first cluster or instance group that differs between before and after although it should not. It
// returns "" if there is none. Other fields of an upgraded cluster may change, because a template may use the version in them.
func (s editSession) findUnwantedChange(before, after manifests.Unit) string {
	oldValues := fieldValues(before)
	newValues := fieldValues(after)
	fields := slices.Concat(slices.Collect(maps.Keys(oldValues)), slices.Collect(maps.Keys(newValues)))
	slices.SortFunc(fields, func(a, b Field) int { return strings.Compare(a.String(), b.String()) })

	for _, cluster := range before.Clusters {
		upgraded := false
		for _, field := range fields {
			if field.Cluster != cluster.Name || oldValues[field] == newValues[field] {
				continue
			}

			switch {
			case s.wanted[field] == newValues[field] && newValues[field] != "":
				upgraded = true
			case field.InstanceGroup == "":
				return cluster.Name
			default:
				return "instance group " + field.InstanceGroup + " of " + cluster.Name
			}
		}

		unchanged := slices.ContainsFunc(after.Clusters, func(other desired.Cluster) bool { return other.Digest == cluster.Digest })
		if !upgraded && !unchanged {
			return cluster.Name
		}
	}
	return ""
}

// parseUnit parses a unit, the folder or file of a cluster's manifests, with the given files in place of its own.
func (s editSession) parseUnit(unit layout.Unit, files map[string][]byte) manifests.Unit {
	listing := layout.Listing{
		Units:     []layout.Unit{withFiles(unit, files)},
		LocalName: s.Listing.LocalName,
	}
	return s.Reader.Read(listing, s.Store)[unit.Path]
}

// fieldValues returns the Kubernetes version of each cluster of a unit, the image of each instance group, and their annotations.
func fieldValues(unit manifests.Unit) map[Field]string {
	fields := map[Field]string{}
	for _, cluster := range unit.Clusters {
		fields[Field{Cluster: cluster.Name}] = cluster.KubernetesVersion
		for _, written := range cluster.WrittenImages() {
			fields[Field{Cluster: cluster.Name, InstanceGroup: written.InstanceGroup}] = written.Image
		}
		for group, annotations := range cluster.Annotations() {
			for name, value := range annotations {
				fields[Field{Cluster: cluster.Name, InstanceGroup: group, Annotation: name}] = value
			}
		}
	}
	return fields
}

// sourceFiles lists the files that a unit is made from. The files that are most likely to set a value come first.
func sourceFiles(unit layout.Unit) (files []templates.File) {
	for _, file := range unit.Files {
		files = append(files, templates.File{Path: file.Path, Data: file.Data})
	}
	if input := unit.Template; input != nil {
		values := slices.Clone(input.Values)
		slices.Reverse(values) // the last values file takes precedence
		return slices.Concat(values, files, input.Templates, input.Snippets)
	}
	return files
}

// withFiles returns a copy of the unit with some files replaced. Each replacement changes the unit's hash, because the reader
// caches units by their hash.
func withFiles(unit layout.Unit, files map[string][]byte) layout.Unit {
	replace := func(path string, data *[]byte) {
		if edited, found := files[path]; found {
			*data = edited
			hashed := fmt.Appendf(nil, "%s %s\n%s", unit.TreeHash, path, edited)
			unit.TreeHash = fmt.Sprintf("%x", sha256.Sum256(hashed))
		}
	}
	replaceAll := func(list []templates.File) []templates.File {
		list = slices.Clone(list)
		for i := range list {
			replace(list[i].Path, &list[i].Data)
		}
		return list
	}

	unit.Files = slices.Clone(unit.Files)
	for i := range unit.Files {
		replace(unit.Files[i].Path, &unit.Files[i].Data)
	}

	if unit.Template != nil {
		input := *unit.Template
		input.Templates = replaceAll(input.Templates)
		input.Values = replaceAll(input.Values)
		input.Snippets = replaceAll(input.Snippets)
		unit.Template = &input
	}
	return unit
}

// candidateEdits yields one copy of text for each occurrence of the old value, with that occurrence replaced. For an
// annotation, the copies in which its own line is edited or added come first.
func candidateEdits(text []byte, change Change) iter.Seq[[]byte] {
	from, to := searchTexts(change)

	return func(yield func([]byte) bool) {
		if change.Annotation != "" {
			for edited := range annotationEdits(text, change) {
				if !yield(edited) {
					return
				}
			}
		}
		if from == "" {
			return
		}

		for searched := 0; searched < len(text); {
			offset := bytes.Index(text[searched:], []byte(from))
			if offset < 0 {
				return
			}

			start := searched + offset
			end := start + len(from)
			if !yield(slices.Concat(text[:start], []byte(to), text[end:])) {
				return
			}
			searched = end
		}
	}
}

// searchTexts returns the text to search for, and its replacement. They leave out what a template may add: the "v" of a version,
// and all but the build date of an image if the rest of its name stays the same.
func searchTexts(change Change) (from, to string) {
	if change.isVersion() {
		return strings.TrimPrefix(change.From, "v"), strings.TrimPrefix(change.To, "v")
	}

	if !change.isImage() {
		return change.From, change.To
	}

	dateStart := strings.LastIndex(change.From, "-") + 1
	if strings.HasPrefix(change.To, change.From[:dateStart]) {
		return change.From[dateStart:], change.To[dateStart:]
	}
	return change.From, change.To
}
