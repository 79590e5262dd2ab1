//go:build integration && soak

package e2e

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/rogpeppe/go-internal/testscript"
)

var (
	busySeeds = flag.Int("busy-seeds", 2, "number of generated clusters that kops and Quorate are compared on")
	busyFirst = flag.Int("busy-first", 1, "seed of the first of those clusters")
)

// A hazard is what goes wrong for the workloads during a change.
type hazard string

const (
	noHazard     hazard = "none"
	slowPod      hazard = "slow-pod"      // one pod takes longer to start than any time limit
	missingImage hazard = "missing-image" // the image of web has left its registry
	fullQuota    hazard = "full-quota"    // no new pod is admitted
	newTaint     hazard = "new-taint"
	lostLabel    hazard = "lost-label" // new nodes lack the label that web selects
)

// A busyCluster is three workers, their workloads, and a change of their machine type.
type busyCluster struct {
	Hazard hazard
	// GroupPerZone gives each worker its own group, as kops create cluster does.
	GroupPerZone  bool
	RollingUpdate string
	WebReplicas   int
	WebBudget     bool
	// AlwaysPending adds a workload with one more replica than there are nodes. Full adds one that takes all free CPU.
	AlwaysPending, Full bool
	// DatabaseZones has the zone of each volume of a StatefulSet.
	DatabaseZones []string
}

var busyZones = []string{"us-east-1a", "us-east-1b", "us-east-1c"}

func generateBusyCluster(seed int) busyCluster {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	hazards := []hazard{noHazard, slowPod, lostLabel, noHazard, fullQuota, noHazard, missingImage, noHazard, newTaint, noHazard}
	paces := []string{"{}", "{maxSurge: 0, maxUnavailable: 1}", "{maxSurge: 2}", "{maxSurge: 1, maxUnavailable: 1}"}
	c := busyCluster{
		Hazard:        hazards[seed%len(hazards)],
		GroupPerZone:  random.IntN(3) == 0,
		RollingUpdate: paces[random.IntN(len(paces))],
		WebReplicas:   2 + random.IntN(5),
		AlwaysPending: random.IntN(2) == 0,
		Full:          random.IntN(3) == 0,
	}
	c.WebBudget = c.Hazard == noHazard && random.IntN(2) == 0 // with a hazard, the budget would stop both
	for range random.IntN(4) {
		c.DatabaseZones = append(c.DatabaseZones, busyZones[random.IntN(len(busyZones))])
	}
	return c
}

// manifests returns the manifests before and after the change.
func (c busyCluster) manifests(small string) (before, after string) {
	last := strings.LastIndex(small, "---")
	before = strings.NewReplacer(
		"  masterPublicName: api.small.example.com\n", "  channel: none\n  topology: {dns: {type: None}}\n",
		"    zone: us-east-1a\n", `    zone: us-east-1a
  - {name: us-east-1b, cidr: 172.20.64.0/19, type: Public, zone: us-east-1b}
  - {name: us-east-1c, cidr: 172.20.96.0/19, type: Public, zone: us-east-1c}
`).Replace(small[:last])
	group, _, _ := strings.Cut(small[last:], "  minSize:")
	size := len(busyZones)
	if c.GroupPerZone {
		size = 1
	}
	for zones := range slices.Chunk(busyZones, size) {
		before += strings.Replace(group, "name: nodes", "name: nodes-"+zones[0], 1)
		before += fmt.Sprintf("  minSize: %d\n  maxSize: %[1]d\n  subnets: [%s]\n  nodeLabels: {tier: web}\n", size, strings.Join(zones, ", "))
	}
	change := "m5.large\n  rollingUpdate: " + c.RollingUpdate
	if c.Hazard == newTaint {
		change += "\n  taints: [dedicated=batch:NoSchedule]"
	}
	after = strings.ReplaceAll(before, "t3.large", change)
	if c.Hazard == lostLabel {
		after = strings.ReplaceAll(after, "tier: web", "tier: www")
	}
	return before, after
}

