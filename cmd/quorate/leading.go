package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
	"github.com/quorate/quorate/sync/memory"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/topology"
)

// leading is how services that watch the same repositories agree on the one that works and speaks: it holds the
// leader's lease, and the others stand by. The lease is kept beside a state store of their clusters, and so is what the
// next leader must know.
type leading struct {
	service serving
	holds   holds
	// web and webhooks are what is shown and heard, here or by the leader.
	web, webhooks front

	// notes are those among which the leader is named.
	notes kopsstore.Notes
	// seat is where they are, and posted are the other state stores that say so.
	seat   seat
	posted sync.Map
	// asking is for one at a time.
	asking sync.Mutex

	mu    sync.Mutex
	rooms []*watched
	// held is nil in a term whose leader is unknown, and doubt says why: then this service may observe and
	// speak, and change nothing.
	held  *lease.Lease
	doubt error
	// won is a lease that was taken in the middle of such a term, for the next.
	won *lease.Lease
	// met says that another leader was seen: whatever is in doubt, this service stays silent.
	met bool
	// over says that the term has ended because another one leads, or begins.
	over bool
	// said is why this service stands by, as the log has it.
	said string
	end  context.CancelFunc
}

// check polls the repositories, and has the cluster reconciled now.
func (l *leading) check(cluster, by string) {
	l.service.log.Info("a check was asked for", "cluster", cluster, "by", by)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.rooms {
		for _, part := range w.parts() {
			part.stream.Wake("")
			part.stream.At(cluster, time.Now())
		}
	}
}

// errNoStore says that no cluster is described yet, and so no state store beside which a leader could be named.
var errNoStore = errors.New("no repository describes a cluster yet")

// await waits until this service leads, or the leader cannot be determined. The term lasts until another one leads; resign
// ends it.
func (l *leading) await(ctx context.Context, rooms []*watched) (term context.Context, resign func(), err error) {
	l.mu.Lock()
	l.rooms, l.over, l.doubt = rooms, false, nil
	l.mu.Unlock()
	if l.service.planOnly { // a read-only service disturbs no other
		term, l.end = context.WithCancel(ctx)
		return term, l.end, nil
	}
	l.said = ""
	for ctx.Err() == nil {
		held, err := l.attempt(ctx, l.waits)
		if held != nil {
			if term, resign, err = l.begin(ctx, held); err == nil {
				return term, resign, nil
			}
			err = errors.Join(err, held.Release(ctx))
		}
		other, alive := errors.AsType[*lease.HeldError](err)
		l.met = l.met || alive
		switch {
		case ctx.Err() != nil:
		case !l.met:
			term, l.end = context.WithCancel(ctx)
			l.doubt = err
			return term, l.end, nil
		case alive:
			l.say(other.Record.ID, other.Record.String())
			l.service.site.standBy("")
			l.web.follow(other.Record.Holder.Web, other.Record.Holder.Secret)
			l.webhooks.follow(other.Record.Holder.Webhooks, "")
		default:
			l.say("error "+awsapi.Code(err), err.Error())
			l.service.site.standBy("it cannot be seen which service leads")
			wait(ctx, leaseTime()/10)
		}
	}
	if l.won != nil {
		err = l.won.Release(ctx)
	}
	return ctx, func() {}, err
}

// waits tells whose lease keeps this service from leading, and for how long at most, as long as its holder may be dead.
func (l *leading) waits(held lease.Record, end time.Time) {
	if l.met {
		return
	}
	most := "; if it is not renewed, this service leads at " + end.UTC().Format(time.RFC3339)
	l.say(held.ID, held.String()+most)
	l.service.site.standBy(held.String() + most)
}

// say logs why this service stands by, once for each holder or error code.
func (l *leading) say(key, why string) {
	if key != l.said {
		l.service.log.Info("standing by", "reason", why)
		l.said = key
	}
}

