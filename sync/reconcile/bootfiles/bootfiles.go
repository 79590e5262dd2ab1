// Package bootfiles computes the files that a cluster's instances boot from, and the contents of its state store.
//
// [TopologyBuilder.Complete] runs between observing and planning. It has kops render the manifests (see desired/rendering) for the
// current state of AWS and the state store. It adds launch template user data, state store files and secrets, and instance
// policies to the desired state, and the store's current contents to the observed state. A value that is not known yet, such as
// the address of a load balancer that does not exist, is marked as pending with a reason. The package is read-only.
package bootfiles

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/topology"
)

// Renderer runs kops. [rendering.Renderer] implements it.
type Renderer interface {
	Render(ctx context.Context, kopsVersion string, r rendering.Request) (rendering.Result, error)
	Keys(ctx context.Context, kopsVersion string, r rendering.Request) (map[string]string, error)
}

// TopologyBuilder turns a cluster's manifests into its desired topology, using kops.
type TopologyBuilder struct {
	Renderer Renderer
	// Schema returns the function that fetches the manifest schema from kops. If it is nil, manifest fields are not checked.
	Schema  func(ctx context.Context) desired.SchemaFunc
	Stores  kopsstore.Opener
	Account func(ctx context.Context) (Account, error)
	// Observe reads AWS. If it is nil, a cluster whose kops output is not cached takes two runs of kops instead of one.
	Observe func(ctx context.Context, scope actual.Scope) (actual.State, error)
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
		return c, state, fmt.Errorf("the state store of %s is not given: write spec.configBase, as in s3://bucket/%[1]s", c.Name)
	}

	f = f.withMounts(c)
	request, err := f.buildRequest(ctx, c, state)
	if err != nil {
		return c, state, err
	}

	// If Git did not ask for this version, the planner refuses the result.
	version, err := c.ChooseKopsVersion(request.Store[topology.KopsVersionFile])
	if err != nil {
		return c, state, err
	}

	ignored, err := f.checkFields(ctx, c, version)
	if err != nil {
		return c, state, err
	}

	var result rendering.Result
	result, c.Warnings, err = f.renderWithPins(ctx, version, request)
	c.Warnings = append(ignored, c.Warnings...)
	if err != nil {
		return c, state, fmt.Errorf("ask kops what it makes of %s: %w", c.Name, err)
	}
	if len(result.Problems) > 0 {
		return c, state, newRefusal(c, result)
	}
	if slices.Contains(result.MissingSecrets, caKeysetPath) && len(topology.ControlPlaneGroups(state.Topology)) > 0 {
		return c, state, fmt.Errorf(
			"%s has instances, and %s does not contain their keys: correct spec.configBase, because new keys would split the cluster",
			c.Name, c.ConfigBase)
	}

	zone, _ := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	if c, err = withRendering(c, result, zone); err != nil {
		return c, state, err
	}

	// The names must be final before observeStore compares the digests of templates with those in AWS.
	c.Topology = c.Topology.ResolveIDs(state.Topology, state.Bindings)

	c.StoredManifests = manifestsAmong(request.Store, nil)
	c.RenderedManifests = manifestsAmong(result.Files, request.Store)
	c.Warnings = append(c.Warnings, warnOfKeptFiles(c, request.Store, result.Files)...)
	c.SecretsDigest = request.secretsDigest(result.Secrets)

	if err := f.refuseRecreation(ctx, c, state); err != nil {
		return c, state, err
	}
	return f.observeStore(ctx, c, state, request, result)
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

// observeStore adds the state store's current files to the state. It then adjusts the desired topology where that depends on them.
func (f TopologyBuilder) observeStore(
	ctx context.Context, c desired.Cluster, state actual.State, req request, result rendering.Result,
) (desired.Cluster, actual.State, error) {
	// Treat an existing keyset with unknown certificates as missing. The step that creates it then publishes the certificates: it
	// stores a copy without the private keys, which plans can read.
	seen, err := replaceResources(c.Topology, append(req.unpublished, result.MissingSecrets...))
	if err == nil {
		state, err = actual.ObserveStore(ctx, f.Stores, c.ConfigBase, seen, state)
	}
	if err != nil {
		return c, state, err
	}
	for folder, url := range c.CustomStores() {
		state.Bindings[topology.Ref{Kind: topology.KindStateStore, Name: folder}] = url
	}

	c.Topology, err = withEtcdSetupHashes(c.Topology, state)
	if err == nil && c.API != "" {
		c.Topology, err = deferBalancerName(c.Topology, state)
	}
	if err != nil {
		return c, state, err
	}

	paths := karpenterFiles(result)
	if c.Topology, err = retainNodePools(c, state, paths); err != nil {
		return c, state, fmt.Errorf("retain the node pools of deleted groups: %w", err)
	}
	c.Topology, state.Topology, err = bundleKarpenterFiles(c.Topology, state.Topology, paths)
	return c, state, err
}

