package history

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	kopsyaml "sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// cachedKops renders the manifests of every history from one run of kops for each cluster, because a run takes longer than a
// history. That run has all groups. cachedKops leaves out those that the manifests lack, and fills in the fields that histories
// edit. Its boot files have only what Quorate and the simulated instances read.
type cachedKops struct {
	bases   map[string]rendering.Result // by cluster
	results sync.Map                    // by the text of the manifests
	// unlabeled has what each encoded user data would be without node labels.
	unlabeled sync.Map
	// keys has the [bootKeys] of each encoded user data that has any.
	keys sync.Map
}

func newCachedKops(t *testing.T) *cachedKops {
	t.Helper()
	s := newSpec()
	s.Denies = true
	for _, name := range []string{"nodes", "nodes-b", "nodes-c", "spot", "batch", "db", "web"} {
		s.Groups[name] = exampleGroup(name)
	}

	k := &cachedKops{bases: map[string]rendering.Result{}}
	for _, name := range []string{peerName, stagingName} {
		k.bases[name] = renderSketch(t, sketchtest.New(t), s.manifest(name))
	}

	for name := range companySizes {
		s.Groups[name] = exampleGroup(name)
	}
	k.bases[prodName] = renderSketch(t, sketchtest.New(t), s.manifest(prodName))
	return k
}

func renderSketch(t *testing.T, kops bootfiles.Renderer, manifest string) rendering.Result {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatalf("the manifest is invalid: %v", problems)
	}

	result, err := kops.Render(t.Context(), "", clusters[0].SketchRequest(bootfiles.PlaceholderAccount))
	if err != nil {
		t.Fatal(err)
	}
	if len(result.Problems) > 0 {
		t.Fatalf("kops rejects the manifest: %v", result.Problems)
	}
	return result
}

func (*cachedKops) Keys(context.Context, string, rendering.Request) (map[string]string, error) {
	return nil, errors.New("a history generates no keys")
}

func (k *cachedKops) Render(_ context.Context, _ string, request rendering.Request) (rendering.Result, error) {
	key := strings.Join(request.Manifests, "\n")
	cached, found := k.results.Load(key)
	if !found {
		rendered, err := k.render(request.Manifests)
		if err != nil {
			return rendering.Result{}, err
		}
		cached, _ = k.results.LoadOrStore(key, rendered)
	}

	result := cached.(rendering.Result)
	if request.Sketch {
		result.Groups = nil
		result.Files = nil
		return result, nil
	}
	return k.withKeys(result, request.Store)
}

// editedFields are the fields of a Cluster and of an InstanceGroup that histories edit, and that kops's output depends on.
type editedFields struct {
	KubernetesVersion  string
	SSHKeyName         string
	Karpenter          struct{ Enabled bool }
	AdditionalPolicies map[string]string
	EtcdClusters       []struct{ EtcdMembers []struct{ VolumeSize int } }

	MachineType          string
	Image                string
	RootVolumeSize       int
	MinSize, MaxSize     int
	CapacityRebalance    bool
	Subnets              []any
	MixedInstancesPolicy struct{ Instances []string }
	Kubelet              struct{ MaxPods int }
	NodeLabels           map[string]string

	CloudLabels map[string]string
}

// clusterDocument is the key of the Cluster among documents that are otherwise named after their groups.
const clusterDocument = "Cluster"

