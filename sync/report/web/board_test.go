package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/status"
)

const ha = "ha.example.com"

var (
	noon   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	commit = "9f2c41d07be35a6c8841f0d2b97c6e13a5508d4f"
	zoneA  = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-us-east-1a.masters." + ha}
	zoneB  = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-us-east-1b.masters." + ha}
)

func newTestBoard(t *testing.T) *Board {
	t.Helper()
	b := NewBoard()
	b.now = func() time.Time { return noon }
	b.SetJournal(openJournal(t, t.TempDir(), memoryNotes{}))
	b.SetHead(headCommit, unitsFor(ha))
	return b
}

// headCommit is the head of the branch that the service follows.
var headCommit = Commit{Hash: commit, Subject: "Raise Kubernetes to 1.36", Author: "Ada"}

// unitsFor returns one manifest unit for each cluster.
func unitsFor(clusters ...string) map[string]manifests.Unit {
	units := map[string]manifests.Unit{}
	for _, name := range clusters {
		units[name] = manifests.Unit{Clusters: []desired.Cluster{{Name: name, File: name}}}
	}
	return units
}

// twoZonePlan returns a plan that replaces the control-plane nodes of two zones.
func twoZonePlan() planning.Planned {
	change := func(ref topology.Ref) diff.Change { return diff.Change{Ref: ref, Effect: diff.Roll} }
	return planning.Planned{
		Cluster: desired.Cluster{Name: ha},
		Plan:    diff.Plan{Cluster: ha, Changes: []diff.Change{change(zoneA), change(zoneB)}},
		Steps: []order.Step{
			{Change: change(zoneA), OrderReason: "it leads no etcd cluster", Zone: "us-east-1a"},
			{Change: change(zoneB), OrderReason: "one zone after the other", Zone: "us-east-1b", After: []topology.Ref{zoneA}},
		},
	}
}

func startedRecord() audit.Record {
	r := audit.Record{Cluster: ha, Commit: commit, Began: noon, Plan: "digest", PlanSummary: "2 roll", Risk: "rolling"}
	for _, step := range twoZonePlan().Steps {
		r.Steps = append(r.Steps, audit.Step{Ref: step.Change.Ref.String(), Effect: "roll", State: "unknown", OrderReason: step.OrderReason})
	}
	return r
}

// finishedRecord returns the audit record of the reconcile from startedRecord after it has finished.
func finishedRecord(result audit.Result, reason string) audit.Record {
	r := startedRecord()
	r.Author, r.Trigger, r.Result, r.Reason = "Ada <ada@example.com>", "poll", result, reason
	r.Ended = noon.Add(42 * time.Second)
	r.Steps = r.Steps[:1]
	r.Steps[0].State, r.Steps[0].Began, r.Steps[0].Milliseconds = "done", noon, 41_500
	r.Steps[0].Quorum = &audit.Quorum{Cluster: "main", Answer: "proceed", Voters: 3, HealthyNow: 3, HealthyAfter: 2, Majority: 2}
	r.StepsBehind = 1
	return r
}

func waitingStepInZoneA() audit.Step {
	return audit.Step{
		Ref: zoneA.String(), Effect: "roll", State: "waiting", Reason: "etcd main catches up", Began: noon, Milliseconds: 2000,
		Quorum: &audit.Quorum{Answer: "wait", Cluster: "main", Voters: 3, HealthyNow: 3, HealthyAfter: 2, Majority: 2},
	}
}

// setResult sets a cluster's status from r. Unless r has an error or its own health, the cluster is healthy, with the quorum from
// r's report.
func (b *Board) setResult(cluster string, commit Commit, r reconcile.Result) {
	r.Planned.Cluster.Name = cluster
	if r.Err == nil && r.Health.State == "" {
		r.Health = health.Report{State: health.Healthy, ObservedAt: b.now()}
		seen := r.Report.ControlPlane
		if seen == nil {
			seen = &health.ControlPlane{}
		}
		for _, v := range quorum.CheckAll(*seen) {
			r.Health.Etcd = append(r.Health.Etcd, health.Quorum{Name: v.Cluster, Voters: v.Margin.Voters, Healthy: v.Margin.HealthyNow, Majority: v.Margin.Majority})
		}
	}
	b.SetStatus(status.Build(r.StatusInput()), commit, Commit{})
}

