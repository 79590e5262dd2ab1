package demo

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/sync/access"
)

// speed is how many times faster the simulated region is than AWS. A NAT gateway or load balancer that takes AWS two minutes is
// ready in seconds.
const speed = 40

// manifestPath is the path of the cluster's manifest in the repository.
const manifestPath = "clusters/ha.example.com/cluster.yaml"

// domain is the account's hosted zone, and bucket is the state store. Both must exist before a cluster is created.
const (
	domain = "example.com"
	bucket = "state.example.com"
)

// environment is what the demo runs besides the service: the simulated region, its nodes and the Git repository.
type environment struct {
	dir     string
	url     string
	proxy   string
	repo    *repository
	region  *awssim.Region
	network simnet.Network
	nodes   *kopsnode.Nodes
	closers []func()
	// schema returns kops's schema, to validate the user's commits.
	schema desired.SchemaFunc
}

// newEnvironment starts the environment. It points the SDK at the simulated region with the standard AWS environment variables.
func newEnvironment(ctx context.Context) (*environment, error) {
	dir, err := os.MkdirTemp("", "quorate-demo-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	e := &environment{dir: dir, schema: access.KopsSchema(ctx)}
	e.closers = append(e.closers, func() { _ = os.RemoveAll(dir) })
	if err := e.start(); err != nil { //nolint:contextcheck // the servers run until close
		e.close()
		return nil, err
	}
	return e, nil
}

func (e *environment) start() error {
	network, release, err := simnet.Reserve() // another simulated region may be using the default addresses
	if err != nil {
		return err
	}
	e.network = network
	e.closers = append(e.closers, release)
	nodes, err := kopsnode.New(kopsnode.Config{Network: e.network, Speed: speed})
	if err != nil {
		return err
	}
	e.nodes = nodes
	e.closers = append(e.closers, nodes.Close)
	e.region = awssim.New(awssim.Config{
		Speed: speed, Dir: filepath.Join(e.dir, "volumes"), Network: e.network, Boot: nodes.Boot, Zones: regionZones,
	})
	e.closers = append(e.closers, e.region.Close)
	e.region.SetTraits(awssim.UsualDelays)
	if err := e.region.AddHostedZone(domain); err != nil {
		return fmt.Errorf("give the simulated region a hosted zone: %w", err)
	}
	e.region.AddBucket(bucket)
	url, stop, err := e.region.Listen("127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("start the simulated region: %w", err)
	}
	e.url = url
	e.closers = append(e.closers, stop)
	for key, value := range map[string]string{
		"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": "demo", "AWS_SECRET_ACCESS_KEY": "demo", "AWS_EC2_METADATA_DISABLED": "true",
		"KOPS_AWS_ROLE_ARN": "",
	} {
		if err := os.Setenv(key, value); err != nil {
			return fmt.Errorf("point the SDK at the simulated region: %w", err)
		}
	}
	if err := e.startProxy(); err != nil {
		return err
	}

	e.repo, err = newRepository(e.dir)
	return err
}

// startProxy gives the service its route to the cluster. A dialer would not do, because client-go ignores it for port forwarding.
func (e *environment) startProxy() error {
	address, stop, err := socks.Listen("127.0.0.1:0", simnet.CloseEtcdPorts(e.region.DialContext))
	if err != nil {
		return err
	}

	e.proxy = "socks5://" + address
	e.closers = append(e.closers, stop)
	return nil
}

// close stops everything in reverse order of creation.
func (e *environment) close() {
	for _, closeFunc := range slices.Backward(e.closers) {
		closeFunc()
	}
}

// countCalls returns the number of AWS calls served so far.
func (e *environment) countCalls() int {
	total := 0
	for _, c := range e.region.Calls() {
		total += c.Count
	}
	return total
}

// newConsoleClients returns AWS clients that act as a user who makes changes outside Quorate.
func newConsoleClients(ctx context.Context, region string) (awsapi.Clients, error) {
	return awsapi.Load(ctx, awsapi.Options{Region: region, Guard: func(context.Context, string) error { return nil }, External: true})
}

// injectDrift deletes a rule of the control-plane nodes' security group, and scales down the workers.
func (e *environment) injectDrift(ctx context.Context, ids topology.Bindings, c desired.Cluster) ([]string, error) {
	clients, err := newConsoleClients(ctx, c.Region)
	if err != nil {
		return nil, err
	}
	rule, group := selectDriftTargets(c.Topology)
	groupID, _ := ids.ID(rule.Group)
	ruleID, _ := ids.ID(rule.Ref())
	_, err = clients.EC2.RevokeSecurityGroupIngress(ctx, &ec2.RevokeSecurityGroupIngressInput{GroupId: aws.String(groupID), SecurityGroupRuleIds: []string{ruleID}})
	if err != nil {
		return nil, fmt.Errorf("delete a rule by hand: %w", err)
	}
	_, err = clients.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String(group.Name), MinSize: aws.Int32(1), DesiredCapacity: aws.Int32(1),
	})
	if err != nil {
		return nil, fmt.Errorf("shrink the workers by hand: %w", err)
	}
	return []string{
		"the rule that lets the load balancer in is deleted",
		"the group of the workers is lowered to one instance",
	}, nil
}

