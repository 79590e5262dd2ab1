//go:build integration

package kops

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var (
	allEdits    = flag.Bool("all-edits", false, "compare the writes of every history, and not only of the first")
	upgradePath = flag.String("upgrade-path", "", "versions of kops to compare the upgrades of, separated by spaces")
)

// TestWritesMatchKops gives kops and Quorate the same edits, and then their reverts. Their requests and the resulting clusters may
// differ only as aws-writes.md says, and Quorate must do what its first plan has promised.
func TestWritesMatchKops(t *testing.T) {
	page := readWritesPage(t)
	selected := histories[:1]
	if *allEdits {
		selected = histories
	}

	// The counts leave out the upgrades, so that they do not depend on which versions of kops are at hand.
	isComplete := playHistories(t, selected, page) && *allEdits
	if isComplete {
		page.checkCoverage(t)
	}
	if *upgradePath == "" {
		return
	}

	upgrades := upgradeHistories(strings.Fields(*upgradePath))
	if playHistories(t, upgrades, page) && isComplete {
		page.checkAllowancesUsed(t)
	}
}

// playHistories reports whether all of the histories have run to their end.
func playHistories(t *testing.T, selected []history, page *writesPage) bool {
	completed := 0
	for _, h := range selected {
		t.Run(h.name, func(t *testing.T) {
			h.play(t, page)
			completed++
		})
	}
	return completed == len(selected)
}

// A stage is a cluster between two steps.
type stage struct {
	region                 []byte
	manifest, sshKey, kops string
	// byQuorate is what Quorate has made of the same manifests. It is zero before the cluster exists.
	byQuorate account
	// deleting asks Quorate to delete the cluster.
	deleting bool
}

func (h history) play(t *testing.T, page *writesPage) {
	w := stage{kops: kopsbin.DefaultVersion}.start(t)
	createHostedZone(t, w)
	createDiscoveryBucket(t, w)
	createExistingResources(t, w, false)
	s := stage{region: saveRegion(t, w), manifest: generateManifest(t, w, h.flags), kops: kopsbin.DefaultVersion}

	s = s.playStep(t, h.steps[0], page)
	for _, r := range h.refusals {
		t.Run(string(r.code), func(t *testing.T) { s.checkRefusal(t, r) })
	}
	for _, handover := range h.handovers {
		handover.name = "hand over " + handover.name
		handover.isHandover = true
		s.playStep(t, handover, page)
	}

	for _, step := range h.steps[1:] {
		s = s.playStep(t, step, page)
	}
	if h.endsInDeletion {
		t.Run("delete", func(t *testing.T) { s.compareDeletion(t, page) })
	}
}

// playStep plays an edit forwards and backwards, and returns the stage that kops has reached with it.
func (s stage) playStep(t *testing.T, step step, page *writesPage) stage {
	reached := s
	t.Run(step.name, func(t *testing.T) {
		edited := s.withEdits(t, step)
		edited.manifest = expandIDs(t, s.start(t), edited.manifest)
		byKops := edited.runKops(t, step)
		reached = edited
		reached.region = byKops.after.saved

		forwards := edited.runQuorate(t, step, page)
		if refusal := forwards.row("Refused"); refusal != "" {
			t.Fatal(refusal)
		}
		reached.byQuorate = forwards.after
		page.compareRuns(t, byKops, forwards, step)
		checkSameToKops(t, forwards.world, byKops.world)

		isCreation := s.byQuorate.saved == nil
		isOnlyDrift := len(step.edits) == 0 && step.sshKey == ""
		if !isCreation && !isOnlyDrift {
			t.Run("backwards", func(t *testing.T) { s.revert(t, step, forwards.outcome, page) })
		}
	})
	return reached
}