// wantPage returns the page at path, and fails the test unless the page contains all texts.
func wantPage(t *testing.T, b *Board, path string, texts ...string) string {
	t.Helper()
	h := newHealthy(t)
	w := get(t, Handler(Config{Health: h, Board: b, Plans: newTestPlans(t), Metrics: http.NotFoundHandler()}), path)
	if w.Code != http.StatusOK {
		t.Fatalf("%s: status = %d, want 200: %s", path, w.Code, w.Body)
	}
	for _, text := range texts {
		if !strings.Contains(w.Body.String(), text) {
			t.Errorf("%s does not show %q:\n%s", path, text, w.Body)
		}
	}
	return w.Body.String()
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestRunPageShowsReasonCodes(t *testing.T) {
	b, r := newTestBoard(t), finishedRecord(audit.Refused, "it may not")
	r.Code, r.Steps[0].Code = "DirectPush", "BehindStep"
	must(t, b.auditLog().Record(t.Context(), r))
	wantPage(t, b, "/runs/"+ha+"/"+commit, ">DirectPush</code>", ">BehindStep</code>")
}

func reasonWithText(text string) condition.Condition {
	return condition.Of(condition.RequestFailed, "why", text)
}

func TestClusterPageShowsTheLastReconcileResult(t *testing.T) {
	b := newTestBoard(t)
	b.setResult(ha, headCommit, reconcile.Result{Planned: twoZonePlan(), Report: apply.Report{
		Outcomes: []apply.Outcome{
			{Ref: zoneA, State: apply.Waiting, Reason: reasonWithText("pods may not go").WithActor("Deployment/web").WithPeriod(noon, noon.Add(time.Hour))},
			{Ref: zoneB, State: apply.Waiting, BlockedBy: zoneA, Reason: reasonWithText("it comes after")},
		},
		ControlPlane: &health.ControlPlane{Etcd: []etcdstatus.Report{etcdWith("events", 5, 4)}},
	}})
	page := wantPage(t, b, "/clusters/"+ha, "pods may not go", "RequestFailed", "Deployment/web", "2026-03-01 12:00:00 UTC", "etcd events", "4 of 5 healthy", "3 needed")
	if strings.Contains(page, "it comes after") {
		t.Error("a step that is only blocked by another step is shown as waiting")
	}
	wantPage(t, b, "/", "pods may not go")
}

// The page names the commit because a later commit may have broken the manifest.
func TestOverviewNamesTheCommitThatAClusterIsInSyncWith(t *testing.T) {
	b := newTestBoard(t)
	b.setResult(ha, headCommit, reconcile.Result{})
	wantPage(t, b, "/", "In sync with commit "+commit[:10])
}

// The test puts markup into every untrusted field.
func TestPagesEscapeUntrustedText(t *testing.T) {
	const evil = `"><script>alert(1)</script><a href="javascript:x">`
	b := newTestBoard(t)
	r := finishedRecord(audit.Failed, evil)
	r.Author, r.PullRequest, r.Approver, r.Trigger = evil, evil, evil, evil
	r.Steps[0].OrderReason, r.PlanSummary = evil, evil
	r.Commits = []changelog.Commit{{Hash: commit, Subject: evil, Authors: []string{evil}}}
	r.Steps[0].Reason, r.Steps[0].Zone, r.Steps[0].Effect, r.Steps[0].Quorum.Cluster = evil, evil, evil, evil
	must(t, b.auditLog().Record(t.Context(), r))
	b.setResult(ha, headCommit, reconcile.Result{Planned: twoZonePlan(), Report: apply.Report{
		Outcomes: []apply.Outcome{{Ref: topology.Ref{Kind: topology.KindVPC, Name: evil}, State: apply.Waiting, Reason: reasonWithText(evil).WithActor(evil)}}, ControlPlane: &health.ControlPlane{Etcd: []etcdstatus.Report{etcdWith(evil, 1, 1)}},
	}})
	page := wantPage(t, b, "/runs/"+ha+"/"+commit) + wantPage(t, b, "/clusters/"+ha) + wantPage(t, b, "/")
	for _, bad := range []string{"<script>", `href="javascript`} {
		if strings.Contains(page, bad) {
			t.Errorf("the page contains unescaped %s", bad)
		}
	}
}

func TestUnknownPathsReturnNotFound(t *testing.T) {
	b := newTestBoard(t)
	must(t, b.auditLog().Record(t.Context(), finishedRecord(audit.Changed, "")))
	h := newHealthy(t)
	handler := Handler(Config{Health: h, Board: b, Plans: newTestPlans(t), Metrics: http.NotFoundHandler()})
	id := b.newestID(t)
	for _, path := range []string{"/runs/other", "/runs/" + ha + "/" + strings.Repeat("b", 40), "/runs/" + ha + "/" + commit + "/none",
		"/runs/" + ha + "/" + strings.Repeat("b", 40) + "/" + id, "/runs/..%2f..%2fetc/passwd", "/style.css"} {
		if w := get(t, handler, path); w.Code != http.StatusNotFound {
			t.Errorf("%s: status = %d, want 404", path, w.Code)
		}
	}
	w := get(t, handler, "/runs/"+ha)
	if got := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(got, "default-src 'none'; style-src 'self'; script-src 'self';") {
		t.Errorf("unexpected Content-Security-Policy: %s", got)
	}
}

type fakePoster struct{ last commitstatus.Status }

func (p *fakePoster) Post(_ context.Context, s commitstatus.Status) error { p.last = s; return nil }

func TestStatusesLinkToTheirPages(t *testing.T) {
	public, err := url.Parse("https://ops.example.com/quorate/")
	must(t, err)
	for _, c := range []struct{ context, url, want string }{
		{"quorate/apply/" + ha, "", "https://ops.example.com/quorate/runs/" + ha + "/" + commit},
		{"quorate/drift/" + ha, "", "https://ops.example.com/quorate/runs/" + ha + "/" + commit},
		{"quorate/drift/" + ha, "https://elsewhere.example.com", "https://elsewhere.example.com"},
		{"quorate/manifests/root", "", ""},
		{"quorate/apply/../x", "", ""},
	} {
		p := &fakePoster{}
		must(t, LinkingPoster{p, public}.Post(t.Context(), commitstatus.Status{Commit: commit, Context: c.context, URL: c.url}))
		if p.last.URL != c.want {
			t.Errorf("%s: URL = %q, want %q", c.context, p.last.URL, c.want)
		}
	}
}

func newTestPlans(t *testing.T, all ...render.Page) *Plans {
	t.Helper()
	store := NewPlans(t.TempDir(), slog.New(slog.NewTextHandler(t.Output(), nil)))
	for _, p := range all {
		store.Save(p)
	}
	return store
}

func handlerWithPlans(t *testing.T, all ...render.Page) http.Handler {
	t.Helper()
	h := newHealthy(t)
	return Handler(Config{Health: h, Board: newTestBoard(t), Plans: newTestPlans(t, all...), Metrics: http.NotFoundHandler()})
}

// planPage returns the page of a pull request's plan, with one long line.
func planPage() render.Page {
	return render.Page{
		Cluster: ha, Head: commit, Base: strings.Repeat("b", 40), Branch: "main", PullRequest: 7, Risk: "in place", Text: "in place: 2 create",
		Notes: []string{"The branch has changed this cluster."}, Plan: "create vpc/" + ha + strings.Repeat(" and more", 40) + "\n", Digest: strings.Repeat("1", 64), AWSStateDigest: strings.Repeat("2", 64), At: noon,
	}
}

func TestAPlanHasItsPage(t *testing.T) {
	other := planPage()
	other.Cluster, other.Text = "b.example.com", "in place: 1 update"
	handler := handlerWithPlans(t, planPage(), other)
	for path, texts := range map[string][]string{
		"/plans/" + commit:            {"in place: 2 create", "in place: 1 update", "/plans/" + commit + "/" + ha},
		"/plans/" + commit + "/" + ha: {"create vpc/" + ha, "The branch has changed this cluster.", "2026-03-01 12:00:00 UTC", strings.Repeat("1", 64), "main at <code>bbbb"},
	} {
		w := get(t, handler, path)
		for _, text := range texts {
			if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), text) {
				t.Errorf("%s does not show %q: %d\n%s", path, text, w.Code, w.Body)
			}
		}
	}
	for _, path := range []string{"/plans/" + strings.Repeat("c", 40), "/plans/" + commit + "/c.example.com", "/plans/..%2f" + commit + "/" + ha, "/plans/" + commit + "/..%2f" + ha, "/plans/*/*"} {
		if w := get(t, handler, path); w.Code != http.StatusNotFound {
			t.Errorf("%s: status = %d, want 404", path, w.Code)
		}
	}
}

