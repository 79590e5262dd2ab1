package pricelist

import "github.com/quorate/quorate/internal/prices"

// A query selects some prices of AWS's list.
type query struct {
	name    string
	service string
	// at is the attribute with the region; regionCode if empty.
	at string
	// match is what the products there have in common.
	match map[string]string
	// by are the attributes that tell them apart, and rates the prices of those that we take, by the values.
	by    string
	rates map[string]prices.Rate
}

// queries follow the attributes of the price list, which the user guide of AWS Billing
// leaves to the list itself ("Finding services and products").
var queries = []query{
	{
		name: "instances", service: "AmazonEC2",
		match: map[string]string{"operatingSystem": "Linux", "tenancy": "Shared", "preInstalledSw": "NA", "capacitystatus": "Used", "marketoption": "OnDemand"},
	},
	{name: "volumes", service: "AmazonEC2", match: family("Storage"), by: "volumeApiName", rates: map[string]prices.Rate{
		"gp2": prices.GP2Size, "gp3": prices.GP3Size, "io1": prices.IO1Size, "io2": prices.IO2Size,
		"st1": prices.ST1Size, "sc1": prices.SC1Size, "standard": prices.StandardSize,
	}},
	{name: "IOPS", service: "AmazonEC2", match: family("System Operation"), by: "volumeApiName group", rates: map[string]prices.Rate{
		"gp3 EBS IOPS": prices.GP3IOPS, "io1 EBS IOPS": prices.IO1IOPS,
		"io2 EBS IOPS": prices.IO2IOPS, "io2 EBS IOPS Tier 2": prices.IO2IOPSAbove32k, "io2 EBS IOPS Tier 3": prices.IO2IOPSAbove64k,
	}},
	{
		name: "throughput", service: "AmazonEC2", match: family("Provisioned Throughput"),
		by: "volumeApiName", rates: map[string]prices.Rate{"gp3": prices.GP3Throughput},
	},
	{
		name: "NAT gateways", service: "AmazonEC2", match: family("NAT Gateway"),
		by: "usagetype", rates: map[string]prices.Rate{"NatGateway-Hours": prices.NATGatewayHour},
	},
	{
		name: "network load balancers", service: "AWSELB", match: family("Load Balancer-Network"),
		by: "usagetype", rates: map[string]prices.Rate{"LoadBalancerUsage": prices.NetworkLBHour, "LCUUsage": prices.NetworkLBUnit},
	},
	{
		name: "classic load balancers", service: "AWSELB", match: family("Load Balancer"),
		by: "usagetype", rates: map[string]prices.Rate{"LoadBalancerUsage": prices.ClassicLBHour},
	},
	{
		name: "public IPv4 addresses", service: "AmazonVPC", match: map[string]string{"group": "VPCPublicIPv4Address"},
		by: "usagetype", rates: map[string]prices.Rate{"PublicIPv4:InUseAddress": prices.PublicIPv4Hour},
	},
	{
		name: "traffic between zones", service: "AWSDataTransfer", at: "fromRegionCode", match: map[string]string{"transferType": "IntraRegion"},
		by: "usagetype", rates: map[string]prices.Rate{"DataTransfer-Regional-Bytes": prices.CrossZoneTraffic},
	},
}

func family(name string) map[string]string { return map[string]string{"productFamily": name} }
