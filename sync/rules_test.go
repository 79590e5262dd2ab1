package sync

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
	"github.com/quorate/quorate/sync/rules/promotion"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/test/framework/sketchtest"
	"github.com/quorate/quorate/test/framework/statetest"
	"github.com/quorate/quorate/test/framework/testsize"
)

var update = flag.Bool("update", false, "rewrite what the service says in the scripts")

// Each script in testdata/rules drives the loop, which runs real reconciles against a fake AWS. An unindented line is a
// command: a user's action, or the passing of time. The indented lines below it are the commit statuses that the command is
// expected to change, each with the time on the fake clock. [scriptEnv.runCommand] lists the commands.
func TestRuleScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/rules/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts in testdata/rules: %v", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txtar")
		t.Run(name, func(t *testing.T) {
			if name != "admission" { // the others simulate days, or have kops render many more manifests
				testsize.Large(t)
			}
			synctest.Test(t, func(t *testing.T) { runScript(t, file) })
		})
	}
}

func runScript(t *testing.T, file string) {
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	last := len(archive.Files) - 1
	e := &scriptEnv{t: t, auditLog: new(fakeNotes).openAuditLog(t), stateFile: filepath.Join(t.TempDir(), "promotion.json"), clusters: map[string]*fakeCluster{}, archiveFiles: map[string]string{}, workingCopy: map[string]string{}, lastStatus: map[string]string{}}
	for _, f := range archive.Files[:last] {
		e.archiveFiles[f.Name] = string(f.Data)
	}
	want := string(archive.Files[last].Data)
	var got strings.Builder
	for line := range strings.Lines(want) {
		if strings.HasPrefix(line, "  ") {
			continue
		}
		got.WriteString(line)
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			e.mu.Lock()
			err := e.runCommand(words)
			e.mu.Unlock()
			if err != nil {
				t.Fatalf("%s: %v", strings.TrimSpace(line), err)
			}
			synctest.Wait()
			got.WriteString(e.takeOutput())
		}
	}
	e.stopService()
	if *update {
		archive.Files[last].Data = []byte(got.String())
		if err := os.WriteFile(file, txtar.Format(archive), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if d := gocmp.Diff(want, got.String()); d != "" {
		t.Errorf("transcript (-want +got):\n%s", d)
	}
}

// scriptEnv runs the loop for a script, and fakes its repository, its Git host and AWS.
type scriptEnv struct {
	manifests.Repository
	backend   *fakeAWS
	settings  gosync.Map // by state store key
	t         *testing.T
	stateFile string
	auditLog  *audit.Log
	zone      *time.Location
	stop      context.CancelFunc
	done      chan struct{}
	// mu guards the fields below. It must be released while time advances; see whileUnlocked.
	mu         gosync.Mutex
	lastStatus map[string]string // last status by context
	output     []string

	archiveFiles map[string]string       // the files of the script's archive
	workingCopy  map[string]string       // content by path
	commits      []fakeCommit            // the branch, oldest first
	clusters     map[string]*fakeCluster // by cluster
	auditRecords []audit.Record
}

// fakeCommit is a commit on the branch.
type fakeCommit struct {
	gitrepo.Commit
	files map[string]string
}

// runCommand runs one line of a script:
//
//	at 2026-11-23 10:00 Europe/Berlin      set the clock, and start the service
//	wait 2h | until 2026-11-24 09:00       advance the clock
//	put FILE [as NAME]                     copy a file from the archive into the working copy
//	drop FILE                              delete a file from the working copy
//	have CLUSTER…                          add the clusters to the working copy and, fully applied, to AWS
//	change CLUSTER HOW                     edit a cluster's manifest; see editManifest
//	push                                   commit the working copy and push it
//	confirm CLUSTER [OTHER]                annotate the cluster with the override ID of its plan, or of OTHER's
//	unhealthy CLUSTER WHY… | well CLUSTER  set the cluster's health
//	drift CLUSTER                          widen the cluster's SSH access in AWS
//	restart | forget                       restart the service; forget also deletes its state
//	audit                                  print the overrides in the audit log
func (e *scriptEnv) runCommand(words []string) error {
	rest := strings.Join(words[min(2, len(words)):], " ")
	switch verb := words[0]; verb {
	case "at":
		return e.startAt(words[1]+" "+words[2], words[3])
	case "wait":
		d, err := time.ParseDuration(words[1])
		e.whileUnlocked(func() { time.Sleep(d) })
		return err
	case "until":
		at, err := time.ParseInLocation("2006-01-02 15:04", words[1]+" "+words[2], e.zone)
		e.whileUnlocked(func() { time.Sleep(time.Until(at)) })
		return err
	case "put":
		e.workingCopy[words[len(words)-1]] = e.archiveFiles[words[1]]
	case "drop":
		delete(e.workingCopy, words[1])
	case "have":
		for _, name := range words[1:] {
			e.workingCopy[defaultManifestPath(name)] = manifestNamed(name + ".example.com")
			e.clusters[name+".example.com"] = &fakeCluster{mu: &e.mu, have: buildCluster(e.t, e.workingCopy[defaultManifestPath(name)])}
		}
	case "change":
		return e.editManifest(words[1], words[2])
	case "push":
		e.push()
	case "confirm":
		return e.confirmOverride(words[1], words[len(words)-1])
	case "unhealthy":
		e.clusters[words[1]+".example.com"].unhealthyReason = rest
	case "drift":
		cluster := e.clusters[words[1]+".example.com"]
		for _, rule := range topology.Of[topology.SecurityGroupRule](cluster.have.Topology) {
			if wide := rule; rule.FromPort == 22 {
				wide.CIDR = netip.MustParsePrefix("10.0.0.0/7")
				cluster.have.Topology = cluster.have.Topology.Swap(rule.Ref(), wide)
			}
		}
	case "well":
		e.clusters[words[1]+".example.com"].unhealthyReason = ""
	case "forget", "restart":
		e.whileUnlocked(e.stopService)
		if verb == "forget" {
			if err := os.Remove(e.stateFile); err != nil {
				return err
			}
		}
		e.startService()
	case "audit":
		for _, r := range e.auditRecords {
			line := fmt.Sprintf("  %s %s: override %q\n", r.Cluster, r.Result, r.Override)
			// A drift check runs concurrently with the poll of the same minute, so a refusal may be recorded twice.
			if r.Result != "refused" || !slices.Contains(e.output, line) {
				e.output = append(e.output, line)
			}
		}
		e.auditRecords = nil
	default:
		return fmt.Errorf("nobody understands %q", verb)
	}
	return nil
}

// whileUnlocked calls wait with mu released, so that the service can make progress.
func (e *scriptEnv) whileUnlocked(wait func()) {
	e.mu.Unlock()
	defer e.mu.Lock()
	wait()
}

func defaultManifestPath(name string) string {
	environment, _, _ := strings.Cut(name, "-")
	return "clusters/" + environment + "/" + name + "/cluster.yaml"
}

func buildCluster(t *testing.T, manifest string) desired.Cluster {
	t.Helper()
	return sketchtest.Cluster(t, manifest)
}

func (e *scriptEnv) startAt(at, zone string) (err error) {
	if e.zone, err = time.LoadLocation(zone); err != nil {
		return err
	}
	moment, err := time.ParseInLocation("2006-01-02 15:04", at, e.zone)
	if err != nil {
		return err
	}
	e.whileUnlocked(func() { time.Sleep(time.Until(moment)) })
	if len(e.commits) == 0 {
		e.push()
	}
	e.startService()
	return nil
}

// editManifest makes a predefined edit, of a known risk class, to a cluster's manifest.
func (e *scriptEnv) editManifest(name, how string) error {
	path := defaultManifestPath(name)
	text := e.workingCopy[path]
	controlPlane, workers, _ := strings.Cut(text, "  name: nodes\n")
	switch how {
	case "access":
		text = strings.Replace(text, "  - 10.0.0.0/8\n", "  - 10.1.0.0/16\n", 1)
	case "access-back":
		text = strings.Replace(text, "  - 10.1.0.0/16\n", "  - 10.0.0.0/8\n", 1)
	case "nodes":
		text = controlPlane + "  name: nodes\n" + strings.Replace(workers, "t3.medium", "t3.large", 1)
	case "nodes-back":
		text = controlPlane + "  name: nodes\n" + strings.Replace(workers, "t3.large", "t3.medium", 1)
	case "size":
		text = controlPlane + "  name: nodes\n" + strings.Replace(workers, "maxSize: ", "maxSize: 1", 1)
	case "masters":
		text = strings.ReplaceAll(controlPlane, "t3.medium", "t3.large") + "  name: nodes\n" + workers
	case "extra":
		text += "---\n" + strings.ReplaceAll(text[strings.LastIndex(text, "---\n")+4:], ": nodes\n", ": extra\n")
	case "whole":
		text = manifestNamed(name + ".example.com")
	case "deletion":
		text = strings.Replace(text, "metadata:\n", "metadata:\n  annotations: {quorate.dev/deletion: "+name+".example.com}\n", 1)
	case "gone":
		delete(e.workingCopy, path)
		return nil
	default:
		return fmt.Errorf("nobody knows how to change %q", how)
	}
	if text == e.workingCopy[path] {
		return errors.New("that changes nothing")
	}
	e.workingCopy[path] = text
	return nil
}

var confirmLine = regexp.MustCompile(`  annotations: {quorate.dev/confirm: .*}\n`)

// confirmOverride plans the working copy of the cluster idOf, as a pull request does, and gives its ID to the named cluster.
func (e *scriptEnv) confirmOverride(name, idOf string) (err error) {
	c := buildCluster(e.t, e.workingCopy[defaultManifestPath(idOf)])
	planner, _ := e.backend.Planner(e.t.Context(), c)

	var planned planning.Planned
	e.whileUnlocked(func() { planned, err = planner.Plan(e.t.Context(), c) })
	if err != nil {
		return err
	}

	path := defaultManifestPath(name)
	annotation := "metadata:\n  annotations: {" + planned.OverrideRequest().Line() + "}\n"
	e.workingCopy[path] = strings.Replace(confirmLine.ReplaceAllString(e.workingCopy[path], ""), "metadata:\n", annotation, 1)
	return nil
}

// push commits the working copy, with eve as the author.
func (e *scriptEnv) push() {
	commit := fakeCommit{files: maps.Clone(e.workingCopy)}
	commit.Hash = fmt.Sprintf("%040x", len(e.commits)+1)
	commit.Author = "eve"
	if len(e.commits) > 0 {
		commit.Previous = e.commits[len(e.commits)-1].Hash
	}
	e.commits = append(e.commits, commit)
}

// omittedDetails matches what transcripts leave out: the domain, node counts, resource names and waiting times.
var omittedDetails = regexp.MustCompile(`\.example\.com|control plane [0-9]/[0-9], | [a-z-]+/[^ ]*:|(waiting) [0-9]+ (?:s|min|h [0-9]+ min|h|days)`)

// overrideID matches an ID, which changes with any edit of the example manifest.
var overrideID = regexp.MustCompile(`now-[0-9a-f]{12}`)

// takeOutput returns the lines recorded since the last call, sorted by time and cluster.
func (e *scriptEnv) takeOutput() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	// Concurrent reconciles finish in any order.
	slices.SortStableFunc(e.output, func(a, b string) int {
		return slices.Compare(strings.Fields(a)[:2], strings.Fields(b)[:2])
	})
	text := strings.Join(e.output, "")
	e.output = nil
	return overrideID.ReplaceAllString(text, "now-ID")
}

