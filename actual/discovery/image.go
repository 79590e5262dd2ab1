package discovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

type imageResponses struct {
	// byName maps each image name in the manifest to its AMI.
	byName map[string]ec2types.Image
	// templateOnly has the AMIs that launch templates use but the manifest does not.
	templateOnly []ec2types.Image
}

// imageOwners maps the owner aliases that kops accepts to AWS account IDs. A test compares it with kops's source.
var imageOwners = map[string]string{
	"amazon":     "137112412989",
	"amazon.com": "137112412989",
	"debian":     "136693071363",
	"debian10":   "136693071363",
	"debian11":   "136693071363",
	"flatcar":    "075585003325",
	"redhat":     "309956199498",
	"redhat.com": "309956199498",
	"rocky":      "792107900819",
	"rockylinux": "792107900819",
	"ubuntu":     "099720109477",
}

// describeImagesInput builds the request for an image given as an AMI ID, OWNER/NAME, or the NAME of one of the account's
// images.
func describeImagesInput(name string) ec2.DescribeImagesInput {
	if strings.HasPrefix(name, "ami-") {
		return ec2.DescribeImagesInput{ImageIds: []string{name}}
	}

	owner, image, hasOwner := strings.Cut(name, "/")
	if !hasOwner {
		return ec2.DescribeImagesInput{Owners: []string{"self"}, Filters: []ec2types.Filter{awsapi.Filter("name", name)}}
	}
	if account, known := imageOwners[owner]; known {
		// Canonical's image names themselves begin with "ubuntu/".
		return ec2.DescribeImagesInput{Owners: []string{account}, Filters: []ec2types.Filter{awsapi.Filter("name", image, name)}}
	}
	return ec2.DescribeImagesInput{Owners: []string{owner}, Filters: []ec2types.Filter{awsapi.Filter("name", image)}}
}

// parameterPrefix is kops's prefix for an image name that refers to a Systems Manager parameter with the AMI ID.
const parameterPrefix = "ssm:"

// resolveImage returns the newest image that matches an image name or AMI ID from the manifest, or nil if there is none.
// A name that AWS rejects, such as one with a misspelled owner, matches none. An error would stop the work on all other groups.
func (o *discovery) resolveImage(ctx context.Context, name string) (*ec2types.Image, error) {
	id := name
	if parameter, isParameter := strings.CutPrefix(name, parameterPrefix); isParameter {
		out, err := o.clients.SSM.GetParameter(ctx, &ssm.GetParameterInput{Name: &parameter})
		if awscall.Code(err) == "ValidationException" {
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read the parameter of image %s: %w", name, err)
		}
		id = aws.ToString(out.Parameter.Value)
	}

	input := describeImagesInput(id)
	images, err := awsapi.Images(ctx, o.clients.EC2, &input)
	if code := awscall.Code(err); strings.HasSuffix(code, ".Malformed") || code == "InvalidParameterValue" {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("find image %s: %w", name, err)
	}
	return newestImage(images), nil
}

// collectAMIs describes every AMI that a launch template or the manifest refers to, by ID.
func (o *discovery) collectAMIs() map[string]actual.AMI {
	manifestIDs := slices.DeleteFunc(slices.Clone(o.scope.Images), func(name string) bool { return !strings.HasPrefix(name, "ami-") })
	ids := append(o.templateImageIDs(), manifestIDs...)
	for _, image := range o.images.byName {
		ids = append(ids, aws.ToString(image.ImageId))
	}

	amis := map[string]actual.AMI{}
	for _, id := range ids {
		image := o.images.findByID(id)
		created, _ := time.Parse(time.RFC3339, aws.ToString(image.CreationDate)) // an image that is gone has none
		amis[id] = actual.AMI{
			Exists:  image.ImageId != nil,
			Name:    aws.ToString(image.Name),
			Owner:   aws.ToString(image.OwnerId),
			Created: created,
			Image:   o.imageName("", id),
		}
	}
	return amis
}

// templateAMIs returns the sorted AMI IDs of the observed versions of each launch template.
func (o *discovery) templateAMIs() map[topology.Ref][]string {
	amis := map[topology.Ref][]string{}
	for version, content := range o.launchTemplates.versions {
		if ref, owned := o.refs[version.template]; owned && content.LaunchTemplateData != nil {
			amis[ref] = append(amis[ref], aws.ToString(content.LaunchTemplateData.ImageId))
			slices.Sort(amis[ref])
		}
	}
	return amis
}