// selectDriftTargets returns the rule that allows traffic from the load balancer, or else any rule, and the workers' group.
func selectDriftTargets(t topology.Topology) (topology.SecurityGroupRule, topology.AutoScalingGroup) {
	var rule topology.SecurityGroupRule
	for _, r := range topology.Of[topology.SecurityGroupRule](t) {
		if rule.Group.IsZero() || (r.Direction == topology.Ingress && r.FromPort == 443) {
			rule = r
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](t) {
		if g.Role == topology.Worker {
			return rule, g
		}
	}
	return rule, topology.AutoScalingGroup{}
}

// monitors are the writer and the watchers. They reach the etcd members by name, from outside the cluster.
type monitors struct {
	writer   *writer
	watchers []*watcher
	clients  []*clientv3.Client
	stop     context.CancelFunc
	done     sync.WaitGroup
}

// startMonitors starts a client that writes to etcd main, and a watcher of each etcd cluster.
func (e *environment) startMonitors(ctx context.Context) (*monitors, error) {
	ctx, stop := context.WithCancel(ctx)
	m := &monitors{stop: stop}
	for _, etcd := range []string{"main", "events"} {
		var endpoints []string
		for _, member := range []string{"a", "b", "c"} {
			endpoints = append(endpoints, "http://"+kopsnode.MemberAddress("ha.example.com", etcd, member)) // the dialer adds TLS
		}
		client, err := e.newEtcdClient(endpoints)
		if err != nil {
			m.close()
			return nil, err
		}
		m.clients = append(m.clients, client)
		watcher := &watcher{name: etcd, endpoints: endpoints, client: client, dial: e.nodes.DialContext}
		m.watchers = append(m.watchers, watcher)
		m.done.Go(func() { watcher.run(ctx) })
		if etcd == "main" {
			m.writer = &writer{client: client}
			m.done.Go(func() { m.writer.run(ctx) })
		}
	}
	return m, nil
}

// newEtcdClient returns a client that resolves the members' names for each connection, so that it finds the instance that
// currently runs a member.
func (e *environment) newEtcdClient(endpoints []string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return e.nodes.DialContext(ctx, "tcp", address)
		})},
	})
	if err != nil {
		return nil, fmt.Errorf("client of etcd: %w", err)
	}
	return client, nil
}

// stopAndSummarize stops the monitors and returns their results.
func (m *monitors) stopAndSummarize(ctx context.Context) (WriteSummary, []EtcdSummary, error) {
	m.stop()
	m.done.Wait()
	writes, err := m.writer.verifyWrites(ctx)
	var etcdSummaries []EtcdSummary
	for _, watcher := range m.watchers {
		etcdSummaries = append(etcdSummaries, watcher.summary(ctx))
	}
	return writes, etcdSummaries, err
}

func (m *monitors) close() {
	m.stop()
	m.done.Wait()
	for _, c := range m.clients {
		_ = c.Close()
	}
}
