// Package bundle writes and reads the file of quorate doctor --bundle, from which a developer can diagnose a fault without
// access to the AWS account.
//
// Start with [Bundle]. [Bundle.Encode] keeps only the texts that redact.go names, and [Cluster.WriteDiff] repeats the diff.
package bundle

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/status"
)

// kind tells a bundle from any other JSON file.
const kind = "quorate.dev/bundle/v1"

// A Bundle describes clusters as one run of quorate doctor saw them.
type Bundle struct {
	// Quorate is the version of the program, and Platform is its Go version, system and architecture.
	Quorate  string    `json:"quorate"`
	Platform string    `json:"platform"`
	Clusters []Cluster `json:"clusters"`
}

// A Cluster is one cluster of a [Bundle].
type Cluster struct {
	Name              string    `json:"name"`
	At                time.Time `json:"at"`
	KopsVersion       string    `json:"kopsVersion"`
	KubernetesVersion string    `json:"kubernetesVersion"`

	Checks []findings.Finding `json:"checks"`
	Status status.Status      `json:"status"`
	// Gaps are the parts that could not be collected.
	Gaps []Gap `json:"gaps,omitempty"`

	// Policy, Desired, Observed and Instances are the inputs of [planner.Between]. Desired is empty if there was no diff.
	Policy    diff.Policy         `json:"diffPolicy"`
	Desired   topology.Topology   `json:"desired"`
	Observed  topology.Topology   `json:"observed"`
	Instances []topology.Instance `json:"instances"`
	// Plan has the effect of each change, after the checks that follow the diff.
	Plan map[topology.Ref]string `json:"plan"`

	// Bindings has the AWS ID of each resource, and Marks has the tags that Quorate keeps on each group.
	Bindings topology.Bindings              `json:"bindings"`
	Marks    map[topology.Ref]topology.Tags `json:"marks"`
	// Records has the documents of [RecordNames] that exist.
	Records map[string]json.RawMessage `json:"records"`
}

// A Gap is a part that a bundle lacks, with the code of the reason.
type Gap struct {
	Name string         `json:"name"`
	Code condition.Code `json:"code"`
}

// RecordNames returns the documents in .quorate/CLUSTER/ that a bundle includes.
func RecordNames() []string {
	return []string{
		"backups.json",
		"drift.json",
		"identity.json",
		"lease.json",
		"pause.json",
		"restore.json",
		"rollout.json",
		"settings.json",
		"status.json",
	}
}

// Contents says what a bundle has and lacks, for the user who is about to share it.
func Contents() []string {
	return []string{
		"The versions of Quorate, kops and Kubernetes.",
		"The status and the results of the checks, as codes without their messages.",
		"The desired and the observed AWS resources and instances, with names, IDs, ARNs, the account ID, addresses and tag keys.",
		"Quorate's records of the cluster, with the names of its nodes, workloads, files and changed settings.",
		"No keys, tokens, user data, manifests, file contents, values of your own tags, environment or repository URL.",
	}
}

// Encode returns the bundle as indented JSON. Each text that the allowlist does not name is left out, or is replaced by a
// placeholder such as "redacted-7". Equal texts get the same placeholder, so a difference stays visible.
func (b Bundle) Encode() ([]byte, error) {
	data, err := json.Marshal(b)
	if err != nil {
		return nil, fmt.Errorf("encode the bundle: %w", err)
	}

	tree, err := decodeTree(data)
	if err != nil {
		return nil, fmt.Errorf("redact the bundle: %w", err)
	}

	redacted := file[any]{
		Kind:     kind,
		Contents: Contents(),
		Bundle:   redactor{}.redact(nil, tree),
	}
	return json.MarshalIndent(redacted, "", "  ")
}

// file is the format of a bundle on disk.
type file[B any] struct {
	Kind     string   `json:"kind"`
	Contents []string `json:"contents"`
	Bundle   B        `json:"bundle"`
}

// IsBundle reports whether data was written by [Bundle.Encode].
func IsBundle(data []byte) bool {
	var f file[json.RawMessage]
	if err := json.Unmarshal(data, &f); err != nil {
		return false
	}
	return f.Kind == kind
}

// Decode reads the output of [Bundle.Encode]. Use the version of Quorate that wrote it.
func Decode(data []byte) (Bundle, error) {
	if !IsBundle(data) {
		return Bundle{}, errors.New("the file was not written by quorate doctor --bundle")
	}

	var f file[Bundle]
	if err := json.Unmarshal(data, &f); err != nil {
		return Bundle{}, fmt.Errorf("decode the bundle: %w", err)
	}
	return f.Bundle, nil
}
