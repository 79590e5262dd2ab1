package promotion

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/test/framework/statetest"
)

const (
	staging = "staging"
	prod    = "prod"
	peer    = "peer"
)

// A company has one staging cluster and two of prod, and allows one quorum-affecting change at a time.
type company struct {
	*Promotion
	t         *testing.T
	stateFile string
	digests   map[string]string
	// reported has the last outcome of each cluster, and sizes the size of its workers.
	reported map[string]Outcome
	sizes    map[string]int
}

func (c *company) publishHead() {
	checks := rules.HealthChecks{Checks: []rules.Check{{Name: "errors"}}}
	rulebook := Rulebook{Rules: rules.Rules{
		Environments: []rules.Environment{
			{Name: staging, Paths: []string{staging}},
			{Name: prod, Paths: []string{prod, peer}, After: []string{staging}, Soak: time.Hour, MaxConcurrent: 1, Health: checks},
		},
		MaxConcurrentQuorum: 1,
	}}

	var clusters []Cluster
	for name, digest := range c.digests {
		unsized := strings.ReplaceAll(digest, scaled, "")
		clusters = append(clusters, Cluster{
			Name: name, Path: name, Digest: digest, UnsizedDigest: unsized, ImageUses: []desired.ImageUse{ubuntu},
			Sizes: map[string]desired.Size{"nodes": {Min: 3 + c.sizes[name], Max: 9}},
		})
	}
	c.SetHead(gitrepo.Commit{}, rulebook, clusters)
}

// ask also reconciles the clusters whose health the answer needs.
func (c *company) ask(name string, slot rules.Slot) condition.Condition {
	request := Request{Cluster: name, Digest: c.digests[name], NeededSlot: slot}
	verdict := c.Decide(request)
	for _, other := range c.looks.takeDue() {
		reports(other, c.reported[other])(c)
		verdict = c.Decide(request)
	}
	return verdict.Reason
}

func (c *company) begin(name string, slot rules.Slot) {
	if wait := c.ask(name, slot); wait.IsSet() {
		c.t.Fatalf("%s cannot begin: %s", name, wait)
	}
}

type event func(*company)

func restart(c *company) {
	c.Promotion = New(Config{State: statetest.Document(c.t, c.stateFile), Log: slog.New(slog.DiscardHandler)})
	c.publishHead()
}

func loseRecord(c *company) {
	c.stateFile = filepath.Join(c.t.TempDir(), "promotion.json")
	restart(c)
}

func commit(name string) event {
	return func(c *company) {
		c.digests[name] += "+"
		c.reported[name] = Outcome{UnhealthyReason: c.reported[name].UnhealthyReason}
		c.publishHead()
	}
}

// scaled is what a commit that only scales workers adds to a digest.
const scaled = "*"

func scales(name string) event { return resizes(name, 1) }

func resizes(name string, by int) event {
	return func(c *company) {
		c.sizes[name] += by
		c.digests[name] += scaled
		c.publishHead()
	}
}

func prodBegins(c *company) {
	commit(prod)(c)
	c.begin(prod, rules.QuorumSlot)
}

func rolls(name string) event {
	return func(c *company) { c.begin(name, rules.OrdinarySlot) }
}

// revertsAlone asks for a revert that goes ahead of the cluster's other changes.
func (c *company) revertsAlone(name string, slot rules.Slot) condition.Condition {
	request := Request{Cluster: name, Digest: c.digests[name], NeededSlot: slot, Overridden: true, Reverts: true, Partial: true}
	return c.Decide(request).Reason
}

func isForecast(name string) event {
	return func(c *company) {
		c.Decide(Request{Cluster: name, Digest: c.digests[name], NeededSlot: rules.QuorumSlot, DryRun: true})
	}
}

func reports(name string, outcome Outcome) event {
	return func(c *company) {
		outcome.Cluster = name
		outcome.Digest = c.digests[name]
		c.reported[name] = outcome
		c.Record(outcome)
	}
}

// failsUnseen makes the next reconcile find a cluster unhealthy.
func failsUnseen(name string) event {
	return func(c *company) {
		c.reported[name] = Outcome{Done: true, Applied: true, UnhealthyReason: "an alarm fires"}
	}
}

