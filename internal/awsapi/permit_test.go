package awsapi_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sim/awssim"
)

const terminateOperation = "TerminateInstanceInAutoScalingGroup"

// An expiringPermit is a permit that expires at the given time.
type expiringPermit time.Time

func (e expiringPermit) Redeem(context.Context, string) (time.Time, error) { return time.Time(e), nil }

func freshPermit(t *testing.T) context.Context {
	return awscall.WithPermit(t.Context(), expiringPermit(time.Now().Add(awscall.PermitTTL)))
}

func (s *fixture) terminateInstance(ctx context.Context) error {
	_, err := s.AutoScaling.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: aws.String("i-0123456789abcdef0"), ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return err
}

func TestDisruptiveCallIsNeverRetried(t *testing.T) {
	for name, fault := range map[string]awssim.Outcome{
		"throttled": awssim.Throttle, "a server error": awssim.ServerError, "no answer": awssim.DropResponse, "no way there": awssim.DropRequest,
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, allowAll)
			s.SetIntercept(awssim.NthMutating(1, fault))
			if err := s.terminateInstance(freshPermit(t)); !awscall.IsTransient(err) {
				t.Errorf("error = %v, want a transient error", err)
			}
			if n := s.calls.ByOperation()[terminateOperation]; n != 1 {
				t.Errorf("the termination was sent %d times, want 1", n)
			}
		})
	}
}

// A stuckTransport blocks every request until its context is done.
type stuckTransport struct{}

func (stuckTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAStuckRequestIsCanceledWhenItsPermitExpires(t *testing.T) {
	newFixture(t, allowAll) // for the credentials
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: allowAll, HTTP: &http.Client{Transport: stuckTransport{}}})
	if err != nil {
		t.Fatal(err)
	}
	s := &fixture{Clients: clients}
	aboutToExpire := awscall.WithPermit(t.Context(), expiringPermit(time.Now().Add(100*time.Millisecond)))
	if err := s.terminateInstance(aboutToExpire); !awscall.IsTransient(err) || t.Context().Err() != nil {
		t.Errorf("error = %v, want a transient error once the permit has expired", err)
	}
}

func TestAnExpiredPermitStopsOnlyDisruptiveCalls(t *testing.T) {
	s := newFixture(t, allowAll)
	expired := awscall.WithPermit(t.Context(), expiringPermit(time.Now()))
	if err := s.terminateInstance(expired); !awscall.IsTransient(err) || awscall.Explain(err) != terminateOperation+" was not sent: its safety check has expired, and the next reconcile checks again" {
		t.Errorf("Explain = %s, want a transient error that says the safety check has expired", awscall.Explain(err))
	}
	if err := s.createVPC(expired); err != nil {
		t.Errorf("CreateVpc is not disruptive, but failed with an expired permit: %v", err)
	}
	if calls := s.calls.ByOperation(); calls[terminateOperation] != 0 || s.MutatingCalls() != 1 {
		t.Errorf("calls = %v, want CreateVpc and no termination", calls)
	}
	if err := s.terminateInstance(freshPermit(t)); awscall.IsTransient(err) || s.calls.ByOperation()[terminateOperation] != 1 {
		t.Errorf("the termination was not sent exactly once with a fresh permit: %v", err)
	}
}