// attempt takes the leader's lease if it is free; waits hears whose it is meanwhile.
func (l *leading) attempt(ctx context.Context, waits func(lease.Record, time.Time)) (*lease.Lease, error) {
	if won := l.won; won != nil {
		l.won = nil
		return won, nil
	}
	var err error
	if l.notes, err = l.place(ctx); err != nil {
		return nil, err
	}
	by := thisProcess("quorate run")
	by.Secret = l.web.secret // by it the leader knows the others: what they vouch for was asked from their own host
	by.Web, by.Webhooks = reachable(ctx, l.service.site.listen), reachable(ctx, l.service.listen)
	return lease.Take(ctx, kopsstore.Note{Notes: l.notes, Key: l.folder() + "leader.json"}, lease.Claim{Of: "the leader", Holder: by, Time: leaseTime(), Now: leaseClock, Waits: waits})
}

// begin begins a term with what the last leader knew. What this one knows is newer if no other has led since.
func (l *leading) begin(ctx context.Context, held *lease.Lease) (context.Context, func(), error) {
	last := filepath.Join(l.service.state, "led")
	m := &memory.Memory{Folder: l.service.state, Notes: l.notes, Prefix: l.folder() + "memory/", Until: held.Until, Log: l.service.log}
	if known, _ := os.ReadFile(last); held.Before().ID != string(known) { // without the file this folder never led
		if err := m.Recall(ctx); err != nil {
			return nil, nil, fmt.Errorf("what the last leader knew cannot be read: %w", err)
		}
	}
	if err := durable.WriteFile(last, []byte(held.ID())); err != nil {
		return nil, nil, err
	}
	forget, err := m.Keep(ctx)
	if err != nil {
		return nil, nil, err
	}
	term, end := context.WithCancel(ctx)
	l.posted.Clear()
	l.mu.Lock()
	l.held, l.end, l.met = held, end, false
	l.mu.Unlock()
	l.web.follow("", "")
	l.webhooks.follow("", "")
	about := []any{"memory", topology.NoteURL(l.seat.ConfigBase, m.Prefix)}
	if before := held.Before(); before.ID != "" {
		about = append([]any{"after", before.Holder.String()}, about...)
	}
	l.service.log.Info("leading", about...)
	go func() {
		select {
		case <-held.Lost():
			l.service.log.Warn("another service leads; this one is the standby")
			l.finish(nil)
		case <-term.Done():
		}
	}()
	return term, func() {
		end()
		l.holds.end(ctx)
		forget()
		l.mu.Lock()
		l.held = nil
		l.mu.Unlock()
		if err := held.Release(ctx); err != nil {
			l.service.log.Warn("the next leader waits until the lease of this one ends", "error", err)
		}
	}, nil
}

// finish ends the term: from now on this service says nothing of what it does.
func (l *leading) finish(won *lease.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over, l.won, l.met = true, won, won == nil
	l.end()
}

