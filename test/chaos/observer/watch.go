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

// An Observer observes one cluster, over any number of runs.
type Observer struct {
	*clients
	watches int
}

// New returns an observer of w.
func New(w World) (*Observer, error) {
	c, err := newClients(w)
	return &Observer{clients: c}, err
}

// Close closes the observer's etcd clients.
func (o *Observer) Close() { o.close() }

// Writer returns a new writer for the main etcd cluster. It is not safe for concurrent use.
func (o *Observer) Writer() *Writer {
	o.watches++
	return o.writer("main")
}

func (o *Observer) writer(etcd string) *Writer {
	return &Writer{kv: o.clusters[etcd], prefix: fmt.Sprintf("chaos/%d/audit/", o.watches), wait: o.waitForNext}
}

// A Watch observes one run. Its statistics and findings are complete when End has returned.
type Watch struct {
	*Observer
	Figures
	began time.Time
	end   func()

	history *history
	writers map[string]*Writer

	mu               sync.Mutex
	findings         []Finding
	lost             map[string]bool            // etcd clusters without a majority
	leaders          map[string]leadership      // by etcd cluster
	upSince          map[string]time.Time       // since when each member accepts connections, by "etcd/member"
	duplicates       map[string]bool            // duplicates that were already reported, by name
	firstIDs         map[string]string          // the first ID seen for each resource name
	removed          map[string]bool            // instances that a service removed
	desiredType      string                     // desired instance type of control-plane nodes
	outdated         map[string]bool            // launch template versions, by zone, that are outdated whatever their type
	callers          map[string]*callerActivity // by name
	changesForbidden bool                       // nothing may change

	disruptionMu sync.Mutex // serializes disruptive calls and injected outages
	seq          int        // a logical clock that orders events
	lastOutage   int        // the value of seq at the last injected outage
}

// leadership is the leader of an etcd cluster, and the number of consecutive samples in which it led.
type leadership struct {
	member  string
	samples int
}

// WatchManually starts a watch without etcd clients or background sampling. The caller calls Sample.
func (o *Observer) WatchManually() *Watch {
	o.watches++
	w := &Watch{
		Observer: o, Figures: Figures{Fewest: Margins{}}, began: time.Now(), end: func() {}, history: &history{}, writers: map[string]*Writer{},
		lost: map[string]bool{}, leaders: map[string]leadership{}, upSince: map[string]time.Time{}, duplicates: map[string]bool{}, firstIDs: map[string]string{}, removed: map[string]bool{},
		callers: map[string]*callerActivity{},
	}
	w.findDuplicates() // records the existing resources, which must not be created again
	return w
}

// Watch starts a watch that samples the members, and runs clients that read and write, until End.
func (o *Observer) Watch(ctx context.Context, seed uint64) *Watch {
	ctx, cancel := context.WithCancel(ctx)
	w := o.WatchManually()
	w.history = &history{began: w.began, prefix: fmt.Sprintf("chaos/%d/", o.watches), wait: o.waitForNext}
	var wg sync.WaitGroup
	rng := rand.New(rand.NewPCG(seed, 2))
	for etcd := range Etcds {
		w.writers[etcd] = o.writer(etcd)
		wg.Go(func() { w.writers[etcd].Run(ctx) })
	}
	for id := range 3 {
		clientRNG := rand.New(rand.NewPCG(rng.Uint64(), 0))
		wg.Go(func() { w.history.runClient(ctx, clientv3.NewKV(o.clusters["main"]), id, clientRNG) })
	}
	wg.Go(func() { w.sampleLoop(ctx) })
	w.end = func() {
		cancel()
		wg.Wait()
	}
	return w
}

// SetDesiredType sets the desired instance type of the control-plane nodes, or "" if it is unknown. Terminating a serving instance of
// that type is a violation.
func (w *Watch) SetDesiredType(machineType string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.desiredType = machineType
}

// ForbidChanges declares that all later commits must be refused. From then on, any call that changes the cluster is a violation.
func (w *Watch) ForbidChanges() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changesForbidden = true
}

// MarkTemplatesOutdated declares that the current launch template versions are outdated, because the commit changes the boot configuration.
// Their instances may be terminated even if they have the desired type. That includes instances that are launched later.
func (w *Watch) MarkTemplatesOutdated() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.outdated = map[string]bool{}
	for _, instances := range w.ControlPlaneInstances() {
		for _, i := range instances {
			w.outdated[templateOf(i)] = true
		}
	}
}

// templateOf returns the zone and the launch template version of an instance.
func templateOf(i awssim.Instance) string {
	return i.Zone + " " + i.Tags["aws:ec2launchtemplate:version"]
}

