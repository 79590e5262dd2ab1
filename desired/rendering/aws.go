package rendering

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// A queryAction identifies a call of AWS's Query API.
type queryAction struct{ service, action string }

// queryActions has a handler for each AWS Query API call that kops makes for its Terraform target, by service and action. A
// handler returns the content of the response element. Calls that can fail are not listed: see [proxy.serveAWS].
var queryActions = map[queryAction]func(*proxy, url.Values) xmlText{
	{"ec2", "DescribeAvailabilityZones"}:              (*proxy).describeAvailabilityZones,
	{"ec2", "DescribeEgressOnlyInternetGateways"}:     (*proxy).describeEgressOnlyGateways,
	{"ec2", "DescribeImages"}:                         (*proxy).describeImages,
	{"ec2", "DescribeInstanceTypes"}:                  (*proxy).describeInstanceTypes,
	{"ec2", "DescribeInternetGateways"}:               (*proxy).describeInternetGateways,
	{"ec2", "DescribeNetworkInterfaces"}:              (*proxy).describeNetworkInterfaces,
	{"ec2", "DescribeRegions"}:                        (*proxy).describeRegions,
	{"ec2", "DescribeReservedInstancesOfferings"}:     (*proxy).describeOfferings,
	{"ec2", "DescribeSubnets"}:                        (*proxy).describeSubnets,
	{"ec2", "DescribeVpcs"}:                           (*proxy).describeVPCs,
	{"elasticloadbalancing", "DescribeLoadBalancers"}: (*proxy).describeLoadBalancers,
	{"elasticloadbalancing", "DescribeTags"}:          (*proxy).describeLoadBalancerTags,
	{"sts", "GetCallerIdentity"}:                      (*proxy).getCallerIdentity,
}

// serveAWS answers a request to any AWS service except S3. It aborts kops on a call that it does not know.
func (p *proxy) serveAWS(w http.ResponseWriter, r *http.Request) {
	service, _, _ := strings.Cut(r.Host, ".")
	action := r.PostFormValue("Action")
	handler := queryActions[queryAction{service: service, action: action}]

	switch {
	case p.validatesOnly && service == "sts": // kops's first call after the validation
		p.abortKops(w, errValidated)
	case service == "route53" && r.Method == http.MethodGet:
		p.serveRoute53(w, r)
	case r.Header.Get("X-Amz-Target") == "AmazonSSM.GetParameter":
		p.getParameter(w, r)
	case service == "iam" && action == "GetInstanceProfile":
		p.getInstanceProfile(w, r)
	case handler == nil:
		call := cmp.Or(action, r.Header.Get("X-Amz-Target"), r.Method)
		p.abortKops(w, p.unknownCall(service+" "+call))
	case service == "ec2":
		writeXML(w, http.StatusOK, element(action+"Response", handler(p, r.PostForm)))
	default:
		writeQueryResult(w, action, handler(p, r.PostForm))
	}
}

// writeQueryResult writes a successful response of the Query API. All services but EC2 wrap it in a Result element.
func writeQueryResult(w http.ResponseWriter, action string, result xmlText) {
	writeXML(w, http.StatusOK, element(action+"Response", element(action+"Result", result)))
}

func (p *proxy) unknownCall(call string) error {
	return fmt.Errorf("kops %s calls %.80q, which this version of Quorate cannot answer; update Quorate, or use an older kops",
		p.job.kops.Version, call)
}

func (p *proxy) getCallerIdentity(url.Values) xmlText {
	account := cmp.Or(p.Account.ID, "000000000000")
	return element("Account", account) + element("Arn", fmt.Sprintf("arn:%s:iam::%s:root", cmp.Or(p.Account.Partition, "aws"), account))
}

