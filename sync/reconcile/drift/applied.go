package drift

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/topology"
)

// Key returns a hash of a cluster's desired state, as 16 hexadecimal digits. It covers the manifests, and two inputs that change
// without a commit: the keys and secrets in the state store, and the images under quorate.dev/follow-image.
func Key(c desired.Cluster) string {
	inputs := append([]string{c.SpecDigest, c.SecretsDigest}, c.FollowedAMIs()...)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(strings.Join(inputs, " "))))
}

// Applied is the record of the last manifests that were allowed to proceed. Without it, every difference counts as drift: a
// change to AWS that no commit asked for.
type Applied struct {
	// Key is the [Key] of those manifests. Done is set once they are fully applied.
	Key  string `json:"key,omitempty"`
	Done bool   `json:"done,omitempty"`
	// DoneAt is when quorate apply has finished. A service keeps its own time for the soak.
	DoneAt time.Time `json:"doneAt,omitzero"`
	// Irreversible is set from when a plan begins that a revert cannot undo, until the manifests are fully applied.
	Irreversible bool `json:"irreversible,omitempty"`
	// Pending are the resource fields that commits and user confirmations have asked to change, and that AWS may not have yet.
	Pending Parts `json:"pending,omitempty"`
	// Pruning encodes the annotations that decide which unwanted resources are deleted.
	Pruning string `json:"pruning,omitempty"`
	// Held lists the groups with drainAndTerminate: false. They keep outdated instances although their change is done.
	Held []topology.Ref `json:"surgeOnly,omitempty"`
	// ByOperator is set if quorate apply wrote the record.
	ByOperator bool `json:"byOperator,omitempty"`
	// Finished describes the last manifests that were fully applied.
	Finished Finished `json:"finished,omitzero"`

	Snapshot
}

// A Snapshot holds the resources that one version of the manifests has asked for.
type Snapshot struct {
	// Hash is the SHA-256 of the JSON in Topology. Topology is what the manifests asked for, as gzipped JSON.
	Hash     string `json:"hash,omitempty"`
	Topology []byte `json:"topology,omitempty"`
	// AMIs has the AMI of each launch template. The topology may have only a name, which resolves to another AMI later.
	AMIs map[topology.Ref]string `json:"amis,omitempty"`
}

func listHeldGroups(c desired.Cluster) (groups []topology.Ref) {
	for group, settings := range c.Rolling {
		if settings.Held {
			groups = append(groups, group)
		}
	}
	return topology.SortRefs(groups)
}

func pinnedAMIs(c desired.Cluster) map[topology.Ref]string {
	amis := map[topology.Ref]string{}
	for _, image := range c.ResolvedImages() {
		amis[image.Template] = image.AMI
	}
	return amis
}

// withCurrentImageNames rewrites the images of the applied topology to the names that imageName now gives their AMIs, so that it
// can be compared with the current topology.
func (s Snapshot) withCurrentImageNames(applied topology.Topology, imageName func(topology.Ref, string) string) topology.Topology {
	digests := map[string]string{}
	var resources []topology.Resource
	for ref, resource := range applied.All() { // templates come before their groups
		switch typed := resource.(type) {
		case topology.LaunchTemplate:
			if ami := s.AMIs[ref]; ami != "" {
				before := typed.Digest()
				typed.Image = imageName(ref, ami)
				digests[before] = typed.Digest()
			}
			resource = typed
		case topology.AutoScalingGroup:
			typed.Template = cmp.Or(digests[typed.Template], typed.Template)
			resource = typed
		}
		resources = append(resources, resource)
	}

	renamed, err := topology.New(resources...)
	if err != nil {
		return applied // no ref has changed, so the resources are as valid as they were in applied
	}
	return renamed
}

// withTopology returns the record with the given topology, compressed. It skips the compression if the hash is unchanged.
func (s Snapshot) withTopology(applied topology.Topology) (Snapshot, error) {
	data, hash, err := encodeTopology(applied)
	if err != nil {
		return Snapshot{}, err
	}
	if hash == s.Hash {
		return s, nil
	}

	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	if _, err := writer.Write(data); err != nil {
		return Snapshot{}, fmt.Errorf("compress the applied topology: %w", err)
	}
	if err := writer.Close(); err != nil {
		return Snapshot{}, fmt.Errorf("compress the applied topology: %w", err)
	}

	s.Hash = hash
	s.Topology = packed.Bytes()
	return s, nil
}

// loadTopology returns the recorded topology, or false if it is missing or damaged. If current has the recorded hash, it is
// returned without decoding anything.
//
// A damaged record is not an error, because that would block every plan, and only applying a plan replaces the record.
func (s Snapshot) loadTopology(current topology.Topology) (applied topology.Topology, found bool) {
	if _, hash, err := encodeTopology(current); err == nil && hash == s.Hash {
		return current, true
	}

	reader, err := gzip.NewReader(bytes.NewReader(s.Topology))
	if err != nil {
		return topology.Topology{}, false
	}
	if err := json.NewDecoder(reader).Decode(&applied); err != nil {
		return topology.Topology{}, false
	}
	return applied, true
}

func encodeTopology(t topology.Topology) (data []byte, hash string, err error) {
	data, err = t.MarshalJSON()
	if err != nil {
		return nil, "", fmt.Errorf("encode the applied topology: %w", err)
	}
	return data, fmt.Sprintf("%x", sha256.Sum256(data)), nil
}

// pruningOf returns the value of [Applied.Pruning]. It is stored and compared as text, so its format must not change.
func pruningOf(c desired.Cluster) string { return fmt.Sprint(c.Policy.Prune, c.Policy.RemoveUnmanaged) }

// Finished is what it takes to recognize a return to the last manifests that were fully applied.
type Finished struct {
	// Key is the [Key] of those manifests. Superseded is set once other manifests have been allowed to proceed.
	Key        string `json:"key,omitempty"`
	Superseded bool   `json:"superseded,omitempty"`
	// UnsizedKey leaves out the sizes of the worker groups.
	UnsizedKey string `json:"unsizedKey,omitempty"`
	// InputsKey leaves out all of the manifests.
	InputsKey string `json:"inputsKey,omitempty"`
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
		return Finished{Key: Key(cluster), UnsizedKey: unsizedKey(cluster), InputsKey: inputsKey(cluster), Mixed: hashMixedPolicies(cluster.Topology)}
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

func inputsKey(cluster desired.Cluster) string {
	cluster.SpecDigest = ""
	return Key(cluster)
}

func hashMixedPolicies(resources topology.Topology) map[topology.Ref]string {
	hashes := map[topology.Ref]string{}
	for _, group := range topology.Of[topology.AutoScalingGroup](resources) {
		hashes[group.Ref()] = fmt.Sprintf("%.8x", sha256.Sum256(topology.StableJSON(group.Mixed)))
	}
	return hashes
}
