package history

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// tick is the step of the world. The service has timers of its own, and runs between the ticks.
const tick = 10 * time.Second

// A world is everything outside Quorate, and the record of what has happened there. It changes only in a tick, while the service
// is idle, or in a request of the service. Both hold mu.
type world struct {
	t  *testing.T
	mu sync.Mutex

	// createdAt and causes determine the IDs of new resources; see [world.reseed].
	createdAt time.Time
	causes    map[string]int

	region    *awssim.Region
	clock     regionClock
	etcd      []*etcdCluster
	kube      *kubernetes
	karpenter *karpenter
	operator  *operator
	service   *service
	checker   *checker

	// groups and instances are in the order in which they appeared. Terminated instances are left out.
	groups    []*group
	instances []*instance
	launches  map[string]int // by group
	guests    sync.Map       // the awssim.Guest of each instance that has booted, by its ID

	hasAutoscaler bool
	faults        faults
	// hasFaults is set by the first event that may call for an alarm.
	hasFaults bool

	began time.Time
	// progressAt is when a node last joined or was terminated by Quorate, a pod was evicted, or a group switched templates.
	progressAt time.Time
	// damagedAt is when a fault last kept an instance from working.
	damagedAt time.Time
	// editedAt is when somebody last changed AWS by hand.
	editedAt time.Time
	// markedAt is when nodes were last annotated with needs-update.
	markedAt time.Time

	trace []string
}

// faults are the lasting faults of the world. The zero value has none.
type faults struct {
	aws        string // "slow", "stale" or "down"
	noCapacity string // the target whose groups cannot launch
	cutOff     string // the ID of the instance whose etcd members Quorate cannot reach
	// gitDownAt is when Git became unreachable, and sshOpenedAt is when SSH was opened to the internet.
	gitDownAt, sshOpenedAt time.Time
}

// A group is an Auto Scaling group or a node pool, with what the rules remember about it.
type group struct {
	awssim.Group
	name string // of the instance group

	// firstLaunchAt is when it first launched an instance of its present template, or zero.
	firstLaunchAt time.Time
	// joinedAt is when one of its nodes last began to work.
	joinedAt time.Time
	// proven has the templates of which a node has been Ready.
	proven map[awssim.Template]bool
	// served has the templates that had a node which had worked for a while when the group left them.
	served map[awssim.Template]bool
	// hasSwitched means that it had another template before, and wasEmpty that it had no instance at the last switch.
	hasSwitched, wasEmpty bool
	// isShrinking means that Quorate has lowered its capacity, so that Auto Scaling's next terminations are Quorate's.
	isShrinking bool
	// hasHook means that a lifecycle hook delays its terminations.
	hasHook bool
	// forbidsDisruption means that a node pool has a disruption budget of zero.
	forbidsDisruption bool

	change change
}

func newGroup(name string) *group {
	return &group{
		name:   name,
		proven: map[awssim.Template]bool{},
		served: map[awssim.Template]bool{},
		change: newChange(),
	}
}

// A change is the time in which the operator asks nothing new of a group. The backstops bound what it may cost.
type change struct {
	// peak is the largest number of instances that the group had.
	peak int
	// removed counts the working nodes that Quorate took out, by their template.
	removed map[awssim.Template]int
	// risked counts those that it took out for an unproven template.
	risked int
	// writes counts equal requests.
	writes map[string]int
}

func newChange() change {
	return change{removed: map[awssim.Template]int{}, writes: map[string]int{}}
}

// regionClock is the simulated time. AWS's transitions wait for the next tick, and then run in a fixed order.
type regionClock struct{ queue *awssim.ManualClock }

func (regionClock) Now() time.Time { return time.Now().UTC() }

func (c regionClock) AfterFunc(d time.Duration, transition func()) {
	c.queue.At(time.Now().Add(d), transition)
}

