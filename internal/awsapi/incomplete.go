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

	"github.com/quorate/quorate/internal/awscall"
)

// IncompleteError reports a successful AWS response that lacks required content. The SDK parses an empty body as a result whose
// fields are all empty. Trusting such a result would make Quorate create resources that already exist.
type IncompleteError struct{ Operation string }

func (e *IncompleteError) Error() string {
	return "AWS answered " + e.Operation + " with an incomplete response"
}

// RetryableError tells the SDK to retry the call.
func (e *IncompleteError) RetryableError() bool { return true }

// rejectIncompleteResponses adds middleware that turns an incomplete response into an [IncompleteError].
func rejectIncompleteResponses(stack *middleware.Stack) error {
	var isSpecific bool // each call has a stack of its own
	inspectRequest := func(
		ctx context.Context,
		in middleware.InitializeInput,
		next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		isSpecific = requestsSpecificResources(in.Parameters)
		return next.HandleInitialize(ctx, in)
	}

	checkResponse := func(
		ctx context.Context,
		in middleware.DeserializeInput,
		next middleware.DeserializeHandler,
	) (middleware.DeserializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleDeserialize(ctx, in)
		if err != nil {
			return out, metadata, err
		}

		operation := awsmiddleware.GetOperationName(ctx)
		if isIncomplete(awsmiddleware.GetServiceID(ctx), operation, isSpecific, out) {
			return out, metadata, &IncompleteError{Operation: operation}
		}
		return out, metadata, nil
	}

	return errors.Join(
		stack.Initialize.Add(middleware.InitializeMiddlewareFunc("quorate/names", inspectRequest), middleware.After),
		stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("quorate/completeAnswers", checkResponse), middleware.Before),
	)
}

// requestsSpecificResources reports whether an Elastic Load Balancing request names or creates specific resources. The response
// to such a request lists the resources or is an error. It is never an empty list.
func requestsSpecificResources(request any) bool {
	switch in := request.(type) {
	case *elb.DescribeLoadBalancersInput:
		return len(in.Names)+len(in.LoadBalancerArns) > 0
	case *elb.DescribeTargetGroupsInput:
		return len(in.Names)+len(in.TargetGroupArns) > 0
	case *classicelb.DescribeLoadBalancersInput:
		return len(in.LoadBalancerNames) > 0
	case *elb.CreateLoadBalancerInput, *elb.CreateTargetGroupInput, *elb.CreateListenerInput,
		*elb.DescribeTagsInput, *classicelb.DescribeTagsInput:
		return true
	}
	return false
}

// servicesWithEmptyLists are the services whose responses have an XML element even for an empty list, as in <volumeSet/>. Other
// services omit empty lists, so only an empty body shows that their response is incomplete.
var servicesWithEmptyLists = map[string]bool{
	"EC2":                       true,
	"Auto Scaling":              true,
	"Elastic Load Balancing":    true,
	"Elastic Load Balancing v2": true,
	"IAM":                       true,
	"Route 53":                  true,
}

// isIncomplete reports whether a successful response lacks required content. isSpecific is the result of
// [requestsSpecificResources].
//
// It checks reads, and create calls, whose response must have the new ID. Nothing relies on the responses of other calls: a
// caller that changed something observes it again.
func isIncomplete(service, operation string, isSpecific bool, out middleware.DeserializeOutput) bool {
	readOnly := !awscall.IsMutating(operation)
	if !servicesWithEmptyLists[service] {
		response, isHTTP := out.RawResponse.(*smithyhttp.Response)
		if !isHTTP || !readOnly || operation == "GetObject" { // an S3 object may be empty
			return false
		}
		expectsBody := response.Request != nil && response.Request.Method != http.MethodHead
		return expectsBody && response.ContentLength == 0
	}

	counts := countFields(out.Result)
	if isSpecific {
		return counts.entries == 0
	}

	allFieldsMissing := counts.fields > 0 && counts.filled == 0
	if strings.HasPrefix(operation, "Describe") || strings.HasPrefix(operation, "List") {
		allListsMissing := counts.lists > 0 && counts.filledLists == 0
		return allListsMissing || allFieldsMissing
	}
	return (readOnly || awscall.CreatesResource(operation)) && allFieldsMissing
}

// CountEntries returns the total length of the top-level slices of an SDK output struct.
func CountEntries(output any) int { return countFields(output).entries }

// fieldCounts summarizes the top-level fields of an SDK output struct.
type fieldCounts struct {
	fields, filled     int // all fields, and those that the response had
	lists, filledLists int // the same for slices only
	entries            int // the total length of the slices
}

// countFields counts the fields of an SDK output struct. It relies on the SDK parsing an empty XML element as an empty slice,
// and a missing element as nil.
func countFields(output any) fieldCounts {
	v := reflect.Indirect(reflect.ValueOf(output))
	if v.Kind() != reflect.Struct {
		return fieldCounts{}
	}

	var counts fieldCounts
	for field, value := range v.Fields() {
		if !field.IsExported() || field.Name == "ResultMetadata" {
			continue
		}

		counts.fields++
		if !value.IsZero() {
			counts.filled++
		}

		if value.Kind() != reflect.Slice {
			continue
		}
		counts.lists++
		counts.entries += value.Len()
		if !value.IsZero() {
			counts.filledLists++
		}
	}
	return counts
}
