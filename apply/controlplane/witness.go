package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// witnessLimit bounds the question to one API server.
const witnessLimit = 5 * time.Second

// hear asks the witnesses other than etcd about each instance that lacks something.
func (o Observer) hear(ctx context.Context, s Status) {
	for i, n := range s.Nodes {
		if n.Instance != "" && len(s.lacks(n)) > 0 {
			s.Nodes[i].witnesses = o.witnesses(ctx, s, n)
		}
	}
}

// hearMembers adds the word of etcd. A member of which nothing is heard, and that no other witness finds broken, is unknown
// from here on: our own way to it may be cut.
func (s Status) hearMembers() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Instance == "" || len(s.lacks(*n)) == 0 {
			continue
		}
		n.witnesses = slices.Insert(n.witnesses, 0, s.membersSay(*n))
		if !repair.Condemned(n.witnesses) && !s.pastWitnesses(*n) {
			s.doubtSilence(*n)
		}
	}
}

// pastWitnesses reports that a node is on its way out and that no second witness is left: it was taken out of its load balancers,
// and there is no access to Kubernetes. Doubt would last for ever, and decide nothing: the node goes whether its members are down
// or only cut off, and the majority has answered without them.
func (s Status) pastWitnesses(n Node) bool {
	registered := func(b rollout.Balancer) bool { return b.State == rollout.Registered }
	return !n.Leaving.IsZero() && s.joined == nil && !slices.ContainsFunc(n.Balancers, registered)
}

// witnesses begins with those that cost nothing, and ends when they settle it.
func (o Observer) witnesses(ctx context.Context, s Status, n Node) []repair.Witness {
	all := []repair.Witness{s.balancersSay(n), s.kubeletSays(n)}
	says := func(word repair.Word) bool {
		return slices.ContainsFunc(all, func(w repair.Witness) bool { return w.Says == word })
	}
	for _, ask := range []func(context.Context, Status, Node) repair.Witness{o.serverSays, o.cloudSays} {
		if says(repair.Healthy) && !says(repair.Unhealthy) {
			break
		}
		all = append(all, ask(ctx, s, n))
	}
	return all
}

// WorkerWitnesses are what AWS says of a worker: its load balancers, EC2 and Auto Scaling. The last two can only speak against it.
func (o Observer) WorkerWitnesses(ctx context.Context, group topology.AutoScalingGroup, instance string) ([]repair.Witness, error) {
	facts, err := o.Reader.Facts(ctx, []string{group.Name}, nil, balancersOf(group))
	s := Status{facts: facts}
	n := Node{Instance: instance, wanted: group}
	all := []repair.Witness{s.balancersSay(n), o.cloudSays(ctx, s, n)}
	if slices.ContainsFunc(facts.Groups[group.Name].Instances, func(i GroupInstance) bool { return i.ID == instance && strings.HasPrefix(i.Lifecycle, "Pending") }) {
		all = append(all, repair.Witness{Name: "Auto Scaling", Says: repair.Unhealthy, Why: "its group has not put it into service"})
	}
	return all, err
}

func (s Status) doubtSilence(n Node) {
	for _, r := range s.Etcd {
		for i, member := range r.Members {
			if r.Silent[member.Name] && member.Health == quorum.Unhealthy && n.carries(r.Name, member.Name) {
				r.Members[i].Health = quorum.Unknown
				r.Reasons[member.Name] += "; Quorate's own connection to it may be down"
			}
		}
	}
}

// membersSay is the word of etcd: one member that is down speaks against the instance, and only all of them for it.
func (s Status) membersSay(n Node) repair.Witness {
	w := repair.Witness{Name: "etcd"}
	healthy := 0
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			switch {
			case !n.carries(r.Name, member.Name):
			case member.Health == quorum.Unhealthy:
				w.Says = repair.Unhealthy
				w.Why = fmt.Sprintf("member %s of etcd %s is down", member.Name, r.Name)
			case member.Health == quorum.Healthy:
				healthy++
			}
		}
	}
	if healthy > 0 && healthy == len(n.Members) {
		w.Says = repair.Healthy
		w.Why = "its members of etcd are healthy"
	}
	return w
}

// balancersSay is the word of those load balancers that know the instance and have asked it.
func (s Status) balancersSay(n Node) repair.Witness {
	w := repair.Witness{Name: "load balancer"}
	for _, ref := range balancersOf(n.wanted) {
		switch s.facts.Targets[ref][n.Instance] {
		case TargetHealthy:
			w.Says, w.Why = repair.Healthy, "it is healthy at "+ref.String()
			return w
		case TargetUnhealthy:
			w.Says, w.Why = repair.Unhealthy, "it is unhealthy at "+ref.String()
		case TargetDraining, TargetUnhealthyDraining: // it is not asked any more
		}
	}
	return w
}

// kubeletSays is the word of the instance's kubelet, as Kubernetes reports it.
func (s Status) kubeletSays(n Node) repair.Witness {
	w := repair.Witness{Name: "node"}
	switch {
	case s.joined == nil:
		w.Why = "there is no access to Kubernetes"
	case s.silent != "":
		w.Why = condition.Of(condition.KubernetesSilent, "why", s.silent).String()
	case n.unjoined.Code == "":
		w.Says = repair.Healthy
		w.Why = "its node is ready"
	default:
		w.Says, w.Why = repair.Unhealthy, n.unjoined.String()
	}
	return w
}

// serverSays is the word of the API server on the instance, which uses the members beside it, asked by another one.
func (o Observer) serverSays(ctx context.Context, s Status, n Node) repair.Witness {
	w := repair.Witness{Name: "API server"}
	if o.Nodes == nil || s.silent != "" {
		return w
	}
	ctx, cancel := context.WithTimeout(ctx, witnessLimit)
	defer cancel()
	api := o.Nodes.Readiness(ctx, cmp.Or(n.joined.Name, n.Instance))
	w.Why = api.Reason
	switch {
	case api.Ready:
		w.Says = repair.Healthy
		w.Why = "its API server is ready, and uses its members"
	case api.Known:
		w.Says = repair.Unhealthy
	}
	return w
}

// cloudSays is the word of EC2. It can only speak against an instance: that one runs says nothing of what runs on it.
// A role that may not ask for status checks hears nothing.
func (o Observer) cloudSays(ctx context.Context, s Status, n Node) repair.Witness {
	w := repair.Witness{Name: "EC2"}
	known := !slices.ContainsFunc(n.Members, func(m Member) bool { return s.facts.Volumes[m.Volume].ID == "" })
	if known && len(n.unattached) > 0 {
		w.Says, w.Why = repair.Unhealthy, n.unattached[0].String()
		return w
	}
	impaired, err := o.Reader.Impaired(ctx, n.Instance)
	switch {
	case err != nil:
		w.Why = "EC2's status checks are not known: " + awsapi.Explain(err)
	case impaired:
		w.Says = repair.Unhealthy
		w.Why = "EC2's status checks fail"
	}
	return w
}
