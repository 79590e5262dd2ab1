package upgradepath

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// exampleAtVersion returns the HA example at a Kubernetes version, with the given annotations on its Cluster.
func exampleAtVersion(t *testing.T, version, annotations string) desired.Cluster {
	t.Helper()
	text := strings.Replace(string(examples.HA), "kubernetesVersion: v1.34.2", "kubernetesVersion: "+version, 1)
	if annotations != "" {
		text = strings.Replace(text, "name: ha.example.com\n", "name: ha.example.com\n  annotations: {"+annotations+"}\n", 1)
	}
	c := sketchtest.Cluster(t, text)
	var err error
	if c.UpgradeSteps, err = ResolveVersions(t.Context(), kopsnode.FetchChannel, c, []int{32, 33, 34, 35}, nil); err != nil {
		t.Fatal(err)
	}
	return c
}

// stateWithVersions returns the actual state of the HA example. controlPlane lists the version of each control-plane instance in
// zone order, and workers those of the worker instances. A version in parentheses is the pinned version of a group that has no
// instance, and "?" is an unknown version.
func stateWithVersions(t *testing.T, controlPlane, workers string) (topology.Topology, []topology.Instance) {
	t.Helper()
	example := exampleAtVersion(t, "v1.34.2", "").Topology
	var resources []topology.Resource
	var instances []topology.Instance
	missing := map[topology.Ref]bool{}
	versions := strings.Fields(controlPlane)
	for _, r := range example.All() {
		group, ok := r.(topology.AutoScalingGroup)
		if !ok {
			if slices.ContainsFunc(topology.Dependencies(r), func(ref topology.Ref) bool { return missing[ref] }) {
				continue
			}
			resources = append(resources, r)
			continue
		}
		runs := strings.Fields(workers)
		if group.Role == topology.ControlPlane {
			runs, versions = versions[:1], versions[1:]
		}
		for _, version := range runs {
			if pinned, lost := strings.CutPrefix(version, "("); lost {
				group.KubernetesVersion = strings.TrimSuffix(pinned, ")")
				continue
			}
			group.KubernetesVersion = version
			instances = append(instances, topology.Instance{ID: fmt.Sprintf("i-%d", len(instances)), Group: group.Ref(), Role: group.Role, State: "running", KubernetesVersion: strings.TrimPrefix(version, "?")})
		}
		if missing[group.Ref()] = len(runs) == 0; len(runs) > 0 {
			resources = append(resources, group)
		}
	}
	have, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return have, instances
}

