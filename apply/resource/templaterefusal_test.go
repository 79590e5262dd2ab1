package resource

import (
	"testing"

	"github.com/aws/smithy-go"
)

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
