package discovery

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// The sequential rounds of calls in an observation, and their number.
const (
	firstRound = iota
	secondRound
	thirdRound
	maxRounds
)

// A kindObserver defines how one kind of AWS resource is read from AWS and converted.
type kindObserver struct {
	// calls has one function per round, or nil to skip that round. The calls of all kinds in a round run concurrently, and may
	// use any response from an earlier round.
	calls roundCalls
	// convert turns the responses into resources.
	convert func(*discovery)
	// canBeShared is true if a manifest can refer to existing resources of this kind by ID.
	canBeShared bool
}

// roundCalls is the type of [kindObserver.calls].
type roundCalls = []func(context.Context, *discovery) error

// noCalls is for a kind that is converted from the responses for another, or that [ObserveStore] reads.
var noCalls = roundCalls{nil}

// kindObservers has an entry for every kind of resource.
var kindObservers = map[topology.Kind]kindObserver{
	topology.KindDHCPOptions: {
		calls:   roundCalls{observeDHCPOptions},
		convert: convertDHCPOptions,
	},
	topology.KindVPC: {
		calls:       roundCalls{observeVPCs, observeVPCAttributes},
		convert:     convertVPCs,
		canBeShared: true,
	},
	topology.KindVPCCIDR: {
		calls:       noCalls,
		convert:     convertVPCCIDRs,
		canBeShared: true,
	},
	topology.KindInternetGateway: {
		calls:       roundCalls{observeInternetGateways},
		convert:     convertInternetGateways,
		canBeShared: true,
	},
	topology.KindEgressOnlyGateway: {
		calls:       roundCalls{observeEgressOnlyGateways, observeRoutedEgressOnlyGateways},
		convert:     convertEgressOnlyGateways,
		canBeShared: true,
	},
	topology.KindSubnet: {
		calls:       roundCalls{observeSubnets},
		convert:     convertSubnets,
		canBeShared: true,
	},
	topology.KindElasticIP: {
		calls:       roundCalls{observeElasticIPs},
		convert:     convertElasticIPs,
		canBeShared: true,
	},
	topology.KindNATGateway: {
		calls:       roundCalls{observeNATGateways},
		convert:     convertNATGateways,
		canBeShared: true,
	},
	topology.KindRouteTable: {
		calls:   roundCalls{observeRouteTables},
		convert: convertRouteTables,
	},
	topology.KindSecurityGroup: {
		calls:       roundCalls{observeSecurityGroups},
		convert:     convertSecurityGroups,
		canBeShared: true,
	},
	topology.KindSecurityGroupRule: {
		calls:   roundCalls{secondRound: observeSecurityGroupRules},
		convert: convertSecurityGroupRules,
	},
	topology.KindOIDCProvider: {
		calls:   tolerateAccessDenied(topology.KindOIDCProvider, observeOIDCProviders, observeOIDCProviderDetails),
		convert: convertOIDCProviders,
	},
	topology.KindIAMRole: {
		calls:   tolerateAccessDenied(topology.KindIAMRole, observeIAMRoles, observePolicyNames, observeInlinePolicies),
		convert: convertIAMRoles,
	},
	topology.KindInstanceProfile: {
		calls:       tolerateAccessDenied(topology.KindInstanceProfile, observeInstanceProfiles, observeProfilesOfRoles),
		convert:     convertInstanceProfiles,
		canBeShared: true,
	},
	topology.KindKeyPair: {
		calls:       roundCalls{observeKeyPairs},
		convert:     convertKeyPairs,
		canBeShared: true,
	},
	topology.KindVolume: {
		calls:   roundCalls{observeVolumes},
		convert: convertVolumes,
	},
	topology.KindQueue: {
		calls:   roundCalls{observeQueues, observeQueueAttributes},
		convert: convertQueues,
	},
	topology.KindEventRule: {
		calls:   roundCalls{secondRound: observeEventRules, thirdRound: observeEventRuleDetails},
		convert: convertEventRules,
	},
	topology.KindTargetGroup: {
		calls:       roundCalls{firstRound: observeTargetGroups, thirdRound: observeTargetGroupAttributes},
		convert:     convertTargetGroups,
		canBeShared: true,
	},
	topology.KindLoadBalancer: {
		calls:   roundCalls{observeLoadBalancers, observeLoadBalancerTags, observeLoadBalancerAttributes},
		convert: convertLoadBalancers,
	},
	topology.KindListener: {
		calls:   roundCalls{thirdRound: observeListeners},
		convert: convertListeners,
	},
	topology.KindClassicELB: {
		calls:   roundCalls{thirdRound: observeClassicELBs},
		convert: convertClassicELBs,
	},
	topology.KindDNSRecord: {
		calls:   roundCalls{secondRound: observeDNSRecords},
		convert: convertDNSRecords,
	},
	topology.KindZoneAssociation: {
		calls:   roundCalls{secondRound: observeZoneAssociations},
		convert: convertZoneAssociations,
	},
	topology.KindStoreSecret: {
		calls:   noCalls,
		convert: convertNothing,
	},
	topology.KindStoreFile: {
		calls:   noCalls,
		convert: convertNothing,
	},
	topology.KindLaunchTemplate: {
		calls:   roundCalls{observeLaunchTemplates, observeTemplateVersions},
		convert: convertLaunchTemplates,
	},
	topology.KindAutoScalingGroup: {
		calls:   roundCalls{observeAutoScalingGroups, observeWarmPools},
		convert: convertAutoScalingGroups,
	},
	topology.KindLifecycleHook: {
		calls:   roundCalls{secondRound: observeLifecycleHooks},
		convert: convertLifecycleHooks,
	},
	topology.KindScalingPolicy: {
		calls:   roundCalls{secondRound: observeScalingPolicies},
		convert: convertScalingPolicies,
	},
	topology.KindAlarm: {
		calls:   roundCalls{secondRound: observeAlarms, thirdRound: observeAlarmTags},
		convert: convertAlarms,
	},
}