func TestPlanPagesEscapeUntrustedText(t *testing.T) {
	const evil = `"><script>alert(1)</script><a href="javascript:x">`
	p := planPage()
	p.Branch, p.Risk, p.Text, p.Notes, p.Plan, p.Digest, p.AWSStateDigest = evil, evil, evil, []string{evil}, "</pre>"+evil, evil, evil
	handler := handlerWithPlans(t, p)
	for _, path := range []string{"/plans/" + commit, "/plans/" + commit + "/" + ha} {
		body := get(t, handler, path).Body.String()
		for _, bad := range []string{"<script>", `href="javascript`, "</pre>&#34;", `</pre>"`} {
			if strings.Contains(body, bad) {
				t.Errorf("unescaped %s in %s", bad, path)
			}
		}
	}
}

func TestOldPlansAreEvictedAndLongPlansTruncated(t *testing.T) {
	plans := newTestPlans(t)
	for i := range maxPlans + 3 {
		p := planPage()
		p.Head = fmt.Sprintf("%040x", i)
		if i == maxPlans+2 {
			p.Plan = strings.Repeat("one more line\n", maxPlanText/10)
		}
		plans.Save(p)
	}
	files, err := filepath.Glob(filepath.Join(plans.dir, "*", "*"))
	if err != nil || len(files) != maxPlans {
		t.Errorf("got %d plan files, error %v; want maxPlans", len(files), err)
	}
	last, found := plans.readPlan(fmt.Sprintf("%040x", maxPlans+2), ha)
	if !found || len(last.Plan) > maxPlanText+100 || !strings.HasSuffix(last.Plan, "one more line\nCut here: the plan is too long for this page.\n") {
		t.Errorf("long plan: found = %v, %d bytes; want it truncated at a line, with a notice", found, len(last.Plan))
	}
	p := planPage()
	p.Cluster = "../x"
	plans.Save(p)
	if outside, _ := filepath.Glob(filepath.Join(plans.dir, "x*")); len(outside) > 0 {
		t.Errorf("files were written outside the commit's directory: %v", outside)
	}
}

