package observer

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorate/quorate/sim/awssim"
)

// An Observer knows a world for as long as it stands.
type Observer struct {
	*clients
	watches int
}

// New makes the observer of a world.
func New(w World) (*Observer, error) {
	c, err := newClients(w)
	return &Observer{clients: c}, err
}

// Close ends its connections.
func (o *Observer) Close() { o.close() }

// Writer writes to the main etcd. It is for one at a time.
func (o *Observer) Writer() *Writer {
	o.watches++
	return o.writer("main")
}

func (o *Observer) writer(etcd string) *Writer {
	return &Writer{kv: o.whole[etcd], prefix: fmt.Sprintf("chaos/%d/audit/", o.watches), wait: o.waitForNext}
}

// A Watch is one day of an observer. Its figures and findings are whole when End has returned.
type Watch struct {
	*Observer
	Figures
	began time.Time
	end   func()

	history *history
	writers map[string]*Writer

	mu       sync.Mutex
	findings []Finding
	lost     map[string]bool          // etcd clusters without a majority
	leaders  map[string]leadership    // by etcd cluster
	serving  map[string]time.Time     // members that take connections, by etcd cluster and name, since when
	twins    map[string]bool          // that were told
	first    map[string]string        // ids of what must never be made again, by name
	ended    map[string]bool          // instances that a service took out
	wanted   string                   // instance type of control-plane nodes
	outdated map[string]bool          // templates, by zone and version, that are wanted no more, whatever their type
	callers  map[string]*conversation // by name
	refused  bool                     // nothing may change

	judging sync.Mutex // one deed, or one blow of fate, at a time
	moment  int        // counts what comes in an order that matters
	struck  int        // the moment of the last blow
}

// leadership is who leads an etcd cluster, and how often in a row he was seen to.
type leadership struct {
	member string
	seen   int
}

// Follow begins a day on which nobody writes, and the caller says when to look: see Sample.
func (o *Observer) Follow() *Watch {
	o.watches++
	w := &Watch{
		Observer: o, Figures: Figures{Fewest: Margins{}}, began: time.Now(), end: func() {}, history: &history{}, writers: map[string]*Writer{},
		lost: map[string]bool{}, leaders: map[string]leadership{}, serving: map[string]time.Time{}, twins: map[string]bool{}, first: map[string]string{}, ended: map[string]bool{},
		callers: map[string]*conversation{},
	}
	w.findTwins() // what is there now is what must not be made again
	return w
}

// Watch begins a day: it looks on, and clients write and read, until End.
func (o *Observer) Watch(ctx context.Context, seed uint64) *Watch {
	ctx, cancel := context.WithCancel(ctx)
	w := o.Follow()
	w.history = &history{began: w.began, prefix: fmt.Sprintf("chaos/%d/", o.watches), wait: o.waitForNext}
	var all sync.WaitGroup
	rng := rand.New(rand.NewPCG(seed, 2))
	for etcd := range Etcds {
		w.writers[etcd] = o.writer(etcd)
		all.Go(func() { w.writers[etcd].Run(ctx) })
	}
	for id := range 3 {
		own := rand.New(rand.NewPCG(rng.Uint64(), 0))
		all.Go(func() { w.history.client(ctx, clientv3.NewKV(o.whole["main"]), id, own) })
	}
	all.Go(func() { w.look(ctx) })
	w.end = func() {
		cancel()
		all.Wait()
	}
	return w
}

// Wants says which instance type the control-plane nodes are to have from now on; empty while nobody can tell. One of that
// type that serves is ended by nobody.
func (w *Watch) Wants(machineType string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wanted = machineType
}

// Forbids says that all that is committed from now on is to be refused: no call may change the cluster.
func (w *Watch) Forbids() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = true
}

// Outdates says that the control-plane nodes of now are to go although their type is wanted, and those that come in their
// place before the turn of their zone: the commit changes what they boot from.
func (w *Watch) Outdates() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outdated = map[string]bool{}
	for _, instances := range w.Masters() {
		for _, i := range instances {
			w.outdated[templateOf(i)] = true
		}
	}
}

// templateOf names what an instance was made from.
func templateOf(i awssim.Instance) string {
	return i.Zone + " " + i.Tags["aws:ec2launchtemplate:version"]
}

