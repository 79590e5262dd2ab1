package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/controlplane/rollout"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// apiServerTimeout bounds the readiness check of one API server.
const apiServerTimeout = 5 * time.Second

// collectHealthChecks runs the health checks other than etcd's for each instance that has a problem.
func (o Observer) collectHealthChecks(ctx context.Context, s Status) {
	for i, n := range s.Nodes {
		if n.Instance != "" && len(s.nodeProblems(n)) > 0 {
			s.Nodes[i].healthChecks = o.runHealthChecks(ctx, s, n)
		}
	}
}

// addEtcdChecks adds etcd's result to the health checks of each instance that has a problem. Unless the checks confirm that the
// instance is broken (at least two fail, and none succeeds), its members that do not answer become unknown: Quorate's own
// connection to them may be down.
func (s Status) addEtcdChecks() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Instance == "" || len(s.nodeProblems(*n)) == 0 {
			continue
		}
		n.healthChecks = slices.Insert(n.healthChecks, 0, s.checkEtcd(*n))
		if !repair.IsConfirmedBroken(n.healthChecks) && !s.hasOnlyEtcdCheck(*n) {
			s.markSilentMembersUnknown(*n)
		}
	}
}

// hasOnlyEtcdCheck reports whether a node is being removed and only etcd can still check it: it is deregistered from its load
// balancers, and there is no access to Kubernetes. Treating its members as unknown would then block forever, for no gain. The
// node is terminated whether they are down or only unreachable, and the majority has answered without them.
func (s Status) hasOnlyEtcdCheck(n Node) bool {
	registered := func(b rollout.Balancer) bool { return b.State == rollout.Registered }
	return !n.Leaving.IsZero() && s.kubeNodes == nil && !slices.ContainsFunc(n.Balancers, registered)
}

// runHealthChecks starts with the load balancers and the kubelet, which need no extra call. It goes on to the API server and EC2,
// but stops once some check says healthy and none says unhealthy.
func (o Observer) runHealthChecks(ctx context.Context, s Status, n Node) []repair.HealthCheck {
	all := []repair.HealthCheck{s.checkBalancers(n), s.checkKubelet(n)}
	anySays := func(result repair.CheckResult) bool {
		return slices.ContainsFunc(all, func(w repair.HealthCheck) bool { return w.Result == result })
	}
	for _, ask := range []func(context.Context, Status, Node) repair.HealthCheck{o.checkAPIServer, o.checkEC2} {
		if anySays(repair.Healthy) && !anySays(repair.Unhealthy) {
			break
		}
		all = append(all, ask(ctx, s, n))
	}
	return all
}

// WorkerHealthChecks returns the AWS health checks of a worker: its load balancers, EC2 and Auto Scaling. The last two never report
// it as healthy.
func (o Observer) WorkerHealthChecks(ctx context.Context, group topology.AutoScalingGroup, instance string) ([]repair.HealthCheck, error) {
	facts, err := o.Reader.Facts(ctx, []string{group.Name}, nil, balancersOf(group))
	s := Status{facts: facts}
	n := Node{Instance: instance, wanted: group}
	all := []repair.HealthCheck{s.checkBalancers(n), o.checkEC2(ctx, s, n)}
	isPending := func(i GroupInstance) bool { return i.ID == instance && strings.HasPrefix(i.Lifecycle, "Pending") }
	if slices.ContainsFunc(facts.Groups[group.Name].Instances, isPending) {
		all = append(all, repair.HealthCheck{Name: "Auto Scaling", Result: repair.Unhealthy, Reason: "its group has not put it into service"})
	}
	return all, err
}

// markSilentMembersUnknown changes the health of the node's members that did not answer from unhealthy to unknown.
func (s Status) markSilentMembersUnknown(n Node) {
	for _, r := range s.Etcd {
		for i, member := range r.Members {
			if r.Unresponsive[member.Name] && member.Health == quorum.Unhealthy && n.hostsMember(r.Name, member.Name) {
				r.Members[i].Health = quorum.Unknown
				r.Reasons[member.Name] += "; Quorate's own connection to it may be down"
			}
		}
	}
}

