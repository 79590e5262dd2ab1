package preflight

import (
	"context"
	"reflect"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/acm"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/internal/awsapi"
)

// fakeClients returns clients that send no requests. Each call goes to the method of fake with the same name.
func fakeClients(fake any) awsapi.Clients {
	dispatch := middleware.InitializeMiddlewareFunc("fake", func(ctx context.Context, in middleware.InitializeInput, _ middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
		got := reflect.ValueOf(fake).MethodByName(middleware.GetOperationName(ctx)).Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(in.Parameters)})
		err, _ := reflect.TypeAssert[error](got[1])
		return middleware.InitializeOutput{Result: got[0].Interface()}, middleware.Metadata{}, err
	})
	c := aws.Config{APIOptions: []func(*middleware.Stack) error{func(s *middleware.Stack) error { return s.Initialize.Add(dispatch, middleware.Before) }}}
	return awsapi.Clients{ACM: acm.NewFromConfig(c), EC2: ec2.NewFromConfig(c), IAM: iam.NewFromConfig(c), KMS: kms.NewFromConfig(c), STS: sts.NewFromConfig(c)}
}
