//go:build soak

package chaos

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/chaos/observer"
	"github.com/quorate/quorate/test/framework/kubetest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// slowSpeed is a clock speed at which the seconds that real programs take are small compared with simulated minutes.
const slowSpeed = 20

// phases records when instances are removed, to report how long each phase of the rollout takes.
type phases struct {
	driver *driver

	mu    sync.Mutex
	names []string
	at    []time.Time
}

func (p *phases) begin(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.names, name) {
		p.names, p.at = append(p.names, name), append(p.at, p.driver.clock.Now())
	}
}

// intercept is an awssim.Intercept that lets every call proceed.
func (p *phases) intercept(c awssim.Call) awssim.Outcome {
	before := p.driver.watch.Events
	p.driver.watch.CheckCall(context.Background(), c, observer.Caller{Name: "service"})
	if p.driver.watch.Events > before {
		p.begin(fmt.Sprintf("control-plane node %d", before+1))
	} else if c.Operation == "SetInstanceProtection" || c.Operation == "TerminateInstanceInAutoScalingGroup" {
		p.begin("six workers")
	}
	return awssim.Proceed
}

func (p *phases) printTable(out io.Writer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, name := range p.names {
		end := p.driver.clock.Now()
		if i+1 < len(p.at) {
			end = p.at[i+1]
		}
		fmt.Fprintf(t, "%s\t%.1f simulated minutes\n", name, end.Sub(p.at[i]).Minutes())
	}
	fmt.Fprintf(t, "all\t%.1f simulated minutes\n", p.driver.clock.Now().Sub(p.at[0]).Minutes())
	_ = t.Flush()
}

// forward proxies a loopback port to an etcd member, on whichever instance the member currently runs.
func forward(t *testing.T, dial observer.Dial, to string) (endpoint string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				upstream, err := dial(context.Background(), "tcp", to)
				if err != nil {
					return
				}
				go func() { io.Copy(upstream, conn); upstream.Close() }()
				io.Copy(conn, upstream)
			}()
		}
	}()
	return "http://" + l.Addr().String()
}

