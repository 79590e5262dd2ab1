//go:build machines

package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// testRestore destroys the nodes and the volumes of two zones, restores the cluster with one commit, and rolls its control plane.
func (c *cluster) testRestore(t *testing.T) {
	if len(c.spec.Zones) < 3 {
		t.Skip("it needs three control-plane nodes")
	}
	const listData = "kubectl -n data get configmaps,secrets -o 'jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.data.value}{\"\\n\"}{end}'"
	c.run(t, `kubectl create namespace data; kubectl -n data create secret generic password --from-literal value=swordfish
		for n in $(seq 20); do kubectl -n data create configmap before-$n --from-literal value=$n; done`)
	// As on any real cluster, the old kubelets watch from a revision that the restored etcd does not reach during the test.
	c.run(t, `kubectl create namespace churn
		for n in $(seq 2000); do printf '%s\n' --- 'apiVersion: v1' 'kind: ConfigMap' "metadata: {name: c$n}"; done | kubectl -n churn create -f - >/dev/null
		kubectl delete --raw /api/v1/namespaces/churn/configmaps >/dev/null`)
	backup, want, nodes := c.awaitBackup(t), c.run(t, listData), c.nodes(t, "")
	c.run(t, "kubectl -n data create configmap after --from-literal value=lost; kubectl -n data delete configmap before-1")

	for _, zone := range c.spec.Zones[1:] {
		m := c.host.find(func(m *instance) bool { return m.isControlPlane() && m.Zone == "us-east-1"+zone })
		volumes := m.Volumes(map[string]string{"k8s.io/role/control-plane": "1"})
		c.region.KillInstance(m.InstanceID)
		for _, v := range volumes {
			c.region.LoseVolume(v.ID)
		}
	}
	logf(t, "destroyed two zones")
	out, _ := c.shell(t.Context(), "quorate check clusters").CombinedOutput()
	logf(t, "quorate check:\n%s", out)

	c.spec.Restore = backup
	c.spec.Confirm = restoreID.FindString(c.run(t, "quorate backups clusters --backup "+backup))
	c.commit(t, c.spec, "Restore etcd")
	began := time.Now()
	eventually(t, func(ctx context.Context) error {
		_, err := c.tryRun(ctx, "kubectl get namespace data --request-timeout 5s")
		return err
	})
	logf(t, "the API is back after %s", time.Since(began).Round(time.Second))
	c.awaitStatus(t, `^success: .*restored `+backup)
	c.validate(t)

	if diff := cmp.Diff(want, c.run(t, listData)); diff != "" {
		t.Errorf("the restored data differs from the backup (-want +got):\n%s", diff)
	}
	if after := c.nodes(t, ""); len(after) != len(nodes) || len(subtract(nodes, after)) != len(nodes) {
		t.Errorf("nodes before = %v, after = %v; want the same number, all replaced", nodes, after)
	}
	sorted := func(line string) []string { return slices.Sorted(strings.FieldsSeq(c.run(t, line))) }
	servers := sorted(`kubectl get nodes -l node-role.kubernetes.io/control-plane -o 'jsonpath={..addresses[?(@.type=="InternalIP")].address}'`)
	if diff := cmp.Diff(servers, sorted("kubectl get endpointslice kubernetes -o 'jsonpath={..addresses[*]}'")); diff != "" {
		t.Errorf("the endpoints of the API are not the control-plane nodes (-want +got):\n%s", diff)
	}
	eventually(t, func(ctx context.Context) error { return placeOrder(ctx, c.shopHost) })

	c.run(t, "kubectl -n data create configmap after-restore --from-literal value=kept")
	want = c.run(t, listData)
	c.spec.RollControlPlaneAt = time.Now().UTC().Format(time.RFC3339)
	nodes = c.nodes(t, "")
	c.commit(t, c.spec, "Roll the control plane")
	c.awaitStatus(t, `^success: `)
	c.validate(t)
	if replaced := subtract(nodes, c.nodes(t, "")); len(replaced) != len(c.spec.Zones) {
		t.Errorf("the rollout replaced %v; want the control-plane nodes", replaced)
	}
	if diff := cmp.Diff(want, c.run(t, listData)); diff != "" {
		t.Errorf("the rollout after the restore changed the data (-want +got):\n%s", diff)
	}
}

var restoreID = regexp.MustCompile(`restore-[0-9a-f]{12}-\w+`)

var backupName = regexp.MustCompile(`/main/([^/]+)/_etcd_backup.meta$`)

// awaitBackup returns the name of a backup of etcd main that was started after this call.
func (c *cluster) awaitBackup(t *testing.T) (name string) {
	t.Helper()
	after := time.Now().Add(5 * time.Second).UTC().Format(time.RFC3339) // a backup's name contains its upload time
	eventually(t, func(context.Context) error {
		for _, url := range c.host.find((*instance).isControlPlane).List(fmt.Sprintf("s3://%s/%s/backups/etcd/main/", bucket, clusterName)) {
			if match := backupName.FindStringSubmatch(url); match != nil && match[1] > after {
				name = match[1]
				return nil
			}
		}
		return errors.New("there is no new backup")
	})
	logf(t, "backup %s", name)
	return name
}