// getInstanceProfile answers IAM's GetInstanceProfile, which kops calls for the role of an existing profile.
func (p *proxy) getInstanceProfile(w http.ResponseWriter, r *http.Request) {
	name := r.PostFormValue("InstanceProfileName")
	role, found := p.Profiles[name]
	if !found {
		message := element("Message", "there is no instance profile "+name)
		writeXML(w, http.StatusNotFound, element("ErrorResponse", element("Error", element("Code", "NoSuchEntity"), message)))
		return
	}

	roles := element("Roles", element("member", element("RoleName", role)))
	writeQueryResult(w, "GetInstanceProfile", element("InstanceProfile", roles))
}

func (p *proxy) describeRegions(url.Values) xmlText {
	return element("regionInfo", element("item", element("regionName", p.Account.Region)))
}

func (p *proxy) describeAvailabilityZones(url.Values) xmlText {
	return element("availabilityZoneInfo", elements("item", p.Account.Zones, func(zone string) xmlText {
		return element("zoneName", zone) + element("regionName", p.Account.Region) + element("zoneState", "available")
	}))
}

// describeOfferings reports that every zone offers every instance type. Quorate checks the real offerings separately, before it
// changes AWS.
func (p *proxy) describeOfferings(form url.Values) xmlText {
	return element("reservedInstancesOfferingsSet", elements("item", p.Account.Zones, func(zone string) xmlText {
		return element("instanceType", form.Get("InstanceType")) + element("availabilityZone", zone)
	}))
}

func (p *proxy) describeInstanceTypes(form url.Values) xmlText {
	name := form.Get("InstanceType.1")
	instanceType, found := p.InstanceTypes[name]
	if !found {
		instanceType, found = instancetype.Find(name)
	}
	if !found {
		return element("instanceTypeSet")
	}

	var architectures xmlText
	for _, architecture := range instanceType.Architectures {
		architectures += element("item", architecture)
	}

	info := element("instanceType", name) +
		element("processorInfo", element("supportedArchitectures", architectures)) +
		element("vCpuInfo", element("defaultVCpus", instanceType.VCPUs)) +
		element("memoryInfo", element("sizeInMiB", instanceType.MemoryMiB)) +
		element("networkInfo",
			element("maximumNetworkInterfaces", instanceType.Interfaces),
			element("ipv4AddressesPerInterface", instanceType.AddressesEach))
	if instanceType.GPUs > 0 {
		info += element("gpuInfo")
	}
	if instanceType.Disks > 0 { // kops uses only the number of disks
		info += element("instanceStorageInfo",
			element("disks", element("item", element("count", instanceType.Disks), element("sizeInGB", 1))))
	}
	return element("instanceTypeSet", element("item", info))
}

func (p *proxy) describeVPCs(form url.Values) xmlText {
	if form.Get("VpcId.1") != p.Network.ID {
		return element("vpcSet")
	}
	return element("vpcSet", element("item", element("vpcId", p.Network.ID), element("cidrBlock", p.Network.CIDR)))
}

func (p *proxy) describeSubnets(url.Values) xmlText {
	return element("subnetSet", elements("item", p.Network.Subnets, func(s Subnet) xmlText {
		return element("subnetId", s.ID) + element("availabilityZone", s.Zone) + element("cidrBlock", s.CIDR)
	}))
}

// describeInternetGateways returns a placeholder gateway. Its ID is not used, because Quorate names the gateways of a shared VPC
// after the VPC.
func (p *proxy) describeInternetGateways(url.Values) xmlText {
	return element("internetGatewaySet", element("item", element("internetGatewayId", "igw-"+placeholder)))
}

func (p *proxy) describeEgressOnlyGateways(url.Values) xmlText {
	attachment := element("attachmentSet", element("item", element("vpcId", p.Network.ID)))
	return element("egressOnlyInternetGatewaySet",
		element("item", element("egressOnlyInternetGatewayId", "eigw-"+placeholder), attachment))
}

// isClassic reports whether a request is for the Classic ELB API, which has the same host and action names as ELBv2.
func isClassic(form url.Values) bool { return form.Get("Version") == "2012-06-01" }