// Observers for data that is not a managed resource, such as images, for service account roles that were removed from the
// manifest, and for what remains of a cluster that is being deleted.
var (
	imageObserver = kindObserver{
		calls:   roundCalls{firstRound: observeImages, thirdRound: observeTemplateOnlyImages},
		convert: convertImages,
	}
	instanceTypeObserver = kindObserver{
		calls:   roundCalls{observeInstanceTypes},
		convert: convertNothing,
	}
	hostedZoneObserver = kindObserver{
		calls:   roundCalls{observeHostedZone},
		convert: convertHostedZone,
	}
	apiAddressObserver = kindObserver{
		calls:   roundCalls{thirdRound: observeAPIAddresses},
		convert: convertNothing,
	}
	instanceObserver = kindObserver{
		calls:   roundCalls{observeInstances, observeInstanceRoutes},
		convert: convertInstances,
	}
	scheduledActionObserver = kindObserver{
		calls:   roundCalls{observeScheduledActions},
		convert: convertNothing,
	}
	leftoverObserver = kindObserver{
		calls:   roundCalls{secondRound: observeLeftovers},
		convert: convertLeftovers,
	}
	orphanedRoleObserver = kindObserver{
		calls:   roundCalls{secondRound: observeOrphanedRoleNames, thirdRound: observeOrphanedRoles},
		convert: convertOrphanedRoles,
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

// tolerateAccessDenied wraps the AWS calls that read one kind of resource, so that "access denied" marks the kind as unreadable
// instead of failing, if the cluster's kops lifecycle overrides allow that. The kind's later calls are then skipped. This only
// works for IAM kinds, which other resources refer to by name.
func tolerateAccessDenied(kind topology.Kind, all ...func(context.Context, *discovery) error) (tolerant roundCalls) {
	for _, call := range all {
		tolerant = append(tolerant, func(ctx context.Context, o *discovery) error {
			if o.isUnreadable(kind) {
				return nil
			}

			err := call(ctx, o)
			if _, denied := awscall.DeniedAction(err); denied && o.mayBeUnreadable(kind) {
				o.denied.Store(kind, true)
				return nil
			}
			return err
		})
	}
	return tolerant
}

// mayBeUnreadable reports whether the observation can do without a kind. That requires that the manifest names no existing
// resource of the kind, and that all its kops tasks have the lifecycle Ignore or WarnIfInsufficientAccess.
func (o *discovery) mayBeUnreadable(kind topology.Kind) bool {
	if kind == topology.KindOIDCProvider { // roles need the ARN of a desired provider
		return len(o.wantedNames(kind)) == 0 && o.mayBeUnreadable(topology.KindIAMRole)
	}

	if len(o.shared[kind]) > 0 {
		return false
	}

	for _, task := range topology.TasksOf(kind) {
		lifecycle := o.scope.Lifecycles.Find(task.Name, "").Lifecycle
		if lifecycle != topology.Ignore && lifecycle != topology.WarnIfInsufficientAccess {
			return false
		}
	}
	return true
}

func (o *discovery) isUnreadable(kind topology.Kind) bool {
	_, denied := o.denied.Load(kind)
	return denied
}

func (o *discovery) unreadableKinds() []topology.Kind {
	return slices.DeleteFunc(topology.Kinds(), func(kind topology.Kind) bool { return !o.isUnreadable(kind) })
}

// isExternallyManaged reports whether a resource is desired, but its lifecycle leaves its creation to another tool. Such a
// resource does not need the cluster's tags.
func (o *discovery) isExternallyManaged(kind topology.Kind, name string) bool {
	return slices.Contains(o.wantedNames(kind), name) && !o.scope.Lifecycles.Manages(topology.Ref{Kind: kind, Name: name})
}
