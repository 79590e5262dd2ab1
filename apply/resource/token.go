package resource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// tokenWindow is how long a client token is reused. After that, a resource that a user has deleted can be created again.
const tokenWindow = 15 * time.Minute

// clientTokens derives the idempotency tokens of one cluster at one commit. A token makes it safe for the SDK to retry a request.
// Later reconciles avoid duplicates differently: they read a list of recent create requests from the state store.
//
// A token depends on the cluster, the commit, the resource, all request parameters and the current [tokenWindow]. It also
// depends on the IDs of deleted or failed resources that earlier tokens returned. So a deleted NAT gateway is replaced at once,
// although it stays visible for an hour.
type clientTokens struct {
	cluster, commit string
	now             func() time.Time
}

func (e env) clientTokens() clientTokens {
	return clientTokens{cluster: e.cluster, commit: e.commit, now: e.now}
}

// derive returns the token for a request that creates ref. params are the request without its token, and anything else that
// distinguishes this creation from others.
func (t clientTokens) derive(ref topology.Ref, params ...any) (string, error) {
	content, err := json.Marshal([]any{t.cluster, t.commit, ref, t.now().Truncate(tokenWindow).Unix(), params})
	if err != nil {
		return "", fmt.Errorf("derive a client token: %w", err)
	}

	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]), nil // 64 characters, which is EC2's limit
}

// liveness is the state of the resource whose ID a create call returned.
type liveness int

const (
	// resourceLive means that the resource exists or is being created.
	resourceLive liveness = iota
	// resourceDead means that the resource has failed, or that the token was used before and its resource is now deleted, or is
	// an etcd volume that was taken away from its member.
	resourceDead
	// resourceNotVisible means that AWS does not list the resource. It is either very new or already purged.
	resourceNotVisible
)

// maxTokenAttempts limits how many tokens are tried for one creation when each returns a deleted resource.
const maxTokenAttempts = 8

// createWithToken calls create with a client token, and returns the ID of the resource. If the token returns a resource that has
// since been deleted, it retries with a new token. If AWS does not show the resource yet, it returns both the ID and a
// [condition.WaitError]. It also returns the ID if the resource's state cannot be read.
func (t clientTokens) createWithToken(
	ctx context.Context,
	ref topology.Ref,
	input any,
	create func(token string) (string, error),
	checkLiveness func(ctx context.Context, id string) (liveness, error),
) (string, error) {
	var deadIDs []string
	for range maxTokenAttempts {
		token, err := t.derive(ref, input, deadIDs)
		if err != nil {
			return "", err
		}

		// The token covers all parameters. So EC2 means that it has been used for a resource which is gone.
		id, err := create(token)
		if awscall.Code(err) == "IdempotentParameterMismatch" {
			deadIDs = append(deadIDs, "one whose ID is unknown")
			continue
		}
		if err != nil {
			return "", RequeueIfBusy(err, NotVisibleYet("a resource that it needs"))
		}

		state, err := checkLiveness(ctx, id)
		switch {
		case err != nil && state == resourceDead:
			return "", err
		case awscall.IsNotFound(err):
			return id, condition.Wait(NotVisibleYet(id))
		case err != nil:
			return id, fmt.Errorf("check the state of the new resource: %w", err)
		case state == resourceLive:
			return id, nil
		case state == resourceNotVisible:
			return id, condition.Wait(NotVisibleYet(id))
		}

		deadIDs = append(deadIDs, id)
	}
	return "", condition.Wait(condition.Of(condition.RepeatedlyDeleted, "ids", strings.Join(deadIDs, ", ")))
}