func (k *cachedKops) render(manifests []string) (rendering.Result, error) {
	var base rendering.Result
	documents := map[string]editedFields{}
	for _, text := range manifests {
		var document struct {
			Kind     string
			Metadata struct{ Name string }
			Spec     editedFields
		}
		if err := json.Unmarshal([]byte(text), &document); err != nil {
			return rendering.Result{}, fmt.Errorf("decode a manifest: %w", err)
		}

		name := document.Metadata.Name
		if document.Kind == clusterDocument {
			base = k.bases[name]
			name = clusterDocument
		}
		documents[name] = document.Spec
	}

	var resources []topology.Resource
	for _, resource := range base.Topology.All() {
		if edited, isWanted := editResource(resource, documents); isWanted {
			resources = append(resources, edited)
		}
	}
	wanted, err := topology.New(resources...)
	if err != nil {
		return rendering.Result{}, fmt.Errorf("edit kops's output: %w", err)
	}

	groups := map[string]rendering.Group{}
	for _, template := range topology.Of[topology.LaunchTemplate](wanted) {
		name := template.Tags[topology.TagGroup]
		config := k.renderNodeupConfig(documents[clusterDocument].KubernetesVersion, documents[name].Kubelet.MaxPods, template.Tags)
		files := map[string]string{nodeupConfigPath(name): config}
		if isControlPlane(name) {
			files["manifests/etcd/main-"+name+".yaml"] = "image: etcd-manager:" + topology.EtcdManagerReplacesMembers + "\n"
		}
		groups[name] = rendering.Group{Template: template.Name, UserData: userData(config), Files: files}
	}
	return rendering.Result{KopsVersion: base.KopsVersion, Topology: wanted, Groups: groups, Files: renderKarpenter(documents)}, nil
}

func editResource(resource topology.Resource, documents map[string]editedFields) (_ topology.Resource, isWanted bool) {
	cluster := documents[clusterDocument]

	switch r := editTags(resource, documents).(type) {
	case topology.KeyPair:
		r.Name = cluster.SSHKeyName
		return r, true

	case topology.IAMRole:
		r.InlinePolicies = slices.DeleteFunc(slices.Clone(r.InlinePolicies), func(policy topology.InlinePolicy) bool {
			return policy.Name == additionalPolicy(r.Name) && len(cluster.AdditionalPolicies) == 0
		})
		return r, true

	case topology.Volume:
		r.SizeGiB = cluster.EtcdClusters[0].EtcdMembers[0].VolumeSize
		return r, true

	case topology.LaunchTemplate:
		group, exists := documents[r.Tags[topology.TagGroup]]
		r.InstanceType = group.MachineType
		r.Image = group.Image
		r.KeyPair.Name = cluster.SSHKeyName
		r.BlockDevices = slices.Clone(r.BlockDevices)
		r.BlockDevices[0].SizeGiB = group.RootVolumeSize
		return r, exists

	case topology.AutoScalingGroup:
		group, exists := documents[r.Tags[topology.TagGroup]]
		r.Min = group.MinSize
		r.Max = group.MaxSize
		r.CapacityRebalance = group.CapacityRebalance
		r.Subnets = r.Subnets[:len(group.Subnets)]
		r.Zones = r.Zones[:len(group.Subnets)]
		r.Mixed.Overrides = nil
		for _, instanceType := range group.MixedInstancesPolicy.Instances {
			r.Mixed.Overrides = append(r.Mixed.Overrides, topology.InstanceOverride{InstanceType: instanceType})
		}
		return r, exists

	default:
		return r, true
	}
}

// editTags fills in the cloudLabels and the nodeLabels. The run of kops had all kinds, and so shows which resources get which.
func editTags(resource topology.Resource, documents map[string]editedFields) topology.Resource {
	before := topology.TagsOf(resource)
	if before[costCenterKey] == "" {
		return resource
	}

	wanted := labeling{CostCenter: documents[clusterDocument].CloudLabels[costCenterKey]}
	if before[teamKey] != "" {
		group := documents[before[topology.TagGroup]]
		wanted.Tags = readUserKeys(group.CloudLabels, "")
		wanted.Labels = readUserKeys(group.NodeLabels, "")
	}

	edited := reflect.New(reflect.TypeOf(resource)).Elem()
	edited.Set(reflect.ValueOf(resource))
	edited.FieldByName("Tags").Set(reflect.ValueOf(topology.Tags(wanted.applyTo(before))))
	return edited.Interface().(topology.Resource)
}

