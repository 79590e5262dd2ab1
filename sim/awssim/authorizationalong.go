package awssim

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// tagOnCreateActions maps a create action to the tagging action that IAM also checks if the request has tags.
var tagOnCreateActions = map[string]string{
	"cloudwatch:PutMetricAlarm":               "cloudwatch:TagResource",
	"elasticloadbalancing:CreateListener":     "elasticloadbalancing:AddTags",
	"elasticloadbalancing:CreateLoadBalancer": "elasticloadbalancing:AddTags",
	"elasticloadbalancing:CreateTargetGroup":  "elasticloadbalancing:AddTags",
	"events:PutRule":                          "events:TagResource",
	"iam:CreateInstanceProfile":               "iam:TagInstanceProfile",
	"iam:CreateOpenIDConnectProvider":         "iam:TagOpenIDConnectProvider",
	"iam:CreateRole":                          "iam:TagRole",
	"sqs:CreateQueue":                         "sqs:TagQueue",
}

// serviceRoles maps a create action to the service principal and name of a service-linked role. AWS creates the role on the
// caller's behalf, along with the account's first resource of that kind.
var serviceRoles = map[string][2]string{
	"autoscaling:CreateAutoScalingGroup":      {"autoscaling.amazonaws.com", "AWSServiceRoleForAutoScaling"},
	"elasticloadbalancing:CreateLoadBalancer": {"elasticloadbalancing.amazonaws.com", "AWSServiceRoleForElasticLoadBalancing"},
}

// serviceRole returns the service-linked role with the given name, or nil. In the simulator, the role exists as long as its
// service has a group or a load balancer.
func (w *world) serviceRole(name string) *role {
	resourceCounts := map[string]int{"autoscaling.amazonaws.com": len(w.ScalingGroups), "elasticloadbalancing.amazonaws.com": len(w.LoadBalancers) + len(w.Classic)}
	for _, linked := range serviceRoles {
		if path := "/aws-service-role/" + linked[0] + "/"; linked[1] == name && resourceCounts[linked[0]] > 0 {
			return &role{Name: name, Path: path, ARN: w.iamARN("role" + path + name)}
		}
	}
	return nil
}

// dependentAccessRequests returns the access requests for the actions that AWS performs on the caller's behalf during a call.
func (w *world) dependentAccessRequests(service, operation string, in requestAttributes) (list []accessRequest) {
	if linked, makes := serviceRoles[service+":"+operation]; makes && w.serviceRole(linked[1]) == nil {
		role := iamResource{arn: w.iamARN("role/aws-service-role/" + linked[0] + "/" + linked[1])}
		list = append(list, w.newAccessRequest("iam:CreateServiceLinkedRole", role, "iam:awsservicename", linked[0]))
	}
	// AWS checks this in some accounts only. A policy must work in all of them.
	if operation == "CreateLoadBalancer" && slices.Contains(in.values["Type"], "network") && in.values["SecurityGroups"] != nil {
		list = append(list, w.newAccessRequest("ec2:GetSecurityGroupsForVpc", iamResource{arn: "*"}))
	}
	if operation == "AddRoleToInstanceProfile" {
		list = append(list, w.passRoleRequests(in.values["RoleName"]...)...)
	}
	return list
}

// passRoleRequests returns the iam:PassRole requests for passing the given roles to EC2 instances.
func (w *world) passRoleRequests(roles ...string) (list []accessRequest) {
	for _, name := range roles {
		if r, exists := w.Roles[name]; exists {
			list = append(list, w.newAccessRequest("iam:PassRole", iamResource{arn: r.ARN}, "iam:passedtoservice", "ec2.amazonaws.com"))
		}
	}
	return list
}

// requestedLaunch holds the launch template data and subnets that a call asks to launch instances with.
type requestedLaunch struct {
	launchTemplateData
	template string // the launch template's ID, or empty
	subnets  []string
}