// writeFiles gives a script before.yaml, after.yaml and workloads.yaml.
func (c busyCluster) writeFiles(dir string) error {
	small, err := os.ReadFile("testdata/small.yaml")
	if err != nil {
		return err
	}
	var workloads bytes.Buffer
	before, after := c.manifests(string(small))
	return errors.Join(
		template.Must(template.ParseFiles("testdata/busy/workloads.yaml.tmpl")).Execute(&workloads, c),
		os.WriteFile(filepath.Join(dir, "workloads.yaml"), workloads.Bytes(), 0o600),
		os.WriteFile(filepath.Join(dir, "before.yaml"), []byte(before), 0o600),
		os.WriteFile(filepath.Join(dir, "after.yaml"), []byte(after), 0o600),
	)
}

// readyPods returns how many pods of each app are ready before the change.
func (c busyCluster) readyPods() map[string]int {
	ready := map[string]int{"dns": 2, "web": c.WebReplicas, "db": len(c.DatabaseZones), "prometheus": 1}
	if c.AlwaysPending {
		ready["cache"] = 3
	}
	if c.Full {
		ready["batch"] = 6
	}
	return ready
}

// A busyOutcome is the state in which kops or Quorate has left a cluster.
type busyOutcome struct {
	finished bool
	// launched counts the new workers.
	launched int
	ready    map[string]int
}

func (c busyCluster) isIntact(ready map[string]int) bool {
	for app, before := range c.readyPods() {
		if ready[app] < before {
			return false
		}
	}
	return true
}

// TestBusyClusters lets kops rolling-update and quorate run make the same change, under the real scheduler and controllers.
func TestBusyClusters(t *testing.T) {
	t.Parallel()
	if os.Getenv(aloneVariable) == "" {
		rerunWithoutNetwork(t, "busy-seeds", "busy-first")
		return
	}
	setup := install(t, nil)
	for seed := *busyFirst; seed < *busyFirst+*busySeeds; seed++ {
		c := generateBusyCluster(seed)
		t.Run(fmt.Sprint(seed, "-", c.Hazard), func(t *testing.T) {
			t.Parallel()
			runs := map[string]*busyRun{"kops": {cluster: c}, "quorate": {cluster: c}}
			params := c.scriptParams(setup, runs)
			params.Cmds["follow-kops"] = runs["kops"].followKops
			params.Cmds["follow-quorate"] = runs["quorate"].followQuorate
			t.Logf("%+v", c)
			runScripts(t, params, "testdata/busy")
			if !t.Failed() {
				c.compare(t, runs["kops"].outcome, runs["quorate"].outcome)
			}
		})
	}
}

func (c busyCluster) compare(t *testing.T, kops, quorate busyOutcome) {
	t.Logf("%s: kops: %+v; Quorate: %+v", t.Name(), kops, quorate)
	kopsSucceeded := kops.finished && c.isIntact(kops.ready)
	if isHarmless := c.Hazard == noHazard || c.Hazard == slowPod; !isHarmless && kops.ready["web"] > 0 {
		t.Error("web has survived kops, so the seed does not test its hazard")
	}
	if kopsSucceeded && !quorate.finished {
		t.Error("kops finished with all workloads as before, and Quorate did not finish")
	}
	if quorate.finished && !c.isIntact(quorate.ready) {
		t.Error("Quorate reported success, although a workload has fewer pods than before")
	}
	if kops.finished && quorate.launched > kops.launched {
		t.Errorf("Quorate launched %d workers, and kops %d", quorate.launched, kops.launched)
	}
	for app, before := range c.readyPods() {
		if before > 1 && quorate.ready[app] == 0 {
			t.Errorf("Quorate left %s without a ready pod", app)
		}
	}
}

// scriptParams returns the parameters for the scripts that are the keys of runs.
func (c busyCluster) scriptParams(setup func(*testscript.Env) error, runs map[string]*busyRun) testscript.Params {
	params := scriptParams(func(env *testscript.Env) error {
		script := env.T().(scriptQueue).T
		runs[path.Base(script.Name())].t = script
		return errors.Join(setup(env), c.writeFiles(env.WorkDir))
	})
	params.Cmds["kubernetes"] = func(ts *testscript.TestScript, _ bool, _ []string) { runs[ts.Name()].startKubernetes(ts) }
	return params
}

func TestPlacementScript(t *testing.T) {
	t.Parallel()
	c := busyCluster{Hazard: lostLabel, RollingUpdate: "{}", WebReplicas: 2, DatabaseZones: []string{"us-east-1c"}}
	runScripts(t, c.scriptParams(install(t, nil), map[string]*busyRun{"a-zone-is-left": {cluster: c}}), "testdata/placement")
}
