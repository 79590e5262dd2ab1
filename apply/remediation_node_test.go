package apply_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

var (
	now        = time.Date(2026, 11, 21, 4, 0, 0, 0, time.UTC)
	group      = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-b"}
	mainVolume = topology.Ref{Kind: topology.KindVolume, Name: "b.main"}
)

// failingNode returns a control-plane node in zone b whose instance was launched age ago, and fails two health checks.
func failingNode(age time.Duration, change ...func(*input.ControlPlaneGroup)) input.ControlPlaneGroup {
	m := input.ControlPlaneGroup{
		Group:         input.Group{Ref: group, Now: now, Digest: "new", Desired: 1, Version: "7", Spec: health.InstanceSpec{InstanceType: "m5.large", Image: "ubuntu", InstanceGroup: "master-b"}},
		Zone:          "b",
		Instances:     []actual.Instance{{ID: "i-new", Version: "7", Launched: now.Add(-age)}},
		Problems:      []condition.Condition{condition.Of(condition.EtcdMemberUnhealthy, "member", "b", "etcd", "main", "why", "")},
		OtherVersions: []string{"c runs version 4"},
		HealthChecks:  []health.Check{{Name: "etcd", Result: health.CheckFailed, Reason: "its member is unhealthy"}, {Name: "load balancer", Result: health.CheckFailed, Reason: "it is unhealthy at the API"}},
		Volumes:       []actual.EtcdVolume{{Ref: mainVolume, ID: "vol-1", AttachedTo: "i-new", InstanceState: "running", Attachment: "attached", AttachedAt: now.Add(-age)}},
	}
	for _, c := range change {
		c(&m)
	}
	return m
}

func volumeOnOldInstance(state, attachment string) func(*input.ControlPlaneGroup) {
	return func(m *input.ControlPlaneGroup) {
		m.Volumes[0].AttachedTo, m.Volumes[0].InstanceState, m.Volumes[0].Attachment = "i-old", state, attachment
		m.Volumes[0].AttachedAt = now.Add(-30 * time.Hour)
	}
}

func nodeRecovered(m *input.ControlPlaneGroup) { m.Problems = nil }

func rolledFrom6(m *input.ControlPlaneGroup) {
	m.Marks.RolledFrom = groupstatus.RollbackPoint{At: now.Add(-time.Hour), Version: "6"}
	m.Marks.IsRolling = !m.Marks.IsHalted
	m.Marks.TagKeys = []string{topology.TagRolledFrom}
}

func rolloutPending(m *input.ControlPlaneGroup) { m.RolloutPending = true }

func noInstance(m *input.ControlPlaneGroup) { m.Instances = nil }

func predecessorTerminated(m *input.ControlPlaneGroup) {
	m.Marks.Terminated = groupstatus.Termination{Digest: "new", At: now.Add(-time.Hour), Instance: "i-before", Count: 1}
}

func terminationStarted(m *input.ControlPlaneGroup) {
	m.Marks.Terminated = groupstatus.Termination{Digest: "new", At: now.Add(-time.Minute), Instance: "i-new", Count: 1}
}

func haltedAt7(m *input.ControlPlaneGroup) {
	m.Marks = m.Marks.WithHalt(groupstatus.Halt{Digest: "new", At: now.Add(-time.Hour), Instance: "i-new", Version: "7", LastGoodVersion: "6"})
}

func launches6(m *input.ControlPlaneGroup) { m.Version = "6" }

func launches9(m *input.ControlPlaneGroup) { m.Version = "9" }

func rolledBackThrice(m *input.ControlPlaneGroup) { m.Marks.Halt.Count = 3 }

func unaccepted(m *input.ControlPlaneGroup) { m.Unaccepted = true }

func refused(m *input.ControlPlaneGroup) {
	m.Unaccepted = true
	m.Refusal = "the key pair does not exist"
}

func instanceOf6(m *input.ControlPlaneGroup) { m.Instances[0].Version = "6" }

func noLastGoodVersion(m *input.ControlPlaneGroup) { m.Marks.Halt.LastGoodVersion = "" }

func launchFails(ago time.Duration, message string) func(*input.ControlPlaneGroup) {
	return func(m *input.ControlPlaneGroup) {
		m.Instances = nil
		m.Launch = actual.Launch{Failure: message, Since: now.Add(-ago)}
	}
}

