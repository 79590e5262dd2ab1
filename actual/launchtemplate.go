package actual

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type launchTemplateAnswers struct {
	found    []ec2types.LaunchTemplate
	versions map[templateVersion]ec2types.LaunchTemplateVersion
	// digests are filled by the conversion.
	digests map[templateVersion]string
	// bootHashes are those of the configuration of kops's instances.
	bootHashes map[templateVersion]string
}

// templateVersion is one version of a launch template.
type templateVersion struct {
	template string // id
	number   string
}

func observeLaunchTemplates(ctx context.Context, o *observation) (err error) {
	pages := ec2.NewDescribeLaunchTemplatesPaginator(o.clients.EC2, &ec2.DescribeLaunchTemplatesInput{Filters: o.ours(), MaxResults: page200})
	o.launchTemplates.found, err = awsapi.All(ctx, pages, func(p *ec2.DescribeLaunchTemplatesOutput) []ec2types.LaunchTemplate { return p.LaunchTemplates })
	if !o.scope.Ends { // Karpenter makes and removes templates of its own, with the cluster's tags
		o.launchTemplates.found = slices.DeleteFunc(o.launchTemplates.found, func(t ec2types.LaunchTemplate) bool {
			return strings.HasPrefix(aws.ToString(t.LaunchTemplateName), "karpenter.k8s.aws/")
		})
	}
	return err
}

// observeTemplateVersions asks for the versions that matter: the newest, those that
// groups are pinned to, and those that instances were made from.
func observeTemplateVersions(ctx context.Context, o *observation) error {
	answers, err := awsapi.Each(ctx, o.launchTemplates.found, o.versionsOf)
	o.launchTemplates.versions = map[templateVersion]ec2types.LaunchTemplateVersion{}
	for _, v := range slices.Concat(answers...) {
		o.launchTemplates.versions[templateVersion{aws.ToString(v.LaunchTemplateId), number(v.VersionNumber)}] = v
	}
	// A template has at least one version. Without any it would differ in everything, and all its instances would roll.
	if err == nil && slices.ContainsFunc(answers, func(all []ec2types.LaunchTemplateVersion) bool { return len(all) == 0 }) {
		return &awsapi.IncompleteError{Operation: "DescribeLaunchTemplateVersions"}
	}
	return err
}

// versionsOf uses the cache if only the newest version is needed. A version cannot be changed, but it can be deleted, and the
// list of templates proves only of the newest that it still exists.
func (o *observation) versionsOf(ctx context.Context, t ec2types.LaunchTemplate) (versions []ec2types.LaunchTemplateVersion, err error) {
	needed := o.versionsNeeded(t)
	if len(needed) > 1 {
		return o.describeVersions(ctx, t, needed)
	}
	key := fmt.Sprintln(o.scope.Region, aws.ToString(t.LaunchTemplateId), aws.ToString(t.LaunchTemplateName), aws.ToTime(t.CreateTime).UnixNano(), needed)
	if data, found := o.scope.Cache.Load(key); found && json.Unmarshal(data, &versions) == nil {
		return versions, nil
	}
	versions, err = o.describeVersions(ctx, t, needed)
	if len(versions) == 1 && number(versions[0].VersionNumber) == needed[0] && versions[0].LaunchTemplateData != nil {
		if data, err := json.Marshal(versions); err == nil {
			o.scope.Cache.Store(key, data)
		}
	}
	return versions, err
}

func (o *observation) describeVersions(ctx context.Context, t ec2types.LaunchTemplate, numbers []string) ([]ec2types.LaunchTemplateVersion, error) {
	question := ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: t.LaunchTemplateId, Versions: numbers}
	out, err := o.clients.EC2.DescribeLaunchTemplateVersions(ctx, &question)
	if err == nil {
		return out.LaunchTemplateVersions, nil
	}
	if !awsapi.NotFound(err) {
		return nil, err
	}
	// A version that an instance was made from is gone; take whichever there are.
	question.Versions = nil
	question.MaxResults = page200
	pages := ec2.NewDescribeLaunchTemplateVersionsPaginator(o.clients.EC2, &question)
	return awsapi.All(ctx, pages, func(p *ec2.DescribeLaunchTemplateVersionsOutput) []ec2types.LaunchTemplateVersion {
		return p.LaunchTemplateVersions
	})
}

