package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// WriteTemplate writes a new version of the launch template that a group follows, and the boot files of that version. An
// instance that is launched in between waits for the files.
func (c *Client) WriteTemplate(ctx context.Context, group topology.AutoScalingGroup, template diff.Change) error {
	if err := checkBootFilesKnown(group); err != nil {
		return err
	}

	return c.writeVersion(ctx, group, func() error { return c.Update(ctx, template) })
}

// writeVersion calls create, which adds a version to the group's launch template, and then writes the group's boot files.
func (c *Client) writeVersion(ctx context.Context, group topology.AutoScalingGroup, create func() error) error {
	latest := latestVersionRef(group.LaunchTemplate)
	previous := c.IDs()[latest]
	number, err := strconv.Atoi(previous)
	if err != nil { // previous is empty until AWS lists the template, and a number from then on
		return condition.Wait(NotVisibleYet("the template"))
	}

	// The archive comes first. After a crash, the next reconcile takes the files from there, even in a pause.
	expected := strconv.Itoa(number + 1)
	if err := c.BootFiles.Archive(ctx, group, expected); err != nil {
		return err
	}

	// The group launches the version once it exists, even if a later call fails.
	createErr := create()

	var writeErr error
	switch c.IDs()[latest] {
	case previous:
		return createErr
	case expected:
		writeErr = c.BootFiles.writeFiles(ctx, c.IDs(), group.BootFiles)
	default: // another client has added a version, so the files were archived under the wrong number
		writeErr = c.BootFiles.writeForLatest(ctx, group)
	}

	// Missing boot files matter more than createErr, which can now only mean that the version is not the template's default.
	if writeErr != nil {
		return writeErr
	}
	return createErr
}

// ErrCannotRollBack means that a launch template version, or what was saved with it, no longer exists.
var ErrCannotRollBack = errors.New("the launch template version, or what was saved with it, no longer exists")

// CopyTemplate writes an earlier version of a group's launch template as a new one, together with its boot files. bootHash is
// the hash of the nodeup configuration that the earlier version expects.
func (c *Client) CopyTemplate(ctx context.Context, group topology.AutoScalingGroup, version, bootHash string) error {
	source, err := c.describeVersion(ctx, group.LaunchTemplate, version)
	if err != nil {
		return err
	}

	archived, err := c.BootFiles.Read(ctx, group.Name, version)
	if err != nil {
		return fmt.Errorf("read the boot files of version %s: %w", version, err)
	}
	if len(archived) == 0 && bootHash != group.BootHash {
		return ErrCannotRollBack // kops has overwritten them
	}

	group.BootFiles = archived
	group.BootHash = bootHash
	if !group.HasMatchingBootConfig() {
		return ErrCannotRollBack
	}

	// There are none unless a commit has overwritten them since.
	shared, err := c.BootFiles.Read(ctx, group.Name, nameSharedArchive(version, bootHash))
	if err != nil {
		return fmt.Errorf("read the shared boot files of version %s: %w", version, err)
	}

	// No hash covers those or the files of etcd, so after a crash nothing would show that they are still to be written.
	_, unhashed := lists.Partition(archived, topology.BootFile.IsNodeupConfig)
	if err := c.BootFiles.writeFiles(ctx, c.IDs(), slices.Concat(shared, unhashed)); err != nil {
		return err
	}

	createCopy := func() error { return c.copyVersion(ctx, group.LaunchTemplate, source) }
	if err := c.writeVersion(ctx, group, createCopy); err != nil {
		return err
	}

	if group.Follows == topology.LatestVersion {
		return nil
	}
	return c.Groups.Unpin(ctx, group.Name)
}

func (c *Client) describeVersion(ctx context.Context, template topology.Ref, version string) (ec2types.LaunchTemplateVersion, error) {
	id, err := RequireID(c.IDs(), template)
	if err != nil {
		return ec2types.LaunchTemplateVersion{}, err
	}

	out, err := c.clients.EC2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: &id,
		Versions:         []string{version},
	})
	switch {
	case awscall.Code(err) == "InvalidLaunchTemplateId.VersionNotFound":
		return ec2types.LaunchTemplateVersion{}, ErrCannotRollBack
	case err != nil:
		return ec2types.LaunchTemplateVersion{}, fmt.Errorf("describe version %s: %w", version, err)
	case len(out.LaunchTemplateVersions) == 0, out.LaunchTemplateVersions[0].LaunchTemplateData == nil:
		return ec2types.LaunchTemplateVersion{}, condition.Wait(NotVisibleYet("version " + version + " of the template"))
	}
	return out.LaunchTemplateVersions[0], nil
}

func (c *Client) copyVersion(ctx context.Context, template topology.Ref, source ec2types.LaunchTemplateVersion) error {
	version, err := launchTemplates{c.env}.addVersion(ctx, template, c.IDs(), &ec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateId:   source.LaunchTemplateId,
		SourceVersion:      new(formatVersion(source.VersionNumber)),
		VersionDescription: source.VersionDescription,
		// EC2 takes every field that is not given from the source.
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{ImageId: source.LaunchTemplateData.ImageId},
	})
	if version != "" { // it exists, even if it could not be made the default
		c.recordIDs(topology.Bindings{latestVersionRef(template): version})
	}
	return err
}

// FollowLatest switches a group that names a version number, or another launch template, to $Latest of its desired one. It then
// writes the boot files, so that the group keeps its old ones if AWS refuses.
func (c *Client) FollowLatest(ctx context.Context, group topology.AutoScalingGroup) error {
	if err := checkBootFilesKnown(group); err != nil {
		return err
	}

	ids := c.IDs()
	id, err := RequireID(ids, group.LaunchTemplate)
	if err != nil {
		return err
	}
	if err := c.BootFiles.Archive(ctx, group, ids[latestVersionRef(group.LaunchTemplate)]); err != nil {
		return err
	}

	in := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group.Name}
	latest := &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: &id, Version: aws.String(topology.LatestVersion)}
	in.LaunchTemplate, in.MixedInstancesPolicy = templateOrMixedPolicy(group, latest)
	_, err = c.clients.AutoScaling.UpdateAutoScalingGroup(ctx, in)
	if IsPropagating(err) {
		return condition.Wait(NotVisibleYet("the new version of the template"))
	}
	if err != nil {
		return RequeueIfBusy(err, GroupBusy)
	}

	return c.BootFiles.writeFiles(ctx, ids, group.BootFiles)
}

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
	subnetIDs, err := requireIDs(c.IDs(), settings.Subnets)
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

// ReadLaunchSettings returns archived settings. It returns [ErrCannotRollBack] if they are lost.
func (c *Client) ReadLaunchSettings(ctx context.Context, group, digest string) (topology.LaunchSettings, error) {
	location, err := c.locateLaunchSettings(group, digest)
	if err != nil {
		return topology.LaunchSettings{}, err
	}

	text, _, err := c.BootFiles.store.getObject(ctx, location)
	if awscall.IsNotFound(err) {
		return topology.LaunchSettings{}, ErrCannotRollBack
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
		subnetIDs, err := requireIDs(c.IDs(), settings.Subnets)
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