// Post records a cluster's apply status with the current time, if the status has changed.
func (e *scriptEnv) Post(_ context.Context, s commitstatus.Status) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	name := strings.TrimPrefix(s.Context, "quorate/apply/")
	line := omittedDetails.ReplaceAllString(fmt.Sprintf("%s %s: %s", name, s.State, s.Description), "$1")
	if s.Context != "quorate/apply" && !strings.HasPrefix(name, "quorate/drift/") && s.Description != "observing AWS" && !strings.Contains(s.Description, "comes back") && e.lastStatus[name] != line {
		e.lastStatus[name] = line
		e.output = append(e.output, "  "+time.Now().In(e.zone).Format("15:04 ")+line+"\n")
	}
	return nil
}

func (e *scriptEnv) startService() {
	if e.backend == nil {
		e.backend = &fakeAWS{scriptEnv: e}
	}
	reconciler, err := newService(e.t, Config{}).newReconciler(e.backend)
	if err != nil {
		e.t.Fatal(err)
	}
	var opened *term
	run := func(ctx context.Context, req reconcile.Request) reconcile.Result {
		req.Source, req.Lease = sourceWithRules{promotion: opened.promotion, env: e, path: req.Cluster.File}, &lease.Lease{}
		return reconciler.Run(ctx, req)
	}
	plan := func(ctx context.Context, c desired.Cluster) (planning.Planned, error) {
		planner, _ := e.backend.Planner(ctx, c)
		return planner.Plan(ctx, c)
	}
	ctx, stop := context.WithCancel(context.Background())
	e.stop, e.done = stop, make(chan struct{})
	intervals := schedule.Config{Poll: time.Minute, WaitInterval: 5*time.Minute + 7*time.Second, Drift: "@every 10m", Rand: func() float64 { return 0 }}
	opened = openFakeTerm(e.t, Config{Schedule: intervals}, fakes{
		session: statetest.Session(e.t, filepath.Dir(e.stateFile)), repository: e, poster: e, posted: &fakePoster{}, auditor: e, run: run, plan: plan,
	})
	go func() { defer close(e.done); opened.loop(ctx) }()
}

