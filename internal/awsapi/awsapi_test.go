package awsapi_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sim/awssim"
)

// A fixture is a simulated region that is served over HTTP, with clients that point at it.
type fixture struct {
	*awssim.Region
	awsapi.Clients
	calls awsapi.Calls
}

func newFixture(t *testing.T, guard awsapi.Guard) *fixture {
	t.Helper()
	s := &fixture{Region: awssim.New(awssim.Config{})}
	url, stop, err := s.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	for key, value := range map[string]string{"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_CA_BUNDLE": ""} {
		t.Setenv(key, value)
	}
	s.Clients, err = awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", Guard: guard, External: true, Calls: &s.calls, MaxBackoff: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func allowAll(context.Context, string) error { return nil }

func (s *fixture) createVPC(ctx context.Context) error {
	_, err := s.EC2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16")})
	return err
}

func (s *fixture) countVPCs(t *testing.T) int {
	t.Helper()
	out, err := s.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{})
	if err != nil {
		t.Fatal(err)
	}
	return len(out.Vpcs)
}

func TestClientsWithoutAGuardOnlyRead(t *testing.T) {
	s := newFixture(t, nil)
	if err := s.createVPC(t.Context()); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("CreateVpc without a guard: error = %v, want a read-only error", err)
	}
	if s.countVPCs(t) != 0 || s.MutatingCalls() != 0 {
		t.Error("a mutating call reached AWS although the clients have no guard")
	}
}

func TestGuardRunsBeforeEveryMutatingCall(t *testing.T) {
	var guarded []string
	errLeaseLost := errors.New("the lease is lost")
	s := newFixture(t, func(_ context.Context, operation string) error {
		guarded = append(guarded, operation)
		return errLeaseLost
	})
	if err := s.createVPC(t.Context()); !errors.Is(err, errLeaseLost) {
		t.Errorf("CreateVpc: error = %v, want the guard's error", err)
	}
	if s.countVPCs(t) != 0 || len(guarded) != 1 || guarded[0] != "CreateVpc" {
		t.Errorf("the guard was called for %v, want only CreateVpc, and no VPC created", guarded)
	}
}

func TestCallWithLostResponseIsNotRetried(t *testing.T) {
	for name, fault := range map[string]awssim.Outcome{"after the effect": awssim.DropResponse, "a server error": awssim.ServerError} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, allowAll)
			s.SetIntercept(awssim.OnOperation("ec2", "CreateVpc", fault))
			err := s.createVPC(t.Context())
			if !awscall.IsLostResponse(err) {
				t.Errorf("CreateVpc: error = %v, want a lost response", err)
			}
			if n := s.calls.ByOperation()["CreateVpc"]; n != 1 {
				t.Errorf("CreateVpc was sent %d times, want 1", n)
			}
		})
	}
}

func TestMutatingCallEndsAtLeaseDeadline(t *testing.T) {
	s := newFixture(t, allowAll)
	for name, c := range map[string]struct {
		leaseLeft time.Duration
		want      string
		wantSent  int
	}{
		"over":                   {-time.Second, "CreateVpc was not sent: the lease could not be renewed in time", 0},
		"over before the answer": {50 * time.Millisecond, "AWS did not answer CreateVpc, so the next reconcile checks whether it took effect", 1},
		"long enough":            {time.Minute, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			var calls awsapi.Calls
			clients, err := awsapi.Load(t.Context(), awsapi.Options{
				Region: "us-east-1", Guard: allowAll, External: true, Calls: &calls, LeaseDeadline: func() time.Time { return time.Now().Add(c.leaseLeft) },
				HTTP: &http.Client{Transport: hangingTransport(c.want != "")},
			})
			if err != nil {
				t.Fatal(err)
			}
			_, err = clients.EC2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16")})
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("want the error %q (none if empty), got %v", c.want, err)
			}
			if n := calls.ByOperation()["CreateVpc"]; n != c.wantSent {
				t.Errorf("CreateVpc was sent %d times, want 1 if the lease was still valid, and otherwise 0", n)
			}
		})
	}
	if s.countVPCs(t) != 1 {
		t.Error("want exactly 1 VPC, from the call that had enough time")
	}
}

// A hangingTransport never responds if it is true. Otherwise it forwards the request.
type hangingTransport bool

