//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

// What nodeup logs when it has run its tasks, when kops-controller refuses it because its node is Ready, and when the stored
// configuration is not the one that the instance was launched with.
const (
	nodeupFinished   = "]: success"
	nodeupRefused    = "kops-controller returned status code 409"
	nodeupMismatched = "nodeup config hash mismatch"
)

// testReboot reboots nodes before and after a change of nodeLabels. The first reboots are the control.
//
// Instances share the host's kernel, so a reboot unloads no module. They have neither cloud-init nor volumes to mount.
func (c *cluster) testReboot(t *testing.T) {
	c.spec.Hooked = true
	c.commit(t, c.spec, "Add a group with a hook")
	c.awaitStatus(t, `^success: `)
	c.validate(t)

	controlPlane := c.findMember("control-plane-" + c.spec.Zones[0])
	worker := c.findMember("nodes")
	hooked := c.findMember("hooked")

	c.rebootReady(t, worker)
	wantUnits := c.rebootNotReady(t, worker, nodeupFinished)
	if units := c.rebootNotReady(t, hooked, nodeupFinished); !slices.Contains(units, "plain-hook.service") {
		t.Errorf("the hook of an unchanged node has not run after a reboot; the active units are %v", units)
	}

	// The hold keeps a node whose configuration has changed, to show what it would lose if it were relabeled.
	before := c.nodes(t, "")
	c.spec.Team = "shop"
	c.spec.HoldHooked = true
	c.commit(t, c.spec, "Add a label")
	c.awaitStatus(t, `^success: `)

	if diff := cmp.Diff(wantUnits, c.rebootNotReady(t, worker, nodeupMismatched)); diff != "" {
		t.Errorf("%s has other active units after a reboot (-unchanged +relabeled):\n%s", worker, diff)
	}
	c.rebootNotReady(t, controlPlane, nodeupFinished) // the cluster's new tag is not in its configuration
	if units := c.rebootNotReady(t, hooked, nodeupMismatched); slices.Contains(units, "plain-hook.service") {
		t.Error("the hook has run without nodeup, so its group need not roll")
	}

	c.spec.HoldHooked = false
	c.commit(t, c.spec, "Release the node with the hook")
	c.awaitStatus(t, `^success: `)
	c.validate(t)

	c.checkTeamLabel(t, c.spec.Team)
	if diff := cmp.Diff([]string{"node/" + hooked}, subtract(before, c.nodes(t, ""))); diff != "" {
		t.Errorf("replaced nodes (-want +got):\n%s", diff)
	}

	c.spec.Team = ""
	c.spec.Hooked = false
	c.commit(t, c.spec, "Remove the label and the group")
	c.awaitStatus(t, `^success: `)
	c.validate(t)
}

// findMember returns the ID of a running instance of an InstanceGroup.
func (c *cluster) findMember(group string) string {
	return c.host.find(func(m *instance) bool { return m.Tags[topology.TagGroup] == group }).InstanceID
}

// rebootReady reboots a worker faster than Kubernetes notices. kops-controller then refuses nodeup, whatever its hash.
func (c *cluster) rebootReady(t *testing.T, id string) {
	t.Helper()
	m := c.reboot(t, id, nodeupRefused)
	c.awaitRecovery(t, m)
}

// rebootNotReady reboots an instance so that nodeup gets its turn, and returns the units that are active in the end. Without help,
// nodeup races with the kubelet, which makes the node Ready.
func (c *cluster) rebootNotReady(t *testing.T, id, wantLog string) []string {
	t.Helper()
	m := c.host.find(func(m *instance) bool { return m.InstanceID == id })
	if !m.isControlPlane() {
		c.run(t, m.command("systemctl disable --now kubelet"))
		c.run(t, "kubectl wait --for condition=Ready=Unknown --timeout 3m node/"+id)
	}

	m = c.reboot(t, id, wantLog)
	if !m.isControlPlane() {
		c.run(t, m.command("systemctl enable --now kubelet"))
	}
	c.awaitRecovery(t, m)

	// Targets are left out, because multi-user.target waits for nodeup.
	list := m.command("systemctl list-units --type service,timer --state active --plain --no-legend") + " | cut -d' ' -f1"
	units := strings.Fields(c.run(t, list))
	logf(t, "%s has the active units %v", id, units)
	return units
}

// reboot cuts an instance's power and boots it again. It returns once nodeup has logged an outcome, which must be wantLog.
func (c *cluster) reboot(t *testing.T, id, wantLog string) *instance {
	t.Helper()
	old := c.host.find(func(m *instance) bool { return m.InstanceID == id })
	c.region.RebootInstance(id)
	<-old.Done()

	// journalctl cannot tell the boots apart, because the kernel and its boot ID stay.
	readLog := fmt.Sprintf("journalctl --unit kops-configuration --since @%d", time.Now().Unix())

	var m *instance
	var outcome string
	eventually(t, func(ctx context.Context) error {
		if m = c.host.find(func(m *instance) bool { return m.InstanceID == id }); m == nil {
			return errors.New("the instance has not started")
		}

		log, err := c.tryRun(ctx, m.command(readLog))
		if err != nil {
			return err
		}
		for _, outcome = range []string{nodeupMismatched, nodeupRefused, nodeupFinished} {
			if strings.Contains(log, outcome) {
				return nil
			}
		}
		return fmt.Errorf("nodeup has no outcome:\n%s", log)
	})

	logf(t, "%s of %s has rebooted, and nodeup says %q", id, m.Tags[topology.TagGroup], outcome)
	if outcome != wantLog {
		t.Errorf("nodeup on %s says %q; want %q", id, outcome, wantLog)
	}
	return m
}

// awaitRecovery waits until a rebooted instance reaches the shop's Service, its pods are ready, and the cluster is valid.
func (c *cluster) awaitRecovery(t *testing.T, m *instance) {
	t.Helper()

	// Kubernetes still shows the pods as ready, so ask the instance. Its rules for Services are gone until kube-proxy has run.
	eventually(t, func(ctx context.Context) error {
		address, err := c.tryRun(ctx, "kubectl get service shop --request-timeout 5s -o 'jsonpath={.spec.clusterIP}'")
		if err != nil {
			return err
		}
		_, err = c.tryRun(ctx, m.command("curl -fsS --max-time 5 http://"+address+"/order"))
		return err
	})

	c.run(t, "kubectl wait pods -A --for condition=Ready --timeout 5m --field-selector spec.nodeName="+m.InstanceID)
	c.validate(t)
}

// command returns a line for the operator's shell that runs a program on the instance.
func (m *instance) command(line string) string {
	return fmt.Sprintf("nsenter --target %d --all %s", m.pid, line)
}
