package chaos

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sim/simnet"
	quoratesync "github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos/observer"
)

// testbed is a cluster with a manual clock. It uses the same simulated region as the randomized runs, but its etcd members are
// only map entries, and nothing changes by itself during a reconcile. A scenario can therefore inject a fault at the exact moment
// when a rule is evaluated, and never waits in real time.
type testbed struct {
	region     *awssim.Region
	clock      *awssim.ManualClock
	network    simnet.Network
	clients    awsapi.Clients
	kops       awsOnlyKops
	kubernetes *kubesim.Cluster
	observer   *observer.Observer
	watch      *observer.Watch
	dir        string
	rng        *rand.Rand
	closers    []func()
	// follower, if set, reconciles commits from Git instead of the manifest field.
	follower *gitFollower
	// session reconciles the manifest field otherwise. planning is true until the current reconcile has made its plan.
	session  *quoratesync.Session
	planning atomic.Bool

	manifest    string
	lastResult  reconcile.Result
	commit      string // the commit of lastResult
	lastMessage string // the last message that was logged
	log         func(string)

	mu                sync.Mutex
	instances         map[string]*instanceModel // running instances, by ID
	leaders           map[string]string         // by etcd cluster
	unreachableZone   string                    // the zone whose members the service cannot reach
	unknownDuringPlan bool                      // member health is unknown while the plan orders the nodes
	// onLeaderTransfer is called once, when etcd leadership is transferred. That is between the first and the last safety check
	// for a termination. intercept, if set, decides the outcome of AWS calls.
	onLeaderTransfer func()
	intercept        func(awssim.Call) awssim.Outcome
}

// instanceModel stands in for the software on one instance.
type instanceModel struct {
	host           awssim.Guest
	isControlPlane bool
	members        map[string]string // by etcd cluster
	listener       net.Listener
	node           *kubesim.Node
	kill           func()
	done           chan struct{}
}

func (m *instanceModel) Kill()                 { m.kill() }
func (m *instanceModel) Done() <-chan struct{} { return m.done }

func newTestbed(ctx context.Context, k Kops) (*testbed, error) {
	dir, err := os.MkdirTemp("", "quorate-table-")
	if err != nil {
		return nil, err
	}
	t := &testbed{dir: dir, clock: awssim.NewManualClock(time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)), instances: map[string]*instanceModel{}, leaders: map[string]string{}}
	t.kubernetes = kubesim.New(kubesim.Config{Now: t.clock.Now, NoCoreDNS: true})
	t.closers = append(t.closers, func() { _ = os.RemoveAll(dir) })
	network, release, err := simnet.Reserve()
	if err != nil {
		t.close()
		return nil, err
	}
	t.network = network
	t.closers = append(t.closers, release)
	t.region = awssim.New(awssim.Config{Clock: t.clock, Dir: filepath.Join(dir, "volumes"), Network: network, Boot: t.boot, Zones: zonesOf(allMembers), Seed: 1})
	t.closers = append(t.closers, t.region.Close)
	t.region.AddBucket(bucket)
	t.kops = awsOnlyKops{k.renderer()}
	t.observer, err = observer.New(observer.World{
		Region: t.region, Network: network, Cluster: clusterName, Zones: zonesOf(allMembers), Bucket: bucket, Members: t.memberStatuses, Nodes: t.nodeStates,
	})
	if err == nil {
		err = t.region.AddHostedZone("example.com")
	}
	if err == nil {
		t.clients, err = awsapi.Load(ctx, awsapi.Options{Region: region, HTTP: &http.Client{Transport: inProcessTransport{t.region}}, MaxBackoff: time.Millisecond, Guard: allowAll, External: true})
	}
	if err != nil {
		t.close()
		return nil, err
	}
	t.watch = t.observer.WatchManually()
	return t, nil
}

func (t *testbed) close() {
	t.watch = t.observer.WatchManually()     // discard findings about instances that stop during teardown
	_ = t.closeSession(context.Background()) // the region is about to be closed
	for _, end := range slices.Backward(t.closers) {
		end()
	}
}

