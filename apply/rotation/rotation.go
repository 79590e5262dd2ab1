// Package rotation decides when a step of a key rotation is written. It does no I/O.
//
// A rotation has three steps: add, promote and distrust. Each only edits keysets, and an ordinary rollout then takes it to the nodes.
// Start with [Next]. gate.go has the rule that matters most: no step is written before every node has the last one.
//
// The next step is read from the keysets, whoever has written them. The record adds which values of quorate.dev/rotate-keys are old,
// which keys a commit has asked to replace, and which step was interrupted between two keysets.
package rotation

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
)

// Input is what a rotation is decided from.
type Input struct {
	Cluster
	// Request is what the manifests ask for, and Accepted what the last manifests that were allowed to proceed did.
	Request, Accepted kopskeyset.Request
	// IsFirst is set if nothing says which requests are old: the cluster is created or adopted, or its settings are lost.
	IsFirst bool
	// Confirmations gets the request for the next step.
	Confirmations *confirm.Ledger
}

// A Decision says where a rotation stands. Without one, it has only its Record.
type Decision struct {
	// Record must be saved before Write is carried out.
	Record kopskeyset.Record
	// IsNew is set if the request begins a rotation now. IsIgnored is set if it is not that of the accepted manifests, and begins none.
	IsNew, IsIgnored bool

	// Step is the next step, for Keysets. It is empty while one of them is not known.
	Step    kopskeyset.Step
	Keysets []string
	// IsOwed is set if the manifests are not applied without that step. IsApproved is set if it needs no further commit.
	IsOwed, IsApproved bool

	// Write is set if the step is due. Otherwise Wait says why it is not, or NeedsLive asks for [Cluster.Live].
	Write     kopskeyset.Write
	Wait      condition.Condition
	NeedsLive bool
}

// Next returns the write that is due and the record to save before it, or what the next step waits for.
func Next(in Input, record kopskeyset.Record) Decision {
	decision := acceptRequest(in, record)
	interrupted := record.Writing

	// Every node had the last step when this one began. If the keysets that it has reached were rolled out first, the others would
	// cost each node a second replacement.
	if isHalfWritten(interrupted, in.Keysets) && !in.Stopped && !in.Restoring {
		decision.Step = interrupted.Step
		decision.Keysets = interrupted.Keysets()
		decision.IsOwed = true
		decision.IsApproved = true
		decision.Write = interrupted
		return decision
	}
	decision.Record.Writing = kopskeyset.Write{}

	step, keysets := findRequestedStep(in.Keysets, decision.Record.Retires)
	if len(keysets) == 0 {
		decision.Record.Request = ""
		decision.Record.Retires = nil
	}

	// After a revert, the manifests no longer ask for the rotation. What it has written stays, like the work of kops.
	isRequested := len(keysets) > 0 && decision.Record.Request == in.Request.Value
	if !isRequested {
		step, keysets = findOpenStep(in.Keysets)
	}
	if len(keysets) == 0 {
		return decision
	}

	decision.Step = step
	decision.Keysets = listNames(keysets)
	decision.IsOwed = isRequested
	if step == "" {
		decision.Wait = condition.Of(condition.RotationUnread, "keysets", describeKeysets(keysets))
		return decision
	}
	return decideStep(in, decision, keysets, interrupted)
}

// HasStep reports whether [Next] may find a step. If not, it needs nothing of the cluster but its keysets.
func HasStep(in Input, record kopskeyset.Record) bool {
	_, open := findOpenStep(in.Keysets)
	return len(open) > 0 || len(acceptRequest(in, record).Record.Retires) > 0
}

// decideStep completes a decision that has a step.
func decideStep(in Input, decision Decision, keysets []kopskeyset.State, interrupted kopskeyset.Write) Decision {
	write := kopskeyset.NewWrite(decision.Step, keysets)
	request := requestConfirmation(in.Confirmations.Scope, decision.Step, keysets)
	if request.Confirmed {
		in.Confirmations.Add(request)
	}
	isRequested := decision.IsOwed
	decision.IsApproved = decision.Step == kopskeyset.Add || request.Confirmed
	decision.IsOwed = isRequested || decision.IsApproved

	// An attempt that wrote nothing has begun a rollout of its own, for which it must not wait.
	if interrupted.Step == write.Step && maps.Equal(interrupted.From, write.From) {
		in.IsRolloutActive = false
	}

	// The ID is offered only now, so that no client is asked to rely on keys that some nodes lack.
	if decision.Wait = checkNodes(in.Cluster, decision.Step, keysets); decision.Wait.IsSet() {
		return decision
	}
	if decision.Wait = checkTokens(in.Cluster, in.Confirmations, decision.Step, keysets); decision.Wait.IsSet() {
		return decision
	}
	if !decision.IsApproved {
		decision.Wait = askToConfirm(in, decision.Step, keysets, in.Confirmations.Add(request).Value, isRequested)
		return decision
	}

	if in.Live == nil {
		decision.NeedsLive = true
		return decision
	}
	if decision.Wait = checkLive(in.Cluster, decision.Step, keysets); decision.Wait.IsSet() {
		return decision
	}

	decision.Write = write
	decision.Record.Writing = write
	return decision
}