func (e *scriptEnv) cluster(name string) *fakeCluster {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.clusters[name]
}

func (e *scriptEnv) stopService() {
	e.stop()
	<-e.done
}

// The methods below fake the repository.

func (e *scriptEnv) Head(context.Context) (gitrepo.Commit, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.commits[len(e.commits)-1].Commit, nil
}

func (e *scriptEnv) findCommit(commit string) fakeCommit {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.commits[slices.IndexFunc(e.commits, func(l fakeCommit) bool { return l.Hash == commit })]
}

func (e *scriptEnv) Units(commit, _ string) (layout.Listing, error) {
	var listing layout.Listing
	for path, text := range e.findCommit(commit).files {
		if filepath.Base(path) == "cluster.yaml" {
			listing.Units = append(listing.Units, layout.Unit{Path: filepath.Dir(path), TreeHash: text, Files: []layout.File{{Path: path, Data: []byte(text)}}})
		}
	}
	return listing, nil
}

func (e *scriptEnv) File(commit, path string) ([]byte, error) {
	text, exists := e.findCommit(commit).files[path]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return []byte(text), nil
}

func (e *scriptEnv) IsDescendant(commit, older string) (bool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	end := slices.IndexFunc(e.commits, func(l fakeCommit) bool { return l.Hash == commit })
	return slices.ContainsFunc(e.commits[:end+1], func(l fakeCommit) bool { return l.Hash == older }), nil
}

