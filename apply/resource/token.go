package resource

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// tokenWindow is how long a client token is reused. A resource that a user has deleted can be created again afterwards.
const tokenWindow = 15 * time.Minute

// tokens derives the client tokens of one cluster at one commit. A token makes it safe for the SDK to retry a request. What
// keeps a later reconcile from creating a resource again is the creation log; see create.go.
//
// A token depends on the cluster, the commit, the resource, all parameters of the request, and the [tokenWindow]. It also
// depends on the ids that earlier tokens produced and that AWS shows as deleted or failed: a NAT gateway stays visible
// for an hour, and is replaced at once.
type tokens struct {
	cluster, commit string
	now             func() time.Time
}

func (e env) tokens() tokens { return tokens{e.cluster, e.commit, e.now} }

// token derives the token for the request that creates ref. what are its parameters without the token, and whatever else
// tells this creation from others.
func (t tokens) token(ref topology.Ref, what ...any) (string, error) {
	content, err := json.Marshal([]any{t.cluster, t.commit, ref, t.now().Truncate(tokenWindow).Unix(), what})
	if err != nil {
		return "", fmt.Errorf("derive a client token: %w", err)
	}
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:]), nil // 64 characters, which is EC2's limit
}

// life is what AWS shows of an id that a creating call answered with.
type life int

const (
	// alive is there, or on its way.
	alive life = iota
	// dead is shown as deleted: the answer was to an earlier call of the token.
	dead
	// unseen is not shown: made just now, or gone without a trace.
	unseen
)

// chain bounds how many dead predecessors are followed in one window.
const chain = 8

// make makes ref by a creating call that takes a token. It follows the chain of
// tokens past the dead, and returns an id together with a [condition.WaitError] if AWS does
// not show what it answered with.
func (t tokens) make(ctx context.Context, ref topology.Ref, input any, create func(token string) (string, error), lifeOf func(ctx context.Context, id string) (life, error)) (string, error) {
	var buried []string
	for range chain {
		token, err := t.token(ref, input, buried)
		if err != nil {
			return "", err
		}
		id, err := create(token)
		if err != nil {
			return "", WaitIfBusy(err, NotKnown("all that it needs"))
		}
		switch state, err := lifeOf(ctx, id); {
		case err != nil && state == dead:
			return "", err
		case err != nil && !awsapi.NotFound(err):
			return id, err
		case state == alive:
			return id, nil
		case err != nil, state == unseen:
			return id, condition.Wait(NotShown(id))
		}
		buried = append(buried, id)
	}
	return "", condition.Wait(condition.Of(condition.MadeAndDeleted, "ids", strings.Join(buried, ", ")))
}
