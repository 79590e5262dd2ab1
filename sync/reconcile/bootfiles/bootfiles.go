// Package bootfiles answers one question: what do the instances of this cluster boot from, and which files belong in
// its state store?
//
// [Furnisher.Complete] runs between observing and planning. It asks kops (desired/rendering) what it would make of the
// manifests, for AWS and the store as they are now. It puts the answer on both sides of the plan: the user data of
// launch templates, the files and secrets of the state store, and the policies of instances. What cannot be known yet
// is pending, with the reason: the address of a load balancer that is still to be made, for example. The package
// changes nothing.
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

// Renderer asks kops; [rendering.Renderer] does.
type Renderer interface {
	Render(ctx context.Context, kopsVersion string, r rendering.Request) (rendering.Result, error)
	Keys(ctx context.Context, kopsVersion string, r rendering.Request) (map[string]string, error)
}

// Furnisher completes clusters.
type Furnisher struct {
	Renderer Renderer
	// Schema returns what asks kops about the fields of manifests. Without one they are not checked.
	Schema  func(ctx context.Context) desired.SchemaFunc
	Stores  kopsstore.Opener
	Account func(ctx context.Context) (Account, error)
	// Observe reads AWS. Without it, a cluster that is not in the cache costs two runs of kops.
	Observe func(ctx context.Context, scope actual.Scope) (actual.State, error)
	// Environment are variables that kops takes into what it renders, as S3_ENDPOINT for stores that are not AWS's.
	Environment map[string]string
	// Registries tell the digests of images that are new to a cluster. Without them, these go by their tags.
	Registries rendering.Registries
}

// Account is an AWS account: its number, and its partition, as in aws or aws-cn.
type Account struct{ ID, Partition string }

// Complete returns the cluster with what kops makes of it, and the state with what the store has.
func (f Furnisher) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	if c.ConfigBase == "" {
		return c, state, fmt.Errorf("the state store of %s is not given: write spec.configBase, as in s3://bucket/%[1]s", c.Name)
	}
	f = f.of(c)
	request, err := f.request(ctx, c, state)
	if err != nil {
		return c, state, err
	}
	ignored, err := f.checkFields(ctx, c, kopsVersion(c, request.Request))
	if err != nil {
		return c, state, err
	}
	var result rendering.Result
	result, c.Warnings, err = f.render(ctx, kopsVersion(c, request.Request), request)
	c.Warnings = append(ignored, c.Warnings...)
	if err != nil {
		return c, state, fmt.Errorf("ask kops what it makes of %s: %w", c.Name, err)
	}
	if len(result.Problems) > 0 {
		return c, state, refusalOf(c, result)
	}
	if slices.Contains(result.Unseen, authority) && len(topology.ControlPlaneGroups(state.Topology)) > 0 {
		return c, state, fmt.Errorf("%s has instances, and %s does not contain their keys: correct spec.configBase, because new keys would split the cluster", c.Name, c.ConfigBase)
	}
	zone, _ := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	if c, err = furnished(c, result, zone); err != nil {
		return c, state, err
	}
	c.StoredManifests, c.RenderedManifests = manifestsAmong(request.Store, nil), manifestsAmong(result.Files, request.Store)
	if request.Store[addonsFile] != "" && result.Files[addonsFile] == "" {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the manifests have no addon objects, but kops keeps installing those that were applied before. "+
			"To remove them, run aws s3 rm %s/%s, let Quorate apply the next plan, and delete them with kubectl", c.ConfigBase, addonsFile))
	}
	c.SecretsDigest = request.secretsDigest(result.Secrets)
	if err := f.notAgain(ctx, c, state); err != nil {
		return c, state, err
	}
	// A keyset that is there and whose certificates are unknown counts as not made: making it publishes them.
	seen, err := replaced(c.Topology, append(request.unpublished, result.Unseen...))
	if err == nil {
		state, err = actual.Store(ctx, f.Stores, c.ConfigBase, seen, state)
	}
	if err != nil {
		return c, state, err
	}
	for folder, url := range c.Elsewhere() {
		state.Bindings[topology.Ref{Kind: topology.KindStateStore, Name: folder}] = url
	}
	if c.Topology, err = revised(c.Topology, state); err == nil && c.API != "" {
		c.Topology, err = deferBalancerName(c.Topology, state)
	}
	if err != nil {
		return c, state, err
	}
	c.Topology, state.Topology, err = bundled(c.Topology, state.Topology, karpenterFiles(result))
	return c, state, err
}

