package actual

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type imageAnswers struct {
	// byName is the AMI that each image name of the manifest stands for.
	byName map[string]ec2types.Image
	// strays are AMIs that launch templates mention and the manifest does not.
	strays []ec2types.Image
}

// imageOwners are the accounts behind the aliases that kops accepts as owners.
var imageOwners = map[string]string{
	"amazon":     "137112412989",
	"amazon.com": "137112412989",
	"debian":     "136693071363",
	"flatcar":    "075585003325",
	"kope.io":    "383156758163",
	"redhat":     "309956199498",
	"redhat.com": "309956199498",
	"ubuntu":     "099720109477",
}

// imageQuestion is the call that finds the image of one name.
func imageQuestion(name string) ec2.DescribeImagesInput {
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

// parameterPrefix begins the name of an image whose id a parameter of Systems Manager has, as kops writes it.
const parameterPrefix = "ssm:"

// image asks for the image of one name or AMI id.
func (o *observation) image(ctx context.Context, name string) (*ec2types.Image, error) {
	id := name
	if parameter, named := strings.CutPrefix(name, parameterPrefix); named {
		out, err := o.clients.SSM.GetParameter(ctx, &ssm.GetParameterInput{Name: &parameter})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		id = aws.ToString(out.Parameter.Value)
	}
	question := imageQuestion(id)
	images, err := awsapi.Images(ctx, o.clients.EC2, &question)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return newest(images), nil
}

// An AMI is what AWS says of one image id.
type AMI struct {
	// Exists is false for an image that is deregistered, disabled, or no longer shared with the account.
	Exists bool
	// Name is the one that its owner gave it.
	Name string
	// Image is how the topology writes the AMI where the launch template's own entry of [Scope.Spelled] means another.
	Image string
}

func (o *observation) amis() map[string]AMI {
	ids := append(o.templateImages(), slices.DeleteFunc(slices.Clone(o.scope.Images), func(name string) bool { return !strings.HasPrefix(name, "ami-") })...)
	for _, image := range o.images.byName {
		ids = append(ids, aws.ToString(image.ImageId))
	}
	amis := map[string]AMI{}
	for _, id := range ids {
		image := o.images.withID(id)
		amis[id] = AMI{Exists: image.ImageId != nil, Name: aws.ToString(image.Name), Image: o.imageName("", id)}
	}
	return amis
}

func (o *observation) templateAMIs() map[topology.Ref][]string {
	amis := map[topology.Ref][]string{}
	for version, v := range o.launchTemplates.versions {
		if ref, owned := o.refs[version.template]; owned && v.LaunchTemplateData != nil {
			amis[ref] = append(amis[ref], aws.ToString(v.LaunchTemplateData.ImageId))
			slices.Sort(amis[ref])
		}
	}
	return amis
}

func observeImages(ctx context.Context, o *observation) error {
	names := slices.Compact(slices.Sorted(slices.Values(o.scope.Images)))
	answers, err := awsapi.Each(ctx, names, awsapi.IfThere(o.image))
	o.images.byName = map[string]ec2types.Image{}
	for i, image := range answers {
		if image != nil {
			o.images.byName[names[i]] = *image
		}
	}
	return err
}

// newest is the image that kops picks: the one made last. AWS writes the dates so that
// they sort as text.
func newest(images []ec2types.Image) *ec2types.Image {
	if len(images) == 0 {
		return nil
	}
	latest := slices.MaxFunc(images, func(a, b ec2types.Image) int {
		return strings.Compare(aws.ToString(a.CreationDate)+aws.ToString(a.ImageId), aws.ToString(b.CreationDate)+aws.ToString(b.ImageId))
	})
	return &latest
}

// rootSize is zero if the image does not tell.
func rootSize(image ec2types.Image) int {
	for _, d := range image.BlockDeviceMappings {
		if d.Ebs != nil && aws.ToString(d.DeviceName) == aws.ToString(image.RootDeviceName) {
			return int(aws.ToInt32(d.Ebs.VolumeSize))
		}
	}
	return 0
}

// observeStrayImages asks for the images of templates that the manifest no longer names,
// because only the image knows which of the disks is the root device.
func observeStrayImages(ctx context.Context, o *observation) (err error) {
	ids := slices.DeleteFunc(o.templateImages(), func(id string) bool { return o.images.withID(id).ImageId != nil })
	o.images.strays, err = existing(ctx, ids, o.image)
	return err
}

// known are the images by the names that a plan may have for them: those of the manifest, and the ids of others,
// for a group whose manifest names none keeps the image that it has.
func (a imageAnswers) known() map[string]ec2types.Image {
	known := map[string]ec2types.Image{}
	for _, image := range a.strays {
		known[aws.ToString(image.ImageId)] = image
	}
	maps.Copy(known, a.byName)
	return known
}

func convertImages(o *observation) {
	for name, image := range o.images.known() {
		o.bindings[topology.Ref{Kind: topology.KindImage, Name: name}] = aws.ToString(image.ImageId)
		o.bindings[topology.Ref{Kind: topology.KindRootDevice, Name: name}] = aws.ToString(image.RootDeviceName)
	}
}

// imageName writes the AMI id of a launch template as the manifest does, if the manifest means that AMI. Two
// groups may mean one by different names.
func (o *observation) imageName(template, ami string) string {
	names := slices.Sorted(maps.Keys(o.images.byName))
	if own, named := o.scope.Spelled[topology.Ref{Kind: topology.KindLaunchTemplate, Name: template}]; named {
		names = append([]string{own}, names...)
	}
	for _, name := range names {
		if image, known := o.images.byName[name]; known && aws.ToString(image.ImageId) == ami {
			return name
		}
	}
	return ami
}

// withID is the known image of an AMI id; zero if the AMI is gone, or was not asked for yet.
func (a imageAnswers) withID(ami string) ec2types.Image {
	for _, image := range a.known() {
		if aws.ToString(image.ImageId) == ami {
			return image
		}
	}
	return ec2types.Image{}
}
