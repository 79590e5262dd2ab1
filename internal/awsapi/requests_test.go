package awsapi_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/internal/awsapi"
)

func TestMutatingRequestsAreCollectedWithRequestIDs(t *testing.T) {
	s := newFixture(t, allowAll)
	var requests awsapi.Requests
	ctx := awsapi.WithRequests(t.Context(), &requests)
	if err := s.createVPC(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := s.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.EC2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: aws.String("vpc-none")}); err == nil {
		t.Fatal("deleting a nonexistent VPC succeeded")
	}
	if _, err := s.IAM.CreateRole(ctx, &iam.CreateRoleInput{RoleName: aws.String("r"), AssumeRolePolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`)}); err != nil {
		t.Fatal(err)
	}
	got, count := requests.All()
	if count != 3 || len(got) != 3 {
		t.Fatalf("collected %+v with a count of %d, want 3 requests", got, count)
	}
	for i, want := range []awsapi.Request{{Operation: "CreateVpc"}, {Operation: "DeleteVpc", Failed: true}, {Operation: "CreateRole"}} {
		if got[i].Operation != want.Operation || got[i].Failed != want.Failed || got[i].ID == "" {
			t.Errorf("request %d is %+v, want %+v with an id", i, got[i], want)
		}
	}
}

func TestCollectedRequestsAreBounded(t *testing.T) {
	s := newFixture(t, allowAll)
	var requests awsapi.Requests
	ctx := awsapi.WithRequests(t.Context(), &requests)
	const sent = 20
	for range sent {
		_, _ = s.EC2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: aws.String("vpc-none")}) // fails, but counts as sent
	}
	if got, count := requests.All(); len(got) != 16 || count != sent {
		t.Errorf("kept %d of %d requests, want 16 of %d", len(got), count, sent)
	}
}