// leads reports whether this service may observe and post. As long as the leader is unknown, it asks again.
func (l *leading) leads(ctx context.Context) bool {
	l.asking.Lock()
	defer l.asking.Unlock()
	if l.silent(ctx) {
		return false
	}
	if _, err := l.term(); err == nil || l.service.planOnly {
		return ctx.Err() == nil
	}
	won, err := l.attempt(ctx, nil)
	if won != nil || errors.Is(err, lease.ErrHeld) {
		l.finish(won)
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doubt = err
	return ctx.Err() == nil
}

// term is the lease under which this service leads, or why there is none.
func (l *leading) term() (*lease.Lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == nil {
		return nil, condition.Fail(apply.ReasonOf(cmp.Or(l.doubt, errNoStore)).Prefix("it is unknown which service leads: "))
	}
	return l.held, nil
}

// silent reports that another service speaks.
func (l *leading) silent(ctx context.Context) bool {
	l.mu.Lock()
	held, over := l.held, l.over
	l.mu.Unlock()
	if held == nil || over {
		return over
	}
	held.Sure(ctx)
	select {
	case <-held.Lost():
		return true
	default:
		return false
	}
}

// voice is a Git host to which a service says something only while no other one does.
type voice struct {
	host.Host
	silent func(context.Context) bool
}

func (w *watched) voice() host.Host { return voice{w.host, w.service.leader.silent} }

func (v voice) Post(ctx context.Context, s commitstatus.Status) error {
	if v.silent(ctx) {
		return nil
	}
	return v.Host.Post(ctx, s)
}

func (v voice) Keep(ctx context.Context, number int, r host.StickyComment) error {
	if v.silent(ctx) {
		return nil
	}
	return v.Host.Keep(ctx, number, r)
}

// caller is a receiver of notifications that is told something only while no other service does.
type caller struct {
	notify.Receiver
	silent func(context.Context) bool
}

func (c caller) Send(ctx context.Context, n notify.Notice) error {
	if c.silent(ctx) {
		return nil
	}
	return c.Receiver.Send(ctx, n)
}

// hold takes the lease of a cluster for a reconcile, unless it was kept from the last.
func (w *watched) hold(ctx context.Context, c desired.Cluster, commit string) (*lease.Lease, error) {
	l := w.service.leader
	if l.silent(ctx) {
		return nil, context.Canceled
	}
	under, err := l.term()
	if err != nil {
		return nil, err
	}
	if kept := l.holds.take(c.Name); kept != nil {
		kept.For(commit)
		return kept, nil
	}
	by := thisProcess("quorate run")
	held, err := w.service.reach.take(ctx, c, lease.Claim{Holder: by, Commit: commit, Source: w.source(), Under: under, Admit: func(ctx context.Context, before lease.Record) error {
		if err := l.signpost(ctx, c); err != nil || before.Commit == "" || before.Commit == commit || before.Holder == by {
			return err
		}
		return w.mayFollow(ctx, c, commit, before)
	}})
	if err != nil && !errors.Is(err, lease.ErrHeld) && ctx.Err() == nil {
		err = condition.Fail(apply.ReasonOf(err).Prefix("nothing is changed without the cluster's lease: "))
	}
	return held, err
}

// mayFollow refuses a commit that could undo the one of the last holder. That of another source must be in the
// commit's history: this mirror need not know a newer one. One source may go back, as its branch or tag does.
func (w *watched) mayFollow(ctx context.Context, c desired.Cluster, commit string, before lease.Record) error {
	newer, err := w.repo.Overtaken(ctx, commit, before.Commit)
	if newer {
		why := condition.Of(condition.CommitOvertaken, "holder", before.Holder, "newer", fmt.Sprintf("%.10s", before.Commit), "commit", fmt.Sprintf("%.10s", commit))
		return fmt.Errorf("%w: %w", lease.ErrHeld, condition.Fail(why))
	}
	if err != nil || before.Source == "" || before.Source == w.source() {
		return err
	}
	if holds, err := w.repo.Holds(commit, before.Commit); err != nil || holds {
		return err
	}
	return condition.Fail(condition.Of(condition.CommitOfAnother, "holder", before.Holder, "commit", fmt.Sprintf("%.10s", before.Commit),
		"source", strings.Join(strings.Fields(before.Source), " "), "lease", topology.NoteURL(c.ConfigBase, c.Name+"/lease.json")))
}

// leave gives a lease back after a reconcile, or keeps it for the next where something is in progress: no other process may come in
// between.
func (l *leading) leave(ctx context.Context, cluster string, held *lease.Lease, inProgress bool) {
	if inProgress && ctx.Err() == nil {
		l.holds.keep(cluster, held)
		return
	}
	if err := held.Release(ctx); err != nil {
		l.service.log.Warn("the lease could not be given back, and ends by itself", "cluster", cluster, "error", err, "after", leaseTime().Round(time.Second))
	}
}
