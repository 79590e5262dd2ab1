package resource

import (
	"fmt"

	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/internal/topology"
)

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