func TestPlanPageURLs(t *testing.T) {
	public, err := url.Parse("https://ops.example.com/quorate/")
	must(t, err)
	planURL, indexURL := PlanPageURLs(public, commit, ha)
	if want := "https://ops.example.com/quorate/plans/" + commit; indexURL != want || planURL != want+"/"+ha {
		t.Errorf("unexpected plan URL %s or index URL %s", planURL, indexURL)
	}
}

// The test requests a page as a reverse proxy would. The page's links must start with the path of the public URL.
func TestLinksUseThePathOfThePublicURL(t *testing.T) {
	b := newTestBoard(t)
	must(t, b.auditLog().Record(t.Context(), finishedRecord(audit.Changed, "")))
	h := newHealthy(t)
	for address, root := range map[string]string{
		"https://ops.example.com": "/", "https://ops.example.com/": "/", "https://ops.example.com/quorate": "/quorate/",
	} {
		public, err := url.Parse(address)
		must(t, err)
		w := get(t, Handler(Config{Health: h, Board: b, Plans: newTestPlans(t), Metrics: http.NotFoundHandler(), PublicURL: public}), "/runs/"+ha)
		for _, want := range []string{fmt.Sprintf(`href="%s"`, root), fmt.Sprintf(`href="%sruns/%s/%s/`, root, ha, commit)} {
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s: no %s in\n%s", address, want, w.Body)
			}
		}
	}
}

func TestPagesOmitUnprintableCharacters(t *testing.T) {
	b := newTestBoard(t)
	b.setResult(ha, headCommit, reconcile.Result{Err: errors.New("a tag reads harm\u202egnp.\x1b[2J\u200bless")})
	if body := wantPage(t, b, "/runs/"+ha, "harmgnp.[2Jless"); strings.ContainsAny(body, "\x1b\u202e\u200b") {
		t.Errorf("the page contains unprintable characters: %q", body)
	}
}

