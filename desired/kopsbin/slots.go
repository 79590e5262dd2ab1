package kopsbin

import (
	"context"
	"fmt"

	"github.com/quorate/quorate/internal/sandbox"
)

// MaxProcesses is how many kops processes run at once. Half of them are for pull requests, and half for all else.
// The chart's memory limit has room for that many at their limit.
const MaxProcesses = 4

// The slots belong to the process, like its memory limit. Waiters get them in the order in which they came.
var (
	branchSlots      = make(chan struct{}, MaxProcesses/2)
	pullRequestSlots = make(chan struct{}, MaxProcesses/2)
)

// A tenant is on whose behalf kops runs.
type tenant struct {
	// slots are taken in order.
	slots []chan struct{}
	fork  bool
}

type tenantKey struct{}

// ForPullRequest returns the context for all work on one pull request. With it, one kops runs at a time, so the pull request
// leaves a slot to the others, and takes none from merged commits. For a fork, kops is never downloaded and never runs unconfined.
func ForPullRequest(ctx context.Context, fork bool) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant{[]chan struct{}{make(chan struct{}, 1), pullRequestSlots}, fork})
}

// WithProcesses returns a context with n slots of its own. It is for a command, which has no memory limit to share with others.
func WithProcesses(ctx context.Context, n int) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant{slots: []chan struct{}{make(chan struct{}, n)}})
}

func tenantOf(ctx context.Context) tenant {
	if t, set := ctx.Value(tenantKey{}).(tenant); set {
		return t
	}
	return tenant{slots: []chan struct{}{branchSlots}}
}

// acquireSlot waits until the context's tenant may start kops.
func acquireSlot(ctx context.Context) (release func(), err error) {
	t := tenantOf(ctx)
	taken := 0
	if err := CheckSandbox(); err != nil && t.fork {
		return nil, fmt.Errorf("kops does not run for a fork, because the sandbox is not enforced: %w", err)
	}
	release = func() {
		for _, slots := range t.slots[:taken] {
			<-slots
		}
	}
	for _, slots := range t.slots {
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

// CheckSandbox returns nil if the kernel confines kops on this host, and otherwise the reason.
func CheckSandbox() error { return sandbox.Check() }