// observeImages resolves the image names of the manifest. One that matches no image gets no entry.
func observeImages(ctx context.Context, o *discovery) error {
	names := slices.Compact(slices.Sorted(slices.Values(o.scope.Images)))
	images, err := fetchByKey(ctx, names, awsapi.IgnoreNotFound(o.resolveImage))
	if err != nil {
		return err
	}

	o.images.byName = map[string]ec2types.Image{}
	for name, image := range images {
		if image != nil {
			o.images.byName[name] = *image
		}
	}
	return nil
}

// newestImage returns the most recently created image, or nil if there is none. AWS's creation dates sort as strings.
//
// A publisher withdraws a bad build by deprecating it, and kops then no longer sees it. So a deprecated image is returned only if there
// is no other, as for an ID or an exact name.
func newestImage(images []ec2types.Image) *ec2types.Image {
	if len(images) == 0 {
		return nil
	}
	if current := slices.DeleteFunc(slices.Clone(images), isDeprecated); len(current) > 0 {
		images = current
	}

	sortKey := func(image ec2types.Image) string {
		return aws.ToString(image.CreationDate) + aws.ToString(image.ImageId)
	}
	latest := slices.MaxFunc(images, func(a, b ec2types.Image) int { return strings.Compare(sortKey(a), sortKey(b)) })
	return &latest
}

// isDeprecated reports whether the image's deprecation has begun. Every public image has a date for that from the start.
func isDeprecated(image ec2types.Image) bool {
	at, err := time.Parse(time.RFC3339, aws.ToString(image.DeprecationTime))
	return err == nil && !at.After(time.Now())
}

// rootSize returns the size of an image's root volume in GiB, or zero if the image does not specify it.
func rootSize(image ec2types.Image) int {
	for _, device := range image.BlockDeviceMappings {
		if device.Ebs != nil && aws.ToString(device.DeviceName) == aws.ToString(image.RootDeviceName) {
			return int(aws.ToInt32(device.Ebs.VolumeSize))
		}
	}
	return 0
}

// observeTemplateOnlyImages reads the images that launch templates use but the manifest no longer does. They are needed because
// only the image says which block device is the root device.
func observeTemplateOnlyImages(ctx context.Context, o *discovery) (err error) {
	ids := slices.DeleteFunc(o.templateImageIDs(), func(id string) bool { return o.images.findByID(id).ImageId != nil })
	o.images.templateOnly, err = fetchExisting(ctx, ids, o.resolveImage)
	return err
}

// allByName returns the manifest's images by name, and all other observed images by AMI ID. A plan can refer to the latter,
// because a group without an image in its manifest keeps its current one.
func (r imageResponses) allByName() map[string]ec2types.Image {
	known := map[string]ec2types.Image{}
	for _, image := range r.templateOnly {
		known[aws.ToString(image.ImageId)] = image
	}
	maps.Copy(known, r.byName)
	return known
}

// convertImages records the AMI ID and the root device name for each image name.
func convertImages(o *discovery) {
	for name, image := range o.images.allByName() {
		o.bindings[topology.Ref{Kind: topology.KindImage, Name: name}] = aws.ToString(image.ImageId)
		o.bindings[topology.Ref{Kind: topology.KindRootDevice, Name: name}] = aws.ToString(image.RootDeviceName)
	}
}

// imageName returns the manifest's name for an AMI ID, or the ID itself if no name resolves to it. Two groups may use different
// names for the same AMI, so the name of the given launch template is tried first.
func (o *discovery) imageName(template, ami string) string {
	names := slices.Sorted(maps.Keys(o.images.byName))
	if preferred, ok := o.scope.ImageByTemplate[topology.Ref{Kind: topology.KindLaunchTemplate, Name: template}]; ok {
		names = append([]string{preferred}, names...)
	}

	for _, name := range names {
		if image, known := o.images.byName[name]; known && aws.ToString(image.ImageId) == ami {
			return name
		}
	}
	return ami
}

// findByID returns the observed image with an AMI ID. It returns zero if the AMI no longer exists or has not been read yet.
func (r imageResponses) findByID(ami string) ec2types.Image {
	for _, image := range r.allByName() {
		if aws.ToString(image.ImageId) == ami {
			return image
		}
	}
	return ec2types.Image{}
}
