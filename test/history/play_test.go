package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// An outcome is the result of playing a history.
type outcome struct {
	findings []finding
	trace    string
	reached  map[string]int
}

// play plays a history, and then lets the clusters come to rest. It ends early at a finding for which stopsAt is true.
func play(t *testing.T, h history, stopsAt func(finding) bool) (result outcome) {
	t.Helper()
	words, err := h.parse()
	if err != nil {
		t.Fatal(err)
	}
	kops, region := builtRegions.get(t, h)

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(playTime))
		p := player{world: newWorld(t, kops, h.clusterNames()), stopsAt: stopsAt}
		p.setUp(h, region)
		defer p.service.stop()

		p.playWords(words)
		p.comeToRest()
		p.checkAuditLog()

		p.act(func() {
			result = outcome{
				findings: slices.Clone(p.checker.findings),
				trace:    strings.Join(p.trace, "\n") + p.traceOutputs(),
				reached:  maps.Clone(p.checker.reached),
			}
		})
	})
	return result
}

// Histories are played on a Monday, when the example's window opens. By then, no instance from the build is new any more.
var (
	playTime  = time.Date(2026, 11, 23, 8, 0, 0, 0, berlinWinter)
	buildTime = playTime.Add(-72 * time.Hour)
)

// A player drives a world through a history.
type player struct {
	*world
	stopsAt func(finding) bool
	// isUnattended means that the operator confirms nothing. afterMinute, if set, is called with the lock.
	isUnattended bool
	afterMinute  func()
}

func (p player) isOver() bool { return slices.ContainsFunc(p.checker.findings, p.stopsAt) }

// setUp boots a saved region, deploys the application, and starts the service.
func (p player) setUp(h history, region []byte) {
	p.pushFirst(h.firstSpec())
	p.must(p.region.Restore(region))
	p.observe(byWorld)

	for _, c := range p.clusters {
		c.addBalancers(h)
		if h.has("keys") {
			c.addKeysets()
		}
		c.hasAutoscaler = h.has("autoscaler")
		if c.hasAutoscaler {
			c.scaleOut("nodes")
			c.scaleOut("nodes")
		}
	}
	p.stepFor(2 * time.Minute)

	for _, c := range p.clusters {
		for _, pool := range c.karpenter.pools {
			c.karpenter.launch(pool)
			c.karpenter.launch(pool)
			p.stepFor(time.Minute)
		}
		c.kube.needsPool = h.has("pool")
		c.kube.hasBudget = h.has("budget")
		c.kube.hasVolumes = h.has("volumes")
		c.kube.deployApplication()
	}
	p.stepFor(3 * time.Minute) // until the load balancers find their targets healthy

	for _, seen := range p.region.Instances() {
		p.region.Backdate(seen.ID, time.Hour)
	}
	p.service.addReplica()
	p.stepFor(tick)
	if h.has("standby") {
		p.service.addReplica()
	}

	// The rules come last, or the settings of the traits would have to soak.
	p.repository.draft = newPolicy()
	if h.has("long-soak") {
		p.repository.draft.Soak = exampleSoak()
	}
	p.act(p.repository.push)
	p.stepFor(time.Minute)

	p.act(p.begin)
}

// pushFirst makes the first commit, in which all clusters have the same spec.
func (w *world) pushFirst(s spec) {
	for _, c := range w.clusters {
		c.operator.draft = s
	}
	w.repository.push()
}

// begin forgets what the set-up has disturbed.
func (p player) begin() {
	p.service.readStatus()
	if why := p.unrest(); why != "" {
		p.t.Errorf("the world does not begin at rest: %s\n%s", why, strings.Join(p.trace, "\n"))
	}

	p.publishImage() // so that a refresh has something to take
	p.began = time.Now()
	p.trace = nil
	for _, c := range p.clusters {
		clear(c.excuses)
		clear(c.problems)
		c.recordPermissions()
		c.openLedger()
		c.outcomes.forgetWrites()
		for _, g := range c.groups {
			g.disturbedAt = time.Time{}
			g.scaledAt = time.Time{}
		}
		for _, i := range c.instances {
			i.hasSettled = true
		}
	}
}

