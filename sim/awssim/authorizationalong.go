package awssim

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// taggedOnCreation are the actions that IAM is asked about besides, if something new is to have tags.
var taggedOnCreation = map[string]string{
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

// serviceRoles are the roles that AWS makes in the caller's name with the first thing of a sort in an account.
var serviceRoles = map[string][2]string{
	"autoscaling:CreateAutoScalingGroup":      {"autoscaling.amazonaws.com", "AWSServiceRoleForAutoScaling"},
	"elasticloadbalancing:CreateLoadBalancer": {"elasticloadbalancing.amazonaws.com", "AWSServiceRoleForElasticLoadBalancing"},
}

// serviceRole is the one of that name, or nil. Here it lasts as long as there is a thing of its sort.
func (w *world) serviceRole(name string) *role {
	things := map[string]int{"autoscaling.amazonaws.com": len(w.ScalingGroups), "elasticloadbalancing.amazonaws.com": len(w.LoadBalancers) + len(w.Classic)}
	for _, made := range serviceRoles {
		if path := "/aws-service-role/" + made[0] + "/"; made[1] == name && things[made[0]] > 0 {
			return &role{Name: name, Path: path, ARN: w.iamARN("role" + path + name)}
		}
	}
	return nil
}

// along are the questions about what no parameter names.
func (w *world) along(service, operation string, in request) (list []question) {
	if made, makes := serviceRoles[service+":"+operation]; makes && w.serviceRole(made[1]) == nil {
		role := subject{arn: w.iamARN("role/aws-service-role/" + made[0] + "/" + made[1])}
		list = append(list, w.ask("iam:CreateServiceLinkedRole", role, "iam:awsservicename", made[0]))
	}
	// AWS asks this in some accounts only. A policy must work in all of them.
	if operation == "CreateLoadBalancer" && slices.Contains(in.values["Type"], "network") && in.values["SecurityGroups"] != nil {
		list = append(list, w.ask("ec2:GetSecurityGroupsForVpc", subject{arn: "*"}))
	}
	if operation == "AddRoleToInstanceProfile" {
		list = append(list, w.passing(in.values["RoleName"]...)...)
	}
	return list
}

// passing are the questions about roles that instances shall have.
func (w *world) passing(roles ...string) (list []question) {
	for _, name := range roles {
		if r, exists := w.Roles[name]; exists {
			list = append(list, w.ask("iam:PassRole", subject{arn: r.ARN}, "iam:passedtoservice", "ec2.amazonaws.com"))
		}
	}
	return list
}

// wantedLaunch is what instances are made from, and where.
type wantedLaunch struct {
	launchTemplateData
	template string // its id, or empty
	subnets  []string
}

// asksToLaunch finds the launches that a call asks for, now or whenever a group needs instances.
func (w *world) asksToLaunch(input any) (l wantedLaunch, launches bool, err error) {
	var settings scalingSettings
	switch in := input.(type) {
	case runInstancesInput:
		l = wantedLaunch{launchTemplateData: in.launchTemplateData, subnets: []string{in.SubnetID}}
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
	return wantedLaunch{v.Data, t.ID, strings.Split(settings.VPCZoneIdentifier, ",")}, true, nil
}

// mayLaunch asks about instances, all that they are made of, and the role that they get. Auto Scaling tells of a
// missing permission only that there is one.
func (w *world) mayLaunch(rights policy, service string, l wantedLaunch) error {
	const action = "ec2:RunInstances"
	tags := map[string]map[string]string{}
	for _, spec := range l.TagSpecifications {
		tags[spec.ResourceType] = map[string]string{}
		for _, t := range spec.Tags {
			tags[spec.ResourceType][t.Key] = t.Value
		}
	}
	var list []question
	for _, made := range []string{"instance", "network-interface", "volume"} {
		list = append(list, w.made(action, made, tags[made])...)
	}
	used := slices.Concat([]string{l.ImageID, l.template}, l.subnets, l.SecurityGroupIDs)
	for _, n := range l.NetworkInterfaces {
		used = append(append(used, n.Groups...), n.SubnetID)
	}
	for id, key := range w.KeyPairs {
		if key.Name == l.KeyName {
			used = append(used, id)
		}
	}
	for _, id := range used {
		if id != "" {
			list = append(list, w.ask(action, w.ec2Target(id, nil)))
		}
	}
	if p := l.IAMInstanceProfile; p != nil {
		for _, profile := range w.InstanceProfiles {
			if profile.Name == p.Name || profile.ARN == p.ARN {
				list = append(list, w.passing(profile.Role)...)
			}
		}
	}
	err := w.refusal(rights, list)
	if err != nil && service == "autoscaling" {
		return refuseStatus(http.StatusForbidden, "AccessDenied", "You are not authorized to use launch template: %s", l.template)
	}
	return err
}

// mayEncrypt tells whether the caller may have EC2 use a key. It asks when the volume is there already, and breaks it.
func (w *world) mayEncrypt(key string) bool {
	rights, err := w.rightsOf(w.region.calling.KeyID)
	if strings.HasSuffix(key, noKey) {
		return false
	}
	if err != nil || w.region.rights == nil || key == "" || strings.HasSuffix(key, defaultKey) {
		return true
	}
	if !strings.HasPrefix(key, "arn:") {
		key = w.arn("kms", "key/"+key)
	}
	var list []question
	for _, action := range []string{"CreateGrant", "Decrypt", "DescribeKey", "GenerateDataKeyWithoutPlaintext"} {
		list = append(list, w.ask("kms:"+action, subject{arn: key}, "kms:viaservice", "ec2."+w.region.cfg.Region+".amazonaws.com"))
	}
	return w.refusal(rights, list) == nil
}
