package awsapi_test

import (
	"context"
	"slices"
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

func TestAnOuterCollectorHearsOfEachWriteBeforeItIsSent(t *testing.T) {
	s := newFixture(t, allowAll)
	var outer, inner awsapi.Requests
	var sentBefore []int
	outer.BeforeEach = func() {
		_, count := outer.All()
		sentBefore = append(sentBefore, count)
	}

	ctx := awsapi.WithRequests(t.Context(), &outer)
	for _, ctx := range []context.Context{ctx, awsapi.WithRequests(ctx, &inner)} {
		if err := s.createVPC(ctx); err != nil {
			t.Fatal(err)
		}
	}

	_, outerCount := outer.All()
	_, innerCount := inner.All()
	if outerCount != 2 || innerCount != 1 || !slices.Equal(sentBefore, []int{0, 1}) {
		t.Errorf("collected %d and %d requests, announced after %v; want 2 and 1, after [0 1]", outerCount, innerCount, sentBefore)
	}
}
