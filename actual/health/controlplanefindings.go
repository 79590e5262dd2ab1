package health

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// checkKubernetesAPI adds a finding if the API cannot be read: Down if every control-plane node has a fault, else Unknown.
func (a *assessment) checkKubernetesAPI() {
	if a.NoKubernetesAccess {
		a.addFinding(Unknown, noAccessFinding("Kubernetes"))
		return
	}

	// If etcd is down, a failure of the API is only a symptom.
	isEtcdDown := len(a.findings[Down]) > 0
	if a.KubernetesError == "" || isEtcdDown {
		return
	}

	expired := a.blameCertificates()
	if !a.hasWorkingNode() {
		node := a.ControlPlane[0]
		why := fmt.Sprintf("in %s, %s", node.Zone, node.Faults[0])
		down := condition.Of(condition.APIDown, "why", why, "first", node.suggestCommand())
		a.addFinding(Down, condition.First(expired, down))
		return
	}

	// This finding comes first, because etcd is reached through the API.
	unreachable := condition.Of(condition.ClusterUnreachable,
		"what", "the Kubernetes API",
		"why", printable.WithoutDialErrors(a.KubernetesError),
	)
	a.findings[Unknown] = slices.Insert(a.findings[Unknown], 0, a.withSince(unreachable))

	// A load balancer that only opens a connection finds no fault in an API server whose certificate has expired.
	if expired.IsSet() {
		a.findings[Unknown] = slices.Insert(a.findings[Unknown], 0, a.withSince(expired))
	}
}

// nodeDownFinding returns the finding for an unavailable control-plane node.
func nodeDownFinding(n nodeEvidence, why any) condition.Condition {
	return condition.Of(condition.ControlPlaneNodeDown, "zone", n.Zone, "why", why, "first", n.suggestCommand()).WithSubject(n.Group)
}

// checkControlPlaneNodes adds a finding for each unavailable control-plane node. The finding does not affect the cluster's state
// while Quorate is replacing the node on schedule.
func (a *assessment) checkControlPlaneNodes() {
	for _, node := range a.ControlPlane {
		finding := a.explainDownNode(node)
		if !finding.IsSet() {
			continue
		}

		finding = finding.Suffix(a.noteAge(node))
		if slices.Contains(a.DownZones, node.Zone) {
			finding = nodeDownFinding(node, "AWS reports an outage in that zone")
		}

		// Taking out a node that never worked does not give its group more time.
		if _, wasShort := a.previous.shortSince[node.Group]; wasShort || node.Leaving.IsZero() {
			a.shortSince[node.Group] = a.findShortSince(node.Group)
		}

		finding = a.withSince(finding)
		if a.isPlannedReplacement(node, finding) {
			a.addPending(finding)
		} else {
			a.addFinding(Degraded, finding)
		}
	}
}

// explainDownNode returns the finding for a control-plane node that is unavailable, or zero if there is nothing to report.
func (a *assessment) explainDownNode(node nodeEvidence) condition.Condition {
	if node.IsNew && !a.isChanged(node.Group, nodeDownFinding(node, "")) {
		return condition.Condition{} // the commit that adds it is not applied yet
	}
	if node.HasVolumes && hasLostQuorum(a.Etcd) {
		return condition.Condition{} // without quorum, the last working node fails its checks too
	}

	failureIndex := slices.IndexFunc(a.failures, func(f Failure) bool { return f.isOfNode() && f.Instance.ID == node.Instance })
	switch {
	case node.Instance == "":
		return nodeDownFinding(node, "it has no running instance")
	case len(node.Faults) > 0:
		return nodeDownFinding(node, node.Faults[0])
	case failureIndex >= 0:
		return nodeDownFinding(node, a.failures[failureIndex].Summary)
	case !node.Leaving.IsZero():
		return nodeDownFinding(node, "it is being taken out of service")
	case hasUnresponsiveMember(node):
		return nodeDownFinding(node, "its member of etcd "+node.UnresponsiveInEtcd+" does not answer")
	}
	return condition.Condition{}
}

// isPlannedReplacement reports whether a control-plane node is unavailable because Quorate is replacing it, and the replacement
// is within its time limit.
func (a *assessment) isPlannedReplacement(node nodeEvidence, finding condition.Condition) bool {
	limit := a.Rolling[node.Group].ProgressDeadline()

	switch {
	case !node.Leaving.IsZero():
		return a.At.Sub(node.Leaving) < limit || a.At.Before(a.Intent.Deadline)
	case a.wasReported(finding):
		return false // the node failed before the change began, or has already exceeded its limit
	case !a.isChanged(node.Group, finding):
		return false
	case node.Instance != "" && a.At.Sub(node.Launched) >= a.recoveryLimit(node.Group):
		return false
	}

	// The deadline survives a restart, but progress elsewhere in the cluster moves it.
	isPastDeadline := !a.Intent.Deadline.IsZero() && a.At.After(a.Intent.Deadline)
	return !isPastDeadline && a.At.Sub(a.findShortSince(node.Group)) < limit
}

// isReplacingOnlyNode reports whether Quorate is replacing the only control-plane node and is within the time limit. This is
// the downtime that quorate.dev/allow-downtime accepts.
func (a *assessment) isReplacingOnlyNode() bool {
	if len(a.ControlPlane) != 1 {
		return false
	}

	node := a.ControlPlane[0]
	if !node.Leaving.IsZero() {
		return a.At.Sub(node.Leaving) < a.recoveryLimit(node.Group)
	}
	return a.isPlannedReplacement(node, a.withSince(nodeDownFinding(node, "")))
}

func (a *assessment) hasWorkingNode() bool {
	return slices.ContainsFunc(a.ControlPlane, func(n nodeEvidence) bool { return len(n.Faults) == 0 })
}

func hasUnresponsiveMember(n nodeEvidence) bool { return n.UnresponsiveInEtcd != "" }

// suggestCommand returns the command that shows why a node does not work.
func (n nodeEvidence) suggestCommand() condition.Long {
	if len(n.Faults) > 0 && n.Faults[0].Is(condition.VolumeMissing) {
		return RunFirst("quorate plan")
	}
	if n.Instance == "" {
		return RunFirst("aws autoscaling describe-scaling-activities --max-items 3 --auto-scaling-group-name " + n.Group.Name)
	}
	return RunFirst("aws ec2 get-console-output --latest --output text --instance-id " + n.Instance)
}

// RunFirst returns the start of a remedy, or nothing without a command. A commit status has no room for it.
func RunFirst(command string) condition.Long {
	if command == "" {
		return condition.Long{}
	}
	return condition.Long{Whole: "run " + command + "; then "}
}
