// Package action defines what an operation can decide to do.
//
// Operations are pure functions that return these values. Package apply carries them out.
package action

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
)

// A Decision is what an operation wants done now. The zero value means that its work is complete.
type Decision struct {
	// Actions are carried out in order. The first that fails or has to wait ends the decision.
	Actions []Action
	// Wait is what the operation waits for after them. Failure is set instead if waiting cannot help.
	Wait, Failure condition.Condition
}

// Do returns the decision to carry out the actions.
func Do(actions ...Action) Decision { return Decision{Actions: actions} }

// Wait returns the decision to wait. It is the zero decision for the zero condition.
func Wait(why condition.Condition) Decision { return Decision{Wait: why} }

// Then appends the next decision, unless d waits or fails.
func (d Decision) Then(next Decision) Decision {
	if d.Err() != nil {
		return d
	}
	next.Actions = slices.Concat(d.Actions, next.Actions)
	return next
}

// ThenWait makes d wait after its actions, unless it already waits or fails.
func (d Decision) ThenWait(why condition.Condition) Decision { return d.Then(Wait(why)) }

// Err returns a [*condition.FailureError], a [*condition.WaitError], or nil if the work is complete after the actions.
func (d Decision) Err() error {
	switch {
	case d.Failure.IsSet():
		return condition.Fail(d.Failure)
	case d.Wait.IsSet():
		return condition.Wait(d.Wait)
	}
	return nil
}

// String names the actions and the condition's code, as in "ScaleToZero wait:InstancesEnding". It is safe to log, because it
// leaves out the actions' fields.
func (d Decision) String() string {
	words := listNames(d.Actions)
	switch {
	case d.Failure.IsSet():
		words = append(words, "fail:"+string(d.Failure.MessageID))
	case d.Wait.IsSet():
		words = append(words, "wait:"+string(d.Wait.MessageID))
	}
	return strings.Join(words, " ")
}

// listNames flattens the lists among the actions. A question mark follows each action whose failure is ignored.
func listNames(actions []Action) (names []string) {
	for _, a := range actions {
		switch a := a.(type) {
		case Each:
			names = append(names, listNames(a)...)
		case BestEffort:
			for _, name := range listNames(a) {
				names = append(names, name+"?")
			}
		default:
			names = append(names, strings.TrimPrefix(fmt.Sprintf("%T", a), "action."))
		}
	}
	return names
}