func (hangs hangingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if hangs {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return http.DefaultTransport.RoundTrip(r)
}

func TestThrottledCallIsRetried(t *testing.T) {
	s := newFixture(t, allowAll)
	s.SetIntercept(awssim.NthMutating(1, awssim.Throttle))
	if err := s.createVPC(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s.countVPCs(t) != 1 || s.calls.ByOperation()["CreateVpc"] != 2 || s.calls.Total() != 3 {
		t.Errorf("calls = %v, want 2 CreateVpc calls that create 1 VPC, and 1 DescribeVpcs", s.calls.ByOperation())
	}
}

func TestExplainNamesTheCause(t *testing.T) {
	cases := []struct {
		name  string
		fault awssim.Outcome
		want  string
	}{
		{"a denied call names the action", awssim.Deny, "AWS denied ec2:CreateVpc"},
		{"refused credentials are said to be that", awssim.InvalidCredentials, "AWS does not accept the credentials: AuthFailure"},
		{"throttling is said to be that", awssim.Throttle, "AWS is throttling our calls: RequestLimitExceeded"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			s := newFixture(t, allowAll)
			s.SetIntercept(awssim.OnOperation("ec2", "CreateVpc", tc.fault))
			if got := awscall.Explain(s.createVPC(t.Context())); !strings.HasPrefix(got, tc.want) {
				t.Errorf("Explain = %q, want it to start with the cause of the failure", got)
			}
		})
	}
}

func TestExplainReportsMissingCredentials(t *testing.T) {
	s := newFixture(t, allowAll)
	for key, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_EC2_METADATA_DISABLED": "true", "AWS_PROFILE": "",
		"AWS_SHARED_CREDENTIALS_FILE": t.TempDir() + "/none", "AWS_CONFIG_FILE": t.TempDir() + "/none",
	} {
		t.Setenv(key, value)
	}
	clients, err := awsapi.Load(t.Context(), awsapi.Options{Region: "us-east-1", MaxBackoff: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	s.Clients = clients
	_, err = s.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{})
	if !awscall.IsCredentialsError(err) || !strings.HasPrefix(awscall.Explain(err), "no AWS credentials were found: set AWS_PROFILE") {
		t.Errorf("DescribeVpcs: error = %v, explained as %s; want a credentials error that suggests AWS_PROFILE", err, awscall.Explain(err))
	}
}

// describeRepeatedly makes several read calls and joins their errors, as an observation of AWS does.
func (s *fixture) describeRepeatedly(ctx context.Context) error {
	var failures []error
	for range 3 {
		_, err := s.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{})
		failures = append(failures, fmt.Errorf("observe VPCs: %w", err))
		_, err = s.EC2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{})
		failures = append(failures, fmt.Errorf("observe subnets: %w", err))
	}
	return fmt.Errorf("observe: %w", errors.Join(failures...))
}

func TestExplainMergesErrorsMostSevereFirst(t *testing.T) {
	cases := []struct {
		name    string
		subnets awssim.Outcome
		want    string
	}{
		{"both are denied", awssim.Deny, "AWS denied ec2:DescribeSubnets, ec2:DescribeVpcs: grant what quorate iam-policy --plan prints"},
		{"one is throttled", awssim.Throttle, "AWS denied ec2:DescribeVpcs: grant what quorate iam-policy --plan prints (and 1 more)"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			s := newFixture(t, allowAll)
			s.SetIntercept(awssim.FirstOf(awssim.OnOperation("ec2", "DescribeVpcs", awssim.Deny), awssim.OnOperation("ec2", "DescribeSubnets", tc.subnets)))
			if got := awscall.Explain(s.describeRepeatedly(t.Context())); got != tc.want {
				t.Errorf("Explain = %q, want each denied action once, before any throttling", got)
			}
		})
	}
}

func TestExplainReportsUnknownOutcomeOfLostResponse(t *testing.T) {
	for fault, want := range map[awssim.Outcome]string{
		awssim.DropResponse: "AWS did not answer CreateVpc, so the next reconcile checks whether it took effect: AWS cannot be reached: ",
		awssim.ServerError:  "AWS did not answer CreateVpc, so the next reconcile checks whether it took effect: InternalError: An internal error has occurred",
	} {
		s := newFixture(t, allowAll)
		s.SetIntercept(awssim.OnOperation("ec2", "CreateVpc", fault))
		if got := awscall.Explain(s.createVPC(t.Context())); !strings.HasPrefix(got, want) {
			t.Errorf("Explain = %q, want it to say that CreateVpc may have happened, and why that is unknown", got)
		}
	}
}

