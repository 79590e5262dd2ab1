package drift

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/topology"
)

// Key returns a hash of a cluster's desired state, as 16 hexadecimal digits. It covers the manifests, and two inputs that change
// without a commit: the keys and secrets in the state store, and the images under quorate.dev/follow-image.
func Key(c desired.Cluster) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(c.SpecDigest+" "+c.SecretsDigest+c.FollowedImages)))
}

// Applied is the record of the last manifests that were allowed to proceed. Without it, every difference counts as drift: a
// change to AWS that no commit asked for.
type Applied struct {
	// Key is the [Key] of those manifests. Done is set once they are fully applied.
	Key  string `json:"key,omitempty"`
	Done bool   `json:"done,omitempty"`
	// Pending are the resource fields that commits and user confirmations have asked to change, and that AWS may not have yet.
	Pending Parts `json:"pending,omitempty"`
	// Pruning encodes the annotations that decide which unwanted resources are deleted.
	Pruning string `json:"pruning,omitempty"`
	// Held lists the groups with drainAndTerminate: false. They keep outdated instances although their change is done.
	Held []topology.Ref `json:"surgeOnly,omitempty"`
	// ByOperator is set if quorate apply wrote the record.
	ByOperator bool `json:"byOperator,omitempty"`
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
	for _, image := range c.PinnedImages() {
		amis[image.Template] = image.AMI
	}
	return amis
}

// withCurrentImageNames rewrites the images of the applied topology to the names that imageName now gives their AMIs, so that it
// can be compared with the current topology.
func (a Applied) withCurrentImageNames(applied topology.Topology, imageName func(topology.Ref, string) string) topology.Topology {
	digests := map[string]string{}
	var resources []topology.Resource
	for ref, resource := range applied.All() { // templates come before their groups
		switch typed := resource.(type) {
		case topology.LaunchTemplate:
			if ami := a.AMIs[ref]; ami != "" {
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
func (a Applied) withTopology(applied topology.Topology) (Applied, error) {
	data, hash, err := encodeTopology(applied)
	if err != nil {
		return Applied{}, err
	}
	if hash == a.Hash {
		return a, nil
	}

	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	if _, err := writer.Write(data); err != nil {
		return Applied{}, fmt.Errorf("compress the applied topology: %w", err)
	}
	if err := writer.Close(); err != nil {
		return Applied{}, fmt.Errorf("compress the applied topology: %w", err)
	}

	a.Hash = hash
	a.Topology = packed.Bytes()
	return a, nil
}

// loadTopology returns the recorded topology, or false if it is missing or damaged. If current has the recorded hash, it is
// returned without decoding anything.
//
// A damaged record is not an error, because that would block every plan, and only applying a plan replaces the record.
func (a Applied) loadTopology(current topology.Topology) (applied topology.Topology, found bool) {
	if _, hash, err := encodeTopology(current); err == nil && hash == a.Hash {
		return current, true
	}

	reader, err := gzip.NewReader(bytes.NewReader(a.Topology))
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

func pruningOf(c desired.Cluster) string { return fmt.Sprint(c.Policy.Prune, c.Policy.RemoveUnmanaged) }

// Parts is a set of resource parts. A part is a field, or several related fields that count as one. Each resource's list is
// sorted.
type Parts map[topology.Ref][]string

// wholeResource stands for all parts of a resource, and for whether it exists.
const wholeResource = "*"

func (p Parts) add(ref topology.Ref, parts ...string) {
	if len(parts) > 0 {
		all := slices.Concat(p[ref], parts)
		slices.Sort(all)
		p[ref] = slices.Compact(all)
	}
}

// AddResource adds all parts of a resource, and whether it exists.
func (p Parts) AddResource(ref topology.Ref) { p.add(ref, wholeResource) }

func (p Parts) has(ref topology.Ref, part string) bool {
	return slices.Contains(p[ref], part) || slices.Contains(p[ref], wholeResource)
}

func (p Parts) union(other Parts) Parts {
	all := Parts{}
	maps.Copy(all, p)
	for ref, parts := range other {
		all.add(ref, parts...)
	}
	return all
}

// changedParts lists what differs between two desired topologies.
func changedParts(before, after topology.Topology) Parts {
	changed := Parts{}
	for ref, want := range after.All() {
		if old, existed := before.Get(ref); existed {
			changed.add(ref, diff.DifferingParts(want, old)...)
		} else {
			changed.add(ref, wholeResource)
		}
	}

	for ref := range before.All() {
		if _, stays := after.Get(ref); !stays {
			changed.add(ref, wholeResource)
		}
	}
	return changed
}

// withoutApplied drops the parts that AWS already has as desired. A later manual change to them then counts as drift, even while
// a rollout has stopped after a failure. A group's launch template stays pending until the manifests are fully applied, because a
// rollback can revert it.
func (p Parts) withoutApplied(want, have topology.Topology) Parts {
	pending := Parts{}
	for ref, parts := range p {
		wanted, isWanted := want.Get(ref)
		found, exists := have.Get(ref)
		if isWanted != exists {
			pending.add(ref, parts...)
		}
		if !isWanted || !exists {
			continue
		}

		differing := diff.DifferingParts(wanted, found)
		if ref.Kind == topology.KindAutoScalingGroup {
			differing = append(differing, diff.TemplatePart)
		}
		pending.add(ref, slices.DeleteFunc(differing, func(part string) bool { return !p.has(ref, part) })...)
	}
	return pending
}

// sideEffects returns the parts that Quorate changes temporarily while it applies a plan. Changing them back does not count as
// correcting drift.
func sideEffects(plan diff.Plan) Parts {
	parts := Parts{}
	for _, change := range plan.Changes {
		replacesResource := change.Effect == diff.Replace && !change.RestoresEtcd()
		deletesGroup := change.Effect == diff.Delete && change.Ref.Kind == topology.KindAutoScalingGroup

		switch {
		case change.Member != nil:
			parts.add(change.Ref, wholeResource)
			parts.add(change.Member.From.Ref(), "min", "max", "suspendedProcesses")
		case replacesResource, deletesGroup:
			parts.add(change.Ref, wholeResource)
		case change.Has(diff.SurplusField):
			parts.add(change.Ref, "suspendedProcesses")
		}
	}
	return parts
}
