package diff

import "github.com/quorate/quorate/topology"

// rows says for every kind how its resources are compared, and what it means that
// one is no longer wanted.
var rows = map[topology.Kind]row{
	topology.KindDHCPOptions:       {fields: dhcpOptionsFields},
	topology.KindVPC:               {fields: vpcFields},
	topology.KindVPCCIDR:           {fields: vpcCIDRFields},
	topology.KindInternetGateway:   {fields: internetGatewayFields},
	topology.KindEgressOnlyGateway: {fields: egressOnlyGatewayFields},
	topology.KindSubnet:            {fields: subnetFields},
	topology.KindElasticIP:         {fields: elasticIPFields},
	topology.KindNATGateway:        {fields: natGatewayFields},
	topology.KindRouteTable:        {fields: routeTableFields},
	topology.KindSecurityGroup:     {fields: securityGroupFields},
	topology.KindSecurityGroupRule: {fields: securityGroupRuleFields},
	topology.KindOIDCProvider:      {fields: oidcProviderFields},
	topology.KindIAMRole:           {fields: iamRoleFields},
	topology.KindInstanceProfile:   {fields: instanceProfileFields},
	topology.KindKeyPair:           {fields: keyPairFields},
	topology.KindVolume:            {fields: volumeFields, keep: volumeKeptReason},
	topology.KindQueue:             {fields: queueFields},
	topology.KindEventRule:         {fields: eventRuleFields},
	topology.KindTargetGroup:       {fields: targetGroupFields},
	topology.KindLoadBalancer:      {fields: loadBalancerFields},
	topology.KindListener:          {fields: listenerFields},
	topology.KindClassicELB:        {fields: classicELBFields},
	topology.KindDNSRecord:         {fields: dnsRecordFields},
	topology.KindZoneAssociation:   {fields: zoneAssociationFields},
	topology.KindStoreSecret:       {fields: storeSecretFields, keep: storeSecretKept},
	topology.KindStoreFile:         {fields: storeFileFields},
	topology.KindLaunchTemplate:    {fields: launchTemplateFields},
	topology.KindAutoScalingGroup:  {fields: autoScalingGroupFields},
	topology.KindLifecycleHook:     {fields: lifecycleHookFields},
	topology.KindScalingPolicy:     {fields: scalingPolicyFields},
	topology.KindScheduledAction:   {fields: scheduledActionFields},
	topology.KindAlarm:             {fields: alarmFields},
}

// A row is a kind's line of [rows].
type row struct {
	fields []field
	// keep is a sentence for kinds that no plan ever removes; empty for the others.
	keep string
}

func (r row) compare(want, have topology.Resource) []FieldChange {
	var changes []FieldChange
	for _, f := range r.fields {
		changes = append(changes, f(want, have)...)
	}
	return changes
}
