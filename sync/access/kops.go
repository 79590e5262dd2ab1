package access

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/desired/kopsfields"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// kopsVariables are the environment variables that kops copies into the boot configuration of instances.
var kopsVariables = []string{"KOPS_BASE_URL", "KOPS_FEATURE_FLAGS", "S3_ENDPOINT", "S3_REGION", "S3_ACCESS_KEY_ID", "S3_SECRET_ACCESS_KEY"}

// Renderer returns the renderer that runs kops, or the replacement that a test or the demo has configured.
func (p *Provider) Renderer() (bootfiles.Renderer, error) {
	if replaced := p.cfg.Environment.Renderer; replaced != nil {
		return replaced, nil
	}
	return p.installedKopsRenderer()
}

// installedKopsRenderer returns the shared renderer that runs the installed kops binaries. It caches their output in the user's cache
// directory.
func (p *Provider) installedKopsRenderer() (*rendering.Renderer, error) {
	p.kopsMu.Lock()
	defer p.kopsMu.Unlock()

	if p.renderer != nil {
		return p.renderer, nil
	}

	config, err := rendererConfig()
	if err != nil {
		return nil, err
	}

	endpoint := os.Getenv("AWS_ENDPOINT_URL")
	hosts := allowedHosts()
	config.Region = endpoint
	config.Checksum = rendering.NewChecksumFetcher(endpoint, hosts...)
	config.Channel = p.Channels()
	if endpoint == "" { // simulated instances pull no images
		p.registries = rendering.NewRegistries(netutil.Transport, hosts...)
	}

	p.renderer = rendering.New(config)
	return p.renderer, nil
}

// NewOfflineRenderer returns a renderer for commands that use no network. It can only run kops on the manifests alone, without
// data from AWS.
func NewOfflineRenderer() (*rendering.Renderer, error) {
	config, err := rendererConfig()
	if err != nil {
		return nil, err
	}
	return rendering.New(config), nil
}

func rendererConfig() (rendering.Config, error) {
	finder, err := NewKopsFinder()
	if err != nil {
		return rendering.Config{}, err
	}

	config := rendering.Config{Kops: finder}
	if cache, err := os.UserCacheDir(); err == nil { // without a home directory, the cache is in memory
		config.Cache = filepath.Join(cache, "quorate", "kops")
	}
	return config, nil
}

// A clusterKops is the [Kops] of one cluster, with what makes it faster.
type clusterKops struct {
	Kops
	// prefetch is nil if the [Environment] replaces Kops.
	prefetch func(context.Context, desired.Cluster)
}

// newKops returns what renders the cluster with kops, using the contents of its state store.
func (p *Provider) newKops(ctx context.Context, cluster desired.Cluster) (clusterKops, error) {
	if replaced := p.cfg.Environment.Kops; replaced != nil {
		return clusterKops{Kops: replaced}, nil
	}

	renderer, err := p.Renderer()
	if err != nil {
		return clusterKops{}, err
	}

	opened, err := p.clusterClients(ctx, cluster)
	if err != nil {
		return clusterKops{}, err
	}

	environment := map[string]string{}
	for _, name := range kopsVariables {
		if value, set := os.LookupEnv(name); set {
			environment[name] = value
		}
	}

	builder := bootfiles.TopologyBuilder{
		Renderer:    renderer,
		Schema:      p.KopsSchema,
		Stores:      opened.stores,
		Environment: environment,
		Registries:  p.registries,
		Account: func(ctx context.Context) (bootfiles.Account, error) {
			return p.lookupAccount(ctx, opened.reader.STS, cluster.Name)
		},
		Observe: func(ctx context.Context, scope discovery.Scope) (actual.State, error) {
			scope.Cache = p.cacheOf(cluster.Name)
			return discovery.Observe(ctx, opened.reader, scope)
		},
	}
	return clusterKops{Kops: builder, prefetch: builder.Prefetch}, nil
}

// lookupAccount returns the ID and partition of the AWS account that the cluster's credentials belong to. The result is cached.
func (a *Accounts) lookupAccount(ctx context.Context, api *sts.Client, cluster string) (bootfiles.Account, error) {
	return readThroughCache(ctx, a, "account/"+cluster, func() (bootfiles.Account, error) {
		out, err := api.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
		if err != nil {
			return bootfiles.Account{}, fmt.Errorf("find the AWS account of the credentials: %w", err)
		}

		caller, err := arn.Parse(aws.ToString(out.Arn))
		if err != nil {
			return bootfiles.Account{}, fmt.Errorf("parse the ARN of the credentials: %w", err)
		}
		return bootfiles.Account{ID: caller.AccountID, Partition: caller.Partition}, nil
	})
}

// CheckKops returns an error unless the kops that a cluster needs is available. For the zero cluster, that is the default kops. It
// remembers a success, because the check reads the state store.
func (p *Provider) CheckKops(ctx context.Context, cluster desired.Cluster) (err error) {
	key := cluster.Name + " " + cluster.Policy.KopsVersion
	env := p.cfg.Environment
	if _, wasFound := p.foundKops.Load(key); wasFound || env.Renderer != nil || env.Kops != nil {
		return nil
	}

	var stored string
	if cluster.Name != "" {
		if stored, err = readKopsVersion(ctx, p.Buckets(cluster), cluster); err != nil {
			return fmt.Errorf("read the version of kops from the state store: %w", err)
		}
	}

	version, err := cluster.ChooseKopsVersion(stored)
	if err != nil {
		return err
	}
	if _, err := FindKops(ctx, version); err != nil {
		return err
	}

	p.foundKops.Store(key, true)
	return nil
}

