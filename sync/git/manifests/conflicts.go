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

// document is a kops document anywhere in a repository. It is either in a unit, the set of files that are read together as a
// cluster's manifests, or in a skipped file, such as a hidden one.
type document struct {
	kopsspec.Identity
	file string
	unit string // path of the unit; empty if the file is skipped
	// skipReason says why a skipped file is not read, as a clause: "it is hidden".
	skipReason string
}

func (d document) isCluster() bool { return d.Kind == kopsspec.KindCluster && d.Name != "" }

// isClusterInUnit reports whether d is a Cluster document in a file that is read rather than skipped.
func (d document) isClusterInUnit() bool { return d.isCluster() && d.unit != "" }

// documentIndex finds the documents that are meant for a cluster but are outside its unit.
type documentIndex struct {
	localName func(path string) string
	byUnit    map[string][]document
	// byCluster groups the documents of units and of skipped files by the name of the cluster that they belong to.
	byCluster map[string][]document
	// orphans are the documents, other than Clusters, that name no cluster of the repository.
	orphans []document
	// owners maps a cluster to the path of the unit that the service already manages it from, if that unit still describes the
	// cluster.
	owners map[string]string
}

// newIndex indexes the kops documents of all units and skipped files. expanded has the output of each unit's templates, and
// name translates paths for messages.
func (m *Reader) newIndex(listing gitrepo.Listing, expanded []expansion, name func(string) string) documentIndex {
	x := documentIndex{
		localName: name,
		byUnit:    map[string][]document{},
		byCluster: map[string][]document{},
		owners:    map[string]string{},
	}
	var all []document
	for i, u := range listing.Units {
		x.byUnit[u.Path] = m.templateDocuments(u, expanded[i])
		for _, f := range u.Files {
			for _, id := range m.identifyCached(u.TreeHash+" file "+f.Path, f.Data) {
				x.byUnit[u.Path] = append(x.byUnit[u.Path], document{Identity: id, file: f.Path, unit: u.Path})
			}
		}
		all = append(all, x.byUnit[u.Path]...)
	}
	for _, f := range listing.Skipped {
		for _, id := range m.identifySkipped(f.Data) {
			if !strings.ContainsAny(id.Name+id.Cluster, "{$") { // else it is a template
				all = append(all, document{Identity: id, file: f.Path, skipReason: f.Reason})
			}
		}
	}
	described := map[string]bool{}
	for _, d := range all {
		x.byCluster[d.Cluster] = append(x.byCluster[d.Cluster], d)
		described[d.Cluster] = described[d.Cluster] || d.isCluster()
		if d.isClusterInUnit() && m.Owner != nil && m.Owner(d.Name) == d.unit {
			x.owners[d.Name] = d.unit
		}
	}
	x.orphans = slices.DeleteFunc(all, func(d document) bool { return described[d.Cluster] || d.Kind == kopsspec.KindCluster })
	x.orphans = x.orphans[:min(len(x.orphans), maxOrphans)]
	return x
}

// maxOrphans bounds the documents that are compared with every cluster.
const maxOrphans = 1000

// identifyCached returns the kind, name and cluster of each document in data, cached under key. The key must change when the
// data does.
func (m *Reader) identifyCached(key string, data []byte) []kopsspec.Identity {
	return m.identities.getOrCompute(key, func() []kopsspec.Identity { return identifyDocuments(data) })
}

// identifySkipped returns the identities of the documents in a skipped file, or none if it has the comment "# quorate:
// ignore".
func (m *Reader) identifySkipped(data []byte) []kopsspec.Identity {
	return m.identities.getOrCompute(fmt.Sprintf("skipped %x", sha256.Sum256(data)), func() []kopsspec.Identity {
		if gitrepo.IgnoreMarker.Match(data) {
			return nil
		}
		return identifyDocuments(data)
	})
}

// identifyDocuments returns the kind, name and cluster of each kops document in data. It returns nil if the parser panics.
func identifyDocuments(data []byte) []kopsspec.Identity {
	var bug error // dropped: building the unit uses the same parser and reports the panic
	defer condition.Recover(&bug)
	return kopsspec.Identify(data)
}

// clusterName matches valid cluster names. It keeps hostile text out of the names that are reported for a unit.
var clusterName = regexp.MustCompile(`^[a-z0-9][-a-z0-9.]{0,252}$`)