// nodeupFields are the fields of nodeupconfig.yaml that histories edit.
type nodeupFields struct {
	KubernetesVersion string
	KubeletConfig     struct {
		MaxPods    int               `json:"maxPods"`
		NodeLabels map[string]string `json:"nodeLabels,omitempty"`
	}
	// Networking is constant. Without a plugin that Quorate knows, a label would replace nodes.
	Networking struct {
		Cilium struct{} `json:"cilium"`
	}
}

// nodeupConfig returns a nodeupconfig.yaml as kops formats it.
func nodeupConfig(version string, maxPods int, labels map[string]string) string {
	config := nodeupFields{KubernetesVersion: strings.TrimPrefix(version, "v")}
	config.KubeletConfig.MaxPods = maxPods
	config.KubeletConfig.NodeLabels = labels

	text, err := kopsyaml.Marshal(config)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// unlabeledUserData caches the encoded user data of a [nodeSpec] without labels, because the rules ask for it in every tick.
var unlabeledUserData sync.Map

func encodeUnlabeled(version string, maxPods int) string {
	key := struct {
		version string
		maxPods int
	}{version, maxPods}

	encoded, found := unlabeledUserData.Load(key)
	if !found {
		encoded = encodedUserData(nodeupConfig(version, maxPods, nil))
		unlabeledUserData.Store(key, encoded)
	}
	return encoded.(string)
}

// renderNodeupConfig returns the nodeupconfig.yaml of a group whose template has the tags, and remembers it for [cachedKops.withoutLabels].
func (k *cachedKops) renderNodeupConfig(version string, maxPods int, tags map[string]string) string {
	config := nodeupConfig(version, maxPods, kubesim.LabelsInTags(tags))
	k.unlabeled.Store(encodedUserData(config), encodeUnlabeled(version, maxPods))
	return config
}

// withoutLabels returns the part of a template that only a new instance can get. The rules about rollouts see no other.
func (k *cachedKops) withoutLabels(template awssim.Template) awssim.Template {
	if userData, found := k.unlabeled.Load(template.UserData); found {
		template.UserData = userData.(string)
	}
	return template
}

func nodeupConfigPath(group string) string {
	if isControlPlane(group) {
		return "igconfig/control-plane/" + group + "/nodeupconfig.yaml"
	}
	return "igconfig/node/" + group + "/nodeupconfig.yaml"
}

// userData returns a script that accepts only this nodeup configuration.
func userData(config string) string {
	sum := sha256.Sum256([]byte(config))
	return "#!/bin/bash\nNodeupConfigHash: " + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
}

// encodedUserData is [userData] as a launch template has it.
func encodedUserData(config string) string {
	return base64.StdEncoding.EncodeToString([]byte(userData(config)))
}

func TestCachedKopsAgreesWithKops(t *testing.T) {
	t.Parallel()
	s := newSpec()
	s.Cluster = clusterSpec{Version: versions[1], KeyName: "other", VolumeGiB: 30}
	s.Groups["db"] = groupSpec{Min: 2, Max: 3, Held: true, Rebalance: true}
	s.Groups["spot"] = exampleGroup("spot")
	s.edit("all", func(g *groupSpec) {
		g.Node = nodeSpec{Type: typeNoBoot, Image: 20251002, RootGiB: misreadRootGiB, MaxPods: 50}
		g.Tags = userKeys{Project: "web"}
		g.Labels = userKeys{Team: "search", Project: badProject}
	})
	s.CostCenter = ""

	describe := func(kops bootfiles.Renderer) string {
		text, err := json.MarshalIndent(renderSketch(t, kops, s.manifest(prodName)).Topology, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if diff := cmp.Diff(describe(sketchtest.New(t)), describe(newCachedKops(t))); diff != "" {
		t.Errorf("the resources differ (-kops +cached):\n%s", diff)
	}
}
