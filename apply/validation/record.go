package validation

import (
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// A Record is what is remembered of a cluster's latest rollout. It is stored as JSON. The zero value means that there has
// been none.
type Record struct {
	// Active is set from the first change until the cluster is as the manifests say and nothing is worse than before. A halt
	// or another commit does not end it, so the damage of a failed rollout never gets into a baseline.
	Active bool `json:"active,omitempty"`
	// Digest is [Input.Digest] of the present attempt.
	Digest string `json:"digest,omitempty"`
	// Baseline stays after the rollout: promotion and soak compare with it, too.
	Baseline Baseline `json:"baseline"`
	// Validated are the ids of new instances that have passed.
	Validated map[string]bool `json:"validated,omitempty"`
	// Watches are by subject: an instance id, a workload, evicted/CONTROLLER, addon/NAME or check/NAME.
	Watches map[string]*Watch `json:"watches,omitempty"`
	// Evicted has the number of ready pods that each controller had before a drain.
	Evicted map[string]int `json:"evicted,omitempty"`
	// Addons are those that the rollout changes, by name.
	Addons map[string]Addon `json:"addons,omitempty"`
	// Groups has the size of each group whose instances are replaced, from before that began.
	Groups map[topology.Ref]int `json:"groups,omitempty"`
	// Canaries has one for each role whose first node has been drained.
	Canaries map[topology.Role]*Canary `json:"canaries,omitempty"`
	// Bake is [Checks.Bake] of the last reconcile that had the repository's rules.
	Bake time.Duration `json:"bake,omitempty"`
	// Removal follows the nodes that are removed outside a rollout of their group.
	Removal Removal `json:"removal,omitzero"`
	// Causes say why groups roll back.
	Causes map[topology.Ref]Cause `json:"causes,omitempty"`
}

// A Watch follows a subject that is new or has failed, until it has passed [requiredSuccesses] observations in a row.
type Watch struct {
	// Since is when its time limit began. It is zero for a new instance, whose limit begins with its launch.
	Since     time.Time `json:"since,omitzero"`
	Successes int       `json:"successes,omitempty"`
	// Problem is what was last wrong with it.
	Problem Problem `json:"problem,omitzero"`
	// Inherited is set if it was failing under earlier manifests of this rollout.
	Inherited bool `json:"inherited,omitempty"`
}

// requiredSuccesses is one more than the default of kops rolling-update --validate-count, because reconciles follow each other
// faster than its validations. A node is Ready before its DaemonSets have pods, and a pod runs before it crashes.
const requiredSuccesses = 3

// A Problem is what is wrong with a subject.
type Problem struct {
	// Text is the whole phrase, and Short one for a commit status.
	Text  string `json:"text"`
	Short string `json:"short"`
	// IgnoreAs is what to write in quorate.dev/ignore-health.
	IgnoreAs string `json:"ignoreAs"`
	// Node is set if a node is not ready, and Unknown if the subject could not be evaluated.
	Node    bool `json:"node,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
	// Starting is set for a node or pod that has not crashed, and may only need time.
	Starting bool `json:"starting,omitempty"`
}

// Long returns both forms of the text.
func (p Problem) Long() condition.Long { return condition.Long{Whole: p.Text, Short: p.Short} }

// An Addon is one whose manifest has changed. Both fields are manifest hashes; Before is empty for a new addon.
type Addon struct {
	Before string `json:"before,omitempty"`
	Want   string `json:"want"`
}

// isApplied does not insist on Want: with Cilium's IPsec keys in an addon, a plan does not know the real hash.
func (a Addon) isApplied(installed string) bool {
	return installed == a.Want || installed != a.Before && installed != ""
}

// A Canary is the first replacement of a role. No other node of the role is drained until it has passed.
type Canary struct {
	Group topology.Ref `json:"group"`
	// Instance is the old one.
	Instance string `json:"instance"`
	// HealthySince is when the bake time began; zero while the replacement is in progress or anything is failing.
	HealthySince time.Time `json:"healthySince,omitzero"`
	Passed       bool      `json:"passed,omitempty"`
}

// A Cause is a problem that has outlasted its time limit while a group was rolling.
type Cause struct {
	Problem
	// Instance is the new instance that has it; empty for a problem of a workload or a check.
	Instance string    `json:"instance,omitempty"`
	Since    time.Time `json:"since,omitzero"`
}

// Exists reports that there is a cause.
func (c Cause) Exists() bool { return c.Text != "" }

// allocate makes the maps that JSON leaves out when they are empty.
func (r *Record) allocate() {
	ensure(&r.Validated)
	ensure(&r.Watches)
	ensure(&r.Evicted)
	ensure(&r.Addons)
	ensure(&r.Groups)
	ensure(&r.Canaries)
	ensure(&r.Causes)
}

func ensure[K comparable, V any](m *map[K]V) {
	if *m == nil {
		*m = map[K]V{}
	}
}
