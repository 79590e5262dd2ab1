package availability

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/apply/disruption"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/netutil"
	"github.com/quorate/quorate/internal/topology"
)

// A Gate asks [Allow] at the moment of acting, and is the only issuer of a worker's permit. It lasts for one reconcile, and is safe for
// concurrent use.
type Gate struct {
	// Observe reads a group and the load balancers again.
	Observe    func(context.Context, topology.Ref) (Observation, error)
	Owed       Owed
	CheckPause disruption.PauseCheck

	// mu makes groups that roll in parallel ask one after the other. They may share a load balancer.
	mu netutil.Mutex
	// admitted has the workers that have been let go. The list of nodes may not show their cordons yet.
	admitted []string

	now        Observation
	group      topology.Ref
	observedAt time.Time
}

// Admit returns as many of a group's workers as may leave service together, and why the first of the others stays. From then on, the
// gate counts them as gone.
//
// Say two groups roll in parallel with maxUnavailable 1, and share a load balancer with 4 healthy targets. The first group's cordon
// takes a moment to show. If the gate forgot whom it has admitted, each group would see 4 targets and take one, and 2 would be left.
func (g *Gate) Admit(ctx context.Context, group topology.Ref, workers []string) (admitted []string, wait condition.Condition, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := g.refresh(ctx, group); err != nil {
		return nil, condition.Condition{}, err
	}

	for _, id := range workers {
		if why := Allow(g.now, g.Owed, append(admitted, id)); why.IsSet() {
			wait = condition.First(wait, why)
			continue
		}
		admitted = append(admitted, id)
	}

	g.admitted = append(g.admitted, admitted...)
	return admitted, wait, nil
}

// AdmitDetachment returns the verdict of [AllowDetachment] on the present.
func (g *Gate) AdmitDetachment(ctx context.Context, group topology.Ref) (condition.Condition, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := g.refresh(ctx, group); err != nil {
		return condition.Condition{}, err
	}
	return AllowDetachment(g.now, g.Owed, group), nil
}

// WithPermits returns a context in which each disruptive AWS call is sent only if [Allow] lets these workers go. A call that takes no
// worker out of service, such as a change of a group's settings, names none. Only a pause can stop it then.
func (g *Gate) WithPermits(ctx context.Context, phase disruption.Phase, group topology.Ref, workers ...string) context.Context {
	return disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
		if len(workers) == 0 {
			return g.CheckPause.Issue(ctx, disruption.WorkerGate, phase, time.Now())
		}

		g.mu.Lock()
		defer g.mu.Unlock()

		if err := g.refresh(ctx, group); err != nil {
			return nil, err
		}
		if wait := Allow(g.now, g.Owed, workers); wait.IsSet() {
			return nil, condition.Wait(wait)
		}
		return g.CheckPause.Issue(ctx, disruption.WorkerGate, phase, g.observedAt)
	})
}

// refresh observes again, unless a permit from the last observation would still have half of its time.
func (g *Gate) refresh(ctx context.Context, group topology.Ref) error {
	if group != g.group || time.Since(g.observedAt) > awscall.PermitTTL/2 {
		// An observation is as old as its first read. Say the nodes are listed, and a throttled load balancer answers 20 seconds later.
		// A node may have failed in between.
		startedAt := time.Now()
		now, err := g.Observe(ctx, group)
		if err != nil {
			return fmt.Errorf("check what still serves: %w", err)
		}
		g.now, g.group, g.observedAt = now, group, startedAt
	}

	for _, id := range g.admitted {
		if worker, exists := g.now.Workers[id]; exists {
			worker.Draining = true
			g.now.Workers[id] = worker
		}
	}
	return nil
}
