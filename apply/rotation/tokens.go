package rotation

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

const (
	// tokenRenewal is the age at which the kubelet has renewed a pod's token, whatever its lifetime (Kubernetes,
	// pkg/kubelet/token/token_manager.go). It renews one for AWS after 19 hours.
	tokenRenewal = 24 * time.Hour
	// keyCaching is how long STS is given to read the issuer's new keys. AWS names no time. This is the one for which an API server
	// lets its own list of keys be cached.
	keyCaching = time.Hour
)

// checkTokens returns the wait until a step of service-account refuses no pod's token, or zero. Every node must have the last step.
//
// Say only that keyset is promoted. No worker is replaced, so each pod keeps the token that the old key has signed. After distrust, it
// loses the API and AWS until the kubelet renews that token, and no commit can undo the step.
func checkTokens(in Cluster, confirmations *confirm.Ledger, step kopskeyset.Step, keysets []kopskeyset.State) condition.Condition {
	i := slices.IndexFunc(keysets, func(keyset kopskeyset.State) bool { return keyset.Name == kopskeyset.ServiceAccount })
	if i < 0 {
		return condition.Condition{}
	}
	keyset := keysets[i]

	// Nothing records when the last API server got the last step. It was no later than this.
	since := keyset.Modified
	nodes := slices.DeleteFunc(slices.Clone(in.State.Instances), func(node topology.Instance) bool { return node.IsGone() || node.IsInWarmPool() })
	for _, node := range nodes {
		if node.Role.ServesAPI() && node.Launched.After(since) {
			since = node.Launched
		}
	}
	mayHaveOldTokens := func(node topology.Instance) bool { return node.Role == topology.Worker && node.Launched.Before(since) }

	var until time.Time
	var event string
	switch {
	case step == kopskeyset.Promote && hasOIDCProvider(in):
		until = since.Add(keyCaching)
		event = "AWS has had time to read the new key"
	case step == kopskeyset.Distrust && slices.ContainsFunc(nodes, mayHaveOldTokens):
		until = since.Add(tokenRenewal)
		event = "all pods have renewed their tokens"
	}
	if !in.At.Before(until) {
		return condition.Condition{}
	}

	effect := "go on to " + string(step) + " before " + event + ", so that pods may lose access"
	override := confirmations.Add(confirmations.Request(confirm.LeakedKey, effect, string(step), keyset.Version(), confirm.TimeFact(keyset.Modified)))
	if override.Confirmed {
		return condition.Condition{}
	}

	ready := until.UTC().Format("Mon 2 Jan 15:04 MST")
	wait := condition.Of(condition.RotationAwaitsTokens, "step", step, "ready", ready, "event", event, "confirm", override.Value)
	return wait.WithPeriod(since, until)
}

// hasOIDCProvider reports whether AWS accepts the cluster's tokens.
func hasOIDCProvider(in Cluster) bool { return len(topology.Of[topology.OIDCProvider](in.Want)) > 0 }