// of is the furnisher that finds a cluster's keys and secrets at their usual paths, wherever they are.
func (f Furnisher) of(c desired.Cluster) Furnisher {
	f.Stores = kopsstore.Mounts{Stores: f.Stores, Base: c.ConfigBase, Elsewhere: c.Elsewhere()}
	return f
}

// notAgain refuses to begin a cluster where one of its name has ended: etcd-manager knows from the store that there was
// one, and would wait for its volumes for ever.
func (f Furnisher) notAgain(ctx context.Context, c desired.Cluster, state actual.State) error {
	if c.Policy.Restoring || len(topology.ControlPlaneGroups(state.Topology)) > 0 || len(topology.EtcdVolumes(state.Topology)) > 0 {
		return nil
	}
	for _, file := range topology.Of[topology.StoreFile](c.Topology) {
		backups, is := strings.CutSuffix(file.Path, kopsstore.ClusterSpec)
		if !is {
			continue
		}
		where := backups
		anew := "write another backupStore" // kops leaves these alone
		if !strings.Contains(backups, "://") {
			where = c.ConfigBase
			anew = "delete that folder with the backups: kops delete cluster --name " + c.Name + " --yes"
			backups = strings.TrimRight(where, "/") + "/" + backups
		}
		created, err := actual.EtcdCreated(ctx, f.Stores, backups)
		if err != nil {
			return err
		}
		if created {
			return RefusalError{Problems: []desired.Problem{c.Problem("", "metadata.name", fmt.Sprintf(
				"nothing of this cluster is in %s, and %s has the backups of its etcd: it was deleted, or the credentials are for another account; "+
					"to rebuild it from a backup, set quorate.dev/restore; to create it empty, %s",
				c.Region, where, anew))}}
		}
	}
	return nil
}

// authority is what every instance of a cluster trusts. It is there before the first group is made.
const authority = "pki/private/kubernetes-ca/keyset.yaml"

// A RefusalError is what speaks against manifests, for their author to repair.
type RefusalError struct{ Problems []desired.Problem }

var unknownType = regexp.MustCompile(`instance type "[^"]*" is not known$`)

func refusalOf(c desired.Cluster, made rendering.Result) (r RefusalError) {
	for _, p := range made.Problems {
		if blamesMachineType(p, made.Problems) {
			continue
		}
		// A commit status has 140 characters, and kops names an unknown type three times.
		message := cmp.Or(unknownType.FindString(p.Message), "kops "+made.KopsVersion+" does not take it: "+p.Message)
		problem := c.Problem(p.Group, p.Path, message)
		if remedy := c.Remedy(p.Group, problem.Path); remedy != "" {
			problem.Message += "; " + remedy
		}
		r.Problems = append(r.Problems, problem)
	}
	return r
}

// blamesMachineType recognizes kops's complaint about a correct machineType when a type of the mixedInstancesPolicy is unknown.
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

// A request is what a rendering depends on.
type request struct {
	rendering.Request
	unpublished []string            // the keysets whose present certificates it lacks
	imageFiles  []topology.BootFile // see [actual.ImageFiles]
	objects     []kopsstore.Object  // of the cluster's folder, from behind its backups on
}