func (p player) playWords(words []word) {
	for at := 0; at < len(words) && !p.isOver(); at++ {
		current := words[at]
		switch {
		case current.isEvent():
			p.act(func() { p.playEvent(current) })

		case current.moment != "":
			next := &trigger{after: current}
			if at+1 < len(words) && words[at+1].isEvent() {
				at++
				next.plays = words[at]
			}
			p.await(next)

		default:
			for range current.minutes {
				p.playMinute()
			}
		}
	}
}

// playEvent plays an event in the clusters of its scope, and pushes what it has edited.
func (w *world) playEvent(played word) {
	w.logf("> %s", played.text)

	e := played.event
	for _, c := range w.clusters {
		isInScope := slices.Contains(played.clusters, c.name)
		if e.isFault && (isInScope || e.isShared) {
			c.excuse(faulted, noGroup) // the event itself names the groups that it harms
		}
		if isInScope {
			e.play(c, played.value)
		}
	}

	w.repository.push()
	w.observe(byWorld)
	for _, c := range w.clusters {
		c.excuseLastingFaults()
		c.excuseBadManifests()
	}
}

// A trigger plays an event, if it has one, as soon as a moment is reached.
type trigger struct {
	after, plays word
	isDue        bool
}

// reach notes that the cluster has reached one of the [moments].
func (c *cluster) reach(moment string) {
	if t := c.trigger; t != nil && t.after.moment == moment && slices.Contains(t.after.clusters, c.name) {
		t.isDue = true
		c.checker.reached["moment "+moment]++
	}
}

// fireTrigger is called at the end of each tick and each write, when the world's record is consistent again.
func (w *world) fireTrigger() {
	due := w.trigger
	if due == nil || !due.isDue {
		return
	}

	w.trigger = nil
	if due.plays.isEvent() {
		w.playEvent(due.plays)
	}
}

// await plays until the trigger has fired. If its moment does not come, the event is played all the same.
func (p player) await(next *trigger) {
	p.act(func() { p.trigger = next })

	began := time.Now()
	for isPending := true; isPending && !p.isOver(); {
		p.playMinute()
		p.act(func() {
			next.isDue = next.isDue || p.unrest() == "" || p.isStuck(began, progressDeadline)
			p.fireTrigger()
			isPending = p.trigger != nil
		})
	}
}

func (p player) playMinute() {
	if p.isOver() {
		return
	}

	p.service.replaceEnded()
	p.stepFor(time.Minute)

	p.act(func() {
		p.checker.reached["minute"]++
		p.service.readStatus()
		p.checker.checkStates()

		for _, c := range p.clusters {
			c.closeLedger()
			if p.isUnattended {
				continue
			}

			c.operator.confirmKeys()
			if c.operator.wantsRestore {
				c.operator.confirm("restore", "overwrite")
			}
		}
		if p.afterMinute != nil {
			p.afterMinute()
		}
		p.repository.push()
	})
}

const (
	// stallLimit is how long the world may make no progress once nothing is at fault. It outlasts a repair's timeouts.
	stallLimit = 45 * time.Minute
	// restLimit ends a history that keeps moving, and never arrives.
	restLimit = 6 * time.Hour
)

// isStuck reports whether a wait is in vain, because no cluster has moved for the limit and a soak.
func (w *world) isStuck(began time.Time, limit time.Duration) bool {
	return time.Since(latest(began, w.movedAt())) > limit+w.soak() || time.Since(began) > restLimit
}

// movedAt is the time of the last progress or commit in any cluster.
func (w *world) movedAt() (at time.Time) {
	for _, c := range w.clusters {
		at = latest(at, c.progressAt, c.operator.committedAt)
	}
	return at
}

// soak is how long prod waits after staging. It is zero without staging.
func (w *world) soak() time.Duration {
	if w.clusterOf(stagingName) == nil {
		return 0
	}
	return w.repository.pushed.Soak
}

