package preflight

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/topology"
)

// dry is what every input of a mutating call in this package has for DryRun.
var dry = aws.Bool(true)

// noSubnet is a well-formed id that AWS gives to nothing. It plays a subnet that is not there yet: AWS checks the permission first.
const noSubnet = "subnet-00000000000000000"

// launch is the first instance that a group would get from a template.
type launch struct {
	template topology.LaunchTemplate
	group    topology.AutoScalingGroup
}

// checkLaunches asks EC2 whether it would start instances from the templates that change. It takes a template without
// checking what is in it, and Auto Scaling would tell when everything else is made.
func checkLaunches(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	return ask(ctx, launchesOf(in), f, func(ctx context.Context, l launch, f *Findings) error { return l.try(ctx, c.EC2, in, f) })
}

// launchesOf has one for each template, and only one where the subnets are not there yet: of those EC2 tells no more than
// whether instances may be started at all.
func launchesOf(in Input) (list []launch) {
	var first []launch
	for _, t := range changesOf[topology.LaunchTemplate](in) {
		_, hasImage := in.Have.Bindings[topology.Ref{Kind: topology.KindImage, Name: t.want.Image}]
		group := userOf(in, t.Ref)
		if t.removes() || !hasImage || len(group.Subnets) == 0 {
			continue
		}
		if _, there := in.Have.Bindings.ID(group.Subnets[0]); there {
			list = append(list, launch{t.want, group})
		} else if first == nil {
			first = append(first, launch{t.want, group})
		}
	}
	return append(list, first...)
}

// userOf is a group whose instances are made from the template.
func userOf(in Input, template topology.Ref) topology.AutoScalingGroup {
	groups := topology.Of[topology.AutoScalingGroup](in.Want)
	i := slices.IndexFunc(groups, func(g topology.AutoScalingGroup) bool { return g.LaunchTemplate == template })
	if i < 0 {
		return topology.AutoScalingGroup{}
	}
	return groups[i]
}

// try asks for one instance in a dry run.
func (l launch) try(ctx context.Context, api *ec2.Client, in Input, f *Findings) error {
	subnet, there := in.Have.Bindings.ID(l.group.Subnets[0])
	request, err := l.request(in.Have.Bindings, cmp.Or(subnet, noSubnet))
	if err != nil {
		return err
	}
	_, err = api.RunInstances(ctx, request, func(o *ec2.Options) { o.Retryer = capacityIsFinal{o.Retryer} })
	action, denied := awsapi.Denied(err)
	switch {
	case awsapi.DeniedByOrganizations(err):
		f.warn("a service control policy denied %s in a dry run for an instance of %s; Auto Scaling may refuse its template", action, l.group.Name)
	case err == nil, awsapi.DryRunPassed(err), denied && in.ReadOnly, !there && !denied && refused(err):
	case denied && strings.Contains(err.Error(), noSubnet):
	case denied:
		f.problem(l.template.Ref(), condition.Of(condition.LaunchDenied, "action", action, "group", l.group.Name, "how", awsapi.Remedy(action)))
	case !refused(err) && !lacksCapacity(err):
		return err
	case toldElsewhere(err), lagging(err):
	case lasting(err) && !slices.ContainsFunc(in.Changes, func(c Change) bool { return c.Ref == l.group.Subnets[0] && c.has("ipv6CIDR") }):
		f.problem(l.template.Ref(), condition.Of(condition.LaunchRefused, "why", awsapi.Explain(err)))
	default:
		f.warn("EC2 cannot launch an instance of %s at the moment: %s", l.group.Name, awsapi.Explain(err))
	}
	return nil
}

func lacksCapacity(err error) bool { return awsapi.Code(err) == "InsufficientInstanceCapacity" }

// capacityIsFinal does not retry a launch in a zone that is full or down. EC2 reports that as a server error, and the retries would
// delay a restore by minutes.
type capacityIsFinal struct{ aws.Retryer }

func (r capacityIsFinal) IsErrorRetryable(err error) bool {
	return !lacksCapacity(err) && r.Retryer.IsErrorRetryable(err)
}

// refused reports that AWS has answered, and says no.
func refused(err error) bool {
	api, ok := errors.AsType[smithy.APIError](err)
	return ok && api.ErrorFault() != smithy.FaultServer && !awsapi.Throttled(err) && !awsapi.BadCredentials(err)
}

// toldElsewhere are refusals that other checks tell with the way out.
func toldElsewhere(err error) bool {
	code := awsapi.Code(err)
	return code == "Unsupported" && strings.Contains(err.Error(), "Availability Zone") || code == "InvalidGroup.NotFound" || code == "InsufficientFreeAddressesInSubnet"
}

// lagging reports that EC2 does not know yet of something that the observation has shown.
func lagging(err error) bool {
	return awsapi.Propagating(err) || slices.Contains([]string{"InvalidSubnetID.NotFound", "InvalidKeyPair.NotFound"}, awsapi.Code(err))
}

// lasting are refusals that only another template repairs. Of the others, such as a quota that is used up, an instance that
// goes may make room.
func lasting(err error) bool {
	return slices.ContainsFunc([]string{"Invalid", "Missing", "Unsupported", "OptInRequired"}, func(prefix string) bool { return strings.HasPrefix(awsapi.Code(err), prefix) })
}

// request carries the whole template, because policies have conditions on any part of it, such as IMDSv2 or encryption. It
// leaves out only references to what does not exist yet.
func (l launch) request(ids topology.Bindings, subnet string) (*ec2.RunInstancesInput, error) {
	t := l.template
	if types := typesOf(l.group, t); len(types) > 0 {
		t.InstanceType = types[0]
	}
	data := launchtemplate.Data(t, ids[topology.Ref{Kind: topology.KindImage, Name: t.Image}], ids[topology.Ref{Kind: topology.KindRootDevice, Name: t.Image}], ids)
	data.NetworkInterfaces[0].SubnetId = &subnet
	// The SDK has different types with the same field names for the two requests.
	encoded, err := json.Marshal(data)
	if err != nil {
		return nil, err
	}
	in := &ec2.RunInstancesInput{DryRun: dry, MinCount: aws.Int32(1), MaxCount: aws.Int32(1)}
	return in, json.Unmarshal(encoded, in)
}
