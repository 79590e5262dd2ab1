package resource

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestTokenIsEqualOnlyForTheSameRequest(t *testing.T) {
	moment := time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)
	at := func(d time.Duration) func() time.Time { return func() time.Time { return moment.Add(d) } }
	first := env{cluster: testCluster, commit: "c0ffee", now: at(0)}
	for _, c := range []struct {
		name   string
		tokens env
		ref    topology.Ref
		params any
		same   bool
	}{
		{"again a moment later", env{cluster: testCluster, commit: "c0ffee", now: at(tokenWindow - time.Second)}, aVPC().Ref(), "vpc-1", true},
		{"in the next window", env{cluster: testCluster, commit: "c0ffee", now: at(tokenWindow)}, aVPC().Ref(), "vpc-1", false},
		{"at another commit", env{cluster: testCluster, commit: "decaf", now: at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another cluster", env{cluster: "other.example.com", commit: "c0ffee", now: at(0)}, aVPC().Ref(), "vpc-1", false},
		{"for another resource", first, aDHCPOptions().Ref(), "vpc-1", false},
		{"with other parameters", first, aVPC().Ref(), "vpc-2", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			one, err1 := first.deriveToken(aVPC().Ref(), "vpc-1")
			two, err2 := c.tokens.deriveToken(c.ref, c.params)
			if err := errors.Join(err1, err2); err != nil {
				t.Fatal(err)
			}
			if (one == two) != c.same {
				t.Errorf("same = %v, want %v", one == two, c.same)
			}
			if len(one) > 64 {
				t.Errorf("the token has %d characters, but EC2 accepts at most 64", len(one))
			}
		})
	}
}

// tokensAtWindowStart returns client tokens whose clock is fixed at the start of a token window.
func tokensAtWindowStart() env {
	return env{cluster: testCluster, commit: "c0ffee", now: func() time.Time { return time.Time{} }}
}

// fakeIdempotentAPI returns the same resource ID for a repeated token, even if the resource has been deleted.
type fakeIdempotentAPI struct {
	idByToken map[string]string
	states    map[string]liveness
}

func (m fakeIdempotentAPI) create(token string) (string, error) {
	if _, seen := m.idByToken[token]; !seen {
		m.idByToken[token] = "nat-" + string(rune('a'+len(m.idByToken)))
	}
	return m.idByToken[token], nil
}

func (m fakeIdempotentAPI) checkLiveness(_ context.Context, id string) (liveness, error) {
	return m.states[id], nil
}

func TestTokenOfADeletedResourceIsReplaced(t *testing.T) {
	aws := fakeIdempotentAPI{map[string]string{}, map[string]liveness{}}
	tokens := tokensAtWindowStart()
	create := func() (string, error) {
		return tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.checkLiveness)
	}
	for _, want := range []string{"nat-a", "nat-b", "nat-c"} {
		for range 2 { // the second time is the next reconcile, after a lost response
			if got, err := create(); got != want || err != nil {
				t.Fatalf("createWithToken() = %s, %v; want %s", got, err, want)
			}
		}
		aws.states[want] = resourceDead
	}
	if len(aws.idByToken) != 3 {
		t.Errorf("%d resources were created, want 3", len(aws.idByToken))
	}
}

func TestCreateWithTokenWaitsUntilTheResourceIsVisible(t *testing.T) {
	aws := fakeIdempotentAPI{map[string]string{}, map[string]liveness{"nat-a": resourceNotVisible}}
	tokens := tokensAtWindowStart()
	id, err := tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, aws.checkLiveness)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || id != "nat-a" {
		t.Errorf("createWithToken() = %q, %v; want nat-a and a wait error", id, err)
	}
}

func TestCreateWithTokenLimitsItsAttempts(t *testing.T) {
	aws := fakeIdempotentAPI{map[string]string{}, map[string]liveness{}}
	tokens := tokensAtWindowStart()
	alwaysDead := func(context.Context, string) (liveness, error) { return resourceDead, nil }
	_, err := tokens.createWithToken(t.Context(), anElasticIP().Ref(), "input", aws.create, alwaysDead)
	if _, waits := errors.AsType[*condition.WaitError](err); !waits || len(aws.idByToken) != maxTokenAttempts {
		t.Errorf("got %v after %d attempts, want a wait error after maxTokenAttempts", err, len(aws.idByToken))
	}
}

func TestATokenThatEC2RemembersIsReplaced(t *testing.T) {
	aws := fakeIdempotentAPI{map[string]string{}, map[string]liveness{}}
	var remembered string
	create := func(token string) (string, error) {
		if remembered = cmp.Or(remembered, token); token == remembered {
			return "", &smithy.GenericAPIError{Code: "IdempotentParameterMismatch"}
		}
		return aws.create(token)
	}

	id, err := tokensAtWindowStart().createWithToken(t.Context(), anElasticIP().Ref(), "input", create, aws.checkLiveness)
	if id != "nat-a" || err != nil {
		t.Errorf("createWithToken() = %q, %v; want nat-a", id, err)
	}
}
