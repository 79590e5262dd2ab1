package awsapi_test

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sim/awssim"
)

// A recordingTransport records the bodies of all requests that leave the process.
type recordingTransport struct {
	mu     sync.Mutex
	bodies []string
}

func (w *recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	w.bodies = append(w.bodies, string(body))
	w.mu.Unlock()
	r.Body = io.NopCloser(strings.NewReader(string(body)))
	return http.DefaultTransport.RoundTrip(r)
}

// newRecordingFixture returns a fixture without a guard, and the transport that records its requests.
func newRecordingFixture(t *testing.T) (*fixture, *recordingTransport) {
	t.Helper()
	s, recorder := newFixture(t, nil), &recordingTransport{}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Calls: &s.calls, HTTP: &http.Client{Transport: recorder}})
	if err != nil {
		t.Fatal(err)
	}
	s.Clients = clients
	return s, recorder
}

func TestADryRunNeedsNoGuardAndChangesNothing(t *testing.T) {
	s, recorder := newRecordingFixture(t)
	_, err := s.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16"), DryRun: aws.Bool(true)})
	if !awscall.IsDryRunSuccess(err) {
		t.Errorf("CreateVpc: error = %v, want a successful dry run", err)
	}
	if len(recorder.bodies) != 1 || !strings.Contains(recorder.bodies[0], "DryRun=true") {
		t.Errorf("request bodies = %q, want one with DryRun=true", recorder.bodies)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(s.calls.ByOperation())), awscall.IsMutating) || s.calls.Total() != 1 || s.MutatingCalls() != 0 || s.countVPCs(t) != 0 {
		t.Errorf("calls = %v, want one call that does not count as mutating, and no VPC created", s.calls.ByOperation())
	}
}

func TestADeniedDryRunNamesTheAction(t *testing.T) {
	s, _ := newRecordingFixture(t)
	s.SetIntercept(awssim.OnOperation("ec2", "CreateVpc", awssim.Deny))
	_, err := s.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16"), DryRun: aws.Bool(true)})
	if action, denied := awscall.DeniedAction(err); !denied || action != "ec2:CreateVpc" || awscall.IsDryRunSuccess(err) {
		t.Errorf("error = %v, want a denial of ec2:CreateVpc", err)
	}
}

func TestCallWithoutDryRunTrueIsBlockedWithoutGuard(t *testing.T) {
	s, recorder := newRecordingFixture(t)
	for _, dry := range []*bool{nil, aws.Bool(false)} {
		if _, err := s.EC2.DeleteVpc(t.Context(), &ec2.DeleteVpcInput{VpcId: aws.String("vpc-1"), DryRun: dry}); err == nil || !strings.Contains(err.Error(), "read-only") {
			t.Errorf("DeleteVpc: error = %v, want a read-only error", err)
		}
	}
	if len(recorder.bodies) != 0 {
		t.Errorf("request bodies = %q, want none", recorder.bodies)
	}
}
