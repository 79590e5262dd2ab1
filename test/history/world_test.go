package history

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/test/framework/rig"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// tick is the step of the world. The service has timers of its own, and runs between the ticks.
const tick = 10 * time.Second

// A world is everything outside Quorate: one AWS account, one repository and up to three clusters. It changes only in a tick, while
// the service is idle, or in a request of the service. Both hold mu.
type world struct {
	t  *testing.T
	mu sync.Mutex

	// createdAt and seedCounts determine the IDs of new resources; see [world.reseed].
	createdAt  time.Time
	seedCounts map[string]int

	region *awssim.Region
	clock  regionClock
	// aws has the clients of everyone but Quorate.
	aws        awsapi.Clients
	repository *repository
	service    *service
	checker    *checker

	// clusters begins with [prodName].
	clusters []*cluster
	guests   sync.Map // the awssim.Guest of each instance that has booted, by its ID

	images        map[int]string // the ID of each image, by the date in its name
	published     int            // counts the releases of the wildcard
	deletedImages []string
	deletedKeys   []string

	outages outages
	// lostRecords has the time at which each of the [records] was last deleted.
	lostRecords map[string]time.Time
	// listedKinds is what [listKinds] returns, once it is needed.
	listedKinds map[storedKind]bool
	// readNotes names the commits of the notes that [world.readNewTrail] has last read.
	readNotes string
	// objectRequests is set from the moment of a loss on.
	objectRequests *objectRequests
	// trigger is set while an event waits for its moment.
	trigger *trigger

	began time.Time
	trace []string
}

// outages are the lasting faults that all clusters share. The zero value has none.
type outages struct {
	aws string // "slow", "stale" or "down"
	s3  string // "read-only" or "down", for Quorate only
	// gitDownAt is when Git became unreachable.
	gitDownAt time.Time
}

// regionClock is the simulated time. AWS's transitions wait for the next tick, and then run in a fixed order.
type regionClock struct{ queue *awssim.ManualClock }

func (regionClock) Now() time.Time { return time.Now().UTC() }

func (c regionClock) AfterFunc(d time.Duration, transition func()) {
	c.queue.At(time.Now().Add(d), transition)
}

// newWorld returns an empty region, and a repository without commits. Call it in a synctest bubble.
func newWorld(t *testing.T, kops *cachedKops, clusterNames []string) *world {
	t.Helper()
	w := &world{
		t:           t,
		createdAt:   time.Now(),
		seedCounts:  map[string]int{},
		clock:       regionClock{awssim.NewManualClock(time.Now())},
		images:      map[int]string{},
		lostRecords: map[string]time.Time{},
		began:       time.Now(),
	}
	w.region = awssim.New(awssim.Config{
		Clock:        w.clock,
		Dir:          testprocess.MemoryDir(t),
		Boot:         w.boot,
		Listens:      w.isServing,
		NoForwarding: true,
		Seed:         1,
	})
	t.Cleanup(w.region.Close)
	w.region.SetLaunchHook(w.decideLaunch)
	w.refuseType()

	w.aws = rig.NewOperator(t, regionName, rig.Direct(w.region))
	w.repository = newRepository(w)
	w.service = &service{world: w, kops: kops}
	w.checker = newChecker(w)
	for _, name := range clusterNames {
		w.clusters = append(w.clusters, newCluster(w, name))
	}
	return w
}

// clusterOf returns the cluster whose name ends that of a resource, or nil.
func (w *world) clusterOf(resource string) *cluster {
	return find(w.clusters, func(c *cluster) bool { return strings.HasSuffix(resource, c.name) })
}

// boot only hands the guest to the world, whose ticks run the software of all instances in a fixed order.
func (w *world) boot(ctx context.Context, guest awssim.Guest) (awssim.Process, error) {
	w.guests.Store(guest.InstanceID, guest)
	<-ctx.Done()
	return nil, ctx.Err()
}

// refuseType withdraws [typeRefused] from all zones. The preflight does not learn of it; see [process.read].
func (w *world) refuseType() {
	var offers []awssim.Offer
	for _, zone := range zones {
		offers = append(offers, awssim.Offer{Type: typeRefused, Zone: regionName + zone})
	}
	w.region.SetUnoffered(offers...)
}

func (w *world) decideLaunch(launch awssim.Launch) awssim.LaunchOutcome {
	c := w.clusterOf(launch.Template)
	if launch.Type == typeNoCapacity || (c != nil && c.faults.lacksCapacity(groupName(launch.Template), launch.Zone)) {
		if c != nil {
			c.recordFailedLaunch(groupName(launch.Template))
		}
		return awssim.NoCapacity
	}
	return awssim.LaunchSucceeds
}

// isServing answers the health checks of all load balancers.
func (w *world) isServing(address netip.AddrPort) bool {
	return slices.ContainsFunc(w.clusters, func(c *cluster) bool { return c.passesHealthCheck(address) })
}

func (w *world) imageID(date int) string {
	if w.images[date] == "" {
		found, err := w.aws.EC2.DescribeImages(w.t.Context(), &ec2.DescribeImagesInput{
			Owners:  []string{imageOwner},
			Filters: []ec2types.Filter{{Name: new("name"), Values: []string{fmt.Sprint(imagePrefix, date)}}},
		})
		w.must(err)
		w.images[date] = *found.Images[0].ImageId
	}
	return w.images[date]
}

func (w *world) importKey(name string) {
	const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
	w.mustCall(w.aws.EC2.ImportKeyPair(w.t.Context(), &ec2.ImportKeyPairInput{KeyName: &name, PublicKeyMaterial: []byte(publicKey)}))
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

		w.checker.recordBlindness()
		for _, c := range w.clusters {
			c.run()
		}
		w.fireTrigger()
	})
}

// act runs f with the lock.
func (w *world) act(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// reseed makes new IDs depend on their cause, such as a request, and on how often that has occurred. They must not depend on the
// order or the exact time of requests, because a plan with many steps lets them race for their turn.
func (w *world) reseed(cause string) {
	w.seedCounts[cause]++

	seed := fnv.New64a()
	fmt.Fprintln(seed, w.createdAt.Unix(), cause, w.seedCounts[cause])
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
	groups := w.region.Groups()
	for _, seen := range groups {
		w.clusterOf(seen.Name).observeGroup(seen, by)
	}
	for _, seen := range w.region.Instances() {
		if c := w.clusterOf(seen.Tags[topology.TagCluster]); c != nil {
			c.observeInstance(seen, by)
		}
	}

	isDeleted := func(g *group) bool {
		return !slices.ContainsFunc(groups, func(seen awssim.Group) bool { return seen.Name == g.Name })
	}
	for _, c := range w.clusters {
		c.groups = slices.DeleteFunc(c.groups, isDeleted)
		c.instances = slices.DeleteFunc(c.instances, func(i *instance) bool { return i.State == "terminated" })
		c.observeKeys()
		c.observeTakeOuts(by)

		for _, g := range c.allGroups() {
			g.change.peak = max(g.change.peak, c.count(g, (*instance).stays))
			hasSurplus := c.count(g, (*instance).countsAsCapacity) > g.Desired
			g.isShrinking = g.isShrinking && hasSurplus
		}
	}
}

// find returns the first item that matches, or nil.
func find[T any](items []*T, matches func(*T) bool) *T {
	if at := slices.IndexFunc(items, matches); at >= 0 {
		return items[at]
	}
	return nil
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