// secretsDigest stands for the stored versions of the secrets that kops uses, and of those that an operator writes.
func (r request) secretsDigest(used []string) string {
	sum := sha256.New()
	for _, o := range r.objects {
		if slices.Contains(used, o.Key) || o.Key == topology.EncryptionConfig || o.Key == topology.CiliumPassword {
			fmt.Fprintln(sum, o.Key, o.Digest)
		}
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

func (f Furnisher) request(ctx context.Context, c desired.Cluster, state actual.State) (r request, err error) {
	account, err := f.Account(ctx)
	if err != nil {
		return r, err
	}
	r.Request = rendering.Request{
		Manifests: c.Documents(), StateStore: c.StateStore(), Environment: f.Environment,
		Account:       rendering.Account{ID: account.ID, Partition: account.Partition, Region: c.Region, Zones: zonesOf(c.Topology)},
		LoadBalancer:  rendering.LoadBalancer(state.Facts.API),
		Images:        imagesOf(c, state),
		InstanceTypes: state.Facts.InstanceTypes,
		Network:       networkOf(c.Topology, state),
		HostedZone:    zoneFound(c, state),
		Profiles:      rolesOf(state.Topology),
		Store:         map[string]string{},
	}
	if url := c.DiscoveryStore(); url != "" {
		store, err := f.Stores.Open(ctx, url)
		if err != nil {
			return r, err
		}
		r.DiscoveryRegion = store.Region()
	}
	err = f.addStored(ctx, c, &r)
	return r, err
}

// kopsVersion is never older than the kops that last wrote the store, because kops does not downgrade. If Git did not ask
// for that version, the planner refuses the result.
func kopsVersion(c desired.Cluster, r rendering.Request) string {
	return rendering.Newer(strings.TrimSpace(r.Store[topology.KopsVersionFile]), c.Policy.KopsVersion)
}

// addStored adds what only the store knows; see [rendering.Request.Store].
func (f Furnisher) addStored(ctx context.Context, c desired.Cluster, r *request) error {
	store, err := f.Stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return err
	}
	objects, err := store.Objects(ctx, "", kopsstore.AfterBackups)
	if err != nil {
		return err
	}
	config := nodeupConfig(objects)
	r.objects = objects
	inputs := slices.DeleteFunc(slices.Clone(objects), func(o kopsstore.Object) bool {
		return !slices.Contains([]string{topology.KopsVersionFile, "config", addonsFile, config.Key}, o.Key) && !strings.HasPrefix(o.Key, "instancegroup/") && !strings.HasPrefix(o.Key, "pki/ssh/public/")
	})
	texts, err := awsapi.Each(ctx, inputs, func(ctx context.Context, o kopsstore.Object) ([]byte, error) { return store.Read(ctx, o.Key) })
	if err != nil {
		return err
	}
	for i, o := range inputs {
		r.Store[o.Key] = string(texts[i])
	}
	if r.imageFiles, err = actual.ImageFiles(ctx, store, objects); err != nil {
		return err
	}
	r.unpublished, err = f.addPublic(ctx, c, objects, config, r.Store)
	return err
}

// nodeupConfig is that of the first control-plane group that still exists. A deleted group's stays in the store, with old certificates.
func nodeupConfig(objects []kopsstore.Object) (config kopsstore.Object) {
	for _, o := range slices.Backward(objects) {
		group, is := strings.CutPrefix(path.Dir(o.Key), "igconfig/control-plane/")
		if is && (config.Key == "" || slices.ContainsFunc(objects, func(g kopsstore.Object) bool { return g.Key == "instancegroup/"+group })) {
			config = o
		}
	}
	return config
}

// digest of the secret by which API servers encrypt, where instances are told of it.
var digest = regexp.MustCompile(`(?m)^\s+EncryptionConfigSecretHash: (\S+)$`)

// addPublic adds the published parts of keysets and of the encryption secret, and names those that changed and must be
// published. They take precedence over the nodeup configuration, which lags during a roll and goes back when one halts.
func (f Furnisher) addPublic(ctx context.Context, c desired.Cluster, objects []kopsstore.Object, config kopsstore.Object, files map[string]string) (unpublished []string, err error) {
	beside, published, err := f.listPublished(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		name := topology.StoreSecret{Path: o.Key}.Public()
		current := kopskeys.PublicPath(c.Name, name, o.Digest)
		anyVersion := strings.TrimSuffix(kopskeys.PublicPath(c.Name, name, ""), ".yaml")
		if o.Key == topology.CiliumPassword {
			files[o.Key] = ""
		}
		if o.Key == topology.EncryptionConfig {
			files[o.Key] = ""
			if known := digest.FindStringSubmatch(files[config.Key]); known != nil {
				files[o.Key] = known[1]
			}
		}
		switch {
		case name == "":
		case slices.ContainsFunc(published, func(p kopsstore.Object) bool { return p.Key == current }):
			half, err := beside.Read(ctx, current)
			if err != nil {
				return nil, err
			}
			files[o.Key] = string(half)
		case o.Changed.After(config.Changed), slices.ContainsFunc(published, func(p kopsstore.Object) bool { return strings.HasPrefix(p.Key, anyVersion) }):
			unpublished = append(unpublished, o.Key)
		}
	}
	return unpublished, nil
}

// listPublished lists the public parts of the cluster's keysets, in the store that its folder is in.
func (f Furnisher) listPublished(ctx context.Context, c desired.Cluster) (beside kopsstore.Store, published []kopsstore.Object, err error) {
	if beside, err = f.Stores.Open(ctx, topology.Beside(c.ConfigBase)); err == nil {
		published, err = beside.Objects(ctx, path.Dir(kopskeys.PublicPath(c.Name, "", ""))+"/", "")
	}
	return beside, published, err
}

// Keys makes the keysets and secrets of a cluster, as resource.Keys wants it.
func (f Furnisher) Keys(c desired.Cluster) func(ctx context.Context, paths []string) (map[string]string, error) {
	return func(ctx context.Context, paths []string) (map[string]string, error) {
		request := c.Sketch(SomeAccount) // the keys do not depend on AWS
		request.Make = paths
		request.Environment = f.Environment
		return f.Renderer.Keys(ctx, kopsVersion(c, rendering.Request{Store: f.readKopsVersion(ctx, c)}), request)
	}
}

func zonesOf(t topology.Topology) []string {
	zones := map[string]bool{}
	for _, s := range topology.Of[topology.Subnet](t) {
		zones[s.Zone] = true
	}
	return slices.Sorted(maps.Keys(zones))
}

// imagesOf describes the images by the manifest's names. A pinned name stands for its AMI, whatever it resolves to today.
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
		} else if pinned.AMI != "" && images[pinned.Name].ID == "" { // it is deregistered, and the other groups must still be rendered
			images[pinned.Name] = rendering.Image{ID: pinned.AMI, Architecture: c.Architecture(pinned.InstanceGroup), RootDevice: rendering.UsualDevice}
		}
	}
	return images
}