// revert gives both tools the stage's manifests again, in the cluster that Quorate has edited.
func (s stage) revert(t *testing.T, edit step, forwards outcome, page *writesPage) {
	unedited := s
	s.region = forwards.after.saved
	back := step{sshKey: edit.sshKey}

	backwards := s.runQuorate(t, back, page)
	if refusal := backwards.row("Refused"); refusal != "" {
		forwards.checkReversibility(t, []string{refusal})
		return
	}

	forwards.checkReversibility(t, forwards.listLosses(backwards.outcome))
	for _, unlisted := range page.compare(page.inEdits, nil, nil, forwards.listResidue(backwards.outcome, s.byQuorate)) {
		t.Errorf("the revert has not undone the edit: %s", unlisted)
	}

	byKops := s.runKops(t, back)
	page.compareRuns(t, byKops, backwards, back)

	// kops ignores some reverts, so its cluster before the edit counts too.
	checkSameToKops(t, backwards.world, byKops.world, unedited.start(t))
}

// A run is what one tool has done with an edit.
type run struct {
	outcome
	world  *kopstest.World
	writes writes
	// ignored is what Quorate would still change after kops.
	ignored []difference
}

func (s stage) runKops(t *testing.T, step step) run {
	r := run{world: s.start(t)}
	step.changeByHand(t, r.world)

	r.writes = recordWrites(t, r.world, func() { s.applyWithKops(t, r.world, step) })
	replaceInstances(t, r.world)
	r.after = readAccount(t, r.world)
	r.ignored = describeChanges(planFromStore(t, r.world, name).Plan)
	return r
}

// runQuorate plans, applies, and checks the result against the plan. It applies nothing if the plan is refused.
func (s stage) runQuorate(t *testing.T, step step, page *writesPage) run {
	r := run{world: s.start(t)}
	r.before = readAccount(t, r.world)
	step.changeByHand(t, r.world)

	r.promise = readPromise(t, must(planCluster(t.Context(), newTopologyBuilder(t, r.world), s.buildCluster(t, ""))).of(t))
	if r.row("Refused") != "" {
		return r
	}

	r.writes = recordWrites(t, r.world, func() { s.applyWithQuorate(t, r.world, page) })
	r.after = readAccount(t, r.world)
	r.checkNodes(t)
	r.checkDeletions(t)
	return r
}

func (p *writesPage) compareRuns(t *testing.T, kops, quorate run, step step) {
	deletions := quorate.listExtraDeletions(kops.after)
	ignored := slices.DeleteFunc(kops.ignored, func(d difference) bool {
		ref := topology.Ref{Kind: topology.Kind(strings.TrimPrefix(d.operation, "state:")), Name: d.resource}
		isAmongDeletions := func(item awssim.Item) bool { return quorate.means(ref, item) && !quorate.after.has(item.ID) }
		return d.parameter == "delete" && slices.ContainsFunc(quorate.before.resources, isAmongDeletions)
	})

	for _, unlisted := range p.compare(p.inEdits, kops.writes, quorate.writes, slices.Concat(ignored, deletions)) {
		t.Error(unlisted)
	}

	// The page excuses the deletion of what is unused. That must not excuse the same request in a handover.
	for _, d := range deletions {
		if step.isHandover && !slices.Contains(step.drops, strings.TrimPrefix(d.operation, "deleted:")) {
			t.Errorf("the handover has cost a resource: %s", d)
		}
	}
}

// compareDeletion lets each tool delete the cluster, and compares their requests and what they leave in the account.
func (s stage) compareDeletion(t *testing.T, page *writesPage) {
	byKops := s.start(t)
	kopsWrites := recordWrites(t, byKops, func() { byKops.Run(t, "delete", "cluster", name, "--yes", "--interval=200ms") })

	s.deleting = true
	byQuorate := s.start(t)
	quorateWrites := recordWrites(t, byQuorate, func() { s.applyWithQuorate(t, byQuorate, page) })

	left := compareLeftovers(byKops.Region.Inventory(), byQuorate.Region.Inventory())
	for _, unlisted := range page.compare(page.inDeletions, kopsWrites, quorateWrites, left) {
		t.Error(unlisted)
	}
}

