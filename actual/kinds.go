package actual

import (
	"context"
	"slices"

	"github.com/quorate/quorate/topology"
)

// rounds is how deep a check goes: nothing is asked that depends on more than two
// earlier answers.
const rounds = 3

// A row says how one kind is observed.
type row struct {
	// what names the kind in errors.
	what string
	// calls has one function per round. All kinds' calls of a round
	// run side by side; a later round may use every answer of the earlier ones.
	calls []func(context.Context, *observation) error
	// convert turns the answers into resources.
	convert func(*observation)
	// canBeShared tells whether a manifest can give resources of the kind by id.
	canBeShared bool
}

type calls = []func(context.Context, *observation) error

var rows = map[topology.Kind]row{
	topology.KindDHCPOptions:       {"DHCP options", calls{observeDHCPOptions}, convertDHCPOptions, false},
	topology.KindVPC:               {"VPCs", calls{observeVPCs, observeVPCAttributes}, convertVPCs, true},
	topology.KindVPCCIDR:           {"additional ranges of VPCs", calls{nil}, convertVPCCIDRs, true},
	topology.KindInternetGateway:   {"internet gateways", calls{observeInternetGateways}, convertInternetGateways, true},
	topology.KindEgressOnlyGateway: {"egress-only internet gateways", calls{observeEgressOnlyGateways, observeRoutedEgressOnlyGateways}, convertEgressOnlyGateways, true},
	topology.KindSubnet:            {"subnets", calls{observeSubnets}, convertSubnets, true},
	topology.KindElasticIP:         {"elastic IPs", calls{observeElasticIPs}, convertElasticIPs, true},
	topology.KindNATGateway:        {"NAT gateways", calls{observeNATGateways}, convertNATGateways, true},
	topology.KindRouteTable:        {"route tables", calls{observeRouteTables}, convertRouteTables, false},
	topology.KindSecurityGroup:     {"security groups", calls{observeSecurityGroups}, convertSecurityGroups, true},
	topology.KindSecurityGroupRule: {"security group rules", calls{nil, observeSecurityGroupRules}, convertSecurityGroupRules, false},
	topology.KindOIDCProvider:      {"OIDC providers", unlessDenied(topology.KindOIDCProvider, observeOIDCProviders, observeOIDCProviderDetails), convertOIDCProviders, false},
	topology.KindIAMRole:           {"IAM roles", unlessDenied(topology.KindIAMRole, observeIAMRoles, observePolicyNames, observeInlinePolicies), convertIAMRoles, false},
	topology.KindInstanceProfile:   {"instance profiles", unlessDenied(topology.KindInstanceProfile, observeInstanceProfiles, observeProfilesOfRoles), convertInstanceProfiles, true},
	topology.KindKeyPair:           {"key pairs", calls{observeKeyPairs}, convertKeyPairs, true},
	topology.KindVolume:            {"volumes", calls{observeVolumes}, convertVolumes, false},
	topology.KindQueue:             {"queues", calls{observeQueues, observeQueueAttributes}, convertQueues, false},
	topology.KindEventRule:         {"event rules", calls{nil, observeEventRules, observeEventRuleParts}, convertEventRules, false},
	topology.KindTargetGroup:       {"target groups", calls{observeTargetGroups, nil, observeTargetGroupAttributes}, convertTargetGroups, true},
	topology.KindLoadBalancer:      {"load balancers", calls{observeLoadBalancers, observeLoadBalancerTags, observeLoadBalancerAttributes}, convertLoadBalancers, false},
	topology.KindListener:          {"listeners", calls{nil, nil, observeListeners}, convertListeners, false},
	topology.KindClassicELB:        {"classic load balancers", calls{nil, nil, observeClassicELBs}, convertClassicELBs, false},
	topology.KindDNSRecord:         {"DNS records", calls{nil, observeDNSRecords}, convertDNSRecords, false},
	topology.KindZoneAssociation:   {"zone associations", calls{nil, observeZoneAssociations}, convertZoneAssociations, false},
	topology.KindStoreSecret:       {"secrets of the state store", calls{nil}, foundElsewhere, false},
	topology.KindStoreFile:         {"files of the state store", calls{nil}, foundElsewhere, false},
	topology.KindLaunchTemplate:    {"launch templates", calls{observeLaunchTemplates, observeTemplateVersions}, convertLaunchTemplates, false},
	topology.KindAutoScalingGroup:  {"Auto Scaling groups", calls{observeAutoScalingGroups, observeWarmPools}, convertAutoScalingGroups, false},
	topology.KindLifecycleHook:     {"lifecycle hooks", calls{nil, observeLifecycleHooks}, convertLifecycleHooks, false},
	topology.KindScalingPolicy:     {"scaling policies", calls{nil, observeScalingPolicies}, convertScalingPolicies, false},
	topology.KindScheduledAction:   {"scheduled actions", calls{nil, observeScheduledActions}, convertScheduledActions, false},
	topology.KindAlarm:             {"alarms", calls{nil, observeAlarms, observeAlarmTags}, convertAlarms, false},
}

// Images, the hosted zone and instances are no resources, but facts that are checked in the same way;
// roles that are no longer wanted are found in a way of their own, and so is what remains when a
// cluster ends.
var (
	imageRow     = row{"images", calls{observeImages, nil, observeStrayImages}, convertImages, false}
	typeRow      = row{"instance types", calls{observeInstanceTypes}, foundElsewhere, false}
	zoneRow      = row{"hosted zones", calls{observeHostedZone}, convertHostedZone, false}
	apiRow       = row{"the address of the API", calls{nil, nil, observeAPIAddresses}, foundElsewhere, false}
	instanceRow  = row{"instances", calls{observeInstances}, convertInstances, false}
	remainsRow   = row{"what remains", calls{nil, observeRemains}, convertRemains, false}
	strayRoleRow = row{"IAM roles of service accounts", calls{nil, observeRoleNames, observeStrayRoles}, convertStrayRoles, false}
)

// inOrder lists the rows so that each finds what it refers to converted already.
func inOrder() []row {
	order := []row{imageRow, typeRow, zoneRow}
	for _, kind := range topology.Kinds() {
		order = append(order, rows[kind])
	}
	return append(order, strayRoleRow, apiRow, instanceRow, remainsRow)
}

// healthKinds are those of [Scope.HealthOnly]. What they refer to appears as given.
var healthKinds = []topology.Kind{
	topology.KindVolume, topology.KindTargetGroup, topology.KindLoadBalancer, topology.KindClassicELB,
	topology.KindLaunchTemplate, topology.KindAutoScalingGroup, topology.KindLifecycleHook,
}

// rows are those of the scope, in the order of [inOrder].
func (o *observation) rows() []row {
	if !o.scope.HealthOnly {
		return inOrder()
	}
	var order []row
	for _, kind := range topology.Kinds() {
		if slices.Contains(healthKinds, kind) {
			order = append(order, rows[kind])
		}
	}
	return append(order, instanceRow)
}

// foundElsewhere is the conversion of what becomes no resource, and of what [Store] finds later.
func foundElsewhere(*observation) {}