// maxStagedAge is the age up to which a new request goes on with a key that has been added already. An older one was forgotten, and
// may have leaked with the key that the request is meant to replace.
const maxStagedAge = 30 * 24 * time.Hour

// Recall returns the record of the settings, or its copy if that knows a request which the record does not. The settings were then lost
// or put back, and an old value would seem to be new: a revert to it would replace every node.
func Recall(record, copied kopskeyset.Record) kopskeyset.Record {
	if Covers(record, copied) {
		return record
	}

	copied.Seen = slices.Clone(copied.Seen)
	for _, value := range record.Seen {
		if !slices.Contains(copied.Seen, value) {
			copied.Seen = append(copied.Seen, value)
		}
	}
	return copied
}

// Covers reports whether a record knows every request that another does.
func Covers(record, other kopskeyset.Record) bool {
	return !slices.ContainsFunc(other.Seen, func(value string) bool { return !slices.Contains(record.Seen, value) })
}

// acceptRequest returns the decision with the record that follows from the request.
func acceptRequest(in Input, record kopskeyset.Record) Decision {
	value := in.Request.Value
	isOld := value == "" || value == in.Accepted.Value || slices.Contains(record.Seen, value)
	isNew := !isOld && !in.IsFirst

	if value != "" && !slices.Contains(record.Seen, value) {
		record.Seen = append(slices.Clip(record.Seen), value)
	}
	if isNew {
		record.Request = value
	}

	retires := map[string]string{}
	for _, keyset := range in.Keysets {
		id, isRetired := record.Retires[keyset.Name]
		switch {
		case isNew && in.Request.Covers(keyset.Name):
			id = ""
		case !isRetired, isNew && findStep(keyset, id) == kopskeyset.Add:
			continue // a new request takes over only what an earlier one has begun
		}

		if id == "" && keyset.IsKnown() && !keyset.Unpublished {
			id = keyset.Primary.ID
			if staged := keyset.Staged; staged.ID != "" && in.At.Sub(staged.Certificate.NotBefore) > maxStagedAge {
				id = staged.ID
			}
		}
		retires[keyset.Name] = id
	}
	record.Retires = retires

	isIgnored := value != "" && value != in.Accepted.Value && value != record.Request
	return Decision{Record: record, IsNew: isNew, IsIgnored: isIgnored}
}

// findStep returns the step that a keyset needs next to retire the key with an ID, and all before it. It returns "" once that is done.
func findStep(keyset kopskeyset.State, retired string) kopskeyset.Step {
	switch {
	case !keyset.Primary.IsNewerThan(retired) && keyset.Staged.IsNewerThan(retired):
		return kopskeyset.Promote
	case !keyset.Primary.IsNewerThan(retired):
		return kopskeyset.Add
	case len(keyset.Older) > 0:
		return kopskeyset.Distrust
	}
	return ""
}

// findRequestedStep returns the next step of the rotation that a commit has begun, or no step and the keysets that hide it.
func findRequestedStep(all []kopskeyset.State, retires map[string]string) (kopskeyset.Step, []kopskeyset.State) {
	requested := filterKeysets(all, func(keyset kopskeyset.State) bool {
		_, isRetired := retires[keyset.Name]
		return isRetired
	})

	if unread := filterKeysets(requested, func(keyset kopskeyset.State) bool { return keyset.Unpublished || !keyset.IsKnown() }); len(unread) > 0 {
		return "", unread
	}
	return findEarliest(requested, func(keyset kopskeyset.State) kopskeyset.Step { return findStep(keyset, retires[keyset.Name]) })
}

// findOpenStep is [findRequestedStep] for a rotation that no commit asks for. It never adds a key.
func findOpenStep(all []kopskeyset.State) (kopskeyset.Step, []kopskeyset.State) {
	if unread := filterKeysets(all, func(keyset kopskeyset.State) bool { return !keyset.IsKnown() }); len(unread) > 0 {
		return "", unread
	}

	begun := filterKeysets(all, func(keyset kopskeyset.State) bool { return keyset.NextStep() != kopskeyset.Add })
	return findEarliest(begun, kopskeyset.State.NextStep)
}

// findEarliest returns the earliest step that any keyset needs, and those keysets. The others wait, so that they share the later rollouts.
func findEarliest(all []kopskeyset.State, needs func(kopskeyset.State) kopskeyset.Step) (kopskeyset.Step, []kopskeyset.State) {
	for _, step := range kopskeyset.Steps {
		if keysets := filterKeysets(all, func(keyset kopskeyset.State) bool { return needs(keyset) == step }); len(keysets) > 0 {
			return step, keysets
		}
	}
	return "", nil
}

// isHalfWritten reports whether a write has reached some of its keysets, and not all.
func isHalfWritten(write kopskeyset.Write, all []kopskeyset.State) bool {
	written := 0
	left := 0
	for _, keyset := range all {
		switch from, isPart := write.From[keyset.Name]; {
		case isPart && from == keyset.Version() && !keyset.Unpublished:
			left++
		case isPart:
			written++
		}
	}
	return written > 0 && left > 0
}

