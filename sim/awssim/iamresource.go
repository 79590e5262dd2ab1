package awssim

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
)

// iamResource is a resource that a call acts on, as IAM policies see it.
type iamResource struct {
	arn          string
	resourceTags map[string]string // its current tags
	requestTags  map[string]string // the tags that the request sets
	boundary     string            // the permissions boundary that a role has after the call
}

// newAccessRequest returns the access request for an action on one resource. extraContext alternates condition keys and values.
// The key names follow the Service Authorization Reference.
func (w *world) newAccessRequest(action string, t iamResource, extraContext ...string) accessRequest {
	q := accessRequest{action, t.arn, map[string][]string{"aws:requestedregion": {w.region.cfg.Region}}}
	service, _, _ := strings.Cut(action, ":")
	for key, value := range t.resourceTags {
		for _, prefix := range []string{"aws", service} {
			q.context[strings.ToLower(prefix+":resourcetag/"+key)] = []string{value}
		}
	}
	for key, value := range t.requestTags {
		q.context[strings.ToLower("aws:requesttag/"+key)] = []string{value}
		q.context["aws:tagkeys"] = append(q.context["aws:tagkeys"], key)
	}
	if t.boundary != "" {
		q.context["iam:permissionsboundary"] = []string{t.boundary}
	}
	for i := 0; i < len(extraContext); i += 2 {
		q.context[extraContext[i]] = append(q.context[extraContext[i]], extraContext[i+1])
	}
	return q
}

// ec2Resources lists, for each operation, the resource types that EC2 authorizes. The prefix "+" marks a resource that the call
// creates. The prefix "?" marks one that the call creates, but that is authorized only if the request tags it. Operations that
// are not listed have no resource-level permissions, so only a policy for the resource "*" allows them.
var ec2Resources = map[string]string{
	"AllocateAddress":                 "+elastic-ip",
	"AssociateAddress":                "elastic-ip instance network-interface",
	"AssociateDhcpOptions":            "dhcp-options vpc",
	"AssociateRouteTable":             "route-table subnet",
	"AssociateSubnetCidrBlock":        "subnet",
	"AssociateVpcCidrBlock":           "vpc",
	"AttachInternetGateway":           "internet-gateway vpc",
	"AttachVolume":                    "instance volume",
	"AuthorizeSecurityGroupEgress":    "security-group ?security-group-rule",
	"AuthorizeSecurityGroupIngress":   "security-group ?security-group-rule",
	"CreateDhcpOptions":               "+dhcp-options",
	"CreateEgressOnlyInternetGateway": "+egress-only-internet-gateway vpc",
	"CreateInternetGateway":           "+internet-gateway",
	"CreateLaunchTemplate":            "+launch-template",
	"CreateLaunchTemplateVersion":     "launch-template",
	"CreateNatGateway":                "+natgateway elastic-ip subnet",
	"CreateRoute":                     "route-table",
	"CreateRouteTable":                "+route-table vpc",
	"CreateSecurityGroup":             "+security-group vpc",
	"CreateSnapshot":                  "+snapshot volume",
	"CreateSubnet":                    "+subnet vpc",
	"CreateVolume":                    "+volume snapshot",
	"CreateVpc":                       "+vpc",
	"DeleteDhcpOptions":               "dhcp-options",
	"DeleteEgressOnlyInternetGateway": "egress-only-internet-gateway",
	"DeleteInternetGateway":           "internet-gateway",
	"DeleteKeyPair":                   "key-pair",
	"DeleteLaunchTemplate":            "launch-template",
	"DeleteLaunchTemplateVersions":    "launch-template",
	"DeleteNatGateway":                "natgateway",
	"DeleteRoute":                     "route-table",
	"DeleteRouteTable":                "route-table",
	"DeleteSecurityGroup":             "security-group",
	"DeleteSnapshot":                  "snapshot",
	"DeleteSubnet":                    "subnet",
	"DeleteVolume":                    "volume",
	"DeleteVpc":                       "vpc",
	"DescribeVpcAttribute":            "vpc",
	"DetachInternetGateway":           "internet-gateway vpc",
	"DetachVolume":                    "instance volume",
	"DisassociateAddress":             "elastic-ip network-interface",
	"DisassociateRouteTable":          "route-table subnet",
	"DisassociateSubnetCidrBlock":     "subnet",
	"DisassociateVpcCidrBlock":        "vpc",
	"ImportKeyPair":                   "+key-pair",
	"ModifyInstanceAttribute":         "instance",
	"ModifyLaunchTemplate":            "launch-template",
	"ModifySecurityGroupRules":        "security-group security-group-rule",
	"ModifySubnetAttribute":           "subnet",
	"ModifyVolume":                    "volume",
	"ModifyVpcAttribute":              "vpc",
	"ReleaseAddress":                  "elastic-ip",
	"ReplaceRoute":                    "route-table",
	"ReplaceRouteTableAssociation":    "route-table subnet",
	"RevokeSecurityGroupEgress":       "security-group",
	"RevokeSecurityGroupIngress":      "security-group",
	"TerminateInstances":              "instance",
}

