package actual

import (
	"context"
	"slices"

	"github.com/quorate/quorate/topology"
)

// maxRounds is the number of sequential rounds of calls in an observation.
const maxRounds = 3

// A kindObserver defines how one kind of AWS resource is read from AWS and converted.
type kindObserver struct {
	// description names the kind in error messages.
	description string
	// calls has one function per round, or nil to skip that round. The calls of all kinds in a round run concurrently, and may
	// use any response from an earlier round.
	calls []func(context.Context, *discovery) error
	// convert turns the responses into resources.
	convert func(*discovery)
	// canBeShared is true if a manifest can refer to existing resources of this kind by ID.
	canBeShared bool
}

// roundCalls is the type of [kindObserver.calls].
type roundCalls = []func(context.Context, *discovery) error

var kindObservers = map[topology.Kind]kindObserver{
	topology.KindDHCPOptions:     {"DHCP options", roundCalls{observeDHCPOptions}, convertDHCPOptions, false},
	topology.KindVPC:             {"VPCs", roundCalls{observeVPCs, observeVPCAttributes}, convertVPCs, true},
	topology.KindVPCCIDR:         {"additional ranges of VPCs", roundCalls{nil}, convertVPCCIDRs, true},
	topology.KindInternetGateway: {"internet gateways", roundCalls{observeInternetGateways}, convertInternetGateways, true},
	topology.KindEgressOnlyGateway: {
		"egress-only internet gateways",
		roundCalls{observeEgressOnlyGateways, observeRoutedEgressOnlyGateways},
		convertEgressOnlyGateways,
		true,
	},
	topology.KindSubnet:            {"subnets", roundCalls{observeSubnets}, convertSubnets, true},
	topology.KindElasticIP:         {"elastic IPs", roundCalls{observeElasticIPs}, convertElasticIPs, true},
	topology.KindNATGateway:        {"NAT gateways", roundCalls{observeNATGateways}, convertNATGateways, true},
	topology.KindRouteTable:        {"route tables", roundCalls{observeRouteTables}, convertRouteTables, false},
	topology.KindSecurityGroup:     {"security groups", roundCalls{observeSecurityGroups}, convertSecurityGroups, true},
	topology.KindSecurityGroupRule: {"security group rules", roundCalls{nil, observeSecurityGroupRules}, convertSecurityGroupRules, false},
	topology.KindOIDCProvider: {
		"OIDC providers",
		tolerateAccessDenied(topology.KindOIDCProvider, observeOIDCProviders, observeOIDCProviderDetails),
		convertOIDCProviders,
		false,
	},
	topology.KindIAMRole: {
		"IAM roles",
		tolerateAccessDenied(topology.KindIAMRole, observeIAMRoles, observePolicyNames, observeInlinePolicies),
		convertIAMRoles,
		false,
	},
	topology.KindInstanceProfile: {
		"instance profiles",
		tolerateAccessDenied(topology.KindInstanceProfile, observeInstanceProfiles, observeProfilesOfRoles),
		convertInstanceProfiles,
		true,
	},
	topology.KindKeyPair:   {"key pairs", roundCalls{observeKeyPairs}, convertKeyPairs, true},
	topology.KindVolume:    {"volumes", roundCalls{observeVolumes}, convertVolumes, false},
	topology.KindQueue:     {"queues", roundCalls{observeQueues, observeQueueAttributes}, convertQueues, false},
	topology.KindEventRule: {"event rules", roundCalls{nil, observeEventRules, observeEventRuleDetails}, convertEventRules, false},
	topology.KindTargetGroup: {
		"target groups",
		roundCalls{observeTargetGroups, nil, observeTargetGroupAttributes},
		convertTargetGroups,
		true,
	},
	topology.KindLoadBalancer: {
		"load balancers",
		roundCalls{observeLoadBalancers, observeLoadBalancerTags, observeLoadBalancerAttributes},
		convertLoadBalancers,
		false,
	},
	topology.KindListener:        {"listeners", roundCalls{nil, nil, observeListeners}, convertListeners, false},
	topology.KindClassicELB:      {"classic load balancers", roundCalls{nil, nil, observeClassicELBs}, convertClassicELBs, false},
	topology.KindDNSRecord:       {"DNS records", roundCalls{nil, observeDNSRecords}, convertDNSRecords, false},
	topology.KindZoneAssociation: {"zone associations", roundCalls{nil, observeZoneAssociations}, convertZoneAssociations, false},
	topology.KindStoreSecret:     {"secrets of the state store", roundCalls{nil}, convertNothing, false},
	topology.KindStoreFile:       {"files of the state store", roundCalls{nil}, convertNothing, false},
	topology.KindLaunchTemplate: {
		"launch templates",
		roundCalls{observeLaunchTemplates, observeTemplateVersions},
		convertLaunchTemplates,
		false,
	},
	topology.KindAutoScalingGroup: {
		"Auto Scaling groups",
		roundCalls{observeAutoScalingGroups, observeWarmPools},
		convertAutoScalingGroups,
		false,
	},
	topology.KindLifecycleHook: {"lifecycle hooks", roundCalls{nil, observeLifecycleHooks}, convertLifecycleHooks, false},
	topology.KindScalingPolicy: {"scaling policies", roundCalls{nil, observeScalingPolicies}, convertScalingPolicies, false},
	topology.KindAlarm:         {"alarms", roundCalls{nil, observeAlarms, observeAlarmTags}, convertAlarms, false},
}

