package resource

import (
	"context"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// env holds the dependencies that the handlers of all kinds share.
type env struct {
	clients awsapi.Clients
	cluster string
	// commit is the Git commit being applied. It is hashed into the idempotency tokens of create requests.
	commit string
	now    func() time.Time
	// secrets generates the content of new state store secrets.
	secrets *secretGenerator
	plan    diff.Plan
}

// kindHandlers returns the handler for each kind of resource.
func kindHandlers(e env) map[topology.Kind]kindHandler {
	store := newStateStore(e.clients.S3)
	return map[topology.Kind]kindHandler{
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
		topology.KindAlarm:             e.alarms(),
	}
}

// A kindHandler creates, updates and deletes the resources of one kind. Unlike a [handler] it has no type parameter. create and
// update return the AWS IDs that are new or have changed.
type kindHandler struct {
	create func(ctx context.Context, want topology.Resource, ids topology.Bindings) (newIDs topology.Bindings, err error)
	update func(ctx context.Context, change diff.Change, ids topology.Bindings) (newIDs topology.Bindings, err error)
	remove func(ctx context.Context, have topology.Resource, ids topology.Bindings) error
}
