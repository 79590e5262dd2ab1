package history

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/formattest"
	"github.com/quorate/quorate/test/framework/testsize"
)

var (
	lossStates = flag.String("states", "", "let TestLosses play the states whose names match this regular expression")
	lossNames  = flag.String("losses", "", "let TestLosses play the losses whose names match this regular expression, in place of its sample")
)

// A lossState is a situation in which a cluster waits or is at work.
type lossState struct {
	name string
	// before is the history that leads to it, and after is what follows the loss. No one confirms anything meanwhile.
	before, after string
	// isReached is asked of prod.
	isReached func(*cluster) bool
	// wayOut is what the operator does in the end, beside what the status says.
	wayOut string
}

// Both outlast a drift check, and ask for one more worker. In the second, a control-plane node also needs a repair.
const (
	whileWaiting = "5 grow=nodes 6"
	whileFailing = "hang=cp-c 5 grow=nodes 20"
)

var statesOfLoss = []lossState{
	{name: "paused", before: "on-call=pause 1 on-call=resume 1 on-call=pause 1 type=nodes 2", after: whileWaiting, isReached: isIn(status.Paused)},
	{name: "paused-in-git", before: "pause 2 type=nodes 2", after: whileWaiting, isReached: isIn(status.Paused)},
	{name: "frozen", before: "freeze type=nodes 2", after: whileFailing, isReached: isIn(status.Waiting)},
	{name: "unapproved", before: "approvals 2 type=nodes 2", after: whileWaiting, isReached: isIn(status.Blocked), wayOut: "first-type"},
	{name: "behind-staging", before: "with=staging staging:pause 1 every:type=nodes 2", after: whileWaiting, isReached: isIn(status.Blocked)},
	{
		name:      "soaking",
		before:    "with=staging with=long-soak every:type=nodes staging:@finished 2",
		after:     whileWaiting,
		isReached: isIn(status.Waiting),
	},
	{name: "unconfirmed", before: "with=drift-report edit-size 12", after: "11", isReached: isIn(status.Blocked)},
	{
		name:      "halted",
		before:    "no-boot=nodes @halt 4",
		after:     whileWaiting,
		isReached: func(c *cluster) bool { return c.status.Operation.Halted },
	},
	{
		name:      "surge",
		before:    "with=fixed-size type=nodes @launch",
		after:     "12",
		isReached: func(c *cluster) bool { return c.group("nodes").isRaised() },
	},
	{
		name:      "drain",
		before:    "with=ingress block-drains type=nodes @take-out 2",
		after:     "8",
		isReached: func(c *cluster) bool { return c.outOfService(c.group("nodes")) != "" },
	},
	{name: "boot-trial", before: "no-boot=nodes @launch 10", after: "12", isReached: isIn(status.Progressing)},
	{name: "workload-trial", before: "bad-app=nodes @eviction", after: "20", isReached: isIn(status.Progressing)},
	{name: "control-plane", before: "type=cp @termination", after: "12", isReached: isIn(status.Progressing)},
	{name: "rotation", before: "with=keys rotate @keyset 3", after: "30", isReached: isIn(status.Progressing)},
	{
		name:      "restore",
		before:    "restore @termination",
		after:     "15",
		isReached: func(c *cluster) bool { return c.operator.restores > 0 && c.status.Sync != status.Synced },
	},
}

func isIn(sync status.Sync) func(*cluster) bool {
	return func(c *cluster) bool { return c.status.Sync == sync }
}

// lossEvents are never drawn, because the rules of histories know neither quorate pause nor approvals.
var lossEvents = []event{
	{name: "on-call", values: []string{"pause", "resume"}, play: pauseOrResume},
	{name: "approvals", isShared: true, play: func(c *cluster, _ string) { c.repository.draft.Approvals = true }},
	{name: "first-type", play: editSpec(func(s *spec) { s.edit("nodes", func(g *groupSpec) { g.Node.Type = goodTypes[0] }) })},
}

// pauseOrResume does what quorate pause and quorate resume do.
func pauseOrResume(c *cluster, command string) {
	ctx := c.t.Context()
	buckets := kopsstore.NewBuckets(regionName, func(context.Context, string) (awsapi.Clients, error) { return c.aws, nil })
	notes, err := buckets.Notes(ctx, c.configBase())
	c.must(err)

	store := state.New(notes, c.name+"/")
	if command == "pause" {
		c.mustCall(store.SetPause(ctx, state.Request{Reason: "incident", By: "on call", Source: "cli"}))
	} else {
		c.mustCall(store.Resume(ctx, state.Request{By: "on call", Source: "cli"}))
	}
}

// The ways in which something is lost.
const (
	lossDeleted = "deleted"
	lossCleared = "cleared"
	lossOlder   = "older"
)

// A loss is what happens to one kind of stored thing. Without a kind, nothing is lost.
type loss struct {
	kind     storedKind
	how      string
	restarts bool
}

