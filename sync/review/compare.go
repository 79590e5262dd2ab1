package review

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
)

// A change is what a pull request does to one cluster.
type change struct {
	name string
	// path is the folder or file that holds the cluster's manifests.
	path string
	// want is the cluster in the merge result. For a removed cluster, it is the cluster on the base branch.
	want desired.Cluster
	// removed is true if the merge result has no manifest of the cluster.
	removed bool
	// addedConfirmations are the IDs that the pull request adds to quorate.dev/confirm.
	addedConfirmations []string

	// trustedStore is true if the base branch also names the cluster's state store, so that it is safe to read.
	trustedStore bool
	// described is true if the base branch has the cluster, or its quorate.yaml lists it under adopt, as an existing cluster that
	// a pull request may add.
	described bool

	// filesHash is the hash of the cluster's files in the merge result. For a removed cluster it is the old hash with a
	// prefix, so that no plan of the old files is reused for the removal.
	filesHash string
	// base is the cluster as it was last authorized, or nil if it has never had valid manifests. baseHash is the hash of its files.
	base     *desired.Cluster
	baseHash string
	// isRepair is set if the base branch has no valid manifests of the cluster, and isHeld if those are not authorized.
	isRepair, isHeld bool
	// newImages are the clusters of the same pull request whose images it changes.
	newImages []desired.Cluster
}

// pullImpact is everything that merging a pull request would change.
type pullImpact struct {
	baseRulebook
	// alreadyMerged is true if the base branch already contains the pull request. A Git host can still list it as open just after
	// the merge. Its comment must then keep showing what the reviewers approved.
	alreadyMerged bool

	// filesDigest and difference are the results of [digestChangedFiles] and [digestDifference]. They are empty if the merge fails.
	filesDigest, difference string

	// edits has the [authorization.Digest] of what it does to each cluster and to the rules, since they were last authorized.
	edits map[string]string

	changes  []change // sorted by cluster name
	problems []desired.Problem
	// conflicts are the files that cannot be merged.
	conflicts []string
	// invalidClusters names the clusters of the base branch whose manifests the pull request makes invalid, sorted.
	invalidClusters []string

	// rulesChanged is true if the pull request changes quorate.yaml.
	rulesChanged bool
	// mergedRules are the rules after the merge. They decide when its changes start.
	mergedRules rules.Rules
	// ruleChanges describes how the change to quorate.yaml affects the clusters.
	ruleChanges []rules.Change

	// baseClusters holds the clusters of the base branch, by name.
	baseClusters map[string]desired.Cluster
	// baseManifests maps each cluster of the base branch to the file that selects its rules, even if its manifests are invalid.
	baseManifests map[string]string

	// notExpanded counts the changed clusters whose templates kops has not expanded.
	notExpanded int
	// retry is true if kops could not be run for some cluster.
	retry bool
}

func (impact pullImpact) isEmpty() bool {
	return len(impact.changes) == 0 && len(impact.problems) == 0 && !impact.rulesChanged
}

// countClusters returns how many clusters the pull request changes, including those whose templates are not expanded yet.
func (impact pullImpact) countClusters() int {
	return max(len(impact.changes), impact.notExpanded)
}

// errorProblems returns the problems of severity Error, which prevent planning.
func (impact pullImpact) errorProblems() []desired.Problem {
	return slices.DeleteFunc(slices.Clone(impact.problems), func(p desired.Problem) bool { return p.Severity != desired.Error })
}

// compareUnits finds the clusters that differ between the base branch and the merge result. Both maps are keyed by the path of a
// unit, the folder or file that holds a cluster's manifests.
func compareUnits(branch, merged map[string]manifests.Unit) pullImpact {
	impact := pullImpact{baseClusters: manifests.Clusters(branch), baseManifests: manifestPaths(branch)}
	impact.addEditedClusters(branch, merged)
	impact.addRemovedClusters(branch, merged)

	impact.sortAndDeduplicate()
	impact.addBases(branch)
	return impact
}

