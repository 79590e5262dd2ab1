package bootfiles

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
)

// PlaceholderAccount is the placeholder for an account ID that is not known yet. It is the ID that AWS uses in its examples.
const PlaceholderAccount = "123456789012"

// Sketch returns the cluster with the topology that kops renders from the manifests alone. It uses the kops version that wrote
// the state store, because another version may reject the manifests.
func (f TopologyBuilder) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	request := c.SketchRequest(PlaceholderAccount)
	request.Environment = f.Environment
	request.Registries = f.Registries
	request.Predict = func() (rendering.Request, error) { return f.observeFacts(ctx, c, request) }

	sketched, err := f.sketchWithStoredKops(ctx, c, request)
	if isKopsUnavailable(err) {
		// The kops version that Git asks for is good enough to decide what to observe. The full run of kops fails later, when the
		// planner can name a remedy.
		if other, otherErr := renderSketch(ctx, f.Renderer, c, c.Policy.KopsVersion, request); otherErr == nil {
			return other, nil
		}
	}
	return sketched, err
}

func (f TopologyBuilder) sketchWithStoredKops(ctx context.Context, c desired.Cluster, request rendering.Request) (desired.Cluster, error) {
	// Nothing can be observed without credentials, and kops would only delay that answer.
	stored, err := f.loadKopsVersion(ctx, c)
	if err != nil && awscall.LacksCredentials(err) {
		return desired.Cluster{}, fmt.Errorf("read the state store: %w", err)
	}

	version, err := c.ChooseKopsVersion(stored)
	if err != nil {
		return desired.Cluster{}, err
	}
	return renderSketch(ctx, f.Renderer, c, version, request)
}

func isKopsUnavailable(err error) bool {
	return errors.Is(err, kopsbin.ErrNotFound) || errors.Is(err, kopsbin.ErrUnsupported)
}

// IsUnrenderable reports whether an error says that kops rejects the manifests, or that the version they need cannot be used.
func IsUnrenderable(err error) bool {
	_, isRefused := errors.AsType[RefusalError](err)
	return isRefused || isKopsUnavailable(err)
}

// readKopsVersion returns the state store's kops version file. It is empty for a new cluster, and if the store cannot be read.
// That error is dropped, because no file that instances boot from depends on this result: [TopologyBuilder.Complete] reads the
// version itself, and fails if it cannot.
func (f TopologyBuilder) readKopsVersion(ctx context.Context, c desired.Cluster) string {
	version, _ := f.loadKopsVersion(ctx, c)
	return version
}

// loadKopsVersion is [TopologyBuilder.readKopsVersion] with its error.
func (f TopologyBuilder) loadKopsVersion(ctx context.Context, c desired.Cluster) (string, error) {
	if f.Stores == nil {
		return "", nil
	}
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return "", err
	}

	text, err := store.Read(ctx, topology.KopsVersionFile)
	if err != nil {
		return "", err
	}
	return string(text), nil
}

// Sketch returns the cluster with the topology that kops renders from the manifests alone. Unlike [TopologyBuilder.Sketch], it
// needs neither AWS nor a state store.
func Sketch(ctx context.Context, r Renderer, c desired.Cluster, account string) (desired.Cluster, error) {
	return renderSketch(ctx, r, c, c.Policy.KopsVersion, c.SketchRequest(account))
}

// Preview returns the cluster as it would be once it is applied, with its boot files and [desired.Cluster.RenderedManifests]. It has
// placeholders for all that AWS decides, so it can only be compared with another preview. From the state store it takes the kops
// version, which manifests need not name.
func (f TopologyBuilder) Preview(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	version, err := c.ChooseKopsVersion(f.readKopsVersion(ctx, c))
	if err != nil {
		return desired.Cluster{}, err
	}

	request := c.PreviewRequest(PlaceholderAccount)
	request.Environment = f.Environment
	if c, err = renderSketch(ctx, f.Renderer, c, version, request); err != nil {
		return desired.Cluster{}, err
	}

	if c.Topology, err = withEtcdSetupHashes(c.Topology, actual.State{}); err != nil {
		return desired.Cluster{}, fmt.Errorf("add the etcd setup to the launch templates: %w", err)
	}
	return c, nil
}

