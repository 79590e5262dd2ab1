package preflight

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/internal/topology"
)

// dry is the DryRun value of every mutating call in this package. A test in internal/archtest checks for it by name.
var dry = aws.Bool(true)

// placeholderSubnetID is a well-formed ID that no subnet has. It stands in for a subnet that does not exist yet, which works
// because EC2 checks permissions first.
const placeholderSubnetID = "subnet-00000000000000000"

// A launch is a launch template to test in a dry run, with a group that uses it.
type launch struct {
	template topology.LaunchTemplate
	group    topology.AutoScalingGroup
}

// checkLaunches asks EC2 in a dry run whether it would launch instances from the changed templates. EC2 does not validate a
// template's content, so errors would otherwise only appear in Auto Scaling, after everything else has been created.
func checkLaunches(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	return checkConcurrently(ctx, selectLaunches(in), findings, func(ctx context.Context, l launch, findings *Findings) error {
		return l.dryRun(ctx, clients.EC2, in, findings)
	})
}

// selectLaunches returns one launch for each changed template whose subnet exists. Of the templates whose subnet does not exist
// yet it returns only the first, because a dry run then only shows whether instances may be launched at all.
func selectLaunches(in Input) []launch {
	var withSubnet, withoutSubnet []launch
	for _, template := range changesOf[topology.LaunchTemplate](in) {
		_, hasImage := in.Have.Bindings[topology.Ref{Kind: topology.KindImage, Name: template.want.Image}]
		group := findGroupUsing(in, template.Ref)
		if template.isDelete() || !hasImage || len(group.Subnets) == 0 {
			continue
		}

		candidate := launch{template: template.want, group: group}
		if _, subnetExists := in.Have.Bindings.ID(group.Subnets[0]); subnetExists {
			withSubnet = append(withSubnet, candidate)
		} else if len(withoutSubnet) == 0 {
			withoutSubnet = append(withoutSubnet, candidate)
		}
	}
	return append(withSubnet, withoutSubnet...)
}

// findGroupUsing returns the first desired group that uses the launch template, or the zero group.
func findGroupUsing(in Input, template topology.Ref) topology.AutoScalingGroup {
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if group.LaunchTemplate == template {
			return group
		}
	}
	return topology.AutoScalingGroup{}
}

// dryRun calls RunInstances for one instance in a dry run, and records a problem or warning if EC2 refuses. It returns an error
// only if EC2 gave no verdict.
func (l launch) dryRun(ctx context.Context, api *ec2.Client, in Input, findings *Findings) error {
	subnet, _ := in.Have.Bindings.ID(l.group.Subnets[0])
	request, err := l.buildRequest(in.Have.Bindings, cmp.Or(subnet, placeholderSubnetID))
	if err != nil {
		return fmt.Errorf("build the dry run for an instance of %s: %w", l.group.Name, err)
	}

	_, err = api.RunInstances(ctx, request, func(o *ec2.Options) { o.Retryer = noCapacityRetryer{Retryer: o.Retryer} })
	if err == nil || awscall.IsDryRunSuccess(err) {
		return nil
	}

	if action, denied := awscall.DeniedAction(err); denied {
		l.reportDenial(in, action, err, findings)
		return nil
	}
	if !awscall.IsRefusal(err) && !lacksCapacity(err) {
		return fmt.Errorf("launch an instance of %s in a dry run: %w", l.group.Name, err)
	}

	l.reportRefusal(in, err, findings)
	return nil
}

// reportDenial records that the dry run was not allowed to perform an action, if that says anything about the real launch.
func (l launch) reportDenial(in Input, action string, err error, findings *Findings) {
	if awscall.IsDeniedByOrganizations(err) {
		findings.addWarning("a service control policy denied %s in a dry run for an instance of %s; Auto Scaling may refuse its template",
			action, l.group.Name)
		return
	}
	if in.ReadOnly {
		return // another role applies the plan
	}

	// EC2 has judged stand-ins for what does not exist yet, such as the VPC's default security group for the cluster's own. Even the
	// policy of quorate iam-policy denies those. IAM's simulator checks the launch of such a group instead.
	if l.hasStandIns(in.Have.Bindings) {
		isStandInDenied := strings.Contains(err.Error(), placeholderSubnetID) || strings.Contains(err.Error(), ":security-group/")
		if !isStandInDenied {
			findings.addWarning("IAM denied %s in a dry run for an instance of %s, which lacked the resources that are still to be created",
				action, l.group.Name)
		}
		return
	}

	findings.addProblem(l.template.Ref(), condition.Of(condition.PermissionMissing,
		"action", action,
		"changes", "a dry run for an instance of "+l.group.Name+" needs",
		"how", awscall.AccessDeniedRemedy(action),
	))
}

