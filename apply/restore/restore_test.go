package restore

import (
	"testing"
	"time"

	"github.com/quorate/quorate/topology"
)

// A process that saves late must not make the next one write the command again.
func TestARestoreNeverMovesToAnEarlierPhase(t *testing.T) {
	var log Log
	for _, step := range []struct{ put, want Phase }{{Stopping, Stopping}, {Restoring, Restoring}, {Stopping, Restoring}, {Finished, Finished}, {Restoring, Finished}} {
		log.Put(Restore{Request: "backup", Phase: step.put})
		if len(log.Restores) != 1 || log.Last().Phase != step.want {
			t.Fatalf("after saving %s, the log is %+v; want one restore in %s", step.put, log, step.want)
		}
	}
}

// etcd-manager rejects a command with a field that it does not know. It has accepted this one.
func TestCommandHasTheFormatOfEtcdManager(t *testing.T) {
	r := Restore{Started: time.Unix(1, 0), Volumes: []topology.Volume{{EtcdCluster: "main"}, {EtcdCluster: "events"}}}
	const want = `{"restoreBackup":{"backup":"name","clusterSpec":{"etcdVersion":"3.5.31","memberCount":1}},"timestamp":"1000000000"}`
	if got := r.Command(Backup{Etcd: "main", Name: "name", EtcdVersion: "3.5.31"}); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
