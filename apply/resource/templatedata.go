package resource

import (
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/launchtemplate"
	"github.com/quorate/quorate/topology"
)

// data is the content of a template version, once all of it is known. Reading it back gives the same digest.
func (l launchTemplates) data(t task[topology.LaunchTemplate]) (*ec2types.RequestLaunchTemplateData, error) {
	want := t.want
	if want.UserDataPending != "" {
		return nil, contentUnknown(want.UserDataPending)
	}
	ami, root, err := imageOf(want, t.ids, l.clients.EC2.Options().Region)
	if err != nil {
		return nil, err
	}
	return launchtemplate.Data(want, ami, root, t.ids), nil
}