// compareLeftovers returns the resources that only one of the tools has left in its account.
func compareLeftovers(byKops, byQuorate []awssim.Item) []difference {
	index := func(items []awssim.Item) writes {
		left := writes{}
		for _, item := range items {
			left.add(target{"left:" + item.Type, item.Name}, parameterValues{"ID": {item.ID}})
		}
		return left
	}

	kops, quorate := index(byKops), index(byQuorate)
	return slices.Concat(kops.subtract(quorate, "kops"), quorate.subtract(kops, "Quorate"))
}

func (s stage) withEdits(t *testing.T, next step) stage {
	s.manifest = applyEdits(t, s.manifest, next.edits)
	if next.sshKey != "" {
		s.sshKey = next.sshKey
	}
	if next.kops != "" {
		s.kops = next.kops
	}
	return s
}

func (s stage) documents() string {
	if s.sshKey == "" {
		return s.manifest
	}
	return s.manifest + "---\napiVersion: kops.k8s.io/v1alpha2\nkind: SSHCredential\nmetadata: {name: admin, labels: {kops.k8s.io/cluster: " + name + "}}\nspec: {publicKey: " + s.sshKey + "}\n"
}

func (s step) changeByHand(t *testing.T, w *kopstest.World) {
	for call := range strings.Lines(s.byHand) {
		callAWS(t, w, call)
	}
}

// start serves a copy of the stage's region. Quorate uses the one that was started last.
func (s stage) start(t *testing.T) *kopstest.World {
	t.Helper()
	w := kopstest.Start(t, awssim.Config{
		Speed: 1000, Seed: 1, Dir: t.TempDir(), Boot: attachEtcdVolumes,
		NoForwarding: true, Listens: func(netip.AddrPort) bool { return true },
	})
	w.Cluster = name
	if s.kops != kopsbin.DefaultVersion {
		w.Program = testprocess.Require(t, "kops-"+s.kops)
	}
	if s.region != nil {
		if err := w.Region.Restore(s.region); err != nil {
			t.Fatal(err)
		}
	}
	startFakeInternet(t, w)
	return w
}

// eventually polls until done returns nil.
func eventually(t *testing.T, done func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for range time.Tick(20 * time.Millisecond) {
		err := done()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func saveRegion(t *testing.T, w *kopstest.World) (saved []byte) {
	t.Helper()
	eventually(t, func() (err error) {
		saved, err = w.Region.Save()
		return err
	})
	return saved
}

// idleProcess is the software of an instance that does nothing.
type idleProcess struct {
	kill func()
	done <-chan struct{}
}

func (p idleProcess) Kill()                 { p.kill() }
func (p idleProcess) Done() <-chan struct{} { return p.done }

// attachEtcdVolumes is all that an instance must do to be rolled, without access to Kubernetes.
func attachEtcdVolumes(ctx context.Context, host awssim.Guest) (awssim.Process, error) {
	for etcd, device := range map[string]string{"main": "/dev/xvdu", "events": "/dev/xvdv"} {
		attached := topology.RoleOf(host.Tags) != topology.ControlPlane
		for retry := time.Tick(5 * time.Millisecond); !attached && ctx.Err() == nil; <-retry {
			for _, v := range host.Volumes(map[string]string{topology.TagEtcdPrefix + etcd: ""}) {
				_, err := host.Attach(v.ID, device)
				attached = err == nil
			}
		}
	}
	running, kill := context.WithCancel(context.Background())
	return idleProcess{kill, running.Done()}, nil
}

// healthyEtcd reports a member as healthy if an instance has its volume.
type healthyEtcd struct{ unknownEtcd }

func (e healthyEtcd) Observe(ctx context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	reports := e.unknownEtcd.Observe(ctx, clusters)
	for i, c := range clusters {
		for j, m := range c.Members {
			if m.Address.IsValid() {
				reports[i].Members[j].Health = topology.MemberHealthy
				reports[i].ClusterID = 1
			}
		}
	}
	return reports
}

func (s stage) applyWithKops(t *testing.T, w *kopstest.World, step step) {
	groups := w.Region.ListObjects("s3://" + kopstest.Bucket + "/" + name + "/instancegroup/")
	for _, file := range groups {
		if group := path.Base(file); !strings.Contains(s.manifest, " name: "+group+"\n") {
			w.Run(t, "delete", "instancegroup", group, "--name="+name, "--yes")
		}
	}

	command := []string{"replace", "--force"}
	if len(groups) == 0 {
		command = []string{"create"}
	} else if step.sshKey != "" {
		w.Run(t, "delete", "sshpublickey", name)
	}

	w.Run(t, append(command, "-f", tempFile(t, []byte(s.documents())))...)
	if err := updateWithKops(t, w, step.kopsFlags...); err != nil {
		t.Fatal(err)
	}
}

// updateWithKops runs kops update cluster. It does not let kops retry a task that cannot succeed, which takes ten minutes.
func updateWithKops(t *testing.T, w *kopstest.World, flags ...string) error {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	process := exec.CommandContext(ctx, w.Program, "update", "cluster", name, "--yes", "--prune", "--create-kube-config=false")
	process.Args = append(process.Args, flags...)
	process.Env = w.Env
	lines := bufio.NewScanner(must(process.StderrPipe()).of(t))
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	var log []string
	hasFailed := false
	for lines.Scan() {
		log = append(log, lines.Text())
		hasFailed = hasFailed || strings.Contains(lines.Text(), "error running task")
		if hasFailed && strings.Contains(lines.Text(), "Continuing to run") {
			cancel()
		}
	}
	if err := process.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.Join(log[max(0, len(log)-4):], "\n"))
	}
	return nil
}

