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

// Config is what a [Renderer] needs from outside.
type Config struct {
	Kops *kopsbin.Finder
	// Cache is a directory for kops's output, which processes may share. If it is empty, the output is cached in memory.
	Cache string
	// Checksum fetches the checksums that kops has not built in. Without it only sketches can be rendered.
	Checksum Fetch
	// Channel fetches the channel of a cluster that has a group without an image. Without it such a group gets a placeholder.
	Channel channel.Fetch
	// Region is the endpoint of a simulated region, or empty. Its checksums are cached apart from the real ones.
	Region string
}

// A Renderer runs kops. It is safe for concurrent use.
type Renderer struct {
	config Config
	cache  *cache

	mu        sync.Mutex
	recent    map[string]rendered // by the key of the request
	checksums map[string]string   // by URL
	channels  map[string]fetchedChannel
	used      map[string][]string // see [Renderer.usedEntries]
}

// rendered is a result with what it depends on besides the request.
type rendered struct {
	result    Result
	downloads downloads
	entries   []string
	expires   time.Time // of a refusal, which may have a cause other than the manifests
}

// maxRecent bounds the results in memory, of some hundred kilobytes each. A cluster in a rollout is rendered every few seconds.
const maxRecent = 64

// maxUsed bounds the lists of used cache entries, of some hundred bytes each.
const maxUsed = 4096

const refusalLifetime = 10 * time.Minute

// New does no I/O.
func New(config Config) *Renderer {
	return &Renderer{
		config: config, cache: &cache{dir: config.Cache},
		recent: map[string]rendered{}, checksums: map[string]string{}, channels: map[string]fetchedChannel{}, used: map[string][]string{},
	}
}

// A job is one request to one kops.
type job struct {
	*Renderer
	kops      kopsbin.Binary
	request   Request
	documents documents
	entries   []string // the names of the cache entries that it has used
}

func (r *Renderer) newJob(ctx context.Context, version string, request Request) (*job, error) {
	kops, err := r.config.Kops.Find(ctx, version)
	if err != nil {
		return nil, err
	}
	documents, err := parseDocuments(request)
	return &job{Renderer: r, kops: kops, request: request, documents: documents}, err
}

// Render returns what a version of kops makes of the request; an empty version means [kopsbin.DefaultVersion]. If kops
// rejects the manifests, the result has Problems and the error is nil. Results are shared: callers must not change them.
func (r *Renderer) Render(ctx context.Context, version string, request Request) (Result, error) {
	j, err := r.newJob(ctx, version, request)
	if err != nil {
		return Result{}, err
	}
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

func (j *job) renderCached(ctx context.Context) (Result, error) {
	images, err := j.channelImages(ctx)
	if err != nil {
		return Result{}, err
	}
	key := hashOf(j.kops.Digest, j.request, images)
	j.mu.Lock()
	known, found := j.recent[key]
	j.mu.Unlock()
	if !found || !known.expires.IsZero() && time.Now().After(known.expires) || !j.isCurrent(ctx, known.downloads) {
		if known, err = j.render(ctx, images); err != nil {
			return Result{}, err
		}
		j.mu.Lock()
		if len(j.recent) >= maxRecent {
			clear(j.recent)
		}
		j.recent[key] = known
		j.mu.Unlock()
	}
	j.entries, known.result.Pins = known.entries, j.resolvePins(ctx, slices.Collect(maps.Keys(known.downloads.Digests)))
	return known.result, nil
}

func (j *job) render(ctx context.Context, channelImages string) (rendered, error) {
	refuse := func(problems []Problem) rendered {
		return rendered{result: Result{KopsVersion: j.kops.Version, Problems: problems}, expires: time.Now().Add(refusalLifetime)}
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
	return rendered{result: result, downloads: output.Downloads, entries: j.entries}, err
}

// lastFacts is the cache entry with the facts of a cluster's latest full rendering.
const lastFacts = "facts"

// factsEntry is the cache entry with the facts that these manifests were last rendered with. It keeps a pull request from
// changing the prediction for the merged manifests.
func factsEntry(manifests []string) string { return "facts-" + hashOf(manifests) }

func (j *job) saveFacts() {
	facts := j.request
	facts.Manifests = nil
	facts.Environment = nil // which may have credentials
	for _, name := range []string{lastFacts, factsEntry(j.request.Manifests)} {
		j.cache.save(j.documents.configBase, name, facts)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.used) >= maxUsed {
		clear(j.used)
	}
	j.used[hashOf(j.documents.configBase, j.request.Manifests)] = append(slices.Clone(j.entries), lastFacts, factsEntry(j.request.Manifests))
}

// predictRequest guesses the full request that will follow a sketch, from the facts of the last one. A plan needs both, and
// if the guess is right they cost one run of kops. If it is wrong, the run has still produced the sketch.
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
	full.Images, full.Profiles = merge(sketch.Images, full.Images), merge(sketch.Profiles, full.Profiles)
	full.InstanceTypes = merge(sketch.InstanceTypes, full.InstanceTypes)
	isNew := func(s Subnet) bool {
		return !slices.ContainsFunc(full.Network.Subnets, func(seen Subnet) bool { return seen.ID == s.ID })
	}
	return full, full.Network.ID == sketch.Network.ID && !slices.ContainsFunc(sketch.Network.Subnets, isNew)
}

// loadFacts prefers the cache, because that costs no request to AWS.
func (j *job) loadFacts() (facts Request, known bool) {
	for _, name := range []string{factsEntry(j.request.Manifests), lastFacts} {
		if j.cache.load(j.documents.configBase, name, &facts) {
			return facts, true
		}
	}
	facts, err := j.request.Predict()
	return facts, err == nil // the full request reports the error
}

// merge prefers the entries of the second map.
func merge[V any](a, b map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, a)
	maps.Copy(merged, b)
	return merged
}

// newWorkspace prepares a sandbox whose only network is the proxy.
func (j *job) newWorkspace(p *proxy) (*kopsbin.Workspace, error) {
	w, err := j.kops.NewWorkspace()
	if err != nil {
		return nil, err
	}
	w.Network, w.Env = p, []string{
		"KOPS_STATE_STORE=" + registry, "AWS_REGION=" + p.Account.Region, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + placeholder, "AWS_SECRET_ACCESS_KEY=" + placeholder,
		"KOPS_RUN_OBSOLETE_VERSION=1", // the manifest says which Kubernetes it wants
	}
	for name, value := range p.Environment {
		w.Env = append(w.Env, fmt.Sprintf("%s=%s", name, value))
	}
	return w, nil
}

// environment is kops's, with placeholders for the credentials; see [job.substitutions].
func (j *job) environment() map[string]string {
	env := map[string]string{}
	var flags []string
	for name, value := range j.request.Environment {
		switch {
		case name == featureFlags:
			flags = append(flags, value)
		case j.request.Sketch:
		case value != "" && placeholders[name] != "":
			env[name] = placeholders[name]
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
	if j.request.Sketch || j.request.Registries == nil && !slices.ContainsFunc(slices.Collect(maps.Values(j.request.Digests)), isSet) {
		flags = append(flags, "-ImageDigest") // every lookup would fail
	}
	if len(flags) > 0 {
		env[featureFlags] = strings.Join(flags, ",")
	}
	return env
}

const featureFlags = "KOPS_FEATURE_FLAGS"

func isSet(s string) bool { return s != "" }

// Newer is the newer of two versions of kops. What is no version, such as an empty one, is the oldest.
func Newer(a, b string) string {
	return slices.MaxFunc([]string{a, b}, func(a, b string) int { return semver.Compare("v"+a, "v"+b) })
}
