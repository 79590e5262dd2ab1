//go:build integration

package scenario

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	kopsyaml "sigs.k8s.io/yaml"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/status"
)

// bootKeysets are in the order in which they are written.
var bootKeysets = []string{"etcd-peers-ca-main", "kubernetes-ca"}

func keysetFile(name string) string { return "pki/private/" + name + "/keyset.yaml" }

// rotatingKops puts [bootKeysets] into the boot files of every group as kops does, and their IDs into its user data.
type rotatingKops struct{ bootfiles.Renderer }

func (rotatingKops) Rotate(_ context.Context, _ string, rotation rendering.Rotation) (map[string]string, error) {
	return keyset.Edit(string(rotation.Step), rotation.Keysets)
}

func (k rotatingKops) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	result, err := k.Renderer.Render(ctx, version, request)
	if err != nil || request.Sketch {
		return result, err
	}
	states, err := rendering.DescribeKeysets(request.Store)
	if err != nil {
		return rendering.Result{}, err
	}

	bundles, primaries, comments := map[string]string{}, map[string]string{}, ""
	result.Secrets = nil
	for _, name := range bootKeysets {
		result.Secrets = append(result.Secrets, keysetFile(name))
		state := states[name]
		for _, key := range slices.Concat(state.Older, []kopskeyset.Key{state.Primary, state.Staged}) {
			if key.ID != "" {
				bundles[name] += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: key.Certificate.Raw}))
				primaries[name] = state.Primary.ID
				comments += fmt.Sprintf("# %s trusts %s\n# %[1]s signs with %[3]s\n", name, key.ID, state.Primary.ID)
			}
		}
	}

	for name, group := range result.Groups {
		for path, text := range group.Files {
			if file := (topology.BootFile{Path: path, Content: text}); file.IsNodeupConfig() && len(bundles) > 0 {
				var config map[string]any
				if err := kopsyaml.Unmarshal([]byte(text), &config); err != nil {
					return rendering.Result{}, err
				}
				config["CAs"], config["KeypairIDs"] = bundles, primaries
				edited, _ := kopsyaml.Marshal(config)

				group.Files[path] = string(edited)
				group.UserData = strings.Replace(group.UserData, file.Hash(), topology.BootFile{Content: string(edited)}.Hash(), 1) + comments
			}
		}
		result.Groups[name] = group
	}
	return result, nil
}

// A keyScenario is a cluster whose nodes boot with [bootKeysets].
type keyScenario struct {
	*scenario
	// launched has the IDs of all instances that have been seen.
	launched map[string]bool
}

func newKeyScenario(t *testing.T, manifest string) keyScenario {
	t.Helper()
	n := keyScenario{scenario: newScenario(t, manifest), launched: map[string]bool{}}
	n.advanceMinute()
	for _, name := range bootKeysets {
		keys, err := keyset.New(name)
		n.must(err)
		n.writeKeyset(name, string(keys.YAML()))
	}

	n.restart()
	n.until("the nodes have the keysets", 4*time.Hour, n.isConverged)
	n.checkTrust()
	return n
}

func (n keyScenario) restart() {
	n.process = n.process.successor()
	n.process.usePlainKops(n.TB, n.want.Region)
	builder := n.process.kops.(bootfiles.TopologyBuilder)
	builder.Renderer = rotatingKops{builder.Renderer}
	n.process.kops = builder
}

func (n keyScenario) writeKeyset(name, document string) {
	n.must(n.sim.region.WriteObject("s3://"+stateBucket+"/"+clusterName+"/"+keysetFile(name), []byte(document)))
}

func (n keyScenario) readKeyset(name string) (document []byte, keys keyset.Keyset, trusted []string) {
	document, err := n.sim.region.ReadObject("s3://" + stateBucket + "/" + clusterName + "/" + keysetFile(name))
	n.must(err)
	keys, err = keyset.Parse(document)
	n.must(err)
	_, trusted, err = keyset.TrustedIDs(document)
	n.must(err)
	return document, keys, trusted
}

// runKops makes a step as an operator with kops does.
func (n keyScenario) runKops(step string) {
	n.advanceMinute()
	for _, name := range bootKeysets {
		document, _, _ := n.readKeyset(name)
		edited, err := keyset.Edit(step, map[string]string{name: string(document)})
		n.must(err)
		n.writeKeyset(name, edited[name])
	}
}

// wantKeys checks how many keys each keyset has, how many of them it trusts, and which one signs, counting from 1.
func (n keyScenario) wantKeys(total, trusted, primary int) {
	n.Helper()
	for _, name := range bootKeysets {
		_, keys, ids := n.readKeyset(name)
		at := slices.IndexFunc(keys.Keys, func(key keyset.Key) bool { return key.ID == keys.Primary }) + 1
		if len(keys.Keys) != total || len(ids) != trusted || at != primary {
			n.Fatalf("%s has %d keys, trusts %d, and signs with number %d; want %d, %d and %d", name, len(keys.Keys), len(ids), at, total, trusted, primary)
		}
	}
}

