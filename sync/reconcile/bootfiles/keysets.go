package bootfiles

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// describeKeysets sets r.keysets from the public parts in r.Store.
func (r *request) describeKeysets() (err error) {
	if r.keysets, err = rendering.DescribeKeysets(r.Store); err != nil {
		return err
	}

	config := nodeupConfig(r.objects)
	for _, object := range r.objects {
		name := topology.StoreSecret{Path: object.Key}.Keyset()
		if !kopskeyset.IsRotatable(name) {
			continue
		}

		// The nodeup configuration does not always say which of several keys signs. Only a public part then shows the next step.
		keyset, isInConfig := r.keysets[name]
		if isInConfig && !keyset.IsKnown() && !slices.Contains(r.unpublished, object.Key) {
			r.unpublished = append(r.unpublished, object.Key)
		}

		isUnpublished := slices.Contains(r.unpublished, object.Key)
		if isUnpublished && isInConfig && object.LastModified.After(config.LastModified) {
			keyset = kopskeyset.State{Changed: true}
		}

		keyset.Name = name
		keyset.Modified = object.LastModified
		keyset.Unpublished = isUnpublished
		r.keysets[name] = keyset
	}
	return nil
}

// listKeysets returns [desired.Cluster.Keysets]. It leaves out those that the plan has yet to create.
func (r request) listKeysets(result rendering.Result) (keysets []kopskeyset.State) {
	for _, name := range slices.Sorted(maps.Keys(r.keysets)) {
		isThis := func(path string) bool { return topology.StoreSecret{Path: path}.Keyset() == name }
		if slices.ContainsFunc(result.Secrets, isThis) && !slices.ContainsFunc(result.MissingSecrets, isThis) {
			keysets = append(keysets, r.keysets[name])
		}
	}
	return keysets
}

// Rotate has the cluster's kops apply one step of a rotation to keysets, and returns their new documents by name.
func (f TopologyBuilder) Rotate(ctx context.Context, c desired.Cluster, rotation rendering.Rotation) (map[string]string, error) {
	version, err := c.ChooseKopsVersion(f.readKopsVersion(ctx, c))
	if err != nil {
		return nil, err
	}
	return f.Renderer.Rotate(ctx, version, rotation)
}
