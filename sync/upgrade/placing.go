package upgrade

import (
	"bytes"
	"errors"
	"iter"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
)

// readUnit returns the documents in the unit's own files, with the given files in their place.
func readUnit(unit layout.Unit, files map[string][]byte) ([]document, error) {
	unit.Template = nil
	return readDocuments(sourceFiles(withFiles(unit, files))...)
}

// changeDocument gives a document of the cluster other fields. If they are nil, it turns the document into comments, which loses
// neither its annotations nor its file.
func (s editSession) changeDocument(unit layout.Unit, cluster, title string, want map[string]any) error {
	before, err := readUnit(unit, s.files)
	if err != nil {
		return err
	}
	index, err := indexByTitle(selectCluster(before, cluster))
	if err != nil {
		return err
	}
	old := index[title]

	return s.keepDocument(unit, old, want, func(text []byte) [][]byte {
		edited, ok := commentOut(text[old.at.start:old.at.end]), true
		if want != nil {
			edited, ok = reshape(text[old.at.start:old.at.end], want)
		}
		if !ok {
			return nil
		}
		return [][]byte{source{text: text}.replace(old.at, string(edited))}
	})
}

func commentOut(text []byte) (commented []byte) {
	heading := "# Deleted with kops:" + lineBreakOf(text)
	for line := range bytes.Lines(text) {
		if len(bytes.TrimSpace(line)) > 0 && !documentStart.Match(line) && line[0] != '#' {
			commented = append(commented, heading+"# "...)
			heading = ""
		}
		commented = append(commented, line...)
	}
	return commented
}

// addDocument writes a document of the state store where the cluster has the others of its kind. It returns the unit, which may
// have a new file.
func (s editSession) addDocument(unit layout.Unit, in Import, added document) (layout.Unit, error) {
	before, err := readUnit(unit, s.files)
	if err != nil {
		return unit, err
	}
	own := selectCluster(before, in.Cluster)

	// A subfolder may be another team's.
	host := own[slices.IndexFunc(own, func(d document) bool { return d.kind() == kopsspec.KindCluster })].path
	folder := path.Dir(host)
	for _, d := range own {
		if d.kind() == added.kind() && path.Dir(d.path) == folder {
			host = d.path
		}
	}
	hostIndex := slices.IndexFunc(unit.Files, func(file layout.File) bool { return file.Path == host })
	lineBreak := lineBreakOf(unit.Files[hostIndex].Data)

	// Where each document has a file, so does this one, unless its name is taken or the folder has other clusters.
	ownFile := path.Join(folder, path.Base(strings.TrimPrefix(added.path, storedPrefix)))
	_, isTaken := s.files[ownFile]
	inHost := slices.DeleteFunc(slices.Clone(before), func(d document) bool { return d.path != host })
	if len(inHost) == 1 && len(own) == len(before) && unit.Path != host && !isTaken && !in.Exists(s.localName(ownFile)) {
		host = ownFile
		unit.Files = append(slices.Clip(unit.Files), layout.File{Path: ownFile})
	}

	fields := cloneFields(added.fields)
	metadata := cloneFields(fields["metadata"])
	delete(metadata, "creationTimestamp")
	delete(metadata, "generation")
	fields["metadata"] = metadata
	formatted := strings.ReplaceAll(formatYAML(fields)+"\n", "\n", lineBreak)

	return unit, s.keepDocument(unit, document{path: host}, fields, func(text []byte) [][]byte {
		if len(text) == 0 {
			return [][]byte{[]byte(formatted)}
		}

		// The marker takes a line break away from a script that ends the file, which then needs the second candidate.
		rest := []byte(lineBreak + "---" + lineBreak + formatted)
		return [][]byte{slices.Concat(trimLineBreak(text), rest), slices.Concat(text, rest)}
	})
}

// keepDocument keeps the first of the candidates for old's file in which want replaces old, and every other document says the same as
// before. The fields of old are nil for a new document, and want is nil for one that goes.
func (s editSession) keepDocument(unit layout.Unit, old document, want map[string]any, candidates func(text []byte) [][]byte) error {
	listOthers := func(documents []document, fields map[string]any) (others []map[string]any, found bool) {
		for _, d := range documents {
			if !found && d.path == old.path && reflect.DeepEqual(d.fields, fields) {
				found = true
				continue
			}
			others = append(others, d.fields)
		}
		return others, found
	}

	before, err := readUnit(unit, s.files)
	if err != nil {
		return err
	}
	othersBefore, _ := listOthers(before, old.fields)

	return s.keepFirstEdit(unit, goal{
		candidates: func(file templates.File) iter.Seq[[]byte] {
			if file.Path != old.path {
				return slices.Values([][]byte(nil))
			}
			return slices.Values(candidates(file.Data))
		},
		isReached: func(trial map[string][]byte) (bool, error) {
			after, err := readUnit(unit, trial)
			_, found := listOthers(after, want)
			return found || want == nil, err
		},
		checkSideEffects: func(_ string, trial map[string][]byte) error {
			after, _ := readUnit(unit, trial) // isReached has read it
			if othersAfter, _ := listOthers(after, want); !reflect.DeepEqual(othersBefore, othersAfter) {
				return errors.New("it would change another document")
			}
			return nil
		},
	})
}
