package drift

import (
	"crypto/sha256"
	"fmt"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

// Finished is what it takes to recognize a return to the last manifests that were fully applied.
type Finished struct {
	// Key is the [Key] of those manifests. Superseded is set once other manifests have been allowed to proceed.
	Key        string `json:"key,omitempty"`
	Superseded bool   `json:"superseded,omitempty"`
	// UnsizedKey leaves out the sizes of the worker groups.
	UnsizedKey string `json:"unsizedKey,omitempty"`
	// Mixed has a hash of each group's mixed instances policy. Unlike a launch template, that has no versions in AWS.
	Mixed map[topology.Ref]string `json:"mixed,omitempty"`
}

// A Revert says in what the manifests equal those before an unfinished change. It is zero if there is no such change.
type Revert struct {
	// Whole is set if they are equal in everything, and ButForSizes if in all but the sizes of worker groups.
	Whole, ButForSizes bool
	// Mixed has the groups whose mixed instances policy is equal.
	Mixed map[topology.Ref]bool
}

// withProgress returns the record after the cluster's manifests were allowed to proceed, or were fully applied.
func (f Finished) withProgress(cluster desired.Cluster, isDone bool) Finished {
	if isDone {
		return Finished{Key: Key(cluster), UnsizedKey: unsizedKey(cluster), Mixed: hashMixedPolicies(cluster.Topology)}
	}

	f.Superseded = f.Superseded || f.Key != Key(cluster)
	return f
}

// findRevert compares the cluster's manifests with the finished ones.
func (f Finished) findRevert(cluster desired.Cluster) Revert {
	if !f.Superseded {
		return Revert{}
	}

	revert := Revert{
		Whole:       f.Key == Key(cluster),
		ButForSizes: f.UnsizedKey == unsizedKey(cluster),
		Mixed:       map[topology.Ref]bool{},
	}
	for group, hash := range hashMixedPolicies(cluster.Topology) {
		revert.Mixed[group] = hash == f.Mixed[group]
	}
	return revert
}

func unsizedKey(cluster desired.Cluster) string {
	cluster.SpecDigest = cluster.UnsizedDigest
	return Key(cluster)
}

func hashMixedPolicies(resources topology.Topology) map[topology.Ref]string {
	hashes := map[topology.Ref]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		hashes[group.Ref()] = fmt.Sprintf("%.8x", sha256.Sum256(topology.StableJSON(group.Mixed)))
	}
	return hashes
}
