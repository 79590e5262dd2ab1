package review

import (
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/rules"
)

func TestAPullRequestCanConfirmTheIDThatItPrints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts on 2000-01-01
		frozen := strings.Replace(rulesWithApproval("ada"), "approvals:", "timeZone: UTC, freezes: [{from: 2000-01-01, to: 2000-01-09}], approvals:", 1)
		manifest := clusterManifest("one.example.com")

		// The cluster is merged already, and waits. The pull request itself adds nothing to it.
		d := newFakeEnv(t)
		d.push("a", map[string]string{rules.File: frozen, "one": manifest})
		d.propose(7, "b", map[string]string{rules.File: frozen, "one": manifest + "# urgent\n"})
		d.startService(t)
		advance(5 * time.Minute)
		line := regexp.MustCompile(`quorate.dev/confirm: now-\w+`).FindString(d.stickyComment(7, "plan"))
		if line == "" {
			t.Fatalf("the comment has no ID:\n%s", d.stickyComment(7, "plan"))
		}

		confirmed := strings.Replace(manifest, "metadata:\n", "metadata:\n  annotations: {"+line+"}\n", 1)
		d.propose(7, "c", map[string]string{rules.File: frozen, "one": confirmed})
		advance(5 * time.Minute)
		comment := d.stickyComment(7, "plan")
		wantContains(t, "the comment", comment, "The pull request adds a confirmation, so it needs the approvals for those too", "confirmed to start without waiting", "nodes.one.example.com")
		wantContains(t, "the approvals", d.status("c", approvalsContext), "needs one approval")
		if strings.Contains(comment, "end of the freeze") || strings.Contains(comment, "too urgent") {
			t.Errorf("the comment still says that the plan waits:\n%s", comment)
		}
	})
}

func TestNewRulesSayWhichClustersTheyRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock starts on 2000-01-01
		thawed := rulesWithApproval("ada")
		frozen := strings.Replace(thawed, "approvals:", "timeZone: UTC, freezes: [{from: 2000-01-01, to: 2000-01-09}], approvals:", 1)
		manifest := clusterManifest("one.example.com")

		var isUpToDate atomic.Bool
		d := newFakeEnv(t)
		d.push("a", map[string]string{rules.File: frozen, "one": manifest})
		d.propose(7, "b", map[string]string{rules.File: thawed, "one": manifest})
		d.startService(t, func(cfg *Config) {
			cfg.ListClusters = func() []rules.ClusterState {
				return []rules.ClusterState{{Cluster: "one.example.com", Path: "one/cluster.yaml", UpToDate: isUpToDate.Load()}}
			}
		})

		advance(5 * time.Minute)
		wantContains(t, "the comment", d.stickyComment(7, "plan"), "Quorate: the rules change", "`one.example.com`: ⚠ They may be applied at once")

		isUpToDate.Store(true)
		advance(5 * time.Minute)
		if comment := d.stickyComment(7, "plan"); strings.Contains(comment, "not applied yet") {
			t.Errorf("the comment still lists a cluster that is up to date:\n%s", comment)
		}
	})
}