func TestExplainKeepsWrappingText(t *testing.T) {
	s := newFixture(t, allowAll)
	_, err := s.EC2.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{VpcId: aws.String("vpc-0123456789abcdef0"), CidrBlock: aws.String("172.20.0.0/24")})
	got := awscall.Explain(fmt.Errorf("the first of them: %w", err))
	if want := "the first of them: AWS refused CreateSubnet on vpc-0123456789abcdef0: InvalidVpcID.NotFound: "; !strings.HasPrefix(got, want) {
		t.Errorf("Explain = %q, want the wrapping text followed by AWS's error", got)
	}
}

func TestEveryKindOfFailureNamesTheOperationAndTheResourceOnce(t *testing.T) {
	const volume = "vol-0123456789abcdef0"
	for name, fault := range map[string]awssim.Outcome{
		"rejected":            awssim.Reject,
		"denied":              awssim.Deny,
		"throttled":           awssim.Throttle,
		"invalid credentials": awssim.InvalidCredentials,
		"server error":        awssim.ServerError,
		"no connection":       awssim.DropRequest,
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, allowAll)
			s.SetIntercept(func(awssim.Call) awssim.Outcome { return fault })
			_, readErr := s.EC2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{VolumeIds: []string{volume}})
			_, writeErr := s.EC2.CreateSnapshot(t.Context(), &ec2.CreateSnapshotInput{VolumeId: aws.String(volume)})

			for operation, err := range map[string]error{"DescribeVolumes": readErr, "CreateSnapshot": writeErr} {
				for _, got := range []string{
					awscall.Explain(err),
					awscall.Explain(fmt.Errorf("back up %s: %w", volume, err)),
					volume + ": " + awscall.ReasonAbout(volume, err).String(),
				} {
					if strings.Count(got, operation) != 1 || strings.Count(got, volume) != 1 {
						t.Errorf("got %q, want it to name %s and %s once each", got, operation, volume)
					}
				}
			}
		})
	}
}

func TestExplainKeepsTheTextAroundJoinedErrors(t *testing.T) {
	s := newFixture(t, allowAll)
	s.SetIntercept(func(awssim.Call) awssim.Outcome { return awssim.Reject })

	want := "observe: observe VPCs: AWS refused DescribeVpcs: InjectedFailure: The request was rejected (and 1 more)"
	if got := awscall.Explain(s.describeRepeatedly(t.Context())); got != want {
		t.Errorf("Explain = %q, want %q", got, want)
	}
}

func TestExplainReportsUnreachableAWSInOneLine(t *testing.T) {
	s := newFixture(t, allowAll)
	s.SetIntercept(func(awssim.Call) awssim.Outcome { return awssim.DropRequest })
	got := awscall.Explain(s.describeRepeatedly(t.Context()))
	if !strings.HasPrefix(got, "AWS cannot be reached: ") || strings.Contains(got, "\n") || strings.Contains(got, "more)") {
		t.Errorf("Explain = %q, want a single line that says AWS cannot be reached", got)
	}
}

func TestErrorClasses(t *testing.T) {
	s := newFixture(t, allowAll)
	ctx := t.Context()
	_, err := s.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: []string{"vpc-0123456789abcdef0"}})
	if !awscall.IsNotFound(err) {
		t.Errorf("describing an unknown VPC: error = %v, want IsNotFound", err)
	}
	_, err = s.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String("nobody")})
	if !awscall.IsNotFound(err) {
		t.Errorf("getting an unknown role: error = %v, want IsNotFound", err)
	}
	role := &iam.CreateRoleInput{RoleName: aws.String("masters"), AssumeRolePolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":[]}`)}
	if _, err = s.IAM.CreateRole(ctx, role); err != nil {
		t.Fatal(err)
	}
	if _, err = s.IAM.CreateRole(ctx, role); !awscall.IsAlreadyExists(err) {
		t.Errorf("creating a role twice: error = %v, want IsAlreadyExists", err)
	}
	if err := s.createVPC(ctx); err != nil {
		t.Fatal(err)
	}
	vpcs, err := s.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{})
	if err != nil {
		t.Fatal(err)
	}
	id := vpcs.Vpcs[0].VpcId
	if _, err := s.EC2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: id, CidrBlock: aws.String("172.20.0.0/24")}); err != nil {
		t.Fatal(err)
	}
	if _, err = s.EC2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: id}); !awscall.IsResourceBusy(err) {
		t.Errorf("deleting a VPC with a subnet: error = %v, want IsResourceBusy", err)
	}
}

