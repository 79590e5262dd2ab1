package awscall

import (
	"context"
	"errors"
	"testing"
	"time"
)

type grantingPermit struct{}

func (grantingPermit) Redeem(context.Context, string) (time.Time, error) { return time.Time{}, nil }

func TestOnlyAContextWithAPermitAllowsACall(t *testing.T) {
	permitted := WithPermit(t.Context(), grantingPermit{})

	for name, c := range map[string]struct {
		ctx                    context.Context
		wantFound, wantAllowed bool
	}{
		"no permit":          {ctx: t.Context()},
		"a permit":           {ctx: permitted, wantFound: true, wantAllowed: true},
		"a withdrawn permit": {ctx: WithoutPermit(permitted), wantFound: true},
	} {
		t.Run(name, func(t *testing.T) {
			permit, found := PermitFrom(c.ctx)
			if found != c.wantFound {
				t.Errorf("found = %t, want %t", found, c.wantFound)
			}

			_, err := permit.Redeem(c.ctx, "TerminateInstances")
			if _, isRejected := errors.AsType[*NoPermitError](err); isRejected == c.wantAllowed {
				t.Errorf("Redeem() = %v, want allowed = %t", err, c.wantAllowed)
			}
		})
	}
}