// checkTrust fails if a node and one that boots from the keysets as they are would not trust each other.
func (n keyScenario) checkTrust() {
	n.Helper()
	for _, instance := range n.sim.region.Instances() {
		isNode := func(seen topology.Instance) bool {
			return seen.ID == instance.ID && !seen.IsGone() && seen.Role != topology.Bastion
		}
		if !slices.ContainsFunc(n.last.Planned.State.Instances, isNode) {
			continue
		}
		n.launched[instance.ID] = true
		userData, _ := base64.StdEncoding.DecodeString(instance.Template.UserData)

		for _, name := range bootKeysets {
			_, keys, trusted := n.readKeyset(name)
			has := func(verb, id string) bool { return strings.Contains(string(userData), "# "+name+" "+verb+" "+id+"\n") }
			if !has("trusts", keys.Primary) || !slices.ContainsFunc(trusted, func(id string) bool { return has("signs with", id) }) {
				n.Fatalf("%s is two steps behind %s, which signs with %s; its user data is:\n%s", instance.ID, name, keys.Primary, userData)
			}
		}
	}
}

// rollUntil is [scenario.until] with [keyScenario.checkTrust]. It returns how many instances were launched meanwhile.
func (n keyScenario) rollUntil(what string, done func() bool) int {
	n.Helper()
	before := len(n.launched)
	n.until(what, 4*time.Hour, func() bool {
		n.checkTrust()
		return done()
	})
	return len(n.launched) - before
}

func (n keyScenario) findCondition(id condition.MessageID) condition.Condition {
	for _, c := range slices.Concat(n.last.Status.Conditions, n.last.Status.Notices) {
		if c.Is(id) {
			return c
		}
	}
	return condition.Condition{}
}

func (n keyScenario) shows(id condition.MessageID) func() bool {
	return func() bool { return n.findCondition(id).IsSet() }
}

// confirmStep commits the ID that a condition offers.
func (n keyScenario) confirmStep(id condition.MessageID) {
	n.annotate("confirm", fmt.Sprint(n.findCondition(id).Args["confirm"]))
}

// killAt kills the service just before the first write to a path with the text, and starts another.
func (n keyScenario) killAt(text string) {
	n.Helper()
	process := n.process
	process.beforeRequest = func(request string) {
		if path, body, _ := strings.Cut(request, " "); strings.Contains(path, text) && body != "" {
			process.killed.Store(true)
			panic(http.ErrAbortHandler)
		}
	}
	n.until("the service writes "+text, time.Hour, process.killed.Load)
	n.restart()
}

func (n keyScenario) describePlan() string {
	return fmt.Sprint(render.Summarize(n.last.Planned.Render()))
}

func TestKeysRotateByACommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newKeyScenario(t, withDriftPolicy("report"))
		nodes := len(n.launched)
		wantReplaced := func(step string, count int) {
			t.Helper()
			if count != nodes {
				t.Errorf("%s launched %d instances, want %d", step, count, nodes)
			}
		}

		base := n.manifest
		n.annotate("rotate-keys", "2027-01")
		proposal := n.propose(base, n.manifest)
		risks := proposal.Difference.Risks()
		risks[diff.RiskSecurity] = proposal.Live.Plan.Risks()[diff.RiskSecurity] // plainKops renders no manifests to classify
		for _, risk := range []diff.Risk{diff.RiskSecurity, diff.RiskQuorum, diff.RiskRolling, diff.RiskDestructive} {
			if risks[risk] == 0 {
				t.Errorf("the pull request lacks the risk %s: %v", risk, risks)
			}
		}

		n.frozen = true
		n.reconcileForMinutes(2)
		n.wantKeys(1, 1, 1)
		plan := n.describePlan()
		if !strings.Contains(plan, "3 control-plane nodes") || !strings.Contains(plan, "step 1 of 3") || strings.Contains(plan, "evert the commit") {
			t.Errorf("the plan of add is %s", plan)
		}

		// The record is saved, and no keyset is.
		n.frozen = false
		n.killAt(keysetFile(bootKeysets[0]))
		wantReplaced("add", n.rollUntil("promote is offered", n.shows(condition.RotationUnconfirmed)))
		n.reconcileForMinutes(3)
		n.wantKeys(2, 2, 1)

		waiting := n.last.Status
		if waiting.Sync != status.Blocked || !strings.Contains(waiting.SyncReason().Remedy(), "kops export kubeconfig") {
			t.Errorf("the status is %s: %s", waiting.Sync, waiting.SyncReason())
		}
		if outcome := reconcile.PromotionOutcome(n.last, n.want); outcome.Applied || !outcome.Done || outcome.NeedsPerson {
			t.Errorf("between two steps, later environments must wait, and the slot must be free: %+v", outcome)
		}

		// A confirmation passes no freeze. Then one keyset is written, and the other is not.
		n.frozen = true
		n.confirmStep(condition.RotationUnconfirmed)
		n.reconcileForMinutes(2)
		n.wantKeys(2, 2, 1)
		n.frozen = false
		n.killAt(keysetFile(bootKeysets[1]))
		wantReplaced("promote", n.rollUntil("distrust is offered", n.shows(condition.RotationUnconfirmed)))
		n.wantKeys(2, 2, 2)

		// One keyset is written, and its public part is not.
		n.confirmStep(condition.RotationUnconfirmed)
		n.killAt("/pki/" + bootKeysets[0] + "-")
		wantReplaced("distrust", n.rollUntil("the rotation is over", n.isConverged))
		n.wantKeys(2, 1, 2)
		n.wantQuorum()

		// Neither the return of the value nor the loss of the record makes it a new one.
		for _, value := range []string{"", "2027-01"} {
			n.annotate("rotate-keys", value)
			n.rollUntil("the commit is applied", n.isConverged)
		}
		n.deleteOwnState()
		n.restart()
		n.rollUntil("the records are written again", n.isConverged)
		n.reconcileForMinutes(2)
		n.wantKeys(2, 1, 2)
	})
}

