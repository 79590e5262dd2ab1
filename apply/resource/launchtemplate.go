package resource

import (
	"context"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/internal/topology"
)

// launchTemplates returns the handler for launch templates. Every change creates a new version.
func (e env) launchTemplates() kindHandler {
	l := launchTemplates{e}
	return newKindHandler(handler[topology.LaunchTemplate]{
		create: l.create,
		adopt:  l.adopt,
		// The template's own tags are updated first. Quorate detects differences by comparing the content of the latest version,
		// so once the new version exists, it would not notice a missed tag update.
		updateTags: e.tagEC2,
		updaters: []fieldUpdater[topology.LaunchTemplate]{
			{
				fields: []string{anyField, "tags"},
				update: l.updateContent,
			},
		},
		remove: sdkCall(e.clients.EC2.DeleteLaunchTemplate, func(t task[topology.LaunchTemplate], in *ec2.DeleteLaunchTemplateInput) {
			in.LaunchTemplateId = &t.id
		}),
		inUse: usedBy("a group"),
	})
}

type launchTemplates struct{ env }

// latestVersionRef returns the key in [topology.Bindings] that holds the latest version number of a launch template.
func latestVersionRef(template topology.Ref) topology.Ref {
	return topology.Ref{Kind: topology.KindTemplateVersion, Name: template.Name}
}

// create creates the template with its first version, and records that version's number in t.ids.
func (l launchTemplates) create(ctx context.Context, t task[topology.LaunchTemplate]) (string, error) {
	data, err := l.templateData(t)
	if err != nil {
		return "", err
	}

	in := &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: &t.want.Name,
		LaunchTemplateData: data,
		VersionDescription: versionDescription(t.want),
		TagSpecifications:  awsapi.TagSpecifications(ec2types.ResourceTypeLaunchTemplate, t.want.Tags),
	}
	send := func(token string) (string, error) {
		in.ClientToken = &token
		out, err := l.clients.EC2.CreateLaunchTemplate(ctx, in)
		if err != nil {
			return "", err
		}

		t.ids[latestVersionRef(t.want.Ref())] = formatVersion(out.LaunchTemplate.LatestVersionNumber)
		return aws.ToString(out.LaunchTemplate.LaunchTemplateId), nil
	}
	return l.createWithToken(ctx, t.want.Ref(), in, send, l.checkLiveness)
}

// checkLiveness reports whether AWS lists the template.
func (l launchTemplates) checkLiveness(ctx context.Context, id string) (liveness, error) {
	out, err := l.clients.EC2.DescribeLaunchTemplates(ctx, &ec2.DescribeLaunchTemplatesInput{LaunchTemplateIds: []string{id}})
	if err != nil {
		return resourceNotVisible, err
	}
	if len(out.LaunchTemplates) == 0 {
		return resourceNotVisible, nil
	}
	return resourceLive, nil
}

// versionDescription returns the description for a template version, in which Quorate stores a digest of the etcd manifests and
// versions. It returns nil for a template without such a digest.
func versionDescription(t topology.LaunchTemplate) *string {
	if t.EtcdSetup == "" {
		return nil
	}
	return aws.String(topology.EtcdSetupPrefix + t.EtcdSetup)
}

// adopt is called when a template with the desired name already exists. It never returns an ID, because a group would then launch
// from content that Quorate has not compared with the manifests. If the cluster owns the template, adopt returns a wait error,
// and the next reconcile compares it.
func (l launchTemplates) adopt(ctx context.Context, t task[topology.LaunchTemplate], conflict error) (string, error) {
	out, err := l.clients.EC2.DescribeLaunchTemplates(ctx, &ec2.DescribeLaunchTemplatesInput{
		Filters: append(ownedFilters(l.cluster), awsapi.Filter("launch-template-name", t.want.Name)),
	})
	if err != nil {
		return "", fmt.Errorf("check who owns the existing template: %w", err)
	}

	if len(out.LaunchTemplates) == 0 {
		return "", foreignNameError(t.want.Ref(), conflict)
	}
	return "", condition.Wait(condition.Of(condition.LeftToNext, "why", "the launch template already exists"))
}

// updateContent creates a new version of the template. It sends the full content instead of inheriting from an older version, to
// which a user may have added anything.
func (l launchTemplates) updateContent(ctx context.Context, t task[topology.LaunchTemplate]) error {
	data, err := l.templateData(t)
	if err != nil {
		return err
	}

	version, err := l.addVersion(ctx, t.want.Ref(), t.ids, &ec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateId:   &t.id,
		LaunchTemplateData: data,
		VersionDescription: versionDescription(t.want),
	})
	if version != "" {
		t.ids[latestVersionRef(t.want.Ref())] = version
	}
	return err
}

// addVersion creates a template version, and makes it the default. If the version exists, it returns its number even with an error.
func (l launchTemplates) addVersion(
	ctx context.Context,
	template topology.Ref,
	ids topology.Bindings,
	in *ec2.CreateLaunchTemplateVersionInput,
) (string, error) {
	token, err := l.deriveToken(template, in, "after version", ids[latestVersionRef(template)])
	if err != nil {
		return "", err
	}

	in.ClientToken = &token
	out, err := l.clients.EC2.CreateLaunchTemplateVersion(ctx, in)
	if err != nil {
		return "", RequeueIfBusy(err, NotVisibleYet("the template"))
	}
	version := formatVersion(out.LaunchTemplateVersion.VersionNumber)

	// kops also makes the new version the default. That matters only to users and other tools.
	_, err = l.clients.EC2.ModifyLaunchTemplate(ctx, &ec2.ModifyLaunchTemplateInput{
		LaunchTemplateId: in.LaunchTemplateId,
		DefaultVersion:   &version,
	})
	if err != nil {
		err = fmt.Errorf("make version %s the default: %w", version, err)
		return version, RequeueIfBusy(err, NotVisibleYet("the new version"))
	}
	return version, nil
}

func formatVersion(n *int64) string { return strconv.FormatInt(aws.ToInt64(n), 10) }

// templateData returns the content of a launch template version, or a wait error if the user data is not known yet. A version
// created from it compares equal to the desired template when Quorate reads it from AWS.
func (l launchTemplates) templateData(t task[topology.LaunchTemplate]) (*ec2types.RequestLaunchTemplateData, error) {
	want := t.want
	if want.UserDataPending != "" {
		return nil, contentUnknownError(want.UserDataPending)
	}

	ami, root, err := resolveImage(want, t.ids, l.clients.EC2.Options().Region)
	if err != nil {
		return nil, err
	}
	return launchtemplate.Data(want, ami, root, t.ids), nil
}

// resolveImage returns the AMI ID and root device name of the template's image, or an error if either is unknown. It never
// guesses: with the wrong root device name, instances would boot from a disk that is only as large as the image.
func resolveImage(want topology.LaunchTemplate, ids topology.Bindings, region string) (ami, root string, err error) {
	ami, found := ids.ID(topology.Ref{Kind: topology.KindImage, Name: want.Image})
	root = ids[topology.Ref{Kind: topology.KindRootDevice, Name: want.Image}]
	if !found || root == "" {
		return "", "", fmt.Errorf("image %q was not found in %s; correct the image of the instance group", want.Image, region)
	}
	return ami, root, nil
}
