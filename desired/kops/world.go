package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kopsbase "k8s.io/kops"
	"k8s.io/kops/pkg/apis/kops"
	"k8s.io/kops/pkg/client/simple"
	"k8s.io/kops/pkg/client/simple/vfsclientset"
	"k8s.io/kops/pkg/featureflag"
	"k8s.io/kops/pkg/kopscodecs"
	"k8s.io/kops/pkg/kubemanifest"
	"k8s.io/kops/pkg/model"
	"k8s.io/kops/pkg/model/iam"
	"k8s.io/kops/pkg/sshcredentials"
	"k8s.io/kops/upup/pkg/fi/cloudup"
	"k8s.io/kops/util/pkg/vfs"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// world is all that kops works with: the manifests, AWS and the state store as the request tells them.
type world struct {
	cluster *kops.Cluster
	// config is the cluster as the state store keeps it: without the hosted zone that kops looks up at every run.
	config  *kops.Cluster
	groups  []*kops.InstanceGroup
	objects kubemanifest.ObjectList // of other APIs, for the cluster itself
	keys    []*kops.SSHCredential

	cloud     cloud
	outside   *outside
	clientset simple.Clientset
	store     *memory
	stored    map[string]string
	keysets   map[string]bool
	// encryption is the digest of the secret by which API servers encrypt, as instances know it.
	encryption string
}

// newWorld makes it of a request. Manifests that kops does not even read are refused by a result with problems.
func newWorld(ctx context.Context, request rendering.Request) (*world, rendering.Result, error) {
	w, err := worldOf(ctx, request)
	if problems := problemsOf(err); problems != nil {
		return nil, rendering.Result{KopsVersion: kopsbase.Version, Problems: problems}, nil
	}
	return w, rendering.Result{}, err
}

func worldOf(ctx context.Context, request rendering.Request) (*world, error) {
	w := &world{stored: request.Store, keysets: map[string]bool{}, store: &memory{objects: map[string][]byte{}}}
	if err := w.decode(request.Manifests); err != nil {
		return nil, err
	}
	if w.cluster == nil {
		return nil, errors.New("no manifest is of a Cluster")
	}
	if w.cluster.Spec.ConfigStore.Base == "" {
		w.cluster.Spec.ConfigStore.Base = strings.TrimSuffix(request.StateStore, "/") + "/" + w.cluster.Name
	}
	w.cloud = newCloud(request, w.cluster.Name)
	w.store.region = cmp.Or(request.DiscoveryRegion, request.Account.Region)
	fs, err := w.store.open(ctx, request.Account.Region)
	if err != nil {
		return nil, err
	}
	useFlags(request.Environment)
	if slices.ContainsFunc(w.groups, func(g *kops.InstanceGroup) bool { return g.Spec.Role == kops.InstanceGroupRoleAPIServer }) {
		featureflag.ParseFlags("+APIServerNodes") // kops cannot have made such a cluster without it
	}
	if request.Sketch {
		featureflag.ParseFlags("+SkipEtcdVersionCheck") // it is no promise that this kops could run the cluster
	}
	w.outside = newOutside(request)
	w.outside.replace()
	forgetChecksums(w.cluster)
	if request.Sketch {
		fs.ResetMemfsContext(true) // kops's own examples have their store there
	} else if !strings.HasPrefix(w.cluster.Spec.ConfigStore.Base, "s3://") {
		return nil, fmt.Errorf("the state store is %s, and only s3:// can be read by the instances of a cluster on AWS", w.cluster.Spec.ConfigStore.Base)
	}
	for path, text := range request.Store {
		w.store.put(w.place(path), []byte(text))
	}
	base, err := fs.BuildVfsPath(request.StateStore)
	if err != nil {
		return nil, err
	}
	w.clientset = vfsclientset.NewVFSClientset(fs, base)
	w.complete(fs)
	if err := w.storeObjects(); err != nil {
		return nil, err
	}
	if err := w.storeLogins(ctx); err != nil {
		return nil, err
	}
	if err := cmp.Or(w.storeEncryption(), w.storeIPsec()); err != nil {
		return nil, err
	}
	return w, w.restoreKeys(ctx)
}

// place is the bucket and key of a path below the cluster's folder.
func (w *world) place(path string) string {
	stores := w.cluster.Spec.ConfigStore
	elsewhere := map[string]string{"pki": strings.TrimRight(stores.Keypairs, "/"), "secrets": strings.TrimRight(stores.Secrets, "/")}
	return strings.TrimPrefix(topology.StoreURL(stores.Base, elsewhere, path), "s3://")
}

// complete adds to the cluster what kops would add, and decides what the state store keeps of that. A stored manifest
// that equals the one in Git stays as it is, even if kops never wrote its assignments into it.
func (w *world) complete(fs *vfs.VFSContext) {
	old, stored := w.storedObject("config").(*kops.Cluster)
	unchanged := stored && apiequality.Semantic.DeepEqual(old.Spec, w.cluster.Spec)
	if !unchanged {
		w.assign(fs)
	}
	w.rememberTimes()
	w.config = w.cluster.DeepCopy()
	if unchanged {
		w.assign(fs)
	}
	if w.cluster.Spec.DNSZone == "" && w.cluster.PublishesDNSRecords() {
		w.cluster.Spec.DNSZone = w.cloud.defaultZone(w.cluster)
	}
}

// assign fills in what kops's commands decide once, and write down with the manifest: ranges, and what no proxy is asked for.
// Where that cannot be, the run says why.
func (w *world) assign(fs *vfs.VFSContext) {
	if assigned := w.cluster.DeepCopy(); cloudup.PerformAssignments(assigned, fs, w.cloud) == nil {
		w.cluster = assigned
	}
}

