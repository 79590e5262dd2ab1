package controlplane

import (
	"context"
	"slices"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/internal/kube"
)

// Compact returns a copy that is small enough to be kept for each cluster of a fleet. It is good for display and for
// [Observer.Refresh], and must not be given to the gate.
func (s Status) Compact() Status {
	s.Nodes, s.facts, s.joined = slices.Clone(s.Nodes), Facts{}, nil
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Members, n.wanted.BootFiles, n.wanted.Tags, n.joined = slices.Clone(n.Members), nil, nil, kube.Node{}
	}
	return s
}

// Refresh probes etcd again, and takes AWS's part from the last status: the caller knows that nothing has changed there. nodes are
// those of Kubernetes now, or nodesErr says why they are unknown; both are nil without access to it.
func (o Observer) Refresh(ctx context.Context, last Status, nodes map[string]kube.Node, nodesErr error) Status {
	s := last.Compact()
	if s.joined, s.silent = nodes, ""; nodesErr != nil {
		s.joined, s.silent = map[string]kube.Node{}, nodesErr.Error()
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; s.joined != nil && n.Instance != "" {
			n.unjoined = s.nodeMissing(n.Instance)
		}
	}
	o.askEtcd(ctx, &s)
	s.conclude()
	s.At = o.Now()
	return s.Compact()
}

// IsDue reports whether any etcd member is near its quota, or needs a routine defragmentation.
func (p MaintenancePolicy) IsDue(s Status) bool {
	return slices.ContainsFunc(s.Etcd, func(r etcdclient.Report) bool {
		for _, size := range p.withQuotas(r).Sizes {
			if size.Percent(size.File) >= etcdclient.WarnPercent || p.isDue(size) {
				return true
			}
		}
		return len(r.NoSpace) > 0
	})
}
