package awssim_test

import (
	"context"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/sim/awssim"
)

// fakeBooter boots fake processes and sends each one to the booted channel.
type fakeBooter struct {
	booted chan *fakeProcess
}

type fakeProcess struct {
	awssim.Guest
	killed chan struct{}
	exited chan struct{}
	kill   sync.Once
}

func (p *fakeProcess) Kill()                 { p.kill.Do(func() { close(p.killed) }) }
func (p *fakeProcess) Done() <-chan struct{} { return p.exited }

func (b *fakeBooter) boot(_ context.Context, instance awssim.Guest) (awssim.Process, error) {
	p := &fakeProcess{Guest: instance, killed: make(chan struct{}), exited: make(chan struct{})}
	b.booted <- p
	return p, nil
}

func newFakeBooter() *fakeBooter { return &fakeBooter{booted: make(chan *fakeProcess, 16)} }

// receiveOrFail returns the next value from c. It fails the test after a timeout, which only a broken test reaches.
func receiveOrFail[T any](t *testing.T, c <-chan T, what string) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(10 * time.Second):
		t.Fatalf("timed out waiting for the %s", what)
		panic("unreachable")
	}
}

// waitUntil polls a condition that another goroutine makes true. It fails the test after a timeout.
func waitUntil(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); !condition(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
		time.Sleep(time.Millisecond)
	}
}

func TestInstanceBootsFromUserDataAndVolumes(t *testing.T) {
	booter := newFakeBooter()
	w := newWorld(t, func(c *awssim.Config) { c.Boot = booter.boot })
	net := w.network(t)
	etcdVolume := w.createVolume(t, "us-east-1a", "k8s.io/etcd/main", "a/a,b,c", "k8s.io/role/master", "1")
	otherZoneVolume := w.createVolume(t, "us-east-1b", "k8s.io/etcd/main", "b/a,b,c")
	w.createVolume(t, "us-east-1a", "unrelated", "1")
	in := launchInput(net.subnets[0])
	in.UserData = aws.String(base64.StdEncoding.EncodeToString([]byte("#cloud-config")))
	in.TagSpecifications = tagSpecs(types.ResourceTypeInstance, "Name", "a")
	id := *call(w.ec2.RunInstances(t.Context(), in)).must(t).Instances[0].InstanceId
	select {
	case <-booter.booted:
		t.Fatal("the guest booted while the instance was pending")
	default:
	}
	w.clock.Advance(30 * time.Second)

	p := receiveOrFail(t, booter.booted, "boot")
	if p.InstanceID != id || p.Zone != "us-east-1a" || p.PrivateIP.String() != "172.20.32.4" || string(p.UserData) != "#cloud-config" || p.Tags["Name"] != "a" {
		t.Errorf("guest = %+v, want the ID, zone, address, user data and tags of the launched instance", p.Guest)
	}
	volumes := p.Volumes(map[string]string{"k8s.io/etcd/main": "", "k8s.io/role/master": "1"})
	if len(volumes) != 1 || volumes[0].ID != etcdVolume || volumes[0].State != "available" {
		t.Errorf("volumes = %+v, want only the etcd volume of this zone, available", volumes)
	}
	_, err := p.Attach(otherZoneVolume, "/dev/xvdu")
	if err == nil || err.Error()[:len("InvalidVolume.ZoneMismatch")] != "InvalidVolume.ZoneMismatch" {
		t.Errorf("attaching a volume in another zone: got error %v, want InvalidVolume.ZoneMismatch", err)
	}
	dir := call(p.Attach(etcdVolume, "/dev/xvdu")).must(t)
	if again := call(p.Attach(etcdVolume, "/dev/xvdu")).must(t); again != dir {
		t.Errorf("second Attach returned %s, want the same directory as the first", again)
	}
	if err := os.WriteFile(filepath.Join(dir, "data"), []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}
	if v := w.describeVolume(t, etcdVolume); *v.Attachments[0].InstanceId != id || v.Attachments[0].State != types.VolumeAttachmentStateAttached {
		t.Errorf("volume = %+v, want it attached to the instance", v)
	}
	if got := p.Volumes(map[string]string{"k8s.io/etcd/main": ""}); got[0].AttachedTo != id || got[0].Device != "/dev/xvdu" {
		t.Errorf("volumes = %+v, want the first attached to the instance at /dev/xvdu", got)
	}
}

