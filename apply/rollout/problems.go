package rollout

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/eviction"
	"github.com/quorate/quorate/internal/topology"
)

// A comparison is what one observation shows against the baseline.
type comparison struct {
	*view
	record *Record
	// problems has, by subject, the failures that did not exist before the rollout. warnings describes those that did.
	problems map[string]Problem
	warnings []string
}

// compareWithBaseline finds the problems of an observation. It first completes the baseline, if that is the first to show a part of it.
func compareWithBaseline(v *view, record *Record, ledger *eviction.Ledger) *comparison {
	c := &comparison{view: v, record: record, problems: map[string]Problem{}}
	if !record.Baseline.Observed {
		record.Baseline.recordFailures(v.cluster(), v.checks.Results)
		ledger.TakeBaseline()
	}

	failures := health.Validate(c.cluster())
	record.Baseline.endExcuses(c.cluster(), failures, v.checks.Results, v.in.At)

	failures = slices.DeleteFunc(failures, func(failure health.Failure) bool {
		ignored := c.isIgnored(failure.Instance.ID) || c.isIgnored(failure.Pod.Workload)
		unschedulableByDesign := failure.Instance.ID == "" && !c.wantsWorkers()
		return ignored || unschedulableByDesign
	})
	regressions, known := c.record.Baseline.splitFailures(failures)

	for _, failure := range known {
		c.warnings = append(c.warnings, failure.Summary.Short)
	}
	for _, failure := range regressions {
		isNodeSpecific := failure.Instance.ID != "" && (failure.Pod.Name == "" || failure.Pod.PerNode)
		switch {
		case !isNodeSpecific:
			c.addProblem(failure.Pod.Workload, newProblem(failure))
		case c.isTouched(failure.Instance):
			c.addProblem(failure.Instance.ID, newProblem(failure))
		}
	}

	c.findTargetProblems()
	for workload, failure := range ledger.ReopenFailing() {
		c.addProblem(evictedPrefix+workload, newShortfall(workload, failure))
	}
	c.findLabelProblems()
	c.findAddonProblems()
	c.findCheckProblems()
	return c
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
func (c *comparison) addProblem(id string, problem Problem) {
	if _, has := c.problems[id]; !has && !c.isIgnored(problem.IgnoreAs) {
		c.problems[id] = problem
	}
}

// isTouched reports whether a failure of the instance may be due to the rollout. As in kops, the nodes of other worker groups
// do not count. actual/health still reports them.
func (c *comparison) isTouched(instance topology.Instance) bool {
	if c.record.TouchesAll {
		return true
	}
	return instance.Role != topology.Worker || c.record.Touched[instance.Owner()]
}

// wantsWorkers reports whether the cluster should have any worker. Without workers, pods such as CoreDNS cannot be scheduled.
func (c *comparison) wantsWorkers() bool {
	hasWorkers := func(group trackedGroup) bool {
		return group.Role == topology.Worker && max(group.Min, group.Desired) > 0
	}
	isKarpenterNode := func(instance topology.Instance) bool { return instance.NodePool != "" && !instance.IsGone() }
	return slices.ContainsFunc(c.plan.groups, hasWorkers) || slices.ContainsFunc(c.in.Instances, isKarpenterNode)
}

// findAddonProblems records a problem for each changed addon that the control plane has not applied yet.
func (c *comparison) findAddonProblems() {
	if !c.wantsWorkers() {
		return // kops records an addon only when its pods run
	}

	for name, addon := range c.record.Addons {
		problem := Problem{
			Text:     "addon " + name + " has not been applied by the control plane",
			Short:    "addon " + name + " is not applied",
			IgnoreAs: addonPrefix + name,
		}
		if err := c.in.Kubernetes.AddonsErr; err != nil {
			problem.Text = "addon " + name + ": " + err.Error()
			problem.Short = err.Error()
			problem.Unknown = true
		}
		if problem.Unknown || !addon.isApplied(c.in.Kubernetes.Addons[name]) {
			c.addProblem(problem.IgnoreAs, problem)
		}
	}
}

// Checks are the results of the health checks that quorate.yaml sets for a cluster's environment.
type Checks struct {
	// Bake is how long everything must stay healthy after the first node of a role has been replaced.
	Bake    time.Duration
	Results []actual.CheckResult
	// AreEvaluated is false if Results is empty because no check was asked.
	AreEvaluated bool
}

// bakeSubject is the value of quorate.dev/ignore-health that skips the bake time, [Checks.Bake]. It is needed because shortening
// the bake time in quorate.yaml does not affect a change in progress.
const bakeSubject = "bake"

// findCheckProblems records a problem for each user check that is unknown or has started to fail.
func (c *comparison) findCheckProblems() {
	if !c.in.Mode.AppliesPlan() && len(c.checks.Results) == 0 { // the checks were not evaluated, so each keeps its last result
		for id, watch := range c.record.Watches {
			if strings.HasPrefix(id, checkPrefix) {
				c.addProblem(id, watch.Problem)
			}
		}
		return
	}

	for _, check := range c.checks.Results {
		if check.State == actual.CheckPassing {
			continue
		}

		text := "check " + check.Name + ": " + check.Message
		failedBefore := c.record.Baseline.Failing[checkPrefix+check.Name] > 0
		if check.State == actual.CheckFailing && failedBefore {
			c.warnings = append(c.warnings, text)
			continue
		}

		c.addProblem(checkPrefix+check.Name, Problem{
			Text:     text,
			Short:    text,
			IgnoreAs: checkPrefix + check.Name,
			Unknown:  check.State == actual.CheckUnknown,
		})
	}
}
