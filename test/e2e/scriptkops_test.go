package e2e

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
	"strconv"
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
	"google.golang.org/grpc"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/sim/simnet"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/testprocess"
)

var (
	kopsVersions = flag.String("kops-versions", kopsbin.DefaultVersion, "the versions of kops that TestKopsVersions runs, separated by spaces")
	kopsUpgrades = flag.String("kops-upgrades", "", "the upgrades that TestKopsUpgrades runs, as FROM:TO, separated by spaces")
)

// runWithKopsVersions runs the scripts in dir, with kops-VERSION installed for each version. versions maps the name of a script
// variable to the version that it holds.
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
// It sets the variables that kops needs when a script runs it directly. kops's downloads come from MIRROR.
func kopsEnvCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 0, "kops-env")
	downloads := kopstest.Downloads()
	for key, value := range map[string]string{
		"AWS_REGION": "us-east-1", "S3_REGION": "us-east-1", "S3_ACCESS_KEY_ID": "script", "S3_SECRET_ACCESS_KEY": "script",
		"KOPS_STATE_STORE": "s3://kops-state", "MIRROR": "http://" + downloads, "KOPS_BASE_URL": "http://" + downloads + "/" + kopsbin.DefaultVersion,
		"QUORATE_CHECKSUM_HOSTS": downloads,
	} {
		ts.Setenv(key, value)
	}
}

// install puts quorate, the default kops and the other programs into one folder, like a user's installation. It returns a setup
// function that adds the folder to a script's PATH, and shares the cache of kops's output with all other tests.
func install(t testing.TB, others map[string]string) func(*testscript.Env) error {
	t.Helper()
	return useInstallation(installPrograms(t, others), rendertest.CacheDir())
}

// useInstallation returns a setup function that adds bin to a script's PATH, and keeps kops's output in cacheDir.
func useInstallation(bin, cacheDir string) func(*testscript.Env) error {
	return func(env *testscript.Env) error {
		if err := setUpScriptEnv(env); err != nil {
			return err
		}
		env.Setenv("PATH", bin+string(filepath.ListSeparator)+env.Getenv("PATH"))
		cache := filepath.Join(env.Getenv("XDG_CACHE_HOME"), "quorate")
		shared := map[string]string{
			"kops":          cacheDir,
			"fields":        filepath.Join(cacheDir, "fields"),
			"kops-binaries": filepath.Join(bin, "cache"), // otherwise every script would hash kops
		}
		for name, dir := range shared {
			if err := errors.Join(os.MkdirAll(cache, 0o700), os.MkdirAll(dir, 0o700), os.Symlink(dir, filepath.Join(cache, name))); err != nil {
				return err
			}
		}
		return nil
	}
}

// installPrograms links the programs into a temporary folder, and returns its path.
func installPrograms(t testing.TB, others map[string]string) string {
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

// regionMain is the program region, which reads and changes AWS as another user would:
//
//	region bucket NAME    creates a bucket
//	region remove URL     deletes an object from a bucket
//	region turns LIMIT    prints who changed the groups, in order; see printWriterSequence
//	region role NAME      creates a role that anyone in the account may assume, with the policy from standard input
//	region watch-roles CLUSTER  checks until SIGTERM that each role allows what its groups need; see watchRoles
//	region grow GROUP     raises the maximum size of an Auto Scaling group
//	region lose CLUSTER   terminates a control-plane instance whose group still has the first launch template version
func regionMain() {
	ctx := context.Background()
	clients, err := awsapi.Load(ctx, awsapi.Options{Region: "us-east-1", Guard: func(context.Context, string) error { return nil }, External: true})
	exitOnError(err)
	switch name := os.Args[2]; os.Args[1] {
	case "bucket":
		_, err = clients.S3.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &name})
	case "remove":
		bucket, key, _ := strings.Cut(strings.TrimPrefix(name, "s3://"), "/")
		_, err = clients.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: &key})
	case "turns":
		err = printWriterSequence(ctx, clients, name)
	case "role":
		err = createRole(ctx, clients, name)
	case "watch-roles":
		err = watchRoles(ctx, clients, name)
	case "grow":
		_, err = clients.AutoScaling.UpdateAutoScalingGroup(ctx, &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &name, MaxSize: aws.Int32(9)})
	case "lose":
		err = terminateUnrolledControlPlaneNode(ctx, clients, name)
	default:
		err = fmt.Errorf("region has no command %q", os.Args[1])
	}
	exitOnError(err)
}

func createRole(ctx context.Context, clients awsapi.Clients, name string) error {
	policy, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	const trustPolicy = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::123456789012:root"}, "Action": "sts:AssumeRole"}]}`
	if _, err := clients.IAM.CreateRole(ctx, &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: aws.String(trustPolicy)}); err != nil {
		return err
	}
	_, err = clients.IAM.PutRolePolicy(ctx, &iam.PutRolePolicyInput{RoleName: &name, PolicyName: &name, PolicyDocument: aws.String(string(policy))})
	return err
}

