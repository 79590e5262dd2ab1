package awssim

import "cmp"

// service is the protocol and the operations of one AWS service.
type service struct {
	protocol   protocol
	operations map[string]operation
	// global disables the check of the signed region. Global services (IAM, Route 53) are always signed for us-east-1. S3
	// compares the region with the bucket's. STS responds in every region, such as to a client of a bucket in another
	// region.
	global bool
	// olderVersions holds older APIs that share the service's name, by version.
	olderVersions map[string]service
}

// forVersion returns the service that implements the given API version.
func (s service) forVersion(version string) service {
	if old, exists := s.olderVersions[version]; exists {
		return old
	}
	return s
}

// services maps the name in the signature's credential scope to the service.
var services = map[string]service{
	"ec2": {protocol: ec2Query{}, operations: ec2Operations},
	"iam": {protocol: awsQuery{namespace: "https://iam.amazonaws.com/doc/2010-05-08/"}, operations: iamOperations, global: true},
	"sts": {protocol: awsQuery{namespace: "https://sts.amazonaws.com/doc/2011-06-15/"}, operations: stsOperations, global: true},
	"elasticloadbalancing": {protocol: awsQuery{namespace: "http://elasticloadbalancing.amazonaws.com/doc/2015-12-01/"}, operations: elbv2Operations,
		olderVersions: map[string]service{classicVersion: {protocol: awsQuery{namespace: "http://elasticloadbalancing.amazonaws.com/doc/" + classicVersion + "/"}, operations: classicOperations}}},
	"autoscaling":   {protocol: awsQuery{namespace: "http://autoscaling.amazonaws.com/doc/2011-01-01/"}, operations: autoScalingOperations},
	"sqs":           {protocol: sqsProtocol, operations: sqsOperations},
	"events":        {protocol: eventBridgeProtocol, operations: eventBridgeOperations},
	"monitoring":    {protocol: cloudWatchProtocol, operations: cloudWatchOperations},
	"cloudtrail":    {protocol: cloudTrailProtocol, operations: cloudTrailOperations},
	"servicequotas": {protocol: quotaProtocol, operations: quotaOperations},
	"s3":            {protocol: s3XML{}, operations: s3Operations, global: true},
	"route53":       {protocol: route53Protocol, operations: route53Operations, global: true},
	"ssm":           {protocol: parameterProtocol, operations: parameterOperations},
	"kms":           {protocol: keyProtocol, operations: keyOperations},
	"acm":           {protocol: certificateProtocol, operations: certificateOperations},
	"pricing":       {protocol: pricingProtocol, operations: pricingOperations, global: true},
}

// operation is an entry in a service's operation table.
type operation struct {
	mutating bool
	strong   bool // a read that is never stale
	run      func(w *world, decode func(in any) error) (any, error)
}

// reads returns a read-only operation. It is subject to stale reads.
func reads[In, Out any](f func(*world, In) (Out, error)) operation {
	return operation{run: typed(f)}
}

// mutates returns an operation that changes the state.
func mutates[In, Out any](f func(*world, In) (Out, error)) operation {
	return operation{mutating: true, run: typed(f)}
}

func typed[In, Out any](f func(*world, In) (Out, error)) func(*world, func(any) error) (any, error) {
	return func(w *world, decode func(any) error) (any, error) {
		var in In
		err := decode(&in)
		if err == nil || asAPIError(err).Code == dryRunPassed {
			err = cmp.Or(w.authorizeCall(in), err)
		}
		if r, is := any(in).(dryRunValidator); is && err != nil && asAPIError(err).Code == dryRunPassed {
			err = cmp.Or(r.validateDryRun(w), err)
		}
		if err != nil {
			return nil, err
		}
		return f(w, in)
	}
}

// dryRunValidator is an input for which a dry run checks more than the caller's permissions.
type dryRunValidator interface{ validateDryRun(w *world) error }

// none is the input of operations without parameters, and the output of operations that return no data.
type none struct{}