// boot is the awssim.Boot of the region. A control-plane node attaches its volumes later, in settle.
func (t *testbed) boot(_ context.Context, host awssim.Guest) (awssim.Process, error) {
	_, isControlPlane := host.Tags["k8s.io/role/control-plane"]
	m := &instanceModel{host: host, isControlPlane: isControlPlane, members: map[string]string{}, done: make(chan struct{})}
	m.node = t.registerNode(host, isControlPlane)
	m.kill = sync.OnceFunc(func() {
		wasDrained := t.kubernetes.IsDrained(host.InstanceID)
		t.kubernetes.DeleteNode(host.InstanceID)
		m.node.Stop()

		t.mu.Lock()
		defer t.mu.Unlock()
		if m.listener != nil {
			_ = m.listener.Close()
		}
		delete(t.instances, host.InstanceID)
		close(m.done)
		if !m.isControlPlane && !wasDrained {
			t.watch.AddFinding(observer.UnsafeDisruption, "worker %s was ended with all that ran on it", host.InstanceID)
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.instances[host.InstanceID] = m
	return m, nil
}

// registerNode adds an instance to Kubernetes. A worker gets a pod that its drain must evict.
func (t *testbed) registerNode(host awssim.Guest, isControlPlane bool) *kubesim.Node {
	role := kubesim.RoleNode
	if isControlPlane {
		role = kubesim.RoleControlPlane
	}

	host.FindInstance = nil // the model deletes its Node when it is killed
	node := t.kubernetes.AddNode(kubesim.Machine{Host: host, Config: kubesim.NewNodeConfig(role, "1.34.2")})
	node.SetAPIServer(false) // until it has its etcd volumes
	node.Register()

	if !isControlPlane {
		t.kubernetes.CreatePod(kubesim.NewJobPod("batch", "report", host.InstanceID))
	}
	return node
}

// setKubelets starts or stops the kubelets of a zone.
func (t *testbed) setKubelets(zone string, up bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, m := range t.instances {
		if m.host.Zone == zone {
			m.node.SetKubelet(up)
		}
	}
}

// advanceMinute advances the clock by a minute, lets the instances settle, and samples the quorum margin.
func (t *testbed) advanceMinute(ctx context.Context) error {
	t.clock.Advance(time.Minute)
	if err := t.settle(ctx); err != nil {
		return err
	}
	t.watch.Sample(ctx)
	return nil
}

// settle waits until the models match the running instances in AWS. Control-plane nodes then attach their volumes and start to
// serve.
func (t *testbed) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for !t.modelsMatchAWS() {
		if ctx.Err() != nil {
			return fmt.Errorf("the instances never settle: %v", t.region.Instances())
		}
		wait(ctx, time.Millisecond/4)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(t.instances)) {
		m := t.instances[id]
		for i, etcd := range slices.Sorted(maps.Keys(observer.Etcds)) {
			if m.isControlPlane && m.members[etcd] == "" {
				m.members[etcd] = m.attachVolume(etcd, "/dev/xvd"+string(rune('u'+i)))
			}
		}
		if !m.isControlPlane || m.listener != nil || m.members["main"] == "" || m.members["events"] == "" {
			continue
		}
		l, err := t.network.Listen(ctx, netip.AddrPortFrom(m.host.PrivateIP, 443))
		if err != nil {
			return err
		}
		m.listener = l
		m.node.SetAPIServer(true)
		go serveHealthChecks(l)
	}
	return nil
}

// settleTimeout is far longer than a model takes to start or stop.
const settleTimeout = time.Minute

func (t *testbed) modelsMatchAWS() bool {
	instances := t.region.Instances()
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(instances, func(i awssim.Instance) bool {
		return i.Up != (t.instances[i.ID] != nil) || i.Up && i.State != "running"
	})
}

func (m *instanceModel) attachVolume(etcd, device string) (member string) {
	for _, v := range m.host.Volumes(map[string]string{"KubernetesCluster": clusterName, "k8s.io/etcd/" + etcd: ""}) {
		if _, err := m.host.Attach(v.ID, device); err == nil {
			member, _, _ = strings.Cut(v.Tags["k8s.io/etcd/"+etcd], "/")
			return member
		}
	}
	return ""
}

// serveHealthChecks stands in for an API server. It only answers the health checks of load balancers.
func serveHealthChecks(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_, _ = io.WriteString(c, "ok")
		_ = c.Close()
	}
}

// memberStatuses returns the actual state of the etcd members.
func (t *testbed) memberStatuses() observer.ClusterStatuses {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := observer.ClusterStatuses{}
	for etcd := range observer.Etcds {
		up := t.runningMembersLocked(etcd)
		l := observer.ClusterStatus{}
		for _, member := range Roll.After {
			name := string(member)
			l[name] = observer.MemberStatus{State: observer.Down}
			if up[name] != nil {
				l[name] = observer.MemberStatus{State: observer.Up, ID: uint64(member), Leader: uint64(t.leaderLocked(etcd, "")[0])}
			}
		}
		all[etcd] = l
	}
	return all
}

// runningMembersLocked returns the instances of the running members, by member name.
func (t *testbed) runningMembersLocked(etcd string) map[string]*instanceModel {
	up := map[string]*instanceModel{}
	for _, m := range t.instances {
		if m.listener != nil {
			up[m.members[etcd]] = m
		}
	}
	return up
}

// leaderLocked returns the leader of an etcd cluster. It elects another one if the current leader is down or is stepDown.
func (t *testbed) leaderLocked(etcd, stepDown string) string {
	up := t.runningMembersLocked(etcd)
	if current := t.leaders[etcd]; up[current] == nil || current == stepDown {
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(up)), func(name string) bool { return name == stepDown })
		if len(others) > 0 {
			t.leaders[etcd] = others[0]
		}
	}
	return t.leaders[etcd]
}

// nodeStates returns the state of the Kubernetes nodes, for the observer.
func (t *testbed) nodeStates() map[string]observer.Node {
	nodes := map[string]observer.Node{}
	for _, node := range t.kubernetes.Nodes() {
		nodes[node.Name] = observer.Node{Ready: kubesim.IsNodeReady(node), Drained: t.kubernetes.IsDrained(node.Name)}
	}
	return nodes
}