func TestAnOldValueStartsNoRotationAfterTheSettingsAreLost(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newKeyScenario(t, small)

		// The cluster is adopted with a value, which is removed later.
		n.annotate("rotate-keys", "2026-01")
		n.deleteOwnState()
		n.restart()
		n.rollUntil("the records are written again", n.isConverged)
		n.annotate("rotate-keys", "")
		n.rollUntil("the commit is applied", n.isConverged)

		n.deleteObjects("settings.json")
		n.reconcileForMinutes(2)
		n.annotate("rotate-keys", "2026-01")
		n.reconcileForMinutes(2)
		n.wantKeys(1, 1, 1)

		n.annotate("rotate-keys", "2027-01")
		n.reconcileForMinutes(2)
		n.wantKeys(2, 2, 1)
	})
}

func TestARotationThatKopsBeganIsFinishedByACommit(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newKeyScenario(t, small)
		var leaks atomic.Int32
		n.process.beforeRequest = func(request string) {
			if !strings.Contains(request, "/pki/private/") && strings.Contains(request, "privateMaterial") {
				leaks.Add(1)
			}
		}

		n.runKops("add")
		n.reconcile()
		if plan := n.describePlan(); !strings.Contains(plan, "3 control-plane nodes") || strings.Contains(plan, "evert the commit") {
			t.Errorf("the plan for the changed keysets is %s", plan)
		}

		n.rollUntil("promote is offered", func() bool { return n.isConverged() && n.shows(condition.RotationLeftOpen)() })
		n.wantKeys(2, 2, 1)

		// The pull request that confirms a step needs the approvals of that step.
		base := n.manifest
		n.confirmStep(condition.RotationLeftOpen)
		counted := map[diff.Risk]int{}
		for _, plan := range n.propose(base, n.manifest).Counted() {
			maps.Copy(counted, plan.Risks())
		}
		if counted[diff.RiskSecurity] == 0 || counted[diff.RiskQuorum] == 0 {
			t.Errorf("the confirmation has only the risks %v", counted)
		}

		// A new worker does not boot. The old template cannot join any more, so the halt has no rollback.
		n.rollUntil("the control plane has promote", func() bool {
			changes := n.last.Planned.Plan.Changes
			rollsWorkers := n.last.Planned.Plan.Change(topology.AutoScalingGroup{Name: workers}.Ref()).Effect == diff.Roll
			rollsControlPlane := slices.ContainsFunc(changes, func(c diff.Change) bool { return diff.HostsEtcdMember(c.Want) })
			return rollsWorkers && !rollsControlPlane && n.sim.countMembers("events") == 3
		})
		release := n.sim.blockBoots()
		defer release()
		id := n.awaitRequest(confirm.Retry)
		dead := n.unbootedWorkers()
		if remedy := n.last.Status.SyncReason().Remedy(); len(dead) == 0 || strings.Contains(remedy, "revert") {
			t.Fatalf("the unbooted workers are %v, and the remedy is %q", dead, remedy)
		}

		n.sim.withLock(func() { n.sim.bootGate = nil }) // only later instances boot
		n.annotate("confirm", id)
		n.rollUntil("distrust is offered", func() bool { return n.isConverged() && n.shows(condition.RotationLeftOpen)() })
		n.wantReported("instance " + dead[0] + "…failed before the retry")
		n.wantKeys(2, 2, 2)

		if count := leaks.Load(); count > 0 {
			t.Errorf("%d requests had a private key", count)
		}
	})
}