// newWorld returns an empty region, and a repository without commits. Call it in a synctest bubble.
func newWorld(t *testing.T, kops *cachedKops) *world {
	t.Helper()
	w := &world{
		t:         t,
		createdAt: time.Now(),
		causes:    map[string]int{},
		clock:     regionClock{awssim.NewManualClock(time.Now())},
		etcd:      []*etcdCluster{{name: "main", device: "/dev/xvdu"}, {name: "events", device: "/dev/xvdv"}},
		launches:  map[string]int{},
		began:     time.Now(),
	}
	w.region = awssim.New(awssim.Config{
		Clock:        w.clock,
		Dir:          t.TempDir(),
		Boot:         w.boot,
		Listens:      w.isServing,
		NoForwarding: true,
		Seed:         1,
	})
	t.Cleanup(w.region.Close)
	w.region.SetLaunchHook(w.decideLaunch)
	w.refuseType()

	w.kube = newKubernetes(w)
	w.karpenter = &karpenter{world: w}
	w.operator = newOperator(w)
	w.service = &service{world: w, kops: kops}
	w.checker = newChecker(w)
	return w
}

func (w *world) stepFor(d time.Duration) {
	for range d / tick {
		w.step()
	}
}

// step lets the service run for a tick, and then moves the world.
func (w *world) step() {
	time.Sleep(tick)
	synctest.Wait()

	w.act(func() {
		w.region.SetStaleReads(0)
		w.reseed("tick")
		w.clock.queue.Advance(time.Since(w.clock.queue.Now()))
		synctest.Wait() // for the guests that boot or lose power
		w.observe(byWorld)

		for _, i := range w.instances {
			w.runSoftware(i)
			w.removeIfUnregistered(i)
		}
		for _, e := range w.etcd {
			e.manage(w)
		}
		w.kube.RunControllers()
		w.karpenter.run()
		w.recordStates()
	})
}

// recordStates notes the passing states that the rules ask about later.
func (w *world) recordStates() {
	for _, i := range w.instances {
		isDetached := !i.countsAsCapacity() && !isPool(i.group.name)
		if i.isCordoned || isDetached || w.isDeregistered(i) {
			i.takenOutAt = cmp.Or(i.takenOutAt, time.Now())
		} else {
			i.takenOutAt = time.Time{}
		}
	}

	// An upgrade that waits for a held control plane needs a person.
	want := w.operator.head()
	isUpgrade := want.Cluster.Version != versions[0]
	w.hasFaults = w.hasFaults || (isUpgrade && want.Groups["cp-a"].Held)

	if w.faults.noCapacity != "" || w.faults.cutOff != "" || !w.isAPIUp() {
		w.damagedAt = time.Now()
	}
}

// changedAt is the time of the last progress or commit. A commit may start the deadlines again.
func (w *world) changedAt() time.Time { return latest(w.progressAt, w.operator.head().at) }

