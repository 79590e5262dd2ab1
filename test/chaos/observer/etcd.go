package observer

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/quorate/quorate/sim/kopsnode"
)

const (
	// queryTimeout is how long a member has to respond before it counts as Silent.
	queryTimeout = 2 * time.Second
	// maxLag is how many log entries a member may be behind and still count as caught up.
	maxLag = 100
)

// State is what is known of a member.
type State int

// The states of a member. Silent is never evidence, neither of a violation nor of health.
const (
	Silent State = iota // it did not respond in time
	Down                // it has no instance, or refuses connections
	Up                  // it responded
)

// MemberStatus is the status that one member reported.
type MemberStatus struct {
	State
	ID, Leader uint64
	applied    uint64
	listed     []string // the names in its member list
	names      map[uint64]string
}

// A ClusterStatus is the status of all listed members of one etcd cluster, by member name. All are voters, because etcd-manager does not
// use learners.
type ClusterStatus map[string]MemberStatus

// ClusterStatuses is the status of all etcd clusters, by name.
type ClusterStatuses map[string]ClusterStatus

func (l ClusterStatus) count(s State) int {
	n := 0
	for _, m := range l {
		if m.State == s {
			n++
		}
	}
	return n
}

// Quorate reports whether the members that are not known to be down are a majority.
func (l ClusterStatus) Quorate() bool { return len(l)-l.count(Down) > len(l)/2 }

// Serving returns the sorted names of the members that follow the majority's leader and have caught up.
func (l ClusterStatus) Serving() []string {
	var furthest uint64
	followers := map[uint64]int{}
	for _, m := range l {
		if m.State == Up && m.Leader != 0 {
			followers[m.Leader]++
			furthest = max(furthest, m.applied)
		}
	}
	var names []string
	for name, m := range l {
		if m.State == Up && followers[m.Leader] > len(l)/2 && m.applied+maxLag >= furthest {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// inStateExcept returns the members that are in the given state, except for the given member.
func (l ClusterStatus) inStateExcept(member string, state State) []string {
	var names []string
	for name, m := range l {
		if name != member && m.State == state {
			names = append(names, name)
		}
	}
	return names
}

func (l ClusterStatus) others(member string) []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(l)), func(name string) bool { return name == member })
}

// Serves reports whether the named member serves in every etcd cluster.
func (all ClusterStatuses) Serves(member string) bool {
	for _, l := range all {
		if !slices.Contains(l.Serving(), member) {
			return false
		}
	}
	return len(all) > 0
}

// AllServeExcept reports whether all members other than except serve, and are a majority in each etcd cluster. except may be empty.
func (all ClusterStatuses) AllServeExcept(except string) bool {
	for _, l := range all {
		serving := slices.DeleteFunc(l.Serving(), func(name string) bool { return name == except })
		if len(serving) <= len(l)/2 {
			return false
		}
		for name := range l {
			if name != except && !slices.Contains(serving, name) {
				return false
			}
		}
	}
	return len(all) > 0
}

// String lists the serving, down and silent members.
func (all ClusterStatuses) String() string {
	var text []string
	for etcd, l := range all {
		text = append(text, fmt.Sprintf("etcd %s: %d listed, %v serve, %v down, %v silent", etcd, len(l), l.Serving(), l.inStateExcept("", Down), l.inStateExcept("", Silent)))
	}
	slices.Sort(text)
	return strings.Join(text, "; ")
}

// clients holds the observer's etcd clients.
type clients struct {
	World
	members  map[string]map[string]*clientv3.Client // by etcd cluster, by member
	clusters map[string]*clientv3.Client            // by etcd cluster, with all members as endpoints

	mu          sync.Mutex
	memberLists map[string][]string // the last known member list, by etcd cluster
}

