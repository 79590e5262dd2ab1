package layout

import (
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/filetree"
)

// A class says whether a file or folder is of interest to a [walk].
type class uint8

const (
	// classForeign is a file of another tool, or a folder that has only such files.
	classForeign class = iota
	// classMention is a file of another tool that mentions kops, for example in a node selector, or one with misplaced rules.
	classMention
	// classRelevant may be, contain or affect a manifest. That includes whatever cannot be read.
	classRelevant
	// classCluster is a file that makes its folder a cluster's folder.
	classCluster
)

func (c class) isForeign() bool { return c == classForeign || c == classMention }

// maxClassifyDepth bounds the recursion into folders.
const maxClassifyDepth = 1000

// A classifier tells the files of other tools from those that Quorate reads. It needs no limit on files or bytes: it keeps no
// content, and opens each Git object once, however many paths lead to it.
type classifier struct {
	source    source
	fileBytes int64
	known     map[version]class
}

// hasCluster reports whether the entries are those of a cluster's folder.
func (c classifier) hasCluster(entries []entry) (bool, error) {
	for _, e := range entries {
		if e.mode == filetree.Dir {
			continue
		}
		result, err := c.classify(e, 0)
		if err != nil {
			return false, err
		}
		if result == classCluster {
			return true, nil
		}
	}
	return false, nil
}

// classify returns the class of an entry. It fails only with ErrCorrupt.
func (c classifier) classify(e entry, depth int) (class, error) {
	if result, decided := classifyByName(e); decided {
		return result, nil
	}
	key := e.version()
	if result, found := c.known[key]; found {
		return result, nil
	}

	result, err := c.classifyContent(e, depth)
	if err != nil {
		return classRelevant, err
	}
	if !e.hash.IsZero() {
		c.known[key] = result
	}
	return result, nil
}

// isKnownForeign reports whether a file has been classified, and does not mention kops.
func (c classifier) isKnownForeign(file entry) bool {
	result, found := c.known[file.version()]
	return found && result == classForeign
}

// classifyByName returns the class of an entry if its name and mode decide it.
func classifyByName(e entry) (result class, decided bool) {
	switch {
	case !filetree.IsSafeName(e.name):
		return classRelevant, true
	case e.isHidden():
		return classForeign, true
	case e.mode == filetree.Dir:
		return classRelevant, false
	case e.name == templates.ConfigFile:
		return classCluster, true
	case !e.isRegular() || e.name == rulesFile || isGenerator(e.name):
		return classRelevant, true
	}
	return classForeign, !IsYAML(e.name)
}

func (c classifier) classifyContent(e entry, depth int) (class, error) {
	if e.mode == filetree.Dir {
		return c.classifyFolder(e, depth)
	}

	data, err := c.source.read(e, c.fileBytes)
	if err != nil {
		return classRelevant, ignoreUnlessCorrupt(err)
	}

	return classifyText(kopsspec.Text(data)), nil
}

func classifyText(text []byte) class {
	kinds := kopsspec.ScanKinds(text)
	switch {
	case kinds.Cluster:
		return classCluster
	case kinds.Kops || hasTemplateDocument(text):
		return classRelevant
	case kopsspec.MayHaveGroup(text): // it must be reported even if the search has stopped at its limit
		return classRelevant
	case isEmptyManifest(text):
		return classRelevant
	case kopsspec.MentionsKops(text) || kopsspec.FindRules(text) > 0:
		return classMention
	}
	return classForeign
}

func (c classifier) classifyFolder(dir entry, depth int) (class, error) {
	if depth > maxClassifyDepth {
		return classRelevant, nil
	}
	dir.path = "" // paths are not needed here, and hostile ones are long
	entries, err := c.source.list(dir)
	if err != nil {
		return classRelevant, ignoreUnlessCorrupt(err)
	}

	// The entries of all parents are in memory, so a wide folder counts as several levels.
	const entriesPerLevel = 1000
	depth += 1 + len(entries)/entriesPerLevel
	for _, e := range entries {
		result, err := c.classify(e, depth)
		if err != nil {
			return classRelevant, err
		}
		if !result.isForeign() {
			return classRelevant, nil
		}
	}
	return classForeign, nil
}
