package awssim_test

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/sim/awssim"
)

// world is a region under test, with a manual clock and reproducible IDs. Clients call it over HTTP, as they would call AWS.
type world struct {
	*awssim.Region
	clock *awssim.ManualClock
	aws   aws.Config
	ec2   *ec2.Client
}

var start = time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC)

func newWorld(t *testing.T, adjust ...func(*awssim.Config)) *world {
	t.Helper()
	clock := awssim.NewManualClock(start)
	cfg := awssim.Config{Clock: clock, Seed: 1, Dir: t.TempDir()}
	for _, f := range adjust {
		f(&cfg)
	}
	r := awssim.New(cfg)
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	w := &world{Region: r, clock: clock, aws: aws.Config{
		Region:       "us-east-1",
		Credentials:  credentials.NewStaticCredentialsProvider("AKIDSIMULATED", "secret", ""),
		BaseEndpoint: aws.String(server.URL),
		Retryer:      func() aws.Retryer { return aws.NopRetryer{} },
		APIOptions:   []func(*middleware.Stack) error{plainBodies},
	}}
	w.ec2 = ec2.NewFromConfig(w.aws)
	return w
}

// plainBodies hides the io.WriterTo implementation of request bodies from the SDK. smithy-go (1.28.8) closes the body as
// soon as the response begins. If net/http is still checking for the end of the body, WriteTo then fails with EOF, and
// net/http closes the connection in the middle of the response. Only loopback is fast enough for this race; the network to
// AWS is not.
func plainBodies(stack *middleware.Stack) error {
	return stack.Build.Add(middleware.BuildMiddlewareFunc("plainBodies", func(ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler) (middleware.BuildOutput, middleware.Metadata, error) {
		if request, isHTTP := in.Request.(*smithyhttp.Request); isHTTP {
			if body, seeks := request.GetStream().(io.ReadSeeker); seeks {
				plain, err := request.SetStream(struct{ io.ReadSeeker }{body})
				if err != nil {
					return middleware.BuildOutput{}, middleware.Metadata{}, err
				}
				in.Request = plain
			}
		}
		return next.HandleBuild(ctx, in)
	}), middleware.After)
}

// errorCode returns the AWS error code of err, the message of any other error, or "" for nil.
func errorCode(err error) string {
	if e, ok := errors.AsType[smithy.APIError](err); ok {
		return e.ErrorCode()
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func wantCode(t *testing.T, err error, want string) {
	t.Helper()
	if got := errorCode(err); got != want {
		t.Errorf("got error %v, want code %q", err, want)
	}
}

// must returns a function that unwraps the result of a call, and fails the test if the call failed.
func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// callResult holds the return values of a call.
type callResult[T any] struct {
	value T
	err   error
}

// call wraps the return values of a call, so that an assertion can be chained to it.
func call[T any](v T, err error) callResult[T] { return callResult[T]{v, err} }

// must returns the output of the call, and fails the test if the call failed.
func (a callResult[T]) must(t *testing.T) T {
	t.Helper()
	if a.err != nil {
		t.Fatal(a.err)
	}
	return a.value
}

// wantCode fails the test unless the call failed with the error code want. If want is "", the call must succeed.
func (a callResult[T]) wantCode(t *testing.T, want string) {
	t.Helper()
	wantCode(t, a.err, want)
}

// errorCase is a test case: a call and its expected error code.
type errorCase struct {
	name string
	call func() error
	code string // "" for a call that succeeds
}

func runErrorCases(t *testing.T, table []errorCase) {
	t.Helper()
	for _, c := range table {
		t.Run(c.name, func(t *testing.T) {
			t.Helper()
			wantCode(t, c.call(), c.code)
		})
	}
}

// errOf discards the output of a call and returns its error.
func errOf[T any](_ T, err error) error { return err }

func (w *world) createVPC(t *testing.T, cidr string) string {
	t.Helper()
	out, err := w.ec2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: &cidr})
	if err != nil {
		t.Fatal(err)
	}
	return *out.Vpc.VpcId
}

func (w *world) createSubnet(t *testing.T, vpc, cidr, zone string) string {
	t.Helper()
	out, err := w.ec2.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{VpcId: &vpc, CidrBlock: &cidr, AvailabilityZone: &zone})
	if err != nil {
		t.Fatal(err)
	}
	return *out.Subnet.SubnetId
}

func tagSpecs(kind types.ResourceType, pairs ...string) []types.TagSpecification {
	return []types.TagSpecification{{ResourceType: kind, Tags: tags(pairs...)}}
}

func tags(pairs ...string) []types.Tag {
	var list []types.Tag
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, types.Tag{Key: &pairs[i], Value: &pairs[i+1]})
	}
	return list
}

func filterBy(name string, values ...string) []types.Filter {
	return []types.Filter{{Name: &name, Values: values}}
}

func minutes(n int) time.Duration { return time.Duration(n) * time.Minute }

func isType(want string) func(awssim.Item) bool {
	return func(i awssim.Item) bool { return i.Type == want }
}
