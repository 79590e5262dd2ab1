//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/quorate/quorate/sim/awssim"
)

// The control-plane node of lostZone moves to spareZone. Neither zone has workers.
const lostZone, spareZone = "c", "d"

var regionZones = []string{"us-east-1a", "us-east-1b", "us-east-1c", "us-east-1d"}

// testZoneLoss disconnects a running control-plane node, and moves it to a fourth zone with one commit. AWS cannot terminate the
// old instance until after it has been reconnected with its stale etcd members.
func (c *cluster) testZoneLoss(t *testing.T) {
	if len(c.spec.Zones) < 3 || !slices.Contains(c.spec.Zones, lostZone) {
		t.Skip("it needs three control-plane nodes, one of them in zone " + lostZone)
	}
	old := c.host.find(func(m *instance) bool { return m.isControlPlane() && m.Zone == "us-east-1"+lostZone })
	if old == nil {
		t.Fatal("no control-plane instance runs in zone " + lostZone)
	}
	var written atomic.Int64
	checkWrites := c.startOutageWriter(t, &written)
	allowTermination := c.blockTermination(t, "control-plane-"+lostZone+".masters."+clusterName)
	// Removing the link from the bridge drops packets silently, as a zone outage does.
	must(t, runCommands("ip link set "+old.link()+" nomaster"))
	logf(t, "cut off %s", old.InstanceID)

	c.spec.Zones = slices.DeleteFunc(slices.Clone(c.spec.Zones), func(zone string) bool { return zone == lostZone })
	c.spec.Zones, c.spec.Moved = append(c.spec.Zones, spareZone), true
	c.commit(t, c.spec, "Move the control-plane node to zone "+spareZone)
	c.awaitMembers(t)
	logf(t, "the members have moved")

	must(t, runCommands("ip link set "+old.link()+" master br0"))
	eventually(t, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", old.PrivateIP.String()+":10250") // its kubelet
		if err != nil {
			return err
		}
		return conn.Close()
	})
	logf(t, "%s is back, and still running", old.InstanceID)
	wantWrites := written.Load() + int64(2*time.Minute/requestInterval) // etcd-manager discovers peers once a minute
	eventually(t, func(context.Context) error {
		if written.Load() < wantWrites {
			return errors.New("too few writes succeed beside the old instance")
		}
		return nil
	})
	c.awaitMembers(t)

	allowTermination()
	c.awaitStatus(t, `^success: `)
	c.validate(t)
	c.awaitMembers(t)
	if c.host.find(func(m *instance) bool { return m == old }) != nil {
		t.Errorf("the old instance %s is still running; want it terminated", old.InstanceID)
	}
	checkWrites()
}

// awaitMembers waits until there is one API server in each zone of the manifest, and each one can use its etcd members.
func (c *cluster) awaitMembers(t *testing.T) {
	t.Helper()
	eventually(t, func(ctx context.Context) error {
		for _, zone := range c.spec.Zones {
			m := c.host.find(func(m *instance) bool { return m.isControlPlane() && m.Zone == "us-east-1"+zone })
			if m == nil {
				return errors.New("no control-plane instance runs in zone " + zone)
			}
			// An API server uses only the members on its own instance, and both reads are linearizable.
			kubectl := "kubectl --request-timeout 10s --tls-server-name kubernetes --server https://" + m.PrivateIP.String()
			if _, err := c.tryRun(ctx, kubectl+" get namespace default; "+kubectl+" get events -n default"); err != nil {
				return err
			}
		}
		return nil
	})
}

// blockTermination keeps AWS from terminating the instances of a group, until the returned function is called.
func (c *cluster) blockTermination(t *testing.T, group string) (allow func()) {
	t.Helper()
	api := autoscaling.New(autoscaling.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("http://" + endpoint), Credentials: awscredentials.NewStaticCredentialsProvider("AKIDOPERATOR", "secret", ""),
	})
	_, err := api.SuspendProcesses(t.Context(), &autoscaling.SuspendProcessesInput{
		AutoScalingGroupName: &group, ScalingProcesses: []string{"Terminate", "ReplaceUnhealthy", "HealthCheck"},
	})
	must(t, err)
	c.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
		if strings.HasPrefix(call.Operation, "TerminateInstance") || call.Operation == "DeleteAutoScalingGroup" {
			return awssim.Unavailable
		}
		return awssim.Proceed
	})
	allow = func() { c.region.SetIntercept(nil) }
	t.Cleanup(allow)
	return allow
}

// startOutageWriter is like startWriter, but allows requests to fail, because the load balancer takes a while to detect a
// disconnected node. The returned function checks that no acknowledged write was lost.
func (c *cluster) startOutageWriter(t *testing.T, written *atomic.Int64) (check func()) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", c.dir+"/.kube/config")
	must(t, err)
	config.QPS, config.NextProtos = -1, []string{"http/1.1"} // so that a request that times out closes its connection
	client, err := kubernetes.NewForConfig(config)
	must(t, err)
	namespace, err := client.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{GenerateName: "outage-"}}, metav1.CreateOptions{})
	must(t, err)
	configMaps := client.CoreV1().ConfigMaps(namespace.Name)
	var acknowledged []string
	stop := startClient(t, "API writes", func(ctx context.Context, n int) error {
		if _, err := configMaps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(n)}}, metav1.CreateOptions{}); err != nil {
			logf(t, "write %d was not acknowledged: %v", n, err)
		} else {
			acknowledged = append(acknowledged, fmt.Sprint(n))
			written.Add(1)
		}
		return nil
	})
	return func() {
		sent := len(stop())
		list, err := configMaps.List(t.Context(), metav1.ListOptions{})
		must(t, err)
		var stored []string
		for _, configMap := range list.Items {
			stored = append(stored, configMap.Name)
		}
		logf(t, "%d of %d writes were acknowledged", len(acknowledged), sent)
		if lost := subtract(acknowledged, stored); len(lost) > 0 || 2*len(acknowledged) < sent {
			t.Errorf("%d of %d writes were acknowledged, and %v were lost; want at least half acknowledged and none lost", len(acknowledged), sent, lost)
		}
	}
}
