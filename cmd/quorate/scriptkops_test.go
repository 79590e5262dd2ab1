package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/net/proxy"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sim/rendertest"
	"github.com/quorate/quorate/sim/testprocess"
	"github.com/quorate/quorate/sync/access"
)

var (
	kopsVersions = flag.String("kops-versions", kopsbin.DefaultVersion, "the versions of kops that TestKopsVersions runs, separated by spaces")
	kopsUpgrades = flag.String("kops-upgrades", "", "the upgrades that TestKopsUpgrades runs, as FROM:TO, separated by spaces")
)

// runWithKopsVersions installs kops-VERSION for each of the versions, which are by the name of the variable that scripts find them in.
func runWithKopsVersions(t *testing.T, dir string, versions map[string]string, variables ...string) {
	t.Helper()
	t.Parallel()
	programs := map[string]string{}
	for name, version := range versions {
		program := "kops-" + version
		if programs[program] = testprocess.Kops(t); version != kopsbin.DefaultVersion {
			programs[program] = testprocess.Require(t, program)
		}
		variables = append(variables, name+"="+version)
	}
	setup := install(t, programs)
	runScripts(t, scriptParams(func(env *testscript.Env) error {
		env.Vars = append(env.Vars, variables...)
		return setup(env)
	}), dir)
}

// kopsEnvCommand is: kops-env
//
// It sets the variables that kops needs when a script runs it by hand. Its downloads come from MIRROR.
func kopsEnvCommand(ts *testscript.TestScript, neg bool, args []string) {
	usage(ts, !neg && len(args) == 0, "kops-env")
	downloads := kopstest.Downloads()
	for key, value := range map[string]string{
		"AWS_REGION": "us-east-1", "S3_REGION": "us-east-1", "S3_ACCESS_KEY_ID": "script", "S3_SECRET_ACCESS_KEY": "script",
		"KOPS_STATE_STORE": "s3://kops-state", "MIRROR": "http://" + downloads, "KOPS_BASE_URL": "http://" + downloads + "/" + kopsbin.DefaultVersion,
		"QUORATE_CHECKSUM_HOSTS": downloads,
	} {
		ts.Setenv(key, value)
	}
}

// install puts quorate into a folder with the default kops beside it, as people do, and with other programs. Scripts are
// set up to find them. They share the cache of kops's output with all other tests.
func install(t testing.TB, others map[string]string) func(*testscript.Env) error {
	t.Helper()
	bin := installed(t, others)
	return func(env *testscript.Env) error {
		if err := setup(env); err != nil {
			return err
		}
		env.Setenv("PATH", bin+string(filepath.ListSeparator)+env.Getenv("PATH"))
		cache := filepath.Join(env.Getenv("XDG_CACHE_HOME"), "quorate")
		shared := map[string]string{
			"kops":          rendertest.CacheDir(),
			"fields":        filepath.Join(rendertest.CacheDir(), "fields"),
			"kops-binaries": filepath.Join(bin, "cache"), // or every script would hash kops
		}
		for name, dir := range shared {
			if err := errors.Join(os.MkdirAll(cache, 0o700), os.MkdirAll(dir, 0o700), os.Symlink(dir, filepath.Join(cache, name))); err != nil {
				return err
			}
		}
		return nil
	}
}

// installed is the folder with the programs.
func installed(t testing.TB, others map[string]string) string {
	t.Helper()
	bin, programs := t.TempDir(), map[string]string{"kops": testprocess.Kops(t)}
	maps.Copy(programs, others)
	for name, program := range programs {
		if err := os.Symlink(program, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"quorate", simProgram} {
		if err := linkOrCopy(filepath.Join(testprocess.Quorate(t), name), filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	return bin
}

// regionMain is the program region, by which other people do something in AWS:
//
//	region bucket NAME    makes a bucket
//	region remove URL     removes an object from a bucket
//	region turns LIMIT    tells who changed the groups, one after another; see turns
//	region groups CLUSTER tells how its groups are
//	region role NAME      makes a role of that name that everybody may assume, with the policy on standard input
//	region grow GROUP     lets an Auto Scaling group have more instances
//	region lose CLUSTER   ends the instance of a control-plane node whose turn has not come: its group has the first template
func regionMain() {
	ctx := context.Background()
	clients, err := awsapi.Load(ctx, awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	leave(err)
	switch name := os.Args[2]; os.Args[1] {
	case "bucket":
		_, err = clients.S3.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &name})
	case "remove":
		bucket, key, _ := strings.Cut(strings.TrimPrefix(name, "s3://"), "/")
		_, err = clients.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
	case "turns":
		err = turns(ctx, clients, name)
	case "groups":
		err = printGroups(ctx, clients, name)
	case "role":
		err = role(ctx, clients, name)
	case "grow":
		_, err = clients.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &name, MaxSize: aws.Int32(9)})
	case "lose":
		err = lose(ctx, clients, name)
	}
	leave(err)
}

func role(ctx context.Context, clients awsapi.Clients, name string) error {
	policy, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	const everybody = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::123456789012:root"}, "Action": "sts:AssumeRole"}]}`
	if _, err := clients.IAM.CreateRole(ctx, &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: aws.String(everybody)}); err != nil {
		return err
	}
	_, err = clients.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: &name, PolicyName: &name, PolicyDocument: aws.String(string(policy))})
	return err
}

