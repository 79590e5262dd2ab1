package manifests

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/sync/git/gitrepo"
)

// document is a kops document anywhere in a repository.
type document struct {
	kopsspec.Identity
	file string
	unit string // empty if the file is skipped
	// skipped is [gitrepo.SkippedFile.Reason].
	skipped string
}

func (d document) isCluster() bool { return d.Kind == kopsspec.KindCluster && d.Name != "" }

// index finds the documents that are meant for a cluster and are not in its unit.
type index struct {
	name   func(path string) string
	byUnit map[string][]document
	// byCluster has the documents of units and of skipped files by [kopsspec.Identity.Cluster].
	byCluster map[string][]document
	// orphans are the documents, other than Clusters, that name no cluster of the repository.
	orphans []document
	// owners has the unit of each cluster that [Reader.Owner] knows, if that unit still describes it.
	owners map[string]string
}

func (m *Reader) newIndex(listing gitrepo.Listing, expanded []expansion, name func(string) string) index {
	x := index{name: name, byUnit: map[string][]document{}, byCluster: map[string][]document{}, owners: map[string]string{}}
	var all []document
	for i, u := range listing.Units {
		x.byUnit[u.Path] = m.templateDocuments(u, expanded[i])
		for _, f := range u.Files {
			for _, id := range m.identifyOnce(u.TreeHash+" file "+f.Path, f.Data) {
				x.byUnit[u.Path] = append(x.byUnit[u.Path], document{Identity: id, file: f.Path, unit: u.Path})
			}
		}
		all = append(all, x.byUnit[u.Path]...)
	}
	for _, f := range listing.Skipped {
		for _, id := range m.identifySkipped(f.Data) {
			if !strings.ContainsAny(id.Name+id.Cluster, "{$") { // else it is a template
				all = append(all, document{Identity: id, file: f.Path, skipped: f.Reason})
			}
		}
	}
	described := map[string]bool{}
	for _, d := range all {
		x.byCluster[d.Cluster] = append(x.byCluster[d.Cluster], d)
		described[d.Cluster] = described[d.Cluster] || d.isCluster()
		if d.isCluster() && d.unit != "" && m.Owner != nil && m.Owner(d.Name) == d.unit {
			x.owners[d.Name] = d.unit
		}
	}
	x.orphans = slices.DeleteFunc(all, func(d document) bool { return described[d.Cluster] || d.Kind == kopsspec.KindCluster })
	x.orphans = x.orphans[:min(len(x.orphans), maxOrphans)]
	return x
}

// maxOrphans bounds the documents that are compared with every cluster.
const maxOrphans = 1000

// identifyOnce takes a key that changes with the data.
func (m *Reader) identifyOnce(key string, data []byte) []kopsspec.Identity {
	return m.identities.get(key, func() []kopsspec.Identity { return identify(data) })
}

func (m *Reader) identifySkipped(data []byte) []kopsspec.Identity {
	return m.identities.get(fmt.Sprintf("skipped %x", sha256.Sum256(data)), func() []kopsspec.Identity {
		if gitrepo.IgnoreMarker.Match(data) {
			return nil
		}
		return identify(data)
	})
}

func identify(data []byte) []kopsspec.Identity {
	var bug error // the same parser builds the unit, which reports the bug
	defer condition.Recover(&bug)
	return kopsspec.Identify(data)
}

// clusterName keeps hostile text out of [Unit.Names].
var clusterName = regexp.MustCompile(`^[a-z0-9][-a-z0-9.]{0,252}$`)