// Observers for data that is not a managed resource, such as images, for service account roles that were removed from the
// manifest, and for what remains of a cluster that is being deleted.
var (
	imageObserver           = kindObserver{"images", roundCalls{observeImages, nil, observeTemplateOnlyImages}, convertImages, false}
	instanceTypeObserver    = kindObserver{"instance types", roundCalls{observeInstanceTypes}, convertNothing, false}
	hostedZoneObserver      = kindObserver{"hosted zones", roundCalls{observeHostedZone}, convertHostedZone, false}
	apiAddressObserver      = kindObserver{"the address of the API", roundCalls{nil, nil, observeAPIAddresses}, convertNothing, false}
	instanceObserver        = kindObserver{"instances", roundCalls{observeInstances}, convertInstances, false}
	scheduledActionObserver = kindObserver{"scheduled actions", roundCalls{observeScheduledActions}, convertNothing, false}
	leftoverObserver        = kindObserver{"what remains", roundCalls{nil, observeLeftovers}, convertLeftovers, false}
	orphanedRoleObserver    = kindObserver{
		"IAM roles of service accounts",
		roundCalls{nil, observeOrphanedRoleNames, observeOrphanedRoles},
		convertOrphanedRoles,
		false,
	}
)

// allObservers returns all observers in dependency order, so that each conversion can resolve its references.
func allObservers() []kindObserver {
	order := []kindObserver{imageObserver, instanceTypeObserver, hostedZoneObserver}
	for _, kind := range topology.Kinds() {
		order = append(order, kindObservers[kind])
	}
	return append(order, orphanedRoleObserver, apiAddressObserver, scheduledActionObserver, instanceObserver, leftoverObserver)
}

// healthKinds are the kinds that are read if the caller only needs to check health or make repairs. These resources then refer to
// other kinds by raw AWS ID.
var healthKinds = []topology.Kind{
	topology.KindVolume, topology.KindTargetGroup, topology.KindLoadBalancer, topology.KindClassicELB,
	topology.KindLaunchTemplate, topology.KindAutoScalingGroup, topology.KindLifecycleHook,
}

// selectObservers returns all observers or, for a health check, those of healthKinds and instances, in dependency order.
func (o *discovery) selectObservers() []kindObserver {
	if !o.scope.HealthOnly {
		return allObservers()
	}

	var order []kindObserver
	for _, kind := range topology.Kinds() {
		if slices.Contains(healthKinds, kind) {
			order = append(order, kindObservers[kind])
		}
	}
	return append(order, instanceObserver)
}

// convertNothing is the conversion for data that does not become a resource, and for the files and secrets of the state store,
// which [ObserveStore] reads later.
func convertNothing(*discovery) {}