// buildCluster returns the stage's cluster as Quorate would read it from Git.
func (s stage) buildCluster(t *testing.T, confirmation string) desired.Cluster {
	annotations := "quorate.dev/allow-downtime: 'true', quorate.dev/cloud-only: 'true', quorate.dev/kops-version: " + s.kops
	if s.deleting {
		annotations += ", quorate.dev/deletion: " + name
	}
	if confirmation != "" {
		annotations += ", quorate.dev/confirm: " + confirmation
	}

	manifest := strings.Replace(applyEdits(t, s.documents(), nil), "metadata:\n", "metadata:\n    annotations: {"+annotations+"}\n", 1)
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	return clusters[0]
}

// newOperator returns a function that does one reconcile of quorate apply.
func (s stage) newOperator(t *testing.T, w *kopstest.World, confirmation string) func() reconcile.Result {
	cluster := s.buildCluster(t, confirmation)
	env := access.Environment{Kops: newTopologyBuilder(t, w), Etcd: healthyEtcd{}, Channel: kopsnode.FetchChannel}
	service := must(sync.New(sync.Config{Access: access.Config{Environment: env}, Log: slog.New(slog.DiscardHandler)})).of(t)
	return func() reconcile.Result {
		session := must(service.OpenSession(t.Context(), cluster)).of(t)
		defer session.Close(t.Context())
		defer lendBackups(t, w, cluster)()
		result := session.Reconcile(t.Context(), cluster, "c0ffee", reconcile.Operator{})
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		return result
	}
}

func (s stage) applyWithQuorate(t *testing.T, w *kopstest.World, page *writesPage) {
	reconcileOnce := s.newOperator(t, w, "")
	eventually(t, func() error {
		result := reconcileOnce()
		page.recordFields(result.Planned.Plan)
		switch {
		case result.Report.State() == apply.Failed:
			t.Fatal(result.Report.Reason())
		case !result.Status.Reconcile.Finished: // the success would wait for the health checks of load balancers, in real time
			return fmt.Errorf("%s\n%.2000s", result.Status.SyncReason(), formatChanges(result))
		}
		return nil
	})

	// A new process plans, so that nothing that the first one remembers can hide a change.
	second := must(planCluster(t.Context(), newTopologyBuilder(t, w), s.buildCluster(t, ""))).of(t)
	if !second.Plan.Empty() {
		t.Errorf("the second plan is not empty:\n%.2000s", formatChanges(reconcile.Result{Planned: second}))
	}

	if !s.deleting && strings.Contains(callAWS(t, w, "iam ListRolePolicies RoleName=masters."+name), topology.RetainedPolicy) {
		t.Errorf("the policy %s is left", topology.RetainedPolicy)
	}
}

