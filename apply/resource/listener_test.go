package resource

import (
	"testing"

	"github.com/quorate/quorate/actual"
)

func TestListenerKeepsAWorkingTarget(t *testing.T) {
	type targets = map[string]actual.TargetState
	serving := targets{"i-1": actual.TargetHealthy, "i-2": actual.TargetUnhealthy}
	for name, c := range map[string]struct {
		before, after targets
		waits         bool
	}{
		"the new group is empty":          {serving, nil, true},
		"its target fails":                {serving, targets{"i-1": actual.TargetUnhealthy}, true},
		"it has only the broken instance": {serving, targets{"i-2": actual.TargetUnused}, true},
		"it has the instance that serves": {serving, targets{"i-1": actual.TargetUnused}, false},
		"it has another healthy instance": {serving, targets{"i-3": actual.TargetHealthy}, false},
		"nothing serves now":              {targets{"i-2": actual.TargetUnhealthy}, nil, false},
	} {
		if got := losesAllTargets(c.before, c.after); got != c.waits {
			t.Errorf("%s: waits = %t, want %t", name, got, c.waits)
		}
	}
}
