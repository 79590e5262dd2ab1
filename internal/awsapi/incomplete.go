package awsapi

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// IncompleteError is an answer of AWS that reports success, and lacks what it must have. The SDK reads an empty body as
// an answer in which everything is empty. To believe that would be to create things twice.
type IncompleteError struct{ Operation string }

func (e *IncompleteError) Error() string {
	return "AWS answered " + e.Operation + " with success, and without what was asked for"
}

// RetryableError lets the SDK ask again.
func (e *IncompleteError) RetryableError() bool { return true }

// completeAnswers makes errors of answers that cannot be all of it.
func completeAnswers(stack *middleware.Stack) error {
	var named bool // each call has a stack of its own
	note := func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
		named = names(in.Parameters)
		return next.HandleInitialize(ctx, in)
	}
	judge := func(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleDeserialize(ctx, in)
		if operation := awsmiddleware.GetOperationName(ctx); err == nil && incomplete(awsmiddleware.GetServiceID(ctx), operation, named, out) {
			err = &IncompleteError{operation}
		}
		return out, metadata, err
	}
	return errors.Join(
		stack.Initialize.Add(middleware.InitializeMiddlewareFunc("quorate/names", note), middleware.After),
		stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("quorate/completeAnswers", judge), middleware.Before),
	)
}

// names reports that a request is about certain resources. Elastic Load Balancing answers it with a list of them or with
// an error, and never with an empty list.
func names(request any) bool {
	switch in := request.(type) {
	case *elb.DescribeLoadBalancersInput:
		return len(in.Names)+len(in.LoadBalancerArns) > 0
	case *elb.DescribeTargetGroupsInput:
		return len(in.Names)+len(in.TargetGroupArns) > 0
	case *classicelb.DescribeLoadBalancersInput:
		return len(in.LoadBalancerNames) > 0
	case *elb.CreateLoadBalancerInput, *elb.CreateTargetGroupInput, *elb.CreateListenerInput, *elb.DescribeTagsInput, *classicelb.DescribeTagsInput:
		return true
	}
	return false
}

// listing are the services whose answers have an element for every list, also for one with nothing in it, as in
// <volumeSet/>. The others leave empty lists out, so that of theirs only an empty body tells.
var listing = map[string]bool{"EC2": true, "Auto Scaling": true, "Elastic Load Balancing": true, "Elastic Load Balancing v2": true, "IAM": true, "Route 53": true}

// incomplete judges calls that read, and those that make something, whose answer has its id. What others answer is
// not relied on: a caller that changed something checks again.
func incomplete(service, operation string, named bool, out middleware.DeserializeOutput) bool {
	readOnly := !Mutating(operation)
	if !listing[service] {
		response, isHTTP := out.RawResponse.(*smithyhttp.Response)
		return isHTTP && readOnly && operation != "GetObject" && response.ContentLength == 0 && response.Request != nil && response.Request.Method != http.MethodHead
	}
	has := contentOf(out.Result)
	if named {
		return has.entries == 0
	}
	if strings.HasPrefix(operation, "Describe") || strings.HasPrefix(operation, "List") {
		return has.lists > 0 && has.filledLists == 0 || has.fields > 0 && has.filled == 0
	}
	return (readOnly || makes(operation)) && has.fields > 0 && has.filled == 0
}

// Entries counts what the lists of an answer hold.
func Entries(answer any) int { return contentOf(answer).entries }

// content counts the fields of an answer, those that were in it, and the entries of its lists.
type content struct{ fields, filled, lists, filledLists, entries int }

// contentOf goes by what the SDK makes of an element: an empty list of an empty one, and none of none.
func contentOf(answer any) (c content) {
	v := reflect.Indirect(reflect.ValueOf(answer))
	if v.Kind() != reflect.Struct {
		return c
	}
	for i := range v.NumField() {
		if field := v.Type().Field(i); !field.IsExported() || field.Name == "ResultMetadata" {
			continue
		}
		filled := 0
		if !v.Field(i).IsZero() {
			filled = 1
		}
		c.fields = c.fields + 1
		c.filled = c.filled + filled
		if v.Field(i).Kind() == reflect.Slice {
			c.lists, c.filledLists, c.entries = c.lists+1, c.filledLists+filled, c.entries+v.Field(i).Len()
		}
	}
	return c
}