// withMounts returns a copy that finds the cluster's keys and secrets at their default paths, even if the manifests store them
// elsewhere.
func (f TopologyBuilder) withMounts(c desired.Cluster) TopologyBuilder {
	f.Stores = kopsstore.Mounts{Stores: f.Stores, Base: c.ConfigBase, CustomStores: c.CustomStores()}
	return f
}

// refuseRecreation refuses to create a cluster whose backup store belongs to an earlier cluster. etcd-manager would learn from
// the store that the etcd cluster exists, and would wait for its volumes forever.
func (f TopologyBuilder) refuseRecreation(ctx context.Context, c desired.Cluster, state actual.State) error {
	if c.Policy.Restoring || len(topology.ControlPlaneGroups(state.Topology)) > 0 || len(topology.EtcdVolumes(state.Topology)) > 0 {
		return nil
	}

	for _, file := range topology.Of[topology.StoreFile](c.Topology) {
		backups, ok := strings.CutSuffix(file.Path, kopsstore.EtcdClusterSpecSuffix)
		if !ok {
			continue
		}

		where := backups
		remedy := "write another backupStore" // kops delete cluster does not remove an external backup store
		if !strings.Contains(backups, "://") {
			where = c.ConfigBase
			remedy = "delete that folder with the backups: kops delete cluster --name " + c.Name + " --yes"
			backups = strings.TrimRight(where, "/") + "/" + backups
		}

		created, err := actual.IsEtcdCreated(ctx, f.Stores, backups)
		if err != nil {
			return err
		}
		if created {
			return RefusalError{Problems: []desired.Problem{c.Problem("", "metadata.name", fmt.Sprintf(
				"nothing of this cluster is in %s, and %s has the backups of its etcd: it was deleted, or the credentials are for another account; "+
					"to rebuild it from a backup, set quorate.dev/restore; to create it empty, %s",
				c.Region, where, remedy))}}
		}
	}
	return nil
}

// caKeysetPath is the keyset of the CA that every instance of a cluster trusts. It exists before the first group is created.
const caKeysetPath = "pki/private/kubernetes-ca/keyset.yaml"

// A RefusalError lists the problems that the author must fix in the manifests.
type RefusalError struct{ Problems []desired.Problem }

var unknownType = regexp.MustCompile(`instance type "[^"]*" is not known$`)

// newRefusal converts the problems that kops reported into a [RefusalError] with positions in the manifests.
func newRefusal(c desired.Cluster, result rendering.Result) (r RefusalError) {
	for _, p := range result.Problems {
		if blamesMachineType(p, result.Problems) {
			continue
		}

		// Shorten the message: a commit status has 140 characters, and kops names an unknown instance type three times.
		message := cmp.Or(unknownType.FindString(p.Message), "kops "+result.KopsVersion+" does not take it: "+p.Message)
		problem := c.Problem(p.Group, p.Path, message)
		if remedy := c.Remedy(p.Group, problem.Path); remedy != "" {
			problem.Message += "; " + remedy
		}
		r.Problems = append(r.Problems, problem)
	}
	return r
}

// blamesMachineType reports whether p is kops's misleading error about a valid machineType, which it adds when an instance type
// in the mixedInstancesPolicy is unknown.
func blamesMachineType(p rendering.Problem, all []rendering.Problem) bool {
	return strings.Contains(p.Message, "type specified is invalid") && slices.ContainsFunc(all, func(other rendering.Problem) bool {
		return other != p && other.Group == p.Group && strings.Contains(other.Message, "is not known")
	})
}

func (r RefusalError) Error() string {
	var all []string
	for _, p := range r.Problems {
		all = append(all, p.String())
	}
	return strings.Join(all, "; ")
}

// A request is the input of one run of kops, with related data from the state store.
type request struct {
	rendering.Request
	unpublished []string            // the keysets whose current certificates are not published
	imageFiles  []topology.BootFile // the stored files that name container images
	objects     []kopsstore.Object  // the objects in the cluster's folder that sort after backups/
}

