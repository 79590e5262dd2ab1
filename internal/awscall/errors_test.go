package awscall

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

func answer(code, message string) error { return &smithy.GenericAPIError{Code: code, Message: message} }

// failed returns the error of a call as the SDK wraps it.
func failed(service, operation string, err error) error {
	return &smithy.OperationError{ServiceID: service, OperationName: operation, Err: err}
}

func withStatus(status int, err error) error {
	return &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}}, Err: err}
}

var errUnreachable = &smithyhttp.RequestSendError{Err: errors.New("connection refused")}

func TestErrorsAreClassified(t *testing.T) {
	classes := map[string]func(error) bool{
		"busy":         IsResourceBusy,
		"credentials":  IsCredentialsError,
		"dryRun":       IsDryRunSuccess,
		"exists":       IsAlreadyExists,
		"notFound":     IsNotFound,
		"organization": IsDeniedByOrganizations,
		"outage":       IsOutage,
		"principal":    IsUnknownPrincipal,
		"propagating":  IsIAMPropagating,
		"refusal":      IsRefusal,
		"throttled":    IsThrottled,
		"transient":    IsTransient,
		"unknown":      IsOutcomeUnknown,
	}
	batch := func(message string) error { return &types.InvalidChangeBatch{Messages: []string{message}} }

	for _, c := range []struct {
		name string
		err  error
		// want has all classes of the error, in alphabetical order.
		want string
	}{
		{"a missing role", answer("NoSuchEntity", ""), "notFound refusal"},
		{"a missing VPC", answer("InvalidVpcID.NotFound", ""), "notFound refusal"},
		{"a missing rule", answer("ResourceNotFoundException", ""), "notFound refusal"},
		{"a missing group", answer("ValidationError", "AutoScalingGroup name not found"), "notFound refusal"},
		{"only the caller says not found", fmt.Errorf("not found: %w", answer("ValidationError", "too large")), "refusal"},
		{"a missing record", batch("Tried to delete a record but it was not found"), "notFound refusal"},

		{"a second role", answer("EntityAlreadyExists", ""), "exists refusal"},
		{"a second record", &types.InvalidChangeBatch{Message: new("but it already exists")}, "exists refusal"},

		{"a dependent", answer("DependencyViolation", ""), "busy refusal"},
		{"a changed record", batch("the values provided do not match the current values"), "busy refusal"},
		{"too many attachments", answer("ValidationError", "too many Load Balancers/Target Groups at once"), "busy refusal"},
		{"a balancer in use", failed("EC2", "DetachNetworkInterface", answer("OperationNotPermitted", "")), "busy refusal"},
		{"termination protection", failed("EC2", "TerminateInstances", answer("OperationNotPermitted", "")), "refusal"},
		{
			"the address of a NAT gateway",
			failed("EC2", "ReleaseAddress", answer("AuthFailure", "no permission to access the specified resource")),
			"busy refusal",
		},

		{"a new instance profile", answer("InvalidParameterValue", "Invalid IAM Instance Profile name"), "propagating refusal"},
		{"a new principal", answer("MalformedPolicyDocument", "Invalid principal in policy"), "principal refusal"},
		{"a service control policy", answer("AccessDenied", "explicit deny in a service control policy"), "organization refusal"},
		{"a dry run", answer("DryRunOperation", ""), "dryRun refusal"},

		{"an expired token", answer("ExpiredToken", ""), "credentials"},
		{"a wrong key", answer("AuthFailure", "AWS was not able to validate the credentials"), "credentials"},
		{"an unreachable provider of credentials", fmt.Errorf("get credentials: %w", errUnreachable), "credentials unknown"},

		{"throttling", answer("RequestLimitExceeded", ""), "throttled transient"},
		{"throttling as the server's fault", &smithy.GenericAPIError{Code: "SlowDown", Fault: smithy.FaultServer}, "throttled transient"},
		{"a server error", withStatus(http.StatusInternalServerError, answer("InternalError", "")), "outage unknown"},
		{"a client error", withStatus(http.StatusBadRequest, answer("InvalidInput", "")), "refusal"},
		{"no connection", errUnreachable, "outage unknown"},
		{"a lost response", &LostResponseError{Operation: "CreateVpc", Err: errUnreachable}, "outage transient unknown"},
		{"an expired permit", &ExpiredPermitError{Operation: "TerminateInstances"}, "transient unknown"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := slices.DeleteFunc(slices.Sorted(maps.Keys(classes)), func(class string) bool { return !classes[class](c.err) })
			if strings.Join(got, " ") != c.want {
				t.Errorf("classes = %v, want %s", got, c.want)
			}
		})
	}
}

func TestDeniedAction(t *testing.T) {
	denied := answer("AccessDenied", "")

	for _, c := range []struct {
		name string
		err  error
		// want is empty if the error is no denial.
		want string
	}{
		{"the message names another", failed("EC2", "RunInstances", answer("AccessDenied", "to perform: iam:PassRole")), "iam:PassRole"},
		{"STS omits the colon", answer("AccessDenied", "to perform sts:AssumeRoleWithWebIdentity"), "sts:AssumeRoleWithWebIdentity"},
		{
			"a launch template",
			answer("AccessDenied", "You are not authorized to use launch template: lt-1"),
			"ec2:RunInstances, ec2:CreateTags or iam:PassRole",
		},
		{"a service with a version", failed("Elastic Load Balancing v2", "AddTags", denied), "elasticloadbalancing:AddTags"},
		{"EventBridge", failed("EventBridge", "PutRule", denied), "events:PutRule"},
		{"the metadata of an object", failed("S3", "HeadObject", answer("Forbidden", "")), "s3:GetObject"},
		{"a listing", failed("S3", "ListObjectsV2", denied), "s3:ListBucket"},
		{"another error", failed("EC2", "CreateVpc", answer("VpcLimitExceeded", "to perform: ec2:CreateVpc")), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got, isDenied := DeniedAction(c.err); got != c.want || isDenied != (c.want != "") {
				t.Errorf("DeniedAction() = %q, %t; want %q", got, isDenied, c.want)
			}
		})
	}
}

func TestAccessDeniedRemedy(t *testing.T) {
	for _, c := range []struct {
		name    string
		actions []string
		want    string
	}{
		{"a read", []string{"ec2:DescribeVpcs"}, "--plan"},
		{"a write among reads", []string{"ec2:CreateVpc", "ec2:DescribeVpcs"}, "--apply"},
		{"a read that plans do not need", []string{"cloudtrail:LookupEvents"}, "--apply"},
		{"a role", []string{"ec2:CreateVpc", "sts:AssumeRole"}, "trust policy"},
		{"the tags of a session", []string{"sts:TagSession"}, "trust policy"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := AccessDeniedRemedy(c.actions...); !strings.Contains(got, c.want) {
				t.Errorf("remedy = %q, want one with %q", got, c.want)
			}
		})
	}
}
