package layout

import (
	"errors"
	"path"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/filetree"
)

// Reasons why a file is searched and not read. See [SkippedFile].
const (
	reasonHidden  = "hidden files and folders are skipped"
	reasonNotYAML = "its name does not end in .yaml or .yml"
	reasonNotKops = "it has no apiVersion: kops.k8s.io/v1alpha2"
)

// searchFactor is how many times more than the [limits] a search may read.
const searchFactor = 4

// refineReason replaces reasonNotKops, which holds for all that is foreign, if the name of an entry gives a better one.
func refineReason(e entry, reason string) string {
	switch {
	case reason != reasonNotKops:
		return reason
	case e.isHidden():
		return reasonHidden
	case e.isRegular() && !IsYAML(e.name):
		return reasonNotYAML
	}
	return reason
}

// searchParents searches each parent folder of start up to root, nearest first, descending depth levels into each.
func (w *walk) searchParents(start, root string, depth int) error {
	for dirPath := start; dirPath != root && dirPath != "."; {
		dirPath = path.Dir(dirPath)
		dir, err := w.source.find(dirPath)
		if err != nil {
			return err
		}
		if err := w.searchFolder(dir, "it is outside the path that is read", depth); err != nil {
			return err
		}
		w.visited[dirPath] = true
	}
	return nil
}

// search records the files at or below e that may contain kops documents as skipped. It descends at most depth levels.
func (w *walk) search(e entry, reason string, depth int) error {
	w.searching.entries++
	if w.isSearchExhausted() || w.visited[e.path] {
		return nil
	}
	if w.isIgnored != nil && w.isIgnored(e) {
		return nil
	}

	// The result for a file with a YAML-like name depends on that name, and not only on the content.
	dependsOnlyOnHash := !e.hash.IsZero() && (e.mode == filetree.Dir || !hasYAMLLikeName(e.name))
	if dependsOnlyOnHash && w.visits.unrelated[e.hash] {
		return nil
	}

	reason = refineReason(e, reason)
	skippedBefore := len(w.found.skipped)
	var err error
	switch {
	case e.mode == filetree.Dir && depth > 0:
		err = w.searchFolder(e, reason, depth-1)
	case e.isRegular():
		err = w.searchFile(e, reason)
	default:
		return nil
	}
	if err != nil {
		return err
	}

	foundNothing := len(w.found.skipped) == skippedBefore
	if dependsOnlyOnHash && foundNothing && !w.isSearchExhausted() {
		w.visits.markUnrelated(e.hash)
	}
	return nil
}

func (w *walk) isSearchExhausted() bool {
	return !w.searching.isWithin(w.limits, searchFactor)
}

func (w *walk) searchFolder(dir entry, reason string, depth int) error {
	entries, err := w.source.list(dir)
	if err != nil {
		return ignoreUnlessCorrupt(err)
	}

	for _, e := range entries {
		search := func() error { return w.search(e, reason, depth) }
		if err := w.visitOnce(e, visitKey{reason: reason, depth: depth}, search); err != nil {
			return err
		}
	}
	return nil
}

// searchFile records a file as skipped, with reason, if it mentions kops or has rules, and is named or begins like a manifest.
func (w *walk) searchFile(e entry, reason string) error {
	if w.classifier.isKnownForeign(e) {
		return nil
	}

	limit := w.limits.fileBytes
	if hasYAMLLikeName(e.name) {
		limit *= searchFactor
	}
	data, err := w.source.read(e, limit)
	if err != nil {
		return ignoreUnlessCorrupt(err)
	}
	w.searching.bytes += int64(len(data))

	// Documentation and source code quote manifests, but do not begin like one.
	mayBeManifest := hasYAMLLikeName(e.name) || kopsspec.BeginsLikeManifest(data)
	if mayBeManifest && (kopsspec.MentionsKops(data) || kopsspec.FindRules(data) > 0) {
		skipped := SkippedFile{File: File{Path: e.path, Data: kopsspec.Text(data)}, Reason: reason}
		w.addFindings(findings{skipped: []SkippedFile{skipped}})
	}
	return nil
}

// ignoreUnlessCorrupt returns err only if it is ErrCorrupt. Other search errors, such as a file that is too large or belongs
// to another user, would not go away on a retry.
func ignoreUnlessCorrupt(err error) error {
	if errors.Is(err, filetree.ErrCorrupt) {
		return err
	}
	return nil
}

// hasYAMLLikeName matches names such as nodes.yaml, nodes.yaml.bak and nodes.yml~.
func hasYAMLLikeName(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, ".yaml") || strings.Contains(name, ".yml")
}