// addEditedClusters adds the clusters and the problems of each unit that the merge adds or edits.
func (impact *pullImpact) addEditedClusters(branch, merged map[string]manifests.Unit) {
	for _, path := range slices.Sorted(maps.Keys(merged)) {
		unit := merged[path]
		if unit.Hash == branch[path].Hash {
			continue
		}

		impact.addProblems(unit)
		if len(unit.Errors()) > 0 {
			for _, cluster := range branch[path].Clusters {
				impact.invalidClusters = append(impact.invalidClusters, cluster.Name)
			}
			continue
		}

		for _, cluster := range unit.Clusters {
			base := impact.baseClusters[cluster.Name]
			impact.changes = append(impact.changes, change{
				name:               cluster.Name,
				path:               path,
				want:               cluster,
				addedConfirmations: lists.Subtract(cluster.Policy.Confirm, base.Policy.Confirm),
				filesHash:          unit.Hash,
			})
		}
	}
}

// addRemovedClusters adds the clusters that no unit has any more. One that is missing from invalid files may still be meant to
// stay, so it does not count.
func (impact *pullImpact) addRemovedClusters(branch, merged map[string]manifests.Unit) {
	mergedPaths := manifests.Paths(merged)
	for _, path := range slices.Sorted(maps.Keys(branch)) {
		if merged[path].Hash == branch[path].Hash || len(merged[path].Errors()) > 0 {
			continue
		}

		for _, cluster := range branch[path].Clusters {
			if len(mergedPaths[cluster.Name]) == 0 {
				impact.changes = append(impact.changes, change{
					name:      cluster.Name,
					path:      path,
					want:      cluster,
					removed:   true,
					filesHash: "gone" + branch[path].Hash,
				})
			}
		}
	}
}

// refuseUnreadable turns a removal into a problem if the cluster's manifest is still there, for example as a symbolic link.
func (impact *pullImpact) refuseUnreadable(unreadable []layout.UnreadablePath) {
	for _, file := range unreadable {
		i := slices.IndexFunc(impact.changes, func(c change) bool { return c.removed && c.want.File == file.Path })
		if i < 0 {
			continue
		}

		impact.problems = append(impact.problems, desired.Problem{File: file.Path, Severity: desired.Error, Message: file.Reason})
		impact.invalidClusters = append(impact.invalidClusters, impact.changes[i].name)
		impact.changes = slices.Delete(impact.changes, i, i+1)
	}
	impact.sortAndDeduplicate()
}

// addProblems adds the problems of one folder or file of manifests, and notes whether kops has yet to be run on it.
func (impact *pullImpact) addProblems(unit manifests.Unit) {
	impact.problems = append(impact.problems, unit.Problems...)
	if unit.Retry {
		impact.retry = true
	}
	if unit.NotExpanded {
		impact.notExpanded++
	}
}

// addBases gives each change what the base branch has of its cluster. Invalid files in its place may describe it too.
func (impact *pullImpact) addBases(branch map[string]manifests.Unit) {
	for _, path := range slices.Sorted(maps.Keys(branch)) {
		unit := branch[path]
		for i, c := range impact.changes {
			isInvalidInItsPlace := path == c.path && len(unit.Errors()) > 0
			if slices.Contains(unit.Names, c.name) || isInvalidInItsPlace {
				impact.changes[i].baseHash += unit.Hash
			}
		}
	}

	for i, c := range impact.changes {
		if base, found := impact.baseClusters[c.name]; found {
			impact.changes[i].base = &base
		}
	}
}

