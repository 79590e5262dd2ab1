package web

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
)

const (
	waitingCluster = "web.example.com"
	wantOutlook    = "The change waits for the end of the freeze on Tue 1 Dec 00:00 CET (the audit), " +
		"then the next window (Mon Tue Wed Thu 08:00-18:00 Europe/Berlin). Earliest start: Tue 1 Dec 08:00 CET."
)

const companyRules = `apiVersion: quorate.dev/v1
kind: Rules
environments:
- name: unused
  paths: [unused/**]
- name: staging
  paths: [staging.*, canary.*]
- name: prod
  paths: [ha.*, shop.*, web.*]
  after: [staging]
  soak: 30m
  timeZone: Europe/Berlin
  windows: [{days: Mon-Thu, from: "08:00", to: "18:00"}]
  freezes: [{from: 2020-01-01, to: 2099-11-30, reason: the audit}]
`

// boardWithEnvironments is [boardWithAllStates] with rules, and with a cluster whose change waits for them.
func boardWithEnvironments(t *testing.T) *Board {
	t.Helper()
	parsed, problems := rules.Read([]byte(companyRules))
	if len(problems) > 0 {
		t.Fatal(problems)
	}

	b := boardWithAllStates(t)
	b.SetHead(headCommit, unitsFor(waitingCluster), b.head.clusters...)
	b.SetRules(parsed)

	request := rules.Request{Now: b.now(), ClusterState: rules.ClusterState{Path: waitingCluster}}
	waiting := status.Status{
		Name:       waitingCluster,
		Region:     "eu-central-1",
		Health:     health.Report{State: health.Healthy, ObservedAt: b.now()},
		Sync:       status.Waiting,
		Conditions: []condition.Condition{parsed.DecideOnTime(waitingCluster, time.Now()).Reason},
		Outlook:    status.Outlook{Outlook: parsed.Forecast(request)},
		Upkeep:     someUpkeep(),
	}
	b.SetStatus(waiting, headCommit, Commit{Hash: strings.Repeat("c", 40), Subject: "Use larger workers", Author: "Grace"})
	return b
}

func listNames(clusters []Cluster) string {
	var names []string
	for _, cluster := range clusters {
		names = append(names, strings.TrimSuffix(cluster.Name, ".example.com"))
	}
	return strings.Join(names, " ")
}

func TestTheListGroupsClustersInTheOrderOfPromotion(t *testing.T) {
	b := boardWithEnvironments(t)

	// A cluster keeps its place while its manifests are invalid.
	b.SetHead(headCommit, map[string]manifests.Unit{ha: {Problems: []desired.Problem{{File: ha, Severity: desired.Error}}}})

	data := b.indexPage().Data.(indexData)
	var got []string
	for _, group := range data.Environments {
		got = append(got, group.Name+": "+listNames(group.Clusters))
	}
	if d := cmp.Diff([]string{"staging: canary staging", "prod: shop web ha", ": edge"}, got); d != "" {
		t.Errorf("groups (-want +got):\n%s", d)
	}
	if got, want := listNames(data.Urgent()), "edge shop"; got != want {
		t.Errorf("%q need attention, want %q", got, want)
	}
}

func TestPagesSayWhenAChangeStarts(t *testing.T) {
	b := boardWithEnvironments(t)
	wantPage(t, b, "/",
		"After staging, with a soak of 30 min. Window: Mon Tue Wed Thu 08:00-18:00 Europe/Berlin.",
		"Frozen until Tue 1 Dec 00:00 CET: the audit",
		"Use larger workers",
		wantOutlook,
	)
	wantPage(t, b, "/clusters/"+waitingCluster, wantOutlook, "Manifests last changed in <code>cccccccccc</code>")
}

func TestWithoutEnvironmentsTheListHasNoGroups(t *testing.T) {
	page := wantPage(t, boardWithAllStates(t), "/", "<h2><a href=")
	if strings.Contains(page, "environment\"") || strings.Contains(page, "Needs attention") {
		t.Errorf("the list has groups:\n%s", page)
	}
}