func TestAmbiguousErrorCodesAreClassifiedByContext(t *testing.T) {
	apiError := func(operation, code, message string) error {
		return &smithy.OperationError{ServiceID: "EC2", OperationName: operation, Err: &smithy.GenericAPIError{Code: code, Message: message}}
	}
	const noPermission = "You do not have permission to access the specified resource."
	for _, c := range []struct {
		name                string
		err                 error
		busy, badCredential bool
	}{
		{"an address waits for its NAT gateway", apiError("ReleaseAddress", "AuthFailure", noPermission), true, false},
		{"an image is somebody else's", apiError("RunInstances", "AuthFailure", noPermission), false, false},
		{"the credentials are refused", apiError("DescribeVpcs", "AuthFailure", "AWS was not able to validate the provided access credentials"), false, true},
		{"an instance is protected by somebody", apiError("TerminateInstances", "OperationNotPermitted", "may not be terminated"), false, false},
		{
			name: "a group still attaches the previous batch of target groups",
			err:  apiError("AttachLoadBalancerTargetGroups", "ValidationError", "Trying to update too many Load Balancers/Target Groups at once. The limit is 10"),
			busy: true,
		},
		{"an interface belongs to a service yet", apiError("DeleteSecurityGroup", "OperationNotPermitted", "in use"), true, false},
	} {
		if busy, bad := awscall.IsResourceBusy(c.err), awscall.IsCredentialsError(c.err); busy != c.busy || bad != c.badCredential {
			t.Errorf("%s: misclassified: IsResourceBusy = %t, IsCredentialsError = %t", c.name, busy, bad)
		}
	}
}

func TestADenialNamesTheMissingAction(t *testing.T) {
	for _, c := range []struct{ service, operation, code, message, action string }{
		{"EC2", "CreateVpc", "UnauthorizedOperation", "You are not authorized to perform this operation. Encoded authorization failure message: x7:Ab", "ec2:CreateVpc"},
		{"EC2", "CreateVpc", "UnauthorizedOperation", "You are not authorized to perform this operation. User: arn:aws:sts::1:assumed-role/a/b is not authorized to perform: ec2:CreateTags on resource: vpc/*", "ec2:CreateTags"},
		{"Auto Scaling", "CreateAutoScalingGroup", "AccessDenied", "You are not authorized to use launch template: lt-1", "ec2:RunInstances, ec2:CreateTags or iam:PassRole"},
		{"Auto Scaling", "PutWarmPool", "AccessDenied", "No.", "autoscaling:PutWarmPool"},
		{"Elastic Load Balancing v2", "DeleteListener", "AccessDenied", "No.", "elasticloadbalancing:DeleteListener"},
		{"EventBridge", "PutRule", "AccessDeniedException", "No.", "events:PutRule"},
		{"S3", "HeadObject", "Forbidden", "Forbidden", "s3:GetObject"},
	} {
		err := &smithy.OperationError{ServiceID: c.service, OperationName: c.operation, Err: &smithy.GenericAPIError{Code: c.code, Message: c.message}}
		if action, denied := awscall.DeniedAction(err); !denied || action != c.action {
			t.Errorf("%s %s: DeniedAction = %q, want %q", c.service, c.operation, action, c.action)
		}
	}
}

func TestDeniedAssumeRolePointsToTrustPolicy(t *testing.T) {
	err := &smithy.OperationError{ServiceID: "STS", OperationName: "AssumeRole", Err: &smithy.GenericAPIError{Code: "AccessDenied"}}
	if got := awscall.Explain(err); !strings.Contains(got, "trust policy") || strings.Contains(got, "iam-policy") {
		t.Error(got)
	}
}