func terminateUnrolledControlPlaneNode(ctx context.Context, clients awsapi.Clients, cluster string) error {
	groups, err := clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	if err != nil {
		return err
	}

	for _, g := range groups.AutoScalingGroups {
		name := aws.ToString(g.AutoScalingGroupName)
		isControlPlane, _ := filepath.Match("control-plane-*.masters."+cluster, name)
		if isControlPlane && launchedVersion(ctx, clients.EC2, g) == 1 {
			fmt.Println("lost the instance of", name)
			return terminateAndWait(ctx, clients, *g.Instances[0].InstanceId)
		}
	}
	return errors.New("every control-plane node has had its turn")
}

func terminateAndWait(ctx context.Context, clients awsapi.Clients, instance string) error {
	ids := []string{instance}
	if _, err := clients.EC2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: ids}); err != nil {
		return err
	}

	gone := ec2.NewInstanceTerminatedWaiter(clients.EC2, func(o *ec2.InstanceTerminatedWaiterOptions) {
		o.MinDelay, o.MaxDelay = writeInterval, writeInterval
	})
	return gone.Wait(ctx, &ec2.DescribeInstancesInput{InstanceIds: ids}, waitTimeout)
}

// writeMain is the program: write MANIFEST
//
// It writes to the cluster's main etcd until it gets SIGTERM, and fails if a write fails. At the end it prints the lowest number
// of members that were reachable, which scripts check.
func writeMain() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	exitOnError(writeUntilCanceled(ctx, os.Args[1]))
}

const (
	writeInterval = 50 * time.Millisecond
	// writeTimeout is how long a write may take. etcd needs a second or two to replace a dead leader.
	writeTimeout = 10 * time.Second
)

// etcdMain is the program: etcd MANIFEST put|get KEY
//
// put writes the key into the cluster's main etcd, with its name as the value. get prints the value.
func etcdMain() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cluster, err := readCluster(os.Args[1])
	exitOnError(err)
	etcd, err := dialEtcd(ctx, cluster)
	exitOnError(err)
	defer etcd.Close()
	if os.Args[2] == "put" {
		exitOnError(putWithRetry(etcd, os.Args[3]))
		return
	}
	found, err := etcd.Get(ctx, os.Args[3])
	exitOnError(err)
	for _, kv := range found.Kvs {
		fmt.Println(string(kv.Value))
	}
}

// readCluster returns the one cluster that a file or a folder describes.
func readCluster(path string) (desired.Cluster, error) {
	listing, _, err := layout.ListLocal(path)
	if err != nil {
		return desired.Cluster{}, err
	}

	var reader manifests.Reader
	clusters, problems := manifests.ValidClusters(reader.Read(listing, os.Getenv("KOPS_STATE_STORE")))
	if len(clusters) != 1 {
		return desired.Cluster{}, fmt.Errorf("%s has %d valid clusters, want 1: %v", path, len(clusters), problems)
	}
	return clusters[0], nil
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
			all, err := dialEtcdMembers(ctx, cluster)
			if err != nil || len(all) == 0 {
				return nil, errors.Join(errors.New("no member answers"), err)
			}
			closeAll(all[1:])
			return all[0], nil
		})},
	})
}

func writeUntilCanceled(ctx context.Context, manifest string) error {
	cluster, err := readCluster(manifest)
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
		if err := putWithRetry(etcd, fmt.Sprint("written/", n)); err != nil {
			return fmt.Errorf("write %d failed: %w", n, err)
		}
		longest = max(longest, time.Since(began))
		all, err := dialEtcdMembers(context.Background(), cluster)
		if err != nil {
			return err
		}
		closeAll(all)
		fewest = min(fewest, len(all))
		time.Sleep(writeInterval)
	}
	fmt.Printf("no write failed, and the longest took %s; never fewer than %d of 3 members\n", longest.Round(time.Millisecond), fewest)
	return nil
}

// putWithRetry retries a write until it is acknowledged or writeTimeout expires, as etcd clients do.
func putWithRetry(etcd *clientv3.Client, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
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

// dialEtcdMembers opens a connection to each reachable member of the main etcd. It bypasses the proxy, to which those ports are closed.
func dialEtcdMembers(ctx context.Context, cluster desired.Cluster) ([]net.Conn, error) {
	clients, err := loadClients()
	if err != nil {
		return nil, err
	}
	octet, err := strconv.ParseUint(os.Getenv("LOOPBACK"), 10, 8)
	if err != nil {
		return nil, err
	}
	controlPlane, err := clients.EC2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{
		{Name: aws.String("tag:KubernetesCluster"), Values: []string{cluster.Name}},
		{Name: aws.String("tag-key"), Values: []string{"k8s.io/role/control-plane"}},
		{Name: aws.String("instance-state-name"), Values: []string{"running"}},
	}})
	if err != nil {
		return nil, err
	}

	network := simnet.Network{Octet: byte(octet)}
	var all []net.Conn
	for _, reservation := range controlPlane.Reservations {
		for _, i := range reservation.Instances {
			if conn, err := network.DialContext(ctx, "tcp", *i.PrivateIpAddress+":4001"); err == nil {
				all = append(all, conn)
			}
		}
	}
	return all, nil
}

func closeAll(all []net.Conn) {
	for _, conn := range all {
		conn.Close()
	}
}