func TestControlPlaneIsUpgradedOneMinorVersionAtATime(t *testing.T) {
	const workersBlocked, workersProceed = "nodes stay", ""
	for name, c := range map[string]struct {
		controlPlane, workers string
		want                  string // the version in the manifest
		upgradeStep           string // the expected version for this reconcile, and the description of the upgrade step
		blocked               string
	}{
		"nothing to climb":                     {"1.34.2 1.34.2 1.34.2", "1.34.2", "v1.34.2", "v1.34.2", workersProceed},
		"one step is no upgrade step":          {"1.33.1 1.33.1 1.33.1", "1.33.1", "v1.34.2", "v1.34.2", workersProceed},
		"a step that began":                    {"1.34.2 1.33.1 1.33.1", "1.33.1", "v1.34.2", "v1.34.2", workersProceed},
		"two upgrade steps":                    {"1.32.1 1.32.1 1.32.1", "1.32.1", "v1.34.2", "1.33.13; upgrade step 1 of 2: v1.33.13 now, then v1.34.2", workersBlocked},
		"three upgrade steps":                  {"1.31.1 1.31.1 1.31.1", "1.31.1", "v1.34.2", "1.32.13; upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2", workersBlocked},
		"an upgrade step that began":           {"1.32.13 1.31.1 1.31.1", "1.31.1", "v1.34.2", "1.32.13; upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2", workersBlocked},
		"the next one":                         {"1.32.13 1.32.13 1.32.13", "1.31.1", "v1.34.2", "1.33.13; upgrade step 2 of 3: v1.33.13 now, then v1.34.2", workersBlocked},
		"the last one":                         {"1.33.13 1.33.13 1.33.13", "1.31.1", "v1.34.2", "v1.34.2; upgrade step 3 of 3: v1.34.2 now", workersProceed},
		"workers at the end":                   {"1.34.2 1.34.2 1.34.2", "1.31.1", "v1.34.2", "v1.34.2", workersProceed},
		"another patch is no step":             {"1.33.1 1.33.9 1.33.1", "1.33.1", "v1.34.2", "v1.34.2", workersProceed},
		"workers that are three behind follow": {"1.34.4 1.33.13 1.33.13", "1.32.1", "v1.36.1", "1.34.4; upgrade step 2 of 4: v1.34.4 now, then v1.35.4, v1.36.1", workersBlocked},
		"before they would be four behind":     {"1.34.4 1.34.4 1.34.4", "1.32.1", "v1.36.1", "1.35.4; upgrade step 3 of 4: v1.35.4 now, then v1.36.1", workersProceed},
		"and the others wait for them":         {"1.35.4 1.35.4 1.35.4", "1.35.4 1.32.1", "v1.36.1", "1.35.4; upgrade step 3 of 4: v1.35.4 now, then v1.36.1", workersProceed},
		"until all have followed":              {"1.35.4 1.35.4 1.35.4", "1.35.4 1.35.4", "v1.36.1", "v1.36.1", workersProceed},
		"workers older than they may be now":   {"1.34.1 1.34.2 1.34.1", "1.31.1", "v1.35.1", "1.34.2; upgrade step 3 of 4: v1.34.2 now, then v1.35.1", workersProceed},
		"workers that nobody knows":            {"1.32.1 1.32.1 1.32.1", "?", "v1.34.2", "1.32.1; upgrade step 1 of 3: v1.32.1 now, then v1.33.13, v1.34.2", workersProceed},
		"a group without an instance stays":    {"1.32.13 1.32.13 (1.32.13)", "1.31.1", "v1.34.2", "1.32.13; upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2", workersBlocked},
		"and comes back as the others":         {"1.33.13 1.33.13 (1.32.13)", "1.32.1", "v1.34.2", "1.33.13; upgrade step 1 of 2: v1.33.13 now, then v1.34.2", workersBlocked},
		"one that is being replaced":           {"(1.33.13) 1.32.13 1.32.13", "1.32.1", "v1.34.2", "1.33.13; upgrade step 1 of 2: v1.33.13 now, then v1.34.2", workersBlocked},
		"nobody skips while it is away":        {"(1.32.13)", "1.31.1", "v1.34.2", "1.32.13; upgrade step 1 of 3: v1.32.13 now, then v1.33.13, v1.34.2", workersBlocked},
		"nobody knows where it is":             {"? ? ?", "?", "v1.34.2", "v1.34.2", workersProceed},
		"back is refused elsewhere":            {"1.35.1 1.35.1 1.35.1", "1.35.1", "v1.34.2", "v1.34.2", workersProceed},
		"too old for anybody to know":          {"1.29.1 1.29.1 1.29.1", "1.29.1", "v1.34.2", "v1.34.2", workersProceed},
	} {
		t.Run(name, func(t *testing.T) {
			controlPlane := c.controlPlane
			for len(strings.Fields(controlPlane)) < 3 {
				controlPlane += " ?" // a group with an unknown version
			}
			have, instances := stateWithVersions(t, controlPlane, c.workers)
			stage := Next(exampleAtVersion(t, c.want, ""), actual.State{Topology: have, Instances: instances})
			at, upgradeStep, blocked := stage.Cluster, stage.Step, stage.Deferred
			got := at.KubernetesVersion
			if upgradeStep != nil {
				got += "; " + upgradeStep.String()
			}
			if got != c.upgradeStep {
				t.Errorf("version and upgrade step = %s, want %s", got, c.upgradeStep)
			}
			if names := slices.Collect(maps.Keys(blocked)); (len(names) > 0) != (c.blocked == workersBlocked) {
				t.Errorf("blocked groups = %v, want some only if the workers must wait", blocked)
			}
		})
	}
}

func TestTheManifestMayNameTheUpgradeSteps(t *testing.T) {
	have, instances := stateWithVersions(t, "1.31.1 1.31.1 1.31.1", "1.31.1")
	stage := Next(exampleAtVersion(t, "v1.34.2", `quorate.dev/upgrade-steps: "1.32.9, v1.33.5"`), actual.State{Topology: have, Instances: instances})
	at, upgradeStep := stage.Cluster, stage.Step
	if diff := cmp.Diff([]string{"1.32.9", "upgrade step 1 of 3: v1.32.9 now, then v1.33.5, v1.34.2"}, []string{at.KubernetesVersion, upgradeStep.String()}); diff != "" {
		t.Error(diff)
	}
}

