package status

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var (
	noon     = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	nodes    = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}
	rollPlan = diff.Plan{Changes: []diff.Change{{Ref: nodes, Effect: diff.Roll}}}
)

func conditionOf(code condition.MessageID) condition.Condition { return condition.Of(code) }

func waitingFor(codes ...condition.MessageID) Input {
	in := Input{Plan: rollPlan, AppliesPlan: true}
	for _, code := range codes {
		in.Report.Outcomes = append(in.Report.Outcomes, apply.Outcome{Ref: nodes, State: apply.Waiting, Reason: conditionOf(code)})
	}
	return in
}

func haltedWith(code condition.MessageID, retryID string) Input {
	in := waitingFor(condition.RollStillHalted)
	in.Report.Repairs = []apply.Repair{{Remediation: action.Remediation{Reason: condition.Of(code, "confirm", retryID)}}}
	in.Report.Halts = []apply.Halt{{Reason: condition.Of(condition.RollHalted, "confirm", retryID), IsFinal: true}}
	return in
}

func blockedBy(code condition.MessageID, refused bool) Input {
	in := waitingFor(code)
	in.Report.Paused = conditionOf(code)
	in.Blocker = Blocker{Active: true, Reason: conditionOf(code), Refused: refused}
	return in
}

func TestBuild(t *testing.T) {
	paused := waitingFor(condition.Paused)
	paused.Pause, paused.Report.Paused = conditionOf(condition.Paused), conditionOf(condition.Paused)
	rollingWithDrift := waitingFor(condition.InstanceReplaced)
	rollingWithDrift.Drift.Reported = conditionOf(condition.DriftBlocked)
	type want struct {
		Sync    Sync
		Code    condition.MessageID
		Requeue Requeue
	}
	for name, c := range map[string]struct {
		in   Input
		want want
	}{
		"nothing to do":            {Input{}, want{Synced, "", RequeueNever}},
		"the steps are done":       {Input{Plan: rollPlan}, want{Progressing, "", RequeueSoon}},
		"an instance is replaced":  {waitingFor(condition.InstanceReplaced), want{Progressing, condition.InstanceReplaced, RequeueSoon}},
		"a later drain is overdue": {waitingFor(condition.InstanceReplaced, condition.DrainOverdue), want{Blocked, condition.DrainOverdue, RequeueSoon}},
		"the gate is closed":       {waitingFor(condition.ChangeGated), want{Progressing, condition.ChangeGated, RequeueSoon}},
		"a rollback":               {haltedWith(condition.GroupStepsBack, ""), want{Progressing, condition.GroupStepsBack, RequeueSoon}},
		"a halt":                   {haltedWith(condition.RollHalted, ""), want{Blocked, condition.RollHalted, RequeueNever}},
		"a pause":                  {paused, want{Paused, condition.Paused, RequeueNever}},
		"a pause without changes":  {Input{Pause: conditionOf(condition.Paused)}, want{Paused, condition.Paused, RequeueNever}},
		"a window":                 {blockedBy(condition.OutsideWindows, false), want{Waiting, condition.OutsideWindows, RequeueNever}},
		"a refusal by the rules":   {blockedBy(condition.DestroysTooMuch, true), want{Blocked, condition.DestroysTooMuch, RequeueNever}},
		"a forbidden change":       {Input{Refusals: []condition.Condition{conditionOf(condition.VolumeShrinks)}, Plan: rollPlan}, want{Blocked, condition.VolumeShrinks, RequeueNever}},
		"invalid manifests":        {Input{Failure: conditionOf(condition.ManifestInvalid)}, want{Blocked, condition.ManifestInvalid, RequeueFailed}},
		"AWS is unreachable":       {Input{Failure: conditionOf(condition.AWSUnreachable)}, want{Failed, condition.AWSUnreachable, RequeueFailed}},
		"another process":          {Input{Failure: conditionOf(condition.LeaseHeld), Locked: true}, want{Waiting, condition.LeaseHeld, RequeueSoon}},
		"reported drift":           {Input{Drift: Drift{Reported: conditionOf(condition.DriftBlocked)}}, want{Blocked, condition.DriftBlocked, RequeueNever}},
		"drift beside a rollout":   {rollingWithDrift, want{Progressing, condition.InstanceReplaced, RequeueSoon}},
		"the cluster is unreachable": {
			Input{Drift: Drift{Known: true}, Report: apply.Report{NotReady: []condition.Condition{conditionOf(condition.KubernetesSilent)}}},
			want{Waiting, condition.KubernetesSilent, RequeueUnreachable},
		},
	} {
		s := Build(c.in)
		if d := cmp.Diff(c.want, want{s.Sync, s.SyncReason().MessageID, s.Reconcile.Requeue}); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func TestEvents(t *testing.T) {
	withHealth := func(in Input, state health.State, code condition.MessageID) Status {
		in.Health = health.Report{State: state, Findings: []condition.Condition{conditionOf(code)}, ObservedAt: noon}
		return Build(in)
	}
	healthy := func(in Input) Status { return withHealth(in, health.Healthy, "") }
	var (
		ok          = healthy(Input{})
		down        = withHealth(Input{}, health.Down, condition.QuorumLost)
		degraded    = withHealth(Input{}, health.Degraded, condition.SystemPodFailing)
		workerDown  = withHealth(Input{}, health.Degraded, condition.WorkerDown)
		unknown     = withHealth(Input{}, health.Unknown, condition.ClusterUnreachable)
		invalid     = healthy(Input{Failure: conditionOf(condition.ManifestInvalid)})
		failing     = healthy(Input{Failure: conditionOf(condition.AWSUnreachable)})
		locked      = healthy(Input{Failure: conditionOf(condition.LeaseHeld), Locked: true})
		rolling     = healthy(waitingFor(condition.InstanceReplaced))
		overdue     = healthy(waitingFor(condition.DrainOverdue))
		halts       = healthy(waitingFor(condition.RollHalts))
		rollingBack = healthy(haltedWith(condition.GroupStepsBack, "retry-1"))
		halted      = healthy(haltedWith(condition.RollHalted, "retry-1"))
		restoring   = withHealth(Input{}, health.Down, condition.RestoreInProgress)
	)
	restoring.Health.Expected = true
	observedOnce := func(s Status) Status {
		s.Name = "observed once"
		return s
	}
	twoProblems := withHealth(Input{}, health.Degraded, condition.WorkerDown)
	twoProblems.Health.Findings = append(twoProblems.Health.Findings, conditionOf(condition.SystemPodFailing).WithSince(noon.Add(10*time.Minute)))
	twoWorkloads := withHealth(Input{}, health.Degraded, condition.SystemPodFailing)
	twoWorkloads.Health.Findings = append(twoWorkloads.Health.Findings, condition.Condition{Code: condition.CodeSystemPodFailing, MessageID: condition.SystemPodFailing, About: "coredns", Since: noon.Add(90 * time.Second)})
	workerAndControlPlane := withHealth(Input{}, health.Degraded, condition.ControlPlaneNodeDown)
	workerAndControlPlane.Health.Findings = append(workerAndControlPlane.Health.Findings, conditionOf(condition.WorkerDown).WithSince(noon))
	otherTypo := healthy(Input{Failure: condition.Of(condition.ManifestInvalid, "why", "another typo")})
	booting := healthy(Input{})
	booting.Health.Pending = []condition.Condition{conditionOf(condition.WorkerDown)}
	noAccess := withHealth(Input{}, health.Unknown, condition.HealthNoAccess)
	noAccess.Health.Expected = true
	invalidWhileDegraded := withHealth(Input{Failure: conditionOf(condition.ManifestInvalid)}, health.Degraded, condition.SystemPodFailing)
	noGit := rolling.WithRepositoryFailure(conditionOf(condition.RepositoryUnreachable))
	type period struct {
		status  Status
		seconds int
	}
	for name, c := range map[string]struct {
		periods []period // the status is observed every 30 s
		want    []string
	}{
		"a single observation of an outage": {[]period{{observedOnce(down), 60}, {ok, 60}}, nil},
		"a single observation of health":    {[]period{{down, 60}, {observedOnce(ok), 60}, {down, 60}}, []string{"30 down QuorumLost"}},
		"a second problem":                  {[]period{{workerDown, 600}, {twoProblems, 600}}, []string{"300 degraded WorkerDown", "660 degraded SystemPodFailing"}},
		"its successor boots":               {[]period{{workerDown, 330}, {booting, 270}, {ok, 60}}, []string{"300 degraded WorkerDown", "630 recovered WorkerDown"}},
		"without credentials":               {[]period{{degraded, 90}, {noAccess, 600}}, []string{"60 degraded SystemPodFailing", "120 recovered SystemPodFailing"}},
		"Git fails in a rollout":            {[]period{{noGit, 900}, {ok, 30}}, []string{"60 failed RepositoryUnreachable", "900 recovered RepositoryUnreachable"}},
		"a control-plane node hides no worker": {
			periods: []period{{workerAndControlPlane, 600}},
			want:    []string{"60 degraded ControlPlaneNodeDown", "300 degraded WorkerDown"},
		},
		"two typos while degraded": {
			[]period{{invalidWhileDegraded, 30}, {degraded, 90}, {invalidWhileDegraded, 30}},
			[]string{"0 blocked ManifestInvalid", "60 degraded SystemPodFailing", "120 blocked ManifestInvalid"},
		},
		"a second workload fails":  {[]period{{degraded, 90}, {twoWorkloads, 600}}, []string{"60 degraded SystemPodFailing", "150 degraded SystemPodFailing"}},
		"a second typo":            {[]period{{invalid, 60}, {otherTypo, 60}}, []string{"0 blocked ManifestInvalid", "60 blocked ManifestInvalid"}},
		"a rollout":                {[]period{{rolling, 3600}, {ok, 60}}, nil},
		"a short outage":           {[]period{{down, 30}, {ok, 60}}, nil},
		"an outage":                {[]period{{down, 600}, {ok, 60}}, []string{"30 down QuorumLost", "630 recovered QuorumLost"}},
		"it looks unreachable":     {[]period{{unknown, 30}, {down, 30}, {unknown, 600}}, []string{"30 down QuorumLost"}},
		"it improves":              {[]period{{down, 60}, {degraded, 600}}, []string{"30 down QuorumLost", "120 recovered QuorumLost", "120 degraded SystemPodFailing"}},
		"a restore is no recovery": {[]period{{down, 60}, {restoring, 600}, {ok, 60}}, []string{"30 down QuorumLost", "690 recovered QuorumLost"}},
		"a planned restore":        {[]period{{restoring, 600}, {ok, 60}}, nil},
		"unknown for a minute":     {[]period{{unknown, 60}, {ok, 30}, {unknown, 90}}, []string{"150 unknown ClusterUnreachable"}},
		"a crash loop":             {[]period{{degraded, 90}, {ok, 30}, {degraded, 90}}, []string{"60 degraded SystemPodFailing"}},
		"a spot interruption":      {[]period{{workerDown, 240}, {ok, 60}}, nil},
		"a worker stays down":      {[]period{{workerDown, 600}}, []string{"300 degraded WorkerDown"}},
		"a typo, and its fix":      {[]period{{invalid, 600}, {ok, 30}}, []string{"0 blocked ManifestInvalid", "600 recovered ManifestInvalid"}},
		"the fix starts a rollout": {[]period{{invalid, 30}, {rolling, 600}}, []string{"0 blocked ManifestInvalid", "330 recovered ManifestInvalid"}},
		"a fix during an outage":   {[]period{{invalid, 30}, {down, 600}}, []string{"0 blocked ManifestInvalid", "60 down QuorumLost"}},
		"one failed reconcile":     {[]period{{failing, 30}, {ok, 30}, {failing, 30}}, nil},
		"AWS stays unreachable":    {[]period{{failing, 600}, {locked, 600}}, []string{"60 failed AWSUnreachable"}},
		"a drain cannot end":       {[]period{{overdue, 90}, {rolling, 60}, {overdue, 90}}, []string{"60 blocked DrainBlocked"}},
		"a halt has its remedy":    {[]period{{halts, 30}, {rollingBack, 60}, {halted, 600}}, []string{"30 halted RollHalted"}},
		"a retry is no recovery":   {[]period{{halted, 30}, {rolling, 900}, {halted, 30}, {rolling, 30}, {ok, 30}}, []string{"0 halted RollHalted", "930 halted RollHalted", "990 recovered RollHalted"}},
	} {
		var incidents Incidents
		var got []string
		second := 0
		for _, p := range c.periods {
			for end := second + p.seconds; second < end; second += 30 {
				now, current := noon.Add(time.Duration(second)*time.Second), p.status
				if current.Name != "observed once" {
					current.Health.ObservedAt = now
				}
				for _, e := range incidents.Observe(current, now) {
					got = append(got, fmt.Sprint(second, " ", e.Kind, " ", e.Code))
				}
			}
		}
		if d := cmp.Diff(c.want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func TestAFailedStepHidesNoOtherKindOfFailure(t *testing.T) {
	in := waitingFor(condition.AccessDenied, condition.AccessDenied, condition.RequestFailed)
	for i := range in.Report.Outcomes {
		in.Report.Outcomes[i].State = apply.Failed
	}

	var got []condition.MessageID
	for _, p := range Build(in).listProblems() {
		got = append(got, p.why.MessageID)
	}
	if d := cmp.Diff([]condition.MessageID{condition.AccessDenied, condition.RequestFailed}, got); d != "" {
		t.Errorf("problems (-want +got):\n%s", d)
	}
}

func TestProgressDeadline(t *testing.T) {
	stalled := func(in Input) Input {
		in.Report.StalledFor = 21 * time.Minute
		return in
	}
	baking := waitingFor(condition.CanaryBaking)
	baking.Report.Outcomes[0].Reason.Until = noon
	atLimit := waitingFor(condition.WriteNotEffective)
	atLimit.Report.AtLimit = true

	type want struct {
		Sync    Sync
		Code    condition.MessageID
		Requeue Requeue
	}
	exceeded := want{Blocked, condition.ProgressDeadlineExceeded, RequeueSoon}

	for name, tc := range map[string]struct {
		in   Input
		want want
	}{
		"a wait never ends":            {stalled(waitingFor(condition.CanaryFirst)), exceeded},
		"the steps are done each time": {stalled(Input{Plan: rollPlan}), exceeded},
		"a rollback never ends":        {stalled(haltedWith(condition.GroupStepsBack, "")), exceeded},
		"beside a stopped write":       {stalled(waitingFor(condition.CanaryFirst, condition.WriteNotEffective)), exceeded},
		"a bake time keeps restarting": {stalled(baking), exceeded},
		"Karpenter replaces no node":   {stalled(waitingFor(condition.KarpenterLags)), exceeded},
		"Karpenter is replacing nodes": {waitingFor(condition.KarpenterLags), want{Waiting, condition.KarpenterLags, RequeueSoon}},
		"a bake time":                  {baking, want{Waiting, condition.CanaryBaking, RequeueSoon}},
		"the cause is known":           {stalled(waitingFor(condition.DrainOverdue)), want{Blocked, condition.DrainOverdue, RequeueSoon}},
		"only a stopped write is left": {atLimit, want{Blocked, condition.WriteNotEffective, RequeueNever}},
	} {
		s := Build(tc.in)
		if d := cmp.Diff(tc.want, want{s.Sync, s.SyncReason().MessageID, s.Reconcile.Requeue}); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}

func TestReportedDriftBlocksAClusterWhoseCommitWaits(t *testing.T) {
	withDrift := func(in Input) Status {
		in.Drift.Reported = conditionOf(condition.DriftBlocked)
		return Build(in).WithDriftFirst()
	}
	frozen := blockedBy(condition.OutsideWindows, false)

	if got := withDrift(frozen); got.Sync != Blocked || !got.SyncReason().Is(condition.DriftBlocked) || len(got.Conditions) != 2 {
		t.Errorf("beside a closed window: %s for %s, want Blocked for the drift, and then the window", got.Sync, got.Conditions)
	}
	if got := Build(frozen).WithDriftFirst(); got.Sync != Waiting {
		t.Errorf("without drift: %s, want Waiting", got.Sync)
	}
	if got := withDrift(waitingFor(condition.InstanceReplaced)); got.Sync != Progressing {
		t.Errorf("beside a rollout: %s, want Progressing", got.Sync)
	}
}