func renderSketch(ctx context.Context, r Renderer, c desired.Cluster, version string, request rendering.Request) (desired.Cluster, error) {
	result, err := r.Render(ctx, version, request)
	if err != nil {
		return desired.Cluster{}, fmt.Errorf("render %s with kops: %w", c.Name, err)
	}
	if len(result.Problems) > 0 {
		return desired.Cluster{}, sketchRefusal(c, result)
	}

	sketched, err := withRendering(c, result, "")
	if err != nil { // the sketch depends only on the manifests, so they are the cause
		return desired.Cluster{}, RefusalError{Problems: []desired.Problem{c.Problem("", "", err.Error())}}
	}
	if !request.WithFiles {
		return sketched, nil
	}

	sketched.RenderedManifests = manifestsAmong(result.Files, nil)
	if paths := karpenterFiles(result); len(paths) > 0 {
		sketched.Topology, err = replaceResources(sketched.Topology, paths, bundleFiles(sketched.Topology, paths))
	}
	return sketched, err
}

// sketchRefusal converts the problems that kops reported into an error with positions in the manifests. It hides the placeholder
// values that the sketch was rendered with.
func sketchRefusal(c desired.Cluster, result rendering.Result) RefusalError {
	refusal := newRefusal(c, result)
	for i, p := range refusal.Problems {
		refusal.Problems[i].Message = c.HidePlaceholders(p.Message)
	}
	return refusal
}

// NewValidator returns a function that has kops check a cluster's manifests while they are loaded, so that its errors are
// reported together with Quorate's own. kops checks clusters without other errors only if all is set; otherwise that happens
// during planning. failed is called if ctx is canceled.
func NewValidator(ctx context.Context, r Renderer, all bool, failed func(error)) desired.ValidateFunc {
	return func(c desired.Cluster, refused bool) (desired.Cluster, []desired.Problem) {
		if !refused && !all {
			return c, nil
		}

		sketched, err := Sketch(ctx, r, c, PlaceholderAccount)
		if err == nil {
			return sketched, nil
		}

		refusal, isRefusal := errors.AsType[RefusalError](err)
		switch {
		case refused: // a kops problem without a field path results from the error that was already found
			return c, slices.DeleteFunc(refusal.Problems, func(p desired.Problem) bool { return p.Path == "" })
		case isRefusal:
			return c, refusal.Problems
		case ctx.Err() != nil:
			failed(err)
			return c, nil
		case isKopsUnavailable(err):
			return c, []desired.Problem{c.KopsVersionProblem(errors.Unwrap(err).Error())}
		}

		// kops crashed on these manifests, which does not affect the other clusters.
		return c, []desired.Problem{c.Problem("", "", err.Error())}
	}
}

// observeFacts reads AWS and the state store to predict the input of kops's full run. That input is normally known only after a
// first run on the manifests alone, whose input is sketch. Predicting it costs about fifty AWS requests, and saves one run of
// kops.
func (f TopologyBuilder) observeFacts(ctx context.Context, c desired.Cluster, sketch rendering.Request) (rendering.Request, error) {
	if f.Observe == nil || c.ConfigBase == "" || c.Policy.Deletion {
		return rendering.Request{}, errors.New("this rendering is not followed by a full one")
	}

	state, err := f.Observe(ctx, scopeOfFacts(c, sketch))
	if err != nil {
		return rendering.Request{}, fmt.Errorf("observe %s: %w", c.Name, err)
	}

	c.Topology = state.Topology
	full, err := f.withMounts(c).buildRequest(ctx, c, state)
	if err != nil {
		return rendering.Request{}, err
	}

	if id, found := state.Bindings.ID(topology.HostedZoneRef(c.Name)); found {
		full.HostedZone = sketch.HostedZone
		full.HostedZone.ID = id
	}
	full.Digests = f.guessPins(full)
	return full.Request, nil
}

// scopeOfFacts returns what observeFacts reads from AWS: the cluster's own resources, and the shared ones that the manifests give
// by name or ID.
func scopeOfFacts(c desired.Cluster, sketch rendering.Request) discovery.Scope {
	scope := discovery.Scope{
		Cluster:       c.Name,
		Region:        c.Region,
		Zone:          c.HostedZone(),
		InstanceTypes: c.UnlistedTypes(),
	}
	scope.APIAddresses = scope.Zone.Name == ""

	if sketch.Network.ID != "" {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindVPC, Name: sketch.Network.ID})
	}
	for _, subnet := range sketch.Network.Subnets {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindSubnet, Name: subnet.ID})
	}
	for profile := range sketch.Profiles {
		scope.Shared = append(scope.Shared, topology.Ref{Kind: topology.KindInstanceProfile, Name: profile})
	}
	return scope
}