func TestTheControlPlaneWaitsForNodesOfKarpenterThatWouldBeTooOld(t *testing.T) {
	for _, c := range []struct{ kubelet, stored, want string }{
		{"v1.32.1", "1.35.4", "1.35.4"}, {"v1.33.1", "1.35.4", "v1.36.1"}, {"", "1.33.1", "v1.36.1"}, {"", "1.32.1", "1.35.4"},
	} {
		have, instances := stateWithVersions(t, "1.35.4 1.35.4 1.35.4", "1.35.4")
		instances = append(instances, topology.Instance{ID: "i-pool", NodePool: "pool", State: "running", KubernetesVersion: c.kubelet})
		resources := []topology.Resource{topology.StoreFile{Path: "igconfig/node/pool/nodeupconfig.yaml", Content: "KubernetesVersion: " + c.stored}}
		for _, r := range have.All() {
			resources = append(resources, r)
		}
		have, err := topology.New(resources...)
		if err != nil {
			t.Fatal(err)
		}
		if at := Next(exampleAtVersion(t, "v1.36.1", ""), actual.State{Topology: have, Instances: instances}).Cluster; at.KubernetesVersion != c.want {
			t.Errorf("%+v: next version = %s", c, at.KubernetesVersion)
		}
	}
}

func TestNewWorkerGroupWaitsForTheControlPlaneUpgrade(t *testing.T) {
	for controlPlane, wait := range map[string]bool{"1.33.1 1.33.1 1.33.1": true, "1.34.2 1.34.2 1.33.1": true, "1.34.2 1.34.2 1.34.2": false} {
		have, instances := stateWithVersions(t, controlPlane, "")
		blocked := Next(exampleAtVersion(t, "v1.34.2", ""), actual.State{Topology: have, Instances: instances}).Deferred
		if why := blocked[topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.ha.example.com"}]; (why == "it is created when all API servers run v1.34.2, because a kubelet must not be newer than the API servers") != wait {
			t.Errorf("control-plane nodes at %s: unexpected reason %q for blocking the workers", controlPlane, why)
		}
	}
}

func TestUpgradeStepsDoNotFollowTheChannelOnceTheyAreKnown(t *testing.T) {
	c := exampleAtVersion(t, "v1.36.1", "")
	c.UpgradeSteps, c.ReviewedSteps = map[int]string{32: "1.32.1"}, map[int]string{32: "1.32.3", 33: "1.33.3", 34: "1.34.3"}
	got, err := ResolveVersions(t.Context(), kopsnode.FetchChannel, c, []int{32, 33, 34, 35}, map[int]string{32: "1.32.2", 33: "1.33.2"})
	if diff := cmp.Diff(map[int]string{32: "1.32.1", 33: "1.33.2", 34: "1.34.3", 35: "1.35.4"}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	if _, err := ResolveVersions(t.Context(), kopsnode.FetchChannel, c, []int{31}, nil); err == nil || !strings.Contains(err.Error(), "quorate.dev/upgrade-steps") {
		t.Errorf("for a step that the channel lacks, error = %v, want it to mention quorate.dev/upgrade-steps", err)
	}
}

func TestHeldNodesBlockAnUpgradeBeyondTheSkew(t *testing.T) {
	for name, c := range map[string]struct {
		held                  topology.Role
		controlPlane, workers string
		blockers              int
	}{
		"kubelets would be three behind": {topology.Worker, "1.34.2 1.34.2 1.34.2", "1.32.1", 0},
		"they would be four behind":      {topology.Worker, "1.34.2 1.34.2 1.34.2", "1.34.2 1.31.1", 1},
		"the same in a later step":       {topology.Worker, "1.31.1 1.31.1 1.31.1", "1.31.1", 1},
		"they are not held":              {topology.Bastion, "1.34.2 1.34.2 1.34.2", "1.31.1", 0},
		"two API servers are left":       {topology.ControlPlane, "1.35.5 1.34.2 1.34.2", "1.34.2", 2},
		"they lack only a patch":         {topology.ControlPlane, "1.35.1 1.35.1 1.35.1", "1.35.1", 0},
	} {
		have, instances := stateWithVersions(t, c.controlPlane, c.workers)
		want := exampleAtVersion(t, "v1.35.5", "")
		want.Rolling = map[topology.Ref]topology.RollingUpdate{}
		for _, group := range topology.Of[topology.AutoScalingGroup](have) {
			want.Rolling[group.Ref()] = topology.RollingUpdate{Held: group.Role == c.held}
		}

		if got := FindBlockingHolds(want, actual.State{Topology: have, Instances: instances}); len(got) != c.blockers {
			t.Errorf("%s: blockers = %v, want %d", name, got, c.blockers)
		}
	}
}
