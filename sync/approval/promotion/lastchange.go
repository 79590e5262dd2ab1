package promotion

// LastChange returns the last commit up to head that changed the cluster's files. It returns head if that commit cannot be found.
func (p *Promotion) LastChange(cluster, head string) string {
	p.mu.Lock()
	c := p.findCluster(cluster)
	p.mu.Unlock()
	commits, err := p.cfg.History.MainlineCommits("", head, c.HasFile)
	if err != nil || len(commits) == 0 {
		return head
	}
	return commits[0].Hash
}
