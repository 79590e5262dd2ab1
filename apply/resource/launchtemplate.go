package resource

import (
	"context"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

func (e env) launchTemplates() row {
	l := launchTemplates{e}
	return handled(handler[topology.LaunchTemplate]{
		make: l.make, takeUp: l.takeUp,
		// The template's own tags come first: they would not be noticed after the version whose content is compared.
		tag:    e.tag,
		fields: []field[topology.LaunchTemplate]{{"* tags", l.change, later}},
		remove: calling(e.clients.EC2.DeleteLaunchTemplate, func(t task[topology.LaunchTemplate], in *ec2.DeleteLaunchTemplateInput) { in.LaunchTemplateId = &t.id }),
		inUse:  usedBy("a group"),
	})
}

type launchTemplates struct{ env }

// versionOf is the reference under which the newest version of a template is bound.
func versionOf(template topology.Ref) topology.Ref {
	return topology.Ref{Kind: topology.KindTemplateVersion, Name: template.Name}
}

// make makes the template with its first version.
func (l launchTemplates) make(ctx context.Context, t task[topology.LaunchTemplate]) (string, error) {
	data, err := l.data(t)
	if err != nil {
		return "", err
	}
	in := &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: &t.want.Name, LaunchTemplateData: data, VersionDescription: descriptionOf(t.want),
		TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeLaunchTemplate, t.want.Tags),
	}
	return l.tokens().make(ctx, t.want.Ref(), in, func(token string) (string, error) {
		in.ClientToken = &token
		out, err := l.clients.EC2.CreateLaunchTemplate(ctx, in)
		if err != nil {
			return "", err
		}
		t.ids[versionOf(t.want.Ref())] = number(out.LaunchTemplate.LatestVersionNumber)
		return aws.ToString(out.LaunchTemplate.LaunchTemplateId), nil
	}, func(ctx context.Context, id string) (life, error) {
		out, err := l.clients.EC2.DescribeLaunchTemplates(ctx, &ec2.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{id}})
		if err != nil || len(out.LaunchTemplates) == 0 {
			return unseen, err
		}
		return alive, nil
	})
}

func descriptionOf(t topology.LaunchTemplate) *string {
	if t.EtcdSetup == "" {
		return nil
	}
	return aws.String(topology.EtcdSetupPrefix + t.EtcdSetup)
}

// takeUp accepts nothing that is there already, not even what is ours: a group would be pinned to content that no plan has
// compared.
func (l launchTemplates) takeUp(ctx context.Context, t task[topology.LaunchTemplate], conflict error) (string, error) {
	out, err := l.clients.EC2.DescribeLaunchTemplates(ctx, &ec2.DescribeLaunchTemplatesInput{
		Filters: append(carrying(l.cluster), awsapi.Filter("launch-template-name", t.want.Name)),
	})
	if err != nil {
		return "", err
	}
	if len(out.LaunchTemplates) == 0 {
		return "", foreignNameError(t.want.Ref(), conflict)
	}
	return "", condition.Wait(condition.Of(condition.LeftToNext, "why", "the launch template already exists"))
}

// change makes a new version. Groups that follow the newest or the default
// version are pinned before there is another one: else whatever instance AWS replaces
// next, in any zone, would be made from it without the gate having been asked.
func (l launchTemplates) change(ctx context.Context, t task[topology.LaunchTemplate]) error {
	newest := versionOf(t.want.Ref())
	data, err := l.data(t)
	if err != nil {
		return err
	}
	if err := newGroups(l.env).pinFollowers(ctx, t.id, func(word string) (string, error) { return l.meant(ctx, t.id, word, t.ids[newest]) }); err != nil {
		return err
	}
	version, err := l.makeVersion(ctx, t, data)
	if err != nil {
		return WaitIfBusy(err, NotKnown("the template"))
	}
	t.ids[newest] = version
	// This is for users and other tools; groups of ours are pinned to numbers.
	_, err = l.clients.EC2.ModifyLaunchTemplate(ctx, &ec2.ModifyLaunchTemplateInput{LaunchTemplateId: &t.id, DefaultVersion: &version})
	return WaitIfBusy(err, NotKnown("the new version"))
}

// meant is the number of the version that a group's word stands for, as the plan saw it.
func (l launchTemplates) meant(ctx context.Context, id, word, newest string) (string, error) {
	if word == topology.LatestVersion {
		return newest, nil
	}
	out, err := l.clients.EC2.DescribeLaunchTemplates(ctx, &ec2.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{id}})
	if err != nil {
		return "", err
	}
	if len(out.LaunchTemplates) != 1 {
		return "", condition.Wait(NotShown("the template"))
	}
	return number(out.LaunchTemplates[0].DefaultVersionNumber), nil
}

// makeVersion writes the whole content and builds on no older version, in which
// a user may have put anything.
func (l launchTemplates) makeVersion(ctx context.Context, t task[topology.LaunchTemplate], data *ec2types.RequestLaunchTemplateData) (string, error) {
	in := &ec2.CreateLaunchTemplateVersionInput{LaunchTemplateId: &t.id, LaunchTemplateData: data, VersionDescription: descriptionOf(t.want)}
	token, err := l.tokens().token(t.want.Ref(), in, "after version", t.ids[versionOf(t.want.Ref())])
	if err != nil {
		return "", err
	}
	in.ClientToken = &token
	out, err := l.clients.EC2.CreateLaunchTemplateVersion(ctx, in)
	if err != nil {
		return "", err
	}
	return number(out.LaunchTemplateVersion.VersionNumber), nil
}

func number(n *int64) string { return strconv.FormatInt(aws.ToInt64(n), 10) }

// imageOf finds the AMI id and the name of the root device that the wanted image
// stands for. It guesses neither: with the wrong root device, instances boot from a disk of the image's size.
func imageOf(want topology.LaunchTemplate, ids topology.Bindings, region string) (ami, root string, err error) {
	ami, found := ids.ID(topology.Ref{Kind: topology.KindImage, Name: want.Image})
	root = ids[topology.Ref{Kind: topology.KindRootDevice, Name: want.Image}]
	if !found || root == "" {
		return "", "", fmt.Errorf("image %q was not found in %s; correct the image of the instance group", want.Image, region)
	}
	return ami, root, nil
}