func (x index) namesOf(unit string) []string {
	var names []string
	for _, d := range x.byUnit[unit] {
		if clusterName.MatchString(d.Cluster) {
			names = append(names, d.Cluster)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// maxConflicts bounds the report for one unit.
const maxConflicts = 20

// conflictsOf returns an error for each document elsewhere that is meant for a cluster of the unit, and [Unit.Duplicates].
func (x index) conflictsOf(unit string) (problems []desired.Problem, duplicates map[string]desired.Problem) {
	duplicates = map[string]desired.Problem{}
	for _, c := range x.byUnit[unit] {
		if !c.isCluster() {
			continue
		}
		if p, ok := x.duplicateOf(c); ok && x.owners[c.Name] != unit {
			problems = append(problems, p)
			duplicates[c.Name] = p
			continue
		}
		for _, d := range slices.Concat(x.byCluster[c.Name], x.orphans) {
			if len(problems) < maxConflicts && x.isStray(d, c) {
				problems = append(problems, x.strayProblem(d, c))
			}
		}
	}
	return problems, duplicates
}

func (x index) isOwnedElsewhere(cluster, unit string) bool {
	return x.owners[cluster] != "" && x.owners[cluster] != unit
}

// duplicateOf refuses a cluster that several units describe: it is unclear which of them is meant.
func (x index) duplicateOf(c document) (desired.Problem, bool) {
	var units []string
	for _, d := range x.byCluster[c.Name] {
		if d.isCluster() && d.unit != "" && len(units) < maxConflicts && !slices.Contains(units, x.name(d.unit)) {
			units = append(units, x.name(d.unit))
		}
	}
	slices.Sort(units)
	return desired.Problem{
		File: x.name(c.file), Line: c.Line, Column: 1, Severity: desired.Error,
		Message: fmt.Sprintf("cluster %s is described in %s; keep one", c.Name, strings.Join(units, " and ")),
	}, len(units) > 1
}

// isStray reports whether d is meant for cluster c and is not read with it.
func (x index) isStray(d, c document) bool {
	if d.unit == c.unit || d.Kind == kopsspec.KindCluster {
		return false
	}
	if d.unit != "" && d.Cluster == c.Name {
		// A document beside a second Cluster of the name is part of that copy, which is refused.
		return !slices.ContainsFunc(x.byUnit[d.unit], func(other document) bool { return other.isCluster() && other.Name == c.Name })
	}
	// For all others the evidence is weaker, so they only count where the cluster would lose something.
	meant := d.Cluster == c.Name || d.Cluster != "" && kopsspec.IsTypo(d.Cluster, c.Name) ||
		d.Cluster == "" && d.Name != "" && isBelow(d.file, path.Dir(c.file))
	return meant && !x.isCopy(d, c) && !slices.ContainsFunc(x.byUnit[c.unit], func(own document) bool {
		return own.Cluster == c.Name && own.Kind == d.Kind && own.Name == d.Name
	})
}

// isCopy reports whether d is part of a skipped copy of the whole cluster, such as a backup: in the same file as
// another Cluster document of that name, or in a folder of the copy's own.
func (x index) isCopy(d, c document) bool {
	return slices.ContainsFunc(x.byCluster[c.Name], func(other document) bool {
		dir := path.Dir(other.file)
		return other.isCluster() && other.unit == "" && (other.file == d.file || isBelow(d.file, dir) && !isBelow(c.file, dir))
	})
}

func isBelow(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }

func (x index) strayProblem(d, c document) desired.Problem {
	what := fmt.Sprintf("%.60s %.60s of cluster %s", cmp.Or(d.Kind, "document"), d.Name, c.Name)
	if d.Name == "" {
		what = "a document of cluster " + c.Name
	}
	message := fmt.Sprintf("%s is not with its cluster; move it into %s, or delete it", what, x.name(c.unit))
	if d.unit == "" {
		message = fmt.Sprintf("%s is not read, because %s; keep it in a .yaml file in %s and have that folder read, or delete it, or add the line \"# quorate: ignore\"",
			what, d.skipped, x.name(path.Dir(c.file)))
	}
	return desired.Problem{File: x.name(d.file), Line: d.Line, Column: 1, Severity: desired.Error, Message: message}
}
