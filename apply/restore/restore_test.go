package restore

import (
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A late save by one process must not make the next process write the restore command again.
func TestARestoreNeverMovesToAnEarlierPhase(t *testing.T) {
	var log Log
	log.Add(Restore{Request: "backup", Phase: Queued})
	for _, step := range []struct{ save, want Phase }{{Stopping, Stopping}, {Restoring, Restoring}, {Stopping, Restoring}, {Finished, Finished}, {Restoring, Finished}} {
		if err := log.Advance(Restore{Request: "backup", Phase: step.save}); err != nil || len(log.Restores) != 1 || log.Last().Phase != step.want {
			t.Fatalf("after saving %s, the log is %+v (%v); want one restore in %s", step.save, log, err, step.want)
		}
	}
}

func TestAQueuedRestoreEitherBeginsOrIsCanceled(t *testing.T) {
	for _, c := range []struct {
		first, second Phase
		want          error
	}{{Canceled, Stopping, ErrCanceled}, {Stopping, Canceled, ErrAlreadyStarted}} {
		log := Log{Restores: []Restore{{Phase: Queued}}}
		if err := log.Advance(Restore{Phase: c.first}); err != nil {
			t.Fatal(err)
		}
		if err := log.Advance(Restore{Phase: c.second}); !errors.Is(err, c.want) {
			t.Errorf("%s after %s: got %v; want %v", c.second, c.first, err, c.want)
		}
	}
}

// etcd-manager rejects a command that has an unknown field. It is known to accept this one.
func TestCommandHasTheFormatOfEtcdManager(t *testing.T) {
	r := Restore{Started: time.Unix(1, 0), Volumes: []topology.Volume{{EtcdCluster: "main"}, {EtcdCluster: "events"}}}
	const want = `{"restoreBackup":{"backup":"name","clusterSpec":{"etcdVersion":"3.5.31","memberCount":1}},"timestamp":"1000000000"}`
	if got := r.Command(Backup{Etcd: "main", Name: "name", EtcdVersion: "3.5.31"}); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}
