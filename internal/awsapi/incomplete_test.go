package awsapi_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sim/awssim"
)

// A fixedResponse is a transport that responds to every request with the same body.
type fixedResponse string

func (s fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{}, ContentLength: int64(len(s)), Body: io.NopCloser(strings.NewReader(string(s))), Request: r,
	}, nil
}

func TestIncompleteResponseIsAnError(t *testing.T) {
	volumes := func(c awsapi.Clients) error {
		_, err := c.EC2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{})
		return err
	}
	groups := func(c awsapi.Clients) error {
		_, err := c.AutoScaling.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
		return err
	}
	role := func(c awsapi.Clients) error {
		_, err := c.IAM.GetRole(t.Context(), &iam.GetRoleInput{RoleName: aws.String("a")})
		return err
	}
	queues := func(c awsapi.Clients) error {
		_, err := c.SQS.ListQueues(t.Context(), &sqs.ListQueuesInput{})
		return err
	}
	objects := func(c awsapi.Clients) error {
		_, err := c.S3.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: aws.String("a")})
		return err
	}
	object := func(c awsapi.Clients) error {
		_, err := c.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("a"), Key: aws.String("b")})
		return err
	}
	remove := func(c awsapi.Clients) error {
		_, err := c.EC2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: aws.String("vpc-1")})
		return err
	}
	balancers := func(names ...string) func(awsapi.Clients) error {
		return func(c awsapi.Clients) error {
			_, err := c.ELB.DescribeLoadBalancers(t.Context(), &elb.DescribeLoadBalancersInput{Names: names})
			return err
		}
	}
	const noBalancers = `<DescribeLoadBalancersResponse><DescribeLoadBalancersResult><LoadBalancers/></DescribeLoadBalancersResult></DescribeLoadBalancersResponse>`
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	t.Setenv("AWS_CA_BUNDLE", "")
	for name, c := range map[string]struct {
		call       func(awsapi.Clients) error
		response   fixedResponse
		incomplete bool
	}{
		"no volumes":                 {volumes, `<DescribeVolumesResponse><requestId>1</requestId><volumeSet/></DescribeVolumesResponse>`, false},
		"no body":                    {volumes, ``, true},
		"no list of volumes":         {volumes, `<DescribeVolumesResponse><requestId>1</requestId></DescribeVolumesResponse>`, true},
		"a token and no list":        {volumes, `<DescribeVolumesResponse><nextToken>2</nextToken></DescribeVolumesResponse>`, true},
		"no groups":                  {groups, `<DescribeAutoScalingGroupsResponse><DescribeAutoScalingGroupsResult><AutoScalingGroups/></DescribeAutoScalingGroupsResult></DescribeAutoScalingGroupsResponse>`, false},
		"no list of groups":          {groups, `<DescribeAutoScalingGroupsResponse><DescribeAutoScalingGroupsResult/></DescribeAutoScalingGroupsResponse>`, true},
		"no load balancers":          {balancers(), noBalancers, false},
		"nor the one that was named": {balancers("api"), noBalancers, true},
		"no role":                    {role, `<GetRoleResponse><GetRoleResult/></GetRoleResponse>`, true},
		"SQS leaves out empty lists": {queues, `{}`, false},
		"SQS says nothing":           {queues, ``, true},
		"S3 leaves out empty lists":  {objects, `<ListBucketResult><Name>a</Name><KeyCount>0</KeyCount></ListBucketResult>`, false},
		"S3 says nothing":            {objects, ``, true},
		"an object may be empty":     {object, ``, false},
		"a removal has no answer":    {remove, ``, false},
	} {
		t.Run(name, func(t *testing.T) {
			clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: allowAll, External: true, MaxAttempts: 1, HTTP: &http.Client{Transport: c.response}})
			if err != nil {
				t.Fatal(err)
			}
			err = c.call(clients)
			if _, is := errors.AsType[*awsapi.IncompleteError](err); is != c.incomplete || err != nil && !is {
				t.Errorf("error = %v, want an IncompleteError if the response is incomplete, and otherwise none", err)
			}
		})
	}
}

func TestIncompleteResponseIsRetriedOnlyForReads(t *testing.T) {
	s := newFixture(t, allowAll)
	if err := s.createVPC(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.ResetCalls()
	s.SetIntercept(func(c awssim.Call) awssim.Outcome {
		if c.N == 1 {
			return awssim.EmptyResponse
		}
		return awssim.Proceed
	})
	if n := s.countVPCs(t); n != 1 {
		t.Errorf("got %d VPCs, want 1", n)
	}
	// The empty response lacks the ID of the VPC, which may exist. CreateVpc must not be retried.
	if err := s.createVPC(t.Context()); !awscall.IsLostResponse(err) {
		t.Errorf("CreateVpc: error = %v, want a lost response", err)
	}
	if n := s.countVPCs(t); n != 2 {
		t.Errorf("got %d VPCs, want 2", n)
	}
}
