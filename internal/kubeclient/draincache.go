package kubeclient

import (
	"sync"

	policyv1 "k8s.io/api/policy/v1"
)

// A DrainCache holds the objects that the drains of one reconcile have in common, so that each is read once. It must not outlive the
// reconcile. The zero value is empty, and it is safe for concurrent use.
type DrainCache struct {
	budgets    onceMap[[]policyv1.PodDisruptionBudget]
	daemonSets onceMap[bool]
	owners     onceMap[string]
}

// A onceMap is [sync.OnceValues] for each of several keys.
type onceMap[T any] struct{ results sync.Map }

type onceResult[T any] struct {
	done  chan struct{}
	value T
	err   error
}

func (m *onceMap[T]) get(key string, read func() (T, error)) (T, error) {
	stored, isKnown := m.results.LoadOrStore(key, &onceResult[T]{done: make(chan struct{})})
	result := stored.(*onceResult[T])
	if isKnown {
		<-result.done // a wait for a mutex would stop the clock of testing/synctest
		return result.value, result.err
	}

	defer close(result.done)
	result.value, result.err = read()
	return result.value, result.err
}
