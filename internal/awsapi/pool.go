package awsapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"k8s.io/utils/lru"

	"github.com/quorate/quorate/internal/netutil"
)

const (
	// maxSessions bounds the cached role sessions. Each applied commit has its own session.
	maxSessions = 256
	// One observation sends about 25 requests at once. By default the SDK keeps only 10 idle connections per host, and would
	// have to reconnect for the rest every time.
	maxIdlePerHost = 32
	maxIdle        = 64
	// idleTimeout is how long AWS may be silent during a request, which is then handled like a lost connection. It is the
	// default read timeout of the AWS CLI.
	idleTimeout = time.Minute
)

// A Pool holds what all clients of a process share: connections, credentials and rate limiters. It is safe for concurrent use.
type Pool struct {
	limiters limiterSet
	sessions *lru.Cache
	// aes256Buckets has the names of the buckets that accept only writes which ask for that encryption.
	aes256Buckets sync.Map

	mu      sync.Mutex
	configs map[string]aws.Config // by region
}

// NewPool returns a pool that limits requests to a share of AWS's rates, such as 0.5 for half. Zero means no limit.
func NewPool(rateShare float64) *Pool {
	return &Pool{
		limiters: limiterSet{share: rateShare},
		sessions: lru.New(maxSessions),
		configs:  map[string]aws.Config{},
	}
}

// loadConfig returns the SDK's configuration for a region. The environment and the config files are read once per region.
func (p *Pool) loadConfig(ctx context.Context, o Options) (aws.Config, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if cfg, found := p.configs[o.Region]; found {
		return cfg, nil
	}

	// The credential providers keep this client. The SDK refreshes credentials without a deadline, and all calls wait for that.
	var client aws.HTTPClient = awshttp.NewBuildableClient().WithTimeout(idleTimeout).WithTransportOptions(func(t *http.Transport) {
		t.MaxIdleConnsPerHost = maxIdlePerHost
		t.MaxIdleConns = maxIdle
		netutil.EnablePings(t)
	})
	if o.HTTP != nil {
		client = o.HTTP
	}

	// The metadata client needs the configuration that it is a part of, so it is filled in below.
	metadata := new(imds.Client)

	// The SDK's default logger writes debug lines to stderr, between the structured lines of the service's log.
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithRegion(o.Region),
		config.WithHTTPClient(client),
		config.WithEndpointCredentialOptions(func(e *endpointcreds.Options) { e.HTTPClient = client }),
		config.WithEC2RoleCredentialOptions(func(e *ec2rolecreds.Options) { e.Client = metadata }),
		config.WithLogger(logging.Nop{}),
	)
	if err != nil {
		return aws.Config{}, fmt.Errorf("load AWS configuration: %w", err)
	}

	*metadata = *imds.NewFromConfig(cfg, retryMetadataQuickly)
	cfg.Credentials = &credentialChain{providers: cfg.Credentials}
	if folder := os.Getenv(KeyFolderVariable); folder != "" {
		cfg.Credentials = aws.NewCredentialsCache(keyFolder(folder))
	}

	if buildable, ok := cfg.HTTPClient.(*awshttp.BuildableClient); ok {
		// Without Freeze, each SDK client would copy it and open its own connections. A total timeout would cut off a large backup.
		shared := buildable.WithTimeout(0).Freeze()
		cfg.HTTPClient = smithyhttp.ClientDoFunc(func(request *http.Request) (*http.Response, error) {
			return netutil.SendWithIdleTimeout(shared.Do, request, idleTimeout)
		})
	}

	p.configs[o.Region] = cfg
	return cfg, nil
}

// assumeRole returns the credentials of a role session. STS is called when they are first used.
func (p *Pool) assumeRole(cfg aws.Config, o Options) aws.CredentialsProvider {
	p.mu.Lock()
	defer p.mu.Unlock()

	key := [4]string{o.Region, o.RoleARN, o.ExternalID, o.SessionName}
	if cached, found := p.sessions.Get(key); found {
		return cached.(aws.CredentialsProvider)
	}

	provider := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), o.RoleARN, func(role *stscreds.AssumeRoleOptions) {
		role.RoleSessionName = o.SessionName
		role.ExternalID = StringOrNil(o.ExternalID)
	})
	credentials := aws.NewCredentialsCache(provider)
	p.sessions.Add(key, credentials)
	return credentials
}

// KeyFolderVariable names a folder with the files AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, such as a mounted Secret. The SDK reads its
// own variables and files only once, so a rotated key would need a restart.
const KeyFolderVariable = "QUORATE_AWS_KEY_DIR"

// keyLifetime is how long an access key is used before it is read again. A kubelet takes about as long to update a mounted Secret.
const keyLifetime = time.Minute

// keyFolder provides the access key in a folder.
type keyFolder string

func (folder keyFolder) Retrieve(context.Context) (aws.Credentials, error) {
	id, idErr := os.ReadFile(filepath.Join(string(folder), "AWS_ACCESS_KEY_ID"))
	secret, secretErr := os.ReadFile(filepath.Join(string(folder), "AWS_SECRET_ACCESS_KEY"))
	if err := cmp.Or(idErr, secretErr); err != nil {
		return aws.Credentials{}, fmt.Errorf("read the access key in $%s: %w", KeyFolderVariable, err)
	}

	return aws.Credentials{
		AccessKeyID:     strings.TrimSpace(string(id)),
		SecretAccessKey: strings.TrimSpace(string(secret)),
		Source:          KeyFolderVariable,
		CanExpire:       true,
		Expires:         time.Now().Add(keyLifetime),
	}, nil
}
