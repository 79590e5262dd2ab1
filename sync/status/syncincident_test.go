package status

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// about returns a condition whose cause is its subject.
func about(code condition.MessageID, subject string) condition.Condition {
	c := condition.Of(code)
	c.About = subject
	c.Decoded = &condition.Sentences{Cause: subject}
	return c
}

func withConditions(s Status, more ...condition.Condition) Status {
	s.Conditions = slices.Concat(s.Conditions, more)
	return s
}

func driftedIn(fields ...string) Status {
	drift := Drift{Reported: conditionOf(condition.DriftBlocked)}
	for _, field := range fields {
		drift.Findings = append(drift.Findings, about(condition.DriftBlocked, field))
	}
	return Build(Input{Drift: drift})
}

func failedWith(code condition.MessageID, subject string) Status {
	return Build(Input{Failure: about(code, subject)})
}

func haltOf(group string) condition.Condition {
	halt := about(condition.RollHalted, group)
	halt.Args = map[string]any{"confirm": "retry-" + group}
	return halt
}

func degradedBy(pods ...string) Status {
	report := health.Report{State: health.Degraded}
	for _, pod := range pods {
		report.Findings = append(report.Findings, about(condition.SystemPodFailing, pod))
	}
	return Build(Input{Health: report})
}

func warnedOf(message condition.MessageID, group string) Status {
	return Build(Input{Health: health.Report{State: health.Healthy}, Upkeep: upkeep.Report{{State: upkeep.Due, Why: about(message, group)}}})
}

