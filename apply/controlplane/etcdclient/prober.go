// Package etcdclient answers one question: how is each member of these etcd clusters, seen from outside?
//
// Start with [Prober.Observe]. It asks every member twice, a moment apart. judge, a pure function, turns the answers
// into what apply/controlplane/quorum decides about. [Prober.TransferLeadership] moves leadership away from a member whose
// instance is about to go. Who is a member is etcd-manager's to decide, and is never changed here.
//
// A member is healthy only if all of this holds in both rounds: it answers; it is a voter of the cluster that a
// majority of the voters agrees on; the leader is the same; the member has no alarm but NOSPACE, which is about the whole cluster; it
// keeps up with the log. A member without an instance is unhealthy. Any other member is unhealthy if a majority stands without it, and can be repaired.
// Without such a majority it is unknown: the service itself may be cut off.
//
// A member is known by its cluster id and member id, not by its address. reach.go has the ways to a member, and
// place.go the names and ports of kops. maintenance.go compacts, defragments and disarms.
package etcdclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/quorate/quorate/apply/controlplane/quorum"
	"github.com/quorate/quorate/condition"
)

// Prober asks etcd members how they are. The zero value asks over the ordinary network, without TLS, and
// changes nothing.
type Prober struct {
	// Forward connects to a port of an instance as its own programs do, through the API of its cluster. It is
	// tried first; nil without access to Kubernetes.
	Forward func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error)
	// Dial connects to a member's address; nil means net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// TLS has the client's certificate, and whom it believes; nil means that members want none.
	TLS *tls.Config
	// Guard is asked before every call that changes something, and an error stops the call. Nil refuses all of them, so
	// that a prober that should only observe changes nothing by mistake.
	Guard Guard
	// Pause lies between the two rounds of questions; 0 means a second, etcd's default election
	// timeout: a leader that is lost in the first round is missed by the second.
	Pause time.Duration
	// Timeout bounds each question; 0 means two seconds. Nothing is asked again.
	Timeout time.Duration

	// protocol is negotiated in TLS; empty means gRPC's.
	protocol string
}

// Cluster is an etcd cluster, and where its wanted members are now.
type Cluster struct {
	Name    string // "main", "events"
	Members []Member
}

// Member is one wanted member, by the manifest's name. Instance is the one that carries it, and the address
// its client port; that is zero if no live instance does. Peer is the host and port of its peer URL, by which a
// member is known that was added and has not started.
type Member struct {
	Name, Zone string
	Instance   string
	Address    netip.AddrPort
	Peer       string
}

// Report is what was seen of one cluster. Members that etcd lists and that are not wanted come last, as unknown.
type Report struct {
	quorum.Cluster
	// ClusterID is etcd's; 0 unless a majority agreed on a leader in one of the two rounds.
	ClusterID uint64
	// Leaderless is set if a member has answered in both rounds, and had no leader in either.
	Leaderless bool
	Leader     string            // name, if a majority agrees on one
	Reasons    map[string]string // by member: what keeps it from being healthy
	// Silent are the members that nothing was heard of, by name. If one is unhealthy, a majority stands without
	// it, or our own way to it is cut: who acts on it needs another witness.
	Silent map[string]bool
	// Listed are the names on the member list that a majority agrees on, sorted by id; nil if there is none. One
	// without a name is there by its id in hexadecimal. A wanted member that is not on it counts above as a voter
	// that is down, because it is to be one.
	Listed []string
	// Corrupt names the members that have raised etcd's alarm CORRUPT: their data differs from the others'.
	Corrupt []string
	// OrphanedAlarm reports that a member which has been removed left the alarm CORRUPT behind.
	OrphanedAlarm bool
	// NoSpace are the ids of the members that have raised the alarm NOSPACE, which may have left since. While there is one, all
	// members reject writes.
	NoSpace []uint64
	// Revision is the newest that a member has applied.
	Revision int64
	Sizes    map[string]Size // by member, of those that answered
	// Behind is how many entries of the log a member has not applied yet, of those that answered.
	Behind map[string]uint64
	// Versions are those of etcd that the members run, sorted, each once.
	Versions []string
}

// Size is how large the database of a member is, in bytes.
type Size struct {
	File int64
	// InUse is what a defragmentation would leave of the file.
	InUse int64
	// Quota is where etcd raises the alarm NOSPACE and takes no more writes; 0 if it is unknown, and
	// [math.MaxInt64] if there is none.
	Quota int64
}

// Observe asks all members of all clusters side by side, and returns reports in the order of the clusters.
// Whatever fails is in the reports; when ctx ends, every member that has not answered is unknown.
func (p Prober) Observe(ctx context.Context, clusters []Cluster) []Report {
	reports := make([]Report, len(clusters))
	var wg sync.WaitGroup
	for i, c := range clusters {
		wg.Go(func() {
			var bug error
			if reports[i], bug = p.observe(ctx, c); bug != nil {
				reports[i] = judge(c, nil, nil, alarms{}) // nothing was heard
				for name := range reports[i].Reasons {
					reports[i].Reasons[name] = bug.Error()
				}
			}
		})
	}
	wg.Wait()
	return reports
}

func (p Prober) observe(ctx context.Context, c Cluster) (_ Report, bug error) {
	defer condition.Recover(&bug)
	s := p.connect(ctx, c)
	defer s.close()
	first := s.round(ctx)
	pause := time.After(cmp.Or(p.Pause, time.Second))
	quotas := s.quotas(ctx, first)
	select {
	case <-pause:
	case <-ctx.Done():
	}
	second := s.round(ctx)
	for name, a := range second {
		if a.size.Quota = cmp.Or(a.size.Quota, quotas[name]); a.size.Quota < 0 {
			a.size.Quota = math.MaxInt64
		}
		second[name] = a
	}
	alarms := s.alarms(ctx, second)
	return judge(c, first, second, alarms), nil
}
