package e2e

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/commitstatus"
)

// BenchmarkTakeover measures the time from kill -9 of the leader until the standby has made a change in AWS, with 10,000
// past statuses in the state store. It should be under 30 s, of which 20 s are the lease.
func BenchmarkTakeover(b *testing.B) {
	var total time.Duration
	var started time.Time
	params := scriptParams(install(b, nil))
	params.Dir = "testdata/bench"
	params.Cmds["stopwatch"] = func(ts *testscript.TestScript, _ bool, args []string) {
		if args[0] == "stop" {
			total += time.Since(started)
		}
		started = time.Now()
	}
	params.Cmds["past-statuses"] = func(ts *testscript.TestScript, _ bool, args []string) {
		count, err := strconv.Atoi(args[0])
		ts.Check(err)
		for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
			b.Setenv(name, ts.Getenv(name))
		}
		bucket, key, _ := strings.Cut(args[1], "/")
		objects, err := access.New(access.Config{}).WritableBuckets(desired.Cluster{Region: "us-east-1"}).OpenUnrestricted(b.Context(), "s3://"+bucket+"/.quorate")
		ts.Check(err)
		key = strings.TrimPrefix(key, ".quorate/")
		_, etag, err := objects.Get(b.Context(), key)
		ts.Check(err)
		_, err = objects.Put(b.Context(), key, pastStatuses(count), etag)
		ts.Check(err)
	}
	for b.Loop() {
		testscript.RunT(benchmarkScript{b}, params)
	}
	b.ReportMetric(total.Seconds()/float64(b.N), "s/takeover")
}

// pastStatuses returns a statuses.json that was never pruned. Up to about 12,000 entries fit in [kopsstore.MaxObject].
func pastStatuses(count int) []byte {
	var entries []map[string]any
	now := time.Now().UTC().Truncate(time.Second)
	for i := range count {
		entries = append(entries, map[string]any{"posts": 2, "firstPosted": now, "lastPosted": now, "last": commitstatus.Status{
			Commit: kopsstore.DigestOf(fmt.Append(nil, i)) + "00000000", Context: "quorate/apply/small.example.com", State: commitstatus.Success, Description: "applied 1 change; 89 resources", At: now,
		}})
	}
	data, _ := json.Marshal(map[string]any{"term": "earlier", "data": entries})
	return data
}

// benchmarkScript runs scripts one after another in a benchmark.
type benchmarkScript struct{ *testing.B }

func (b benchmarkScript) Run(_ string, script func(testscript.T)) { script(b) }
func (benchmarkScript) Parallel()                                 {}
func (benchmarkScript) Verbose() bool                             { return false }
