package awsapi

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"time"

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
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/middleware"
)

// NoBackoff as [Options.MaxBackoff] retries without delay. Tests in simulated time need it. Their clock stops while any
// goroutine waits for a mutex, so a call that holds a mutex could never finish its backoff.
const NoBackoff time.Duration = -1

// Options configure the clients that [Load] creates.
type Options struct {
	// Region is required.
	Region string
	// RoleARN is assumed on top of the default credential chain; empty for none.
	RoleARN string
	// S3WithoutRole makes the S3 client use the default credential chain even if RoleARN is set.
	S3WithoutRole bool
	// ExternalID is sent when RoleARN is assumed, for a trust policy that requires one. It may be empty.
	ExternalID string
	// SessionName is how CloudTrail shows the assumed role's session.
	SessionName string

	// Guard is called before every mutating call, and an error stops the call. A nil Guard rejects every mutating call, so that
	// a planner cannot change anything by mistake. Dry runs change nothing and skip the guard.
	Guard Guard
	// LeaseDeadline, if set, returns when this process's lock on the cluster (its lease) expires unless it is renewed. After that
	// time no mutating request or retry is sent, and one in flight is canceled.
	LeaseDeadline func() time.Time

	// Calls, if set, counts the requests.
	Calls *Calls
	// OnResponse, if set, is called after every request, possibly from many goroutines at once.
	OnResponse func(RequestOutcome)

	// MaxAttempts and MaxBackoff bound the retries of one call. Zero means 6 attempts and 20 s, which rides out the usual
	// throttling of a minute.
	MaxAttempts int
	MaxBackoff  time.Duration

	// Pool is shared with other clients. If it is nil, the clients get their own pool, without a rate limit.
	Pool *Pool
	// HTTP replaces the SDK's HTTP client; for tests. It must be the same for all clients of a pool.
	HTTP *http.Client
	// External marks clients that act as someone other than Quorate, such as a console user in a test. Their calls that remove
	// capacity need no [awscall.Permit] (an authorization for one such call), unless the context has one or comes from [awscall.WithoutPermit].
	// internal/archtest forbids this option in product code.
	External bool

	// clients are the clients created from these options. The permit check uses them to describe Auto Scaling groups.
	clients *Clients
}

// A Guard returns an error if a mutating call must not be sent now, because this process no longer holds the cluster's lease.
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
	S3          *s3.Client
	SSM         *ssm.Client
	STS         *sts.Client
}

// Load creates the clients. It reads the SDK's usual environment variables and config files, and makes no call to AWS.
func Load(ctx context.Context, o Options) (Clients, error) {
	if o.Region == "" {
		return Clients{}, errors.New("no AWS region is set")
	}

	// The middleware needs the clients that it is a part of, so it gets a pointer that is filled in below.
	o.clients = new(Clients)
	if o.Pool == nil {
		o.Pool = NewPool(0)
	}

	cfg, err := o.Pool.loadConfig(ctx, o)
	if err != nil {
		return Clients{}, err
	}
	cfg.Retryer = o.newRetryer
	cfg.APIOptions = []func(*middleware.Stack) error{nameResourcesInErrors, o.guardAndCountCalls, enforceDeadline, rejectIncompleteResponses}

	s3Config := cfg
	if o.RoleARN != "" {
		cfg.Credentials = o.Pool.assumeRole(cfg, o)
	}
	if !o.S3WithoutRole {
		s3Config.Credentials = cfg.Credentials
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
		S3:          s3.NewFromConfig(s3Config, usePathStyle, o.Pool.negotiateEncryption),
		Quotas:      servicequotas.NewFromConfig(cfg),
		SSM:         ssm.NewFromConfig(cfg),
		STS:         sts.NewFromConfig(cfg),
	}
	return *o.clients, nil
}

// StateACL returns the canned ACL for every write to a state store, or "". As in kops, it comes from KOPS_STATE_S3_ACL.
func StateACL() s3types.ObjectCannedACL {
	return s3types.ObjectCannedACL(strings.TrimSpace(os.Getenv("KOPS_STATE_S3_ACL")))
}

// usePathStyle puts the bucket name in the URL's path if the user has set a custom endpoint. A bucket name with dots would
// otherwise give a host name that DNS does not resolve.
func usePathStyle(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil }
