package branch

// IsInHistory reports whether older is commit or one of its ancestors. An error of the mirror counts as a force push, which only makes
// a destructive plan wait.
func (b *Branch) IsInHistory(commit, older string) bool {
	// older may be years back, so the search ends at the last commit that is known to have it.
	if known, found := b.descendants.Load(older); found {
		if isLater, _ := b.cfg.Repository.IsDescendant(commit, known.(string)); isLater {
			b.descendants.Store(older, commit)
			return true
		}
	}

	isLater, _ := b.cfg.Repository.IsDescendant(commit, older)
	if isLater {
		b.descendants.Store(older, commit)
	}
	return isLater
}

// FindRoot returns the first commit in the history of a commit, or "" if that cannot be read. It reads the whole history once, and not
// for each cluster.
func (b *Branch) FindRoot(commit string) string {
	if known := b.root.Load(); known != nil && b.IsInHistory(commit, *known) {
		return *known
	}

	root, err := b.cfg.Repository.FindRoot(commit)
	if err != nil {
		b.cfg.Log.Warn("cannot find the first commit of the branch", "error", err)
		return ""
	}
	b.descendants.Store(root, commit)
	b.root.Store(&root)
	return root
}
