package rendering

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/topology"
)

// queryActions answer the calls that kops makes for its Terraform target, by service and action. Each returns the content of the
// response element.
var queryActions = map[string]func(*proxy, url.Values) markup{
	"ec2 DescribeAvailabilityZones":              (*proxy).describeAvailabilityZones,
	"ec2 DescribeEgressOnlyInternetGateways":     (*proxy).describeEgressOnlyGateways,
	"ec2 DescribeImages":                         (*proxy).describeImages,
	"ec2 DescribeInstanceTypes":                  (*proxy).describeInstanceTypes,
	"ec2 DescribeInternetGateways":               (*proxy).describeInternetGateways,
	"ec2 DescribeNetworkInterfaces":              (*proxy).describeNetworkInterfaces,
	"ec2 DescribeRegions":                        (*proxy).describeRegions,
	"ec2 DescribeReservedInstancesOfferings":     (*proxy).describeOfferings,
	"ec2 DescribeSubnets":                        (*proxy).describeSubnets,
	"ec2 DescribeVpcs":                           (*proxy).describeVPCs,
	"elasticloadbalancing DescribeLoadBalancers": (*proxy).describeLoadBalancers,
	"elasticloadbalancing DescribeTags":          (*proxy).describeLoadBalancerTags,
	"iam GetInstanceProfile":                     (*proxy).getInstanceProfile,
	"sts GetCallerIdentity":                      (*proxy).getCallerIdentity,
}

func (p *proxy) serveAWS(w http.ResponseWriter, r *http.Request) {
	service, _, _ := strings.Cut(r.Host, ".")
	action := r.PostFormValue("Action")
	answer := queryActions[service+" "+action]
	switch {
	case p.validatesOnly && service == "sts": // kops's first call after the validation
		p.fail(w, errValidated)
	case service == "route53" && r.Method == http.MethodGet:
		p.serveRoute53(w, r)
	case r.Header.Get("X-Amz-Target") == "AmazonSSM.GetParameter":
		p.getParameter(w, r)
	case answer == nil:
		p.fail(w, p.unknownCall(service+" "+cmp.Or(action, r.Header.Get("X-Amz-Target"), r.Method)))
	case service == "ec2":
		writeXML(w, http.StatusOK, element(action+"Response", answer(p, r.PostForm)))
	default:
		if result := answer(p, r.PostForm); result != "" {
			writeXML(w, http.StatusOK, element(action+"Response", element(action+"Result", result)))
			return
		}
		message := element("Message", "there is no instance profile "+r.PostFormValue("InstanceProfileName")) // only that can be missing
		writeXML(w, http.StatusNotFound, element("ErrorResponse", element("Error", element("Code", "NoSuchEntity"), message)))
	}
}

func (p *proxy) unknownCall(call string) error {
	return fmt.Errorf("kops %s calls %.80q, which this version of Quorate cannot answer; update Quorate, or use an older kops", p.job.kops.Version, call)
}

func (p *proxy) getCallerIdentity(url.Values) markup {
	account := cmp.Or(p.Account.ID, "000000000000")
	return element("Account", account) + element("Arn", fmt.Sprintf("arn:%s:iam::%s:root", cmp.Or(p.Account.Partition, "aws"), account))
}

func (p *proxy) getInstanceProfile(form url.Values) markup {
	role, found := p.Profiles[form.Get("InstanceProfileName")]
	if !found {
		return ""
	}
	return element("InstanceProfile", element("Roles", element("member", element("RoleName", role))))
}

func (p *proxy) describeRegions(url.Values) markup {
	return element("regionInfo", element("item", element("regionName", p.Account.Region)))
}

func (p *proxy) describeAvailabilityZones(url.Values) markup {
	return element("availabilityZoneInfo", elements("item", p.Account.Zones, func(zone string) markup {
		return element("zoneName", zone) + element("regionName", p.Account.Region) + element("zoneState", "available")
	}))
}

// describeOfferings says that every zone has every instance type. The preflight asks AWS.
func (p *proxy) describeOfferings(form url.Values) markup {
	return element("reservedInstancesOfferingsSet", elements("item", p.Account.Zones, func(zone string) markup {
		return element("instanceType", form.Get("InstanceType")) + element("availabilityZone", zone)
	}))
}

func (p *proxy) describeInstanceTypes(form url.Values) markup {
	name := form.Get("InstanceType.1")
	t, found := p.InstanceTypes[name]
	if !found {
		if t, found = instancetype.Find(name); !found {
			return element("instanceTypeSet")
		}
	}
	var architectures markup
	for _, architecture := range t.Architectures {
		architectures += element("item", architecture)
	}
	info := element("instanceType", name) + element("processorInfo", element("supportedArchitectures", architectures)) +
		element("vCpuInfo", element("defaultVCpus", t.VCPUs)) + element("memoryInfo", element("sizeInMiB", t.MemoryMiB)) +
		element("networkInfo", element("maximumNetworkInterfaces", t.Interfaces), element("ipv4AddressesPerInterface", t.AddressesEach))
	if t.GPUs > 0 {
		info += element("gpuInfo")
	}
	if t.Disks > 0 { // kops counts them, and uses nothing else of theirs
		info += element("instanceStorageInfo", element("disks", element("item", element("count", t.Disks), element("sizeInGB", 1))))
	}
	return element("instanceTypeSet", element("item", info))
}

