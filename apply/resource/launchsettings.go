package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
)

// locateLaunchSettings returns where the settings with that digest are archived: beside the group's boot files. The name follows from
// the content, so a stale read cannot overwrite the way back.
func (c *Client) locateLaunchSettings(group, digest string) (s3Path, error) {
	folder, err := c.BootFiles.archiveFolder(c.IDs(), group, "launch")
	if err != nil {
		return s3Path{}, err
	}
	return folder.join(digest + ".json"), nil
}

// ArchiveLaunchSettings saves a group's launch settings under their digest.
func (c *Client) ArchiveLaunchSettings(ctx context.Context, group string, settings topology.LaunchSettings) error {
	location, err := c.locateLaunchSettings(group, settings.Digest())
	if err != nil {
		return err
	}

	// Subnets are saved by ID, because a rollback without a plan has not observed them.
	subnetIDs, err := c.resolveIDs(settings.Subnets)
	if err != nil {
		return err
	}
	settings.Subnets = nil
	for _, id := range subnetIDs {
		settings.Subnets = append(settings.Subnets, topology.Given(id))
	}

	data, err := format.Marshal(settings)
	if err != nil {
		return fmt.Errorf("encode %s: %w", location, err)
	}
	return c.BootFiles.store.put(ctx, location, string(data))
}

// ReadLaunchSettings returns archived settings. It returns [ErrNoWayBack] if they are lost.
func (c *Client) ReadLaunchSettings(ctx context.Context, group, digest string) (topology.LaunchSettings, error) {
	location, err := c.locateLaunchSettings(group, digest)
	if err != nil {
		return topology.LaunchSettings{}, err
	}

	text, _, err := c.BootFiles.store.getObject(ctx, location)
	if awscall.IsNotFound(err) {
		return topology.LaunchSettings{}, ErrNoWayBack
	}
	if err != nil {
		return topology.LaunchSettings{}, fmt.Errorf("read %s: %w", location, err)
	}

	var settings topology.LaunchSettings
	if err := format.Unmarshal(location.String(), []byte(text), &settings); err != nil {
		return topology.LaunchSettings{}, err
	}
	return settings, nil
}

// VerifyTemplate sets a group to the launch template that it has already, which makes Auto Scaling try a launch in a dry run. EC2
// itself accepts any content for a version. The same request writes the named fields of settings, because Auto Scaling judges them
// together with the template. [IsTemplateRefused] recognizes the refusal.
func (c *Client) VerifyTemplate(ctx context.Context, group string, settings topology.LaunchSettings, fields []string) error {
	live, err := c.Groups.Describe(ctx, topology.AutoScalingGroup{Name: group})
	if err != nil {
		return err
	}

	in := setVersionInput(live, discovery.GroupOf(live).Version)
	if slices.Contains(fields, "mixed") {
		setMixedPolicy(in, settings.Mixed)
	}
	if slices.Contains(fields, "subnets") {
		subnetIDs, err := c.resolveIDs(settings.Subnets)
		if err != nil {
			return err
		}
		in.VPCZoneIdentifier = aws.String(strings.Join(subnetIDs, ","))
	}

	_, err = c.clients.AutoScaling.UpdateAutoScalingGroup(ctx, in)
	if IsTemplateRefused(err) {
		return err
	}
	return RequeueIfBusy(err, GroupBusy)
}

// setMixedPolicy adds, replaces or removes the mixed instances policy of a request, and keeps its launch template.
func setMixedPolicy(in *autoscaling.UpdateAutoScalingGroupInput, mixed topology.MixedInstances) {
	template := in.LaunchTemplate
	if in.MixedInstancesPolicy != nil {
		template = in.MixedInstancesPolicy.LaunchTemplate.LaunchTemplateSpecification
	}
	in.LaunchTemplate, in.MixedInstancesPolicy = templateOrMixedPolicy(topology.AutoScalingGroup{Mixed: mixed}, template)
}

// resolveIDs returns the AWS IDs of refs, or a wait error if one is unknown.
func (c *Client) resolveIDs(refs []topology.Ref) ([]string, error) {
	var ids []string
	for _, ref := range refs {
		id, err := RequireID(c.IDs(), ref)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}