func markedUnhealthy(ago time.Duration, instance string) func(*input.ControlPlaneGroup) {
	return func(m *input.ControlPlaneGroup) {
		m.Marks.Unhealthy = groupstatus.UnhealthyInstance{At: now.Add(-ago), Instance: instance}
	}
}

// extraCheck adds one more health check with the given result.
func extraCheck(result health.CheckResult) func(*input.ControlPlaneGroup) {
	return func(m *input.ControlPlaneGroup) {
		m.HealthChecks = append(m.HealthChecks, health.Check{Name: "node", Result: result, Reason: "its node is ready"})
	}
}

// onlyEtcdFails makes etcd the only failing health check.
func onlyEtcdFails(m *input.ControlPlaneGroup) {
	m.HealthChecks = []health.Check{m.HealthChecks[0], {Name: "API server", Result: health.CheckUnknown, Reason: "Kubernetes does not answer"}}
}

// unobservable makes the etcd member unreachable, while no health check fails.
func unobservable(m *input.ControlPlaneGroup) {
	m.Problems = []condition.Condition{condition.Of(condition.EtcdMemberUnknown, "member", "b", "etcd", "main", "why", ": no route to host")}
	m.HealthChecks = []health.Check{{Name: "etcd", Result: health.CheckUnknown, Reason: ""}, {Name: "load balancer", Result: health.CheckPassed, Reason: "it is healthy at the API"}}
}

func markedInconclusive(ago time.Duration) func(*input.ControlPlaneGroup) {
	return func(m *input.ControlPlaneGroup) {
		m.Marks.Unhealthy = groupstatus.UnhealthyInstance{At: now.Add(-ago), Instance: "i-new", Inconclusive: true}
	}
}

const noCapacityMessage = "We currently do not have sufficient m5.large capacity in the Availability Zone you requested (us-east-1b). Our system will be working on provisioning additional capacity. Launching EC2 instance failed."

