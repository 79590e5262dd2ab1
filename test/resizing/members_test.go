//go:build integration

package resizing

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/chaos"
	"github.com/quorate/quorate/test/chaos/observer"
)

const (
	// requestTimeout limits one request to a member.
	requestTimeout = 10 * time.Second
	// answerTimeout limits all attempts at one request.
	answerTimeout = time.Minute
)

// memberIDs holds member IDs by etcd cluster and member name.
type memberIDs map[string]map[string]uint64

// eventually sends a request until it succeeds. etcd fails requests during a leader election, and a busy computer can cause one
// at any time.
func eventually(t *testing.T, what string, request func(context.Context) error) {
	t.Helper()
	var last error
	err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, answerTimeout, true, func(context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		defer cancel()
		last = request(ctx)
		return last == nil, nil
	})
	if err != nil {
		t.Fatalf("%s: %v", what, last)
	}
}

func connect(t *testing.T, s *chaos.Stage, etcd, member string) *clientv3.Client {
	t.Helper()
	client, err := observer.NewClient(s.Nodes.DialContext, "http://"+kopsnode.MemberAddress("ha.example.com", etcd, member)) // the dialer adds TLS
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// listMembers asks one member for the member list. The request is linearizable, so only a member that follows the leader and has
// caught up can answer.
func listMembers(ctx context.Context, t *testing.T, s *chaos.Stage, etcd, member string) (*etcdserverpb.MemberListResponse, error) {
	t.Helper()
	client := connect(t, s, etcd, member)
	defer client.Close()
	return etcdserverpb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &etcdserverpb.MemberListRequest{Linearizable: true})
}

// requireMembers checks that both etcd clusters have exactly one member for each letter, and returns their IDs. It waits for each
// member to answer, but fails on the first wrong answer.
func requireMembers(t *testing.T, s *chaos.Stage, letters string) memberIDs {
	t.Helper()
	all := memberIDs{"main": {}, "events": {}}
	for etcd, ids := range all {
		for _, letter := range letters {
			name := string(letter)
			var list *etcdserverpb.MemberListResponse
			eventually(t, fmt.Sprintf("list the members of %s/%s", etcd, name), func(ctx context.Context) (err error) {
				list, err = listMembers(ctx, t, s, etcd, name)
				return err
			})
			if len(list.Members) != len(letters) {
				t.Fatalf("%s/%s lists the members %v; want one for each letter of %q", etcd, name, list.Members, letters)
			}
			ids[name] = list.Header.MemberId
		}
	}
	return all
}

// servingMembers returns the IDs of the members that answer now and list three members.
func servingMembers(t *testing.T, s *chaos.Stage) memberIDs {
	t.Helper()
	all := memberIDs{"main": {}, "events": {}}
	for etcd, ids := range all {
		for _, name := range []string{"a", "b", "c"} {
			ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
			list, err := listMembers(ctx, t, s, etcd, name)
			cancel()
			if err == nil && len(list.Members) == 3 {
				ids[name] = list.Header.MemberId
			}
		}
	}
	return all
}

// replacedMembers returns the sorted names, such as "main/a", of the members whose ID has changed.
func replacedMembers(before, after memberIDs) (names []string) {
	for _, etcd := range slices.Sorted(maps.Keys(after)) {
		for _, name := range slices.Sorted(maps.Keys(after[etcd])) {
			if after[etcd][name] != before[etcd][name] {
				names = append(names, etcd+"/"+name)
			}
		}
	}
	return names
}
