package chaos

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/sync"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

// inProcess hands requests to a region without a socket in between.
type inProcess struct{ region *awssim.Region }

func (p inProcess) RoundTrip(request *http.Request) (response *http.Response, err error) {
	if request.Body == nil {
		request.Body = http.NoBody // what a server makes of it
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

// onlyAWS is kops as far as AWS gets what it makes: models boot from nothing.
type onlyAWS struct{ *rendering.Renderer }

// Sketch gives a cluster what kops puts on AWS for it.
func (k onlyAWS) Sketch(ctx context.Context, c desired.Cluster) (desired.Cluster, error) {
	return bootfiles.Sketch(ctx, k.Renderer, c, accountID)
}

// Complete has no more to add.
func (k onlyAWS) Complete(ctx context.Context, c desired.Cluster, state actual.State) (desired.Cluster, actual.State, error) {
	c, err := k.Sketch(ctx, c)
	return c, state, err
}

// reconcile makes one reconcile of the service over what was committed.
func (t *table) reconcile(ctx context.Context) error {
	if t.following != nil {
		return t.following.reconcile(ctx)
	}
	c, err := build([]byte(t.text))
	if err != nil {
		return err
	}
	if t.session == nil {
		if t.session, err = openSession(ctx, c, t.environment(), t.listeners()); err != nil {
			return err
		}
	}
	t.commit = fingerprint([]byte(t.text))
	defer t.watchCalls(ctx)()
	t.record(t.session.Reconcile(ctx, c, t.commit, committed{}))
	return nil
}

// environment is the outside world of a table.
func (t *table) environment() access.Environment {
	return access.Environment{
		HTTP: &http.Client{Transport: inProcess{t.region}}, MaxBackoff: time.Millisecond, Now: t.clock.Now,
		Kops: t.kops, Etcd: t, Kubernetes: func() apply.Nodes { return t },
	}
}

func (t *table) listeners() sync.Listeners {
	return sync.Listeners{OnPlan: func(reconcile.Planned) { t.planning.Store(false) }}
}

// watchCalls shows the calls of one reconcile to the observer, and lets the scene decide their fate.
func (t *table) watchCalls(ctx context.Context) (stop func()) {
	t.planning.Store(true)
	t.region.SetIntercept(func(call awssim.Call) awssim.Fate { return t.fate(ctx, call) })
	return func() { t.region.SetIntercept(nil) }
}

// closeSession hands the cluster to another process, which need not wait: reads do not lag on a table.
func (t *table) closeSession(ctx context.Context) error {
	if t.session == nil {
		return nil
	}
	err := t.session.Close(ctx)
	t.session = nil
	_, deleted := t.clients.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(bucket), Key: aws.String(".quorate/" + clusterName + "/lease.json")})
	return errors.Join(err, deleted)
}

// record tells the result of a reconcile, if it is new.
func (t *table) record(result reconcile.Result) {
	t.last = result
	reason := t.last.Report.Reason()
	for _, r := range t.last.Report.Repairs {
		reason += " | " + r.Reason.String()
	}
	if t.last.Err != nil {
		reason = t.last.Err.Error()
	}
	if reason != t.said {
		t.said = reason
		t.tell(t.clock.Now().Format(time.TimeOnly) + " " + reason)
	}
}

func (t *table) fate(ctx context.Context, call awssim.Call) awssim.Fate {
	if call.Service == "s3" { // leases are renewed in real time, and scenes are about the cluster
		return awssim.Proceed
	}
	by := observer.Caller{Name: "service"}
	t.watch.Sent(call, by)
	if t.call != nil {
		if fate := t.call(call); fate != awssim.Proceed {
			return fate
		}
	}
	t.watch.Hear(ctx, call, by)
	return awssim.Proceed
}

