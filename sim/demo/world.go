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
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/topology"
)

// speed is how much faster AWS works in the simulated region than in truth: a NAT
// gateway or a load balancer that takes AWS two minutes is there in seconds.
const speed = 40

// manifestPath is where the cluster lives in the repository.
const manifestPath = "clusters/ha.example.com/cluster.yaml"

// domain is the hosted zone that the account has, and bucket the state store: clusters make neither.
const (
	domain = "example.com"
	bucket = "state.example.com"
)

// stage is everything the story needs that is not the service.
type stage struct {
	dir     string
	url     string
	repo    *repository
	region  *awssim.Region
	network simnet.Network
	nodes   *kopsnode.Nodes
	closers []func()
	// schema asks kops about the fields of the user's commits.
	schema desired.SchemaFunc
}

// build sets the stage up. AWS's own environment variables point the SDK at the
// simulated region, as they would for any user.
func build(ctx context.Context) (*stage, error) {
	dir, err := os.MkdirTemp("", "quorate-demo-")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	s := &stage{dir: dir, schema: access.KopsSchema(ctx)}
	s.closers = append(s.closers, func() { _ = os.RemoveAll(dir) })
	if err := s.populate(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *stage) populate() error {
	network, release, err := simnet.Reserve() // a region beside this one may have the usual addresses
	if err != nil {
		return err
	}
	s.network = network
	s.closers = append(s.closers, release)
	nodes, err := kopsnode.New(kopsnode.Config{Network: s.network, Speed: speed})
	if err != nil {
		return err
	}
	s.nodes = nodes
	s.closers = append(s.closers, nodes.Close)
	s.region = awssim.New(awssim.Config{
		Speed: speed, Dir: filepath.Join(s.dir, "volumes"), Network: s.network, Boot: nodes.Boot, Zones: regionZones,
	})
	s.closers = append(s.closers, s.region.Close)
	s.region.SetTraits(awssim.UsualDelays)
	if err := s.region.AddHostedZone(domain); err != nil {
		return fmt.Errorf("give the simulated region a hosted zone: %w", err)
	}
	s.region.AddBucket(bucket)
	url, stop, err := s.region.Listen("127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("start the simulated region: %w", err)
	}
	s.url = url
	s.closers = append(s.closers, stop)
	for key, value := range map[string]string{
		"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": "demo", "AWS_SECRET_ACCESS_KEY": "demo", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		if err := os.Setenv(key, value); err != nil {
			return fmt.Errorf("point the SDK at the simulated region: %w", err)
		}
	}
	s.repo, err = newRepository(s.dir)
	return err
}

// dial connects with instances, also by the names that load balancers have.
func (s *stage) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if host, port, err := net.SplitHostPort(address); err == nil {
		if found := s.region.LookupHost(host); len(found) > 0 {
			address = net.JoinHostPort(found[0].String(), port)
		}
	}
	return s.network.DialContext(ctx, network, address)
}

// close takes everything down, the last first.
func (s *stage) close() {
	for _, end := range slices.Backward(s.closers) {
		end()
	}
}

// calls is the number of AWS calls answered so far.
func (s *stage) calls() int {
	total := 0
	for _, c := range s.region.Calls() {
		total += c.Count
	}
	return total
}

// consoleUser is an AWS user with a console and no respect for the manifest.
func consoleUser(ctx context.Context, region string) (awsapi.Clients, error) {
	return awsapi.Load(ctx, awsapi.Options{Region: region, Guard: func(context.Context, string) error { return nil }, External: true})
}

// vandalise deletes a rule of the control-plane nodes' security group and shrinks the workers.
func (s *stage) vandalise(ctx context.Context, ids topology.Bindings, c desired.Cluster) ([]string, error) {
	clients, err := consoleUser(ctx, c.Region)
	if err != nil {
		return nil, err
	}
	rule, group := victims(c.Topology)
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

// victims are the rule that lets the load balancer in, or else any, and the workers.
func victims(t topology.Topology) (topology.SecurityGroupRule, topology.AutoScalingGroup) {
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

// witnesses watch the cluster from outside, by the names of its etcd members.
type witnesses struct {
	writer   *writer
	watchers []*watcher
	clients  []*clientv3.Client
	stop     context.CancelFunc
	done     sync.WaitGroup
}

// witness starts a client that writes to etcd main, and a watcher of each etcd cluster.
func (s *stage) witness(ctx context.Context) (*witnesses, error) {
	ctx, stop := context.WithCancel(ctx)
	w := &witnesses{stop: stop}
	for _, etcd := range []string{"main", "events"} {
		var endpoints []string
		for _, member := range []string{"a", "b", "c"} {
			endpoints = append(endpoints, "http://"+kopsnode.Member("ha.example.com", etcd, member)) // secured by who dials
		}
		client, err := s.etcdClient(endpoints)
		if err != nil {
			w.close()
			return nil, err
		}
		w.clients = append(w.clients, client)
		watcher := &watcher{name: etcd, endpoints: endpoints, client: client, dial: s.nodes.DialContext}
		w.watchers = append(w.watchers, watcher)
		w.done.Go(func() { watcher.run(ctx) })
		if etcd == "main" {
			w.writer = &writer{client: client}
			w.done.Go(func() { w.writer.run(ctx) })
		}
	}
	return w, nil
}

// etcdClient resolves the members' names anew for each connection, so that it finds
// the instance that carries the member now.
func (s *stage) etcdClient(endpoints []string) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return s.nodes.DialContext(ctx, "tcp", address)
		})},
	})
	if err != nil {
		return nil, fmt.Errorf("client of etcd: %w", err)
	}
	return client, nil
}

// testify ends the watch and says what was seen.
func (w *witnesses) testify(ctx context.Context) (WriteSummary, []EtcdSummary, error) {
	w.stop()
	w.done.Wait()
	written, err := w.writer.audit(ctx)
	var watched []EtcdSummary
	for _, watcher := range w.watchers {
		watched = append(watched, watcher.summary(ctx))
	}
	return written, watched, err
}

func (w *witnesses) close() {
	w.stop()
	w.done.Wait()
	for _, c := range w.clients {
		_ = c.Close()
	}
}
