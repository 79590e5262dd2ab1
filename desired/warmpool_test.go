package desired

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestGroupWarmPoolOverridesClusterWarmPool(t *testing.T) {
	stopped := func(minSize, maxPrepared int) topology.WarmPool {
		return topology.WarmPool{State: topology.WarmPoolStopped, MinSize: minSize, MaxPrepared: maxPrepared}
	}
	for name, c := range map[string]struct {
		cluster, group string // the value of warmPool; empty omits the field
		want           topology.WarmPool
	}{
		"neither":                           {"", "", topology.WarmPool{}},
		"the cluster's":                     {"{minSize: 1, maxSize: 2}", "", stopped(1, 2)},
		"AWS's own bound":                   {"{}", "", stopped(0, topology.GroupMaximum)},
		"the group's":                       {"", "{minSize: 2}", stopped(2, topology.GroupMaximum)},
		"sizes left open are the cluster's": {"{minSize: 1, maxSize: 4}", "{minSize: 2}", stopped(2, 4)},
		"the cluster's is off":              {"{maxSize: 0}", "", topology.WarmPool{}},
		"only the group turns it on":        {"{maxSize: 0}", "{maxSize: 3}", stopped(0, 3)},
	} {
		t.Run(name, func(t *testing.T) {
			var edits []edit
			if c.cluster != "" {
				edits = append(edits, edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  warmPool: " + c.cluster + "\n"})
			}
			if c.group != "" {
				edits = append(edits, edit{"  minSize: 3\n  maxSize: 6\n", "  minSize: 3\n  maxSize: 6\n  warmPool: " + c.group + "\n"})
			}
			for _, g := range topology.Of[topology.AutoScalingGroup](renderOne(t, edits...).Topology) {
				want := topology.WarmPool{}
				if g.Role == topology.Worker {
					want = c.want
				}
				if diff := cmp.Diff(want, g.WarmPool); diff != "" {
					t.Errorf("%s (-want +got):\n%s", g.Name, diff)
				}
				if metrics := len(g.Metrics); metrics != 8 && want.IsZero() || metrics != 16 && !want.IsZero() {
					t.Errorf("%s has %d metrics, want 16 with a warm pool and 8 without", g.Name, metrics)
				}
			}
		})
	}
}

func TestWarmPoolLifecycleHookIsCreated(t *testing.T) {
	c := renderOne(t, edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  warmPool: {enableLifecycleHook: true, lifecycleHookTimeout: 900}\n"})
	var hooks []topology.LifecycleHook
	for _, h := range topology.Of[topology.LifecycleHook](c.Topology) {
		if h.Transition == topology.Launching {
			hooks = append(hooks, h)
		}
	}
	want := []topology.LifecycleHook{{
		Name: "kops-warmpool", Group: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.k.example.com"},
		Transition: topology.Launching, DefaultResult: "ABANDON", Heartbeat: 900, Ownership: topology.Owned,
	}}
	if diff := cmp.Diff(want, hooks); diff != "" {
		t.Errorf("hooks (-want +got):\n%s", diff)
	}
}

func TestALongerWarmPoolHookGivesNodesLongerToBecomeReady(t *testing.T) {
	for pool, want := range map[string]time.Duration{
		"{enableLifecycleHook: true}":                                         15 * time.Minute,
		"{enableLifecycleHook: true, lifecycleHookTimeout: 60}":               15 * time.Minute,
		"{enableLifecycleHook: true, lifecycleHookTimeout: 1800}":             35 * time.Minute,
		"{enableLifecycleHook: true, lifecycleHookTimeout: 1800, maxSize: 0}": 15 * time.Minute,
		"{lifecycleHookTimeout: 1800}":                                        15 * time.Minute,
	} {
		m := buildOne(t, edit{"  cloudProvider: aws\n", "  cloudProvider: aws\n  warmPool: " + pool + "\n"}).manifest
		if got := m.rollingUpdate(m.findGroup("nodes")).ReadyWithin; got != want {
			t.Errorf("%s: workers have %s, want %s", pool, got, want)
		}
		if got := m.rollingUpdate(m.findGroup("master-a")).ReadyWithin; got != topology.DefaultReadyWithin {
			t.Errorf("%s: the control plane has %s, want the default", pool, got)
		}
	}
}