func rests(name string) event { return reports(name, Outcome{Done: true, Applied: true}) }

func fails(name string) event {
	return reports(name, Outcome{Done: true, Applied: true, UnhealthyReason: "DNS is down"})
}

func halts(name string) event {
	return reports(name, Outcome{AtWork: true, Halted: true, NeedsPerson: true, UnhealthyReason: "a new node is down"})
}

func pauses(name string) event { return reports(name, Outcome{Paused: true, Blocker: "paused"}) }

func freezes(name string) event { return reports(name, Outcome{Blocker: "frozen until Monday"}) }

func works(name string) event { return reports(name, Outcome{AtWork: true}) }

func waits(name string) event {
	return reports(name, Outcome{Begun: true, NeededSlot: rules.QuorumSlot, WaitsForOthers: true})
}

func finishesNode(name string) event {
	return reports(name, Outcome{Begun: true, NeededSlot: rules.QuorumSlot, WaitsForOthers: true, AtWork: true})
}

// playEvents returns a company that was at rest, after the events.
func playEvents(t *testing.T, events []event) *company {
	c := &company{t: t, digests: map[string]string{staging: "1", prod: "1", peer: "1"}, reported: map[string]Outcome{}, sizes: map[string]int{}}
	loseRecord(c)
	for cluster := range c.digests {
		rests(cluster)(c)
	}
	time.Sleep(time.Hour) // the soak, on the fake clock

	for _, play := range events {
		play(c)
		time.Sleep(time.Minute)
	}
	return c
}

