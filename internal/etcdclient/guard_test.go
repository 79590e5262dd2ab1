package etcdclient

import (
	"context"
	"errors"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// The calls come from etcd's own service descriptions, so that those of a later version are tested too.
func TestNoCallChangesEtcdWithoutTheLease(t *testing.T) {
	type call struct {
		method   string
		request  any
		readOnly bool
	}
	var calls []call
	for _, service := range []grpc.ServiceDesc{
		etcdserverpb.KV_ServiceDesc, etcdserverpb.Cluster_ServiceDesc, etcdserverpb.Maintenance_ServiceDesc,
		etcdserverpb.Lease_ServiceDesc, etcdserverpb.Auth_ServiceDesc,
	} {
		for _, m := range service.Methods {
			readOnly := slices.Contains([]string{"Range", "MemberList", "Status", "HashKV"}, m.MethodName)
			calls = append(calls, call{"/" + service.ServiceName + "/" + m.MethodName, nil, readOnly})
		}
	}
	for name, action := range etcdserverpb.AlarmRequest_AlarmAction_value {
		request := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_AlarmAction(action)}
		calls = append(calls, call{etcdserverpb.Maintenance_Alarm_FullMethodName, request, name == "GET"})
	}
	for lease, guard := range map[string]Guard{
		"ours":        func(context.Context, string) error { return nil },
		"lost":        func(context.Context, string) error { return errors.New("lost") },
		"never taken": nil,
	} {
		for _, c := range calls {
			sent := false
			err := guard.intercept(t.Context(), c.method, c.request, nil, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
				sent = true
				return nil
			})
			if want := c.readOnly || lease == "ours"; sent != want || (err == nil) != want {
				t.Errorf("lease %s: %s %v: sent %t, error %v; want it sent only if it is read-only or the lease is ours", lease, c.method, c.request, sent, err)
			}
		}
	}
}