func TestNodeNextAction(t *testing.T) {
	for _, c := range []struct {
		name       string
		facts      input.ControlPlaneGroup
		verb       action.Verb
		target     string // the volume or instance
		wantReason string
		who        condition.Actor
	}{
		{"one that has recovered is left alone", failingNode(time.Hour, nodeRecovered), "", "", "", ""},
		{"one that boots is given its time", failingNode(10 * time.Minute), "", "", "", ""},
		{"one that has been ready boots no longer", failingNode(10*time.Minute, func(m *input.ControlPlaneGroup) { m.Instances[0].HasReadyAfterTag = true }),
			action.VerbRecordUnhealthy, "i-new", "is unhealthy", condition.AWS},
		{"one that is away is given its time from now on", failingNode(20 * time.Minute), action.VerbRecordUnhealthy, "i-new", "is unhealthy", condition.AWS},
		{"one that is away for a while is waited for", failingNode(20*time.Minute, markedUnhealthy(5*time.Minute, "i-new")), action.VerbWait, "i-new", "is unhealthy", condition.AWS},
		{"that another instance was away says nothing", failingNode(20*time.Minute, markedUnhealthy(time.Hour, "i-old")), action.VerbRecordUnhealthy, "i-new", "is unhealthy", condition.AWS},
		{"one that stays away is ended", failingNode(time.Hour, markedUnhealthy(16*time.Minute, "i-new")), action.VerbTerminate, "i-new", "it is terminated, and", condition.Service},
		{"one whose ending was begun is ended again", failingNode(time.Hour, markedUnhealthy(16*time.Minute, "i-new"), terminationStarted), action.VerbTerminate, "i-new", "it is terminated, and", condition.Service},
		{"its successor gets the same time", failingNode(14*time.Minute, predecessorTerminated), "", "", "", ""},
		{"a second one in a row is left to people", failingNode(16*time.Minute, predecessorTerminated), action.VerbWait, "i-new", "two instances in a row did not recover in b, i-before and now i-new", condition.Operator},
		{"that it was in doubt for long does not count", failingNode(time.Hour, markedInconclusive(time.Hour)), action.VerbRecordUnhealthy, "i-new", "is unhealthy", condition.AWS},
		{"one word is not enough", failingNode(time.Hour, markedInconclusive(16*time.Minute), onlyEtcdFails), action.VerbWait, "i-new", "may be unhealthy: member b of etcd main is unhealthy; no other check confirms it (Kubernetes does not answer). One failed check is not enough to replace it", condition.Operator},
		{"and has its time too", failingNode(time.Hour, markedInconclusive(14*time.Minute), onlyEtcdFails), action.VerbWait, "i-new", "may be unhealthy", condition.AWS},
		{"that it was unhealthy before does not count then", failingNode(time.Hour, markedUnhealthy(16*time.Minute, "i-new"), onlyEtcdFails), action.VerbRecordUnhealthy, "i-new", "may be unhealthy", condition.AWS},
		{"one that is called well is left alone whoever else speaks", failingNode(time.Hour, markedInconclusive(16*time.Minute), extraCheck(health.CheckPassed)), action.VerbWait, "i-new", "but its node is ready", condition.Operator},
		{"who knows nothing does not speak for it", failingNode(time.Hour, markedUnhealthy(16*time.Minute, "i-new"), extraCheck(health.CheckUnknown)), action.VerbTerminate, "i-new", "it is terminated, and", condition.Service},
		{"the successor of one that was ended is not ended on one word either", failingNode(16*time.Minute, predecessorTerminated, onlyEtcdFails), action.VerbWait, "i-new", "no other check confirms it", condition.Operator},
		{"of one that nobody could ask nothing bad is said", failingNode(time.Hour, unobservable), action.VerbWait, "i-new", "cannot be observed: the health of member b of etcd main is unknown: no route to host", condition.Operator},
		{"nor if that was so before", failingNode(time.Hour, unobservable, markedInconclusive(time.Hour)), action.VerbWait, "i-new", "cannot be observed", condition.Operator},
		{"one witness against it is not no answer", failingNode(time.Hour, unobservable, markedInconclusive(time.Hour), extraCheck(health.CheckFailed)), action.VerbWait, "i-new", "but it is healthy at the API", condition.Operator},
		{"nor is a fault that no witness confirms", failingNode(time.Hour, markedInconclusive(time.Hour), func(m *input.ControlPlaneGroup) { m.HealthChecks = nil }), action.VerbWait, "i-new", "no other check confirms it. One failed check", condition.Operator},
		{"the first witness that could not be asked is named", failingNode(time.Hour, markedInconclusive(time.Hour), onlyEtcdFails, extraCheck(health.CheckUnknown)), action.VerbWait, "i-new", "confirms it (Kubernetes does not answer).", condition.Operator},
		{"one that a roll replaces is left to the roll", failingNode(time.Hour, rolloutPending), "", "", "", ""},

		{"a group makes another by itself", failingNode(0, noInstance), action.VerbWait, "", "AWS is launching one", condition.AWS},
		{"a group that rolls is not told of", failingNode(0, noInstance, rolledFrom6), "", "", "", ""},
		{"a group that wants none is named", failingNode(0, noInstance, func(m *input.ControlPlaneGroup) { m.Desired = 0 }), action.VerbWait, "", "its desired capacity was set to 0; run aws autoscaling update-auto-scaling-group --auto-scaling-group-name master-b --min-size 1 --max-size 1", condition.Operator},
		{"a group that may not is named", failingNode(0, noInstance, func(m *input.ControlPlaneGroup) { m.Suspended = true }), action.VerbWait, "", "Launch process is suspended", condition.Operator},
		{"a group that cannot is explained", failingNode(0, launchFails(time.Hour, noCapacityMessage)), action.VerbWait, "", "has failed to launch instances for 1 h: InsufficientInstanceCapacity", condition.AWS},
		{"a group that AWS deletes is left alone", failingNode(time.Hour, noInstance, func(m *input.ControlPlaneGroup) { m.Deleting = true }), "", "", "", ""},
		{"a zone that is down is waited for", failingNode(time.Hour, func(m *input.ControlPlaneGroup) { m.ZoneDown = true }), action.VerbWait, "", "AWS reports that zone b is down", condition.AWS},
		{"nothing is detached in a zone that is down", failingNode(time.Hour, volumeOnOldInstance("terminated", "attached"), func(m *input.ControlPlaneGroup) { m.ZoneDown = true }), action.VerbWait, "", "zone b is down", condition.AWS},

		{"a volume gets its time", failingNode(4*time.Minute, volumeOnOldInstance("terminated", "attached")), "", "", "", ""},
		{"a volume of a dead instance is detached", failingNode(6*time.Minute, volumeOnOldInstance("terminated", "attached")), action.VerbDetach, "vol-1", "it is detached, because the new instance i-new needs it", condition.Service},
		{"a volume of a stopped instance is detached", failingNode(6*time.Minute, volumeOnOldInstance("stopped", "attached")), action.VerbDetach, "vol-1", "which is stopped", condition.Service},
		{"a volume of an instance that ends is detached", failingNode(6*time.Minute, volumeOnOldInstance("shutting-down", "busy")), action.VerbDetach, "vol-1", "which is shutting-down", condition.Service},
		{"detaching gets its time", failingNode(6*time.Minute, volumeOnOldInstance("terminated", "detaching")), action.VerbWait, "vol-1", "AWS is detaching it", condition.Service},
		{"then it is forced", failingNode(11*time.Minute, volumeOnOldInstance("terminated", "detaching")), action.VerbForceDetach, "vol-1", "by force", condition.Service},
		{"but not while the instance only ends", failingNode(11*time.Minute, volumeOnOldInstance("shutting-down", "detaching")), action.VerbWait, "vol-1", "AWS is detaching it", condition.Service},
		{"never from an instance that runs", failingNode(time.Hour, volumeOnOldInstance("running", "attached")), action.VerbWait, "vol-1", "which is running and may write to it", condition.Operator},
		{"nor from one that boots", failingNode(time.Hour, volumeOnOldInstance("pending", "attached")), action.VerbWait, "vol-1", "which is pending and may write to it", condition.Operator},
		{"nor from one that nobody knows", failingNode(time.Hour, volumeOnOldInstance("", "attached")), action.VerbWait, "vol-1", "not known to be terminated", condition.Operator},
		{"one that AWS forgot is dead", failingNode(11*time.Minute, volumeOnOldInstance(actual.StateNotListed, "attached")), action.VerbForceDetach, "vol-1", "by force", condition.Service},
		{"one that AWS does not show yet is not", failingNode(11*time.Minute, volumeOnOldInstance(actual.StateNotListed, "attached"), func(m *input.ControlPlaneGroup) { m.Volumes[0].AttachedAt = now.Add(-50 * time.Minute) }),
			action.VerbWait, "vol-1", "may write to it", condition.Operator},

		{"the first instance of a new template gets its time", failingNode(14*time.Minute, rolledFrom6), "", "", "", ""},
		{"then the roll halts", failingNode(16*time.Minute, rolledFrom6), action.VerbHalt, "i-new", "b did not recover within 15 min with template version 7: member b of etcd main is unhealthy; the rollout halts", condition.Service},
		{"but not on one word", failingNode(16*time.Minute, rolledFrom6, onlyEtcdFails), action.VerbWait, "i-new", "One failed check is not enough to replace it", condition.Operator},
		{"a retry replaces the instance that has failed", failingNode(time.Hour, rolledFrom6, func(m *input.ControlPlaneGroup) { m.BootCanary.RetriedAt = now }),
			action.VerbTerminate, "i-new", "it is terminated", condition.Service},
		{"also if only one check fails", failingNode(time.Hour, rolledFrom6, onlyEtcdFails, func(m *input.ControlPlaneGroup) { m.BootCanary.RetriedAt = now }),
			action.VerbTerminate, "i-new", "failed before the retry", condition.Service},
		{"a template that makes no instance halts too", failingNode(0, rolledFrom6, launchFails(16*time.Minute, "The image id '[ami-7]' does not exist. Launching EC2 instance failed.")), action.VerbHalt, "", "AWS launches no instance of template version 7", condition.Service},
		{"also if AWS lists only the latest failures", failingNode(0, rolledFrom6, launchFails(time.Minute, noCapacityMessage), func(m *input.ControlPlaneGroup) { m.Launch.MayBeOlder = true }),
			action.VerbHalt, "", "AWS launches no instance of template version 7", condition.Service},
		{"after its time", failingNode(0, rolledFrom6, launchFails(14*time.Minute, noCapacityMessage)), action.VerbWait, "", "has failed to launch instances for 14 min", condition.AWS},
		{"the group steps back first", failingNode(time.Hour, rolledFrom6, haltedAt7), action.VerbRollBackGroup, "", "rolls back to version 6", condition.Service},
		{"then its instance is ended", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6), action.VerbTerminate, "i-new", "rolls back to version 6: instance i-new is terminated", condition.Service},
		{"but not if it came back late", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, nodeRecovered), action.VerbWait, "", "version 7; it recovered later, and stays on that version, c runs version 4; no other instance is replaced", condition.Author},
		{"the old one gets its time again", failingNode(time.Minute, rolledFrom6, haltedAt7, launches6, instanceOf6), action.VerbWait, "", "it rolls back to version 6: member b", condition.AWS},
		{"but not for ever", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, instanceOf6), action.VerbRecordUnhealthy, "i-new", "its node of version 6 is not healthy either: member b", condition.Author},
		{"then it is repaired as in any zone", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, instanceOf6, markedUnhealthy(16*time.Minute, "i-new")), action.VerbTerminate, "i-new", "it is terminated", condition.Service},
		{"a template that AWS refuses halts at once", failingNode(time.Hour, rolledFrom6, instanceOf6, nodeRecovered, refused), action.VerbHalt, "", "AWS refuses version 7", condition.Service},
		{"a rollback point that AWS refuses is given up", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, refused), action.VerbAbandonRollback, "", "AWS refuses version 6", condition.Author},
		{"no instance goes before AWS has answered", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, unaccepted), action.VerbWait, "", "has not checked the launch template", condition.Service},
		{"a fix made with kops is not rolled back", failingNode(time.Hour, rolledFrom6, haltedAt7, launches9), action.VerbWait, "", "it has since been changed to version 9", condition.Author},
		{"nor is a template that keeps returning", failingNode(time.Hour, rolledFrom6, haltedAt7, rolledBackThrice), action.VerbWait, "", "keeps returning", condition.Author},
		{"a group that stepped back gets time for any instance", failingNode(time.Minute, rolledFrom6, haltedAt7, launches6, onlyEtcdFails), action.VerbWait, "", "it rolls back to version 6: member b", condition.AWS},
		{"one word does not end the bad instance", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, onlyEtcdFails), action.VerbWait, "", "until a second health check fails", condition.Author},
		{"then people are told", failingNode(time.Hour, rolledFrom6, haltedAt7, launches6, instanceOf6, nodeRecovered), action.VerbWait, "", "halted: the control plane in b did not recover within 15 min with template version 7; the group runs version 6 again, c runs version 4; no other instance is replaced: revert the change, fix it, or set quorate.dev/confirm: ", condition.Author},
		{"a group that never had a good one stays", failingNode(time.Hour, haltedAt7, noLastGoodVersion, nodeRecovered), action.VerbWait, "", "there is none to roll back to", condition.Author},
		{"a volume is let go of all the same", failingNode(6*time.Minute, haltedAt7, launches6, instanceOf6, volumeOnOldInstance("terminated", "attached")), action.VerbDetach, "vol-1", "it is detached", condition.Service},

		{"marks go when the instance has recovered", failingNode(time.Hour, nodeRecovered, rolledFrom6), action.VerbClearMarks, "", "", ""},
		{"but not before it was replaced", failingNode(time.Hour, nodeRecovered, rolledFrom6, instanceOf6), "", "", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := apply.Remediate(c.facts)
			target := a.Instance
			if a.Volume != "" {
				target = a.Volume
			}
			got := []string{string(a.Verb), target, string(a.Reason.Who)}
			if d := cmp.Diff([]string{string(c.verb), c.target, string(c.who)}, got); d != "" {
				t.Errorf("advice (-want +got):\n%s%s", d, a.Reason)
			}
			if wantReason := a.Reason.String(); !strings.Contains(wantReason, c.wantReason) {
				t.Errorf("reason = %q, want it to contain %q", wantReason, c.wantReason)
			}
		})
	}
}

