package rotation

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

var servers = topology.AutoScalingGroup{Name: "master", Role: topology.ControlPlane}

// withTokenKeys returns a cluster whose service-account was written an hour ago. Its API servers were launched 50 and 30 minutes ago,
// and its worker a week ago.
func withTokenKeys(keys string) Cluster {
	cluster := atRest(keysets(keys, "*1")[:1])
	cluster.Keysets[0].Name = kopskeyset.ServiceAccount
	cluster.Want = mustTopology(template, workers, servers)
	cluster.State.Instances[0].Launched = now.AddDate(0, 0, -7)
	for _, age := range []time.Duration{30 * time.Minute, 50 * time.Minute} {
		server := topology.Instance{Group: servers.Ref(), Role: topology.ControlPlane, Launched: now.Add(-age)}
		cluster.State.Instances = append(cluster.State.Instances, server)
	}
	return cluster
}

func TestAStepOfServiceAccountWaitsUntilNoTokenIsRefused(t *testing.T) {
	const added, promoted = "*1 2", "1 *2"
	lastServer := now.Add(-30 * time.Minute)
	nextDay := lastServer.Add(24 * time.Hour)

	launchWorker := func(at time.Time) func(*Cluster) { return func(c *Cluster) { c.State.Instances[0].Launched = at } }
	addProvider := func(c *Cluster) {
		c.Want = mustTopology(template, workers, servers, topology.OIDCProvider{Issuer: "https://issuer.example.com"})
	}
	unchanged := func(*Cluster) {}

	for name, tt := range map[string]struct {
		keys  string
		edit  func(*Cluster)
		after time.Duration
		until time.Time // zero if it does not wait
	}{
		"an old worker":                  {keys: promoted, edit: unchanged, until: nextDay},
		"a day after the keyset's write": {keys: promoted, edit: unchanged, after: 23 * time.Hour, until: nextDay},
		"a day after the last server":    {keys: promoted, edit: unchanged, after: nextDay.Sub(now)},
		"a worker between two servers":   {keys: promoted, edit: launchWorker(lastServer.Add(-time.Minute)), until: nextDay},
		"a worker of unknown age":        {keys: promoted, edit: launchWorker(time.Time{}), until: nextDay},
		"every worker is younger":        {keys: promoted, edit: launchWorker(lastServer.Add(time.Minute))},
		"a warm pool has no pods":        {keys: promoted, edit: func(c *Cluster) { c.State.Instances[0].Lifecycle = "Warmed:Stopped" }},
		"another keyset":                 {keys: promoted, edit: func(c *Cluster) { c.Keysets[0].Name = peers }},

		"AWS verifies no tokens":    {keys: added, edit: unchanged},
		"AWS may lack the new key":  {keys: added, edit: addProvider, until: lastServer.Add(time.Hour)},
		"AWS has had time to fetch": {keys: added, edit: addProvider, after: 30 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := withTokenKeys(tt.keys)
			tt.edit(&cluster)
			cluster.At = now.Add(tt.after)
			step := cluster.Keysets[0].NextStep()
			id := requestConfirmation(confirm.Scope{Cluster: "a"}, step, cluster.Keysets).ID

			if offered := decide(Input{Cluster: cluster}, kopskeyset.Record{}).Wait; strings.Contains(offered.WithRemedy(), id) != tt.until.IsZero() {
				t.Errorf("the status says %q; want the step's ID only if it need not wait", offered.WithRemedy())
			}
			if got := decide(Input{Cluster: cluster}, kopskeyset.Record{}, id); got.Write.IsSet() != tt.until.IsZero() || !got.Wait.Until.Equal(tt.until) {
				t.Errorf("a commit: %s until %s, want a wait until %s", describe(got), got.Wait.Until, tt.until)
			}

			write, wait := Request(cluster, confirm.NewLedger(confirm.Scope{}, confirm.Record{}), step, cluster.Keysets)
			if write.IsSet() != tt.until.IsZero() || !wait.Until.Equal(tt.until) {
				t.Errorf("the command: %q until %s, want a wait until %s", wait, wait.Until, tt.until)
			}
		})
	}
}

func TestALeakedKeyNeedNotWaitForNewTokens(t *testing.T) {
	in := Input{Cluster: withTokenKeys("1 *2")}
	leaked, _ := decide(in, kopskeyset.Record{}).Wait.Args["confirm"].(string)
	if !strings.HasPrefix(leaked, "leaked-") {
		t.Fatalf("the wait offers %q", leaked)
	}

	// The ID ends only the wait. The step still asks whether the clients are ready.
	asked := decide(in, kopskeyset.Record{}, leaked).Wait
	if !asked.Is(condition.RotationLeftOpen) {
		t.Fatalf("with that ID, the step waits for %q", asked)
	}
	ids := strings.Split(asked.Args["confirm"].(string), ",")
	if got := describe(decide(in, kopskeyset.Record{}, ids...)); got != "write distrust service-account" {
		t.Errorf("with %v: %s", ids, got)
	}

	confirmations := confirm.NewLedger(confirm.Scope{Cluster: "a", ConfirmationIDs: []string{leaked}}, confirm.Record{})
	if write, wait := Request(in.Cluster, confirmations, kopskeyset.Distrust, in.Keysets); !write.IsSet() {
		t.Errorf("the command waits for %q", wait)
	}

	next := Input{Cluster: withTokenKeys("2 *3")}
	if got := decide(next, kopskeyset.Record{}, leaked); !got.Wait.Is(condition.RotationAwaitsTokens) {
		t.Errorf("the next rotation, with the same ID: %s", describe(got))
	}
}