// launchRequestedBy returns the launch that a call requests: directly, or by configuring an Auto Scaling group.
func (w *world) launchRequestedBy(input any) (l requestedLaunch, launches bool, err error) {
	var settings scalingSettings
	switch in := input.(type) {
	case runInstancesInput:
		l = requestedLaunch{launchTemplateData: in.launchTemplateData, subnets: []string{in.SubnetID}}
		if in.LaunchTemplate != nil {
			t, v, err := w.templateData(*in.LaunchTemplate)
			if err != nil {
				return l, true, err
			}
			l.template, l.launchTemplateData = t.ID, in.over(v.Data)
		}
		return l, true, nil
	case createScalingGroupInput:
		settings = in.scalingSettings
	case updateScalingGroupInput:
		settings = in.scalingSettings
	}
	from := settings.LaunchTemplate
	if mixed := settings.MixedInstancesPolicy; mixed != nil && mixed.LaunchTemplate != nil {
		from = mixed.LaunchTemplate.Specification
	}
	if from == nil {
		return l, false, nil
	}
	t, err := w.launchTemplate(from.ID, from.Name)
	if err != nil {
		return l, true, err
	}
	v, err := t.version(cmp.Or(from.Version, "$Default"))
	if err != nil {
		return l, true, err
	}
	return requestedLaunch{v.Data, t.ID, strings.Split(settings.VPCZoneIdentifier, ",")}, true, nil
}

// authorizeLaunch checks ec2:RunInstances on the resources that a launch creates and uses, and iam:PassRole on its role. Auto
// Scaling's error does not say which permission is missing.
func (w *world) authorizeLaunch(permissions policy, service string, l requestedLaunch) error {
	const action = "ec2:RunInstances"
	tags := map[string]map[string]string{}
	for _, spec := range l.TagSpecifications {
		tags[spec.ResourceType] = map[string]string{}
		for _, t := range spec.Tags {
			tags[spec.ResourceType][t.Key] = t.Value
		}
	}
	var list []accessRequest
	for _, made := range []string{"instance", "network-interface", "volume"} {
		list = append(list, w.creationRequests(action, made, tags[made])...)
	}
	used := slices.Concat([]string{l.ImageID, l.template}, l.subnets, l.SecurityGroupIDs)
	for _, n := range l.NetworkInterfaces {
		used = slices.Concat(used, w.groupsOrDefault(n.Groups, n.SubnetID), []string{n.SubnetID})
	}
	for id, key := range w.KeyPairs {
		if key.Name == l.KeyName {
			used = append(used, id)
		}
	}
	for _, id := range used {
		if id != "" {
			list = append(list, w.newAccessRequest(action, w.ec2IAMResource(id, nil)))
		}
	}
	if p := l.IAMInstanceProfile; p != nil {
		for _, profile := range w.InstanceProfiles {
			if profile.Name == p.Name || profile.ARN == p.ARN {
				list = append(list, w.passRoleRequests(profile.Role)...)
			}
		}
	}
	err := w.checkAccess(permissions, list)
	if err != nil && service == "autoscaling" {
		return refuseStatus(http.StatusForbidden, "AccessDenied", "You are not authorized to use launch template: %s", l.template)
	}
	return err
}

// groupsOrDefault returns the security groups of a network interface. Without any, it gets the default group of its VPC (API reference,
// RunInstances).
func (w *world) groupsOrDefault(groups []string, subnetID string) []string {
	if subnet := w.Subnets[subnetID]; subnet != nil && len(groups) == 0 {
		return []string{w.defaultGroupOf(subnet.VPCID)}
	}
	return groups
}

// canUseKMSKey reports whether EC2 may use a KMS key on the caller's behalf. EC2 checks this only after it has created the
// volume, and puts the volume into the error state if the check fails.
func (w *world) canUseKMSKey(key string) bool {
	permissions, err := w.permissionsOfKey(w.region.currentCall.KeyID)
	if strings.HasSuffix(key, missingKeyID) {
		return false
	}
	if err != nil || w.region.userPolicy == nil || key == "" || strings.HasSuffix(key, managedKeyID) {
		return true
	}
	if !strings.HasPrefix(key, "arn:") {
		key = w.arn("kms", "key/"+key)
	}
	var list []accessRequest
	for _, action := range []string{"CreateGrant", "Decrypt", "DescribeKey", "GenerateDataKeyWithoutPlaintext"} {
		list = append(list, w.newAccessRequest("kms:"+action, iamResource{arn: key}, "kms:viaservice", "ec2."+w.region.cfg.Region+".amazonaws.com"))
	}
	return w.checkAccess(permissions, list) == nil
}