const (
	sampleInterval = 5 * time.Second // of simulated time
	// leaderPeriod and duplicatePeriod are numbers of samples.
	leaderPeriod, duplicatePeriod = 4, 10
)

// sampleLoop samples the quorum margin until ctx is done. Less often, it also samples the leaders and checks for duplicate
// resources.
func (w *Watch) sampleLoop(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		if n%leaderPeriod == 0 {
			w.sampleLeaders(ctx)
		}
		if n%duplicatePeriod == 0 {
			w.findDuplicates()
		}
		w.Sample(ctx)
		w.waitForNext(ctx, sampleInterval)
	}
}

// Sample records the quorum margin of each etcd cluster. Instances and members are not read atomically, so it reports a quorum
// loss only if two more readings confirm it.
func (w *Watch) Sample(ctx context.Context) {
	up := w.margins()
	for range 2 {
		if ctx.Err() == nil && slices.ContainsFunc(up, margin.isQuorumLost) {
			up = w.margins()
		}
	}
	if ctx.Err() != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Samples++
	for _, m := range up {
		w.Fewest.record(m.etcd, m.voters, m.up)
		if m.isQuorumLost() && !w.lost[m.etcd] {
			w.addFindingLocked(QuorumLost, "etcd %s had %d of %d members", m.etcd, m.up, m.voters)
		}
		w.lost[m.etcd] = m.isQuorumLost()
	}
}

// margin is the number of voters of an etcd cluster, and how many of them are not known to be down.
type margin struct {
	etcd       string
	voters, up int
}

func (m margin) isQuorumLost() bool { return m.up <= m.voters/2 }

func (w *Watch) margins() []margin {
	var all []margin
	if w.Members != nil {
		for etcd, l := range w.Members() {
			all = append(all, margin{etcd, len(l), len(l) - l.count(Down)})
		}
		return all
	}
	sockets := w.snapshotSockets()
	for etcd, listed := range w.lastMemberLists() {
		m := margin{etcd: etcd, voters: len(listed)}
		for _, member := range listed {
			if w.recordUp(etcd+"/"+member, !w.isDown(sockets, etcd, member)) {
				m.up++
			}
		}
		all = append(all, m)
	}
	return all
}

// recordUp tracks since when a member has accepted connections. It returns up.
func (w *Watch) recordUp(member string, up bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.upSince[member]; up && !known {
		w.upSince[member] = time.Now()
	} else if !up {
		delete(w.upSince, member)
	}
	return up
}

// hasJustStarted reports whether a member is down, or has been up for less than checkToCallDelay.
func (w *Watch) hasJustStarted(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for etcd := range Etcds {
		if since, up := w.upSince[etcd+"/"+name]; !up || time.Since(since) < checkToCallDelay {
			return true
		}
	}
	return false
}

func (c *clients) lastMemberLists() map[string][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.memberLists)
}

// sampleLeaders queries one member of each etcd cluster, and records the leader and the member list.
func (w *Watch) sampleLeaders(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for etcd, members := range w.members {
		leader := ""
		for _, client := range members {
			s := w.queryMember(ctx, client, etcd)
			if s.State != Up || s.Leader == 0 || len(s.listed) == 0 {
				continue
			}
			w.clients.mu.Lock()
			w.memberLists[etcd] = s.listed
			w.clients.mu.Unlock()
			leader = s.names[s.Leader]
			break
		}
		w.mu.Lock()
		if l := w.leaders[etcd]; leader != "" && l.member == leader {
			w.leaders[etcd] = leadership{leader, l.samples + 1}
		} else {
			w.leaders[etcd] = leadership{leader, 1}
		}
		w.mu.Unlock()
	}
}

// End stops the watch, verifies the clients' operations, and returns all findings. An error means that the run could not be
// verified.
func (w *Watch) End(ctx context.Context) ([]Finding, error) {
	w.end()
	w.findDuplicates()
	var illegal bool
	if w.Operations, w.Unknown, illegal = w.history.checkLinearizable(); illegal {
		w.addFinding(WriteLost, "the history of %d operations is not linearizable", w.Operations)
	}
	for etcd, writer := range w.writers {
		written, lost, err := writer.Audit(ctx)
		if err != nil {
			return w.findings, fmt.Errorf("etcd %s: %w", etcd, err)
		}
		w.Writes += written
		w.LongestStall = max(w.LongestStall, writer.stall)
		if lost > 0 {
			w.addFinding(WriteLost, "of %d writes that etcd %s acknowledged, %d are lost", written, etcd, lost)
		}
	}
	return w.findings, nil
}
