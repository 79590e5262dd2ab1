package manifests

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
)

// maxConflicts bounds the report for one unit.
const maxConflicts = 20

// findConflicts returns an error for each document outside the unit that is meant for one of its clusters. duplicates has, by
// cluster, the errors for clusters that another unit describes too.
func (x documentIndex) findConflicts(unit string) (problems []desired.Problem, duplicates map[string]desired.Problem) {
	duplicates = map[string]desired.Problem{}
	for _, cluster := range x.byUnit[unit] {
		if !cluster.isCluster() {
			continue
		}

		if problem, ok := x.findDuplicate(cluster); ok && x.owners[cluster.Name] != unit {
			problems = append(problems, problem)
			duplicates[cluster.Name] = problem
			continue
		}

		for _, doc := range slices.Concat(x.byCluster[cluster.Name], x.orphans) {
			if len(problems) < maxConflicts && x.isStray(doc, cluster) {
				problems = append(problems, x.strayProblem(doc, cluster))
			}
		}
	}
	return problems, duplicates
}

func (x documentIndex) isOwnedElsewhere(cluster, unit string) bool {
	return x.owners[cluster] != "" && x.owners[cluster] != unit
}

// findDuplicate returns an error and true if several units describe the cluster, because it is unclear which one is meant.
func (x documentIndex) findDuplicate(cluster document) (desired.Problem, bool) {
	var units []string
	for _, doc := range x.byCluster[cluster.Name] {
		if !doc.isClusterInUnit() || len(units) == maxConflicts {
			continue
		}
		if unit := x.localName(doc.unit); !slices.Contains(units, unit) {
			units = append(units, unit)
		}
	}
	if len(units) < 2 {
		return desired.Problem{}, false
	}

	slices.Sort(units)
	message := fmt.Sprintf("cluster %s is described in %s; keep one", cluster.Name, strings.Join(units, " and "))
	return errorAt(x.localName(cluster.file), cluster.Line, message), true
}

// isStray reports whether doc is meant for the cluster and is not read with it.
func (x documentIndex) isStray(doc, cluster document) bool {
	if doc.unit == cluster.unit || doc.Kind == kopsspec.KindCluster {
		return false
	}
	if !doc.isSkipped() && doc.Cluster == cluster.Name {
		// A document beside a second Cluster of the name is part of that copy, which is refused.
		return !slices.ContainsFunc(x.byUnit[doc.unit], func(other document) bool {
			return other.isCluster() && other.Name == cluster.Name
		})
	}

	// For other documents the evidence is weaker, so they count only if the cluster's own unit lacks them.
	return mayBelongTo(doc, cluster) && !x.isCopy(doc, cluster) && !x.hasOwnVersion(doc, cluster)
}

// mayBelongTo reports whether doc names the cluster, perhaps with a typo, or names no cluster and is below the cluster's folder.
func mayBelongTo(doc, cluster document) bool {
	switch doc.Cluster {
	case cluster.Name:
		return true
	case "":
		return doc.Name != "" && isBelow(doc.file, path.Dir(cluster.file))
	}
	return kopsspec.IsTypo(doc.Cluster, cluster.Name)
}

// hasOwnVersion reports whether the cluster's unit has a document for it with the kind and name of doc.
func (x documentIndex) hasOwnVersion(doc, cluster document) bool {
	return slices.ContainsFunc(x.byUnit[cluster.unit], func(own document) bool {
		return own.Cluster == cluster.Name && own.Kind == doc.Kind && own.Name == doc.Name
	})
}

// isCopy reports whether doc is part of a skipped copy of the whole cluster, such as a backup. That is so if doc shares a file
// with a skipped Cluster document of that name, or shares a folder with it that does not contain the cluster's own file.
func (x documentIndex) isCopy(doc, cluster document) bool {
	return slices.ContainsFunc(x.byCluster[cluster.Name], func(other document) bool {
		dir := path.Dir(other.file)
		isSkippedCluster := other.isCluster() && other.isSkipped()
		inCopyFolder := isBelow(doc.file, dir) && !isBelow(cluster.file, dir)
		return isSkippedCluster && (other.file == doc.file || inCopyFolder)
	})
}

func isBelow(file, dir string) bool { return dir == "." || strings.HasPrefix(file, dir+"/") }

// strayProblem returns the error for a document that is meant for the cluster but is not read with it.
func (x documentIndex) strayProblem(doc, cluster document) desired.Problem {
	// The kind and the name are not validated, so each is cut to 60 characters.
	what := fmt.Sprintf("%.60s %.60s of cluster %s", cmp.Or(doc.Kind, "document"), doc.Name, cluster.Name)
	if doc.Name == "" {
		what = "a document of cluster " + cluster.Name
	}

	message := fmt.Sprintf("%s is not with its cluster; move it into %s, or delete it", what, x.localName(cluster.unit))
	if doc.isSkipped() {
		const remedy = `keep it in a .yaml file in %s and have that folder read, or delete it, or add the line "# quorate: ignore"`
		message = fmt.Sprintf("%s is not read, because %s; "+remedy, what, doc.skipReason, x.localName(path.Dir(cluster.file)))
	}
	return errorAt(x.localName(doc.file), doc.Line, message)
}

// errorAt returns an error about a whole line of a file.
func errorAt(file string, line int, message string) desired.Problem {
	return desired.Problem{File: file, Line: line, Column: 1, Severity: desired.Error, Message: message}
}
