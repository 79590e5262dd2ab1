package rendering

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/desired/kopsbin"
)

// Config configures a [Renderer].
type Config struct {
	Kops *kopsbin.Finder
	// Cache is a directory for kops's output, which processes may share. If it is empty, the output is cached in memory.
	Cache string
	// Checksum fetches the checksums that are not built into kops. If it is nil, only sketches can be rendered: requests for the
	// AWS resources alone, with placeholders for missing inputs ([Request.Sketch]).
	Checksum Fetch
	// Channel fetches the kops channel, for a group that names no image. If it is nil, such a group gets a placeholder image.
	Channel channel.Fetch
	// Region is the endpoint of Quorate's AWS simulator, or empty. Its checksums are cached separately from the real ones.
	Region string
}

// A Renderer runs kops to compute (render) a cluster's AWS resources and state store files from its manifests. It is safe for
// concurrent use.
type Renderer struct {
	config Config
	cache  *cache

	mu                 sync.Mutex
	recent             map[string]recentResult // by a hash of the kops binary, the request and the channel
	checksums          map[string]string       // by URL
	channels           map[string]fetchedChannel
	entriesByManifests map[string][]string // names of the cache entries last used, by a hash of configBase and manifests
}

// recentResult is a result in the memory cache, with the downloads and cache entries that it depends on.
type recentResult struct {
	result    Result
	downloads downloads
	entries   []string
	expires   time.Time // set if kops rejected the manifests, because the cause may be temporary
}

// maxRecentResults limits the results in memory, of a few hundred kilobytes each. They are cached because a cluster is rendered
// every few seconds during a rollout.
const maxRecentResults = 64

// maxEntryLists limits the size of Renderer.entriesByManifests. Each list has a few hundred bytes.
const maxEntryLists = 4096

// refusalLifetime is how long a result with Problems stays in the memory cache.
const refusalLifetime = 10 * time.Minute

// New returns a Renderer. It does no I/O.
func New(config Config) *Renderer {
	return &Renderer{
		config:             config,
		cache:              &cache{dir: config.Cache},
		recent:             map[string]recentResult{},
		checksums:          map[string]string{},
		channels:           map[string]fetchedChannel{},
		entriesByManifests: map[string][]string{},
	}
}

// A job renders one request with one version of kops.
type job struct {
	*Renderer
	kops      kopsbin.Binary
	request   Request
	documents documents
	entries   []string // names of the cache entries that the job has used
}

func (r *Renderer) newJob(ctx context.Context, version string, request Request) (*job, error) {
	kops, err := r.config.Kops.Find(ctx, version)
	if err != nil {
		return nil, err
	}
	documents, err := parseDocuments(request)
	return &job{Renderer: r, kops: kops, request: request, documents: documents}, err
}

// Render returns the output of a version of kops for the request. An empty version means [kopsbin.DefaultVersion]. If kops
// rejects the manifests, the result has Problems and the error is nil. Results are shared, so callers must not modify them.
func (r *Renderer) Render(ctx context.Context, version string, request Request) (Result, error) {
	j, err := r.newJob(ctx, version, request)
	if err != nil {
		return Result{}, err
	}

	// If the predicted request fails, the prediction may be at fault, so the job's own request is still rendered.
	if full, known := j.predictRequest(); known {
		predicted := *j
		predicted.request = full
		if result, err := predicted.renderCached(ctx); err == nil && len(result.Problems) == 0 {
			return Result{KopsVersion: result.KopsVersion, Topology: result.Topology}, nil
		}
	}

	result, err := j.renderCached(ctx)
	if err == nil && !request.Sketch && len(result.Problems) == 0 {
		j.saveFacts()
	}
	return result, err
}

// renderCached returns the job's result from memory if it is still valid, and otherwise renders and stores it.
func (j *job) renderCached(ctx context.Context) (Result, error) {
	images, err := j.channelImages(ctx)
	if err != nil {
		return Result{}, err
	}

	key := hashOf(j.kops.Digest, j.request, images)
	j.mu.Lock()
	cached, found := j.recent[key]
	j.mu.Unlock()

	expired := !cached.expires.IsZero() && time.Now().After(cached.expires)
	if !found || expired || !j.areDownloadsCurrent(ctx, cached.downloads) {
		if cached, err = j.renderWithKops(ctx, images); err != nil {
			return Result{}, err
		}

		j.mu.Lock()
		if len(j.recent) >= maxRecentResults {
			clear(j.recent)
		}
		j.recent[key] = cached
		j.mu.Unlock()
	}

	j.entries = cached.entries
	cached.result.Pins = j.resolvePins(ctx, slices.Collect(maps.Keys(cached.downloads.Digests)))
	return cached.result, nil
}

// renderWithKops runs `kops create` and `kops update`, or loads their cached output, and converts that output to a result.
func (j *job) renderWithKops(ctx context.Context, channelImages string) (recentResult, error) {
	refuse := func(problems []Problem) recentResult {
		return recentResult{
			result:  Result{KopsVersion: j.kops.Version, Problems: problems},
			expires: time.Now().Add(refusalLifetime),
		}
	}

	created, err := j.createManifests(ctx, j.documents)
	if err != nil || len(created.Problems) > 0 {
		return refuse(j.addGroupProblems(ctx, created.Problems, channelImages)), err
	}

	input, problems, err := j.newUpdateInput(created, channelImages)
	if err != nil || len(problems) > 0 {
		return refuse(problems), err
	}

	output, err := j.updateCluster(ctx, input)
	if !slices.ContainsFunc(output.Problems, func(p Problem) bool { return p.Group != "" }) {
		output.Problems = j.addGroupProblems(ctx, output.Problems, channelImages)
	}
	if err != nil || len(output.Problems) > 0 {
		return refuse(output.Problems), err
	}

	result, err := j.collectResult(ctx, created, output)
	return recentResult{result: result, downloads: output.Downloads, entries: j.entries}, err
}

