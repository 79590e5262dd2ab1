package diff

import "github.com/quorate/quorate/internal/topology"

// kindRules defines for each resource kind how resources are compared, and whether they are kept when no longer desired.
var kindRules = map[topology.Kind]kindRule{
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
	topology.KindVolume:            {fields: volumeFields, keepReason: volumeKeptReason},
	topology.KindQueue:             {fields: queueFields},
	topology.KindEventRule:         {fields: eventRuleFields},
	topology.KindTargetGroup:       {fields: targetGroupFields},
	topology.KindLoadBalancer:      {fields: loadBalancerFields},
	topology.KindListener:          {fields: listenerFields},
	topology.KindClassicELB:        {fields: classicELBFields},
	topology.KindDNSRecord:         {fields: dnsRecordFields},
	topology.KindZoneAssociation:   {fields: zoneAssociationFields},
	topology.KindStoreSecret:       {fields: storeSecretFields, keepReason: storeSecretKeptReason},
	topology.KindStoreFile:         {fields: storeFileFields},
	topology.KindLaunchTemplate:    {fields: launchTemplateFields},
	topology.KindAutoScalingGroup:  {fields: autoScalingGroupFields},
	topology.KindLifecycleHook:     {fields: lifecycleHookFields},
	topology.KindScalingPolicy:     {fields: scalingPolicyFields},
	topology.KindAlarm:             {fields: alarmFields},
}

// A kindRule is the entry of one resource kind in [kindRules].
type kindRule struct {
	fields []fieldComparator
	// keepReason explains why resources of this kind are kept when the manifests no longer have them. It is empty for kinds that
	// are then deleted.
	keepReason string
}

// Compare returns the fields that differ between two states of a resource, in the order of its kind's table.
func Compare(want, have topology.Resource) []FieldChange {
	var changes []FieldChange
	for _, compareField := range kindRules[want.Ref().Kind].fields {
		changes = append(changes, compareField(want, have)...)
	}
	return changes
}
