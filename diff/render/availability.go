package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// availabilityLine returns the text of the Availability row: what the plan means for the API and for running pods.
func (p Plan) availabilityLine() string {
	switch {
	case p.isOutage():
		return "The API and all workloads go down."
	case p.Rollout.VolumesLost:
		return "⚠ The API is down, and this plan does not restore the cluster's data."
	case p.createsCluster() || p.anyChange(startsControlPlane):
		return ""
	}

	parts := []string{p.apiAvailability(), p.podAvailability(), p.autoScalingAvailability(), p.egressAvailability()}
	if text := strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), " "); text != "" {
		return text
	}

	deletesRule := func(c diff.Change) bool {
		return c.Ref.Kind == topology.KindSecurityGroupRule && c.Effect == diff.Delete
	}
	switch {
	case p.Rotation.IsSet():
		return "" // [Plan.rotationAccessLine] says what stops working
	case p.Risk == diff.RiskDestructive || p.anyChange(diff.Change.Destroys):
		return "Whatever still uses the removed resources stops working."
	case p.upgradesLater():
		return "No downtime is expected before the upgrade begins. Its effect is not assessed yet."
	case len(p.Security) == 0 && p.anyChange(deletesRule):
		return "No downtime is expected. Clients that rely on a deleted security group rule lose access."
	}
	return "No downtime is expected."
}

// apiAvailability says what the plan means for etcd and the API. It returns "" if they are up, and the plan does not touch them.
func (p Plan) apiAvailability() string {
	margin, touchesEtcd := p.Rollout.LowestMargin()
	switch {
	case p.anyChange(replacesMember):
		return p.memberAvailability()
	case p.Rollout.QuorumLost:
		return "etcd has lost quorum, and the API is down now."
	case p.hasRequestFor(confirm.ReplaceNode):
		return "Quorate cannot confirm that etcd has quorum, so the API may be down now."
	case p.anyChange(diff.Change.GrowsEtcdFromOneMember):
		return "The API is down for some seconds: etcd has no leader from when its second member is added until that has started."
	case !touchesEtcd:
		return ""
	case margin.spare() < 0:
		return "The API is down while the control-plane node is replaced: etcd has no member to spare."
	}
	return fmt.Sprintf("etcd stays at %d of %d members or better.", margin.During, margin.Voters) + p.apiDowntimeNote()
}

// podAvailability says what the plan means for running pods. It returns "" if none is evicted.
func (p Plan) podAvailability() string {
	unavailable := 0
	for _, stage := range p.Rollout.Stages {
		if stage.Pace != nil && stage.Role == topology.Worker && len(stage.Instances) > 0 {
			unavailable = max(unavailable, stage.Pace.Unavailable)
		}
	}

	replaced, removed := p.countNodes()
	switch {
	case replaced[topology.Worker] > 0 && unavailable > 0:
		return "Pods are evicted, with up to " + printable.Count(unavailable, "worker") + " of a group out of service."
	case replaced[topology.Worker] > 0:
		return "Pods are evicted; each new worker starts before an old one is drained."
	case removed[topology.Worker] > 0:
		return "Pods are evicted. Check that they fit on the remaining workers."
	case p.karpenterLine() != "":
		return "Karpenter evicts pods."
	case p.autoScalingLine() != "":
		return "Pods are evicted."
	case p.anyChange(diff.Change.ChangesNodeLabels):
		return "Running pods stay where they are. Only DaemonSets follow the labels, and may start or stop pods." + p.addonNote()
	case p.anyChange(relabelsInstances) && p.Risk <= diff.RiskInPlace:
		return "Running pods stay where they are." + p.addonNote()
	}
	return ""
}

// autoScalingAvailability says that Quorate does not drain the nodes that AWS terminates. It returns "" if there are none.
func (p Plan) autoScalingAvailability() string {
	if p.autoScalingLine() == "" {
		return ""
	}
	return "Only the node termination handler drains the nodes that AWS terminates."
}

// addonNote qualifies the promise that pods stay. kops passes the Cluster's tags to the controllers of some addons.
func (p Plan) addonNote() string {
	channel := topology.StoreFile{Path: topology.BootstrapChannel}.Ref()
	if p.anyChange(func(c diff.Change) bool { return c.Ref == channel }) {
		return " Addons that are updated restart their pods."
	}
	return ""
}

// egressAvailability says that a zone is cut off while its NAT gateway is replaced. It returns "" if none is.
func (p Plan) egressAvailability() string {
	if p.anyChange(func(c diff.Change) bool { return c.Ref.Kind == topology.KindNATGateway && c.Effect == diff.Replace }) {
		return "⚠ Private subnets have no way out for some minutes, while their NAT gateway is replaced."
	}
	return ""
}

// listAPIAccessLosses returns a warning for each change that cuts nodes or clients off from the Kubernetes API, although the
// API stays up.
func (p Plan) listAPIAccessLosses() []string {
	var lines []string
	for _, l := range p.Lines {
		for _, f := range l.Change.Fields {
			if f.CutsAPIAccess() {
				lines = append(lines, "⚠ "+f.Reason.String()+".")
			}
		}
	}
	return lines
}

// apiDowntimeNote returns a sentence, with a leading space, that says what clients of the API will notice. It returns "" if the
// plan cuts access to the API.
func (p Plan) apiDowntimeNote() string {
	if len(p.listAPIAccessLosses()) > 0 {
		return ""
	}

	// An API server uses only the members on its own node, and stays in the load balancer while they restart.
	if len(p.etcdVersionChanges()) > 0 {
		return " Some API requests may time out while etcd-manager restarts each member with the new version."
	}
	return " No API downtime is expected."
}

// memberAvailability returns the text for the Availability row of a plan's overview table, when the plan replaces an etcd member:
// how many members run meanwhile.
func (p Plan) memberAvailability() string {
	members := 0
	for _, l := range p.Lines {
		if old, ok := l.Change.Have.(topology.Volume); ok && replacesMember(l.Change) {
			members = len(old.Members)
		}
	}

	text := fmt.Sprintf("etcd runs on %d of %d members until a new one has copied the data.", members-1, members)
	return text + p.apiDowntimeNote()
}
