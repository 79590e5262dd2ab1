// Package bootfiles computes the files that a cluster's instances boot from, and the contents of its state store.
//
// [TopologyBuilder.Complete] runs between observing and planning. It has kops render the manifests (see desired/rendering) for the
// current state of AWS and the state store. It adds launch template user data, state store files and secrets, and instance
// policies to the desired state, and the store's current contents to the observed state. A value that is not known yet, such as
// the address of a load balancer that does not exist, is marked as pending with a reason. The package is read-only.
package bootfiles

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// Renderer runs kops. [rendering.Renderer] implements it.
type Renderer interface {
	Render(ctx context.Context, kopsVersion string, r rendering.Request) (rendering.Result, error)
	Keys(ctx context.Context, kopsVersion string, r rendering.Request) (map[string]string, error)
	Rotate(ctx context.Context, kopsVersion string, r rendering.Rotation) (map[string]string, error)
}

// TopologyBuilder turns a cluster's manifests into its desired topology, using kops.
type TopologyBuilder struct {
	Renderer Renderer
	// Schema returns the function that fetches the manifest schema from kops. If it is nil, manifest fields are not checked.
	Schema  func(ctx context.Context) desired.SchemaFunc
	Stores  kopsstore.Opener
	Account func(ctx context.Context) (Account, error)
	// Observe reads AWS. If it is nil, a cluster whose kops output is not cached takes two runs of kops instead of one.
	Observe func(ctx context.Context, scope discovery.Scope) (actual.State, error)
	// Environment has the variables that affect kops's output, such as S3_ENDPOINT for a store outside AWS.
	Environment map[string]string
	// Registries resolve the digests of container images that are new to a cluster. If it is nil, their tags are used.
	Registries rendering.Registries
}

// Account is an AWS account ID with its partition, such as aws or aws-cn.
type Account struct{ ID, Partition string }

// Complete renders the cluster with kops for the observed AWS state. It returns the cluster with its full desired topology, and
// the state with the state store's current files added. If kops rejects the manifests, the error is a [RefusalError].
func (f TopologyBuilder) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	if c.ConfigBase == "" {
		err := fmt.Errorf("%s has no state store: set spec.configBase, as in s3://bucket/%[1]s", c.Name)
		return desired.Cluster{}, actual.State{}, err
	}
	f = f.withMounts(c)

	req, err := f.buildRequest(ctx, c, state)
	if err != nil {
		return desired.Cluster{}, actual.State{}, err
	}
	result, warnings, err := f.render(ctx, c, req)
	if err != nil {
		return desired.Cluster{}, actual.State{}, err
	}
	c.Warnings = warnings

	if c, err = withFullRendering(c, state, req, result); err != nil {
		return desired.Cluster{}, actual.State{}, err
	}
	if err := f.refuseRecreation(ctx, c, state); err != nil {
		return desired.Cluster{}, actual.State{}, err
	}

	if state, err = f.observeStore(ctx, c, state, slices.Concat(req.unpublished, result.MissingSecrets)); err != nil {
		return desired.Cluster{}, actual.State{}, err
	}
	if state.Facts.CiliumAddonUnread {
		c.Warnings = append(c.Warnings, "this role may not read Cilium's addon, which can have IPsec keys, so the plan assumes that it changes; "+
			"the role that applies stores a copy without the keys at its next reconcile")
	}
	if c.UnpublishedAddons, err = f.listUnpublishedAddons(ctx, c); err != nil {
		return desired.Cluster{}, actual.State{}, fmt.Errorf("check the copy of Cilium's addon: %w", err)
	}

	if c.Topology, state.Topology, err = adjustToStore(c, state, karpenterFiles(result)); err != nil {
		return desired.Cluster{}, actual.State{}, err
	}
	return c, state, nil
}

// render chooses the version of kops, checks the manifests against its schema, and runs it.
func (f TopologyBuilder) render(ctx context.Context, c desired.Cluster, req request) (_ rendering.Result, warnings []string, _ error) {
	// If Git did not ask for this version, the planner refuses the result.
	version, err := c.ChooseKopsVersion(req.Store[topology.KopsVersionFile])
	if err != nil {
		return rendering.Result{}, nil, err
	}

	ignoredFields, err := f.checkFields(ctx, c, version)
	if err != nil {
		return rendering.Result{}, nil, err
	}

	result, err := f.renderWithPins(ctx, version, req)
	if err != nil {
		return rendering.Result{}, nil, fmt.Errorf("render %s with kops: %w", c.Name, err)
	}
	if len(result.Problems) > 0 {
		return rendering.Result{}, nil, newRefusal(c, result)
	}
	return result, slices.Concat(ignoredFields, warnOfUnpinnedImages(result)), nil
}

