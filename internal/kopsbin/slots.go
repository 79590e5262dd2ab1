package kopsbin

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/internal/sandbox"
)

// MaxProcesses is the maximum number of concurrent kops processes. Half of the slots are for pull requests, and half for
// everything else. The Helm chart's memory limit allows for that many processes at their own limit.
const MaxProcesses = 4

// These semaphores are global, because the memory limit applies to the whole process. Waiters are served in FIFO order.
var (
	branchSlots      = make(chan struct{}, MaxProcesses/2)
	pullRequestSlots = make(chan struct{}, MaxProcesses/2)
)

// A tenant is the party that kops runs for: a pull request, a CLI command, or by default the merged commits.
type tenant struct {
	// slots are the semaphores that each run must acquire, in this order.
	slots []chan struct{}
	fork  bool
}

type tenantKey struct{}

// ForPullRequest returns the context for all work on one pull request. It allows one kops process at a time, so the pull
// request leaves a slot for other pull requests, and takes none from merged commits. For a fork, kops is never downloaded, and
// never runs without the sandbox.
func ForPullRequest(ctx context.Context, fork bool) context.Context {
	ownSlot := make(chan struct{}, 1)
	return context.WithValue(ctx, tenantKey{}, tenant{slots: []chan struct{}{ownSlot, pullRequestSlots}, fork: fork})
}

// WithProcesses returns a context that allows n concurrent kops processes, independently of [MaxProcesses]. It is for CLI
// commands, which do not share the service's memory limit.
func WithProcesses(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant{slots: []chan struct{}{make(chan struct{}, n)}})
}

func tenantOf(ctx context.Context) tenant {
	if t, set := ctx.Value(tenantKey{}).(tenant); set {
		return t
	}
	return tenant{slots: []chan struct{}{branchSlots}}
}

// acquireSlot waits until the context's tenant may start kops, and returns a function that frees the slot. For a fork, it
// returns an error if the sandbox is not enforced.
func acquireSlot(ctx context.Context) (release func(), err error) {
	owner := tenantOf(ctx)
	if err := sandbox.Check(); err != nil && owner.fork {
		return nil, fmt.Errorf("kops does not run for a fork, because the sandbox is not enforced: %w", err)
	}

	taken := 0
	release = func() {
		for _, slots := range owner.slots[:taken] {
			<-slots
		}
	}

	for _, slots := range owner.slots {
		select {
		case slots <- struct{}{}:
			taken++
		case <-ctx.Done():
			release()
			return nil, fmt.Errorf("wait for other runs of kops: %w", ctx.Err())
		}
	}
	return release, nil
}
