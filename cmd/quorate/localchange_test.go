package main

import (
	"encoding/json"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
	"github.com/quorate/quorate/sync/status"
)

// addService stores the status of a service that has other manifests than the fixture.
func (f pauseFixture) addService() {
	f.Helper()
	stored := status.Stored{Digest: "merged"}
	stored.Status.Commit = strings.Repeat("a", 40)
	stored.Status.Service.State = status.ServiceRunning
	f.must(state.Put(f.Context(), f.store, status.StoredFileName, stored))
}

// collectRecords returns the audit records that commands have left, as JSON.
func (f pauseFixture) collectRecords() string {
	f.Helper()
	pause, err := f.store.PauseState(f.Context())
	f.must(err)

	var text strings.Builder
	save := func(record audit.Record) error { return json.NewEncoder(&text).Encode(record) }
	f.must(state.CollectRecords(f.Context(), f.store, pause.NewestRecord, save))
	return text.String()
}

func TestThePrintedIDConfirmsStaleManifests(t *testing.T) {
	f := newPauseFixture(t)
	cluster := desired.Cluster{Name: "small.example.com", Region: "us-east-1", ConfigBase: "s3://state.example.com/small.example.com"}
	cmd := applyCommand()
	check := func() error {
		return newLocalChange(cmd, access.New(access.Config{}), cluster).checkServiceCommit(t.Context())
	}
	f.must(check())

	f.addService()
	err := check()
	if err == nil {
		t.Fatal("manifests that lack the service's commit need no confirmation")
	}

	id := regexp.MustCompile(`stale-\w+`).FindString(err.Error())
	f.must(cmd.Flags().Set("confirm", id))
	f.must(check())
}

func TestASecretOfAManagedClusterIsAuditedWithoutItsValue(t *testing.T) {
	manifest, err := os.ReadFile("../../test/e2e/testdata/small.yaml")
	if err != nil {
		t.Fatal(err)
	}
	f := newPauseFixture(t)
	f.writeManifest(string(manifest))
	f.must(os.WriteFile("config.json", []byte(`{"auths": "hunter2"}`), 0o600))
	const line = "secret dockerconfig --from config.json --force small.yaml"

	_, err = executeLine(t, line)
	f.must(err)
	if got := f.collectRecords(); got != "" {
		t.Errorf("a cluster without a service has records:\n%s", got)
	}

	f.addService()
	_, err = executeLine(t, line)
	f.must(err)

	got := f.collectRecords()
	want := regexp.MustCompile(`"arn:aws:.*quorate secret dockerconfig began outside a clone.*\n.*succeeded.*"PutObject","resource":"[^"]+","id":"\w`)
	if !want.MatchString(got) {
		t.Errorf("want %s in\n%s", want, got)
	}
	if strings.Contains(got, "hunter2") {
		t.Errorf("the records have the secret:\n%s", got)
	}
}

func TestApplyWaitsOnlyForAService(t *testing.T) {
	tests := map[string]struct {
		holder   lease.Record
		heldFor  time.Duration
		wantOpen bool
	}{
		"it waits for a reconcile": {
			holder:   lease.Record{Parent: "leader"},
			heldFor:  time.Minute,
			wantOpen: true,
		},
		"it gives up at the progress deadline": {
			holder:  lease.Record{Parent: "leader"},
			heldFor: time.Hour,
		},
		"it does not wait for another command": {
			heldFor: time.Minute,
		},
	}
	for name, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			runner := applier{cmd: &cobra.Command{}, applyOptions: applyOptions{interval: time.Second, progressDeadline: 20 * time.Minute}}
			runner.cmd.SetErr(io.Discard)

			began := time.Now()
			_, err := runner.awaitSession(t.Context(), func() (*sync.Session, error) {
				if time.Since(began) < tt.heldFor {
					return nil, &lease.HeldError{Record: tt.holder}
				}
				return &sync.Session{}, nil
			})
			if (err == nil) != tt.wantOpen {
				t.Errorf("%s: error = %v", name, err)
			}
		})
	}
}