func newClients(w World) (*clients, error) {
	c := &clients{World: w, members: map[string]map[string]*clientv3.Client{}, clusters: map[string]*clientv3.Client{}, memberLists: map[string][]string{}}
	if w.Members != nil {
		return c, nil
	}
	if _, err := listeningSockets(); err != nil {
		return nil, fmt.Errorf("see who listens: %w", err)
	}
	for etcd := range Etcds {
		c.members[etcd] = map[string]*clientv3.Client{}
		var all []string
		for _, zone := range w.Zones {
			name := MemberIn(zone)
			all = append(all, w.endpoint(etcd, name))
			one, err := NewClient(w.Dial, w.endpoint(etcd, name))
			if err != nil {
				return nil, err
			}
			c.members[etcd][name] = one
		}
		var err error
		if c.clusters[etcd], err = NewClient(w.Dial, all...); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// NewClient returns an etcd client with a short reconnect backoff, because simulated time runs fast.
func NewClient(dial Dial, endpoints ...string) (*clientv3.Client, error) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return dial(ctx, "tcp", address) }),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.5, MaxDelay: 300 * time.Millisecond},
				MinConnectTimeout: time.Second,
			}),
		},
	})
	if err != nil {
		return nil, fmt.Errorf("client of etcd: %w", err)
	}
	return c, nil
}

func (c *clients) close() {
	for _, client := range c.clusters {
		_ = client.Close()
	}
	for _, members := range c.members {
		for _, client := range members {
			_ = client.Close()
		}
	}
}

// QueryMembers queries every possible member once, and returns the status of those that are in the member list.
func (c *clients) QueryMembers(ctx context.Context) ClusterStatuses {
	if c.Members != nil {
		return c.Members()
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	statuses, sockets := ClusterStatuses{}, c.snapshotSockets()
	for etcd, members := range c.members {
		answers := ClusterStatus{}
		statuses[etcd] = answers
		for name, client := range members {
			wg.Go(func() {
				s := MemberStatus{State: Down}
				if !c.isDown(sockets, etcd, name) {
					s = c.queryMember(ctx, client, etcd)
				}
				mu.Lock()
				defer mu.Unlock()
				answers[name] = s
			})
		}
	}
	wg.Wait()
	for etcd, answers := range statuses {
		statuses[etcd] = c.filterListed(etcd, answers)
	}
	return statuses
}

// filterListed returns the answers of the members in the most up-to-date member list. If no member reported a list, it uses the
// last known one.
func (c *clients) filterListed(etcd string, answers ClusterStatus) ClusterStatus {
	var best MemberStatus
	for _, m := range answers {
		if len(m.listed) > 0 && m.Leader != 0 && m.applied >= best.applied {
			best = m
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if best.listed != nil {
		c.memberLists[etcd] = best.listed
	}
	members := ClusterStatus{}
	for _, name := range c.memberLists[etcd] {
		members[name] = answers[name]
	}
	return members
}

// queryMember queries a member directly over the client's connection, which bypasses the client's retries.
func (c *clients) queryMember(ctx context.Context, client *clientv3.Client, etcd string) MemberStatus {
	conn := client.ActiveConnection()
	status, err := etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{}, grpc.WaitForReady(false))
	if err != nil {
		return MemberStatus{}
	}
	s := MemberStatus{State: Up, Leader: status.Leader, applied: status.RaftAppliedIndex, ID: status.Header.MemberId}
	list, err := etcdserverpb.NewClusterClient(conn).MemberList(ctx, &etcdserverpb.MemberListRequest{}, grpc.WaitForReady(false))
	if err != nil {
		return s
	}
	s.names = map[uint64]string{}
	for _, m := range list.Members {
		s.names[m.ID] = c.memberByPeerURL(etcd, m.PeerURLs)
		s.listed = append(s.listed, s.names[m.ID])
	}
	return s
}

// memberByPeerURL returns the name of the member with the given peer URLs. etcd lists no name for a member that has not started
// yet.
func (c *clients) memberByPeerURL(etcd string, urls []string) string {
	for _, zone := range c.Zones {
		host, _, _ := strings.Cut(kopsnode.MemberAddress(c.Cluster, etcd, MemberIn(zone)), ":")
		if len(urls) > 0 && strings.Contains(urls[0], "/"+host+":") {
			return MemberIn(zone)
		}
	}
	return strings.Join(urls, " ")
}
