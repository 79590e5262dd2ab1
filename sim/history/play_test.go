package history

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A history is a line of words. Each is a trait of the cluster (with=NAME), an [event], or a number of minutes.
type history []string

func (h history) String() string { return strings.Join(h, " ") }

func (h history) has(trait string) bool { return slices.Contains(h, "with="+trait) }

// A trait is a way in which a cluster differs from the plain one, which has three control-plane nodes and two workers.
type trait struct {
	name string
	// percent is the share of the generated histories that have it.
	percent int
	// edit is nil for a trait that is not in Git.
	edit func(*spec)
}

var traits = []trait{
	{name: "db", percent: 25, edit: func(s *spec) { s.Groups["db"] = newGroupSpec(1, 2) }},
	{name: "batch", percent: 25, edit: func(s *spec) { s.Groups["batch"] = newGroupSpec(0, 3) }},
	{name: "held-db", percent: 25, edit: addHeldGroup},
	{name: "no-surge", percent: 20, edit: func(s *spec) { s.Surge, s.Unavailable = 0, 1 }},
	{name: "fast-roll", percent: 15, edit: func(s *spec) { s.Surge, s.Unavailable = 2, 1 }},
	{name: "parallel-groups", percent: 15, edit: func(s *spec) { s.Annotations["parallel-groups"] = "2" }},
	{name: "drift-report", percent: 20, edit: func(s *spec) { s.Annotations["drift"] = "report" }},
	{name: "budget", percent: 40},     // see [kubernetes.hasBudget]
	{name: "autoscaler", percent: 50}, // has added two workers; see also [world.removeIfUnregistered]

	// These are drawn by [history.withKarpenter].
	{name: "pool", edit: addPool(0, 6)}, // the application runs only there
	{name: "static-pool", edit: addPool(2, 3)},
}

func addPool(minSize, maxSize int) func(*spec) {
	return func(s *spec) {
		s.Karpenter = true
		s.Groups["spot"] = newGroupSpec(minSize, maxSize)
	}
}

func addHeldGroup(s *spec) {
	g := newGroupSpec(1, 2)
	g.Held = true
	s.Groups["db"] = g
}

// firstSpec returns the spec of the cluster with the history's traits.
func (h history) firstSpec() spec {
	s := newSpec()
	for _, t := range traits {
		if h.has(t.name) && t.edit != nil {
			t.edit(&s)
		}
	}
	return s
}

// validate returns an error for the first word that has no meaning.
func (h history) validate() error {
	for _, word := range h {
		_, isWait := parseMinutes(word)
		_, _, isEvent := parseEvent(word)
		isTrait := slices.ContainsFunc(traits, func(t trait) bool { return word == "with="+t.name })
		if !isWait && !isEvent && !isTrait {
			return fmt.Errorf("%q is not a number, an event or a trait", word)
		}
	}
	return nil
}

func parseMinutes(word string) (minutes int, found bool) {
	minutes, err := strconv.Atoi(word)
	return minutes, err == nil
}

func parseEvent(word string) (e event, value string, found bool) {
	name, value, _ := strings.Cut(word, "=")
	for _, e := range slices.Concat(events, poolEvents) {
		takesValue := slices.Contains(e.values, value) || (value == "" && len(e.values) == 0)
		if e.name == name && takesValue {
			return e, value, true
		}
	}
	return event{}, "", false
}

// An outcome is the result of playing a history.
type outcome struct {
	findings []finding
	trace    string
	reached  map[string]int
}

// play plays a history, and then lets the cluster come to rest. It ends early at a finding for which stopsAt is true.
func play(t *testing.T, h history, stopsAt func(finding) bool) (result outcome) {
	t.Helper()
	if err := h.validate(); err != nil {
		t.Fatal(err)
	}
	kops, region := builtClusters.get(t, h.firstSpec())

	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(playTime))
		p := player{world: newWorld(t, kops), stopsAt: stopsAt}
		p.setUp(h, region)
		defer p.service.stop()

		for _, word := range h {
			p.playWord(word)
		}
		p.comeToRest()

		p.act(func() {
			result = outcome{
				findings: slices.Clone(p.checker.findings),
				trace:    strings.Join(p.trace, "\n"),
				reached:  maps.Clone(p.checker.reached),
			}
		})
	})
	return result
}

// The times at which clusters are built, and at which histories are played, when no instance is new any more.
var (
	buildTime = time.Date(2026, 11, 18, 3, 0, 0, 0, time.UTC)
	playTime  = buildTime.Add(72 * time.Hour)
)

// A player drives a world through a history.
type player struct {
	*world
	stopsAt func(finding) bool
}

func (p player) isOver() bool { return slices.ContainsFunc(p.checker.findings, p.stopsAt) }

