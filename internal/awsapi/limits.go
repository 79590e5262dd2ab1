package awsapi

import "slices"

// AWS's limits on the lists in one request. A list that grows with the manifests or the cluster is sent through [ForEachBatch]
// or [CollectBatches].
const (
	// MaxFilterValues is for all filters of an EC2 request together (EC2 User Guide, "Filtering considerations").
	MaxFilterValues = 200
	// MaxTaggedResources is for EC2's CreateTags (API reference, ResourceId).
	MaxTaggedResources = 1000
	// MaxAttachedBalancers is for attaching target groups or Classic load balancers to a group, and for detaching them (Auto
	// Scaling User Guide, "Quotas").
	MaxAttachedBalancers = 10
	// MaxProtectedInstances is for Auto Scaling's SetInstanceProtection (API reference, InstanceIds).
	MaxProtectedInstances = 50
	// MaxGroupTagChanges is for setting or deleting tags of a group (Auto Scaling User Guide, "Tag naming and usage restrictions").
	MaxGroupTagChanges = 25
	// MaxTagARNs is for Elastic Load Balancing's DescribeTags (API reference, ResourceArns).
	MaxTagARNs = 20
)

// ForEachBatch calls send with at most limit values at a time, in order, and stops at the first error. It makes no call without
// values, because AWS often takes an empty list to mean everything.
func ForEachBatch[Value any](values []Value, limit int, send func(batch []Value) error) error {
	for batch := range slices.Chunk(values, limit) {
		if err := send(batch); err != nil {
			return err
		}
	}
	return nil
}

// CollectBatches is [ForEachBatch] for reads, and concatenates their results. It returns none beside an error.
func CollectBatches[Item any](values []string, limit int, read func(batch []string) ([]Item, error)) ([]Item, error) {
	var all []Item
	err := ForEachBatch(values, limit, func(batch []string) error {
		found, err := read(batch)
		all = append(all, found...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}
