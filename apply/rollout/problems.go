package rollout

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/topology"
)

// findProblems fills in t.problems with the regressions of this observation, and t.warnings with the failures that are in the
// baseline.
func (t *Tracker) findProblems() {
	failures := slices.DeleteFunc(health.Validate(t.cluster()), func(failure health.Failure) bool {
		ignored := t.isIgnored(failure.Instance.ID) || t.isIgnored(failure.Pod.Workload)
		unschedulableByDesign := failure.Instance.ID == "" && !t.wantsWorkers()
		return ignored || unschedulableByDesign
	})
	regressions, known := t.Record.Baseline.splitFailures(failures)

	for _, failure := range known {
		t.warnings = append(t.warnings, failure.Summary.Short)
	}
	for _, failure := range regressions {
		isNodeSpecific := failure.Instance.ID != "" && (failure.Pod.Name == "" || failure.Pod.PerNode)
		switch {
		case !isNodeSpecific:
			t.addProblem(failure.Pod.Workload, newProblem(failure))
		case t.isTouched(failure.Instance):
			t.addProblem(failure.Instance.ID, newProblem(failure))
		}
	}

	if t.Record.Active {
		t.findTargetProblems()
	}
	for workload, failure := range t.ledger.ReopenFailing() {
		t.addProblem(evictedPrefix+workload, newShortfall(workload, failure))
	}
	t.strays = t.ledger.ListStrays()
	t.findLabelProblems()
	t.findAddonProblems()
	t.findCheckProblems()
}

func newProblem(failure health.Failure) Problem {
	return Problem{
		Text:     failure.Summary.Whole,
		Short:    failure.Summary.Short,
		IgnoreAs: cmp.Or(failure.Pod.Workload, failure.Instance.ID),
		Node:     failure.Pod.Name == "",
		Starting: !failure.Pod.IsCrashing(),
	}
}

// addProblem records a problem, unless the subject already has one or the problem is ignored.
func (t *Tracker) addProblem(id string, problem Problem) {
	if _, has := t.problems[id]; !has && !t.isIgnored(problem.IgnoreAs) {
		t.problems[id] = problem
	}
}

// isTouched reports whether a failure of the instance may be due to the rollout. As in kops, the nodes of other worker groups
// do not count. actual/health still reports them.
func (t *Tracker) isTouched(instance topology.Instance) bool {
	if !t.Record.Active || t.Record.TouchesAll {
		return true
	}
	return instance.Role != topology.Worker || t.Record.Touched[instance.Owner()]
}

// wantsWorkers reports whether the cluster should have any worker. Without workers, pods such as CoreDNS cannot be scheduled.
func (t *Tracker) wantsWorkers() bool {
	hasWorkers := func(group trackedGroup) bool {
		return group.Role == topology.Worker && max(group.Min, group.Desired) > 0
	}
	isKarpenterNode := func(instance topology.Instance) bool { return instance.NodePool != "" && !instance.IsGone() }
	return slices.ContainsFunc(t.plan.groups, hasWorkers) || slices.ContainsFunc(t.in.Instances, isKarpenterNode)
}

// findAddonProblems records a problem for each changed addon that the control plane has not applied yet.
func (t *Tracker) findAddonProblems() {
	if !t.wantsWorkers() {
		return // kops records an addon only when its pods run
	}

	for name, addon := range t.Record.Addons {
		problem := Problem{
			Text:     "addon " + name + " has not been applied by the control plane",
			Short:    "addon " + name + " is not applied",
			IgnoreAs: addonPrefix + name,
		}
		if err := t.in.Kubernetes.AddonsErr; err != nil {
			problem.Text = "addon " + name + ": " + err.Error()
			problem.Short = err.Error()
			problem.Unknown = true
		}
		if problem.Unknown || !addon.isApplied(t.in.Kubernetes.Addons[name]) {
			t.addProblem(problem.IgnoreAs, problem)
		}
	}
}
