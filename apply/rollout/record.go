package rollout

import (
	"time"

	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Record is the persistent state of a cluster's latest rollout. It is stored as JSON. The zero value means that there has
// been no rollout.
type Record struct {
	// Active is set from the first change until the cluster matches the manifests and nothing is less healthy than before. A
	// failure or another commit does not clear it, so the damage of a failed rollout never becomes part of a baseline, the state
	// that later health is compared with.
	Active bool `json:"active,omitempty"`
	// Digest is the hash of the launch templates and addons that the rollout currently installs.
	Digest string `json:"digest,omitempty"`
	// Baseline is kept after the rollout, because a change must stay healthy compared with it before it goes on to the next
	// environment.
	Baseline Baseline `json:"baseline"`

	// Validated has the IDs of the new instances that have been healthy for [requiredSuccesses] observations in a row.
	Validated map[string]bool `json:"validated,omitempty"`
	// Watches is keyed by subject: an instance ID, a workload, evicted/WORKLOAD, addon/NAME or check/NAME.
	Watches map[string]*Watch `json:"watches,omitempty"`

	// Workloads is the ledger of all drains.
	Workloads eviction.Entries `json:"workloads,omitempty"`

	// Touched has the worker groups that the rollout changes. TouchesAll is set if it changes something that all nodes use.
	Touched    map[topology.Ref]bool `json:"touched,omitempty"`
	TouchesAll bool                  `json:"touchesAll,omitempty"`
	// Addons has the addons that the rollout changes, by name.
	Addons map[string]Addon `json:"addons,omitempty"`
	// Groups has the size that each rolled group had before its instances were replaced.
	Groups map[topology.Ref]int `json:"groups,omitempty"`

	CanaryStatus

	// Removal tracks the nodes that are removed other than by a rollout of their group.
	Removal Removal `json:"removal,omitzero"`
	// Causes has the reason why each group whose rollout has failed (halted) rolls back.
	Causes map[topology.Ref]Cause `json:"causes,omitempty"`
}

// IsValidated reports whether an instance predates the rollout, or has been validated since.
func (r Record) IsValidated(id string) bool {
	return !r.Active || r.Baseline.Instances[id] || r.Validated[id]
}

// A Watch tracks a subject that is new or has failed, until it has been healthy for [requiredSuccesses] observations in a row.
type Watch struct {
	// Since is when its time limit began. It is zero for a new instance, whose limit begins with its launch.
	Since     time.Time `json:"since,omitzero"`
	Successes int       `json:"successes,omitempty"`
	// Problem is the subject's latest failure.
	Problem Problem `json:"problem,omitzero"`
	// Inherited is set if the watch already existed under an earlier commit or attempt of this rollout.
	Inherited bool `json:"inherited,omitempty"`
}

// requiredSuccesses is the number of healthy observations in a row that validate a subject. One is not enough: a node is Ready
// before its DaemonSets have pods, and a pod runs before it crashes. It is one more than the default of kops rolling-update
// --validate-count, because reconciles follow each other faster than kops's validations.
const requiredSuccesses = 3

// A Problem is what is wrong with a subject.
type Problem struct {
	// Text is the full description. Short is the version for a commit status.
	Text  string `json:"text"`
	Short string `json:"short"`
	// IgnoreAs is what to write in quorate.dev/ignore-health.
	IgnoreAs string `json:"ignoreAs"`
	// Node is set if a node is not ready, and Unknown if the subject could not be evaluated.
	Node    bool `json:"node,omitempty"`
	Unknown bool `json:"unknown,omitempty"`
	// Starting is set for a node or pod that has not crashed, and may only need time.
	Starting bool `json:"starting,omitempty"`
	// Target is set for a node that works, and only is no healthy target of a load balancer.
	Target bool `json:"target,omitempty"`
	// OnSchedule is set for an evicted workload whose missing pods are all [kube.Pod.Starting].
	OnSchedule bool `json:"-"`
}

// Long returns both forms of the text.
func (p Problem) Long() condition.Long { return condition.Long{Whole: p.Text, Short: p.Short} }

// An Addon is an addon whose manifest the rollout changes. Both fields are manifest hashes. Before is empty for a new addon.
type Addon struct {
	Before string `json:"before,omitempty"`
	Want   string `json:"want"`
}

// isApplied reports whether the installed hash shows that the addon was updated. It accepts any new hash, not only Want: if an
// addon contains Cilium's IPsec keys, the plan does not know the real hash.
func (a Addon) isApplied(installed string) bool {
	return installed == a.Want || (installed != a.Before && installed != "")
}

// A Cause is a problem of a new instance, or of a workload on one, that has exceeded its time limit, and so rolls its group back.
type Cause struct {
	Problem
	// Instance is the new instance that has the problem. It is empty for a workload.
	Instance string    `json:"instance,omitempty"`
	Since    time.Time `json:"since,omitzero"`
}

// Exists reports whether the cause is set.
func (c Cause) Exists() bool { return c.Text != "" }

// initMaps allocates the maps that are nil after decoding, because JSON omits empty ones.
func (r *Record) initMaps() {
	initMap(&r.Validated)
	initMap(&r.Watches)
	initMap(&r.Workloads)
	initMap(&r.Touched)
	initMap(&r.Addons)
	initMap(&r.Groups)
	initMap(&r.Canaries)
	initMap(&r.LabelCanaries)
	initMap(&r.DrainCanaries)
	initMap(&r.Causes)
}

func initMap[M ~map[K]V, K comparable, V any](m *M) {
	if *m == nil {
		*m = M{}
	}
}