// secretsDigest hashes the stored versions of the secrets that kops uses, and of those that an operator writes.
func (r request) secretsDigest(used []string) string {
	sum := sha256.New()
	for _, o := range r.objects {
		if slices.Contains(used, o.Key) || o.Key == topology.EncryptionConfig || o.Key == topology.CiliumPassword {
			fmt.Fprintln(sum, o.Key, o.Digest)
		}
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// buildRequest collects everything that kops needs from the manifests, the observed state and the state store.
func (f TopologyBuilder) buildRequest(ctx context.Context, c desired.Cluster, state actual.State) (req request, err error) {
	account, err := f.Account(ctx)
	if err != nil {
		return req, err
	}

	req.Request = rendering.Request{
		Manifests:   c.Documents(),
		StateStore:  c.StateStore(),
		Environment: f.Environment,
		Account: rendering.Account{
			ID:        account.ID,
			Partition: account.Partition,
			Region:    c.Region,
			Zones:     zonesOf(c.Topology),
		},
		LoadBalancer:  rendering.LoadBalancer(state.Facts.API),
		Images:        imagesOf(c, state),
		InstanceTypes: state.Facts.InstanceTypes,
		Network:       networkOf(c.Topology, state),
		HostedZone:    hostedZoneOf(c, state),
		Profiles:      rolesOf(state.Topology),
		Store:         map[string]string{},
	}

	if url := c.DiscoveryStore(); url != "" {
		store, err := f.Stores.Open(ctx, url)
		if err != nil {
			return req, err
		}
		req.DiscoveryRegion = store.Region()
	}

	err = f.addStored(ctx, c, &req)
	return req, err
}

// addStored reads the state store's files that kops's output depends on into req: the kops version, the manifests, a nodeup
// configuration, the SSH keys, the files that name container images, and the public parts of the keysets.
func (f TopologyBuilder) addStored(ctx context.Context, c desired.Cluster, req *request) error {
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return err
	}
	objects, err := store.Objects(ctx, "", kopsstore.AfterBackups)
	if err != nil {
		return err
	}

	config := nodeupConfig(objects)
	req.objects = objects
	inputs := slices.DeleteFunc(slices.Clone(objects), func(o kopsstore.Object) bool {
		isInput := slices.Contains([]string{topology.KopsVersionFile, "config", addonsFile, config.Key}, o.Key)
		return !isInput && !strings.HasPrefix(o.Key, "instancegroup/") && !strings.HasPrefix(o.Key, "pki/ssh/public/")
	})
	texts, err := awsapi.MapConcurrently(ctx, inputs, func(ctx context.Context, o kopsstore.Object) ([]byte, error) {
		return store.Read(ctx, o.Key)
	})
	if err != nil {
		return err
	}
	for i, o := range inputs {
		req.Store[o.Key] = string(texts[i])
	}

	if req.imageFiles, err = actual.ReadImageFiles(ctx, store, objects); err != nil {
		return err
	}
	req.unpublished, err = f.addPublic(ctx, c, objects, config, req.Store)
	return err
}

// nodeupConfig returns the nodeup configuration of the first control-plane group that still exists. That of a deleted group stays
// in the store with old certificates, and is used only if there is no other.
func nodeupConfig(objects []kopsstore.Object) (config kopsstore.Object) {
	for _, o := range slices.Backward(objects) {
		group, ok := strings.CutPrefix(path.Dir(o.Key), "igconfig/control-plane/")
		if ok && (config.Key == "" ||
			slices.ContainsFunc(objects, func(g kopsstore.Object) bool { return g.Key == "instancegroup/"+group })) {
			config = o
		}
	}
	return config
}

// encryptionConfigHash matches the hash of the API servers' encryption config in a nodeup configuration.
var encryptionConfigHash = regexp.MustCompile(`(?m)^\s+EncryptionConfigSecretHash: (\S+)$`)

// addPublic adds the public parts of the keysets and of the encryption config to files. It reads them from the copies that
// Quorate publishes next to the cluster's folder, so that planning needs no private key. It returns the paths of those that have
// changed and must be published. Published parts take precedence over the nodeup configuration, which lags during a rollout and
// is reverted when a rollout fails.
func (f TopologyBuilder) addPublic(
	ctx context.Context, c desired.Cluster, objects []kopsstore.Object, config kopsstore.Object, files map[string]string,
) (unpublished []string, err error) {
	parent, published, err := f.listPublished(ctx, c)
	if err != nil {
		return nil, err
	}

	for _, object := range objects {
		name := topology.StoreSecret{Path: object.Key}.PublicPartName()
		current := kopskeys.PublicPath(c.Name, name, object.Digest)
		anyVersion := strings.TrimSuffix(kopskeys.PublicPath(c.Name, name, ""), ".yaml")

		if object.Key == topology.CiliumPassword {
			files[object.Key] = ""
		}
		if object.Key == topology.EncryptionConfig {
			files[object.Key] = ""
			if known := encryptionConfigHash.FindStringSubmatch(files[config.Key]); known != nil {
				files[object.Key] = known[1]
			}
		}

		switch {
		case name == "":
		case slices.ContainsFunc(published, func(p kopsstore.Object) bool { return p.Key == current }):
			public, err := parent.Read(ctx, current)
			if err != nil {
				return nil, err
			}
			files[object.Key] = string(public)
		case object.LastModified.After(config.LastModified),
			slices.ContainsFunc(published, func(p kopsstore.Object) bool { return strings.HasPrefix(p.Key, anyVersion) }):
			unpublished = append(unpublished, object.Key)
		}
	}
	return unpublished, nil
}

// listPublished lists the published public parts of the cluster's keysets. It also returns their store, which is the parent of
// the cluster's folder.
func (f TopologyBuilder) listPublished(
	ctx context.Context, c desired.Cluster,
) (parent kopsstore.Store, published []kopsstore.Object, err error) {
	if parent, err = f.Stores.Open(ctx, topology.ParentFolder(c.ConfigBase)); err == nil {
		published, err = parent.Objects(ctx, path.Dir(kopskeys.PublicPath(c.Name, "", ""))+"/", "")
	}
	return parent, published, err
}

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

func zonesOf(t topology.Topology) []string {
	zones := map[string]bool{}
	for _, s := range topology.Of[topology.Subnet](t) {
		zones[s.Zone] = true
	}
	return slices.Sorted(maps.Keys(zones))
}

// imagesOf describes the AMIs, by the image names in the manifests. If Quorate has fixed the AMI for a name, the name maps to
// that AMI, whatever the name currently resolves to.
func imagesOf(c desired.Cluster, state actual.State) map[string]rendering.Image {
	images := map[string]rendering.Image{}
	describe := func(name string) (rendering.Image, bool) {
		id, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindImage, Name: name})
		root, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindRootDevice, Name: name})
		return rendering.Image{ID: id, Architecture: state.Facts.Architectures[name], RootDevice: root}, id != ""
	}

	for _, name := range c.Images() {
		if image, exists := describe(name); exists {
			images[name] = image
		}
	}

	for _, pinned := range c.PinnedImages() {
		if image, exists := describe(pinned.Image); exists {
			images[pinned.Name] = image
		} else if pinned.AMI != "" && images[pinned.Name].ID == "" {
			// The AMI is deregistered. Use a placeholder, so that the other groups can still be rendered.
			images[pinned.Name] = rendering.Image{
				ID:           pinned.AMI,
				Architecture: c.Architecture(pinned.InstanceGroup),
				RootDevice:   rendering.DefaultRootDevice,
			}
		}
	}
	return images
}

