package drift

import (
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// A counting says which corrections of a finding count towards [maxCorrections].
type counting int

const (
	countEach counting = iota
	countOncePerRollout
	countNone
)

// chooseCounting returns how the corrections of a finding of the change are counted. The finding must have its risk.
func chooseCounting(change diff.Change, finding Finding) counting {
	// The AWS cloud controller adds a rule of this kind for each Network Load Balancer, and revokes kops's together with its own.
	// Any node that joins or leaves can cause that, and no operator can prevent it.
	rule, isRule := change.Want.(topology.SecurityGroupRule)
	if isRule && change.Effect == diff.Create && allowsPathMTUDiscovery(rule) {
		return countNone
	}

	// A correction that replaces nodes would keep its own rollout going, and so would never reach the limit.
	decidesLaunches := finding.Ref.Kind == topology.KindLaunchTemplate || finding.part == diff.TemplatePart
	if finding.Risk > diff.RiskInPlace || decidesLaunches {
		return countEach
	}

	// A controller that reacts to new nodes makes the same change for each of them.
	return countOncePerRollout
}

// allowsPathMTUDiscovery reports whether the rule admits only the ICMP message "fragmentation needed".
func allowsPathMTUDiscovery(rule topology.SecurityGroupRule) bool {
	const destinationUnreachable, fragmentationNeeded = 3, 4
	isInboundICMP := rule.Direction == topology.Ingress && rule.Protocol == "icmp"
	return isInboundICMP && rule.FromPort == destinationUnreachable && rule.ToPort == fragmentationNeeded
}
