package main

import "github.com/quorate/quorate/internal/prices"

// A query selects one family of products from the price list.
type query struct {
	name    string // for error messages
	service string
	// regionAttribute is the product attribute that has the region. The default is regionCode.
	regionAttribute string
	// match has the attribute values that a product must have.
	match map[string]string
	// keyAttributes names the attributes that identify a product, separated by spaces.
	keyAttributes string
	// rates maps the values of keyAttributes to the rate that the product sets. It is nil in the query for instance types.
	rates map[string]prices.Rate
}

// queries cover all prices of the table. AWS documents the attributes only in the price list itself: see "Finding services
// and products" in the AWS Billing user guide.
var queries = []query{
	{
		name: "instances", service: "AmazonEC2",
		match: map[string]string{"operatingSystem": "Linux", "tenancy": "Shared", "preInstalledSw": "NA", "capacitystatus": "Used", "marketoption": "OnDemand"},
	},
	{name: "volumes", service: "AmazonEC2", match: productFamily("Storage"), keyAttributes: "volumeApiName", rates: map[string]prices.Rate{
		"gp2": prices.GP2Size, "gp3": prices.GP3Size, "io1": prices.IO1Size, "io2": prices.IO2Size,
		"st1": prices.ST1Size, "sc1": prices.SC1Size, "standard": prices.StandardSize,
	}},
	{name: "IOPS", service: "AmazonEC2", match: productFamily("System Operation"), keyAttributes: "volumeApiName group", rates: map[string]prices.Rate{
		"gp3 EBS IOPS": prices.GP3IOPS, "io1 EBS IOPS": prices.IO1IOPS,
		"io2 EBS IOPS": prices.IO2IOPS, "io2 EBS IOPS Tier 2": prices.IO2IOPSAbove32k, "io2 EBS IOPS Tier 3": prices.IO2IOPSAbove64k,
	}},
	{
		name: "throughput", service: "AmazonEC2", match: productFamily("Provisioned Throughput"),
		keyAttributes: "volumeApiName", rates: map[string]prices.Rate{"gp3": prices.GP3Throughput},
	},
	{
		name: "NAT gateways", service: "AmazonEC2", match: productFamily("NAT Gateway"),
		keyAttributes: "usagetype", rates: map[string]prices.Rate{"NatGateway-Hours": prices.NATGatewayHour},
	},
	{
		name: "network load balancers", service: "AWSELB", match: productFamily("Load Balancer-Network"),
		keyAttributes: "usagetype", rates: map[string]prices.Rate{"LoadBalancerUsage": prices.NetworkLBHour, "LCUUsage": prices.NetworkLBUnit},
	},
	{
		name: "classic load balancers", service: "AWSELB", match: productFamily("Load Balancer"),
		keyAttributes: "usagetype", rates: map[string]prices.Rate{"LoadBalancerUsage": prices.ClassicLBHour},
	},
	{
		name: "public IPv4 addresses", service: "AmazonVPC", match: map[string]string{"group": "VPCPublicIPv4Address"},
		keyAttributes: "usagetype", rates: map[string]prices.Rate{"PublicIPv4:InUseAddress": prices.PublicIPv4Hour},
	},
	{
		name: "traffic between zones", service: "AWSDataTransfer", regionAttribute: "fromRegionCode", match: map[string]string{"transferType": "IntraRegion"},
		keyAttributes: "usagetype", rates: map[string]prices.Rate{"DataTransfer-Regional-Bytes": prices.CrossZoneTraffic},
	},
}

func productFamily(name string) map[string]string { return map[string]string{"productFamily": name} }