// Statuses and alerts show these times. An operator uses them to decide whether to wait.
func TestReasonHasStartTimeAndDeadline(t *testing.T) {
	const m = time.Minute
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	limited := func(n *input.ControlPlaneGroup) { n.ReadyWithin = 40 * m }
	for name, c := range map[string]struct {
		facts        input.ControlPlaneGroup
		since, until time.Time
	}{
		"an outage begins when it is noticed":       {failingNode(50 * m), now, ago(-15 * m)},
		"and is repaired when its time is over":     {failingNode(50*m, markedUnhealthy(5*m, "i-new")), ago(5 * m), ago(-10 * m)},
		"which the manifest may prolong":            {failingNode(50*m, markedUnhealthy(20*m, "i-new"), limited), ago(20 * m), ago(-20 * m)},
		"a repair is about the outage":              {facts: failingNode(50*m, markedUnhealthy(20*m, "i-new")), since: ago(20 * m)},
		"so is a damaged member":                    {facts: failingNode(50*m, markedUnhealthy(20*m, "i-new"), func(n *input.ControlPlaneGroup) { n.Unhealthy = []health.UnhealthyMember{{Corrupt: true}} }), since: ago(20 * m)},
		"so is a doubt":                             {facts: failingNode(50*m, markedInconclusive(20*m), onlyEtcdFails), since: ago(20 * m)},
		"a successor is missed since its launch":    {facts: failingNode(20*m, predecessorTerminated, markedUnhealthy(50*m, "i-before")), since: ago(20 * m)},
		"also if it is in doubt":                    {facts: failingNode(20*m, predecessorTerminated, markedUnhealthy(50*m, "i-before"), onlyEtcdFails), since: ago(20 * m)},
		"so is the first of a template":             {facts: failingNode(20*m, rolledFrom6), since: ago(20 * m)},
		"a step back dates from the halt":           {facts: failingNode(90*m, haltedAt7), since: ago(60 * m)},
		"so does the end of the bad instance":       {facts: failingNode(90*m, haltedAt7, launches6), since: ago(60 * m)},
		"and the wait for an author":                {facts: failingNode(90*m, haltedAt7, launches6, nodeRecovered), since: ago(60 * m)},
		"a volume is asked for until it is forced":  {failingNode(6*m, volumeOnOldInstance("terminated", "attached")), ago(6 * m), ago(-4 * m)},
		"and waited for as long":                    {failingNode(6*m, volumeOnOldInstance("terminated", "detaching")), ago(6 * m), ago(-4 * m)},
		"force has no end":                          {facts: failingNode(11*m, volumeOnOldInstance("terminated", "detaching")), since: ago(11 * m)},
		"nor has a volume on an instance that runs": {facts: failingNode(11*m, volumeOnOldInstance("running", "attached")), since: ago(11 * m)},
		"a proven template may fail for ever":       {facts: failingNode(0, launchFails(50*m, noCapacityMessage)), since: ago(50 * m)},
	} {
		if got := apply.Remediate(c.facts).Reason; !got.Since.Equal(c.since) || !got.Until.Equal(c.until) {
			t.Errorf("%s: since %s until %s, want %s and %s: %s", name, got.Since, got.Until, c.since, c.until, got)
		}
	}
}