const (
	samplePause = 5 * time.Second // of simulated time
	// listPause and twinPause are counted in samples.
	listPause, twinPause = 4, 10
)

// look samples the margin until ctx ends, and now and then who leads, and what is there twice.
func (w *Watch) look(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		if n%listPause == 0 {
			w.askWhoLeads(ctx)
		}
		if n%twinPause == 0 {
			w.findTwins()
		}
		w.Sample(ctx)
		w.waitForNext(ctx, samplePause)
	}
}

// Sample counts the members that are down. Instances and their members are not seen in one moment, so that a majority is
// away is believed when it is seen twice.
func (w *Watch) Sample(ctx context.Context) {
	up := w.up()
	for range 2 {
		if ctx.Err() == nil && slices.ContainsFunc(up, margin.lost) {
			up = w.up()
		}
	}
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Samples++
	for _, m := range up {
		w.Fewest.note(m.etcd, m.voters, m.up)
		if m.lost() && !w.lost[m.etcd] {
			w.findLocked(QuorumLost, "etcd %s had %d of %d members", m.etcd, m.up, m.voters)
		}
		w.lost[m.etcd] = m.lost()
	}
}

// margin is how many voters of an etcd cluster are not known to be down.
type margin struct {
	etcd       string
	voters, up int
}

func (m margin) lost() bool { return m.up <= m.voters/2 }

func (w *Watch) up() []margin {
	var all []margin
	if w.Members != nil {
		for etcd, l := range w.Members() {
			all = append(all, margin{etcd, len(l), len(l) - l.count(Down)})
		}
		return all
	}
	seen := w.doors()
	for etcd, listed := range w.listedNow() {
		m := margin{etcd: etcd, voters: len(listed)}
		for _, member := range listed {
			if w.note(etcd+"/"+member, !w.down(seen, etcd, member)) {
				m.up++
			}
		}
		all = append(all, m)
	}
	return all
}

// note keeps since when a member takes connections.
func (w *Watch) note(member string, up bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.serving[member]; up && !known {
		w.serving[member] = time.Now()
	} else if !up {
		delete(w.serving, member)
	}
	return up
}

// justCame reports that a member has served for less time than a service needs from its last look to its deed.
func (w *Watch) justCame(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for etcd := range Etcds {
		if since, up := w.serving[etcd+"/"+name]; !up || time.Since(since) < lookToDeed {
			return true
		}
	}
	return false
}

func (c *clients) listedNow() map[string][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rosters)
}

// askWhoLeads asks one member of each etcd cluster, and keeps whom it lists.
func (w *Watch) askWhoLeads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	for etcd, members := range w.members {
		leader := ""
		for _, client := range members {
			s := w.ask(ctx, client, etcd)
			if s.State != Up || s.Leader == 0 || len(s.listed) == 0 {
				continue
			}
			w.clients.mu.Lock()
			w.rosters[etcd] = s.listed
			w.clients.mu.Unlock()
			leader = s.names[s.Leader]
			break
		}
		w.mu.Lock()
		if l := w.leaders[etcd]; leader != "" && l.member == leader {
			w.leaders[etcd] = leadership{leader, l.seen + 1}
		} else {
			w.leaders[etcd] = leadership{leader, 1}
		}
		w.mu.Unlock()
	}
}

// End ends the day, and asks the clients what they saw. The error is for what kept it from being judged.
func (w *Watch) End(ctx context.Context) ([]Finding, error) {
	w.end()
	w.findTwins()
	var wrong bool
	if w.Operations, w.Unknown, wrong = w.history.judge(); wrong {
		w.find(WriteLost, "the history of %d operations is not linearizable", w.Operations)
	}
	for etcd, writer := range w.writers {
		written, lost, err := writer.Audit(ctx)
		if err != nil {
			return w.findings, fmt.Errorf("etcd %s: %w", etcd, err)
		}
		w.Writes += written
		w.LongestStall = max(w.LongestStall, writer.stall)
		if lost > 0 {
			w.find(WriteLost, "of %d writes that etcd %s acknowledged, %d are lost", written, etcd, lost)
		}
	}
	return w.findings, nil
}