// setUp boots a saved region, deploys the application, and starts the service.
func (p player) setUp(h history, region []byte) {
	p.must(p.region.Restore(region))
	p.observe(byWorld)
	p.operator.push(h.firstSpec())

	p.hasAutoscaler = h.has("autoscaler")
	if p.hasAutoscaler {
		p.scaleOut("nodes")
		p.scaleOut("nodes")
	}
	p.stepFor(2 * time.Minute)
	for _, pool := range p.karpenter.pools {
		p.karpenter.launch(pool)
		p.karpenter.launch(pool)
		p.stepFor(time.Minute)
	}
	p.kube.needsPool = h.has("pool")

	p.kube.hasBudget = h.has("budget")
	p.kube.deployApplication()
	p.stepFor(3 * time.Minute) // until the load balancer finds its targets healthy

	for _, i := range p.instances {
		p.region.Backdate(i.ID, time.Hour)
	}
	p.service.start()
	p.stepFor(tick)

	p.act(func() {
		p.service.readStatus()
		if why := unrest(p.world); why != "" {
			p.t.Errorf("the cluster does not begin at rest: %s\n%s", why, strings.Join(p.trace, "\n"))
		}
		p.began = time.Now()
		p.damagedAt = time.Time{}
		p.trace = nil
	})
}

func (p player) playWord(word string) {
	if minutes, isWait := parseMinutes(word); isWait {
		for range minutes {
			p.playMinute()
		}
		return
	}

	e, value, isEvent := parseEvent(word)
	if !isEvent || p.isOver() {
		return
	}
	p.act(func() {
		p.logf("> %s", word)
		p.hasFaults = p.hasFaults || e.isFault
		e.play(p.world, value)
		p.observe(byWorld)
	})
}

func (p player) playMinute() {
	if p.isOver() {
		return
	}

	p.service.restartIfDead()
	p.stepFor(time.Minute)

	p.act(func() {
		p.checker.reached["minute"]++
		p.service.readStatus()
		p.checker.checkStates()
		if p.operator.wantsRestore {
			p.operator.confirm("restore", "overwrite")
		}
	})
}

const (
	// stallLimit is how long a cluster may make no progress once nothing is at fault. It outlasts a repair's timeouts.
	stallLimit = 45 * time.Minute
	// restLimit ends a history that keeps moving, and never arrives.
	restLimit = 4 * time.Hour
)

// comeToRest ends the faults and reverts the bad commits. The operator then does what the status says.
func (p player) comeToRest() {
	if p.isOver() {
		return
	}
	p.act(func() {
		p.logf("> the faults end, and the operator reverts the bad commits")
		p.service.process.writesLeft = 0
		heal(p.world, "")
		revertBadCommits(p.world)
	})

	began := time.Now()
	for isDone := false; !isDone && !p.isOver(); {
		p.playMinute()
		p.act(func() {
			why := unrest(p.world)
			isStuck := time.Since(latest(began, p.changedAt())) > stallLimit || time.Since(began) > restLimit
			isDone = why == "" || isStuck

			if why != "" && isStuck {
				p.checker.report(restRule, fmt.Sprintf("%s [%s]", why, p.service.status.MainCondition().Code))
			}
			p.operator.followRunbook()
		})
	}
}

// A clusterCache has a saved region for each set of groups, so that a process builds each cluster only once.
type clusterCache struct {
	mu      sync.Mutex
	kops    *cachedKops
	regions map[string][]byte
}

var builtClusters = clusterCache{regions: map[string][]byte{}}

func (c *clusterCache) get(t *testing.T, s spec) (*cachedKops, []byte) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kops == nil {
		c.kops = newCachedKops(t)
	}

	// The other traits are left out, or a history would depend on which one has built its cluster.
	plain := newSpec()
	plain.Groups = maps.Clone(s.Groups)
	plain.Karpenter = s.Karpenter
	release(&plain)

	key := plain.manifest()
	if c.regions[key] == nil {
		synctest.Test(t, func(t *testing.T) { c.regions[key] = buildCluster(t, c.kops, plain) })
	}
	return c.kops, c.regions[key]
}

// buildCluster has the service create a cluster, and returns the saved region.
func buildCluster(t *testing.T, kops *cachedKops, s spec) []byte {
	t.Helper()
	time.Sleep(time.Until(buildTime))
	w := newWorld(t, kops)
	w.region.AddBucket(stateBucket)
	w.must(w.region.AddHostedZone("example.com"))
	w.operator.importKey(s.Cluster.KeyName)
	w.operator.push(s)

	w.service.start()
	why := "it has not begun"
	for why != "" && time.Since(w.began) < stallLimit {
		w.stepFor(time.Minute)
		w.act(func() {
			w.service.readStatus()
			why = unrest(w)
		})
	}
	w.service.stop()
	if why != "" {
		w.must(fmt.Errorf("build the cluster: %s", why))
	}

	// Each history has a repository of its own, and these documents name this one.
	for _, url := range w.region.ListObjects("s3://" + stateBucket + "/.quorate/") {
		if strings.Contains(url, "/services/") || strings.HasSuffix(url, "/lease.json") {
			w.must(w.region.RemoveObject(url))
		}
	}

	region, err := w.region.Save()
	w.must(err)
	return region
}