// comeToRest ends the faults and reverts the bad commits. The operators then do what the statuses say.
func (p player) comeToRest() {
	if p.isOver() {
		return
	}
	p.act(func() {
		p.logf("> the faults end, and the operator reverts the bad commits")
		p.service.leader.writesLeft = 0
		for _, c := range p.clusters {
			heal(c, "")
			revertBadCommits(c)
		}
		p.repository.push()
	})

	began := time.Now()
	for isDone := false; !isDone && !p.isOver(); {
		p.playMinute()
		p.act(func() {
			why := p.unrest()
			isDone = why == "" || p.isStuck(began, stallLimit)
			if isDone {
				p.checker.report(restRule, why)
			}

			for _, c := range p.clusters {
				c.operator.followRunbook()
			}
			p.repository.push()
		})
	}
}

// unrest returns why the world is not at rest. It begins with staging, for which the others may only be waiting.
func (w *world) unrest() string {
	for _, c := range slices.Backward(w.clusters) {
		if why := cmp.Or(describeUnrest(c), c.lacksImage()); why != "" {
			return fmt.Sprintf("%s%s [%s]", c.label(), why, c.status.MainCondition().Code)
		}
	}
	return ""
}

// A regionCache has a saved region for each set of clusters and groups, so that a process builds each only once.
type regionCache struct {
	mu      sync.Mutex
	kops    *cachedKops
	regions map[string]*savedRegion
}

// A savedRegion has its own lock, so that a history need not wait while the region of another is built.
type savedRegion struct {
	mu   sync.Mutex
	data []byte
}

var builtRegions = regionCache{regions: map[string]*savedRegion{}}

func (cache *regionCache) get(t *testing.T, h history) (*cachedKops, []byte) {
	t.Helper()

	// The other traits are left out, or a history would depend on which one has built its region.
	plain := newSpec()
	plain.Groups = h.firstSpec().Groups
	plain.Karpenter = h.firstSpec().Karpenter
	release(&plain)
	return cache.getSpec(t, h.clusterNames(), plain)
}

func (cache *regionCache) getSpec(t *testing.T, clusterNames []string, plain spec) (*cachedKops, []byte) {
	t.Helper()
	kops, saved := cache.find(t, fmt.Sprint(clusterNames, plain))

	saved.mu.Lock()
	defer saved.mu.Unlock()
	if saved.data == nil {
		synctest.Test(t, func(t *testing.T) { saved.data = buildRegion(t, kops, clusterNames, plain) })
	}
	return kops, saved.data
}

func (cache *regionCache) find(t *testing.T, key string) (*cachedKops, *savedRegion) {
	t.Helper()
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.kops == nil {
		cache.kops = newCachedKops(t)
	}
	if cache.regions[key] == nil {
		cache.regions[key] = new(savedRegion)
	}
	return cache.kops, cache.regions[key]
}

// buildRegion has the service create the clusters, and returns the saved region.
func buildRegion(t *testing.T, kops *cachedKops, clusterNames []string, s spec) []byte {
	t.Helper()
	time.Sleep(time.Until(buildTime))
	w := newWorld(t, kops, clusterNames)
	w.region.AddBucket(stateBucket)
	w.must(w.region.AddHostedZone("example.com"))
	w.importKey(s.Cluster.KeyName)
	w.pushFirst(s)

	w.service.addReplica()
	why := "it has not begun"
	for why != "" && time.Since(w.began) < stallLimit {
		w.stepFor(time.Minute)
		w.act(func() {
			w.service.readStatus()
			why = w.unrest()
		})
	}
	w.service.stop()
	if why != "" {
		w.must(fmt.Errorf("build the clusters: %s", why))
	}

	// Each history has a repository of its own, and these documents name this one.
	for _, url := range w.region.ListObjects(recordsURL) {
		if strings.Contains(url, "/services/") || strings.HasSuffix(url, "/lease.json") {
			w.must(w.region.RemoveObject(url))
		}
	}

	region, err := w.region.Save()
	w.must(err)
	return region
}
