package backstop

import (
	"time"
)

// A Drain records how far the drain of one node has come.
type Drain struct {
	// Pods is the fewest pods that the node has had. After is how long the drain took to get there, in nanoseconds.
	Pods  int           `json:"pods"`
	After time.Duration `json:"after,omitempty"`
}

// observeDrains updates [Progress.Drains], and reports whether a pod has left a node that is being drained.
func (p *Progress) observeDrains(in Input) (moved bool) {
	if in.Kubernetes.Err != nil {
		return false
	}

	pods := map[string]int{}
	for _, pod := range in.Kubernetes.Pods {
		if !pod.PerNode {
			pods[pod.Node]++
		}
	}

	previous := p.Drains
	p.Drains = nil
	for id, node := range in.Kubernetes.Nodes.ByInstance {
		if node.Draining.IsZero() {
			continue
		}

		drain, found := previous[id]
		if !found {
			drain.Pods = pods[node.Name]
		}
		if pods[node.Name] < drain.Pods {
			drain = Drain{Pods: pods[node.Name], After: in.At.Sub(node.Draining)}
			moved = true
		}
		setEntry(&p.Drains, id, drain)
	}
	return moved
}

// listDrainAdvances returns [input.Limits.DrainAdvanced].
func (p Progress) listDrainAdvances() map[string]time.Duration {
	advances := map[string]time.Duration{}
	for id, drain := range p.Drains {
		advances[id] = drain.After
	}
	return advances
}
