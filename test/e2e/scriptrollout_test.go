package e2e

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorate/quorate/apply/rollout"
)

// expireCommand is: expire SERVICE CLUSTER
//
// It expires the timeouts of the cluster's rollout, by moving these times an hour into the past: the launch of each failing
// instance and, in rollout.json, the start of each failing watch, of each bake, and of each wait for evicted pods.
// The service is stopped during the edit, so that it cannot overwrite it, and is then restarted.
func expireCommand(ts *testscript.TestScript, neg bool, args []string) {
	requireUsage(ts, !neg && len(args) == 2, "expire SERVICE CLUSTER")
	service, path := args[0], "/state.example.com/.quorate/"+args[1]+"/rollout.json"
	endCommand(ts, false, []string{service, "TERM"})
	ts.Check(ts.Exec("request", "GET", path))
	var record rollout.Record
	ts.Check(json.Unmarshal([]byte(ts.ReadFile("stdout")), &record))
	for subject, watch := range record.Watches {
		if watch.Successes > 0 {
			continue
		}
		if strings.HasPrefix(subject, "i-") {
			ts.Check(ts.Exec("request", "POST", "/_age?by=1h&id="+subject))
		}
		if !watch.Since.IsZero() {
			watch.Since = watch.Since.Add(-time.Hour)
		}
	}
	for _, drain := range record.Removal.Drains {
		if !drain.FailingSince.IsZero() {
			drain.FailingSince = drain.FailingSince.Add(-time.Hour)
		}
	}
	for _, canary := range record.Canaries {
		if !canary.HealthySince.IsZero() {
			canary.HealthySince = canary.HealthySince.Add(-time.Hour)
		}
	}
	data, err := json.Marshal(record)
	ts.Check(err)
	ts.Check(ts.Exec("request", "PUT", path, string(data)))
	startCommand(ts, false, append([]string{service, "quorate"}, processes(ts)[service].cmd.Args[1:]...))
}