func TestEachProblemIsReportedOnce(t *testing.T) {
	// The rule must not depend on a list of codes, so this one is made up.
	stuck := func(subject string) condition.Condition { return about("Stuck", subject).WithActor(condition.Operator) }
	noGit := func(s Status) Status { return s.WithRepositoryFailure(about(condition.RepositoryUnreachable, "git")) }
	var (
		rolling  = Build(waitingFor(condition.InstanceReplaced))
		paused   = Build(Input{Plan: rollPlan, Pause: conditionOf(condition.Paused)})
		expired  = failedWith(condition.CredentialsRefused, "a")
		exposed  = Build(Input{Drift: Drift{Findings: []condition.Condition{about(condition.UnmanagedRuleExposes, "ssh")}}})
		refusals = []condition.Condition{about(condition.VolumeShrinks, "a"), about(condition.VolumeShrinks, "b")}
		denied   = Build(Input{Refusals: []condition.Condition{about(condition.PermissionMissing, "terminate")}})
		unsigned = about(condition.CommitUnsigned, "head")
		typo     = about(condition.ManifestInvalid, "typo")
		stuckA   = withConditions(rolling, stuck("a"))
	)
	halted := Status{
		Sync:       Blocked,
		Conditions: []condition.Condition{haltOf("web"), about(condition.RollStillHalted, "batch")},
		Operation:  Operation{Halted: true, Halt: haltOf("web")},
	}
	halting := halted
	halting.Reconcile.Halts = true
	outage := withConditions(rolling, about(condition.QuorumLost, "a"), about(condition.KubernetesSilent, "b"))
	outage.Health = health.Report{State: health.Down, Findings: []condition.Condition{about(condition.QuorumLost, "etcd")}}

	type period struct {
		status  Status
		seconds int
	}
	for name, c := range map[string]struct {
		periods []period // the status is observed every 30 s
		want    []string
	}{
		"certificates are notified before they expire, when they may have, and when they are renewed": {
			periods: []period{
				{warnedOf(condition.CertificatesExpire, "nodes"), 600},
				{warnedOf(condition.CertificatesOverdue, "nodes"), 600},
				{Build(Input{}), 30},
			},
			want: []string{"0 warning nodes", "600 warning nodes", "1200 recovered nodes"},
		},
		"a CA is notified once, and is over when its rotation is": {
			periods: []period{
				{warnedOf(condition.AuthorityExpires, "kubernetes-ca"), 600},
				{warnedOf(condition.AuthorityRetires, "kubernetes-ca"), 600},
				{Build(Input{}), 30},
			},
			want: []string{"0 warning kubernetes-ca", "1200 recovered kubernetes-ca"},
		},
		"a rotation that no commit asks for is notified once": {
			periods: []period{
				{Build(Input{Health: health.Report{State: health.Healthy}, Rotation: Rotation{Wait: about(condition.RotationLeftOpen, "promote")}}), 600},
				{Build(Input{}), 30},
			},
			want: []string{"0 warning promote", "600 recovered the wait for a confirmation has ended"},
		},
		"a failure to read the instances renews no certificate": {
			periods: []period{{warnedOf(condition.CertificatesExpire, "nodes"), 60}, {expired, 600}, {warnedOf(condition.CertificatesExpire, "nodes"), 60}},
			want:    []string{"0 warning nodes", "120 failed a", "660 recovered a"},
		},
		"a second drift": {
			periods: []period{{driftedIn("max"), 60}, {driftedIn("max", "min"), 600}},
			want:    []string{"0 blocked max", "60 blocked min"},
		},
		"a drift returns while another stays": {
			periods: []period{{driftedIn("max", "min"), 60}, {driftedIn("max"), 60}, {driftedIn("max", "min"), 60}},
			want:    []string{"0 blocked max; also min", "60 recovered min", "120 blocked min"},
		},
		"a refusal returns after the rollout has started": {
			periods: []period{{denied, 120}, {rolling, 120}, {denied, 600}},
			want:    []string{"0 blocked terminate", "240 blocked terminate"},
		},
		"a failure hides a drift": {
			periods: []period{{driftedIn("max"), 60}, {expired, 600}, {driftedIn("max"), 60}},
			want:    []string{"0 blocked max", "120 failed a", "660 recovered a"},
		},
		"a rule exposes a synced cluster": {
			periods: []period{{exposed, 600}, {Build(Input{}), 30}},
			want:    []string{"0 blocked ssh", "600 recovered ssh"},
		},
		"a restart": {
			periods: []period{{driftedIn("max"), 60}, {NotReconciled("ha"), 600}, {driftedIn("max"), 60}},
			want:    []string{"0 blocked max"},
		},
		"Git is down while blocked": {
			periods: []period{{driftedIn("max"), 60}, {noGit(driftedIn("max")), 600}},
			want:    []string{"0 blocked max", "120 failed git"},
		},
		"Git is down twice while paused": {
			periods: []period{{noGit(paused), 120}, {paused, 60}, {noGit(paused), 120}},
			want:    []string{"60 failed git", "240 failed git"},
		},
		"Git is down while failed": {
			periods: []period{{expired, 120}, {noGit(expired), 600}},
			want:    []string{"60 failed a", "180 failed git"},
		},
		"a halt is notified once its rollback has begun": {
			periods: []period{{halting, 30}, {halted, 60}},
			want:    []string{"30 halted web"},
		},
		"Git is down while halted": {
			periods: []period{{halted, 60}, {noGit(halted), 600}},
			want:    []string{"0 halted web", "120 failed git"},
		},
		"Git stays down over a restart": {
			periods: []period{{noGit(rolling), 120}, {NotReconciled("ha"), 30}, {failedWith(condition.RepositoryUnavailable, "git"), 600}},
			want:    []string{"60 failed git"},
		},
		"a typo behind a refused head": {
			periods: []period{{OfRepository("", "", unsigned), 60}, {OfRepository("", "", unsigned, typo), 600}},
			want:    []string{"0 blocked head", "60 blocked typo"},
		},
		"a second failure has its own delay": {
			periods: []period{{expired, 120}, {failedWith(condition.RequestFailed, "b"), 120}},
			want:    []string{"60 failed a", "180 failed b"},
		},
		"a failure keeps changing": {
			periods: []period{{expired, 30}, {failedWith(condition.RequestFailed, "b"), 30}, {expired, 30}},
			want:    []string{"60 failed a"},
		},
		"resources fail on the same credentials": {
			periods: []period{{expired, 120}, {withConditions(failedWith(condition.CredentialsRefused, "b"), about(condition.CredentialsRefused, "c")), 600}},
			want:    []string{"60 failed a"},
		},
		"a second halt": {
			periods: []period{{halted, 60}, {withConditions(halted, haltOf("batch")), 600}},
			want:    []string{"0 halted web", "60 halted batch"},
		},
		"a problem behind a halt": {
			periods: []period{{halted, 60}, {withConditions(halted, stuck("a")), 600}},
			want:    []string{"0 halted web", "60 blocked a"},
		},
		"the fix for a halt waits": {
			periods: []period{{halted, 60}, {withConditions(rolling, halted.Conditions...), 600}},
			want:    []string{"0 halted web"},
		},
		"problems beside a rollout": {
			periods: []period{{stuckA, 120}, {withConditions(stuckA, stuck("b"), stuck("c")), 600}},
			want:    []string{"60 blocked a", "180 blocked b; the same goes for c"},
		},
		"a problem returns while another stays": {
			periods: []period{{stuckA, 120}, {withConditions(rolling, stuck("b")), 600}, {withConditions(stuckA, stuck("b")), 120}},
			want:    []string{"60 blocked a", "180 blocked b", "780 blocked a"},
		},
		"a pause hides a problem": {
			periods: []period{{stuckA, 120}, {paused, 600}, {stuckA, 120}},
			want:    []string{"60 blocked a"},
		},
		"a short problem": {
			periods: []period{{stuckA, 60}, {rolling, 30}, {stuckA, 60}},
		},
		"a wait with a deadline": {
			periods: []period{{withConditions(rolling, stuck("a").WithPeriod(noon, noon.Add(time.Hour))), 600}},
		},
		"refusals of one kind": {
			periods: []period{{Build(Input{Refusals: refusals}), 600}},
			want:    []string{"0 blocked a; the same goes for b"},
		},
		"refusals of two kinds": {
			periods: []period{{Build(Input{Refusals: []condition.Condition{refusals[0], about(condition.SubnetImmutable, "c")}}), 600}},
			want:    []string{"0 blocked a; also c"},
		},
		"refusals after a stale read": {
			periods: []period{{Build(Input{Refusals: refusals, StaleRead: conditionOf(condition.NotShownYet)}), 600}},
		},
		"the consequences of an outage": {
			periods: []period{{outage, 600}},
			want:    []string{"30 down etcd"},
		},
		"a pod fails again while another keeps failing": {
			periods: []period{{degradedBy("dns"), 90}, {degradedBy("dns", "csi"), 30}, {degradedBy("dns"), 600}, {degradedBy("dns", "csi"), 60}},
			want:    []string{"60 degraded dns", "90 degraded csi", "720 degraded csi"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var incidents Incidents
			var got []string
			second := 0
			for _, p := range c.periods {
				if p.status.Health.State == "" || p.status.Health.State == health.Unknown {
					p.status.Health = health.Report{State: health.Healthy}
				}

				for end := second + p.seconds; second < end; second += 30 {
					now := noon.Add(time.Duration(second) * time.Second)
					p.status.Health.ObservedAt = now

					for _, e := range incidents.Observe(p.status, now) {
						got = append(got, fmt.Sprintf("%d %s %s", second, e.Kind, e.Cause))
					}
					incidents = saveAndLoad(t, incidents)
				}
			}

			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("events (-want +got):\n%s", d)
			}
		})
	}
}

// saveAndLoad returns what a restarted service knows of the incidents.
func saveAndLoad(t *testing.T, incidents Incidents) (loaded Incidents) {
	t.Helper()
	data, err := json.Marshal(incidents)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &loaded); err != nil {
		t.Fatal(err)
	}
	return loaded
}