// TestRolloutOfTheEtcdThatKubernetesUses rolls three control-plane nodes and six workers under disruption budgets. The API
// server keeps its objects in the etcd main, and its events in the etcd events, of the control-plane nodes that are rolled.
func TestRolloutOfTheEtcdThatKubernetesUses(t *testing.T) {
	t.Parallel()
	testprocess.Schedule(t)
	s, err := NewStage(kops(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	before := strings.NewReplacer("minSize: 3\n  maxSize: 6\n", "minSize: 6\n  maxSize: 9\n").Replace(string(examples.HA))
	after := strings.ReplaceAll(before, "machineType: t3.medium\n", "machineType: m5.large\n")
	if err := s.Build(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	d := newDriver(s, Plan{Seed: 1, Course: Roll})
	k8s := startKubernetes(t, s)
	budgets := createWorkloads(t, k8s)

	s.clock.setSpeed(slowSpeed)
	ctx, stop := context.WithCancel(t.Context())
	d.watch = s.observer.Watch(context.WithoutCancel(t.Context()), 1)
	d.watch.SetDesiredType("m5.large")
	fewest := map[string]chan int{}
	for name, w := range budgets {
		ran := make(chan int, 1)
		fewest[name] = ran
		go func() { ran <- k8s.FewestRunning(ctx, "default", name, w.replicas) }()
	}
	p := &phases{driver: d}
	p.begin("templates, backup, pods of the first control-plane node")
	s.Region.SetIntercept(p.intercept)
	reconcileUntilConverged(t, d, k8s, after)
	p.printTable(t.Output())
	stop()

	d.stats.Rolls, d.machineType = 1, "m5.large"
	if err := d.collectResults(t.Context()); err != nil {
		t.Error(err)
	}
	for name, w := range budgets {
		if n := <-fewest[name]; n < w.budget {
			t.Errorf("at one point only %d of %d pods of %s were running, want at least %d (the disruption budget)", n, w.replicas, name, w.budget)
		}
	}
	for _, broken := range d.violations {
		t.Error(broken)
	}
	if d.stats.Fewest["main"][3] != 2 || d.stats.Fewest["events"][3] != 2 || d.stats.Events != 3 {
		t.Errorf("fewest running members = %v, removed instances = %d; want 2 of 3 in each etcd cluster, and 3 instances", d.stats.Fewest, d.stats.Events)
	}
	if err := d.stats.WriteTable(t.Output()); err != nil {
		t.Error(err)
	}
}

// startKubernetes starts Kubernetes on the stage's etcd members, and registers the instances as nodes.
func startKubernetes(t *testing.T, s *Stage) *kubetest.ControlPlane {
	t.Helper()
	endpoints := map[string][]string{}
	for etcd := range observer.Etcds {
		for _, m := range Roll.After {
			endpoints[etcd] = append(endpoints[etcd], forward(t, s.Nodes.DialContext, kopsnode.MemberAddress(clusterName, etcd, string(m))))
		}
	}
	k8s := kubetest.StartOn(t, endpoints["main"], endpoints["events"])
	k8s.KubeletVersion = "v1.34.2" // as in the manifest, or the rollout is refused as a downgrade
	join := func(instance, zone string) func() {
		kubelet, err := k8s.Register(context.WithoutCancel(t.Context()), instance, zone, instance, nil)
		if err != nil {
			t.Errorf("register instance %s as a node: %v", instance, err)
			return func() {}
		}
		return kubelet.Terminate
	}
	stopKubelets := map[string]func(){}
	for _, i := range s.Region.Instances() {
		if i.State == "running" {
			stopKubelets[i.ID] = join(i.ID, i.Zone)
		}
	}
	s.hostFaults.set(func(h *hostFaults) {
		h.join = func(host awssim.Guest) func() { return join(host.InstanceID, host.Zone) }
		h.onStop = func(instance string) {
			if die := stopKubelets[instance]; die != nil {
				die()
			}
		}
	})
	return k8s
}

type workload struct{ replicas, budget int }

func createWorkloads(t *testing.T, k8s *kubetest.ControlPlane) map[string]workload {
	t.Helper()
	all := map[string]workload{"web": {12, 11}, "db": {3, 2}}
	for name, w := range all {
		if _, err := k8s.Client.AppsV1().Deployments("default").Create(t.Context(), kubetest.Deployment(name, int32(w.replicas)), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if _, err := k8s.Client.PolicyV1().PodDisruptionBudgets("default").Create(t.Context(), kubetest.Budget(name, w.budget), metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		k8s.Await(t, "all pods of "+name+" serve", func(ctx context.Context) (bool, error) {
			d, err := k8s.Client.AppsV1().Deployments("default").Get(ctx, name, metav1.GetOptions{})
			return err == nil && int(d.Status.ReadyReplicas) == w.replicas, err
		})
	}
	return all
}

// reconcileUntilConverged reconciles until AWS matches the manifest.
func reconcileUntilConverged(t *testing.T, d *driver, k8s *kubetest.ControlPlane, text string) {
	t.Helper()
	session, c, err := d.openSession(t.Context(), text, new(kubeclient.New(k8s.Client, d.clock.Now)))
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(t.Context())
	deadline, last := time.Now().Add(5*time.Minute), ""
	for {
		r := session.Reconcile(t.Context(), c, "large", committedSource{})
		if reason := r.Report.Reason(); reason != last {
			last = reason
			t.Logf("%8s %s %s", time.Since(d.began).Round(time.Second), r.Report.State(), reason)
		}
		switch {
		case r.Status.Reconcile.Finished:
			return
		case r.Err != nil, r.Report.State() == apply.Failed, time.Now().After(deadline):
			t.Fatalf("the rollout failed or timed out: error %v, last reason %q", r.Err, last)
		}
		d.clock.wait(t.Context(), 5*time.Second) // as the run command does
	}
}
