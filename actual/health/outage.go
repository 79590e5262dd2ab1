package health

import (
	"slices"

	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// An Outage is an etcd cluster that has lost quorum, or may have. The zero value is no outage.
type Outage struct {
	// Etcd names the cluster. It is main, if that is among several.
	Etcd string
	// Proven is set if AWS or a member shows that quorum is lost. Otherwise Quorate itself may be cut off.
	Proven bool
	// APIDown is set if the Kubernetes API does not answer.
	APIDown bool
}

// IsSet reports whether there is an outage.
func (o Outage) IsSet() bool { return o.Etcd != "" }

// FindOutage returns the outage of the control plane, if it has one.
//
// It needs no answer from etcd. kops's security groups leave only the route through the API, which fails when quorum does.
func (cp ControlPlane) FindOutage() Outage {
	clusters := cp.summarizeAllEtcd()
	i := slices.IndexFunc(clusters, func(e etcdEvidence) bool { return !e.hasQuorum() })
	if i < 0 {
		return Outage{}
	}

	outage := Outage{
		Etcd:    clusters[i].Name,
		Proven:  clusters[i].hasLostQuorum(),
		APIDown: cp.isAPIDown(),
	}

	// If the API works and no etcd cluster answers, Quorate only lacks access to etcd.
	if !outage.Proven && !outage.APIDown && !cp.HasHealthyMember() {
		return Outage{}
	}
	return outage
}

// HasQuorum reports whether an etcd cluster was seen with quorum.
func (cp ControlPlane) HasQuorum(report etcdstatus.Report) bool {
	return cp.summarizeEtcd(report).hasQuorum()
}

// isAPIDown reports whether the Kubernetes API does not answer. A rejection of Quorate's credentials is an answer.
func (cp ControlPlane) isAPIDown() bool {
	err := cp.KubeNodes.Err
	return err != nil && !kube.IsAccessDenied(err)
}

// A Rating says how likely a control-plane node is to work in an outage. Higher is better.
type Rating int

// The ratings.
const (
	// NodeDead lacks an etcd volume, or fails EC2's status checks.
	NodeDead Rating = iota
	// NodeSilent shows nothing that works.
	NodeSilent
	// NodeRunning succeeds in a health check.
	NodeRunning
	// NodeAnswering has only etcd members that answer, with or without a leader.
	NodeAnswering
)

// RateNode rates a node by its signs of life. Its failed checks would mislead: without quorum a working node fails them, while
// those of a hung node have no result.
func (cp ControlPlane) RateNode(node Node) Rating {
	failsInEC2 := func(check Check) bool { return check.Name == ec2Check && check.Result == CheckFailed }
	succeeds := func(check Check) bool { return check.Result == CheckPassed }
	isSilent := func(member Member) bool {
		// Without a majority every member is unknown, even one that answers. That means silence only if none could be asked.
		if unresponsive := cp.EtcdReport(member.Etcd).Unresponsive; len(unresponsive) > 0 {
			return unresponsive[member.Name]
		}
		return member.Health == topology.MemberUnknown
	}

	switch {
	case !node.HasVolumes(), slices.ContainsFunc(node.Checks, failsInEC2):
		return NodeDead
	case !slices.ContainsFunc(node.Members, isSilent):
		return NodeAnswering
	case slices.ContainsFunc(node.Checks, succeeds):
		return NodeRunning
	}
	return NodeSilent
}