// hasStandIns reports whether the dry run differs from the real launch, because that uses a resource which does not exist yet.
func (l launch) hasStandIns(ids topology.Bindings) bool {
	return slices.ContainsFunc(append(topology.Dependencies(l.template), l.group.Subnets[0]), func(ref topology.Ref) bool {
		_, exists := ids.ID(ref)
		return !exists
	})
}

// reportRefusal records why EC2 would not launch the instance: as a problem if the template is at fault, and otherwise as a warning.
func (l launch) reportRefusal(in Input, err error, findings *Findings) {
	subnet := l.group.Subnets[0]
	if _, exists := in.Have.Bindings.ID(subnet); !exists && awscall.IsRefusal(err) {
		return // EC2 got past the permission check, and rejected the placeholder
	}
	if isReportedByOtherCheck(err) || isPropagationDelay(err) {
		return
	}

	// The template may need the IPv6 range that the plan gives its subnet.
	changesSubnetIPv6 := slices.ContainsFunc(in.Changes, func(change Change) bool {
		return change.Ref == subnet && change.touches("ipv6CIDR")
	})
	if isTemplateError(err) && !changesSubnetIPv6 {
		findings.addProblem(l.template.Ref(), condition.Of(condition.LaunchRefused, "why", awscall.Explain(err)))
		return
	}
	findings.addWarning("EC2 cannot launch an instance of %s at the moment: %s", l.group.Name, awscall.Explain(err))
}

func lacksCapacity(err error) bool { return awscall.Code(err) == "InsufficientInstanceCapacity" }

// noCapacityRetryer does not retry a launch in a zone that is full or down. EC2 reports that as a server error, and the retries
// would delay a restore by minutes.
type noCapacityRetryer struct{ aws.Retryer }

func (r noCapacityRetryer) IsErrorRetryable(err error) bool {
	return !lacksCapacity(err) && r.Retryer.IsErrorRetryable(err)
}

// isReportedByOtherCheck reports whether another preflight check finds the same problem, and reports it with a remedy.
func isReportedByOtherCheck(err error) bool {
	code := awscall.Code(err)
	typeNotOffered := code == "Unsupported" && strings.Contains(err.Error(), "Availability Zone")
	return typeNotOffered || code == "InvalidGroup.NotFound" || code == "InsufficientFreeAddressesInSubnet"
}

// isPropagationDelay reports whether the error is due to eventual consistency: EC2 does not yet know a resource that Quorate has
// already found in AWS.
func isPropagationDelay(err error) bool {
	code := awscall.Code(err)
	return awscall.IsIAMPropagating(err) || code == "InvalidSubnetID.NotFound" || code == "InvalidKeyPair.NotFound"
}

// isTemplateError reports whether only a change to the launch template can fix the error. Other errors, such as an exhausted
// quota, may clear up when an instance is terminated.
func isTemplateError(err error) bool {
	return slices.ContainsFunc([]string{"Invalid", "Missing", "Unsupported", "OptInRequired"}, func(prefix string) bool {
		return strings.HasPrefix(awscall.Code(err), prefix)
	})
}

// buildRequest returns the dry-run RunInstances request. It includes the whole template, because IAM policies can have
// conditions on any part of it, such as IMDSv2 or encryption. Only references to resources that do not exist yet are left out.
func (l launch) buildRequest(ids topology.Bindings, subnet string) (*ec2.RunInstancesInput, error) {
	template := l.template
	if types := instanceTypesOf(l.group, template); len(types) > 0 {
		template.InstanceType = types[0]
	}

	data := launchtemplate.Data(
		template,
		ids[topology.Ref{Kind: topology.KindImage, Name: template.Image}],
		ids[topology.Ref{Kind: topology.KindRootDevice, Name: template.Image}],
		ids,
	)
	data.NetworkInterfaces[0].SubnetId = &subnet

	// The SDK has separate types with the same field names for launch templates and RunInstances, so convert through JSON.
	encoded, err := json.Marshal(data)
	if err != nil {
		return nil, fmt.Errorf("encode the launch template: %w", err)
	}

	request := &ec2.RunInstancesInput{DryRun: dry, MinCount: aws.Int32(1), MaxCount: aws.Int32(1)}
	if err := json.Unmarshal(encoded, request); err != nil {
		return nil, fmt.Errorf("decode the launch template as a request: %w", err)
	}
	return request, nil
}