func TestWhichClusterGoesNext(t *testing.T) {
	for name, tc := range map[string]struct {
		events   []event
		asks     string
		wantWait condition.MessageID
	}{
		"a newer commit for staging does not stop prod": {
			events: []event{prodBegins, commit(staging), rolls(staging)},
			asks:   prod,
		},
		"staging that halts with a newer commit does not stop prod": {
			events: []event{prodBegins, commit(staging), rolls(staging), halts(staging)},
			asks:   prod,
		},
		"a forecast takes no slot": {
			events: []event{commit(prod), isForecast(prod)},
			asks:   peer,
		},
		"an admission survives a restart": {
			events: []event{prodBegins, commit(staging), restart},
			asks:   prod,
		},
		"a later commit for prod does not inherit it": {
			events:   []event{prodBegins, commit(staging), commit(prod)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"scaling the workers keeps the admission": {
			events: []event{prodBegins, commit(staging), scales(prod), works(prod)},
			asks:   prod,
		},
		"a scale-down does not inherit it": {
			events:   []event{prodBegins, commit(staging), resizes(prod, -1), works(prod)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"staging that has failed unseen stops prod": {
			events:   []event{failsUnseen(staging), commit(prod)},
			asks:     prod,
			wantWait: condition.EarlierUnhealthy,
		},
		"a peer whose check has failed unseen stops prod": {
			events:   []event{failsUnseen(peer), commit(prod)},
			asks:     prod,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a peer that a command holds does not stop prod": {
			events: []event{commit(prod), restart, reports(peer, Outcome{Locked: true})},
			asks:   prod,
		},
		"a peer that has failed while the service was down stops prod": {
			events:   []event{failsUnseen(peer), commit(prod), restart},
			asks:     prod,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a commit for a frozen rollout does not free its slot": {
			events:   []event{prodBegins, commit(prod), reports(prod, Outcome{IsRolling: true, Blocker: "frozen"}), commit(peer)},
			asks:     peer,
			wantWait: condition.ClusterInterrupted,
		},
		"scaling the workers admits no other content": {
			events:   []event{prodBegins, commit(staging), commit(prod), scales(prod)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"a cluster at rest gets a new size after staging": {
			events:   []event{scales(staging), scales(prod)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"staging that fails with this change stops prod": {
			events:   []event{prodBegins, fails(staging)},
			asks:     prod,
			wantWait: condition.EarlierUnhealthy,
		},
		"a newer commit does not hide that failure": {
			events:   []event{prodBegins, fails(staging), commit(staging), rolls(staging)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"after that failure staging soaks again": {
			events:   []event{prodBegins, fails(staging), rests(staging)},
			asks:     prod,
			wantWait: condition.ChangeSoaks,
		},
		"prod keeps its slot while it finishes a node": {
			events:   []event{prodBegins, commit(staging), commit(prod), finishesNode(prod)},
			asks:     staging,
			wantWait: condition.ClustersAtWork,
		},
		"prod holds no slot while it waits for staging": {
			events: []event{prodBegins, fails(staging), waits(prod), commit(staging)},
			asks:   staging,
		},
		"an interrupted change goes before its peer's": {
			events:   []event{prodBegins, waits(prod), commit(peer)},
			asks:     peer,
			wantWait: condition.ClustersAtWork,
		},
		"a slot that a halted change holds needs a person": {
			events:   []event{prodBegins, halts(prod), commit(staging)},
			asks:     staging,
			wantWait: condition.ClustersStuck,
		},
		"a slot that a paused change holds needs a person": {
			events:   []event{prodBegins, pauses(prod), commit(staging)},
			asks:     staging,
			wantWait: condition.OtherPaused,
		},
		"a slot that a frozen change holds becomes free by itself": {
			events:   []event{prodBegins, freezes(prod), commit(staging)},
			asks:     staging,
			wantWait: condition.ClusterInterrupted,
		},
		"staging that is paused without the change needs a person": {
			events:   []event{commit(staging), commit(prod), pauses(staging)},
			asks:     prod,
			wantWait: condition.OtherPaused,
		},
		"staging that is resumed needs no person": {
			events:   []event{commit(staging), commit(prod), pauses(staging), rolls(staging), works(staging)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"staging that is paused with the change stops no one": {
			events: []event{reports(staging, Outcome{Done: true, Applied: true, Paused: true}), commit(prod)},
			asks:   prod,
		},
		"pausing a halted cluster does not let the change spread": {
			events:   []event{prodBegins, halts(prod), pauses(prod), commit(peer)},
			asks:     peer,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a change that halts during a pause does not spread": {
			events:   []event{prodBegins, reports(prod, Outcome{Paused: true, Halted: true, NeedsPerson: true}), commit(peer)},
			asks:     peer,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a commit for a paused cluster does not free its slot": {
			events:   []event{prodBegins, commit(prod), pauses(prod), commit(peer)},
			asks:     peer,
			wantWait: condition.OtherPaused,
		},
		"a commit for a paused cluster inherits no admission": {
			events:   []event{prodBegins, commit(staging), commit(prod), pauses(prod)},
			asks:     prod,
			wantWait: condition.EarlierLacksChange,
		},
		"a resumed cluster frees its slot if it must wait for staging": {
			events: []event{prodBegins, commit(staging), commit(prod), pauses(prod), waits(prod)},
			asks:   staging,
		},
		"a cluster that is paused before it begins holds no slot": {
			events: []event{commit(prod), pauses(prod), commit(peer)},
			asks:   peer,
		},
		"a commit that waits does not hide a failure": {
			events:   []event{prodBegins, halts(prod), commit(prod), waits(prod), commit(peer)},
			asks:     peer,
			wantWait: condition.NeighbourUnhealthy,
		},
		"an admission alone does not end a failure": {
			events:   []event{prodBegins, halts(prod), prodBegins, commit(peer)},
			asks:     peer,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a retry that is at work ends a failure": {
			events:   []event{prodBegins, halts(prod), works(prod), commit(peer)},
			asks:     peer,
			wantWait: condition.ClustersAtWork,
		},
		"a refused commit that never began stops no peer": {
			events: []event{commit(prod), reports(prod, Outcome{NeedsPerson: true}), commit(peer)},
			asks:   peer,
		},
		"the peer goes on once the halted change is reverted": {
			events: []event{prodBegins, halts(prod), commit(prod), rests(prod), commit(peer)},
			asks:   peer,
		},
		"an unhealthy peer keeps a change from spreading": {
			events:   []event{fails(peer), commit(prod)},
			asks:     prod,
			wantWait: condition.NeighbourUnhealthy,
		},
		"two unhealthy peers may correct their drift": {
			events: []event{fails(peer), fails(prod)},
			asks:   prod,
		},
		"two unhealthy peers may get their fixes": {
			events: []event{fails(peer), fails(prod), commit(peer), commit(prod)},
			asks:   prod,
		},
		"a lost record frees no slot": {
			events:   []event{prodBegins, commit(staging), loseRecord},
			asks:     staging,
			wantWait: condition.OtherUnobserved,
		},
		"the next reconcile claims the slot again": {
			events:   []event{prodBegins, commit(staging), loseRecord, rests(peer), finishesNode(prod)},
			asks:     staging,
			wantWait: condition.ClustersAtWork,
		},
		"a failover hides no halt": {
			events:   []event{prodBegins, halts(prod), restart, reports(prod, Outcome{Locked: true}), commit(peer)},
			asks:     peer,
			wantWait: condition.NeighbourUnhealthy,
		},
		"a locked cluster does not count as observed": {
			events:   []event{prodBegins, commit(staging), loseRecord, rests(peer), reports(prod, Outcome{Locked: true})},
			asks:     staging,
			wantWait: condition.OtherUnobserved,
		},
		"a lost record admits nothing": {
			events:   []event{prodBegins, fails(staging), loseRecord, rests(staging), finishesNode(prod)},
			asks:     prod,
			wantWait: condition.ChangeSoaks,
		},
		"a lost record causes no deadlock": {
			events: []event{prodBegins, commit(staging), loseRecord, rests(peer), waits(prod)},
			asks:   staging,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := playEvents(t, tc.events)
				if got := c.ask(tc.asks, rules.QuorumSlot); got.MessageID != tc.wantWait {
					t.Errorf("%s waits for %q (%s), want %q", tc.asks, got.MessageID, got, tc.wantWait)
				}
			})
		})
	}
}

func TestARevertWaitsOnlyForClustersAtWork(t *testing.T) {
	for name, tc := range map[string]struct {
		holder   event
		slot     rules.Slot
		wantWait condition.MessageID
	}{
		"it passes a halted cluster": {holder: halts(prod), slot: rules.OrdinarySlot},
		"it passes a paused cluster": {holder: pauses(prod), slot: rules.OrdinarySlot},
		"it passes a frozen cluster": {holder: freezes(prod), slot: rules.OrdinarySlot},
		"it waits for a cluster that is at work": {
			holder:   works(prod),
			slot:     rules.OrdinarySlot,
			wantWait: condition.ClustersAtWork,
		},
		"quorumAtOnce still counts a halted cluster": {
			holder:   halts(prod),
			slot:     rules.QuorumSlot,
			wantWait: condition.ClustersStuck,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := playEvents(t, []event{prodBegins, tc.holder, commit(peer)})

				if got := c.revertsAlone(peer, tc.slot); got.MessageID != tc.wantWait {
					t.Errorf("the revert waits for %q (%s), want %q", got.MessageID, got, tc.wantWait)
				}

				rest := Request{Cluster: peer, Digest: c.digests[peer], NeededSlot: rules.OrdinarySlot, Overridden: true}
				if c.Decide(rest).Answer == rules.Proceed {
					t.Error("the other changes have passed atOnce with the revert")
				}
			})
		})
	}
}

func TestASoakEndsWithAReconcileOfTheEarlierCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := playEvents(t, []event{commit(staging), commit(prod), rolls(staging), rests(staging)})
		time.Sleep(59*time.Minute - time.Second)
		rests(staging)(c)
		rests(peer)(c)
		time.Sleep(2 * time.Second)

		request := Request{Cluster: prod, Digest: c.digests[prod], NeededSlot: rules.OrdinarySlot}
		if why := c.Decide(request).Reason; !why.Is(condition.OtherUnobserved) {
			t.Fatalf("prod waits for %q, want a reconcile of staging", why)
		}
		if due := c.Record(Outcome{Cluster: prod, Digest: c.digests[prod]}); !slices.Equal(due, []string{staging}) {
			t.Fatalf("after prod, %v are reconciled, want staging", due)
		}
		if due := c.Record(c.reported[staging]); !slices.Equal(due, []string{prod}) {
			t.Fatalf("after staging, %v are reconciled, want prod", due)
		}
		if why := c.Decide(request).Reason; why.IsSet() {
			t.Errorf("prod still waits: %s", why)
		}
	})
}