// latestFactsEntry names the cache entry with the facts of a cluster's latest full rendering, which is one that is not a sketch.
// The facts are the [Request] without its manifests and environment.
const latestFactsEntry = "facts"

// factsEntry names the cache entry with the facts that these manifests were last rendered with. A separate entry keeps a pull
// request from changing the prediction for the merged manifests.
func factsEntry(manifests []string) string { return "facts-" + hashOf(manifests) }

// saveFacts caches the request's facts for [job.predictRequest], and remembers which cache entries the job used, so that
// [Renderer.Export] can hand them to other replicas.
func (j *job) saveFacts() {
	facts := j.request
	facts.Manifests = nil
	facts.Environment = nil // may contain credentials
	for _, name := range []string{latestFactsEntry, factsEntry(j.request.Manifests)} {
		j.cache.save(j.documents.configBase, name, facts)
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.entriesByManifests) >= maxEntryLists {
		clear(j.entriesByManifests)
	}
	j.entriesByManifests[hashOf(j.documents.configBase, j.request.Manifests)] = append(
		slices.Clone(j.entries), latestFactsEntry, factsEntry(j.request.Manifests))
}

// predictRequest guesses the full request that will follow a sketch, from the facts of the last full request. Planning a
// cluster's changes needs both renderings, and a correct guess lets them share one run of kops. After a wrong guess, the run has
// still produced the sketch. known is false if the job is not a sketch, has no facts, or names a VPC or subnet that the facts
// lack.
func (j *job) predictRequest() (full Request, known bool) {
	sketch := j.request
	if !sketch.Sketch || sketch.Predict == nil {
		return full, false
	}
	if full, known = j.loadFacts(); !known {
		return full, false
	}

	full.Manifests = sketch.Manifests
	full.Environment = sketch.Environment
	full.Registries = sketch.Registries
	full.Account.Region = sketch.Account.Region
	full.Account.Zones = sketch.Account.Zones
	full.Images = mergeMaps(sketch.Images, full.Images)
	full.Profiles = mergeMaps(sketch.Profiles, full.Profiles)
	full.InstanceTypes = mergeMaps(sketch.InstanceTypes, full.InstanceTypes)

	isNew := func(s Subnet) bool {
		return !slices.ContainsFunc(full.Network.Subnets, func(seen Subnet) bool { return seen.ID == s.ID })
	}
	return full, full.Network.ID == sketch.Network.ID && !slices.ContainsFunc(sketch.Network.Subnets, isNew)
}

// loadFacts returns the facts of the last full request from the cache. If there are none, it calls [Request.Predict], which
// costs requests to AWS.
func (j *job) loadFacts() (facts Request, known bool) {
	for _, name := range []string{factsEntry(j.request.Manifests), latestFactsEntry} {
		if j.cache.load(j.documents.configBase, name, &facts) {
			return facts, true
		}
	}

	facts, err := j.request.Predict()
	return facts, err == nil // the full request reports the error
}

// mergeMaps returns a new map with the entries of a and b. For a key in both, b wins.
func mergeMaps[V any](a, b map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, a)
	maps.Copy(merged, b)
	return merged
}

// newWorkspace prepares a sandbox whose only network is the proxy.
func (j *job) newWorkspace(p *proxy) (*kopsbin.Workspace, error) {
	workspace, err := j.kops.NewWorkspace()
	if err != nil {
		return nil, err
	}

	workspace.Network = p
	workspace.Env = []string{
		"KOPS_STATE_STORE=" + placeholderStateStore,
		"AWS_REGION=" + p.Account.Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + placeholder,
		"AWS_SECRET_ACCESS_KEY=" + placeholder,
		"KOPS_RUN_OBSOLETE_VERSION=1", // accept the Kubernetes version that the manifest names
	}
	for name, value := range p.Environment {
		workspace.Env = append(workspace.Env, fmt.Sprintf("%s=%s", name, value))
	}
	return workspace, nil
}

// kopsEnvironment returns the environment variables for kops. Credentials are replaced by placeholders, and are put back into
// kops's output afterwards.
func (j *job) kopsEnvironment() map[string]string {
	env := map[string]string{}
	var flags []string
	for name, value := range j.request.Environment {
		switch {
		case name == featureFlagsVariable:
			flags = append(flags, value)
		case j.request.Sketch: // a sketch uses only the feature flags
		case value != "" && envPlaceholders[name] != "":
			env[name] = envPlaceholders[name]
		case name == "KOPS_BASE_URL":
			env[name] = j.baseURL()
		default:
			env[name] = value
		}
	}

	if j.documents.hasRole("APIServer") {
		flags = append(flags, "+APIServerNodes") // kops cannot have created such a cluster without it
	}
	if j.request.Sketch {
		flags = append(flags, "+SkipEtcdVersionCheck") // a sketch does not promise that this kops could run the cluster
	}
	canResolveDigests := j.request.Registries != nil || slices.ContainsFunc(slices.Collect(maps.Values(j.request.Digests)), isSet)
	if j.request.Sketch || !canResolveDigests {
		flags = append(flags, "-ImageDigest") // every lookup would fail
	}

	if len(flags) > 0 {
		env[featureFlagsVariable] = strings.Join(flags, ",")
	}
	return env
}

const featureFlagsVariable = "KOPS_FEATURE_FLAGS"

func isSet(s string) bool { return s != "" }

// NewerVersion returns the newer of two kops versions. An invalid or empty version counts as the oldest.
func NewerVersion(a, b string) string {
	return slices.MaxFunc([]string{a, b}, func(a, b string) int { return semver.Compare("v"+a, "v"+b) })
}