// withFullRendering returns the cluster with all that kops has rendered for the observed state.
func withFullRendering(c desired.Cluster, state actual.State, req request, result rendering.Result) (desired.Cluster, error) {
	if slices.Contains(result.MissingSecrets, caKeysetPath) && len(topology.ControlPlaneGroups(state.Topology)) > 0 {
		return desired.Cluster{}, fmt.Errorf(
			"%s has instances, and %s does not contain their keys: correct spec.configBase, because new keys would split the cluster",
			c.Name, c.ConfigBase)
	}

	zone, _ := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	c, err := withRendering(c, result, zone)
	if err != nil {
		return desired.Cluster{}, err
	}

	// The names must be final before adjustToStore compares the digests of templates with those in AWS.
	c.Topology = c.Topology.ResolveIDs(state.Topology, state.Bindings)

	c.StoredManifests = manifestsAmong(req.Store, nil)
	c.RenderedManifests = manifestsAmong(result.Files, req.Store)
	c.ReplacedAddons = findReplacedAddons(req.imageFiles, result.Files)
	c.Warnings = append(c.Warnings, warnOfKeptFiles(c, req.Store, result.Files)...)
	c.SecretsDigest = req.secretsDigest(result.Secrets)
	c.ChangedSecrets = req.listChangedSecrets(result.Secrets)
	c.Keysets = req.listKeysets(result)
	return c, nil
}

// warnOfKeptFiles names what kops keeps using from the state store, although the manifests no longer have it.
func warnOfKeptFiles(c desired.Cluster, stored, rendered map[string]string) (warnings []string) {
	if stored[addonsFile] != "" && rendered[addonsFile] == "" {
		warnings = append(warnings, fmt.Sprintf(
			"the manifests have no addon objects, but kops keeps installing those that were applied before. "+
				"To remove them, run aws s3 rm %s/%s, let Quorate apply the next plan, and delete them with kubectl",
			c.ConfigBase, addonsFile))
	}

	hasKey := slices.ContainsFunc(slices.Collect(maps.Keys(rendered)), func(path string) bool {
		return strings.HasPrefix(path, topology.SSHKeyFolder)
	})
	importsKey := slices.ContainsFunc(topology.Of[topology.KeyPair](c.Topology), func(k topology.KeyPair) bool {
		return k.Ownership == topology.Owned
	})
	if importsKey && !hasKey {
		warnings = append(warnings, `the manifests have no SSHCredential, but nodes keep getting the SSH key in the state store. `+
			`To take it off them, write sshKeyName: "" in the Cluster, or add an SSHCredential with another key`)
	}
	return warnings
}

// observeStore adds the state store's current files to the state, except for the secrets at the paths in missing.
//
// An existing keyset with unknown certificates counts as missing. The step that creates it then publishes the certificates: it stores
// a copy without the private keys, which plans can read.
func (f TopologyBuilder) observeStore(ctx context.Context, c desired.Cluster, state actual.State, missing []string) (actual.State, error) {
	toRead, err := replaceResources(c.Topology, missing)
	if err != nil {
		return actual.State{}, fmt.Errorf("leave out the missing secrets: %w", err)
	}

	state, err = discovery.ObserveStore(ctx, f.Stores, c.ConfigBase, toRead, state)
	if err != nil {
		return actual.State{}, err
	}

	for folder, url := range c.CustomStores() {
		state.Bindings[topology.Ref{Kind: topology.KindStateStore, Name: folder}] = url
	}
	return state, nil
}

// adjustToStore returns the desired and the observed topology, changed where they depend on the state store's current files.
func adjustToStore(c desired.Cluster, state actual.State, karpenterPaths []string) (want, have topology.Topology, err error) {
	if c.Topology, err = withEtcdSetupHashes(c.Topology, state); err != nil {
		return topology.Topology{}, topology.Topology{}, fmt.Errorf("add the etcd setup to the launch templates: %w", err)
	}

	if c.API != "" {
		if c.Topology, err = deferBalancerName(c.Topology, state); err != nil {
			return topology.Topology{}, topology.Topology{}, fmt.Errorf("defer the name of the API load balancer: %w", err)
		}
	}

	if c.Topology, err = holdNodePools(c, karpenterPaths); err != nil {
		return topology.Topology{}, topology.Topology{}, fmt.Errorf("hold the nodes of Karpenter's groups: %w", err)
	}
	if c.Topology, err = retainNodePools(c, state, karpenterPaths); err != nil {
		return topology.Topology{}, topology.Topology{}, fmt.Errorf("retain the node pools of deleted groups: %w", err)
	}
	return bundleKarpenterFiles(c.Topology, state.Topology, karpenterPaths)
}

// withMounts returns a copy that finds the cluster's keys and secrets at their default paths, even if the manifests store them
// elsewhere.
func (f TopologyBuilder) withMounts(c desired.Cluster) TopologyBuilder {
	f.Stores = kopsstore.Mounts{Stores: f.Stores, Base: c.ConfigBase, CustomStores: c.CustomStores()}
	return f
}

// caKeysetPath is the keyset of the CA that every instance of a cluster trusts. It exists before the first group is created.
const caKeysetPath = "pki/private/kubernetes-ca/keyset.yaml"

// Keys returns the function that generates the cluster's keysets and secrets at the given paths. The plan's steps call it for
// those that the state store lacks.
func (f TopologyBuilder) Keys(c desired.Cluster) func(ctx context.Context, paths []string) (map[string]string, error) {
	return func(ctx context.Context, paths []string) (map[string]string, error) {
		version, err := c.ChooseKopsVersion(f.readKopsVersion(ctx, c))
		if err != nil {
			return nil, err
		}

		request := c.SketchRequest(PlaceholderAccount) // the keys do not depend on AWS
		request.Generate = paths
		request.Environment = f.Environment
		return f.Renderer.Keys(ctx, version, request)
	}
}