// StoredImage reads an instance group's spec.image from the state store. found is false if the store has no such group.
func StoredImage(
	ctx context.Context, stores kopsstore.Opener, c desired.Cluster, instanceGroup string,
) (image string, found bool, err error) {
	store, err := stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return "", false, err
	}
	text, err := store.Read(ctx, "instancegroup/"+instanceGroup)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}

	var group struct {
		Spec struct {
			Image string `json:"image"`
		} `json:"spec"`
	}
	if err == nil {
		err = yaml.Unmarshal(text, &group)
	}
	return group.Spec.Image, err == nil, err
}

// rolesOf returns the IAM role of each shared instance profile, by profile name.
func rolesOf(have topology.Topology) map[string]string {
	roles := map[string]string{}
	for _, p := range topology.Of[topology.InstanceProfile](have) {
		if p.Ownership == topology.Shared {
			roles[p.Name] = p.Role.Name
		}
	}
	return roles
}

// networkOf returns the shared VPC and its shared subnets. It returns the zero value if the cluster owns its VPC.
func networkOf(want topology.Topology, state actual.State) rendering.Network {
	var network rendering.Network
	for _, v := range topology.Of[topology.VPC](want) {
		if v.Ownership != topology.Shared {
			return network
		}
		have, _ := topology.Find[topology.VPC](state.Topology, v.Ref())
		network.ID = v.Name
		network.CIDR = have.CIDR.String()
	}

	for _, s := range topology.Of[topology.Subnet](state.Topology) {
		if s.Ownership == topology.Shared {
			network.Subnets = append(network.Subnets, rendering.Subnet{ID: s.Name, Zone: s.Zone, CIDR: s.CIDR.String()})
		}
	}
	return network
}

// hostedZoneOf returns the cluster's hosted zone, or the zero value if the cluster has no DNS records or the zone was not found.
func hostedZoneOf(c desired.Cluster, state actual.State) rendering.HostedZone {
	records := topology.Of[topology.DNSRecord](c.Topology)
	id, found := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	if len(records) == 0 || !found {
		return rendering.HostedZone{}
	}
	return rendering.HostedZone{ID: id, Name: c.Name, Private: records[0].Zone.Private}
}