// addBaseline compares the clusters that the pull request touches with their last authorized manifests, so that its approval is one
// of all that its merge releases. If it touches nothing, it releases up to limit held clusters. One for dev leaves prod alone.
func (impact *pullImpact) addBaseline(baseline authorization.Baseline, merged map[string]manifests.Unit, limit int) {
	if impact.isEmpty() {
		for _, name := range slices.Sorted(maps.Keys(baseline)) {
			wanted, isValid := authorization.FindCluster(merged, name)
			if isValid && baseline[name].IsHeld && len(impact.changes) < limit {
				path := manifests.Paths(merged)[name][0]
				impact.changes = append(impact.changes, change{name: name, path: path, want: wanted.Cluster, filesHash: merged[path].Hash})
			}
		}
	}

	for name, base := range baseline {
		if base.IsHeld {
			delete(impact.baseClusters, name)
		}
		if base.IsHeld && base.Cluster.Name != "" {
			impact.baseClusters[name] = base.Cluster
		}
	}

	for i := range impact.changes {
		c := &impact.changes[i]
		base, isBehind := baseline[c.name]
		if !isBehind || c.removed {
			continue
		}

		c.base, c.baseHash = nil, base.Cluster.Digest
		c.isRepair, c.isHeld = !base.IsHeld, base.IsHeld
		c.addedConfirmations = lists.Subtract(c.want.Policy.Confirm, base.Cluster.Policy.Confirm)
		delete(impact.baseManifests, c.name)
		if base.Cluster.Name != "" {
			c.base = &base.Cluster
			impact.baseManifests[c.name] = base.Cluster.File
		}
	}
}

// listEdits returns [pullImpact.edits] for the clusters.
func (impact pullImpact) listEdits() map[string]string {
	edits := map[string]string{}
	for _, c := range impact.changes {
		var base authorization.Version
		if c.base != nil {
			base.Cluster = *c.base
		}
		if digest := authorization.Digest(base, authorization.Version{Cluster: c.want}); digest != "" && !c.removed {
			edits[c.name] = digest
		}
	}
	return edits
}

// markTrustedStores marks the changes whose state stores the base branch names, either as defaultStore or in one of its clusters.
// No other store may be read, because a malicious manifest could name any bucket.
func (impact *pullImpact) markTrustedStores(defaultStore string) {
	trusted := map[string]bool{strings.TrimSuffix(defaultStore, "/"): true}
	for _, c := range impact.baseClusters {
		trusted[storeOf(c)] = true
		for _, url := range c.CustomStores() {
			trusted[url] = true
		}
	}

	for i, c := range impact.changes {
		impact.changes[i].trustedStore = usesOnlyStores(c.want, trusted)
	}
}

// usesOnlyStores reports whether the cluster's state store is trusted, and each of its other stores is trusted or lies within it.
func usesOnlyStores(cluster desired.Cluster, trusted map[string]bool) bool {
	store := storeOf(cluster)
	for _, url := range cluster.CustomStores() {
		if !trusted[url] && !strings.HasPrefix(url, store+"/") {
			return false
		}
	}
	return trusted[store]
}

// storeOf returns the URL of the cluster's state store: its configBase without the cluster's own folder.
func storeOf(c desired.Cluster) string {
	folder := strings.TrimSuffix(c.ConfigBase, "/")
	return strings.TrimSuffix(folder, "/"+c.Name)
}

func (impact *pullImpact) sortAndDeduplicate() {
	slices.SortFunc(impact.changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.path, b.path))
	})
	impact.changes = slices.CompactFunc(impact.changes, func(a, b change) bool { return a.name == b.name })
	shareNewImages(impact.changes)

	slices.Sort(impact.invalidClusters)
	impact.invalidClusters = slices.Compact(impact.invalidClusters)
}

// manifestPaths maps each cluster name to the file with its Cluster document. A cluster with invalid manifests gets its first file.
func manifestPaths(units map[string]manifests.Unit) map[string]string {
	paths := map[string]string{}
	for _, u := range units {
		file := firstFile(u)
		if file == "" {
			continue
		}
		for _, name := range u.Names {
			paths[name] = file
		}
	}

	// Valid manifests know the exact file, so they come last.
	for _, u := range units {
		if len(u.Errors()) > 0 {
			continue
		}
		for _, c := range u.Clusters {
			paths[c.Name] = c.File
		}
	}
	return paths
}

// firstFile returns the first manifest of a unit, its quorate-template.yaml if it has templates, or "" if it has no files.
func firstFile(u manifests.Unit) string {
	if u.Template != nil {
		return u.Template.Config
	}
	if len(u.Files) == 0 {
		return ""
	}
	return u.Files[0].Name
}

