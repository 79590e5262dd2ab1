package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/quorate/quorate/internal/etcdclient"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/chaos/observer"
)

// layouts are the initial clusters to choose from. Each lists the zones of its members.
var layouts = [][]string{
	{"1", "2", "3"}, {"1", "2", "3"}, {"1", "2", "3"}, {"1", "1", "2"}, {"1", "2", "3", "4", "5"}, {"1", "2", "3", "4", "5"},
	{"1", "1", "2", "2", "3"}, {"1"}, {"1", "2"}, {"1", "1", "2", "3"},
}

// gateTest tests the quorum gate on one etcd cluster. Members fail, recover, join and leave at random. The test removes a
// member from service only if the gate allows it.
type gateTest struct {
	*raftCluster
	rng    *rand.Rand
	events []string
	// stoppedZones are the zones in which the gate allowed members to be stopped, and which have not been restored.
	stoppedZones []string
	failed       *raftMember // the one member that a fault has stopped, if any
	unreachable  *raftMember // the member that the prober cannot reach, if any
	violations   []string
	requests     int
	allowed      int // removals that the gate allowed
	quorumLosses int // quorum losses after such a removal
}

// gateSteps is the number of random steps in one test.
const gateSteps = 14

// RunGateTest runs the gate test for a seed. If it finds violations, it returns them after the event log.
func RunGateTest(ctx context.Context, seed uint64) (Figures, []string, error) {
	rng := rand.New(rand.NewPCG(seed, 3))
	layout := layouts[rng.IntN(len(layouts))]
	r, err := newRaftCluster(layout)
	if err != nil {
		return Figures{}, nil, err
	}
	defer r.close()
	g := &gateTest{raftCluster: r, rng: rng}
	g.logEvent("members in zones %s", strings.Join(layout, " "))
	for range gateSteps {
		if err := g.step(ctx); err != nil {
			return Figures{}, nil, fmt.Errorf("seed %d: %w\n%s", seed, err, strings.Join(g.events, "\n"))
		}
		if len(g.violations) > 0 {
			break
		}
	}
	f := Figures{Questions: g.requests, Proceeded: g.allowed, Figures: observer.Figures{Broken: map[observer.Kind]int{observer.QuorumLost: g.quorumLosses}}}
	if len(g.violations) > 0 {
		return f, slices.Concat(g.events, g.violations), nil
	}
	return f, nil, nil
}

func (g *gateTest) logEvent(format string, args ...any) {
	g.events = append(g.events, "  ring: "+fmt.Sprintf(format, args...))
}

// step performs one random action: a failure, a recovery, a membership change, or a request to the gate.
func (g *gateTest) step(ctx context.Context) error {
	steps := []func(context.Context) error{
		g.injectFailure, g.endFailures, g.addStrayMember, g.removeStrayMember, g.addLearner, g.promote, g.restoreZones, g.restoreZones,
		g.requestMember, g.requestMember, g.requestMember, g.requestOneZone, g.requestOneZone, g.requestOneZone, g.requestTwoZones, g.requestNoRemoval,
	}
	err := steps[g.rng.IntN(len(steps))](ctx)
	g.waitForLeader(ctx)
	return err
}

