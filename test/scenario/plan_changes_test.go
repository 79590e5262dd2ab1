//go:build integration

package scenario

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/google/go-cmp/cmp"
	"golang.org/x/tools/txtar"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/sync/reconcile"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A changeScript runs a file of testdata/changes, which changes the manifest of the HA example step by step.
// Each file in the archive is one step:
//
//	edit     changes the manifest; as in a diff, each line starts with -, + or a space
//	plan     the expected plan, as text
//	world    applies until converged; the resources that were added (+) and removed (-)
//	waits    applies as far as possible; the reason why the reconcile waits
//	refused  reconciles once; the reason for the refusal, which must change nothing
//
// go test -update writes plan, world, waits and refused.
type changeScript struct {
	*testing.T
	sim      *sim
	process  *serviceProcess
	manifest string
}

func TestChangesArePlannedAndApplied(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/changes/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no scripts in testdata/changes: %v", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txtar"), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				archive, err := txtar.ParseFile(name)
				if err != nil {
					t.Fatal(err)
				}
				sim := newSimWithCluster(t, small)
				c := &changeScript{T: t, sim: sim, process: &serviceProcess{region: sim.region}, manifest: small}
				for i, f := range archive.Files {
					got := c.runStep(f.Name, string(f.Data))
					if *update {
						archive.Files[i].Data = []byte(got)
					} else if d := cmp.Diff(string(f.Data), got); d != "" {
						t.Errorf("file %d, %s (-want +got):\n%s", i+1, f.Name, d)
					}
				}
				if *update {
					if err := os.WriteFile(name, txtar.Format(archive), 0o644); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

// runStep runs one step, and returns the content that its file should have.
func (c *changeScript) runStep(name, text string) string {
	c.Helper()
	switch name {
	case "edit":
		c.edit(text)
		return text
	case "plan":
		return c.plan()
	case "world":
		return c.applyAndDiff()
	case "waits":
		return c.applyUntilWaiting()
	case "refused":
		return c.applyRefused()
	}
	c.Fatalf("unknown step %s", name)
	return ""
}

// edit applies each hunk to every place in the manifest that matches it. Hunks are separated by an empty line.
func (c *changeScript) edit(text string) {
	c.Helper()
	for block := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		var before, after strings.Builder
		for line := range strings.Lines(block + "\n") {
			if line[0] != '+' {
				before.WriteString(line[1:])
			}
			if line[0] != '-' {
				after.WriteString(line[1:])
			}
		}
		changed := strings.ReplaceAll(c.manifest, before.String(), after.String())
		if changed == c.manifest {
			c.Fatalf("the manifest has no such lines:\n%s", &before)
		}
		c.manifest = changed
	}
}

func (c *changeScript) plan() string {
	c.Helper()
	want := clusterOf(c, c.manifest)
	planned, err := c.process.planner(c, want).Plan(c.Context(), want)
	if err != nil {
		c.Fatal(err)
	}
	var text bytes.Buffer
	if err := render.Text(&text, planned.Render(), render.Plain); err != nil {
		c.Fatal(err)
	}
	return volatileText.ReplaceAllString(text.String(), "…")
}

// volatileText matches what differs between runs: instance IDs, template digests and estimated recovery times.
var volatileText = regexp.MustCompile(`\bi-[0-9a-f]{17}(, i-[0-9a-f]{17})*|\b[0-9a-f]{12}\b|about \d+ min|\(measured on \d+ instances? of this role\)|\(a default, because no instance has been timed yet\)`)

// applyAndDiff applies the manifest until the plan is empty, and returns the difference in the inventory.
func (c *changeScript) applyAndDiff() string {
	c.Helper()
	before := inventory(c.sim.region)
	if !c.process.converge(c, c.sim, c.manifest, "edit") {
		c.Fatal("the cluster did not converge")
	}
	c.awaitDesiredCapacity()
	after := inventory(c.sim.region)
	all := maps.Clone(before)
	maps.Copy(all, after)
	var text strings.Builder
	for _, resource := range slices.Sorted(maps.Keys(all)) {
		for range after[resource] - before[resource] {
			fmt.Fprintf(&text, "+ %s\n", resource)
		}
		for range before[resource] - after[resource] {
			fmt.Fprintf(&text, "- %s\n", resource)
		}
	}
	return text.String()
}

// awaitDesiredCapacity waits until the number of instances equals the total desired capacity of the groups.
func (c *changeScript) awaitDesiredCapacity() {
	c.Helper()
	o := newOperator(c.T, c.sim)
	balanced := c.sim.pollUntil(func() bool {
		out, err := o.AutoScaling.DescribeAutoScalingGroups(c.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
		o.must(err)
		want, have := 0, 0
		for _, g := range out.AutoScalingGroups {
			want += int(*g.DesiredCapacity)
		}
		for resource, n := range inventory(c.sim.region) {
			if strings.HasPrefix(resource, "instance ") {
				have += n
			}
		}
		return want == have
	})
	if !balanced {
		c.Fatal("the number of instances never matched the desired capacity of the groups")
	}
}

// applyUntilWaiting reconciles until a reconcile waits without changing anything, and returns its reason.
func (c *changeScript) applyUntilWaiting() string {
	c.Helper()
	var result reconcile.Result
	waits := c.sim.pollUntil(func() bool {
		result = c.reconcile()
		return result.Report.State() == apply.Waiting && !result.Report.Acted()
	})
	if !waits {
		c.Fatal("no reconcile ended in the Waiting state without acting")
	}
	return result.Report.Reason() + "\n"
}

func (c *changeScript) applyRefused() string {
	c.Helper()
	countChanges := func() int { return c.sim.region.MutatingCalls() - int(c.process.stateWrites.Load()) }
	before := countChanges()
	result := c.reconcile()
	if calls := countChanges() - before; calls > 0 {
		c.Errorf("got %d mutating calls, want 0", calls)
	}
	return result.Report.Reason() + "\n"
}

func (c *changeScript) reconcile() reconcile.Result {
	c.Helper()
	result := c.process.reconcile(c, c.sim, c.manifest, "edit")
	if result.Err != nil {
		c.Fatal(result.Err)
	}
	return result
}