func (l loss) String() string {
	if l.restarts {
		return fmt.Sprintf("%s,%s,restart", l.kind, l.how)
	}
	return fmt.Sprintf("%s,%s,running", l.kind, l.how)
}

// The samples of make test, and of make test-all. Each entry is STATE/LOSS.
var (
	shortSample = []string{"paused/store:pause.json,deleted,restart", "surge/store:rollout.json,cleared,running"}
	fullSample  = slices.Concat(shortSample, []string{
		"paused/store:pause.json,cleared,running",
		"paused/store:pause.json,older,running",
		"halted/tag:halted,deleted,running",
		"workload-trial/store:rollout.json,older,running",
		"unapproved/store:settings.json,cleared,running",
	})
)

// TestLosses loses each thing that Quorate stores, in each state, and compares the run with the same one without the loss.
func TestLosses(t *testing.T) {
	sample := testsize.Choose(shortSample, fullSample)
	isSelected := func(s lossState, l loss) bool { return slices.Contains(sample, s.name+"/"+l.String()) }
	if *lossNames != "" {
		names := regexp.MustCompile(*lossNames)
		isSelected = func(_ lossState, l loss) bool { return names.MatchString(l.String()) }
	}

	var combinations, played, failed atomic.Int32
	t.Cleanup(func() {
		t.Logf("played %d of %d combinations, and %d failed", played.Load(), combinations.Load(), failed.Load())
	})

	for _, s := range statesOfLoss {
		isSampled := slices.ContainsFunc(sample, func(name string) bool { return strings.HasPrefix(name, s.name+"/") })
		if !regexp.MustCompile(*lossStates).MatchString(s.name) || (*lossNames == "" && !isSampled) {
			continue
		}

		t.Run(s.name, func(t *testing.T) {
			t.Parallel()

			// A run without a loss also shows what there is to lose.
			controls := map[bool]lossRun{false: playLoss(t, s, loss{})}
			possible := controls[false].possible
			combinations.Add(int32(len(possible)))
			t.Logf("%d combinations", len(possible))

			for _, l := range possible {
				if !isSelected(s, l) {
					continue
				}
				if _, isPlayed := controls[l.restarts]; !isPlayed {
					controls[l.restarts] = playLoss(t, s, loss{restarts: l.restarts})
				}

				control := controls[l.restarts]
				t.Run(l.String(), func(t *testing.T) {
					t.Parallel()
					played.Add(1)
					run := playLoss(t, s, l)
					saveTrace(t, s.name+","+l.String(), strings.Fields(s.before), outcome{trace: run.trace})

					if harm := run.listHarm(control); len(harm) > 0 {
						failed.Add(1)
						t.Errorf("%s\nfor the traces, run: make soak ONLY=losses STATES='^%s$' LOSSES='%s' TRACES=/tmp",
							strings.Join(harm, "\n"), s.name, l)
					}
				})
			}
		})
	}
}

// A lossRun is the result of playing a state.
type lossRun struct {
	// possible are the losses of all that was stored in the state.
	possible []loss
	effects  effects
	// isRepaired and hasGrown say what has gone on before anyone took the way out.
	isRepaired, hasGrown bool
	// isStopped means that the cluster was Blocked or Failed by then.
	isStopped bool

	findings []finding
	trace    string
}

// listHarm returns what the loss has cost, beyond time.
func (r lossRun) listHarm(control lossRun) []string {
	harm := r.effects.listBeyond(control.effects)
	if control.isRepaired && !r.isRepaired {
		harm = append(harm, "a failed control-plane node is not replaced")
	}
	if control.hasGrown && !r.hasGrown {
		harm = append(harm, "more workers are not added")
	}

	// A loss may well raise an alarm or delay a change, so the other rules of histories do not apply.
	for _, f := range r.findings {
		// The rule room is about a surge that a rollout is about to need. One that the loss has stopped needs none.
		if f.rule == "room" && r.isStopped {
			continue
		}
		if f.rule == restRule.name || (f.class == safety && !isBroken(control.findings, f.rule)) {
			harm = append(harm, f.String())
		}
	}
	return harm
}

