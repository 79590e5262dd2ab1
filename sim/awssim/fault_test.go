package awssim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/sim/awssim"
)

func TestInjectedCallOutcomes(t *testing.T) {
	for _, c := range []struct {
		name    string
		outcome awssim.Outcome
		code    string // the error code, or "closed" for a closed connection
		exists  bool   // whether the VPC exists afterwards
	}{
		{"a call that proceeds has its effect", awssim.Proceed, "", true},
		{"a throttled call has none", awssim.Throttle, "RequestLimitExceeded", false},
		{"a server error leaves nothing behind", awssim.ServerError, "InternalError", false},
		{"an unavailable service does nothing", awssim.Unavailable, "ServiceUnavailable", false},
		{"a denied call does nothing", awssim.Deny, "UnauthorizedOperation", false},
		{"refused credentials do nothing", awssim.InvalidCredentials, "AuthFailure", false},
		{"a dropped request never happened", awssim.DropRequest, "closed", false},
		{"a lost answer happened all the same", awssim.DropResponse, "closed", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.SetIntercept(awssim.NthMutating(1, c.outcome))
			_, err := w.ec2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16")})
			if c.code == "closed" {
				if err == nil || !strings.Contains(err.Error(), "EOF") {
					t.Errorf("got %v, want a closed connection", err)
				}
			} else {
				wantCode(t, err, c.code)
			}
			if exists := len(w.Inventory()) > 0; exists != c.exists {
				t.Errorf("exists = %v, want %v", exists, c.exists)
			}
		})
	}
}

func TestDenialNamesTheAction(t *testing.T) {
	w := newWorld(t)
	w.SetIntercept(awssim.OnOperation("ec2", "DescribeVpcs", awssim.Deny))
	_, err := w.ec2.DescribeVpcs(t.Context(), nil)
	if err == nil || !strings.Contains(err.Error(), "not authorized to perform: ec2:DescribeVpcs") {
		t.Errorf("got error %v, want it to name the action ec2:DescribeVpcs", err)
	}
}

func TestEveryNthCallIsThrottled(t *testing.T) {
	w := newWorld(t)
	w.SetIntercept(awssim.EveryNth(3, awssim.Throttle))
	var codes []string
	for range 6 {
		_, err := w.ec2.DescribeVpcs(t.Context(), nil)
		codes = append(codes, errorCode(err))
	}
	want := []string{"", "", "RequestLimitExceeded", "", "", "RequestLimitExceeded"}
	if !slices.Equal(codes, want) {
		t.Errorf("got %q, want %q", codes, want)
	}
}

func TestPeriodicFaultSparesTheFinalRetry(t *testing.T) {
	for _, c := range []struct {
		name        string
		n, attempts int
		want        string
	}{
		{"the final retry succeeds", 9, 3, ""},
		{"a call without retries fails", 9, 1, "InternalError"},
		{"a fault on every call spares none", 1, 3, "InternalError"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			calls := 0
			w.SetIntercept(func(call awssim.Call) awssim.Outcome {
				calls++
				call.N *= c.n // as if other clients made the calls in between
				return awssim.EveryNth(c.n, awssim.ServerError)(call)
			})
			_, err := w.ec2.DescribeVpcs(t.Context(), nil, func(o *ec2.Options) {
				o.Retryer = retry.AddWithMaxBackoffDelay(retry.AddWithMaxAttempts(retry.NewStandard(), c.attempts), time.Nanosecond)
			})
			if got := errorCode(err); got != c.want || calls != c.attempts {
				t.Errorf("got error code %q after %d attempts, want %q after %d", got, calls, c.want, c.attempts)
			}
		})
	}
}

func TestCallsAreCountedByOperation(t *testing.T) {
	w := newWorld(t)
	w.createVPC(t, "172.20.0.0/16")
	w.createVPC(t, "172.21.0.0/16")
	w.ec2.DescribeVpcs(t.Context(), nil)
	want := []awssim.CallCount{{"ec2", "CreateVpc", true, 2}, {"ec2", "DescribeVpcs", false, 1}}
	if diff := cmp.Diff(want, w.Calls()); diff != "" {
		t.Error(diff)
	}
	w.ResetCalls()
	if n := len(w.Calls()); n != 0 || w.MutatingCalls() != 0 {
		t.Errorf("after ResetCalls, %d operations are counted, want no operations and no mutating calls", n)
	}
}

func TestStaleReadsReturnEarlierState(t *testing.T) {
	w := newWorld(t)
	old := w.createVPC(t, "172.20.0.0/16")
	w.SetStaleReads(10 * time.Second)
	recent := w.createVPC(t, "172.21.0.0/16")
	tag := func(v string) {
		must[*ec2.CreateTagsOutput](t)(w.ec2.CreateTags(t.Context(), &ec2.CreateTagsInput{Resources: []string{old}, Tags: tags("v", v)}))
	}
	tag("1")

	if got := w.describedVPCs(t); !slices.Equal(got, []string{old + "="}) {
		t.Errorf("VPCs right after the changes = %v, want only the old VPC, untagged", got)
	}
	w.clock.Advance(9 * time.Second)
	tag("2")
	if got := w.describedVPCs(t); !slices.Equal(got, []string{old + "="}) {
		t.Errorf("VPCs after 9 s = %v, want only the old VPC, untagged", got)
	}
	w.clock.Advance(time.Second)
	want := []string{old + "=1", recent + "="}
	slices.Sort(want)
	if got := w.describedVPCs(t); !slices.Equal(got, want) {
		t.Errorf("after 10 s: %v, want %v", got, want)
	}
	w.SetStaleReads(0)
	want = []string{old + "=2", recent + "="}
	slices.Sort(want)
	if got := w.describedVPCs(t); !slices.Equal(got, want) {
		t.Errorf("with fresh reads: %v, want %v", got, want)
	}
}

// describedVPCs returns the result of DescribeVpcs as sorted strings of the form "ID=value of tag v".
func (w *world) describedVPCs(t *testing.T) []string {
	t.Helper()
	out := must[*ec2.DescribeVpcsOutput](t)(w.ec2.DescribeVpcs(t.Context(), nil))
	var seen []string
	for _, v := range out.Vpcs {
		s := *v.VpcId + "="
		for _, tag := range v.Tags {
			s += *tag.Value
		}
		seen = append(seen, s)
	}
	slices.Sort(seen)
	return seen
}
