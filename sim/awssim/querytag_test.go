package awssim_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	eventtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
)

func TestEachServiceEnforcesItsPatternForTags(t *testing.T) {
	tagRole := func(f *scalingFixture, key, value string) error {
		return errOf(iam.NewFromConfig(f.aws).CreateRole(t.Context(), &iam.CreateRoleInput{
			RoleName:                 new("a"),
			AssumeRolePolicyDocument: new(trustEC2),
			Tags:                     []iamtypes.Tag{iamTag("Name", "a"), iamTag(key, value)},
		}))
	}
	tagTargetGroup := func(f *scalingFixture, key, value string) error {
		return errOf(f.createTargetGroup("a", 443, func(in *elb.CreateTargetGroupInput) {
			in.Tags = []elbtypes.Tag{{Key: &key, Value: &value}}
		}))
	}
	tagRule := func(f *scalingFixture, key, value string) error {
		return errOf(eventbridge.NewFromConfig(f.aws).PutRule(t.Context(), &eventbridge.PutRuleInput{
			Name:         new("a"),
			EventPattern: new(terminationPattern),
			Tags:         []eventtypes.Tag{{Key: &key, Value: &value}},
		}))
	}
	tagGroup := func(f *scalingFixture, key, value string) error {
		return errOf(f.create("a", 0, 1, func(in *autoscaling.CreateAutoScalingGroupInput) {
			in.Tags = []scalingtypes.Tag{{Key: &key, Value: &value, PropagateAtLaunch: new(true)}}
		}))
	}
	tagVPC := func(f *scalingFixture, key, value string) error {
		return errOf(f.ec2.CreateTags(t.Context(), &ec2.CreateTagsInput{Resources: []string{f.vpcID}, Tags: tags(key, value)}))
	}

	for name, tc := range map[string]struct {
		tag        func(f *scalingFixture, key, value string) error
		key, value string
		wantCode   string
	}{
		"IAM allows spaces and any letter":           {tag: tagRole, key: "Cost Center", value: "Zürich _.:/=+-@"},
		"IAM counts characters, not bytes":           {tag: tagRole, key: "team", value: strings.Repeat("ä", 256)},
		"IAM refuses an ampersand in a value":        {tag: tagRole, key: "team", value: "R&D", wantCode: "ValidationError"},
		"IAM refuses a key of a role in other case":  {tag: tagRole, key: "name", value: "b", wantCode: "InvalidInput"},
		"load balancing refuses a bracket in a key":  {tag: tagTargetGroup, key: "team(s)", value: "a", wantCode: "ValidationError"},
		"EventBridge refuses an asterisk in a value": {tag: tagRule, key: "stop", value: "0 20 * * *", wantCode: "ValidationException"},
		"Auto Scaling allows punctuation":            {tag: tagGroup, key: "team", value: "R&D (Berlin)"},
		"Auto Scaling refuses a control character":   {tag: tagGroup, key: "team", value: "a\bc", wantCode: "ValidationError"},
		"EC2 allows punctuation":                     {tag: tagVPC, key: "team", value: "R&D (Berlin)"},
		"EC2 counts characters, not bytes":           {tag: tagVPC, key: "team", value: strings.Repeat("ä", 256)},
	} {
		t.Run(name, func(t *testing.T) {
			result := call(struct{}{}, tc.tag(newScalingFixture(t), tc.key, tc.value))
			if tc.wantCode == "" {
				result.must(t)
			} else {
				result.wantCode(t, tc.wantCode)
			}
		})
	}
}