// checkEtcd reports the instance as unhealthy if any of its etcd members is down, and as healthy if all of them are healthy.
func (s Status) checkEtcd(n Node) repair.HealthCheck {
	w := repair.HealthCheck{Name: "etcd"}
	healthy := 0
	for _, r := range s.Etcd {
		for _, member := range r.Members {
			switch {
			case !n.hostsMember(r.Name, member.Name):
			case member.Health == quorum.Unhealthy:
				w.Result = repair.Unhealthy
				w.Reason = fmt.Sprintf("member %s of etcd %s is down", member.Name, r.Name)
			case member.Health == quorum.Healthy:
				healthy++
			}
		}
	}
	if healthy > 0 && healthy == len(n.Members) {
		w.Result = repair.Healthy
		w.Reason = "its members of etcd are healthy"
	}
	return w
}

// checkBalancers reports the instance as healthy if any load balancer does, and otherwise as unhealthy if any does.
func (s Status) checkBalancers(n Node) repair.HealthCheck {
	w := repair.HealthCheck{Name: "load balancer"}
	for _, ref := range balancersOf(n.wanted) {
		switch s.facts.Targets[ref][n.Instance] {
		case TargetHealthy:
			w.Result = repair.Healthy
			w.Reason = "it is healthy at " + ref.String()
			return w
		case TargetUnhealthy:
			w.Result = repair.Unhealthy
			w.Reason = "it is unhealthy at " + ref.String()
		case TargetDraining, TargetUnhealthyDraining: // a draining target has no health check result
		}
	}
	return w
}

// checkKubelet reports whether the instance is a Ready node in Kubernetes. The result is unknown if Kubernetes cannot be
// asked.
func (s Status) checkKubelet(n Node) repair.HealthCheck {
	w := repair.HealthCheck{Name: "node"}
	switch {
	case s.kubeNodes == nil:
		w.Reason = "there is no access to Kubernetes"
	case s.kubeError != "":
		w.Reason = condition.Of(condition.KubernetesSilent, "why", s.kubeError).String()
	case n.kubeProblem.Code == "":
		w.Result = repair.Healthy
		w.Reason = "its node is ready"
	default:
		w.Result = repair.Unhealthy
		w.Reason = n.kubeProblem.String()
	}
	return w
}

// checkAPIServer checks the readiness of the API server on the instance, through another API server. That API server uses the
// etcd members on its own instance, so its result also covers them.
func (o Observer) checkAPIServer(ctx context.Context, s Status, n Node) repair.HealthCheck {
	w := repair.HealthCheck{Name: "API server"}
	if o.Nodes == nil || s.kubeError != "" {
		return w
	}
	ctx, cancel := context.WithTimeout(ctx, apiServerTimeout)
	defer cancel()
	api := o.Nodes.Readiness(ctx, cmp.Or(n.kubeNode.Name, n.Instance))
	w.Reason = api.Reason
	switch {
	case api.Ready:
		w.Result = repair.Healthy
		w.Reason = "its API server is ready, and uses its members"
	case api.Known:
		w.Result = repair.Unhealthy
	}
	return w
}

// checkEC2 reports the instance as unhealthy if an etcd volume is not attached, or if its EC2 status checks fail. It never
// reports healthy, because a running instance says nothing about the software on it. Without the IAM permission for status
// checks the result is unknown.
func (o Observer) checkEC2(ctx context.Context, s Status, n Node) repair.HealthCheck {
	w := repair.HealthCheck{Name: "EC2"}
	volumesExist := !slices.ContainsFunc(n.Members, func(m Member) bool { return s.facts.Volumes[m.Volume].ID == "" })
	if volumesExist && len(n.volumeProblems) > 0 {
		w.Result = repair.Unhealthy
		w.Reason = n.volumeProblems[0].String()
		return w
	}
	impaired, err := o.Reader.Impaired(ctx, n.Instance)
	switch {
	case err != nil:
		w.Reason = "EC2's status checks are not known: " + awsapi.Explain(err)
	case impaired:
		w.Result = repair.Unhealthy
		w.Reason = "EC2's status checks fail"
	}
	return w
}
