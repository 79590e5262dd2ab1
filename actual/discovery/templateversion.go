package discovery

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// templateVersion is one version of a launch template.
type templateVersion struct {
	template string // id
	number   string
}

// observeTemplateVersions reads the latest version of each template, and the versions that groups and instances use.
func observeTemplateVersions(ctx context.Context, o *discovery) error {
	responses, err := awsapi.MapConcurrently(ctx, o.launchTemplates.found, o.readVersions)
	if err != nil {
		return err
	}

	o.launchTemplates.versions = map[templateVersion]ec2types.LaunchTemplateVersion{}
	for _, found := range slices.Concat(responses...) {
		version := templateVersion{template: aws.ToString(found.LaunchTemplateId), number: formatVersion(found.VersionNumber)}
		o.launchTemplates.versions[version] = found
	}
	return nil
}

// readVersions returns the needed versions of a template. It only uses the cache if the latest version is the only one needed.
// Versions are immutable but can be deleted, and the template list only proves that the latest one still exists.
func (o *discovery) readVersions(ctx context.Context, template ec2types.LaunchTemplate) ([]ec2types.LaunchTemplateVersion, error) {
	name := aws.ToString(template.LaunchTemplateName)
	needed := o.versionsNeeded(template)
	needsOnlyLatest := len(needed) == 1

	// The key names one version of one template. A template that is created again gets other keys.
	created := aws.ToTime(template.CreateTime).UnixNano()
	cacheKey := fmt.Sprintln(o.scope.Region, aws.ToString(template.LaunchTemplateId), name, created, needed)
	if needsOnlyLatest {
		if versions, found := o.loadCachedVersions(cacheKey); found {
			return versions, nil
		}
	}

	versions, err := o.describeVersions(ctx, template, needed)
	if err != nil {
		return nil, fmt.Errorf("read the versions of launch template %s: %w", name, err)
	}

	// Every template has a version, so an empty response is incomplete. Accepting it would make the whole template differ and
	// roll all its instances.
	if len(versions) == 0 {
		incomplete := &awsapi.IncompleteError{Operation: "DescribeLaunchTemplateVersions"}
		return nil, fmt.Errorf("read the versions of launch template %s: %w", name, incomplete)
	}

	isWhatWasAsked := len(versions) == 1 && formatVersion(versions[0].VersionNumber) == needed[0]
	if needsOnlyLatest && isWhatWasAsked && versions[0].LaunchTemplateData != nil {
		o.cacheVersions(cacheKey, versions)
	}
	return versions, nil
}

// loadCachedVersions returns what [discovery.cacheVersions] has stored. A damaged entry counts as missing.
func (o *discovery) loadCachedVersions(key string) (versions []ec2types.LaunchTemplateVersion, found bool) {
	data, found := o.scope.Cache.Load(key)
	if !found {
		return nil, false
	}
	if err := json.Unmarshal(data, &versions); err != nil {
		return nil, false
	}
	return versions, true
}

// cacheVersions stores versions for later observations. A failure only costs them a call.
func (o *discovery) cacheVersions(key string, versions []ec2types.LaunchTemplateVersion) {
	if data, err := json.Marshal(versions); err == nil {
		o.scope.Cache.Store(key, data)
	}
}

// describeVersions returns at least those of the numbered versions that still exist.
func (o *discovery) describeVersions(
	ctx context.Context,
	template ec2types.LaunchTemplate,
	numbers []string,
) ([]ec2types.LaunchTemplateVersion, error) {
	out, err := o.clients.EC2.DescribeLaunchTemplateVersions(ctx, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: template.LaunchTemplateId,
		Versions:         numbers,
	})
	if awscall.IsNotFound(err) { // one of them was deleted
		return o.listAllVersions(ctx, template)
	}
	if err != nil {
		return nil, err
	}
	return out.LaunchTemplateVersions, nil
}

func (o *discovery) listAllVersions(ctx context.Context, template ec2types.LaunchTemplate) ([]ec2types.LaunchTemplateVersion, error) {
	pages := ec2.NewDescribeLaunchTemplateVersionsPaginator(o.clients.EC2, &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: template.LaunchTemplateId,
		MaxResults:       page200,
	})
	return awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeLaunchTemplateVersionsOutput) []ec2types.LaunchTemplateVersion {
		return p.LaunchTemplateVersions
	})
}

// versionsNeeded returns the numbers of a template's latest version and of the versions that groups and instances use. It runs
// while the warm pools are still being read, so for their instances it relies on their tags.
func (o *discovery) versionsNeeded(template ec2types.LaunchTemplate) []string {
	var used []templateVersion
	for _, group := range o.groups.found {
		used = append(used, o.launchedVersion(group))
		used = append(used, o.markedVersions(group)...)
	}
	members := o.membershipsByInstance(nil)
	for _, instance := range o.ec2Instances {
		current, pending := o.versionsOf(instance, members[aws.ToString(instance.InstanceId)])
		used = append(used, current)
		used = append(used, pending...)
	}

	needed := map[string]bool{formatVersion(template.LatestVersionNumber): true}
	for _, version := range used {
		if version.template == aws.ToString(template.LaunchTemplateId) {
			needed[version.number] = true
		}
	}
	return slices.Sorted(maps.Keys(needed))
}

// markedVersions returns the versions that a group's rollout began from or has halted at. A rollback compares their content.
func (o *discovery) markedVersions(group asgtypes.AutoScalingGroup) (versions []templateVersion) {
	marks := GroupOf(group).Marks

	for _, number := range []string{marks.RolledFrom.Version, marks.Halt.Version, marks.Halt.LastGoodVersion} {
		if topology.IsNewerTemplateVersion(number, "0") { // a tag can be edited, and EC2 rejects anything but a number
			versions = append(versions, templateVersion{template: o.launchedVersion(group).template, number: number})
		}
	}
	return versions
}

func formatVersion(n *int64) string { return strconv.FormatInt(aws.ToInt64(n), 10) }

// resolveVersion resolves "$Latest", "$Default" or an empty version to the template's current version number. Any other version
// is returned unchanged.
func (o *discovery) resolveVersion(template, version string) templateVersion {
	for _, found := range o.launchTemplates.found {
		if aws.ToString(found.LaunchTemplateId) != template {
			continue
		}
		switch version {
		case topology.LatestVersion:
			return templateVersion{template: template, number: formatVersion(found.LatestVersionNumber)}
		case topology.DefaultVersion, "":
			return templateVersion{template: template, number: formatVersion(found.DefaultVersionNumber)}
		}
	}
	return templateVersion{template: template, number: version}
}

// launchedVersion returns the launch template version that a group launches new instances from.
func (o *discovery) launchedVersion(group asgtypes.AutoScalingGroup) templateVersion {
	spec := awsapi.LaunchTemplateOf(group)
	if spec == nil {
		return templateVersion{}
	}
	return o.resolveVersion(aws.ToString(spec.LaunchTemplateId), aws.ToString(spec.Version))
}
