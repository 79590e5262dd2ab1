package resource

import (
	"errors"
	"fmt"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestAWSErrorsAreClassifiedForCreateAndDelete(t *testing.T) {
	code := func(code, message string) error {
		return fmt.Errorf("operation error: %w", &smithy.GenericAPIError{Code: code, Message: message})
	}
	outcome := func(err error) string {
		_, waits := errors.AsType[*condition.WaitError](err)
		switch {
		case err == nil:
			return "done"
		case waits:
			return "waits"
		}
		return "fails"
	}
	for _, c := range []struct {
		name               string
		err                error
		onCreate, onDelete string
	}{
		{"no error", nil, "done", "done"},
		{"it is not there", code("InvalidSubnetID.NotFound", ""), "waits", "done"},
		{"a NAT gateway is not there", code("NatGatewayNotFound", ""), "waits", "done"},
		{"something still uses it", code("DependencyViolation", ""), "waits", "waits"},
		{"we may not", code("UnauthorizedOperation", ""), "fails", "fails"},
		{"it waits already", &condition.WaitError{Reason: NotVisibleYet("it")}, "waits", "waits"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := outcome(RequeueIfBusy(c.err, NotVisibleYet("it"))); got != c.onCreate {
				t.Errorf("RequeueIfBusy: outcome = %s, want %s", got, c.onCreate)
			}
			if got := outcome(IgnoreNotFound(c.err, usedBy("a route"))); got != c.onDelete {
				t.Errorf("IgnoreNotFound: outcome = %s, want %s", got, c.onDelete)
			}
		})
	}
}

func TestPropagationDelayIsDistinguishedFromOtherErrors(t *testing.T) {
	for message, want := range map[string]bool{
		"You must use a valid fully-formed launch template. Value (masters.ha.example.com) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name": true,
		"You must use a valid fully-formed launch template. The specified launch template, with template ID lt-1, does not exist.":                                              true,
		"Max bound, 1, must be greater than or equal to min bound, 2":                                                                                                           false,
	} {
		if got := IsPropagating(&smithy.GenericAPIError{Code: "ValidationError", Message: message}); got != want {
			t.Errorf("IsPropagating(%q) = %v, want the opposite", message, got)
		}
	}
	if IsPropagating(&smithy.GenericAPIError{Code: "AccessDenied", Message: "the instance profile"}) {
		t.Error("IsPropagating(AccessDenied) = true, want false")
	}
}

func TestMissingIDIsWaitedFor(t *testing.T) {
	_, err := RequireID(topology.Bindings{}, aVPC().Ref())
	if _, waits := errors.AsType[*condition.WaitError](err); !waits {
		t.Errorf("got %v, want a wait error", err)
	}
	if id, err := RequireID(nil, topology.Given("vpc-1")); id != "vpc-1" || err != nil {
		t.Errorf("RequireID() = %q, %v; want vpc-1", id, err)
	}
}

func TestIsTemplateRefused(t *testing.T) {
	tests := []struct {
		name    string
		code    string
		message string
		want    bool
	}{
		{
			name:    "any invalid content is a refusal",
			code:    "ValidationError",
			message: "The specified instance type c5.large is not valid",
			want:    true,
		},
		{
			name:    "a template that does not fit the group is refused",
			code:    "InvalidQueryParameter",
			message: "Incompatible launch template",
			want:    true,
		},
		{
			name:    "a missing security group is a refusal",
			code:    "ValidationError",
			message: "Security group sg-1 not found",
			want:    true,
		},
		{
			name:    "a missing Auto Scaling group is none",
			code:    "ValidationError",
			message: "AutoScalingGroup name not found",
		},
		{
			name:    "throttling is none",
			code:    "Throttling",
			message: "Rate exceeded",
		},
		{
			name:    "throttling by EC2 is none",
			code:    "ValidationError",
			message: "You must use a valid fully-formed launch template. Request limit exceeded.",
		},
		{
			name:    "a missing permission is none",
			code:    "AccessDenied",
			message: "You are not authorized to use launch template: lt-1",
		},
		{
			name:    "invalid credentials are none",
			code:    "InvalidClientTokenId",
			message: "The token is invalid",
		},
		{
			name:    "a server's error is none",
			code:    "InternalFailure",
			message: "Try again",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			err := &smithy.GenericAPIError{Code: test.code, Message: test.message}

			if got := IsTemplateRefused(err); got != test.want {
				t.Errorf("IsTemplateRefused(%v) = %t, want %t", err, got, test.want)
			}
		})
	}
}