func lose(ctx context.Context, clients awsapi.Clients, cluster string) error {
	groups, err := clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	if err != nil {
		return err
	}
	for _, g := range groups.AutoScalingGroups {
		name := aws.ToString(g.AutoScalingGroupName)
		if master, _ := filepath.Match("control-plane-*.masters."+cluster, name); master && aws.ToString(g.LaunchTemplate.Version) == "1" {
			fmt.Println("lost the instance of", name)
			lost := []string{*g.Instances[0].InstanceId}
			if _, err := clients.EC2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: lost}); err != nil {
				return err
			}
			gone := ec2.NewInstanceTerminatedWaiter(clients.EC2, func(o *ec2.InstanceTerminatedWaiterOptions) { o.MinDelay, o.MaxDelay = writePause, writePause })
			return gone.Wait(ctx, &ec2.DescribeInstancesInput{InstanceIds: lost}, patience)
		}
	}
	return errors.New("every control-plane node has had its turn")
}

// writeMain is the program: write MANIFEST
//
// It writes into the cluster's main etcd until it is told to end. It fails if a write did, or if fewer than two
// members were there at any time.
func writeMain() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	leave(write(ctx, os.Args[1]))
}

const (
	writePause = 50 * time.Millisecond
	// writeLimit is when a write has failed. A leader that dies takes etcd a second or two.
	writeLimit = 10 * time.Second
)

// etcdMain is the program: etcd MANIFEST put|get KEY
//
// put writes the key into the cluster's main etcd, with its name as the value. get prints the value.
func etcdMain() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cluster, _, err := (&selection{paths: os.Args[1:2]}).loadSingleCluster(ctx, io.Discard)
	leave(err)
	etcd, err := dialEtcd(ctx, cluster)
	leave(err)
	defer etcd.Close()
	if os.Args[2] == "put" {
		leave(put(etcd, os.Args[3]))
		return
	}
	found, err := etcd.Get(ctx, os.Args[3])
	leave(err)
	for _, kv := range found.Kvs {
		fmt.Println(string(kv.Value))
	}
}

func dialEtcd(ctx context.Context, cluster desired.Cluster) (*clientv3.Client, error) {
	store, err := access.New(access.Config{}).Buckets(cluster).Open(ctx, cluster.ConfigBase)
	if err != nil {
		return nil, err
	}
	authority, err := kopskeys.Open(ctx, store, "", kopskeys.Etcd("main"))
	if err != nil {
		return nil, err
	}
	config := kopskeys.ClientTLSConfig(time.Now, authority)
	return clientv3.New(clientv3.Config{
		Endpoints: []string{"https://127.0.0.1"}, TLS: config, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			all, err := connect(ctx, cluster)
			if err != nil || len(all) == 0 {
				return nil, errors.Join(errors.New("no member answers"), err)
			}
			hangUp(all[1:])
			return all[0], nil
		})},
	})
}

func write(ctx context.Context, manifest string) error {
	cluster, _, err := (&selection{paths: []string{manifest}}).loadSingleCluster(ctx, io.Discard)
	if err != nil {
		return err
	}
	etcd, err := dialEtcd(ctx, cluster)
	if err != nil {
		return err
	}
	defer etcd.Close()
	fewest, longest := 3, time.Duration(0)
	for n := 1; ctx.Err() == nil; n++ {
		began := time.Now()
		if err := put(etcd, fmt.Sprint("written/", n)); err != nil {
			return fmt.Errorf("write %d failed: %w", n, err)
		}
		longest = max(longest, time.Since(began))
		all, err := connect(context.Background(), cluster)
		if err != nil {
			return err
		}
		hangUp(all)
		fewest = min(fewest, len(all))
		sleep(ctx, writePause)
	}
	fmt.Printf("no write failed, and the longest took %s; never fewer than %d of 3 members\n", longest.Round(time.Millisecond), fewest)
	return nil
}

// put tries until the write is acknowledged, as every client of etcd does.
func put(etcd *clientv3.Client, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeLimit)
	defer cancel()
	for {
		try, end := context.WithTimeout(ctx, time.Second)
		_, err := etcd.Put(try, key, key)
		end()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

var loadClients = sync.OnceValues(func() (awsapi.Clients, error) {
	return awsapi.Load(context.Background(), awsapi.Options{Region: "us-east-1"})
})

// connect opens a connection to each member of the main etcd that is there.
func connect(ctx context.Context, cluster desired.Cluster) ([]net.Conn, error) {
	clients, err := loadClients()
	if err != nil {
		return nil, err
	}
	socks, err := proxy.SOCKS5("tcp", strings.TrimPrefix(os.Getenv("PROXY"), "socks5://"), nil, proxy.Direct)
	if err != nil {
		return nil, err
	}
	masters, err := clients.EC2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		{Name: aws.String("tag:KubernetesCluster"), Values: []string{cluster.Name}},
		{Name: aws.String("tag-key"), Values: []string{"k8s.io/role/control-plane"}},
		{Name: aws.String("instance-state-name"), Values: []string{"running"}},
	}})
	if err != nil {
		return nil, err
	}
	var all []net.Conn
	for _, reservation := range masters.Reservations {
		for _, i := range reservation.Instances {
			if conn, err := socks.(proxy.ContextDialer).DialContext(ctx, "tcp", *i.PrivateIpAddress+":4001"); err == nil {
				all = append(all, conn)
			}
		}
	}
	return all, nil
}

func hangUp(all []net.Conn) {
	for _, conn := range all {
		conn.Close()
	}
}
