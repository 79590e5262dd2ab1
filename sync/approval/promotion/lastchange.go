package promotion

// LastChange finds the last commit of the branch, up to head, that changed the files of a cluster. It returns head if that is unknown.
func (p *Promotion) LastChange(cluster, head string) string {
	p.mu.Lock()
	c := p.cluster(cluster)
	p.mu.Unlock()
	commits, err := p.cfg.History.Landings("", head, c.Has)
	if err != nil || len(commits) == 0 {
		return head
	}
	return commits[0].Hash
}
