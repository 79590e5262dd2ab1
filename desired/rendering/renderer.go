package rendering

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsbin"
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
	cache  *durable.Cache

	mu        sync.Mutex
	recent    map[string]recentResult // by a hash of the kops binary, the request and the channel
	checksums map[string]string       // by URL
	channels  map[string]fetchedChannel
}

// New returns a Renderer. It does no I/O.
func New(config Config) *Renderer {
	return &Renderer{
		config:    config,
		cache:     &durable.Cache{Dir: config.Cache, MaxBytes: maxCacheBytes},
		recent:    map[string]recentResult{},
		checksums: map[string]string{},
		channels:  map[string]fetchedChannel{},
	}
}

// A job renders one request with one version of kops.
type job struct {
	*Renderer
	kops      kopsbin.Binary
	request   Request
	documents documents
}

func (r *Renderer) newJob(ctx context.Context, version string, request Request) (*job, error) {
	kops, err := r.config.Kops.Find(ctx, version)
	if err != nil {
		return nil, err // it names the version, and how to install it
	}

	documents, err := parseDocuments(request)
	if err != nil {
		return nil, err
	}
	return &job{Renderer: r, kops: kops, request: request, documents: documents}, nil
}

// Render returns the output of a version of kops for the request. An empty version means [kopsbin.DefaultVersion]. If kops
// rejects the manifests, the result has Problems and the error is nil. Results are shared, so callers must not modify them.
func (r *Renderer) Render(ctx context.Context, version string, request Request) (Result, error) {
	j, err := r.newJob(ctx, version, request)
	if err != nil {
		return Result{}, err
	}

	if sketch, ok := j.sketchFromPrediction(ctx); ok {
		return sketch, nil
	}

	result, err := j.renderCached(ctx)
	if err != nil {
		return Result{}, err
	}

	if !request.Sketch && len(result.Problems) == 0 {
		j.saveFacts()
	}
	return result, nil
}

// renderCached returns the job's result from memory if it is still valid, and otherwise renders and stores it.
func (j *job) renderCached(ctx context.Context) (Result, error) {
	images, err := j.channelImages(ctx)
	if err != nil {
		return Result{}, err
	}

	key := hashOf(j.kops.Digest, j.request, images)
	recent, found := j.findRecent(key)
	if !found || !j.areDownloadsCurrent(ctx, recent.downloads) {
		recent, err = j.renderWithKops(ctx, images)
		if err != nil {
			return Result{}, err
		}
		j.saveRecent(key, recent)
	}

	result := recent.result
	result.Pins = j.resolvePins(ctx, slices.Collect(maps.Keys(recent.downloads.Digests)))
	return result, nil
}

// renderWithKops runs `kops create` and `kops update`, or loads their cached output, and converts that output to a result.
func (j *job) renderWithKops(ctx context.Context, channelImages string) (recentResult, error) {
	created, err := j.createManifests(ctx, j.documents)
	if err != nil {
		return recentResult{}, fmt.Errorf("normalize the manifests: %w", err)
	}
	if len(created.Problems) > 0 {
		problems := j.addGroupProblems(ctx, created.Problems, channelImages)
		return j.newRefusal(problems), nil
	}

	input, problems, err := j.newUpdateInput(created, channelImages)
	if err != nil {
		return recentResult{}, fmt.Errorf("prepare the state store for kops: %w", err)
	}
	if len(problems) > 0 {
		return j.newRefusal(problems), nil
	}

	output, err := j.updateCluster(ctx, input)
	if err != nil {
		return recentResult{}, err // a finished message that names kops's version, and often a remedy
	}
	if problems := output.Problems; len(problems) > 0 {
		// If any problem is a group's, kops has already validated each group.
		reachedGroups := slices.ContainsFunc(problems, func(p Problem) bool { return p.Group != "" })
		if !reachedGroups {
			problems = j.addGroupProblems(ctx, problems, channelImages)
		}
		return j.newRefusal(problems), nil
	}

	result, err := j.collectResult(ctx, created, output)
	if err != nil {
		return recentResult{}, err
	}
	return recentResult{result: result, downloads: output.Downloads}, nil
}

// newRefusal returns the result for manifests that kops has rejected.
func (j *job) newRefusal(problems []Problem) recentResult {
	return recentResult{
		result:  Result{KopsVersion: j.kops.Version, Problems: problems},
		expires: time.Now().Add(refusalLifetime),
	}
}

// NewerVersion returns the newer of two kops versions. An invalid or empty version counts as the oldest.
func NewerVersion(a, b string) string {
	if semver.Compare("v"+b, "v"+a) > 0 {
		return b
	}
	return a
}

// recentResult is a result in the memory cache, with the downloads that it depends on.
type recentResult struct {
	result    Result
	downloads downloads
	expires   time.Time // set if kops rejected the manifests, because the cause may be temporary
}

// maxRecentResults limits the results in memory, of a few hundred kilobytes each. They are cached because a cluster is rendered
// every few seconds during a rollout.
const maxRecentResults = 64

// refusalLifetime is how long a result with Problems stays in the memory cache.
const refusalLifetime = 10 * time.Minute

// findRecent returns a result from the memory cache, unless it has expired.
func (r *Renderer) findRecent(key string) (recentResult, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	recent, found := r.recent[key]
	expired := !recent.expires.IsZero() && time.Now().After(recent.expires)
	if !found || expired {
		return recentResult{}, false
	}
	return recent, true
}

// saveRecent adds a result to the memory cache. A full cache is emptied first, because the results are cheap to load again.
func (r *Renderer) saveRecent(key string, recent recentResult) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.recent) >= maxRecentResults {
		clear(r.recent)
	}
	r.recent[key] = recent
}