// versionsNeeded runs side by side with the check of warm pools; their instances say
// themselves what they were made from.
func (o *observation) versionsNeeded(t ec2types.LaunchTemplate) []string {
	var used []templateVersion
	for _, g := range o.groups.found {
		used = append(used, o.pinnedVersion(g))
	}
	members := o.memberships(nil)
	for _, i := range o.described {
		used = append(used, o.madeFrom(i, members[aws.ToString(i.InstanceId)]))
	}
	needed := map[string]bool{number(t.LatestVersionNumber): true}
	for _, v := range used {
		if v.template == aws.ToString(t.LaunchTemplateId) {
			needed[v.number] = true
		}
	}
	return slices.Sorted(maps.Keys(needed))
}

func number(n *int64) string { return strconv.FormatInt(aws.ToInt64(n), 10) }

// resolve turns a version as a group writes it into a number. A group that follows the
// newest or the default version makes its next instance from what that is now.
func (o *observation) resolve(template, version string) templateVersion {
	for _, t := range o.launchTemplates.found {
		switch {
		case aws.ToString(t.LaunchTemplateId) != template:
		case version == topology.LatestVersion:
			return templateVersion{template, number(t.LatestVersionNumber)}
		case version == topology.DefaultVersion, version == "":
			return templateVersion{template, number(t.DefaultVersionNumber)}
		}
	}
	return templateVersion{template, version}
}

// templateImages are the AMIs that the versions mention, sorted.
func (o *observation) templateImages() []string {
	ids := map[string]bool{}
	for _, v := range o.launchTemplates.versions {
		if v.LaunchTemplateData != nil && v.LaunchTemplateData.ImageId != nil {
			ids[*v.LaunchTemplateData.ImageId] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// convertLaunchTemplates makes the newest version's content the resource, and keeps the
// digest of every version for the groups and instances that use it.
func convertLaunchTemplates(o *observation) {
	names := map[string]string{}
	for _, t := range o.launchTemplates.found {
		names[aws.ToString(t.LaunchTemplateId)] = aws.ToString(t.LaunchTemplateName)
	}
	o.launchTemplates.digests = map[templateVersion]string{}
	o.launchTemplates.bootHashes = map[templateVersion]string{}
	for version, v := range o.launchTemplates.versions {
		content := o.templateContent(names[version.template], v)
		o.launchTemplates.digests[version] = content.Digest()
		o.launchTemplates.bootHashes[version] = bootHash(content.UserData)
	}
	for _, t := range o.launchTemplates.found {
		o.convertNewest(t)
	}
}

func (o *observation) convertNewest(t ec2types.LaunchTemplate) {
	id := aws.ToString(t.LaunchTemplateId)
	name := aws.ToString(t.LaunchTemplateName)
	tags := ec2Tags(t.Tags)
	if !o.owns(tags) {
		return
	}
	newest := number(t.LatestVersionNumber)
	content := o.templateContent(name, o.launchTemplates.versions[templateVersion{id, newest}])
	maps.DeleteFunc(tags, func(key, _ string) bool { // what users put on the template reaches no instance
		_, inside := content.Tags[key]
		return !inside && !topology.IsSystemTag(key)
	})
	content.Tags = agreedTags(tags, content.Tags)
	content.KeyPair = o.named(topology.KindKeyPair, content.KeyPair.Name)
	content.InstanceProfile = o.named(topology.KindInstanceProfile, content.InstanceProfile.Name)
	o.add(id, content)
	o.bindings[topology.Ref{Kind: topology.KindTemplateVersion, Name: name}] = newest
}
