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
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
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
	{name: "frozen", before: "on-call=pause on-call=resume freeze type=nodes 2", after: whileFailing, isReached: isIn(status.Waiting)},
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
	lossEarlier = "earlier"

	// These lose nothing. A control waits for [lead] longer before the way out, so that it has each effect that a loss only hastens.
	lossControl = "control"
	lossNone    = "none"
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
		"workload-trial/annotation:draining-since,deleted,running",
		"boot-trial/tag:protected,deleted,running",
		"boot-trial/annotation:surge,deleted,running",
		"frozen/store:pause.json,cleared,running",
		"halted/tag:halted,cleared,running",
		"unapproved/store:settings.json,cleared,running",
	})
)

// TestLosses loses each thing that Quorate stores, in each state, and compares the run with the same one without the loss.
func TestLosses(t *testing.T) {
	t.Parallel()
	sample := testsize.Choose(shortSample, fullSample)
	isSelected := func(s lossState, l loss) bool { return slices.Contains(sample, s.name+"/"+l.String()) }
	if *lossNames != "" {
		names := regexp.MustCompile(*lossNames)
		isSelected = func(_ lossState, l loss) bool { return names.MatchString(l.String()) }
	}

	var count lossCount
	t.Cleanup(func() {
		t.Logf("of %d combinations, %d were played, %d lose only what is never read, and %d failed",
			count.possible.Load(), count.played.Load(), count.unread.Load(), count.failed.Load())
	})

	for _, s := range statesOfLoss {
		isSampled := slices.ContainsFunc(sample, func(name string) bool { return strings.HasPrefix(name, s.name+"/") })
		if !regexp.MustCompile(*lossStates).MatchString(s.name) || (*lossNames == "" && !isSampled) {
			continue
		}

		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.playLosses(t, func(l loss) bool { return isSelected(s, l) }, &count)
		})
	}
}

const fewLosses = 7

type lossCount struct{ possible, played, unread, failed atomic.Int32 }

// playLosses judges the selected losses of a state. It leaves out those that [lossRun.ignores] proves to be without an effect.
func (s lossState) playLosses(t *testing.T, isSelected func(loss) bool, count *lossCount) {
	// A run without a loss also shows what there is to lose.
	first := playLoss(t, s, loss{how: lossControl})
	count.possible.Add(int32(len(first.possible)))

	for _, restarts := range []bool{false, true} {
		selected := slices.DeleteFunc(listLosses(first.possible), func(l loss) bool { return l.restarts != restarts || !isSelected(l) })
		if len(selected) == 0 {
			continue
		}

		control := first
		if restarts {
			control = playLoss(t, s, loss{how: lossControl, restarts: true})
		}

		// The proof takes a run of its own, because a control waits longer for the way out. That does not pay for a few losses.
		var intact lossRun
		if len(selected) > fewLosses {
			intact = s.judge(t, loss{how: lossNone, restarts: restarts}, control)
		}

		for _, l := range selected {
			if intact.ignores(l) {
				t.Logf("%s is never read", l)
				count.unread.Add(1)
				continue
			}

			t.Run(l.String(), func(t *testing.T) {
				t.Parallel()
				count.played.Add(1)
				t.Cleanup(func() {
					if t.Failed() {
						count.failed.Add(1)
					}
				})
				s.judge(t, l, control)
			})
		}
	}
}

// judge plays a loss, and fails the test if that does harm.
func (s lossState) judge(t *testing.T, l loss, control lossRun) lossRun {
	t.Helper()
	run := playLoss(t, s, l)
	if harm := run.listHarm(control); len(harm) > 0 {
		t.Errorf("%s\nfor the traces, run: make soak ONLY=losses STATES='^%s$' LOSSES='%s' TRACES=/tmp", strings.Join(harm, "\n"), s.name, l)
	}
	return run
}

