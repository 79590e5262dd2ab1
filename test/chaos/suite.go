package chaos

import (
	"context"
	"io"
	"slices"
	"sync"
)

// A Part selects which half of the suite to run.
type Part string

// The parts of the suite. The gate test alone is much faster.
const (
	Both     Part = "both"
	OnlyRuns Part = "runs"
	OnlyGate Part = "gate"
)

// A Suite is a queue of plans that several players share.
type Suite struct {
	kops Kops
	part Part

	mu      sync.Mutex
	pending []Plan
}

// NewSuite returns a suite with the given plans.
func NewSuite(k Kops, part Part, plans []Plan) *Suite {
	return &Suite{kops: k, part: part, pending: plans}
}

// A Player executes plans one after another. It reuses the stage of the previous run, because building one takes as long as a
// run. It keeps only one stage, because the etcd members of an idle stage also use CPU.
type Player struct {
	*Suite
	stage *Stage
}

// Player returns a new player, which can run concurrently with the others. The caller must close it.
func (s *Suite) Player() *Player { return &Player{Suite: s} }

const (
	// maxRunsPerStage limits the reuse of a stage, because its etcd logs and the region's memory keep growing.
	maxRunsPerStage = 12
	// runsBeforeGrowth is how many runs a stage should have before its control plane grows. Growth is irreversible, so the
	// rollouts of three nodes come first.
	runsBeforeGrowth = 5
)

// Next removes and returns the plan that best fits the player's stage. ok is false if no plans are left.
func (p *Player) Next() (plan Plan, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.pending) == 0 {
		return plan, false
	}
	best := 0
	for i := range p.pending {
		if p.fitScore(p.pending[i].Course) > p.fitScore(p.pending[best].Course) {
			best = i
		}
	}
	plan = p.pending[best]
	p.pending = slices.Delete(p.pending, best, best+1)
	return plan, true
}

func (p *Player) fitScore(c Course) int {
	members, runs := Roll.Before, 0
	if p.stage != nil {
		members, runs = p.stage.memberLetters, p.stage.runs
	}
	switch {
	case c.Before != members:
		return 0
	case c.grows() != (runs >= runsBeforeGrowth):
		return 1
	}
	return 2
}

// Play executes a plan, and concurrently the gate test with the same seed. An error means that one of them could not be run.
func (p *Player) Play(ctx context.Context, plan Plan, stderr io.Writer) (RunResult, error) {
	var gateResult RunResult
	var gateErr error
	var wg sync.WaitGroup
	if p.part != OnlyRuns {
		wg.Go(func() { gateResult.Figures, gateResult.Broken, gateErr = RunGateTest(ctx, plan.Seed) })
	}
	v, err := RunResult{Plan: plan}, error(nil)
	if p.part != OnlyGate {
		v, err = p.runPlan(ctx, plan, stderr)
	}
	wg.Wait()
	if err != nil {
		return v, err
	}
	v.Figures.Add(gateResult.Figures)
	v.Broken = append(v.Broken, gateResult.Broken...)
	return v, gateErr
}

func (p *Player) runPlan(ctx context.Context, plan Plan, stderr io.Writer) (RunResult, error) {
	if err := p.ensureStage(ctx, plan.Course.Before); err != nil {
		return RunResult{Plan: plan}, err
	}
	v, err := executePlan(ctx, p.stage, plan, stderr)
	p.stage.memberLetters = plan.Course.After
	p.stage.runs++
	if err != nil || len(v.Broken) > 0 || p.stage.runs == maxRunsPerStage {
		p.Close()
	}
	return v, err
}

// ensureStage builds a new stage, unless the current one has the given control-plane nodes.
func (p *Player) ensureStage(ctx context.Context, members string) error {
	if p.stage != nil && p.stage.memberLetters == members {
		return nil
	}
	p.Close()
	s, err := NewStage(p.kops)
	if err != nil {
		return err
	}
	s.memberLetters, s.machineType = members, machineTypes[0]
	if err := s.Build(ctx, manifest(members, s.machineType)); err != nil {
		s.Close()
		return err
	}
	p.stage = s
	return nil
}

// Close closes the player's stage.
func (p *Player) Close() {
	if p.stage != nil {
		p.stage.Close()
		p.stage = nil
	}
}
