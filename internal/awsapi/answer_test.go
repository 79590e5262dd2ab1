package awsapi_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sim/awssim"
)

func TestOnResponseReportsEveryAttemptAndThrottling(t *testing.T) {
	s := newFixture(t, allowAll)
	var outcomes []awsapi.RequestOutcome
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: allowAll, External: true, MaxBackoff: time.Millisecond, OnResponse: func(a awsapi.RequestOutcome) { outcomes = append(outcomes, a) }})
	if err != nil {
		t.Fatal(err)
	}
	s.SetIntercept(awssim.NthMutating(1, awssim.Throttle))
	if _, err := clients.EC2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: aws.String("vpc-1")}); !awscall.IsNotFound(err) {
		t.Fatal(err)
	}
	for i, o := range outcomes {
		if o.Write.Resource != "VpcId=vpc-1" || o.Write.RequestID == "" || o.Write.Err == nil {
			t.Errorf("write = %+v, want its resource, request ID and error", o.Write)
		}
		outcomes[i].Write = nil
	}
	want := []awsapi.RequestOutcome{{Service: "EC2", Operation: "DeleteVpc", Throttled: true}, {Service: "EC2", Operation: "DeleteVpc"}}
	if d := cmp.Diff(want, outcomes); d != "" {
		t.Errorf("outcomes given to OnResponse (-want +got):\n%s", d)
	}
}

func TestRunConcurrentlyReportsPanicWithLocation(t *testing.T) {
	var empty []int
	err := awsapi.RunConcurrently(func() error { return nil }, func() error { return fmt.Errorf("%d", empty[len(t.Name())]) })
	failure, is := errors.AsType[*condition.FailureError](err)
	if !is || !failure.Reason.Is(condition.ReconcileCrashed) || !strings.Contains(err.Error(), "answer_test.go:") {
		t.Errorf("error = %v, want ReconcileCrashed with the file and line of the panic", err)
	}
}