func (p *proxy) describeLoadBalancers(form url.Values) xmlText {
	var members xmlText
	if lb := p.LoadBalancer; lb.DNSName != "" && lb.Classic == isClassic(form) {
		members = element("member",
			element("LoadBalancerName", placeholder),
			element("LoadBalancerArn", placeholder),
			element("DNSName", lb.DNSName))
	}

	if isClassic(form) {
		return element("LoadBalancerDescriptions", members)
	}
	return element("LoadBalancers", members)
}

// describeLoadBalancerTags returns the tags by which kops finds the API load balancer.
func (p *proxy) describeLoadBalancerTags(url.Values) xmlText {
	cluster := p.job.documents.cluster.name()
	tags := element("member", element("Key", topology.TagName), element("Value", "api."+cluster)) +
		element("member", element("Key", topology.TagCluster), element("Value", cluster))
	return element("TagDescriptions", element("member",
		element("LoadBalancerName", placeholder),
		element("ResourceArn", placeholder),
		element("Tags", tags)))
}

// describeNetworkInterfaces returns one interface for each address of the API load balancer. It ignores the request's filter,
// which has no VPC ID with the Terraform target.
func (p *proxy) describeNetworkInterfaces(url.Values) xmlText {
	p.updateRecorded(func(output *updateOutput) { output.NeedsAddresses = true })
	return element("networkInterfaceSet", elements("item", p.LoadBalancer.Addresses, func(address string) xmlText {
		return element("description", "ELB net/"+placeholder+"/0") + element("privateIpAddress", address)
	}))
}

// serveRoute53 answers with a single hosted zone that matches the manifest. Whether that zone exists in AWS is checked later,
// when Quorate reads the cluster's resources from AWS.
func (p *proxy) serveRoute53(w http.ResponseWriter, r *http.Request) {
	cluster := p.job.documents.cluster
	spec := parseObject(cluster.String()).mapField("spec") // a copy, because mapField adds the mappings that are missing

	id := cmp.Or(p.HostedZone.ID, topology.ZoneIDPlaceholder)
	// kops resolves the zone's NS records, and reaches real DNS if there is no sandbox. The top-level domain has NS records.
	name := strings.TrimPrefix(path.Ext(cluster.name()), ".")
	if given := strings.TrimSuffix(spec.stringField("dnsZone"), "."); strings.Contains(given, ".") {
		name = given
	} else if given != "" {
		id = given
	}

	private := strings.EqualFold(spec.mapField("topology").mapField("dns").stringField("type"), "Private")
	zone := element("HostedZone",
		element("Id", "/hostedzone/"+id),
		element("Name", name+"."),
		element("Config", element("PrivateZone", private)))
	if strings.Contains(r.URL.Path, "/hostedzone/") {
		writeXML(w, http.StatusOK, element("GetHostedZoneResponse", zone))
		return
	}
	writeXML(w, http.StatusOK, element("ListHostedZonesResponse", element("HostedZones", zone)))
}

func (p *proxy) describeImages(form url.Values) xmlText {
	name := strings.TrimPrefix(form.Get("Owner.1")+"/"+form.Get("Filter.1.Value.1"), "self/")
	image, found := p.findImage(cmp.Or(form.Get("ImageId.1"), name))
	if !found {
		return element("imagesSet")
	}
	return element("imagesSet", element("item",
		element("imageId", image.ID),
		element("architecture", image.Architecture),
		element("rootDeviceName", image.RootDevice)))
}

// getParameter answers SSM's GetParameter, which kops calls for an image named "ssm:PARAMETER".
func (p *proxy) getParameter(w http.ResponseWriter, r *http.Request) {
	var request struct{ Name string }
	_ = json.NewDecoder(r.Body).Decode(&request) // a malformed request gets ParameterNotFound

	var response any = map[string]string{"__type": "ParameterNotFound", "message": "there is no parameter " + request.Name}
	if image, found := p.findImage("ssm:" + request.Name); found {
		response = map[string]any{"Parameter": map[string]string{"Value": image.ID}}
	} else {
		w.WriteHeader(http.StatusBadRequest)
	}
	_ = json.NewEncoder(w).Encode(response) // fails only if kops has exited
}