// The environment variables that say where kops may come from. They apply to the whole process; the --kops-* flags set them.
// Lists are separated by commas.
const (
	KopsDirVariable     = "QUORATE_KOPS_DIR"
	KopsSourcesVariable = "QUORATE_KOPS_SOURCES"
	KopsMirrorVariable  = "QUORATE_KOPS_MIRROR"
	KopsDigestsVariable = "QUORATE_KOPS_SHA256"
)

// DefaultKopsSources is the default of --kops-sources. It excludes downloads, because kops releases are not signed and kops
// generates code that runs as root on every node.
const DefaultKopsSources = "bundled,path"

// kopsFinders has one finder for each configuration, so that all callers share downloads and digests.
var kopsFinders sync.Map

// NewKopsFinder returns a finder for the kops sources that the environment variables allow. It fails if those settings are
// invalid.
func NewKopsFinder() (*kopsbin.Finder, error) {
	config, err := kopsConfig()
	if err != nil {
		return nil, err
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}

	finder, _ := kopsFinders.LoadOrStore(fmt.Sprintf("%q", config), kopsbin.NewFinder(config))
	return finder.(*kopsbin.Finder), nil
}

// FindKops returns the kops binary of the given version, from the sources that the environment variables allow.
func FindKops(ctx context.Context, version string) (kopsbin.Binary, error) {
	finder, err := NewKopsFinder()
	if err != nil {
		return kopsbin.Binary{}, err
	}
	return finder.Find(ctx, version)
}

// kopsConfig builds the configuration of the kops finder from the environment variables.
func kopsConfig() (kopsbin.Config, error) {
	config := kopsbin.Config{Digests: splitList(strings.ToLower(os.Getenv(KopsDigestsVariable)))}
	if cache, err := os.UserCacheDir(); err == nil { // without a home directory nothing is cached
		config.Cache = filepath.Join(cache, "quorate", "kops-binaries")
	}
	if dir := os.Getenv(KopsDirVariable); dir != "" {
		config.Dirs = []string{dir}
	}

	mirror := os.Getenv(KopsMirrorVariable)
	for _, source := range splitList(cmp.Or(os.Getenv(KopsSourcesVariable), DefaultKopsSources)) {
		switch source {
		case "bundled":
			dir, err := ProgramDir()
			if err != nil {
				return kopsbin.Config{}, err
			}
			config.Dirs = append(config.Dirs, dir)
		case "path":
			config.Dirs = append(config.Dirs, absolutePathDirs()...)
		case "download":
			config.Mirror = cmp.Or(mirror, kopsbin.Releases)
		case "none": // it only replaces the default
		default:
			return kopsbin.Config{}, fmt.Errorf("--kops-sources %q: use bundled, path, download or none", source)
		}
	}

	if mirror != "" && config.Mirror == "" {
		return kopsbin.Config{}, fmt.Errorf("--kops-mirror has no effect without downloads: set --kops-sources %s,download",
			DefaultKopsSources)
	}
	return config, nil
}

// ProgramDir returns the directory of the running binary, where a release keeps the programs that belong to it.
func ProgramDir() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find the directory of quorate: %w", err)
	}

	program, err = filepath.EvalSymlinks(program)
	if err != nil {
		return "", fmt.Errorf("find the directory of quorate: %w", err)
	}
	return filepath.Dir(program), nil
}

// absolutePathDirs returns the absolute directories of $PATH. A relative one could be a checkout of a pull request.
func absolutePathDirs() []string {
	dirs := filepath.SplitList(os.Getenv("PATH"))
	return slices.DeleteFunc(dirs, func(dir string) bool { return !filepath.IsAbs(dir) })
}

func splitList(list string) []string {
	return strings.Fields(strings.ReplaceAll(list, ",", " "))
}

// ExpandTemplates returns a function that expands templates with a kops binary from the allowed sources. The function works until
// ctx ends. Results are cached in the user's cache directory.
func ExpandTemplates(ctx context.Context) templates.ExpandFunc {
	return func(in templates.Input) ([]byte, []kopsspec.Problem, error) {
		return expander().Expand(ctx, in)
	}
}

var expander = sync.OnceValue(func() *templates.Expander {
	return &templates.Expander{Find: FindKops, Cache: newUserCache("templates")}
})

// KopsSchema returns a function that asks kops which manifest fields it knows. The function works until ctx ends. Results are
// cached in the user's cache directory.
func KopsSchema(ctx context.Context) desired.SchemaFunc {
	return func(version string, documents []kopsspec.Source) (kopsspec.Schema, error) {
		return schemaProber().Schema(ctx, version, documents)
	}
}

// KopsSchema returns a function that asks kops which manifest fields it knows. If a test or the demo replaces kops, it returns
// Environment.Schema, which may be nil.
func (p *Provider) KopsSchema(ctx context.Context) desired.SchemaFunc {
	if env := p.cfg.Environment; env.Renderer != nil || env.Kops != nil {
		return env.Schema
	}
	return KopsSchema(ctx)
}

var schemaProber = sync.OnceValue(func() *kopsfields.Prober {
	return &kopsfields.Prober{Find: FindKops, Cache: newUserCache("fields")}
})

// NewChannelFetcher returns a function that fetches kops channels from the hosts that the process's environment variables allow.
func NewChannelFetcher() channel.Fetch {
	return channel.NewFetcher(os.Getenv("AWS_ENDPOINT_URL"), allowedHosts()...)
}

// allowedHosts returns the additional hosts from which channels, checksums and image digests may be fetched.
func allowedHosts() []string {
	return strings.Fields(os.Getenv("QUORATE_CHECKSUM_HOSTS"))
}

// Channels returns the function that fetches kops channels, or the replacement that a test or the demo has configured.
func (p *Provider) Channels() channel.Fetch {
	if replaced := p.cfg.Environment.Channel; replaced != nil {
		return replaced
	}
	return NewChannelFetcher()
}
