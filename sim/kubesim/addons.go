package kubesim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// rollingUpdateLabels maps a value of needsRollingUpdate to the label of the nodes to mark. Any other value selects all nodes.
// The labels are those of kops 1.36 (channels/pkg/channels/addon.go). No current node has the master label, so "control-plane"
// marks none.
var rollingUpdateLabels = map[string]string{"control-plane": "node-role.kubernetes.io/master", "workers": workerRole}

// addonSpec is an entry of bootstrap-channel.yaml.
type addonSpec struct {
	Name               string `yaml:"name"`
	Namespace          string `yaml:"namespace"`
	ID                 string `yaml:"id"`
	Manifest           string `yaml:"manifest"` // relative to the channel
	ManifestHash       string `yaml:"manifestHash"`
	NeedsRollingUpdate string `yaml:"needsRollingUpdate"`
}

// addonVersion is the value of an addons.k8s.io/NAME annotation: kops's ChannelVersion.
type addonVersion struct {
	Channel          string `json:"channel,omitempty"`
	ID               string `json:"id,omitempty"`
	ManifestHash     string `json:"manifestHash,omitempty"`
	SystemGeneration int    `json:"systemGeneration,omitempty"`
}

type installedAddon struct {
	namespace  string
	version    addonVersion
	workloads  []string    // its DaemonSets and Deployments, as NAMESPACE/NAME
	daemonSets []daemonSet // the DaemonSets that get pods in the simulation
	nodeRoles  []string    // the IAM roles that kops-controller is to admit
	broken     bool        // see Faults.BreakAddons
}

// ApplyChannel installs and updates the addons of the bootstrap channel in the state store, as kops's channels pod does on a
// control-plane node once a minute.
func (n *Node) ApplyChannel() error {
	c := n.cluster
	c.lock()
	defer c.unlock()

	folder := strings.TrimSuffix(n.machine.Store, "/") + "/addons/"
	url := folder + "bootstrap-channel.yaml"
	data, err := n.machine.Host.Read(url)
	if err != nil || bytes.Equal(data, c.channel) || n.cluster.currentFaults().SkipAddons {
		return err
	}
	var channel struct {
		Spec struct {
			Addons []addonSpec `yaml:"addons"`
		} `yaml:"spec"`
	}
	if err := yaml.Unmarshal(data, &channel); err != nil {
		return fmt.Errorf("parse %s: %w", url, err)
	}
	var failures []error
	for _, spec := range channel.Spec.Addons {
		version := addonVersion{Channel: url, ID: spec.ID, ManifestHash: spec.ManifestHash, SystemGeneration: 1}
		if old := c.addons[spec.Name]; old != nil && old.version.ID == spec.ID && old.version.ManifestHash == spec.ManifestHash {
			continue
		}
		manifest, err := n.machine.Host.Read(folder + spec.Manifest)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		c.installAddon(spec, version, manifest)
	}
	if len(failures) == 0 {
		c.channel = data
	}
	return errors.Join(failures...)
}

func (c *Cluster) installAddon(spec addonSpec, version addonVersion, manifest []byte) {
	addon := &installedAddon{namespace: cmp.Or(spec.Namespace, metav1.NamespaceSystem), version: version, nodeRoles: parseNodeRoles(manifest)}
	for document := range strings.SplitSeq(string(manifest), "\n---\n") {
		addon.addWorkload(document)
	}
	if old := c.addons[spec.Name]; old != nil {
		addon.broken = !old.broken && slices.Contains(c.currentFaults().BreakAddons, spec.Name)
		if spec.NeedsRollingUpdate != "" {
			c.markNodes(rollingUpdateLabels[spec.NeedsRollingUpdate])
		}
	}
	c.addons[spec.Name] = addon
	c.addonsUpdatedAt = c.config.Now()
	c.startControllers()
}

// addWorkload records a document of the addon's manifest if it is a DaemonSet or a Deployment.
func (a *installedAddon) addWorkload(document string) {
	isDaemonSet := strings.Contains(document, "\nkind: DaemonSet\n")
	if !isDaemonSet && !strings.Contains(document, "\nkind: Deployment\n") {
		return // not parsed, because CRDs are large
	}
	var object struct {
		Metadata struct{ Namespace, Name string }
		Spec     struct {
			Template struct {
				Spec struct {
					PriorityClassName string `yaml:"priorityClassName"`
					Containers        []struct{ Name string }
				}
			}
		}
	}
	if yaml.Unmarshal([]byte(document), &object) != nil {
		return
	}
	meta, pod := object.Metadata, object.Spec.Template.Spec
	a.workloads = append(a.workloads, meta.Namespace+"/"+meta.Name)
	if isDaemonSet && pod.PriorityClassName == nodeCritical && len(pod.Containers) > 0 && meta.Name != ebsCSINode.name {
		a.daemonSets = append(a.daemonSets, daemonSet{
			namespace: meta.Namespace,
			name:      meta.Name,
			container: pod.Containers[0].Name,
			priority:  nodeCritical,
		})
	}
}

// markNodes sets kops's needs-update annotation on the nodes that have label, or on all nodes if label is empty.
func (c *Cluster) markNodes(label string) {
	for _, object := range c.objects {
		if _, found := object.Labels[label]; found || label == "" {
			object = object.DeepCopy()
			metav1.SetMetaDataAnnotation(&object.ObjectMeta, "kops.k8s.io/needs-update", "")
			c.updateNode(object)
		}
	}
}

// namespaces returns kube-system and the namespaces of addons, by name.
func (c *Cluster) namespaces() map[string]*corev1.Namespace {
	all := map[string]*corev1.Namespace{}
	ensure := func(name string) *corev1.Namespace {
		if all[name] == nil {
			all[name] = &corev1.Namespace{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Namespace"}, ObjectMeta: metav1.ObjectMeta{Name: name}}
		}
		return all[name]
	}
	ensure(metav1.NamespaceSystem).ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "channels", Time: new(metav1.NewTime(c.addonsUpdatedAt))}}
	for name, addon := range c.addons {
		value, _ := json.Marshal(addon.version) // strings and a number cannot fail
		metav1.SetMetaDataAnnotation(&ensure(addon.namespace).ObjectMeta, "addons.k8s.io/"+name, string(value))
	}
	return all
}

func (c *Cluster) listNamespaces(request) (runtime.Object, *apierrors.StatusError) {
	list, all := corev1.NamespaceList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NamespaceList"}}, c.namespaces()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		list.Items = append(list.Items, *all[name])
	}
	return &list, nil
}

func (c *Cluster) getNamespace(r request) (runtime.Object, *apierrors.StatusError) {
	namespace := c.namespaces()[r.name()]
	if namespace == nil {
		return nil, notFound("namespaces", r.name())
	}
	return namespace, nil
}