// markDescribed marks the clusters that the base branch has in the same state store, and those that are adoptable: its
// quorate.yaml lists them as existing clusters that a pull request may add.
func (impact *pullImpact) markDescribed(adoptable []string) {
	for i, c := range impact.changes {
		onBase, found := impact.baseClusters[c.name]
		isOnBase := found && storeOf(onBase) == storeOf(c.want)
		impact.changes[i].described = isOnBase || slices.Contains(adoptable, c.name)
	}
}

// commitFiles is what Quorate reads at one commit.
type commitFiles struct {
	// units are by path. The hash of a unit covers its manifests, templates, values and snippets, wherever they are.
	units map[string]manifests.Unit
	rules rulesFile
}

// digestChangedFiles returns the hex SHA-256 of the units and rules that differ between two commits, or "" if none do.
func digestChangedFiles(before, after commitFiles) string {
	var text []byte
	for _, path := range listChangedUnits(before, after) {
		text = fmt.Appendf(text, "%q %q %q\n", path, before.units[path].Hash, after.units[path].Hash)
	}
	return digestWithRules(text, before, after)
}

// digestDifference returns the hex SHA-256 of what a reviewer approves: the edited fields of each cluster with their old and new
// values, and the edit of the rules. It returns "" if nothing differs.
//
// Templates must be expanded. Otherwise an approved grant of {{.action}} would stay approved when another merge sets that to "*".
func digestDifference(before, after commitFiles) string {
	var text []byte
	for _, path := range listChangedUnits(before, after) {
		from, to := before.units[path], after.units[path]
		if len(from.Errors())+len(to.Errors()) > 0 || from.NotExpanded || to.NotExpanded {
			text = fmt.Appendf(text, "%q %q %q\n", path, from.Hash, to.Hash)
			continue
		}

		names := slices.Sorted(slices.Values(slices.Concat(from.Names, to.Names)))
		for _, name := range slices.Compact(names) {
			old, edited := findCluster(from, name), findCluster(to, name)
			if edits := manifest.Digest(manifest.Edits(readManifests(old), readManifests(edited))...); edits != "" || old.File != edited.File {
				text = fmt.Appendf(text, "%q %q %q %s\n", name, old.File, edited.File, edits)
			}
		}
	}
	return digestWithRules(text, before, after)
}

func listChangedUnits(before, after commitFiles) []string {
	paths := lists.UnionKeys(before.units, after.units)
	return slices.DeleteFunc(paths, func(path string) bool { return before.units[path].Hash == after.units[path].Hash })
}

// findCluster returns the zero value if the unit has no cluster of that name.
func findCluster(unit manifests.Unit, name string) desired.Cluster {
	if i := slices.IndexFunc(unit.Clusters, func(c desired.Cluster) bool { return c.Name == name }); i >= 0 {
		return unit.Clusters[i]
	}
	return desired.Cluster{}
}

func readManifests(cluster desired.Cluster) manifest.Set {
	if cluster.Name == "" {
		return manifest.Set{}
	}
	return manifest.Set{Documents: cluster.Documents(), Annotations: cluster.Annotations()}
}

func digestWithRules(text []byte, before, after commitFiles) string {
	if edits := digestRules(before.rules, after.rules); edits != "" {
		text = fmt.Appendf(text, "%s %s\n", rules.File, edits)
	}

	if len(text) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// digestRules returns the digest of an edit of quorate.yaml, or "" if at most its comments and its layout differ.
func digestRules(before, after rulesFile) string {
	digest := authorization.Digest(authorization.Version{Rules: before.text}, authorization.Version{Rules: after.text})

	// An empty file has no field either, but is invalid.
	_, oldProblems := before.parse()
	_, newProblems := after.parse()
	if digest == "" && before != after && len(oldProblems)+len(newProblems) > 0 {
		return fmt.Sprintf("%t %x", after.exists, sha256.Sum256([]byte(after.text)))
	}
	return digest
}