func TestTheCommentSaysWhenAPlanStarts(t *testing.T) {
	book, problems := rules.Read([]byte(`apiVersion: quorate.dev/v1
kind: Rules
environments:
- {name: staging, paths: [staging]}
- {name: prod, paths: [prod-*], after: [staging], soak: 30m, atOnce: 1, timeZone: UTC, windows: [{from: "08:00", to: "18:00", days: Mon}]}
`))
	if len(problems) > 0 {
		t.Fatal(problems)
	}

	const closes = " The window closes on Mon 4 Jan 18:00 UTC."
	const atNight = "It waits for the next window (Mon 08:00-18:00 UTC). Earliest start: Mon 4 Jan 08:00 UTC."
	rolling := rules.ClusterState{Cluster: "prod-1", Begun: true, AdmittedAt: time.Unix(1, 0), Slot: rules.OrdinarySlot}

	for name, c := range map[string]struct {
		hour     int
		others   []string
		rollout  time.Duration // of each of the others
		clusters []rules.ClusterState
		start    startConditions
		want     string
	}{
		"the window is open": {
			hour: 10,
			want: "At once after the merge." + closes,
		},
		"the window is closed": {
			want: atNight,
		},
		"staging gets the change first": {
			hour:   10,
			others: []string{"staging"},
			want:   "It waits for staging to be up to date, then a soak of 30 min. Earliest start: 30 min after the merge." + closes,
		},
		"staging has to replace its nodes first": {
			hour:    10,
			others:  []string{"staging"},
			rollout: 25 * time.Minute,
			want:    "It waits for staging to be up to date, then a soak of 30 min. Earliest start: 55 min after the merge." + closes,
		},
		"the window closes during the rollout of staging": {
			hour:    17,
			others:  []string{"staging"},
			rollout: 45 * time.Minute,
			want: "It waits for staging to be up to date, then a soak of 30 min, then the next window (Mon 08:00-18:00 UTC). " +
				"Earliest start: Mon 11 Jan 08:00 UTC.",
		},
		"staging is applying an earlier change": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "staging", Path: "staging", Begun: true}},
			want:     "It waits for staging to be up to date, then a soak of 30 min. Earliest start: 30 min after the merge." + closes,
		},
		"staging is blocked": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "staging", Path: "staging", NeedsPerson: true}},
			want:     "It waits for staging to be up to date, then a soak of 30 min. The start is unknown, because staging is blocked." + closes,
		},
		"another change interrupts a rollout while staging is behind": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "staging", Path: "staging"}, rolling},
			want: "It waits for staging to be up to date, then a soak of 30 min. Earliest start: 30 min after the merge." + closes +
				" ⚠ An earlier change is in progress. " +
				"After this merge, the rest of it waits for staging to be up to date, then a soak of 30 min.",
		},
		"more workers do not interrupt a rollout": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "staging", Path: "staging"}, rolling},
			start:    startConditions{addsCapacity: true, onlyAddsCapacity: true, keepsAdmission: true},
			want:     "At once after the merge.",
		},
		"a confirmation does not interrupt a rollout": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "staging", Path: "staging"}, rolling},
			start:    startConditions{keepsSpec: true, keepsAdmission: true},
			want:     "At once after the merge." + closes,
		},
		"a peer is at work": {
			hour:     10,
			clusters: []rules.ClusterState{{Cluster: "prod-2", Path: "prod-2", Slot: rules.OrdinarySlot}},
			want:     "At once after the merge." + closes + " If it were merged now, it would also wait for prod-2 to finish.",
		},
		"more workers do not wait for a peer that is at work": {
			clusters: []rules.ClusterState{{Cluster: "prod-2", Path: "prod-2", Slot: rules.OrdinarySlot}},
			start:    startConditions{addsCapacity: true, onlyAddsCapacity: true},
			want:     "At once after the merge.",
		},
		"a peer gets the change too": {
			others: []string{"prod-2"},
			want:   atNight + " The clusters of prod take turns, 1 at a time.",
		},
		"the cluster is paused": {
			hour:  10,
			start: startConditions{isPaused: true},
			want:  "It waits for the end of the pause." + closes,
		},
		"it only adds workers": {
			others: []string{"staging"},
			start:  startConditions{addsCapacity: true, onlyAddsCapacity: true},
			want:   "At once after the merge.",
		},
		"it also adds workers": {
			start: startConditions{addsCapacity: true},
			want:  "Worker groups grow at once. The rest" + strings.TrimPrefix(atNight, "It"),
		},
		"a restore needs no other change": {
			start: startConditions{restores: true, canRestoreAlone: true},
			want:  atNight + " The restore does not wait for that; any other change does.",
		},
		"a restore needs another change": {
			start: startConditions{restores: true},
			want:  atNight + " ⚠ The restore waits too, because it needs other changes of this plan.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pull := &pullState{plans: map[string]clusterPlan{}}
			pull.impact.mergedRules = book
			for _, name := range append(c.others, "prod-1") {
				pull.plans[name] = clusterPlan{name: name, file: name, state: commitstatus.Success, risk: diff.RiskRolling, start: startConditions{rollout: c.rollout}}
			}

			plan := pull.plans["prod-1"]
			plan.start = c.start
			pull.plans["prod-1"] = plan
			result := reviewResult{pullState: pull, clusters: c.clusters, at: time.Date(2027, time.January, 4, c.hour, 0, 0, 0, time.UTC)}

			if got := printable.Line(strings.Join(result.describeStart(plan), " ")); got != c.want {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}

func TestThePlanNamesTheLimitsOverAllEnvironments(t *testing.T) {
	for name, c := range map[string]struct {
		rules rules.Rules
		slot  rules.Slot
		want  string
	}{
		"two control planes exceed quorumAtOnce": {
			rules: rules.Rules{MaxConcurrentQuorum: 1},
			slot:  rules.QuorumSlot,
			want:  "Changes of the control plane take turns, 1 at a time.",
		},
		"workers do not count against quorumAtOnce": {
			rules: rules.Rules{MaxConcurrentQuorum: 1},
			slot:  rules.OrdinarySlot,
		},
		"two clusters exceed atOnce": {
			rules: rules.Rules{MaxConcurrent: 1},
			slot:  rules.OrdinarySlot,
			want:  "The clusters take turns, 1 at a time.",
		},
		"two clusters fit atOnce": {
			rules: rules.Rules{MaxConcurrent: 2},
			slot:  rules.OrdinarySlot,
		},
	} {
		t.Run(name, func(t *testing.T) {
			pull := &pullState{plans: map[string]clusterPlan{}}
			pull.impact.mergedRules = c.rules
			for _, name := range []string{"a", "b"} {
				pull.plans[name] = clusterPlan{name: name, state: commitstatus.Success, risk: diff.RiskRolling, start: startConditions{slot: c.slot}}
			}

			if got := (reviewResult{pullState: pull}).describePace(pull.plans["a"]); got != c.want {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}
