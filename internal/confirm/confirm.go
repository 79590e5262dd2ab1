// Package confirm implements confirmation IDs, by which a user agrees to one action in one specific situation.
//
// An ID is a hash of the cluster, the action and the facts of the situation. Quorate prints it, and a user supplies it in
// quorate.dev/confirm or --confirm. Once a fact has changed or is no longer known, the ID matches nothing. An ID is not a
// secret, and does not replace an approval. Start with [Scope.Request]. docs/adr/confirmations.md has the design.
package confirm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Annotation is the manifest annotation in which users list confirmation IDs, separated by commas.
const Annotation = "quorate.dev/confirm"

// An Action is what needs a confirmation. It is the first word of an ID, so YAML never reads an ID as a number.
type Action string

// The actions.
const (
	FirstPlan     Action = "plan"       // apply a disruptive first plan to a cluster that kops created
	Preflight     Action = "preflight"  // apply a plan that fails the checks made before an apply
	SwitchNetwork Action = "network"    // change the network plugin
	DropKey       Action = "encryption" // take an encryption key from the API servers
	GiveUpLost    Action = "lost"       // create an empty etcd volume or a new VPC in place of a lost one
	CorrectDrift  Action = "drift"      // overwrite drift that is only reported
	Retry         Action = "retry"      // continue a rollout that has halted
	AcceptPending Action = "pending"    // remove nodes although their pods have nowhere to go
	StrandVolumes Action = "volumes"    // remove the last worker of a zone in which pods have volumes
	StrandPods    Action = "labels"     // take a label from the last node that a workload selects
	ReplaceNode   Action = "replace"    // terminate a control-plane instance although etcd is not seen with quorum
	AcceptData    Action = "data"       // continue after etcd's data has changed unexpectedly
	Restore       Action = "restore"    // restore etcd after it has lost quorum
	Overwrite     Action = "overwrite"  // restore etcd although it has quorum
	OverrideRules Action = "now"        // apply a plan without waiting for a window, a freeze or an earlier environment
	ApplyStale    Action = "stale"      // let a command apply manifests that lack the commit of the cluster's service
)

// ActionOf returns the first word of an ID. isID is false for text that can never confirm anything.
func ActionOf(id string) (action Action, isID bool) {
	word, _, isID := strings.Cut(id, "-")
	return Action(word), isID
}

// A Scope is one cluster, with the confirmation IDs that the user has supplied for it.
type Scope struct {
	// Cluster identifies the cluster uniquely, by its name, region and state store.
	Cluster         string
	ConfirmationIDs []string
}

// A Request is one action that needs a confirmation.
type Request struct {
	Action Action `json:"action"`
	ID     string `json:"id"`
	// Effect says what the ID allows. It completes the sentence "To …".
	Effect    string `json:"effect"`
	Confirmed bool   `json:"confirmed"`
	// Value is what the user should write in the annotation: the ID, followed by the supplied IDs that the plan still needs.
	Value string `json:"-"`
}

// Line returns the annotation that confirms the request, as a line of YAML.
func (r Request) Line() string { return Annotation + ": " + r.Value }

// Request returns the request for a situation that has a unique start, such as a timestamp. The start must be among the facts,
// so that the ID does not match a later recurrence. For a situation without a unique start, use [Ledger.RequestOnce].
//
// An ID must survive an upgrade of Quorate, so a fact must not be the %v of a struct. See [TimeFact] and [ListFact].
func (s Scope) Request(action Action, effect string, facts ...string) Request {
	return s.newRequest(action, effect, s.computeID(action, facts))
}

// stampBase is the base in which an ID encodes Unix seconds.
const stampBase = 36

// RequestAt is like [Scope.Request], but encodes a time in the ID, in whole seconds.
func (s Scope) RequestAt(at time.Time, action Action, effect string, facts ...string) Request {
	stamp := strconv.FormatInt(at.Unix(), stampBase)
	id := s.computeID(action, append(facts, stamp))
	return s.newRequest(action, effect, id+"-"+stamp)
}

// TimeFact returns a time as a fact of a request, in Unix seconds.
func TimeFact(at time.Time) string { return strconv.FormatInt(at.Unix(), 10) }

// ListFact returns a list as one fact of a request, such as "[a b]".
func ListFact(items []string) string { return "[" + strings.Join(items, " ") + "]" }

// TimeOf returns the time encoded in an ID from [Scope.RequestAt]. found is false for any other text.
func TimeOf(id string) (at time.Time, found bool) {
	words := strings.Split(id, "-")
	if len(words) != 3 {
		return time.Time{}, false
	}

	seconds, err := strconv.ParseInt(words[2], stampBase, 64)
	if err != nil {
		return time.Time{}, false
	}
	return time.Unix(seconds, 0).UTC(), true
}

func (s Scope) newRequest(action Action, effect, id string) Request {
	return Request{
		Action:    action,
		ID:        id,
		Value:     id,
		Effect:    effect,
		Confirmed: slices.Contains(s.ConfirmationIDs, id),
	}
}

// computeID returns "ACTION-HASH", where the hash covers the cluster, the action and the facts.
func (s Scope) computeID(action Action, facts []string) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %q", s.Cluster, action)
	for _, fact := range facts {
		fmt.Fprintf(sum, " %q", fact)
	}
	return fmt.Sprintf("%s-%.6x", action, sum.Sum(nil))
}