// ec2Types maps ID prefixes to resource types.
var ec2Types = map[string]string{
	"ami": "image", "dopt": "dhcp-options", "eigw": "egress-only-internet-gateway", "eipalloc": "elastic-ip", "eni": "network-interface",
	"i": "instance", "igw": "internet-gateway", "key": "key-pair", "lt": "launch-template", "nat": "natgateway", "rtb": "route-table",
	"sg": "security-group", "sgr": "security-group-rule", "snap": "snapshot", "subnet": "subnet", "vol": "volume", "vpc": "vpc",
}

func ec2Type(id string) string { return ec2Types[id[:strings.LastIndex(id, "-")]] }

// ec2ARN returns the ARN of an EC2 resource. The ARNs of images and snapshots have no account ID.
func (w *world) ec2ARN(resourceType, id string) string {
	arn := w.arn("ec2", resourceType+"/"+id)
	if resourceType == "image" || resourceType == "snapshot" {
		return strings.Replace(arn, w.account(), "", 1)
	}
	return arn
}

func (w *world) ec2IAMResource(id string, requestTags map[string]string) iamResource {
	if key, exists := w.KeyPairs[id]; exists {
		return iamResource{arn: w.ec2ARN("key-pair", key.Name), resourceTags: w.Tags[id], requestTags: requestTags}
	}
	return iamResource{arn: w.ec2ARN(ec2Type(id), id), resourceTags: w.Tags[id], requestTags: requestTags}
}

// ec2AccessRequests returns the access requests for an EC2 call, including those for tagging the resources that it creates.
func (w *world) ec2AccessRequests(operation string, in requestAttributes) (list []accessRequest) {
	action := "ec2:" + operation
	if operation == "RunInstances" {
		return nil // launches are authorized separately, with all the resources that they use
	}
	if operation == "CreateTags" || operation == "DeleteTags" {
		for _, id := range in.ids {
			list = append(list, w.newAccessRequest(action, w.ec2IAMResource(id, in.tags[""])))
		}
		return list
	}
	ids := w.referencedIDs(in)
	for resourceType := range strings.FieldsSeq(ec2Resources[operation]) {
		baseType := strings.TrimLeft(resourceType, "+?")
		if tags := in.tags[baseType]; baseType != resourceType && (resourceType[0] == '+' || tags != nil) {
			list = append(list, w.creationRequests(action, baseType, tags)...)
		}
		for _, id := range ids {
			if ec2Type(id) == resourceType {
				list = append(list, w.newAccessRequest(action, w.ec2IAMResource(id, nil)))
			}
		}
	}
	if len(list) == 0 {
		list = append(list, w.newAccessRequest(action, iamResource{arn: "*"}))
	}
	return list
}

// creationRequests returns the access requests for creating a resource. The resource has no ID yet, and tagging it is a
// separate action.
func (w *world) creationRequests(action, resourceType string, tags map[string]string) []accessRequest {
	t := iamResource{arn: w.ec2ARN(resourceType, "*"), requestTags: tags}
	list := []accessRequest{w.newAccessRequest(action, t)}
	if tags != nil {
		list = append(list, w.newAccessRequest("ec2:CreateTags", t, "ec2:createaction", strings.TrimPrefix(action, "ec2:")))
	}
	return list
}

// referencedIDs returns the IDs in a request, and the IDs that its association IDs and key pair names refer to.
func (w *world) referencedIDs(in requestAttributes) []string {
	ids := slices.Clone(in.ids)
	for _, t := range w.RouteTables {
		for _, a := range t.Associations {
			if slices.Contains(ids, a.ID) {
				ids = append(ids, t.ID, a.SubnetID)
			}
		}
	}
	for _, v := range w.VPCs {
		if slices.ContainsFunc(v.CIDRs, func(a cidrAssociation) bool { return slices.Contains(ids, a.ID) }) {
			ids = append(ids, v.ID)
		}
	}
	for id, key := range w.KeyPairs {
		if slices.Contains(in.values["KeyName"], key.Name) || slices.Contains(in.values["Name"], key.Name) {
			ids = append(ids, id)
		}
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id string) bool { return id == "" })
}