func (g *gateTest) randomMember(matches func(*raftMember) bool) *raftMember {
	var all []*raftMember
	for _, m := range g.members {
		if matches(m) {
			all = append(all, m)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[g.rng.IntN(len(all))]
}

// injectFailure either makes a member unreachable for the prober, or stops it. It stops a member only if the others are a
// majority, so that a fault alone never breaks quorum.
func (g *gateTest) injectFailure(context.Context) error {
	m := g.randomMember(func(m *raftMember) bool { return m.etcd != nil && m.listed && !m.learner })
	all, running := g.voters()
	switch {
	case m == nil:
	case g.rng.IntN(3) == 0:
		g.unreachable = m
		g.logEvent("%s cannot be reached by who asks", m.name)
	case g.failed == nil && len(running)-1 > len(all)/2:
		g.stop(m)
		g.failed = m
		g.logEvent("%s fails", m.name)
	}
	return nil
}

func (g *gateTest) endFailures(context.Context) error {
	m := g.failed
	g.failed, g.unreachable = nil, nil
	if m == nil || slices.Contains(g.stoppedZones, m.zone) {
		return nil
	}
	g.logEvent("%s has recovered", m.name)
	return g.restart(m)
}

// restoreZones restarts the members that the gate allowed to be stopped.
func (g *gateTest) restoreZones(context.Context) error {
	for _, m := range g.members {
		if slices.Contains(g.stoppedZones, m.zone) && m != g.failed {
			if err := g.restart(m); err != nil {
				return err
			}
		}
	}
	if len(g.stoppedZones) > 0 {
		g.logEvent("zones %s have recovered", strings.Join(g.stoppedZones, " "))
	}
	g.stoppedZones = nil
	return nil
}

// addStrayMember adds an undesired member that never starts, like a forgotten etcdctl member add. The member is a voter only if
// that does not break quorum.
func (g *gateTest) addStrayMember(ctx context.Context) error {
	// etcd rejects a new member while a member is down, and rejects a second learner.
	all, running := g.voters()
	if len(running) < len(all) || g.randomMember(func(m *raftMember) bool { return m.listed && (m.stray || m.learner) }) != nil {
		return nil
	}
	learner := len(all) == 1 || g.rng.IntN(2) == 0
	m := g.newMember(fmt.Sprintf("stray%d", len(g.members)), "9")
	m.stray = true
	return g.add(ctx, m, learner)
}

// removeStrayMember removes the member that addStrayMember added.
func (g *gateTest) removeStrayMember(ctx context.Context) error {
	if m := g.randomMember(func(m *raftMember) bool { return m.listed && m.stray }); m != nil && g.hasQuorum() {
		return g.remove(ctx, m)
	}
	return nil
}

// addLearner adds and starts a desired member. It is a learner until it is promoted.
func (g *gateTest) addLearner(ctx context.Context) error {
	all, running := g.voters()
	if len(g.members) > 7 || len(running) < len(all) || g.randomMember(func(m *raftMember) bool { return m.listed && (m.stray || m.learner) }) != nil {
		return nil
	}
	m := g.newMember(fmt.Sprintf("new%d", len(g.members)), fmt.Sprint(1+g.rng.IntN(5)))
	if err := g.add(ctx, m, true); err != nil || !m.listed {
		return err
	}
	if err := g.start(m, embed.ClusterStateFlagExisting); err != nil {
		return err
	}
	return waitUntilReady(m)
}

func (g *gateTest) promote(ctx context.Context) error {
	m := g.randomMember(func(m *raftMember) bool { return m.listed && m.learner && !m.stray && m.etcd != nil })
	if m == nil || !g.hasQuorum() {
		return nil
	}
	return g.changeMembership(ctx, "promote", m, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberPromote(ctx, m.id)
		return err
	})
}

// add adds a member through etcd's API.
func (g *gateTest) add(ctx context.Context, m *raftMember, learner bool) error {
	return g.changeMembership(ctx, "add", m, func(ctx context.Context, c *clientv3.Client) error {
		add := c.MemberAdd
		if learner {
			add = c.MemberAddAsLearner
		}
		_, err := add(ctx, []string{g.url(m, peerPort)})
		return err
	})
}

func (g *gateTest) remove(ctx context.Context, m *raftMember) error {
	return g.changeMembership(ctx, "remove", m, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberRemove(ctx, m.id)
		return err
	})
}

// changeMembership retries a request until etcd accepts it. etcd has checks of its own; for example, only a healthy cluster may
// gain members. If etcd still refuses after changeTimeout, the change is skipped.
func (g *gateTest) changeMembership(ctx context.Context, verb string, m *raftMember, do func(context.Context, *clientv3.Client) error) error {
	c, err := g.client()
	if err != nil {
		return err
	}
	defer c.Close()
	retryCtx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = do(retryCtx, c)
	for err != nil && retryCtx.Err() == nil {
		wait(retryCtx, 4*raftHeartbeat)
		err = do(retryCtx, c)
	}
	g.logEvent("%s %s: %v", verb, m.name, err)
	return g.refreshMembers(ctx, c)
}

// refreshMembers reads the member list from etcd, because a request that returned an error may still have taken effect.
func (g *gateTest) refreshMembers(ctx context.Context, c *clientv3.Client) error {
	ctx, cancel := context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	list, err := c.MemberList(ctx)
	if err != nil {
		return fmt.Errorf("list the members: %w", err)
	}
	for _, m := range g.members {
		i := slices.IndexFunc(list.Members, func(listed *etcdserverpb.Member) bool { return listed.GetPeerURLs()[0] == g.url(m, peerPort) })
		if m.listed = i >= 0; m.listed {
			m.id, m.learner = list.Members[i].GetID(), list.Members[i].GetIsLearner()
		} else {
			g.stop(m) // a removed member stops its server, but still accepts connections
		}
	}
	return nil
}

// changeTimeout exceeds the five seconds for which etcd requires members to have been connected.
const changeTimeout = 7 * time.Second

// observe probes the cluster with the product's own prober.
func (g *gateTest) observe(ctx context.Context) topology.EtcdCluster {
	p := etcdclient.Prober{ProbeInterval: raftElection / 2, Timeout: time.Second, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if g.unreachable != nil && strings.HasPrefix(address, g.unreachable.addr.String()+":") {
			return nil, errCutOff
		}
		return g.network.DialContext(ctx, network, address)
	}}
	seen := p.Observe(ctx, []etcdstatus.Cluster{g.desiredCluster()})[0].EtcdCluster
	seen.InProgress = g.stoppedZones
	return seen
}