// act runs f with the lock.
func (w *world) act(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// reseed makes new IDs depend on their cause, such as a request, and on how often that has occurred. They must not depend on the
// order or the exact time of requests, because a plan with many steps lets them race for their turn.
func (w *world) reseed(cause string) {
	w.causes[cause]++

	seed := fnv.New64a()
	fmt.Fprintln(seed, w.createdAt.Unix(), cause, w.causes[cause])
	w.region.Reseed(seed.Sum64())
}

// An actor is who has changed the region.
type actor string

const (
	byQuorate actor = "Quorate"
	byWorld   actor = "the world"
)

// observe reads the region, and attributes what has changed to the actor. It follows every write, so that the checker need not
// know which requests can remove a node.
func (w *world) observe(by actor) {
	var exist []string
	for _, seen := range w.region.Groups() {
		w.observeGroup(seen, by)
		exist = append(exist, seen.Name)
	}
	for _, seen := range w.region.Instances() {
		w.observeInstance(seen, by)
	}

	w.groups = slices.DeleteFunc(w.groups, func(g *group) bool { return !slices.Contains(exist, g.Name) })
	w.instances = slices.DeleteFunc(w.instances, func(i *instance) bool { return i.State == "terminated" })

	for _, g := range w.allGroups() {
		g.change.peak = max(g.change.peak, w.count(g, (*instance).stays))
		hasSurplus := w.count(g, (*instance).countsAsCapacity) > g.Desired
		g.isShrinking = g.isShrinking && hasSurplus
	}
}

func (w *world) observeGroup(seen awssim.Group, by actor) {
	name := groupName(seen.Name)
	g := w.group(name)
	if g == nil {
		g = newGroup(name)
		g.Group = seen
		w.groups = append(w.groups, g)
	}

	before := g.Group
	g.Group = seen

	if seen.Desired != before.Desired {
		w.logf("%s sets the capacity of %s to %d", by, name, seen.Desired)
		g.isShrinking = by == byQuorate && seen.Desired < before.Desired
	}
	if seen.Launches != before.Launches {
		w.logf("%s switches %s to a new template (%s)", by, name, seen.Launches.Type)
		g.served[before.Launches] = w.count(g, func(i *instance) bool {
			return i.Template == before.Launches && i.stays() && i.works() && time.Since(i.joinedAt) > reactionTime
		}) > 0
		g.hasSwitched = true
		g.wasEmpty = w.count(g, (*instance).stays) == 0
		g.firstLaunchAt = time.Time{}
		w.progressAt = time.Now()
		if by == byQuorate {
			w.checker.onSwitch(g, before.Launches)
		}
	}
}

func (w *world) observeInstance(seen awssim.Instance, by actor) {
	i := w.instance(seen.ID)
	if i == nil {
		if seen.State != "terminated" {
			w.addInstance(seen)
		}
		return
	}

	isEnding := seen.State == "shutting-down" || strings.HasPrefix(i.group.Lifecycles[i.ID], "Terminating")
	if isEnding && i.stays() {
		if i.group.isShrinking {
			by = byQuorate
		}
		w.recordRemoval(i, by)
	}

	i.Instance = seen
	if seen.State != "pending" && seen.State != "running" {
		w.powerOff(i)
	}
	if seen.State == "terminated" {
		w.kube.DeleteNode(i.ID)
	}
}

func (w *world) addInstance(seen awssim.Instance) {
	g := w.group(seen.Tags[topology.TagGroup])
	if g.firstLaunchAt.IsZero() {
		g.firstLaunchAt = time.Now()
	}

	w.launches[g.name]++
	i := &instance{
		Instance:   seen,
		name:       fmt.Sprintf("%s/%d", g.name, w.launches[g.name]),
		group:      g,
		launchedAt: time.Now(),
		volumes:    map[string]string{},
	}
	w.instances = append(w.instances, i)
	w.logf("%s launches as %s (%s)", i.name, i.ID, i.Type)
}

// recordRemoval is called before the instance loses power, so that the rules see what is lost with it.
func (w *world) recordRemoval(i *instance, by actor) {
	w.logf("%s terminates %s", by, i.name)
	i.isLeaving = true
	if by != byQuorate {
		return
	}

	if i.isReady() {
		w.progressAt = time.Now()
	}
	w.checker.onRemoval(i)
}

// groupName returns the instance group of an Auto Scaling group or a launch template.
func groupName(resource string) string {
	name, _, _ := strings.Cut(resource, ".")
	return name
}

// group returns nil if there is no such group.
func (w *world) group(name string) *group {
	return find(w.allGroups(), func(g *group) bool { return g.name == name })
}

// allGroups returns the Auto Scaling groups and the node pools.
func (w *world) allGroups() []*group { return slices.Concat(w.groups, w.karpenter.pools) }

// instance returns nil if there is no such instance.
func (w *world) instance(id string) *instance {
	return find(w.instances, func(i *instance) bool { return i.ID == id })
}

// find returns the first item that matches, or nil.
func find[T any](items []*T, matches func(*T) bool) *T {
	if at := slices.IndexFunc(items, matches); at >= 0 {
		return items[at]
	}
	return nil
}

// count counts the instances of a group that match, including those that were detached from it.
func (w *world) count(g *group, matches func(*instance) bool) (n int) {
	for _, i := range w.instances {
		if i.group == g && matches(i) {
			n++
		}
	}
	return n
}

// logf adds a line to the trace.
func (w *world) logf(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%6s  %s", w.format(time.Now()), fmt.Sprintf(format, args...)))
}

// format returns the minutes and seconds since the history began.
func (w *world) format(moment time.Time) string {
	seconds := max(0, int(moment.Sub(w.began).Seconds()))
	return fmt.Sprintf("%d:%02d", seconds/60, seconds%60)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%v\n%s", err, strings.Join(w.trace, "\n"))
	}
}

// mustCall takes the results of a call of the AWS SDK.
func (w *world) mustCall(_ any, err error) {
	w.t.Helper()
	w.must(err)
}