// The methods below implement audit.Recorder.

func (e *scriptEnv) Begin(audit.Record) error { return nil }
func (e *scriptEnv) Record(ctx context.Context, r audit.Record) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.auditRecords = append(e.auditRecords, r)
	return e.auditLog.Record(ctx, r)
}

func (e *scriptEnv) Changes(ctx context.Context, cluster string, commits ...string) (int, error) {
	return e.auditLog.Changes(ctx, cluster, commits...)
}
func (e *scriptEnv) Forget(string) error                             { return nil }
func (e *scriptEnv) Interrupt(context.Context, string, string) error { return nil }

// fakeCluster is one cluster in the fake AWS. A rolling update takes ten minutes for each of its three zones.
type fakeCluster struct {
	mu              *gosync.Mutex
	have            desired.Cluster
	unhealthyReason string
	// rolledZones counts the zones that have recovered. The zone in progress, if any, is down until zoneDownUntil.
	rolledZones   int
	zoneDownUntil time.Time
}

func (f *fakeCluster) observe() (actual.State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	state := actual.State{Topology: f.have.Topology}
	for _, group := range topology.Of[topology.AutoScalingGroup](f.have.Topology) {
		template, _ := topology.Find[topology.LaunchTemplate](f.have.Topology, group.LaunchTemplate)
		state.Instances = append(state.Instances, topology.Instance{
			ID: "i-" + group.Name, Group: group.Ref(), Role: group.Role, State: "running", Lifecycle: "InService", Healthy: true,
			Template: template.Digest(), KubernetesVersion: "1.34.2",
		})
	}
	return state, nil
}

