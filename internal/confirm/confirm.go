// Package confirm answers: has a person agreed to this action, in this situation?
//
// An ID is a hash of the cluster, the action and the facts of the situation. Quorate prints it, and a person gives it back in
// quorate.dev/confirm or --confirm. Once a fact has changed or is no longer known, the ID matches nothing. It is not a secret, and
// replaces no approval. Start with [Scope.Request]. ADR 51 has the design.
package confirm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Annotation holds a list of IDs.
const Annotation = "quorate.dev/confirm"

// An Action is what needs a confirmation. It is the first word of an ID, so YAML never reads an ID as a number.
type Action string

// The actions.
const (
	FirstPlan     Action = "plan"      // apply the disruptive first plan of an adopted cluster
	Preflight     Action = "preflight" // apply a plan that the preflight refuses
	SwitchNetwork Action = "network"   // change the network plugin
	GiveUpLost    Action = "lost"      // create an empty etcd volume or a new VPC in place of a lost one
	CorrectDrift  Action = "drift"     // overwrite drift that is only reported
	Retry         Action = "retry"     // continue a rollout that has halted
	AcceptPending Action = "pending"   // remove nodes although their pods have nowhere to go
	AcceptData    Action = "data"      // continue after etcd's data has changed unexpectedly
	Restore       Action = "restore"   // restore etcd after it has lost quorum
	Overwrite     Action = "overwrite" // restore etcd although it has quorum
)

// A Scope is one cluster, with the IDs that were given for it.
type Scope struct {
	// Cluster is unique among all clusters: it has the name, the region and the state store.
	Cluster string
	Given   []string
}

// A Request is one action that needs a confirmation.
type Request struct {
	Action Action `json:"action"`
	ID     string `json:"id"`
	// Effect says what the ID allows. It completes the sentence "To …".
	Effect    string `json:"effect"`
	Confirmed bool   `json:"confirmed"`
	// Value is what to write in the annotation: the ID, followed by the given ones that the plan still needs.
	Value string `json:"-"`
}

// Line is the annotation as a line of YAML.
func (r Request) Line() string { return Annotation + ": " + r.Value }

// Request returns the request for a situation that has a beginning of its own, which must be among the facts. Facts are
// formatted with %v, so give times as Unix seconds. For any other situation, use [Ledger.RequestOnce].
func (s Scope) Request(action Action, effect string, facts ...any) Request {
	return s.request(action, effect, s.id(action, facts))
}

// RequestAt is [Scope.Request] with an ID that carries a time, in whole seconds.
func (s Scope) RequestAt(at time.Time, action Action, effect string, facts ...any) Request {
	stamp := strconv.FormatInt(at.Unix(), 36)
	return s.request(action, effect, s.id(action, append(facts, stamp))+"-"+stamp)
}

// TimeOf returns the time that an ID of [Scope.RequestAt] carries. found is false for any other text.
func TimeOf(id string) (at time.Time, found bool) {
	words := strings.Split(id, "-")
	if len(words) != 3 {
		return time.Time{}, false
	}
	seconds, err := strconv.ParseInt(words[2], 36, 64)
	return time.Unix(seconds, 0).UTC(), err == nil
}

func (s Scope) request(action Action, effect, id string) Request {
	return Request{Action: action, ID: id, Value: id, Effect: effect, Confirmed: slices.Contains(s.Given, id)}
}

func (s Scope) id(action Action, facts []any) string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %q", s.Cluster, action)
	for _, fact := range facts {
		fmt.Fprintf(sum, " %q", fmt.Sprint(fact))
	}
	return fmt.Sprintf("%s-%.6x", action, sum.Sum(nil))
}
