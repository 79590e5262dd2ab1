package fleet

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/peer"
)

// etcdMember is a fake voting member of an etcd cluster with the members a, b and c. The first running member is the leader.
type etcdMember struct {
	etcdserverpb.UnimplementedClusterServer
	etcdserverpb.UnimplementedMaintenanceServer
}

func endpointOf(ctx context.Context) endpoint {
	p, _ := peer.FromContext(ctx)
	return p.LocalAddr.(endpoint)
}

func memberID(name string) uint64 { return uint64(name[0]) }

func (etcdMember) MemberList(ctx context.Context, _ *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	at, prefix, peerPort := endpointOf(ctx), "etcd-", 2380
	if at.etcd == "events" {
		prefix, peerPort = "etcd-events-", 2381
	}
	list := &etcdserverpb.MemberListResponse{}
	for _, name := range []string{"a", "b", "c"} {
		url := fmt.Sprintf("https://%s%s.internal.%s:%d", prefix, name, at.cluster.name, peerPort)
		list.Members = append(list.Members, &etcdserverpb.Member{ID: memberID(name), Name: prefix + name, PeerURLs: []string{url}})
	}
	return list, nil
}

// Status includes the database quota, as etcd does since 3.6. For older versions, the service needs one more connection per
// member.
func (etcdMember) Status(ctx context.Context, _ *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	const index = 1000
	var leader uint64
	if name := endpointOf(ctx).cluster.currentFaults().leader(); name != "" {
		leader = memberID(name)
	}
	return &etcdserverpb.StatusResponse{
		Header:  &etcdserverpb.ResponseHeader{ClusterId: 1, MemberId: memberID(endpointOf(ctx).member), Revision: index},
		Version: version.Version, Leader: leader, RaftIndex: index, RaftAppliedIndex: index,
		DbSize: 20 << 20, DbSizeInUse: 16 << 20, DbSizeQuota: 2 << 30,
	}, nil
}

func (etcdMember) Alarm(context.Context, *etcdserverpb.AlarmRequest) (*etcdserverpb.AlarmResponse, error) {
	return &etcdserverpb.AlarmResponse{}, nil
}
