package awssim_test

import (
	"slices"
	"testing"

	asg "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func TestRequestLimits(t *testing.T) {
	w := newWorld(t)
	names := func(count int) []string { return slices.Repeat([]string{"name"}, count) }

	for _, tc := range []struct {
		name  string
		send  func(count int) error
		limit int
		code  string
	}{
		{
			name: "the values of all filters count together",
			send: func(count int) error {
				return errOf(w.ec2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{Filters: []types.Filter{
					{Name: new("vpc-id"), Values: names(count - 1)},
					{Name: new("tag-key"), Values: names(1)},
				}}))
			},
			limit: 200,
			code:  "FilterLimitExceeded",
		},
		{
			name: "a list of names has a limit",
			send: func(count int) error {
				in := &asg.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: names(count)}
				return errOf(asg.NewFromConfig(w.aws).DescribeAutoScalingGroups(t.Context(), in))
			},
			limit: 100,
			code:  "ValidationError",
		},
		{
			name: "an operation may have smaller pages than its service",
			send: func(count int) error {
				return errOf(w.ec2.DescribeRouteTables(t.Context(), &ec2.DescribeRouteTablesInput{MaxResults: new(int32(count))}))
			},
			limit: 100,
			code:  "InvalidParameterValue",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			wantCode(t, tc.send(tc.limit), "")
			wantCode(t, tc.send(tc.limit+1), tc.code)
		})
	}
}
