//go:build integration

package kopsnode

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/test/framework/kopsfiles"
	"github.com/quorate/quorate/test/framework/testprocess"
)

func TestMain(m *testing.M) {
	if code, isMember := Main(); isMember {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// speed is how many times faster than real time AWS and kops's components run.
const speed = 60

// testEnv is a simulated region with the network and the state store of a cluster. It starts without instances.
type testEnv struct {
	*kopsfiles.Cluster
	t       *testing.T
	region  *awssim.Region
	network simnet.Network
	ec2     *ec2.Client
	s3      *s3.Client
	subnets map[string]*string // by member
	log     *logRecorder
}

func newTestEnv(t *testing.T, members int) *testEnv {
	t.Helper()
	testprocess.Schedule(t)
	network, release, err := simnet.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	logs := &logRecorder{to: t.Output()}
	nodes, err := New(Config{Network: network, Speed: speed, Log: logs})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Close)
	region := awssim.New(awssim.Config{Clock: awssim.NewScaledClock(speed), Dir: t.TempDir(), Network: network, Boot: nodes.Boot})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	c := aws.Config{Region: "us-east-1", BaseEndpoint: &url, Credentials: credentials.NewStaticCredentialsProvider("AKIDSIMULATED", "secret", "")}
	cluster, err := kopsfiles.New("ha.example.com", "kops-state", members)
	if err != nil {
		t.Fatal(err)
	}
	s := &testEnv{
		Cluster: cluster, t: t, region: region, network: network, subnets: map[string]*string{}, log: logs,
		ec2: ec2.NewFromConfig(c), s3: s3.NewFromConfig(c, func(o *s3.Options) { o.UsePathStyle = true }),
	}
	must(s.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("kops-state")}))(t)
	vpc := must(s.ec2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: aws.String("172.20.0.0/16")}))(t).Vpc.VpcId
	for i, member := range []string{"a", "b", "c"} {
		s.subnets[member] = must(s.ec2.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{
			VpcId: vpc, AvailabilityZone: aws.String("us-east-1" + member), CidrBlock: aws.String(fmt.Sprintf("172.20.%d.0/24", i)),
		}))(t).Subnet.SubnetId
	}
	s.writeStateStore()
	return s
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func controlPlaneGroup(member string) string { return "control-plane-us-east-1" + member }

// writeStateStore writes the state store as kops update cluster does.
func (s *testEnv) writeStateStore() {
	for url, data := range s.Files([]string{controlPlaneGroup("a"), controlPlaneGroup("b"), controlPlaneGroup("c")}, []string{"nodes"}) {
		s.putObject(url, data)
	}
}

func (s *testEnv) putObject(url string, data []byte) {
	s.t.Helper()
	bucket, key, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	must(s.s3.PutObject(s.t.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(data)}))(s.t)
}

// listObjects returns the keys under an S3 URL, relative to that URL.
func (s *testEnv) listObjects(url string) (names []string) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	list := must(s.s3.ListObjectsV2(s.t.Context(), &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: &prefix}))(s.t)
	for _, o := range list.Contents {
		names = append(names, strings.TrimPrefix(*o.Key, prefix))
	}
	return names
}

// createVolumes creates the etcd volumes of a member.
func (s *testEnv) createVolumes(member string) {
	for _, e := range kopsfiles.Etcds {
		var tags []types.Tag
		for key, value := range s.VolumeTags(e, member, "a,b,c") {
			tags = append(tags, types.Tag{Key: &key, Value: &value})
		}
		must(s.ec2.CreateVolume(s.t.Context(), &ec2.CreateVolumeInput{
			AvailabilityZone: aws.String("us-east-1" + member), Size: aws.Int32(20), VolumeType: types.VolumeTypeGp3,
			TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeVolume, Tags: tags}},
		}))(s.t)
	}
}

// launch starts an instance with its group's current user data.
func (s *testEnv) launch(role, group, member string) (id string) {
	s.t.Helper()
	out := must(s.ec2.RunInstances(s.t.Context(), &ec2.RunInstancesInput{
		ImageId: aws.String("ami-0123456789abcdef0"), InstanceType: types.InstanceTypeT3Medium, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		SubnetId: s.subnets[member], UserData: aws.String(base64.StdEncoding.EncodeToString([]byte(s.UserData(role, group)))),
		TagSpecifications: []types.TagSpecification{{ResourceType: types.ResourceTypeInstance, Tags: []types.Tag{
			{Key: aws.String("KubernetesCluster"), Value: &s.Name}, {Key: aws.String("kops.k8s.io/instancegroup"), Value: &group},
		}}},
	}))(s.t)
	return *out.Instances[0].InstanceId
}

func (s *testEnv) launchControlPlane(member string) (id string) {
	return s.launch(kopsfiles.ControlPlane, controlPlaneGroup(member), member)
}

func (s *testEnv) terminate(id string) {
	must(s.ec2.TerminateInstances(s.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}}))(s.t)
}

func (s *testEnv) address(id string) netip.Addr {
	for _, i := range s.region.Instances() {
		if i.ID == id {
			return i.PrivateIP
		}
	}
	return netip.Addr{}
}