// findImage looks up an image by its name in the manifest or by its AMI ID, and records the match in the output. If the request is
// only for the AWS resources (p.Sketch), an unknown image gets a placeholder.
func (p *proxy) findImage(name string) (Image, bool) {
	var image Image
	if known, found := p.matchImageName(name); found {
		name = known
		image = p.Images[known]
	} else if p.Sketch { // the channel's default image
		image = placeholderImage(name, "x86_64")
		if strings.Contains(name, "arm64") {
			image.Architecture = "arm64"
		}
	} else {
		return Image{}, false
	}

	p.updateRecorded(func(output *updateOutput) {
		if output.Images[image.ID] == "" {
			output.Images[image.ID] = name
		}
	})
	return image, true
}

// matchImageName returns the key in p.Images for a name or an AMI ID. kops resolves owner aliases, so an unknown OWNER/NAME also
// matches by NAME alone.
func (p *proxy) matchImageName(name string) (string, bool) {
	_, withoutOwner, hasOwner := strings.Cut(name, "/")
	mayIgnoreOwner := hasOwner && p.Images[name].ID == ""

	for _, known := range slices.Sorted(maps.Keys(p.Images)) {
		_, knownWithoutOwner, _ := strings.Cut(known, "/")
		matchesWithoutOwner := mayIgnoreOwner && knownWithoutOwner == withoutOwner
		if known == name || p.Images[known].ID == name || matchesWithoutOwner {
			return known, true
		}
	}
	return "", false
}

// usedImages returns the images that the groups use, with placeholder AMI IDs except in Karpenter's groups. kops writes the IDs
// only into launch templates and Karpenter's node classes. The topology's launch templates have the image's name instead, so a
// new AMI needs no new run of kops.
func (j *job) usedImages() map[string]Image {
	images := map[string]Image{}
	for _, group := range j.documents.groups {
		spec := group.mapField("spec")
		wanted := spec.stringField("image")
		usesKarpenter := spec.stringField("manager") == "Karpenter"

		for name, image := range j.request.Images {
			mayUse := name == wanted || wanted == "" // a group without an image gets the channel's
			switch {
			case usesKarpenter && name == wanted:
				images[name] = image
			case mayUse && images[name].ID == "":
				images[name] = placeholderImage(name, image.Architecture)
			}
		}
	}
	return images
}

// placeholderImage returns an image whose AMI ID is derived from its name. A name that is an AMI ID is kept.
func placeholderImage(name, architecture string) Image {
	const idDigits = 17 // as in a real AMI ID

	image := Image{ID: "ami-" + hashOf(name)[:idDigits], Architecture: architecture, RootDevice: DefaultRootDevice}
	if strings.HasPrefix(name, "ami-") {
		image.ID = name
	}
	return image
}

// xmlText is XML that is already escaped.
type xmlText string

// element returns an XML element with the children. Children that are not xmlText are formatted and escaped.
func element(name string, children ...any) xmlText {
	var b strings.Builder
	b.WriteString("<" + name + ">")
	for _, child := range children {
		if text, isXML := child.(xmlText); isXML {
			b.WriteString(string(text))
		} else {
			_ = xml.EscapeText(&b, fmt.Append(nil, child)) // writing to a Builder cannot fail
		}
	}
	return xmlText(b.String() + "</" + name + ">")
}

// elements returns one XML element for each item of a list.
func elements[T any](name string, list []T, content func(T) xmlText) (all xmlText) {
	for _, item := range list {
		all += element(name, content(item))
	}
	return all
}

func writeXML(w http.ResponseWriter, status int, body xmlText) {
	w.Header().Set("Content-Type", "text/xml")
	w.WriteHeader(status)
	fmt.Fprint(w, body)
}