// findImage finds an image as the manifest names it, or without the owner, whose alias kops has resolved.
func (p *proxy) findImage(name string) (image Image, found bool) {
	_, withoutOwner, hasOwner := strings.Cut(name, "/")
	for _, known := range slices.Sorted(maps.Keys(p.Images)) {
		_, other, _ := strings.Cut(known, "/")
		if known == name || p.Images[known].ID == name || p.Images[name].ID == "" && hasOwner && other == withoutOwner {
			name = known
			image = p.Images[known]
			found = true
			break
		}
	}
	if !found && p.Sketch { // a default of the channel
		image = placeholderImage(name, "x86_64")
		found = true
		if strings.Contains(name, "arm64") {
			image.Architecture = "arm64"
		}
	}
	if found {
		p.record(func(o *updateOutput) { o.Images[image.ID] = cmp.Or(o.Images[image.ID], name) })
	}
	return image, found
}

func (p *proxy) describeImages(form url.Values) markup {
	name := strings.TrimPrefix(form.Get("Owner.1")+"/"+form.Get("Filter.1.Value.1"), "self/")
	image, found := p.findImage(cmp.Or(form.Get("ImageId.1"), name))
	if !found {
		return element("imagesSet")
	}
	return element("imagesSet", element("item", element("imageId", image.ID), element("architecture", image.Architecture), element("rootDeviceName", image.RootDevice)))
}

func (p *proxy) getParameter(w http.ResponseWriter, r *http.Request) {
	var request struct{ Name string }
	_ = json.NewDecoder(r.Body).Decode(&request) // then there is no such parameter
	var response any = map[string]string{"__type": "ParameterNotFound", "message": "there is no parameter " + request.Name}
	if image, found := p.findImage("ssm:" + request.Name); found {
		response = map[string]any{"Parameter": map[string]string{"Value": image.ID}}
	} else {
		w.WriteHeader(http.StatusBadRequest)
	}
	_ = json.NewEncoder(w).Encode(response) // kops has gone
}

func (p *proxy) describeVPCs(form url.Values) markup {
	if form.Get("VpcId.1") != p.Network.ID {
		return element("vpcSet")
	}
	return element("vpcSet", element("item", element("vpcId", p.Network.ID), element("cidrBlock", p.Network.CIDR)))
}

func (p *proxy) describeSubnets(url.Values) markup {
	return element("subnetSet", elements("item", p.Network.Subnets, func(s Subnet) markup {
		return element("subnetId", s.ID) + element("availabilityZone", s.Zone) + element("cidrBlock", s.CIDR)
	}))
}

// describeInternetGateways makes one up: the topology names the gateways of a shared VPC like the VPC.
func (p *proxy) describeInternetGateways(url.Values) markup {
	return element("internetGatewaySet", element("item", element("internetGatewayId", "igw-"+placeholder)))
}

func (p *proxy) describeEgressOnlyGateways(url.Values) markup {
	attachment := element("attachmentSet", element("item", element("vpcId", p.Network.ID)))
	return element("egressOnlyInternetGatewaySet", element("item", element("egressOnlyInternetGatewayId", "eigw-"+placeholder), attachment))
}

// isClassic tells the two generations of the load balancing API apart, which share their host and the names of their actions.
func isClassic(form url.Values) bool { return form.Get("Version") == "2012-06-01" }

func (p *proxy) describeLoadBalancers(form url.Values) markup {
	var members markup
	if lb := p.LoadBalancer; lb.DNSName != "" && lb.Classic == isClassic(form) {
		members = element("member", element("LoadBalancerName", placeholder), element("LoadBalancerArn", placeholder), element("DNSName", lb.DNSName))
	}
	if isClassic(form) {
		return element("LoadBalancerDescriptions", members)
	}
	return element("LoadBalancers", members)
}

// describeLoadBalancerTags gives the tags by which kops finds the load balancer of the API servers.
func (p *proxy) describeLoadBalancerTags(url.Values) markup {
	cluster := p.job.documents.cluster.name()
	tags := element("member", element("Key", topology.TagName), element("Value", "api."+cluster)) +
		element("member", element("Key", topology.TagCluster), element("Value", cluster))
	return element("TagDescriptions", element("member", element("LoadBalancerName", placeholder), element("ResourceArn", placeholder), element("Tags", tags)))
}

// describeNetworkInterfaces ignores the filter, in which the Terraform target has no VPC id.
func (p *proxy) describeNetworkInterfaces(url.Values) markup {
	p.record(func(o *updateOutput) { o.NeedsAddresses = true })
	return element("networkInterfaceSet", elements("item", p.LoadBalancer.Addresses, func(address string) markup {
		return element("description", "ELB net/"+placeholder+"/0") + element("privateIpAddress", address)
	}))
}

// serveRoute53 has one hosted zone, which fits the manifest. Whether AWS has it is checked when the cluster is observed.
func (p *proxy) serveRoute53(w http.ResponseWriter, r *http.Request) {
	cluster := p.job.documents.cluster
	spec := parseObject(cluster.String()).field("spec")
	id := cmp.Or(p.HostedZone.ID, topology.UnknownZone)
	// kops resolves the zone's NS records. Without a sandbox that reaches real DNS, where a top-level domain has some.
	name := strings.TrimPrefix(path.Ext(cluster.name()), ".")
	if given := strings.TrimSuffix(spec.text("dnsZone"), "."); strings.Contains(given, ".") {
		name = given
	} else if given != "" {
		id = given
	}
	private := strings.EqualFold(spec.field("topology").field("dns").text("type"), "Private")
	zone := element("HostedZone", element("Id", "/hostedzone/"+id), element("Name", name+"."), element("Config", element("PrivateZone", private)))
	if strings.Contains(r.URL.Path, "/hostedzone/") {
		writeXML(w, http.StatusOK, element("GetHostedZoneResponse", zone))
		return
	}
	writeXML(w, http.StatusOK, element("ListHostedZonesResponse", element("HostedZones", zone)))
}