// StoredImage reads spec.image of an instance group as the state store has it. found is false if the store has no such group.
func StoredImage(ctx context.Context, stores kopsstore.Opener, c desired.Cluster, instanceGroup string) (image string, found bool, err error) {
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

// rolesOf are the roles in given instance profiles.
func rolesOf(have topology.Topology) map[string]string {
	roles := map[string]string{}
	for _, p := range topology.Of[topology.InstanceProfile](have) {
		if p.Ownership == topology.Shared {
			roles[p.Name] = p.Role.Name
		}
	}
	return roles
}

// networkOf is the VPC that the manifest gives, with those of its subnets that it gives too.
func networkOf(want topology.Topology, state actual.State) rendering.Network {
	var network rendering.Network
	for _, v := range topology.Of[topology.VPC](want) {
		if v.Ownership != topology.Shared {
			return network
		}
		have, _ := topology.Find[topology.VPC](state.Topology, v.Ref())
		network.ID, network.CIDR = v.Name, have.CIDR.String()
	}
	for _, s := range topology.Of[topology.Subnet](state.Topology) {
		if s.Ownership == topology.Shared {
			network.Subnets = append(network.Subnets, rendering.Subnet{ID: s.Name, Zone: s.Zone, CIDR: s.CIDR.String()})
		}
	}
	return network
}

func zoneFound(c desired.Cluster, state actual.State) rendering.HostedZone {
	records := topology.Of[topology.DNSRecord](c.Topology)
	id, found := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	if len(records) == 0 || !found {
		return rendering.HostedZone{}
	}
	return rendering.HostedZone{ID: id, Name: c.Name, Private: records[0].Zone.Private}
}