func TestVolumeIsReleasedOnlyAfterGuestExits(t *testing.T) {
	booter := newFakeBooter()
	w := newWorld(t, func(c *awssim.Config) { c.Boot = booter.boot })
	net := w.network(t)
	id := w.createVolume(t, "us-east-1a")
	first := w.instance(t, net.subnets[0])
	p := receiveOrFail(t, booter.booted, "boot")
	dir := call(p.Attach(id, "/dev/xvdu")).must(t)

	w.terminate(t, first)
	receiveOrFail(t, p.killed, "kill")
	w.clock.Advance(minutes(5))
	if i := w.describedInstance(t, first); i.State.Name != types.InstanceStateNameShuttingDown {
		t.Errorf("state while the process is still running = %s, want shutting-down", i.State.Name)
	}
	close(p.exited)
	waitUntil(t, "the instance is terminated", func() bool { return w.describedInstance(t, first).State.Name == types.InstanceStateNameTerminated })
	w.clock.Advance(10 * time.Second)

	second := w.instance(t, net.subnets[0])
	successor := receiveOrFail(t, booter.booted, "boot of the successor")
	if got := call(successor.Attach(id, "/dev/xvdu")).must(t); got != dir || successor.InstanceID != second {
		t.Errorf("successor %s got directory %s, want the second instance with directory %s", successor.InstanceID, got, dir)
	}
}

func TestVolumeDirectoryIsDeletedWithTheVolume(t *testing.T) {
	booter := newFakeBooter()
	w := newWorld(t, func(c *awssim.Config) { c.Boot = booter.boot })
	id := w.createVolume(t, "us-east-1a")
	w.instance(t, w.network(t).subnets[0])
	dir := call(receiveOrFail(t, booter.booted, "boot").Attach(id, "/dev/xvdu")).must(t)
	call(w.ec2.DetachVolume(t.Context(), &ec2.DetachVolumeInput{VolumeId: &id})).must(t)
	w.clock.Advance(10 * time.Second)
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("the volume's directory is missing after DetachVolume: %v", err)
	}
	call(w.ec2.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &id})).must(t)
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("stat of the volume's directory after DeleteVolume: got error %v, want it not to exist", err)
	}
}

func TestZoneFailureStopsItsInstancesAndNoOthers(t *testing.T) {
	booter := newFakeBooter()
	w := newWorld(t, func(c *awssim.Config) { c.Boot = booter.boot })
	net := w.network(t)
	w.instance(t, net.subnets[0])
	inZone := receiveOrFail(t, booter.booted, "boot")
	w.instance(t, net.subnets[1])
	otherZone := receiveOrFail(t, booter.booted, "boot")

	w.ZoneDown("us-east-1a")
	receiveOrFail(t, inZone.killed, "kill")
	select {
	case <-otherZone.killed:
		t.Error("an instance in another zone was killed")
	default:
	}
	close(inZone.exited)
	w.ZoneUp("us-east-1a")
	if again := receiveOrFail(t, booter.booted, "second boot"); again.InstanceID != inZone.InstanceID || again.PrivateIP != inZone.PrivateIP {
		t.Errorf("booted %s, want the same instance with the same address as before the outage", again.InstanceID)
	}
	w.RebootInstance(otherZone.InstanceID)
	receiveOrFail(t, otherZone.killed, "kill")
	select {
	case <-booter.booted:
		t.Error("the instance booted again before its previous process had exited")
	default:
	}
	close(otherZone.exited)
	receiveOrFail(t, booter.booted, "reboot")
}

func TestInstancesReportBootError(t *testing.T) {
	bootErr := errors.New("no etcd volume")
	w := newWorld(t, func(c *awssim.Config) {
		c.Boot = func(context.Context, awssim.Guest) (awssim.Process, error) { return nil, bootErr }
	})
	w.instance(t, w.network(t).subnets[0])
	waitUntil(t, "the boot has failed", func() bool { return w.Instances()[0].BootError != nil })
	if i := w.Instances()[0]; i.State != "running" || i.Up || !errors.Is(i.BootError, bootErr) {
		t.Errorf("instance = %+v, want it running, not up, and with the boot error", i)
	}
}

func TestClosedRegionStopsAllInstances(t *testing.T) {
	booter := newFakeBooter()
	w := newWorld(t, func(c *awssim.Config) { c.Boot = booter.boot })
	net := w.network(t)
	for _, s := range net.subnets {
		w.instance(t, s)
		p := receiveOrFail(t, booter.booted, "boot")
		go func() {
			<-p.killed
			close(p.exited)
		}()
	}
	w.Close()
	for _, i := range w.Instances() {
		if i.Up {
			t.Errorf("instance %s is still up after Close", i.ID)
		}
	}
}