// resourcesOf returns the resources that a call to a service other than EC2 acts on. The call gives either their ARNs, or names
// from which the ARNs are built.
func (w *world) resourcesOf(service, operation string, in requestAttributes) []iamResource {
	var list []iamResource
	arn := func(prefix string, fields ...string) {
		for _, field := range fields {
			for _, name := range in.values[field] {
				if !strings.HasPrefix(name, "arn:") {
					name = prefix + name
				}
				list = append(list, iamResource{arn: name})
			}
		}
	}
	switch service {
	case "autoscaling":
		return w.scalingResources(in)
	case "elasticloadbalancing":
		return w.balancerResources(operation, in)
	case "iam":
		list = w.iamResources(in)
	case "sts":
		arn("", "RoleARN")
	case "sqs":
		for _, url := range in.values["QueueURL"] {
			in.values["QueueName"] = append(in.values["QueueName"], url[strings.LastIndex(url, "/")+1:])
		}
		arn(w.arn("sqs", ""), "QueueName")
	case "events":
		if operation != "ListRuleNamesByTarget" {
			arn(w.arn("events", "rule/"), "Name", "Rule", "ARN")
		}
	case "cloudwatch":
		arn(w.arn("cloudwatch", "alarm:"), "AlarmName", "AlarmNames", "ResourceARN")
		if operation == "DescribeAlarms" {
			return []iamResource{{arn: w.arn("cloudwatch", "alarm:*")}}
		}
	case "route53":
		kind := map[bool]string{true: "change/", false: "hostedzone/"}[operation == "GetChange"]
		arn("arn:aws:route53:::"+kind, "ZoneID", "ID")
	case "s3":
		list = s3Resources(in)
	case "ssm":
		list = w.parameterResources(in)
	case "kms":
		arn(w.arn("kms", "key/"), "KeyId")
	case "acm":
		arn("", "CertificateArn")
	}
	return list
}

func (w *world) parameterResources(in requestAttributes) (list []iamResource) {
	for _, name := range in.values["Name"] {
		list = append(list, iamResource{arn: w.parameterARN(name)})
	}
	return list
}

func s3Resources(in requestAttributes) []iamResource {
	if in.values["Bucket"] == nil {
		return nil
	}
	return []iamResource{{arn: "arn:aws:s3:::" + strings.Join(append(in.values["Bucket"], in.values["Key"]...), "/")}}
}

// scalingResources returns the Auto Scaling groups that a call acts on. A group that does not exist yet has "*" as its ID.
func (w *world) scalingResources(in requestAttributes) (list []iamResource) {
	names := slices.Concat(in.values["AutoScalingGroupName"], in.values["ResourceID"])
	for _, g := range w.ScalingGroups {
		if len(names) == 0 && slices.ContainsFunc(g.Instances, func(i *groupInstance) bool { return slices.Contains(in.ids, i.ID) }) {
			names = append(names, g.Name)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		t := iamResource{arn: w.arn("autoscaling", "autoScalingGroup:*:autoScalingGroupName/"+name), requestTags: in.tags[""]}
		if g, exists := w.ScalingGroups[name]; exists {
			t.arn, t.resourceTags = g.ARN, w.Tags[g.ARN]
		}
		list = append(list, t)
	}
	return list
}

func (w *world) balancerResources(operation string, in requestAttributes) (list []iamResource) {
	if strings.HasPrefix(operation, "Describe") {
		return nil
	}
	arns := slices.Concat(in.values["ListenerARN"], in.values["TargetGroupARN"], in.values["LoadBalancerARN"], in.values["ResourceARNs"])
	for _, name := range slices.Concat(in.values["LoadBalancerName"], in.values["LoadBalancerNames"]) {
		arns = append(arns, (&classicBalancer{Name: name}).arn(w))
	}
	for _, name := range in.values["Name"] {
		kind := map[string]string{"CreateTargetGroup": "targetgroup/", "CreateLoadBalancer": "loadbalancer/net/"}[operation]
		arns = append(arns, w.arn("elasticloadbalancing", kind+name+"/*"))
	}
	for _, arn := range arns {
		list = append(list, iamResource{arn: arn, resourceTags: w.Tags[arn], requestTags: in.tags[""]})
	}
	return list
}

// iamResources returns the IAM resource that a call modifies. Adding a role to an instance profile modifies only the profile.
func (w *world) iamResources(in requestAttributes) []iamResource {
	for _, kind := range []struct{ field, prefix string }{
		{"InstanceProfileName", "instance-profile"}, {"RoleName", "role"}, {"ARN", ""}, {"URL", "oidc-provider"}, {"PolicyName", "policy"},
	} {
		if len(in.values[kind.field]) == 0 {
			continue
		}
		name := in.values[kind.field][0]
		if kind.prefix == "" {
			return []iamResource{{arn: name}}
		}
		boundary := cmp.Or(in.values["PermissionsBoundary"]...)
		if r, exists := w.Roles[name]; exists && kind.field == "RoleName" {
			return []iamResource{{arn: r.ARN, boundary: cmp.Or(boundary, r.Boundary)}}
		}
		issuer, err := url.Parse(name)
		if kind.field == "URL" && err == nil {
			name = issuer.Host + issuer.Path
		}
		return []iamResource{{arn: w.iamARN(kind.prefix + "/" + name), boundary: boundary}}
	}
	return nil
}