// requestConfirmation returns the request for a step. The times are among its facts, because kops can take a step back. The keyset is
// then as it was, and an ID that is still in the manifests must not repeat the step.
func requestConfirmation(scope confirm.Scope, step kopskeyset.Step, keysets []kopskeyset.State) confirm.Request {
	var facts []string
	for _, keyset := range keysets {
		facts = append(facts, keyset.Name, keyset.Version(), confirm.TimeFact(keyset.Modified))
	}

	switch step {
	case kopskeyset.Promote:
		return scope.Request(confirm.PromoteKeys, "sign with the new keys, which replaces the nodes again", facts...)
	case kopskeyset.Distrust:
		return scope.Request(confirm.DistrustKeys, "stop trusting the old keys, which replaces the nodes again", facts...)
	default:
		return confirm.Request{}
	}
}

// askToConfirm says what clients need before a step, and how to go on.
func askToConfirm(in Input, step kopskeyset.Step, keysets []kopskeyset.State, ids string, isRequested bool) condition.Condition {
	names := listNames(keysets)
	hasCA := slices.Contains(names, kopskeyset.KubernetesCA)
	hasTokens := slices.Contains(names, kopskeyset.ServiceAccount)
	hasEtcd := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "etcd-clients-ca") })
	export := "kops export kubeconfig " + in.Plan.Cluster

	var tasks []string
	need := func(isNeeded bool, task string) {
		if isNeeded {
			tasks = append(tasks, task+"; ")
		}
	}
	if step == kopskeyset.Promote {
		need(hasCA, "give all clients the new CA certificate ("+export+")")
		need(hasTokens && !hasCA, "give whatever verifies tokens the new key (kubectl get --raw /openid/v1/jwks)")
		need(hasEtcd && !hasCA, "give your own clients of etcd the new CA certificate, which /etc/kubernetes/pki has on the control plane")
	} else {
		need(hasCA, "give all clients new credentials ("+export+" --admin)")
		need(hasTokens, "replace long-lived service account tokens (kubectl create token)")
		need(hasEtcd && !hasCA, "give your own clients of etcd new certificates")
	}

	prepare := "no client needs anything, so "
	if len(tasks) > 0 {
		prepare = strings.Join(tasks, "") + "then "
	}

	if isRequested {
		return condition.Of(condition.RotationUnconfirmed, "step", step, "keysets", describeKeysets(keysets), "prepare", prepare, "confirm", ids)
	}
	return condition.Of(condition.RotationLeftOpen, "step", step, "keysets", describeKeysets(keysets), "prepare", prepare, "confirm", ids)
}

// Request returns the write for an operator who asks for a step, or what it waits for. Both are zero if no keyset is ready for that
// step. keysets are those to choose from. cluster must have Live.
func Request(
	cluster Cluster, confirmations *confirm.Ledger, step kopskeyset.Step, keysets []kopskeyset.State,
) (kopskeyset.Write, condition.Condition) {
	// The gate comes first, because the keysets may not be known before the plan is applied.
	if wait := condition.First(checkNodes(cluster, step, keysets), checkControlPlane(cluster, step)); wait.IsSet() {
		return kopskeyset.Write{}, wait
	}

	ready := filterKeysets(keysets, func(keyset kopskeyset.State) bool {
		isStaged := keyset.Staged.ID != ""
		return map[kopskeyset.Step]bool{kopskeyset.Add: !isStaged, kopskeyset.Promote: isStaged, kopskeyset.Distrust: len(keyset.Older) > 0}[step]
	})
	if len(ready) == 0 {
		return kopskeyset.Write{}, condition.Condition{}
	}
	if wait := condition.First(checkTokens(cluster, confirmations, step, ready), checkLive(cluster, step, ready)); wait.IsSet() {
		return kopskeyset.Write{}, wait
	}
	return kopskeyset.NewWrite(step, ready), condition.Condition{}
}

// Carry returns the actions of a write. hasLaterSteps is set if the plan has others, which were planned with the old keys.
func Carry(write kopskeyset.Write, hasLaterSteps bool) action.Decision {
	decision := action.Do(action.CheckPause{}, action.ConfirmCommit{}, action.RotateKeys{Write: write})
	if hasLaterSteps {
		return decision.ThenWait(condition.Of(condition.LeftToNext, "why", "the keysets are written"))
	}
	return decision
}

func filterKeysets(keysets []kopskeyset.State, keep func(kopskeyset.State) bool) []kopskeyset.State {
	return slices.DeleteFunc(slices.Clone(keysets), func(keyset kopskeyset.State) bool { return !keep(keyset) })
}

func listNames(keysets []kopskeyset.State) (names []string) {
	for _, keyset := range keysets {
		names = append(names, keyset.Name)
	}
	return names
}

// describeKeysets returns the names as the details of a message.
func describeKeysets(keysets []kopskeyset.State) condition.Long {
	return condition.Long{Whole: ": " + strings.Join(listNames(keysets), ", ")}
}
