package resource

import (
	"context"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// env is what the handlers of all kinds work with.
type env struct {
	clients awsapi.Clients
	cluster string
	// commit goes into the client tokens; see token.go.
	commit string
	now    func() time.Time
	// keys makes what is in the secrets of the state store.
	keys *keyring
}

// rowsFor says for every kind who makes, changes and removes its resources.
func rowsFor(e env) map[topology.Kind]row {
	store := newStateStore(e.clients.S3)
	return map[topology.Kind]row{
		topology.KindDHCPOptions:       e.dhcpOptions(),
		topology.KindVPC:               e.vpcs(),
		topology.KindVPCCIDR:           e.vpcCIDRs(),
		topology.KindInternetGateway:   e.internetGateways(),
		topology.KindEgressOnlyGateway: e.egressOnlyGateways(),
		topology.KindSubnet:            e.subnets(),
		topology.KindElasticIP:         e.elasticIPs(),
		topology.KindNATGateway:        e.natGateways(),
		topology.KindRouteTable:        e.routeTables(),
		topology.KindSecurityGroup:     e.securityGroups(),
		topology.KindSecurityGroupRule: e.securityGroupRules(),
		topology.KindOIDCProvider:      e.oidcProviders(),
		topology.KindIAMRole:           e.iamRoles(),
		topology.KindInstanceProfile:   e.instanceProfiles(),
		topology.KindKeyPair:           e.keyPairs(),
		topology.KindVolume:            e.volumes(),
		topology.KindQueue:             e.queues(),
		topology.KindEventRule:         e.eventRules(),
		topology.KindTargetGroup:       e.targetGroups(),
		topology.KindLoadBalancer:      e.loadBalancers(),
		topology.KindListener:          e.listeners(),
		topology.KindClassicELB:        e.classicELBs(),
		topology.KindDNSRecord:         e.dnsRecords(),
		topology.KindZoneAssociation:   e.zoneAssociations(),
		topology.KindStoreSecret:       e.storeSecrets(store),
		topology.KindStoreFile:         e.storeFiles(store),
		topology.KindLaunchTemplate:    e.launchTemplates(),
		topology.KindAutoScalingGroup:  e.autoScalingGroups(),
		topology.KindLifecycleHook:     e.lifecycleHooks(),
		topology.KindScalingPolicy:     e.scalingPolicies(),
		topology.KindScheduledAction:   e.scheduledActions(),
		topology.KindAlarm:             e.alarms(),
	}
}

// A row is a kind's line of [rowsFor]: its [handler] without the type.
type row struct {
	create func(ctx context.Context, want topology.Resource, ids topology.Bindings) (learned topology.Bindings, err error)
	update func(ctx context.Context, change diff.Change, ids topology.Bindings) (learned topology.Bindings, err error)
	remove func(ctx context.Context, have topology.Resource, ids topology.Bindings) error
}
