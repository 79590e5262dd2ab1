// Package karpenter reads and edits the node pools in kops's addon for Karpenter.
//
// Since kops 1.36, the addon has a NodePool and an EC2NodeClass for each group, both with the group's name. The control plane
// deletes those that leave the addon. Start with [ReadAddon].
package karpenter

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/topology"
)

// Folder is the addon's folder in the state store.
const Folder = "addons/" + topology.KarpenterAddon + "/"

const (
	kindNodePool  = "NodePool"
	kindNodeClass = "EC2NodeClass"
	// separator is what kops writes between the documents of an addon.
	separator = "\n---\n"
)

// An Addon has the NodePools and EC2NodeClasses of the addon's manifest.
type Addon struct{ objects []object }

// An object is one document of the manifest, both parsed and as text.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     map[string]any

	text string
}

// ReadAddon returns the addon among the state store files of a topology, or an empty one.
func ReadAddon(t topology.Topology) Addon {
	for _, file := range topology.Of[topology.StoreFile](t) {
		if strings.HasPrefix(file.Path, Folder) {
			return ParseAddon(file.Content)
		}
	}
	return Addon{}
}

// ParseAddon parses the addon's manifest. It skips invalid documents, which the control plane cannot have applied.
func ParseAddon(manifest string) Addon {
	var addon Addon
	for text := range strings.SplitSeq(manifest, separator) {
		// The CRDs are too large to be parsed in every plan.
		hasKind := func(kind string) bool { return strings.Contains(text, "\nkind: "+kind+"\n") }
		if !hasKind(kindNodePool) && !hasKind(kindNodeClass) {
			continue
		}

		document := object{text: strings.TrimSpace(text) + "\n"}
		if err := yaml.Unmarshal([]byte(document.text), &document); err != nil {
			continue
		}
		if document.Spec != nil {
			addon.objects = append(addon.objects, document)
		}
	}
	return addon
}

// find returns the object with this kind and name, or the zero object.
func (a Addon) find(kind, name string) object {
	for _, o := range a.objects {
		if o.Kind == kind && o.Metadata.Name == name {
			return o
		}
	}
	return object{}
}

// Pools returns the node pools, in the order of the manifest.
func (a Addon) Pools() (pools []topology.NodePool) {
	for _, o := range a.objects {
		if o.Kind == kindNodePool {
			pools = append(pools, a.Pool(o.Metadata.Name))
		}
	}
	return pools
}

// Pool returns the node pool of a group. It has no sizes if the addon lacks it, as when users write their own pools.
func (a Addon) Pool(name string) topology.NodePool {
	spec := a.find(kindNodePool, name).Spec
	replicas, _ := spec["replicas"].(int)
	limits, _ := spec["limits"].(map[string]any)
	nodeLimit := fmt.Sprint(limits["nodes"]) // a quantity may be written as a number or a string
	maxNodes, _ := strconv.Atoi(nodeLimit)

	// fmt prints maps sorted by key, so equal specs have the same hash.
	nodeClass := a.find(kindNodeClass, name)
	template := fmt.Append(nil, spec["template"], nodeClass.Spec)
	sum := sha256.Sum256(template)

	return topology.NodePool{
		Name:      name,
		Replicas:  replicas,
		Max:       maxNodes,
		Closed:    replicas > 0 && nodeLimit == "0",
		Template:  fmt.Sprintf("%x", sum[:8]),
		Ownership: topology.Owned,
	}
}

// Documents returns the EC2NodeClass and the NodePool of a group, for appending to another manifest.
func (a Addon) Documents(name string) string {
	return separator + a.find(kindNodeClass, name).text + separator + a.find(kindNodePool, name).text
}

// ClosedDocuments is like [Addon.Documents], with a limit of zero on the pool. Karpenter then keeps its nodes, and launches no more.
func (a Addon) ClosedDocuments(name string) (string, error) {
	var pool map[string]any
	if err := yaml.Unmarshal([]byte(a.find(kindNodePool, name).text), &pool); err != nil {
		return "", fmt.Errorf("parse node pool %s: %w", name, err)
	}
	spec, found := pool["spec"].(map[string]any)
	if !found {
		return "", fmt.Errorf("the addon has no node pool %s", name)
	}

	// The CRD allows a static pool no other limit than nodes.
	limited := "cpu"
	if _, isStatic := spec["replicas"]; isStatic {
		limited = "nodes"
	}
	spec["limits"] = map[string]string{limited: "0"}

	// A drained node must not be consolidated, because its pods may have to return to it.
	spec["disruption"] = map[string]any{
		"consolidateAfter": "Never",
		"budgets":          []map[string]string{{"nodes": "0"}},
	}

	text, err := yaml.Marshal(pool)
	if err != nil {
		return "", fmt.Errorf("encode node pool %s: %w", name, err)
	}
	return separator + a.find(kindNodeClass, name).text + separator + string(text), nil
}

// holdBudget allows Karpenter to replace no node for having other settings than its pool.
var holdBudget = map[string]any{"nodes": "0", "reasons": []any{"Drifted"}}

// IsHeld reports whether a pool keeps its outdated nodes; see [WithHold].
func (a Addon) IsHeld(name string) bool {
	disruption, _ := a.find(kindNodePool, name).Spec["disruption"].(map[string]any)
	budgets, _ := disruption["budgets"].([]any)
	return slices.ContainsFunc(budgets, func(budget any) bool { return reflect.DeepEqual(budget, holdBudget) })
}

// WithHold returns the addon's manifest with a disruption budget under which the named pool keeps its outdated nodes. Karpenter still
// adds nodes, and removes those that are not needed. A manifest without that pool is returned as it is.
func WithHold(manifest, name string) (string, error) {
	text := strings.TrimSpace(ParseAddon(manifest).find(kindNodePool, name).text)
	if text == "" {
		return manifest, nil
	}

	var pool map[string]any
	if err := yaml.Unmarshal([]byte(text), &pool); err != nil {
		return "", fmt.Errorf("parse node pool %s: %w", name, err)
	}
	spec, _ := pool["spec"].(map[string]any) // ParseAddon skips a pool without one

	// The CRD's defaults apply only while the fields are missing, and it requires consolidateAfter.
	disruption := map[string]any{"consolidateAfter": "0s", "budgets": []any{map[string]any{"nodes": "10%"}}}
	own, _ := spec["disruption"].(map[string]any)
	maps.Copy(disruption, own)

	budgets, _ := disruption["budgets"].([]any)
	disruption["budgets"] = append(budgets, holdBudget)
	spec["disruption"] = disruption

	held, err := yaml.Marshal(pool)
	if err != nil {
		return "", fmt.Errorf("encode node pool %s: %w", name, err)
	}
	return strings.Replace(manifest, text, strings.TrimSpace(string(held)), 1), nil
}

// InstancesOf returns the active instances that Karpenter would terminate if a pool of the addon were deleted.
func InstancesOf(pool topology.NodePool, instances []topology.Instance) []topology.Instance {
	active := topology.ActiveInstances(pool.Ref(), instances)
	return slices.DeleteFunc(active, func(instance topology.Instance) bool { return instance.NodePool != pool.Name })
}
