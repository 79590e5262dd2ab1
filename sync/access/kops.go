package access

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// kopsVariables are the environment variables that kops copies into what instances boot from.
var kopsVariables = []string{"KOPS_BASE_URL", "KOPS_FEATURE_FLAGS", "S3_ENDPOINT", "S3_REGION", "S3_ACCESS_KEY_ID", "S3_SECRET_ACCESS_KEY"}

// Renderer runs kops.
func (p *Provider) Renderer() (bootfiles.Renderer, error) {
	if replaced := p.cfg.Environment.Renderer; replaced != nil {
		return replaced, nil
	}
	return p.KopsProgram()
}

// KopsProgram is the quorate-kops beside this binary. It caches its output in the user's cache directory.
func (p *Provider) KopsProgram() (*rendering.Renderer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.renderer != nil {
		return p.renderer, nil
	}
	cache, err := os.UserCacheDir()
	if err == nil {
		cache = filepath.Join(cache, "quorate", "kops")
	} // without a home directory nothing is cached
	endpoint, hosts := os.Getenv("AWS_ENDPOINT_URL"), strings.Fields(os.Getenv("QUORATE_CHECKSUM_HOSTS"))
	found, err := NewRenderer(cache, rendering.Checksums(endpoint, hosts...))
	if err != nil {
		return nil, err
	}
	if found.Region = endpoint; endpoint == "" { // simulated instances pull no images
		p.registries = found.Registries(os.Environ(), hosts...)
	}
	p.renderer = found
	return found, nil
}

// NewRenderer runs the quorate-kops in the directory of this binary. An empty cache directory disables caching.
func NewRenderer(cache string, fetch rendering.Fetch) (*rendering.Renderer, error) {
	program, err := os.Executable()
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	if err != nil {
		return nil, err
	}
	return rendering.New(filepath.Dir(program), cache, fetch), nil
}

// kops renders a cluster with what its state store has.
func (p *Provider) kops(ctx context.Context, cluster desired.Cluster) (reconcile.Kops, error) {
	if replaced := p.cfg.Environment.Kops; replaced != nil {
		return replaced, nil
	}
	kops, err := p.Renderer()
	if err != nil {
		return nil, err
	}
	c, err := p.clients(ctx, cluster)
	if err != nil {
		return nil, err
	}
	environment := map[string]string{}
	for _, name := range kopsVariables {
		if value, set := os.LookupEnv(name); set {
			environment[name] = value
		}
	}
	return &bootfiles.Furnisher{Renderer: kops, Stores: c.stores, Environment: environment, Registries: p.registries, Account: func(ctx context.Context) (bootfiles.Account, error) {
		return p.account(ctx, c.reader.STS, cluster.Name)
	}}, nil
}

// account is the AWS account of the cluster's credentials.
func (p *Provider) account(ctx context.Context, api *sts.Client, cluster string) (bootfiles.Account, error) {
	return cached(p, "account/"+cluster, func() (bootfiles.Account, error) {
		out, err := api.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
		if err != nil {
			return bootfiles.Account{}, err
		}
		caller, err := arn.Parse(aws.ToString(out.Arn))
		return bootfiles.Account{ID: caller.AccountID, Partition: caller.Partition}, err
	})
}
