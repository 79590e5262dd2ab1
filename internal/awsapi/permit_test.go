package awsapi_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
)

const ending = "TerminateInstanceInAutoScalingGroup"

// expiring is a permit that expires at that time.
type expiring time.Time

func (e expiring) Redeem(context.Context, string) (time.Time, error) { return time.Time(e), nil }

func freshPermit(t *testing.T) context.Context {
	return awsapi.WithPermit(t.Context(), expiring(time.Now().Add(awsapi.PermitTTL)))
}

func (s *site) end(ctx context.Context) error {
	_, err := s.AutoScaling.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: aws.String("i-0123456789abcdef0"), ShouldDecrementDesiredCapacity: aws.Bool(false),
	})
	return err
}

func TestADisruptiveCallIsSentOnceWhateverAWSAnswers(t *testing.T) {
	for name, fate := range map[string]awssim.Fate{
		"throttled": awssim.Throttle, "a server error": awssim.ServerError, "no answer": awssim.LoseAnswer, "no way there": awssim.DropRequest,
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, anything)
			s.SetIntercept(awssim.NthMutating(1, fate))
			if err := s.end(freshPermit(t)); !awsapi.IsTransient(err) {
				t.Errorf("it is no matter of asking again: %v", err)
			}
			if n := s.calls.ByOperation()[ending]; n != 1 {
				t.Errorf("it was sent %d times", n)
			}
		})
	}
}

// stuck is a way to AWS on which nothing arrives.
type stuck struct{}

func (stuck) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAStuckRequestIsCanceledWhenItsPermitExpires(t *testing.T) {
	open(t, anything) // for the credentials
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: anything, HTTP: &http.Client{Transport: stuck{}}})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{Clients: clients}
	nearlyOld := awsapi.WithPermit(t.Context(), expiring(time.Now().Add(100*time.Millisecond)))
	if err := s.end(nearlyOld); !awsapi.IsTransient(err) || t.Context().Err() != nil {
		t.Errorf("it may arrive whenever the way is free again: %v", err)
	}
}

func TestAnExpiredPermitStopsOnlyDisruptiveCalls(t *testing.T) {
	s := open(t, anything)
	old := awsapi.WithPermit(t.Context(), expiring(time.Now()))
	if err := s.end(old); !awsapi.IsTransient(err) || awsapi.Explain(err) != ending+" was not sent: its safety check has expired, and the next reconcile checks again" {
		t.Errorf("%s", awsapi.Explain(err))
	}
	if err := s.createVPC(old); err != nil {
		t.Errorf("what only adds is not bound to it: %v", err)
	}
	if calls := s.calls.ByOperation(); calls[ending] != 0 || s.MutatingCalls() != 1 {
		t.Errorf("calls: %v", calls)
	}
	if err := s.end(freshPermit(t)); awsapi.IsTransient(err) || s.calls.ByOperation()[ending] != 1 {
		t.Errorf("with a new one it is not sent: %v", err)
	}
}