// A lossRun is the result of playing a state.
type lossRun struct {
	// possible are the losses of all that was stored in the state, with the places that each changes.
	possible map[loss][]string
	// requests are those to S3 from the moment of the loss on.
	requests *objectRequests
	effects  effects
	// isRepaired and hasGrown say what has gone on before anyone took the way out.
	isRepaired, hasGrown bool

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
	isControl := l.how == lossControl

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(playTime))
		p := player{world: newWorld(t, kops, h.clusterNames()), stopsAt: func(finding) bool { return false }}
		p.setUp(h, region)
		defer p.service.stop()

		versions := storedVersions{}
		p.afterMinute = func() { versions.add(p.listStored()) }
		p.act(p.afterMinute)
		p.playLine(s.before)

		lostAt := time.Now()
		p.act(func() {
			if prod := p.clusters[0]; !s.isReached(prod) {
				p.must(fmt.Errorf("the history does not lead to the state %s, but to %s", s.name, prod.status.Sync))
			}
			run.possible = versions.findLosses(p.listStored())
			p.checker.effects = effects{}
			p.recordSuccesses(lostAt)
		})
		p.lose(l, versions)
		run.requests = p.objectRequests

		p.isUnattended = true
		p.afterMinute = func() { p.recordSuccesses(lostAt) }
		p.playLine(s.after)

		p.act(func() {
			prod := p.clusters[0]
			run.isRepaired = !slices.ContainsFunc(prod.instances, func(i *instance) bool { return i.isOff && i.stays() })
			run.hasGrown = strings.Contains(s.after, "grow") && prod.group("nodes").Min == prod.operator.head().Groups["nodes"].Min
		})
		if isControl {
			p.playLine(fmt.Sprint(int(lead.Minutes())))
		}
		p.act(func() { run.effects, p.checker.effects = p.checker.effects, nil })

		p.isUnattended = false
		p.afterMinute = func() { p.followRemedies(l) }
		p.playLine(s.wayOut)
		p.comeToRest()

		p.act(func() {
			p.logf("%d reconciles", p.checker.reached["reconcile"])
			run.findings = slices.Clone(p.checker.findings)
			run.trace = strings.Join(p.trace, "\n")
		})
	})

	saveTrace(t, s.name+","+l.String(), h, outcome{trace: run.trace})
	if isControl && isBroken(run.findings, restRule.name) {
		t.Fatalf("even without a loss, the way out does not work:\n%s", run.trace)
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

// findOlder returns the content that a loss puts back. For [lossOlder] that is the oldest which differs from the present one, because
// it knows least of the state.
func (v storedVersions) findOlder(item storedItem, how string) (content string, found bool) {
	others := slices.DeleteFunc(slices.Clone(v[item.where]), func(content string) bool { return content == item.content })
	switch {
	case how == lossOlder && len(others) > 0:
		return others[0], true
	case how == lossEarlier && len(others) > 1 && item.kind == rolloutKind:
		return others[1], true
	}
	return "", false
}

// rolloutKind is the record that each step of a rollout changes. Its oldest version predates the rollout, and the next is from its start.
var rolloutKind = storedKind{inStore, "rollout.json"}

// findLosses returns each possible loss, with the places that it changes.
func (v storedVersions) findLosses(items []storedItem) map[loss][]string {
	losses := map[loss][]string{}
	for _, item := range items {
		ways := []string{lossDeleted, lossCleared}
		for _, how := range []string{lossOlder, lossEarlier} {
			if _, found := v.findOlder(item, how); found {
				ways = append(ways, how)
			}
		}

		for _, how := range ways {
			for _, restarts := range []bool{false, true} {
				l := loss{kind: item.kind, how: how, restarts: restarts}
				losses[l] = append(losses[l], item.where)
			}
		}
	}
	return losses
}

func listLosses(possible map[loss][]string) []loss {
	return slices.SortedFunc(maps.Keys(possible), func(a, b loss) int { return strings.Compare(a.String(), b.String()) })
}

// lose carries out a loss. With a restart it comes while no service runs, and the next one has an empty disk unless a cache is at stake.
func (p player) lose(l loss, versions storedVersions) {
	s := p.service
	if l.restarts {
		s.replicas[0].stop()
	}

	p.act(func() {
		p.logf("> %s", l)
		p.objectRequests = &objectRequests{isRead: map[string]bool{}, list: func() []string { return p.region.ListObjects(recordsURL) }}
		for _, item := range p.listStored() {
			if item.kind != l.kind {
				continue
			}

			older, hasOlder := versions.findOlder(item, l.how)
			switch {
			case l.how == lossDeleted:
				item.remove()
			case l.how == lossCleared:
				item.write(item.empty)
			case hasOlder:
				item.write(older)
			}
		}
		if l.kind == (storedKind{inStore, rolloutsRecord}) {
			p.lostRecords[rolloutsRecord] = time.Now()
		}

		// No one may write until a lease of an unknown holder has expired, just as after the death of a leader.
		if l.kind == (storedKind{inStore, "lease.json"}) {
			s.interruptedAt = time.Now()
		}
		p.observe(byWorld)
	})
	if !l.restarts {
		return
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
}

// followRemedies does what the statuses say about a pause and about damaged state.
func (w *world) followRemedies(l loss) {
	for _, c := range w.clusters {
		if c.status.Sync == status.Paused && strings.Contains(c.status.SyncReason().Remedy(), "quorate resume") {
			c.logf("the operator resumes")
			pauseOrResume(c, "resume")
		}

		asksForTime := func(reason condition.Condition) bool { return reason.Is(condition.AnnotationDamaged) }
		lacksTime := slices.ContainsFunc(slices.Concat(c.status.Conditions, c.status.Notices), asksForTime)
		if !lacksTime && !c.shows(condition.DocumentDamaged) && !c.shows(condition.TagDamaged) {
			continue
		}

		for _, item := range w.listStored() {
			switch {
			case item.kind != l.kind || item.content != item.empty:
			case lacksTime:
				c.logf("the operator sets %s", item.where)
				item.write(time.Now().UTC().Format(time.RFC3339))
			default:
				c.logf("the operator deletes %s", item.where)
				item.remove()
			}
		}
	}
}