// dial checks that a port of an instance accepts connections.
func (s *testEnv) dial(id string, port int) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
	defer cancel()
	conn, err := s.network.DialContext(ctx, "tcp", fmt.Sprintf("%s:%d", s.address(id), port))
	if err == nil {
		conn.Close()
	}
	return err
}

// clientTLS returns a TLS configuration with an admin client certificate that the named CA issued.
func (s *testEnv) clientTLS(authority string) *tls.Config {
	s.t.Helper()
	k := s.Keysets[authority]
	key := must(k.Key(k.Primary))(s.t)
	pair := must(key.Issue(keyset.Subject{Name: "test", Organization: []string{"system:masters"}, Usages: keyset.Client}))(s.t)
	return &tls.Config{Certificates: []tls.Certificate{must(pair.TLS())(s.t)}, RootCAs: keyset.Pool(k.Trusted()), MinVersion: tls.VersionTLS12}
}

// etcdClient returns a client for the etcd member on an instance.
func (s *testEnv) etcdClient(e kopsfiles.Etcd, id string) *clientv3.Client {
	s.t.Helper()
	address := netip.AddrPortFrom(s.address(id), uint16(e.ClientPort)).String()
	c := must(clientv3.New(clientv3.Config{
		Endpoints: []string{"https://127.0.0.1"}, TLS: s.clientTLS("etcd-clients-ca"), Context: s.t.Context(), Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return s.network.DialContext(ctx, "tcp", address)
		})},
	}))(s.t)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// listMembers returns the member list as the etcd member on an instance reports it.
func (s *testEnv) listMembers(e kopsfiles.Etcd, id string) ([]*etcdserverpb.Member, error) {
	c := s.etcdClient(e, id)
	defer c.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Second)
	defer cancel()
	list, err := c.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	return list.Members, nil
}

func memberNames(members []*etcdserverpb.Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.Name)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// waitForMembers waits until every given instance reports exactly these members for both etcd clusters, and its API server is
// up.
func (s *testEnv) waitForMembers(members []string, ids ...string) {
	s.t.Helper()
	for _, e := range kopsfiles.Etcds {
		var want []string
		for _, m := range members {
			want = append(want, e.Prefix+"-"+m)
		}
		for _, id := range ids {
			s.eventually("etcd "+e.Name+" on "+id, func() error {
				got, err := s.listMembers(e, id)
				if err == nil && memberNames(got) != strings.Join(want, " ") {
					err = fmt.Errorf("members are %q, not %q", memberNames(got), want)
				}
				return err
			})
		}
	}
	for _, id := range ids {
		s.eventually("the API server on "+id, func() error { return s.dial(id, 443) })
	}
}

func (s *testEnv) eventually(what string, try func() error) {
	s.t.Helper()
	began := time.Now()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for err := try(); err != nil; err = try() {
		if time.Since(began) > 60*time.Second {
			s.t.Fatalf("timed out waiting for %s: %v", what, err)
		}
		select {
		case <-ticker.C:
		case <-s.t.Context().Done():
			s.t.Fatal(what, s.t.Context().Err())
		}
	}
	s.t.Logf("%s: after %v", what, time.Since(began).Round(time.Millisecond))
}

// put and get return functions for eventually that write and read an etcd key, as an API server does.
func put(c *clientv3.Client, key, value string) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(c.Ctx(), 2*time.Second)
		defer cancel()
		_, err := c.Put(ctx, key, value)
		return err
	}
}

func get(c *clientv3.Client, key, want string) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(c.Ctx(), 2*time.Second)
		defer cancel()
		r, err := c.Get(ctx, key)
		if err == nil && (len(r.Kvs) != 1 || string(r.Kvs[0].Value) != want) {
			err = errors.New(key + " has another value")
		}
		return err
	}
}

type member = etcdserverpb.Member

var errStillExists = errors.New("it is still there")

// deleteVolumes deletes the etcd volumes of a member. It fails while they are attached.
func (s *testEnv) deleteVolumes(member string) error {
	out := must(s.ec2.DescribeVolumes(s.t.Context(), &ec2.DescribeVolumesInput{Filters: []types.Filter{
		{Name: aws.String("availability-zone"), Values: []string{"us-east-1" + member}}, {Name: aws.String("tag-key"), Values: []string{"k8s.io/role/control-plane"}},
	}}))(s.t)
	for _, v := range out.Volumes {
		if _, err := s.ec2.DeleteVolume(s.t.Context(), &ec2.DeleteVolumeInput{VolumeId: v.VolumeId}); err != nil {
			return err
		}
	}
	return nil
}

func newKeyset(name string) (keyset.Keyset, error) { return keyset.New(name) }

// logRecorder records the nodes' log and copies it to the test's output.
type logRecorder struct {
	mu   sync.Mutex
	text strings.Builder
	to   io.Writer
}

func (l *logRecorder) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Write(p)
	return l.to.Write(p)
}

func (s *testEnv) checkLogContains(what string) error {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	if !strings.Contains(s.log.text.String(), what) {
		return errors.New("no node has said so")
	}
	return nil
}
