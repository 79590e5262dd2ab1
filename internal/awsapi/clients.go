package awsapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/acm"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/cloudtrail"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	classicelb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/pricing"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/middleware"
)

// NoBackoff as [Options.MaxBackoff] retries at once. Tests in simulated time need it: their clock stands still while any
// goroutine waits for a mutex, so a call that holds one could never finish its backoff.
const NoBackoff time.Duration = -1

// Options say which account and region to talk to, and how.
type Options struct {
	// Region is required.
	Region string
	// RoleARN is assumed on top of the default credential chain; empty for none.
	RoleARN string
	// ExternalID is sent with it, for a trust policy that asks for one; empty for none.
	ExternalID string
	// SessionName is how CloudTrail shows the assumed role's session.
	SessionName string
	// Guard is asked before every mutating call; an error stops the call. Nil
	// refuses every mutating call, so that a planner cannot change anything by
	// mistake. Calls whose input says DryRun change nothing and are not asked about.
	Guard Guard
	// Until, if set, is when the right ends to change anything, unless it is renewed meanwhile. A mutating request,
	// retries included, is not sent after that, and given up if it has no answer by then.
	Until func() time.Time
	// Calls counts; nil for no counting.
	Calls *Calls
	// OnAnswer, if set, hears the end of every request, from many goroutines at once.
	OnAnswer func(Answer)
	// MaxAttempts and MaxBackoff bound the retries of one call. Zero means 6
	// attempts and 20 s, which rides out the usual throttling of a minute.
	MaxAttempts int
	MaxBackoff  time.Duration
	// Pool is shared with other clients; nil for one of their own, without a rate limit.
	Pool *Pool
	// HTTP replaces the SDK's HTTP client; for tests. It must be the same for all clients of a pool.
	HTTP *http.Client
	// External clients stand for someone other than Quorate, such as a user at the console in a test. Their disruptive calls
	// need no [Permit], unless the context has one or is [WithoutPermit]. internal/archtest keeps them out of the product.
	External bool

	// clients are the ones made from these options. The permit check reads groups with them.
	clients *Clients
}

// A Guard says whether a mutating call may go out now: the cluster's lease must still be ours.
type Guard func(ctx context.Context, operation string) error

// Clients are the SDK clients of one account and region.
type Clients struct {
	EC2         *ec2.Client
	ACM         *acm.Client
	AutoScaling *autoscaling.Client
	ELB         *elb.Client
	ClassicELB  *classicelb.Client
	IAM         *iam.Client
	KMS         *kms.Client
	Route53     *route53.Client
	SQS         *sqs.Client
	EventBridge *eventbridge.Client
	Quotas      *servicequotas.Client
	CloudWatch  *cloudwatch.Client
	CloudTrail  *cloudtrail.Client
	// Pricing has endpoints in few regions: us-east-1 and, for China, cn-northwest-1.
	Pricing *pricing.Client
	S3      *s3.Client
	SSM     *ssm.Client
	STS     *sts.Client
}

// Load makes the clients. It reads the SDK's usual environment and files, and makes
// no call to AWS.
func Load(ctx context.Context, o Options) (Clients, error) {
	if o.Region == "" {
		return Clients{}, fmt.Errorf("no AWS region")
	}
	o.clients = new(Clients)
	if o.Pool == nil {
		o.Pool = NewPool(0)
	}
	cfg, err := o.Pool.loadConfig(ctx, o)
	if err != nil {
		return Clients{}, err
	}
	cfg.Retryer = o.retryer
	cfg.APIOptions = []func(*middleware.Stack) error{recordReads, useCache, o.watch, punctual, completeAnswers}
	if o.RoleARN != "" {
		cfg.Credentials = o.Pool.assumeRole(cfg, o)
	}
	*o.clients = Clients{
		EC2:         ec2.NewFromConfig(cfg),
		ACM:         acm.NewFromConfig(cfg),
		AutoScaling: autoscaling.NewFromConfig(cfg),
		ELB:         elb.NewFromConfig(cfg),
		ClassicELB:  classicelb.NewFromConfig(cfg),
		IAM:         iam.NewFromConfig(cfg),
		KMS:         kms.NewFromConfig(cfg),
		Route53:     route53.NewFromConfig(cfg),
		SQS:         sqs.NewFromConfig(cfg),
		EventBridge: eventbridge.NewFromConfig(cfg),
		CloudWatch:  cloudwatch.NewFromConfig(cfg),
		CloudTrail:  cloudtrail.NewFromConfig(cfg),
		Pricing:     pricing.NewFromConfig(cfg),
		S3:          s3.NewFromConfig(cfg, pathStyle),
		Quotas:      servicequotas.NewFromConfig(cfg),
		SSM:         ssm.NewFromConfig(cfg),
		STS:         sts.NewFromConfig(cfg),
	}
	return *o.clients, nil
}

// pathStyle keeps the names of buckets out of the host, where the user set an endpoint: names with dots
// make no host below it that DNS resolves.
func pathStyle(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil }

func (o Options) retryer() aws.Retryer {
	return retry.NewStandard(func(s *retry.StandardOptions) {
		s.MaxAttempts = cmp.Or(o.MaxAttempts, 6)
		s.MaxBackoff = cmp.Or(o.MaxBackoff, 20*time.Second)
		if o.MaxBackoff == NoBackoff {
			s.Backoff = retry.BackoffDelayerFunc(func(int, error) (time.Duration, error) { return 0, nil })
		}
		s.RateLimiter = ratelimit.None // clients are shared, and one cluster's errors must not use up the retries of the others
	})
}