// clusterNames returns the valid cluster names that a unit's documents mention, sorted.
func (x documentIndex) clusterNames(unit string) []string {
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

// findConflicts returns an error for each document outside the unit that is meant for one of its clusters. duplicates has, by
// cluster, the errors for clusters that another unit describes too.
func (x documentIndex) findConflicts(unit string) (problems []desired.Problem, duplicates map[string]desired.Problem) {
	duplicates = map[string]desired.Problem{}
	for _, c := range x.byUnit[unit] {
		if !c.isCluster() {
			continue
		}
		if p, ok := x.findDuplicate(c); ok && x.owners[c.Name] != unit {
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

func (x documentIndex) isOwnedElsewhere(cluster, unit string) bool {
	return x.owners[cluster] != "" && x.owners[cluster] != unit
}

// findDuplicate returns an error and true if several units describe the cluster c, because it is unclear which one is meant.
func (x documentIndex) findDuplicate(c document) (desired.Problem, bool) {
	var units []string
	for _, d := range x.byCluster[c.Name] {
		if d.isClusterInUnit() && len(units) < maxConflicts && !slices.Contains(units, x.localName(d.unit)) {
			units = append(units, x.localName(d.unit))
		}
	}
	slices.Sort(units)
	return desired.Problem{
		File:     x.localName(c.file),
		Line:     c.Line,
		Column:   1,
		Severity: desired.Error,
		Message:  fmt.Sprintf("cluster %s is described in %s; keep one", c.Name, strings.Join(units, " and ")),
	}, len(units) > 1
}

// isStray reports whether d is meant for cluster c and is not read with it.
func (x documentIndex) isStray(d, c document) bool {
	if d.unit == c.unit || d.Kind == kopsspec.KindCluster {
		return false
	}
	if d.unit != "" && d.Cluster == c.Name {
		// A document beside a second Cluster of the name is part of that copy, which is refused.
		return !slices.ContainsFunc(x.byUnit[d.unit], func(other document) bool { return other.isCluster() && other.Name == c.Name })
	}
	// For other documents the evidence is weaker, so they count only if the cluster's own unit lacks them.
	return mayBelongTo(d, c) && !x.isCopy(d, c) && !x.hasOwnVersion(c, d)
}

// mayBelongTo reports whether d names cluster c, perhaps with a typo, or names no cluster and is below c's folder.
func mayBelongTo(d, c document) bool {
	switch d.Cluster {
	case c.Name:
		return true
	case "":
		return d.Name != "" && isBelow(d.file, path.Dir(c.file))
	}
	return kopsspec.IsTypo(d.Cluster, c.Name)
}

// hasOwnVersion reports whether the unit of cluster c has a document for c with the kind and name of d.
func (x documentIndex) hasOwnVersion(c, d document) bool {
	return slices.ContainsFunc(x.byUnit[c.unit], func(own document) bool {
		return own.Cluster == c.Name && own.Kind == d.Kind && own.Name == d.Name
	})
}

// isCopy reports whether d is part of a skipped copy of the whole cluster c, such as a backup. That is so if d shares a file
// with a skipped Cluster document of that name, or shares a folder with it that does not contain c.
func (x documentIndex) isCopy(d, c document) bool {
	return slices.ContainsFunc(x.byCluster[c.Name], func(other document) bool {
		dir := path.Dir(other.file)
		isSkippedCluster := other.isCluster() && other.unit == ""
		inCopyFolder := isBelow(d.file, dir) && !isBelow(c.file, dir)
		return isSkippedCluster && (other.file == d.file || inCopyFolder)
	})
}

func isBelow(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }

// strayProblem returns the error for a document d that is meant for cluster c but is not read with it.
func (x documentIndex) strayProblem(d, c document) desired.Problem {
	what := fmt.Sprintf("%.60s %.60s of cluster %s", cmp.Or(d.Kind, "document"), d.Name, c.Name)
	if d.Name == "" {
		what = "a document of cluster " + c.Name
	}
	message := fmt.Sprintf("%s is not with its cluster; move it into %s, or delete it", what, x.localName(c.unit))
	if d.unit == "" {
		message = fmt.Sprintf("%s is not read, because %s; keep it in a .yaml file in %s and have that folder read, or delete it, or add the line \"# quorate: ignore\"",
			what, d.skipReason, x.localName(path.Dir(c.file)))
	}
	return desired.Problem{File: x.localName(d.file), Line: d.Line, Column: 1, Severity: desired.Error, Message: message}
}