func TestTheBoardHasTheMostUrgentClusterFirst(t *testing.T) {
	b := newTestBoard(t)
	b.SetHead(headCommit, unitsFor("a.example.com", "b.example.com", "c.example.com", "d.example.com"))
	waits := func(who condition.Actor) reconcile.Result {
		return reconcile.Result{Report: apply.Report{NotReady: []condition.Condition{reasonWithText("it boots").WithActor(who)}}}
	}
	b.setResult("a.example.com", headCommit, reconcile.Result{})
	b.setResult("b.example.com", headCommit, waits(condition.AWS))
	b.setResult("c.example.com", headCommit, reconcile.Result{Err: errors.New("no route to host")})
	b.setResult("d.example.com", headCommit, waits(condition.Author))
	all, _, _ := b.listClusters()
	var got []string
	for _, c := range all {
		got = append(got, c.Name[:1]+" "+string(c.Health.State)+" "+string(c.Sync))
	}
	if d := cmp.Diff([]string{"c Unknown Failed", "d Healthy Blocked", "b Healthy Progressing", "a Healthy Synced"}, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

// The test breaks a cluster's manifest, and then removes it.
func TestBoardShowsInvalidAndRemovedManifests(t *testing.T) {
	b := newTestBoard(t)
	must(t, b.auditLog().Record(t.Context(), finishedRecord(audit.Changed, "")))
	b.setResult(ha, headCommit, reconcile.Result{})
	broken := Commit{Hash: strings.Repeat("b", 40), Subject: "Oops"}
	b.SetHead(broken, map[string]manifests.Unit{"clusters": {Problems: []desired.Problem{{File: "ha.yaml", Line: 7, Severity: desired.Error, Message: "no such zone"}}}})
	wantPage(t, b, "/", "Not applied: commit", "Oops", "ha.yaml:7", "no such zone", "/clusters/"+ha)
	b.SetHead(headCommit, unitsFor("other.example.com"))
	page := wantPage(t, b, "/", "No longer managed", "/runs/"+ha, "/clusters/other.example.com")
	if strings.Contains(page, "Oops") || strings.Contains(page, "/clusters/"+ha) {
		t.Errorf("the page still shows the broken commit or the removed cluster:\n%s", page)
	}
}

func TestUnknownHealthHidesStaleNodes(t *testing.T) {
	b, stale := newTestBoard(t), rollingResult()
	stale.Health = health.Report{State: health.Healthy, ObservedAt: noon}.Expire(noon.Add(time.Hour), time.Minute)
	b.setResult(ha, headCommit, stale)
	if page := wantPage(t, b, "/clusters/"+ha, "Unknown", "has not been observed for 1 h"); strings.Contains(page, "i-0a") {
		t.Errorf("old health is shown:\n%s", page)
	}
}

func TestAClusterIsShownByZone(t *testing.T) {
	b := newTestBoard(t)
	b.setResult(ha, headCommit, rollingResult())
	all, _, _ := b.listClusters()
	want := []status.Node{
		{Group: "a", Zone: "us-east-1a", Instance: "i-0a", Launched: noon, State: "ready", Balancer: "healthy", Members: []status.Member{{Etcd: "events", Name: "a", Role: "follower", Attached: true}, {Etcd: "main", Name: "a", Role: "leader", Attached: true}}},
		{Group: "b", Zone: "us-east-1b", Instance: "i-0b", Launched: noon, State: "leaving", RolloutPosition: 1, Balancer: "draining", Members: []status.Member{{Etcd: "events", Name: "b", Role: "unhealthy", Reason: "it does not answer"}, {Etcd: "main", Name: "b", Role: "follower", Behind: 14, Attached: true}},
			Missing: []condition.Condition{condition.Of(condition.InstanceGoes, "instance", "i-0b")}},
		{Group: "c", Zone: "us-east-1c", Instance: "i-0c", Launched: noon, State: "ready", RolloutPosition: 2, Balancer: "healthy", Members: []status.Member{{Etcd: "events", Name: "c", Role: "leader", Attached: true}, {Etcd: "main", Name: "c", Role: "follower", Attached: true}}},
	}
	if d := cmp.Diff(want, all[0].ControlPlane); d != "" {
		t.Errorf("control plane (-want +got):\n%s", d)
	}
	if d := cmp.Diff([]status.Group{{Name: "nodes", Zones: []string{"us-east-1a", "us-east-1b"}, Min: 2, Max: 4, InService: 1, Old: 1, RolloutPosition: 3, Nodes: []status.Worker{{Instance: "i-1", State: "InService", UpToDate: new(true)}, {Instance: "i-2", State: "pending", UpToDate: new(true)}}}}, all[0].Workers); d != "" {
		t.Errorf("workers (-want +got):\n%s", d)
	}
}

func TestInvalidCommitsDoNotGrowTheClusterList(t *testing.T) {
	board := NewBoard()
	board.SetHead(headCommit, unitsFor(ha))
	invalid := unitsFor(ha)
	for path, unit := range invalid {
		invalid[path] = unit.WithConflicts(desired.Problem{File: path, Severity: desired.Error, Message: "invalid name"})
	}
	for range 3 {
		board.SetHead(headCommit, invalid)
	}
	if got := board.head.clusters; len(got) != 1 {
		t.Errorf("clusters = %v, want only %s", got, ha)
	}
}

// etcdWith returns the report of an etcd cluster. The members that are not healthy are unhealthy.
func etcdWith(name string, voters, healthy int) (r etcdstatus.Report) {
	r.Name = name
	r.Members = slices.Concat(
		slices.Repeat([]topology.EtcdMember{{Health: topology.MemberHealthy}}, healthy),
		slices.Repeat([]topology.EtcdMember{{Health: topology.MemberUnhealthy}}, voters-healthy),
	)
	return r
}

func TestANodeSaysWhichEtcdVolumesItLacks(t *testing.T) {
	attached := status.Member{Etcd: "cilium", Attached: true}
	for want, members := range map[string][]status.Member{
		"":                                 {attached},
		"none":                             nil,
		"main is not attached":             {attached, {Etcd: "main"}},
		"events and main are not attached": {{Etcd: "events"}, {Etcd: "main"}},
		"main is deleted; events is not attached": {{Etcd: "events"}, {Etcd: "main", Deleted: true}},
	} {
		if got := describeMissingVolumes(members); got != want {
			t.Errorf("describeMissingVolumes(%v) = %q, want %q", members, got, want)
		}
	}
}

func TestHeldNodesAreCounted(t *testing.T) {
	result := rollingResult()
	workers := result.Planned.State.Instances
	result.Planned.Plan.Held = map[topology.Ref][]diff.OldInstance{workers[0].Group: {{Instance: workers[0]}, {Instance: workers[1]}}}
	result.Planned.Rollout.Stages = result.Planned.Rollout.Stages[:2] // only the control plane rolls

	b := newTestBoard(t)
	b.setResult(ha, headCommit, result)
	b.SetRollouts(ha, []rollouts.Record{{Cluster: ha, State: rollouts.InProgress, Held: 2}})

	page := wantPage(t, b, "/clusters/"+ha, "size 2–4 · 2 held", "2 outdated instances held")
	if got := strings.Count(page, "no, held"); got != 2 {
		t.Errorf("%d instances are shown as held, want 2:\n%s", got, page)
	}
}

func TestAHaltShowsTheCommitToRevert(t *testing.T) {
	s := status.Status{Name: ha, Sync: status.Blocked, Operation: status.Operation{Halted: true}}
	s.Conditions = []condition.Condition{condition.Of(condition.RollHalted)}
	s = s.WithCauses([]status.Cause{{Commit: "6d1e607ed0", Subject: "Use larger workers", Author: "Bob", Revert: "git revert -m 1 6d1e607ed0"}})

	b := newTestBoard(t)
	b.setResult(ha, headCommit, rollingResult())
	b.SetStatus(s, Commit{Hash: "0a0a0a0a0a", Subject: "Fix a typo"}, Commit{})

	for _, path := range []string{"/", "/clusters/" + ha} {
		if page := wantPage(t, b, path, "Halted by:</strong> Use larger workers", "6d1e607ed0</code></a> Bob"); strings.Contains(page, "Fix a typo") {
			t.Errorf("%s shows the branch's last commit beside the halt", path)
		}
	}
	wantPage(t, b, "/clusters/"+ha, "<code>git revert -m 1 6d1e607ed0</code>")
	wantPage(t, b, "/runs/"+ha+"/6d1e607ed0", "Current state of")
}