// storeLogins puts users' public keys where kops expects them.
func (w *world) storeLogins(ctx context.Context) error {
	store, err := w.clientset.SSHCredentialStore(w.cluster)
	if err != nil {
		return err
	}
	for _, k := range w.keys {
		if err := store.AddSSHPublicKey(ctx, []byte(k.Spec.PublicKey)); err != nil {
			return fmt.Errorf("take in an SSHCredential: %w", err)
		}
	}
	return nil
}

// decode sorts the documents by what they are. Those of other APIs are for the cluster itself.
func (w *world) decode(manifests []string) error {
	for _, text := range manifests {
		if strings.TrimSpace(text) == "" {
			continue
		}
		object, _, err := kopscodecs.Decode([]byte(text), nil)
		if err != nil {
			return err
		}
		switch o := object.(type) {
		case *kops.Cluster:
			withoutOurs(o)
			w.cluster = o
		case *kops.InstanceGroup:
			withoutOurs(o)
			w.groups = append(w.groups, o)
		case *kops.SSHCredential:
			w.keys = append(w.keys, o)
		case *unstructured.Unstructured:
			w.objects = append(w.objects, kubemanifest.NewObject(o.Object))
		}
	}
	return nil
}

// objectsFile has the objects of other APIs. Where the manifests have none kops takes those that are there, as it does
// when a user replaces manifests without them.
const objectsFile = "clusteraddons/default"

// storeObjects puts those of the manifests where all parts of kops expect them.
func (w *world) storeObjects() error {
	if len(w.objects) == 0 {
		return nil
	}
	return w.clientset.AddonsFor(w.cluster).Replace(w.objects)
}

// templateOf is the name of a group's launch template, and of its Auto Scaling group.
func (w *world) templateOf(ig *kops.InstanceGroup) string {
	names := model.KopsModelContext{IAMModelContext: iam.IAMModelContext{Cluster: w.cluster}}
	return names.AutoscalingGroupName(ig)
}

// copies are for kops, which changes what it is given.
func (w *world) copies() []*kops.InstanceGroup {
	var groups []*kops.InstanceGroup
	for _, g := range w.groups {
		groups = append(groups, g.DeepCopy())
	}
	return groups
}

// ours begins the annotations by which authors configure Quorate. They are none of kops's business.
const ours = "quorate.dev/"

func withoutOurs(o metav1.Object) {
	annotations := o.GetAnnotations()
	maps.DeleteFunc(annotations, func(name, _ string) bool { return strings.HasPrefix(name, ours) })
	if len(annotations) == 0 {
		o.SetAnnotations(nil)
	}
}

// succeed makes a document the next version of the stored one. It takes over those of our annotations that the store has,
// where a user gave kops the whole document: they are no difference.
func succeed(o *metav1.ObjectMeta, stored metav1.ObjectMeta, sameSpec bool) {
	o.CreationTimestamp, o.Generation = stored.CreationTimestamp, stored.Generation
	if !sameSpec {
		o.Generation++
	}
	for name, value := range stored.Annotations {
		if strings.HasPrefix(name, ours) {
			metav1.SetMetaDataAnnotation(o, name, value)
		}
	}
}

// rememberTimes takes over what only the store knows of a document: when it was first written, and how often
// since. kops writes both into what it renders. Whether a group names its cluster depends on the command that made
// it, and kops adds that when it reads.
func (w *world) rememberTimes() {
	if old, ok := w.storedObject("config").(*kops.Cluster); ok {
		succeed(&w.cluster.ObjectMeta, old.ObjectMeta, apiequality.Semantic.DeepEqual(old.Spec, w.cluster.Spec))
	}
	for _, g := range w.groups {
		if old, ok := w.storedObject("instancegroup/" + g.Name).(*kops.InstanceGroup); ok {
			succeed(&g.ObjectMeta, old.ObjectMeta, apiequality.Semantic.DeepEqual(old.Spec, g.Spec))
			if old.Labels[kops.LabelClusterName] == "" {
				delete(g.Labels, kops.LabelClusterName)
			}
		}
	}
}

func (w *world) storedObject(path string) runtime.Object {
	object, _, err := kopscodecs.Decode([]byte(w.stored[path]), nil)
	if err != nil {
		return nil
	}
	return object
}

// keepManifests adds the documents as kops's commands read them back from the store.
func (c *collection) keepManifests() error {
	if err := c.keep("config", c.config); err != nil {
		return err
	}
	for _, g := range c.groups {
		if err := c.keep("instancegroup/"+g.Name, g); err != nil {
			return err
		}
	}
	if err := c.keepLogins(); err != nil {
		return err
	}
	if len(c.objects) == 0 {
		return nil
	}
	text, err := c.objects.ToYAML()
	c.result.Files[objectsFile] = string(text)
	return err
}

// keepLogins adds users' public keys. One that is there stays as it was written: with the end of its line, or without.
func (c *collection) keepLogins() error {
	for _, k := range c.keys {
		text := strings.TrimSpace(k.Spec.PublicKey)
		id, err := sshcredentials.Fingerprint(text)
		if err != nil {
			return fmt.Errorf("read an SSHCredential: %w", err)
		}
		path := "pki/ssh/public/admin/" + strings.ReplaceAll(id, ":", "")
		if stored := c.stored[path]; strings.TrimSpace(stored) == text {
			text = stored
		}
		c.result.Files[path] = text
	}
	return nil
}

func (c *collection) keep(path string, object runtime.Object) error {
	text, err := kopscodecs.ToVersionedYaml(object)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	c.result.Files[path] = string(text)
	return nil
}