// Run applies the plan immediately, unless it needs a rolling update.
func (f *fakeCluster) Run(_ context.Context, in apply.Input) apply.Report {
	f.mu.Lock()
	defer f.mu.Unlock()

	report := f.applyPlan(in)
	if f.unhealthyReason != "" && !in.Proposed.Plan.Empty() {
		report.Rollout = rollout.Summary{Problem: newReason(f.unhealthyReason), RolloutActive: f.rolledZones > 0}
	}
	return report
}

func (f *fakeCluster) applyPlan(in apply.Input) apply.Report {
	switch {
	case in.Plan.Empty() && f.unhealthyReason != "":
		return apply.Report{NotReady: []condition.Condition{newReason(f.unhealthyReason)}}
	case in.Plan.Empty():
		return apply.Report{}
	case in.Plan.Risk() >= diff.RiskRolling && !in.Plan.IsTeardown():
		return f.roll(in)
	case in.Paused.IsSet():
		return f.waitingReport(in, in.Paused, false)
	}
	f.have.Topology = in.Want
	if in.Plan.IsTeardown() {
		f.have.Topology = topology.Topology{}
	}
	return completedReport(in.Plan)
}

// completedReport returns a report in which every change of the plan is done.
func completedReport(plan diff.Plan) (r apply.Report) {
	for _, c := range plan.Changes {
		r.Outcomes = append(r.Outcomes, apply.Outcome{Ref: c.Ref, State: apply.Done, Acted: true})
	}
	return r
}

// roll updates one zone at a time, and starts no further zone while the cluster is paused.
func (f *fakeCluster) roll(in apply.Input) apply.Report {
	if !f.zoneDownUntil.IsZero() && !time.Now().Before(f.zoneDownUntil) {
		f.rolledZones, f.zoneDownUntil = f.rolledZones+1, time.Time{}
	}
	switch {
	case f.rolledZones == 3:
		f.rolledZones, f.have.Topology = 0, in.Want
		return completedReport(in.Plan)
	case !f.zoneDownUntil.IsZero():
		return f.waitingReport(in, newReason(fmt.Sprintf("zone %d of 3 comes back", f.rolledZones+1)), false)
	case in.Paused.IsSet():
		return f.waitingReport(in, in.Paused, false)
	case f.unhealthyReason != "":
		return apply.Report{Halts: []apply.Halt{{IsFinal: true}}, Outcomes: []apply.Outcome{{Ref: in.Plan.Changes[0].Ref, State: apply.Waiting, Reason: newReason("halted: " + f.unhealthyReason).WithActor(condition.Author)}}}
	}
	f.zoneDownUntil = time.Now().Add(10 * time.Minute)
	return f.waitingReport(in, newReason(fmt.Sprintf("zone %d of 3 is taken out", f.rolledZones+1)), true)
}

func (f *fakeCluster) waitingReport(in apply.Input, why condition.Condition, acted bool) apply.Report {
	return apply.Report{Paused: in.Paused, Outcomes: []apply.Outcome{{Ref: in.Plan.Changes[0].Ref, State: apply.Waiting, Reason: why, Acted: acted}}}
}

// Recover has nothing to repair.
func (f *fakeCluster) Recover(context.Context, apply.Input) apply.Report { return apply.Report{} }

func (f *fakeCluster) MarkApplied(context.Context, []string) error { return nil }

// sourceWithRules is a reconcile source that evaluates the promotion rules.
type sourceWithRules struct {
	reconcile.Operator
	promotion *promotion.Promotion
	env       *scriptEnv
	// path is that of the cluster's manifest.
	path string
}

func (sourceWithRules) TracksDrift() bool { return true }

// ListCommits takes each push for a merge of its own.
func (r sourceWithRules) ListCommits(_ context.Context, base, head string) (history edits.History) {
	for commit := r.env.findCommit(head); ; commit = r.env.findCommit(commit.Previous) {
		clusters, _ := desired.Build([]desired.File{{Name: r.path, Data: []byte(commit.files[r.path])}})
		switch {
		case len(clusters) == 0:
			return edits.History{}
		case commit.Hash == base:
			history.Base = clusters[0]
			return history
		}
		history.Commits = slices.Insert(history.Commits, 0, edits.Commit{Hash: commit.Hash, Cluster: clusters[0]})
	}
}