// playLoss plays a state, the loss, what follows it, and the way out.
func playLoss(t *testing.T, s lossState, l loss) (run lossRun) {
	t.Helper()
	h := history(strings.Fields(s.before))
	kops, region := builtRegions.get(t, h)
	isControl := l.kind == storedKind{}

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(playTime))
		p := player{world: newWorld(t, kops, h.clusterNames()), stopsAt: func(finding) bool { return false }}
		p.setUp(h, region)
		defer p.service.stop()

		versions := storedVersions{}
		p.act(func() { versions.add(p.listStored()) })
		p.afterMinute = func() { versions.add(p.listStored()) }
		p.playLine(s.before)

		lostAt := time.Now()
		p.act(func() {
			if prod := p.clusters[0]; !s.isReached(prod) {
				p.must(fmt.Errorf("the history does not lead to the state %s, but to %s", s.name, prod.status.Sync))
			}
			run.possible = versions.listLosses(p.listStored())
			p.checker.effects = effects{}
			p.recordSuccesses(lostAt)
		})
		lost := p.lose(l, versions)

		p.isUnattended = true
		p.afterMinute = func() { p.recordSuccesses(lostAt) }
		p.playLine(s.after)

		p.act(func() {
			prod := p.clusters[0]
			run.isRepaired = !slices.ContainsFunc(prod.instances, func(i *instance) bool { return i.isOff && i.stays() })
			run.isStopped = prod.status.Sync == status.Blocked || prod.status.Sync == status.Failed
			run.hasGrown = strings.Contains(s.after, "grow") && prod.group("nodes").Min == prod.operator.head().Groups["nodes"].Min
		})
		if isControl {
			p.playLine(fmt.Sprint(int(lead.Minutes())))
		}
		p.act(func() { run.effects, p.checker.effects = p.checker.effects, nil })

		// Without its mark, a protection is a user's, and Quorate must not lift it. Only a person can tell the two apart.
		if slices.Contains(ownershipMarks, l.kind) {
			p.act(func() { putBack(lost) })
		}

		p.isUnattended = false
		p.afterMinute = func() { p.followRemedies(l) }
		p.playLine(s.wayOut)
		p.comeToRest()

		p.act(func() {
			run.findings = slices.Clone(p.checker.findings)
			run.trace = strings.Join(p.trace, "\n")
		})
	})

	if isControl {
		saveTrace(t, s.name+","+l.String(), h, outcome{trace: run.trace})
		if isBroken(run.findings, restRule.name) {
			t.Fatalf("even without a loss, the way out does not work:\n%s", run.trace)
		}
	}
	return run
}

func (p player) playLine(line string) {
	words, err := history(strings.Fields(line)).parse()
	p.must(err)
	p.playWords(words)
}

// storedVersions has the contents that each item has had, oldest first.
type storedVersions map[string][]string

func (v storedVersions) add(items []storedItem) {
	for _, item := range items {
		v[item.where] = slices.Compact(append(v[item.where], item.content))
	}
}

// findOlder returns the oldest content that differs from the present one, because that knows least of the state.
func (v storedVersions) findOlder(item storedItem) (content string, found bool) {
	for _, content := range v[item.where] {
		if content != item.content {
			return content, true
		}
	}
	return "", false
}

func (v storedVersions) listLosses(items []storedItem) []loss {
	losses := map[loss]bool{}
	for _, item := range items {
		ways := []string{lossDeleted, lossCleared}
		if _, found := v.findOlder(item); found {
			ways = append(ways, lossOlder)
		}

		for _, how := range ways {
			losses[loss{kind: item.kind, how: how}] = true
			losses[loss{kind: item.kind, how: how, restarts: true}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(losses), func(a, b loss) int { return strings.Compare(a.String(), b.String()) })
}

// lose carries out a loss. With a restart it comes while no service runs, and the next one has an empty disk unless a cache is at stake.
func (p player) lose(l loss, versions storedVersions) (lost []storedItem) {
	s := p.service
	if l.restarts {
		s.replicas[0].stop()
	}

	p.act(func() {
		p.logf("> %s", l)
		for _, item := range p.listStored() {
			if item.kind != l.kind {
				continue
			}

			lost = append(lost, item)
			older, hasOlder := versions.findOlder(item)
			switch {
			case l.how == lossDeleted:
				item.remove()
			case l.how == lossCleared:
				item.write(item.empty)
			case hasOlder:
				item.write(older)
			}
		}
		p.observe(byWorld)
	})
	if !l.restarts {
		return lost
	}

	next := &process{world: p.world}
	p.act(func() {
		s.replicas[0].diedAt = time.Now()
		s.interruptedAt = time.Now()
		if l.kind.home == inCache {
			next.disk = s.replicas[0].disk
		}
	})
	next.run(s.configure(next))
	s.replicas[0] = next
	return lost
}

// ownershipMarks tell Quorate's protection of a node from a user's.
var ownershipMarks = []storedKind{{formattest.Tag, topology.TagProtected}, {formattest.Annotation, "quorate.dev/surge"}}

func putBack(lost []storedItem) {
	for _, item := range lost {
		item.write(item.content)
	}
}

// followRemedies does what the statuses say about a pause and about damaged state.
func (w *world) followRemedies(l loss) {
	for _, c := range w.clusters {
		if c.status.Sync == status.Paused && strings.Contains(c.status.SyncReason().Remedy(), "quorate resume") {
			c.logf("the operator resumes")
			pauseOrResume(c, "resume")
		}

		if !c.shows(condition.DocumentDamaged) && !c.shows(condition.TagDamaged) && !c.shows(condition.AnnotationDamaged) {
			continue
		}
		for _, item := range w.listStored() {
			if item.kind == l.kind && item.content == item.empty {
				c.logf("the operator deletes %s", item.where)
				item.remove()
			}
		}
	}
}
