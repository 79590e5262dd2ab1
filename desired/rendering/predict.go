package rendering

import (
	"context"
	"maps"
	"slices"
)

// latestFactsEntry names the cache entry with the facts of a cluster's latest full rendering, which is one that is not a sketch.
// The facts are the [Request] without its manifests and environment.
const latestFactsEntry = "facts"

// factsEntry names the cache entry with the facts that these manifests were last rendered with. A separate entry keeps a pull
// request from changing the prediction for the merged manifests.
func factsEntry(manifests []string) string { return "facts-" + hashOf(manifests) }

// saveFacts caches the request's facts for [job.predictRequest].
func (j *job) saveFacts() {
	facts := j.request
	facts.Manifests = nil
	facts.Environment = nil // may contain credentials
	for _, name := range []string{latestFactsEntry, factsEntry(j.request.Manifests)} {
		j.cache.Store(entryKey(j.documents.configBase, name), facts)
	}
}

// sketchFromPrediction renders the full request that is expected to follow a sketch, and returns the part of the result that a
// sketch has. It reports false if there is no prediction, or if the rendering fails: the prediction may be at fault, so only the
// job's own request can tell what is wrong.
func (j *job) sketchFromPrediction(ctx context.Context) (Result, bool) {
	full, known := j.predictRequest()
	if !known {
		return Result{}, false
	}

	predicted := *j
	predicted.request = full
	result, err := predicted.renderCached(ctx)
	if err != nil {
		return Result{}, false
	}
	if len(result.Problems) > 0 {
		return Result{}, false
	}
	return Result{KopsVersion: result.KopsVersion, DeprecatedBefore: result.DeprecatedBefore, Topology: result.Topology}, true
}

// predictRequest guesses the full request that will follow a sketch, from the facts of the last full request. Planning a
// cluster's changes needs both renderings, and a correct guess lets them share one run of kops. After a wrong guess, the run has
// still produced the sketch. known is false if the job is not a sketch, has no facts, or names a VPC or subnet that the facts
// lack.
func (j *job) predictRequest() (full Request, known bool) {
	sketch := j.request
	if !sketch.Sketch || sketch.Predict == nil {
		return Request{}, false
	}

	full, known = j.loadFacts()
	if !known || !full.Network.covers(sketch.Network) {
		return Request{}, false
	}

	full.Manifests = sketch.Manifests
	full.Environment = sketch.Environment
	full.Registries = sketch.Registries
	full.Account.Region = sketch.Account.Region
	full.Account.Zones = sketch.Account.Zones
	full.Images = mergeMaps(sketch.Images, full.Images)
	full.Profiles = mergeMaps(sketch.Profiles, full.Profiles)
	full.InstanceTypes = mergeMaps(sketch.InstanceTypes, full.InstanceTypes)
	return full, true
}

// covers reports whether n is the same VPC as other, and describes all of its subnets.
func (n Network) covers(other Network) bool {
	isNew := func(subnet Subnet) bool {
		return !slices.ContainsFunc(n.Subnets, func(known Subnet) bool { return known.ID == subnet.ID })
	}
	return n.ID == other.ID && !slices.ContainsFunc(other.Subnets, isNew)
}

// loadFacts returns the facts of the last full request from the cache. If there are none, it calls [Request.Predict], which
// costs requests to AWS.
func (j *job) loadFacts() (facts Request, known bool) {
	for _, name := range []string{factsEntry(j.request.Manifests), latestFactsEntry} {
		if j.cache.Load(entryKey(j.documents.configBase, name), &facts) {
			return facts, true
		}
	}

	facts, err := j.request.Predict()
	if err != nil {
		return Request{}, false // the full request reports the error
	}
	return facts, true
}

// mergeMaps returns a new map with the entries of a and b. For a key in both, b wins.
func mergeMaps[V any](a, b map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, a)
	maps.Copy(merged, b)
	return merged
}
