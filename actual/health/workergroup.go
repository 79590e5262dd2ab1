package health

import (
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// A Worker is one instance of a group without etcd members, or one that it detached.
type Worker struct {
	ID       string
	Launched time.Time
	// New is set if the instance was launched from the group's current launch template version.
	New bool
	// Ready is set if it is a Ready node or, without access to Kubernetes, if it is in service.
	Ready bool
	// Joined is set if it has been ready at some time. That includes an instance that a user has put in standby, which must
	// not be replaced.
	Joined bool
	// NotReadyReason says why it is not ready.
	NotReadyReason string
	// Detached is set if it has left its group to be replaced, Leaving if it is terminating, and Draining if Quorate drains its node.
	Detached, Leaving, Draining bool
	// HealthChecks are the results of its health checks. Those outside Kubernetes are only made once it is late.
	HealthChecks []Check
}

// AssessWorkers assesses each instance of a group without etcd members. limit is how long an instance may take to become ready.
func AssessWorkers(seen actual.Observation, group topology.AutoScalingGroup, limit time.Duration) (workers []Worker) {
	current, _ := topology.Find[topology.AutoScalingGroup](seen.Topology, group.Ref())
	nodes := seen.Kubernetes.Nodes.ByInstance

	for _, instance := range seen.InstancesOf(group.Ref()) {
		worker := Worker{
			ID:             instance.ID,
			Launched:       instance.Launched,
			New:            instance.Template == current.Template,
			Detached:       instance.Detached == group.Ref(),
			Leaving:        instance.IsGone(),
			Draining:       !nodes[instance.ID].Draining.IsZero(),
			Ready:          instance.InService(),
			Joined:         !strings.HasPrefix(instance.Lifecycle, "Pending"),
			NotReadyReason: "is " + instance.State + " and " + instance.Lifecycle,
		}

		if len(nodes) > 0 && group.Role != topology.Bastion {
			worker = worker.withNode(nodes, limit)
		}

		awsChecks := checkWorkerInAWS(seen.Groups[group.Ref()], group, instance.ID)
		worker.HealthChecks = append(worker.HealthChecks, awsChecks...)

		// A change of only the mixed instances policy has no rollout that would replace the instances which it fixes.
		if worker.New && !worker.Joined && !mayLaunchType(seen.Topology, current, instance.InstanceType) {
			worker.HealthChecks = append(worker.HealthChecks, Check{
				Name:   "instance type",
				Result: CheckFailed,
				Reason: "its group no longer launches " + instance.InstanceType,
			})
		}
		workers = append(workers, worker)
	}
	return workers
}

// mayLaunchType reports whether a group launches an instance type, or that is unknown.
func mayLaunchType(have topology.Topology, group topology.AutoScalingGroup, instanceType string) bool {
	template, _ := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
	if template.Digest() != group.Template {
		template = topology.LaunchTemplate{} // the group is pinned to another version
	}
	return group.Mixed.MayLaunchType(template, instanceType)
}

// withNode adds what Kubernetes says to a worker that has been assessed by AWS.
func (w Worker) withNode(nodes map[string]kube.Node, limit time.Duration) Worker {
	node, hasNode := nodes[w.ID]
	if node.Ready {
		w.HealthChecks = []Check{{Name: "node", Result: CheckPassed, Reason: "its node is ready"}}
		return w
	}

	w.HealthChecks = []Check{{Name: "node", Result: CheckFailed}}
	if !w.Ready {
		return w
	}

	// A node that has not been ready since it was booting has never joined.
	failedAfterBoot := !node.Since.IsZero() && !node.Since.Before(w.Launched.Add(limit))
	w.Joined = hasNode && failedAfterBoot

	w.Ready = false
	w.NotReadyReason = "has no node in Kubernetes"
	if hasNode {
		w.NotReadyReason = "has a node that is not ready: " + node.Reason
	}
	return w
}

// checkWorkerInAWS returns the checks of a late worker by its load balancers, EC2 and Auto Scaling.
func checkWorkerInAWS(details actual.GroupDetails, group topology.AutoScalingGroup, instance string) []Check {
	status, wasAsked := details.StatusChecks[instance]
	if !wasAsked {
		return nil
	}

	checks := []Check{checkBalancers(details.Targets, group, instance), checkStatus(status)}
	isPending := func(i actual.GroupInstance) bool {
		return i.ID == instance && strings.HasPrefix(i.Lifecycle, "Pending")
	}
	if slices.ContainsFunc(details.Instances, isPending) {
		checks = append(checks, Check{
			Name:   "Auto Scaling",
			Result: CheckFailed,
			Reason: "its group has not put it into service",
		})
	}
	return checks
}