// describeChanges lists what Quorate would change in a cluster, apart from replacing instances.
func describeChanges(plan diff.Plan) (found []difference) {
	for _, c := range plan.Changes {
		to := target{"state:" + string(c.Ref.Kind), c.Ref.Name}
		if len(c.Fields) == 0 {
			found = append(found, difference{target: to, only: "Quorate", parameter: c.Effect.String()})
		}
		for _, f := range c.Fields {
			if f.Path != diff.InstancesField {
				found = append(found, difference{target: to, only: "Quorate", parameter: f.Path, value: f.Want})
			}
		}
	}
	return found
}

// checkSameToKops fails if kops would change anything in Quorate's cluster that it would not change again in its own.
func checkSameToKops(t *testing.T, byQuorate *kopstest.World, byKops ...*kopstest.World) {
	t.Helper()
	pending := parseKopsChanges(pendingKopsChanges(t, byQuorate))
	dropCiliumRollSetting(pending)

	for _, own := range byKops {
		if len(pending) == 0 {
			return
		}
		for perpetual := range parseKopsChanges(pendingKopsChanges(t, own)) {
			delete(pending, perpetual)
		}
	}

	for field, line := range pending {
		t.Errorf("kops would change %s in Quorate's cluster: %s", field, line)
	}
}

// dropCiliumRollSetting forgets a change to the bootstrap channel that only gives Cilium its needsRollingUpdate back. Without
// Kubernetes, as here, a new tag leaves that line out (docs/reference/node-changes.md).
func dropCiliumRollSetting(pending map[string]string) {
	const task = "BootstrapChannel/" + name + "-addons-bootstrap"

	contents := strings.Join(strings.Fields(pending[task+" "]), " ")
	changedLines := strings.Count(pending[task+" "], "\t+ ") + strings.Count(pending[task+" "], "\t- ")
	if changedLines == 1 && strings.Contains(contents, "name: networking.cilium.io + needsRollingUpdate: all") {
		maps.DeleteFunc(pending, func(field, _ string) bool { return strings.HasPrefix(field, task) })
	}
}

// parseKopsChanges returns the lines of a preview of kops update cluster, by task and field.
func parseKopsChanges(preview string) map[string]string {
	changes := map[string]string{}
	task := ""
	for line := range strings.Lines(preview) {
		indented, isChange := strings.CutPrefix(strings.TrimRight(line, " \t\n"), "  ")
		switch {
		case !isChange:
		case strings.HasPrefix(indented, "\t"):
			changes[task+" "+strings.TrimSpace(strings.Split(indented, "\t")[1])] += indented
		default:
			task = generatedID.ReplaceAllString(indented, "-ID")
			changes[task] = indented
		}
	}
	return changes
}

func (s stage) checkRefusal(t *testing.T, r refusal) {
	s = s.withEdits(t, step{edits: []edit{r.edit}})
	w := s.start(t)
	before := readStore(t, w, kopstest.Bucket)
	var result reconcile.Result
	written := recordWrites(t, w, func() { result = s.newOperator(t, w, "")() })
	maps.DeleteFunc(written, func(to target, _ parameterValues) bool {
		return to.operation == "ec2:CreateTags" && strings.HasPrefix(to.resource, "instance/") // how long it took to become ready
	})
	if !slices.ContainsFunc(result.Planned.Plan.Forbidden(), func(c diff.Change) bool { return c.Reason.MessageID == r.code }) {
		t.Errorf("want the refusal %s, got %s: %s", r.code, result.Blocker.MessageID, result.Blocker)
	}
	if len(written) > 0 || !maps.Equal(before, readStore(t, w, kopstest.Bucket)) {
		t.Errorf("the refused edit has changed the state store or AWS: %v", slices.Collect(maps.Keys(written)))
	}
	_, err := w.Try(t, "replace", "-f", tempFile(t, []byte(s.manifest)))
	if err == nil {
		err = updateWithKops(t, w)
	}
	if (err == nil) == (r.protects == "") {
		t.Errorf("the table says that the refusal protects %q, but kops returns: %v", r.protects, err)
	}
}