func TestGracePeriodEndsExactlyAtItsLimit(t *testing.T) {
	for name, c := range map[string]struct {
		facts  func(time.Duration) input.ControlPlaneGroup
		before action.Verb
		at     action.Verb
	}{
		"to boot": {func(d time.Duration) input.ControlPlaneGroup { return failingNode(d) }, "", action.VerbRecordUnhealthy},
		"to recover": {func(d time.Duration) input.ControlPlaneGroup {
			return failingNode(9*time.Hour, markedUnhealthy(d, "i-new"))
		}, action.VerbWait, action.VerbTerminate},
		"to prove a template": {func(d time.Duration) input.ControlPlaneGroup { return failingNode(d, rolledFrom6) }, "", action.VerbHalt},
	} {
		for setting, limit := range map[time.Duration]time.Duration{0: 15 * time.Minute, 5 * time.Minute: 5 * time.Minute, 2 * time.Hour: 2 * time.Hour} {
			for after, want := range map[time.Duration]action.Verb{limit - time.Second: c.before, limit: c.at} {
				n := c.facts(after)
				n.ReadyWithin = setting
				if got := apply.Remediate(n).Verb; got != want {
					t.Errorf("time %s, after %s of %s: verb = %q, want %q", name, after, limit, got, want)
				}
			}
		}
	}
}

func TestIsActiveLifecycle(t *testing.T) {
	for want, states := range map[bool]string{
		true:  "Pending Pending:Wait Pending:Proceed Quarantined InService EnteringStandby Standby OneThatAWSAddsLater",
		false: "Terminating Terminating:Wait Terminating:Proceed Terminated Detaching Detached",
	} {
		for state := range strings.FieldsSeq(states) {
			if topology.IsActiveLifecycle(state) != want {
				t.Errorf("IsActiveLifecycle(%s) = %t, want the opposite", state, !want)
			}
		}
	}
}