func (r sourceWithRules) Earlier(c desired.Cluster) rules.Earlier { return r.promotion.Earlier(c, nil) }

func (r sourceWithRules) EvaluateRules(req promotion.Request) rules.Verdict {
	return r.promotion.Decide(req)
}

// fakeAWS keeps its clusters as plain values, so that a script can span weeks on a fake clock. Its state store saves only the
// clusters' settings, which record what each cluster owns, and their drift history and admitted manifests, which record what it has applied.
type fakeAWS struct {
	*scriptEnv
	kopsstore.Notes
}

func (b *fakeAWS) Planner(_ context.Context, c desired.Cluster) (planning.Planner, error) {
	return planning.Planner{
		Now: time.Now, Kops: sketchtest.New(b.t), Store: b.ClusterStore,
		Observe: func(_ context.Context, scope discovery.Scope) (actual.State, error) {
			state, err := b.cluster(c.Name).observe()
			state.Bindings, state.Facts.AMIs = topology.Bindings{}, map[string]actual.AMI{"ami-1": {Exists: true}}
			for _, name := range scope.Images {
				state.Bindings[topology.Ref{Kind: topology.KindImage, Name: name}] = "ami-1"
			}
			return state, err
		},
		Preflight: func(context.Context, preflight.Input) (preflight.Findings, error) { return preflight.Findings{}, nil },
		Observer:  actual.Observer{AWS: noControlPlane{}, Now: time.Now},
		ControlPlane: func(context.Context, desired.Cluster, topology.Bindings, actual.Nodes) (health.ControlPlane, error) {
			return health.ControlPlane{}, errors.New("there is no etcd")
		},
		Identity: &identity.Checker{Account: func(context.Context) (string, error) { return "", nil }, Store: b.ClusterStore, Stores: emptyKopsStore{}},
	}, nil
}

func (b *fakeAWS) Applier(_ context.Context, c desired.Cluster, _ string, _ *lease.Lease) (reconcile.Applier, error) {
	return b.cluster(c.Name), nil
}

func (b *fakeAWS) EvaluateChecks(context.Context, desired.Cluster, []rules.Check) []actual.CheckResult {
	return nil
}

func (b *fakeAWS) Events(context.Context, desired.Cluster) (drift.Events, error) {
	return nil, nil
}

func (b *fakeAWS) ClusterStore(_ context.Context, c desired.Cluster) (*state.Store, error) {
	return state.New(b, c.Name+"/"), nil
}

func (b *fakeAWS) Get(_ context.Context, key string) ([]byte, string, error) {
	if strings.HasSuffix(key, "/identity.json") {
		return []byte(`{"formatVersion":2}`), "new", nil
	}
	if data, saved := b.settings.Load(key); saved {
		return data.([]byte), "new", nil
	}
	return nil, "", fs.ErrNotExist
}

func (b *fakeAWS) Put(_ context.Context, key string, data []byte, _ string) (string, error) {
	if strings.HasSuffix(key, "/settings.json") || strings.HasSuffix(key, "/drift.json") || strings.HasSuffix(key, "/admitted.json") {
		b.settings.Store(key, data)
	}
	return "", nil
}

// emptyKopsStore is a state store that kops has never written.
type emptyKopsStore struct{ kopsstore.Store }

func (s emptyKopsStore) Open(context.Context, string) (kopsstore.Store, error) { return s, nil }

func (emptyKopsStore) List(context.Context, string) ([]string, error) { return nil, nil }

func (emptyKopsStore) Objects(context.Context, string, string) ([]kopsstore.Object, error) {
	return nil, nil
}

func (emptyKopsStore) Stat(context.Context, string) (kopsstore.Object, error) {
	return kopsstore.Object{}, fs.ErrNotExist
}

// noControlPlane is an AWS whose control plane cannot be read.
type noControlPlane struct{ actual.Reader }

func (noControlPlane) WorkerBalancers(context.Context, actual.State) []actual.Balancer { return nil }

func (noControlPlane) ControlPlane(context.Context, topology.Topology, topology.Bindings) (actual.Resources, error) {
	return actual.Resources{}, errors.New("there is no etcd")
}

func (*fakeCluster) CleanUp(context.Context, apply.Input) error { return nil }