// Observe is what etcd would say: a member is healthy if it is up where its instance is said to be.
func (t *table) Observe(_ context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	t.watch.Asked("service")
	t.mu.Lock()
	defer t.mu.Unlock()
	var reports []etcdclient.Report
	for _, c := range clusters {
		up := t.upLocked(c.Name)
		r := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}, Leader: t.leaderLocked(c.Name, ""), Unresponsive: map[string]bool{}, Reasons: map[string]string{}}
		for _, m := range c.Members {
			state := quorum.Unhealthy
			if at := up[m.Name]; at != nil && m.Address.Addr() == at.host.PrivateIP {
				state = quorum.Healthy
			}
			if m.Zone == t.cut && m.Address.IsValid() {
				state, r.Unresponsive[m.Name], r.Reasons[m.Name] = quorum.Unhealthy, true, "it does not answer: no route to host"
			}
			if t.blind && t.planning.Load() {
				state = quorum.Unknown
			}
			r.Members = append(r.Members, quorum.Member{Name: m.Name, Zone: m.Zone, Health: state})
		}
		reports = append(reports, r)
	}
	return reports
}

// TransferLeadership moves leadership to another member.
func (t *table) TransferLeadership(_ context.Context, c etcdclient.Cluster, member string, _ int) error {
	t.watch.Asked("service")
	if between := t.between; between != nil {
		t.between = nil
		between()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaderLocked(c.Name, member)
	return nil
}

// Nodes are the instances that run.
func (t *table) Nodes(context.Context) (map[string]kube.Node, error) {
	nodes := map[string]kube.Node{}
	for id, n := range t.observed() {
		t.mu.Lock()
		nodes[id] = kube.Node{Name: id, Instance: id, Ready: n.Ready, Reason: "its kubelet is silent", Schedulable: !n.Drained, Draining: t.drained[id]}
		t.mu.Unlock()
	}
	return nodes, nil
}

// Readiness is not known: the instances have no API servers.
func (t *table) Readiness(context.Context, string) kube.Readiness { return kube.Readiness{} }

// Drain finds no pods.
func (t *table) Drain(_ context.Context, node kube.Node, _ kube.DrainOptions) (kube.Progress, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.drained[node.Instance].IsZero() {
		t.drained[node.Instance] = t.clock.Now()
	}
	return kube.Progress{}, nil
}

// Cordon is all that Drain does here.
func (t *table) Cordon(ctx context.Context, node kube.Node) error {
	_, err := t.Drain(ctx, node, kube.DrainOptions{})
	return err
}

// SetTaint has no effect: nothing is scheduled.
func (t *table) SetTaint(context.Context, kube.Node, bool) error { return nil }

// Pods are the static ones of a control-plane node, on every node.
func (t *table) Pods(context.Context) (pods []kube.Pod, _ error) {
	for id := range t.observed() {
		for _, component := range kube.ControlPlaneComponents {
			pods = append(pods, kube.Pod{Node: id, Component: component, Ready: true})
		}
	}
	return pods, nil
}

// InstalledAddons are none: models have no state store.
func (t *table) InstalledAddons(context.Context) (map[string]string, error) { return nil, nil }

// PostponeDrain and Uncordon give a node back to the scheduler.
func (t *table) PostponeDrain(ctx context.Context, node kube.Node) error {
	return t.Uncordon(ctx, node)
}

// Uncordon gives it back for good.
func (t *table) Uncordon(_ context.Context, node kube.Node) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.drained, node.Instance)
	return nil
}

const accountID = "123456789012"

// until makes passes, one a minute, until something is so; false if too much simulated time has passed.
func (t *table) until(ctx context.Context, limit time.Duration, so func() bool) (bool, error) {
	for end := t.clock.Now().Add(limit); ; {
		if err := t.reconcile(ctx); err != nil {
			return false, err
		}
		if so() {
			return true, nil
		}
		if t.clock.Now().After(end) {
			return false, nil
		}
		if err := t.minute(ctx); err != nil {
			return false, err
		}
	}
}
