package discovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type launchTemplateResponses struct {
	found    []ec2types.LaunchTemplate
	versions map[templateVersion]ec2types.LaunchTemplateVersion
	// converted has the same versions. convertLaunchTemplates fills it.
	converted map[templateVersion]topology.TemplateVersion
}

func observeLaunchTemplates(ctx context.Context, o *discovery) error {
	pages := ec2.NewDescribeLaunchTemplatesPaginator(o.clients.EC2, &ec2.DescribeLaunchTemplatesInput{
		Filters:    o.ownershipFilters(),
		MaxResults: page200,
	})
	templates, err := awsapi.CollectPages(ctx, pages, func(p *ec2.DescribeLaunchTemplatesOutput) []ec2types.LaunchTemplate {
		return p.LaunchTemplates
	})
	if err != nil {
		return fmt.Errorf("list the cluster's launch templates: %w", err)
	}

	if !o.scope.DeletesCluster { // Karpenter manages its own templates, which have the cluster's tags
		templates = slices.DeleteFunc(templates, func(template ec2types.LaunchTemplate) bool {
			return strings.HasPrefix(aws.ToString(template.LaunchTemplateName), "karpenter.k8s.aws/")
		})
	}

	o.launchTemplates.found = templates
	return nil
}

// templateImageIDs returns the distinct AMI IDs of all observed template versions, sorted.
func (o *discovery) templateImageIDs() []string {
	ids := map[string]bool{}
	for _, described := range o.launchTemplates.versions {
		if id := valueOrZero(described.LaunchTemplateData).ImageId; id != nil {
			ids[*id] = true
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// convertLaunchTemplates adds the latest version of each template to the observed resources. For every version it also hashes the
// content and extracts the nodeup configuration hash, for the groups and instances that use it.
func convertLaunchTemplates(o *discovery) {
	names := map[string]string{}
	for _, found := range o.launchTemplates.found {
		names[aws.ToString(found.LaunchTemplateId)] = aws.ToString(found.LaunchTemplateName)
	}

	o.launchTemplates.converted = map[templateVersion]topology.TemplateVersion{}
	for version, described := range o.launchTemplates.versions {
		content := o.convertTemplateVersion(names[version.template], described)
		o.launchTemplates.converted[version] = topology.TemplateVersion{
			Content:  content,
			Digest:   content.Digest(),
			BootHash: content.BootHash(),
		}
	}

	for _, found := range o.launchTemplates.found {
		o.convertLatestVersion(found)
	}
}

// convertLatestVersion adds the latest version of a template to the observed resources, if the cluster owns the template.
func (o *discovery) convertLatestVersion(template ec2types.LaunchTemplate) {
	id := aws.ToString(template.LaunchTemplateId)
	name := aws.ToString(template.LaunchTemplateName)
	tags := ec2Tags(template.Tags)
	if !o.hasOwnershipTags(tags) {
		return
	}

	latest := formatVersion(template.LatestVersionNumber)
	content := o.convertTemplateVersion(name, o.launchTemplates.versions[templateVersion{template: id, number: latest}])

	// Ignore the tags that users added to the template resource itself, because they do not reach any instance.
	maps.DeleteFunc(tags, func(key, _ string) bool {
		_, inVersion := content.Tags[key]
		return !inVersion && !topology.IsSystemTag(key)
	})
	content.Tags = mergeTagSets(tags, content.Tags)

	content.KeyPair = o.refByName(topology.KindKeyPair, content.KeyPair.Name)
	content.InstanceProfile = o.refByName(topology.KindInstanceProfile, content.InstanceProfile.Name)

	o.addResource(id, content)
	o.bindings[topology.Ref{Kind: topology.KindTemplateVersion, Name: name}] = latest
}

// describeTemplateVersions returns [actual.Facts.TemplateVersions].
func (o *discovery) describeTemplateVersions() map[topology.Ref]map[string]topology.TemplateVersion {
	all := map[topology.Ref]map[string]topology.TemplateVersion{}
	for version, converted := range o.launchTemplates.converted {
		template := o.refByID(&version.template)
		if all[template] == nil {
			all[template] = map[string]topology.TemplateVersion{}
		}
		all[template][version.number] = converted
	}
	return all
}
