package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/chaos/observer"
)

// inProcessTransport sends requests to a region without a socket.
type inProcessTransport struct{ region *awssim.Region }

func (p inProcessTransport) RoundTrip(request *http.Request) (response *http.Response, err error) {
	if request.Body == nil {
		request.Body = http.NoBody // as net/http's server does
	}
	defer func() {
		if r := recover(); r != nil {
			if abort, is := r.(error); !is || !errors.Is(abort, http.ErrAbortHandler) {
				panic(r)
			}
			err = io.ErrUnexpectedEOF
		}
	}()
	recorder := httptest.NewRecorder()
	p.region.ServeHTTP(recorder, request)
	return recorder.Result(), nil
}

// awsOnlyKops renders only the AWS resources of a cluster. Instance models need no boot files.
type awsOnlyKops struct{ *rendering.Renderer }

// Sketch adds the AWS resources that kops creates for a cluster.
func (k awsOnlyKops) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return bootfiles.Sketch(ctx, k.Renderer, c, accountID)
}

// Complete is the same as Sketch.
func (k awsOnlyKops) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	c, err := k.Sketch(ctx, c)
	return c, state, err
}

// Preview is the same as Sketch.
func (k awsOnlyKops) Preview(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return k.Sketch(ctx, c)
}

// Keys returns no generator, because no state store file is rendered.
func (awsOnlyKops) Keys(desired.Cluster) func(context.Context, []string) (map[string]string, error) {
	return nil
}

// Rotate fails, because there are no keys.
func (awsOnlyKops) Rotate(context.Context, desired.Cluster, rendering.Rotation) (map[string]string, error) {
	return nil, errors.ErrUnsupported
}

// reconcile runs one reconcile of the current manifest.
func (t *testbed) reconcile(ctx context.Context) error {
	if t.follower != nil {
		return t.follower.reconcile(ctx)
	}
	c, err := buildCluster([]byte(t.manifest))
	if err != nil {
		return err
	}
	if t.session == nil {
		if t.session, err = openSession(ctx, c, t.environment(), t.listeners()); err != nil {
			return err
		}
	}
	t.commit = fingerprint([]byte(t.manifest))
	defer t.watchCalls(ctx)()
	t.record(t.session.Reconcile(ctx, c, t.commit, committedSource{}))
	return nil
}

// environment connects a service to the testbed's region, clock, etcd and Kubernetes.
func (t *testbed) environment() access.Environment {
	client := kubeclient.New(t.kubernetes.Clientset(), t.clock.Now)
	return access.Environment{
		HTTP: &http.Client{Transport: inProcessTransport{t.region}}, MaxBackoff: time.Millisecond, Now: t.clock.Now,
		Channel: kopsnode.FetchChannel, Kops: t.kops, Etcd: t, Kubernetes: func(string) *kubeclient.Cluster { return &client },
	}
}

func (t *testbed) listeners() sync.Listeners {
	return sync.Listeners{OnPlan: func(planning.Planned) { t.planning.Store(false) }}
}

// watchCalls intercepts the AWS calls of one reconcile. The observer checks them, and the scenario decides their outcome.
func (t *testbed) watchCalls(ctx context.Context) (stop func()) {
	t.planning.Store(true)
	t.region.SetIntercept(func(call awssim.Call) awssim.Outcome { return t.handleCall(ctx, call) })
	return func() { t.region.SetIntercept(nil) }
}

// closeSession closes the session and deletes its lease, so that another service can take over immediately. That is safe
// because reads are never stale on a testbed.
func (t *testbed) closeSession(ctx context.Context) error {
	if t.session == nil {
		return nil
	}
	err := t.session.Close(ctx)
	t.session = nil
	_, deleteErr := t.clients.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(bucket), Key: aws.String(".quorate/" + clusterName + "/lease.json")})
	return errors.Join(err, deleteErr)
}

// record stores the result of a reconcile, and logs it if it has changed.
func (t *testbed) record(result reconcile.Result) {
	t.lastResult = result
	reason := t.lastResult.Report.Reason()
	for _, r := range t.lastResult.Report.Repairs {
		reason += " | " + r.Reason.String()
	}
	if t.lastResult.Err != nil {
		reason = t.lastResult.Err.Error()
	}
	if reason != t.lastMessage {
		t.lastMessage = reason
		t.log(t.clock.Now().Format(time.TimeOnly) + " " + reason)
	}
}

func (t *testbed) handleCall(ctx context.Context, call awssim.Call) awssim.Outcome {
	if call.Service == "s3" { // leases are renewed in real time, and scenarios are about the cluster
		return awssim.Proceed
	}
	caller := observer.Caller{Name: "service"}
	t.watch.RecordCall(call, caller)
	if t.intercept != nil {
		if fate := t.intercept(call); fate != awssim.Proceed {
			return fate
		}
	}
	t.watch.CheckCall(ctx, call, caller)
	return awssim.Proceed
}

// Observe simulates probing etcd. A member is healthy if it is running at the address that the service has for it.
func (t *testbed) Observe(_ context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	t.watch.RecordQuery("service")
	t.mu.Lock()
	defer t.mu.Unlock()
	var reports []etcdstatus.Report
	for _, c := range clusters {
		up := t.runningMembersLocked(c.Name)
		r := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: c.Name}, Leader: t.leaderLocked(c.Name, ""), Unresponsive: map[string]bool{}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			state := topology.MemberUnhealthy
			if at := up[m.Name]; at != nil && m.Address.Addr() == at.host.PrivateIP {
				state = topology.MemberHealthy
			}
			if m.Zone == t.unreachableZone && m.Address.IsValid() {
				state, r.Unresponsive[m.Name], r.Reasons[m.Name] = topology.MemberUnhealthy, true, "it does not answer: no route to host"
			}
			if t.unknownDuringPlan && t.planning.Load() {
				state = topology.MemberUnknown
			}
			r.Members = append(r.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: state})
		}
		reports = append(reports, r)
	}
	return reports
}

// TransferLeadership moves leadership to another member.
func (t *testbed) TransferLeadership(_ context.Context, c etcdstatus.Cluster, member string, _ int) error {
	t.watch.RecordQuery("service")
	if hook := t.onLeaderTransfer; hook != nil {
		t.onLeaderTransfer = nil
		hook()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaderLocked(c.Name, member)
	return nil
}

// FinishRestore fails, because the members of a testbed have no data.
func (*testbed) FinishRestore(context.Context, etcdstatus.Cluster, keysample.Sample) (etcdstatus.Restored, error) {
	return etcdstatus.Restored{}, fmt.Errorf("restore etcd on a testbed: %w", errors.ErrUnsupported)
}

const accountID = "123456789012"

// runUntil reconciles once per simulated minute until cond is true. It returns false if limit is exceeded.
func (t *testbed) runUntil(ctx context.Context, limit time.Duration, cond func() bool) (bool, error) {
	for end := t.clock.Now().Add(limit); ; {
		if err := t.reconcile(ctx); err != nil {
			return false, err
		}
		if cond() {
			return true, nil
		}
		if t.clock.Now().After(end) {
			return false, nil
		}
		if err := t.advanceMinute(ctx); err != nil {
			return false, err
		}
	}
}
