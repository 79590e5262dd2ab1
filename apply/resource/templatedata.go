package resource

import (
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/topology"
)

// templateData returns the content of a launch template version, or a wait error if the user data is not known yet. A version
// created from it compares equal to the desired template when Quorate reads it from AWS.
func (l launchTemplates) templateData(t task[topology.LaunchTemplate]) (*ec2types.RequestLaunchTemplateData, error) {
	want := t.want
	if want.UserDataPending != "" {
		return nil, waitForContent(want.UserDataPending)
	}

	ami, root, err := resolveImage(want, t.ids, l.clients.EC2.Options().Region)
	if err != nil {
		return nil, err
	}
	return launchtemplate.Data(want, ami, root, t.ids), nil
}
