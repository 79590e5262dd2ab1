package review

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

func TestTheCommentSeparatesWhatIsAlsoPending(t *testing.T) {
	applied := clusterManifest("one.example.com")
	grow := strings.NewReplacer("maxSize: 6", "maxSize: 9").Replace
	retype := strings.NewReplacer("t3.medium", "m5.large").Replace

	inAWS := stateOf(t, applied)

	const resize = "### one.example.com: resize group nodes from 3–6 to 3–9 nodes\n"
	for name, c := range map[string]struct {
		base, merged string
		want         []string
		unwanted     string
	}{
		"nothing is pending": {
			base: applied, merged: grow(applied),
			want: []string{resize}, unwanted: "pending",
		},
		"an earlier commit": {
			base: retype(applied), merged: grow(retype(applied)),
			want:     []string{resize, "| Risk | in place: ", "| **Also pending** | From drift or earlier commits: ", "needs no approval here"},
			unwanted: "maxSize of nodes",
		},
		"a revert": {
			base: grow(applied), merged: applied,
			want: []string{"resize group nodes from 3–9 to 3–6 nodes\n", "| Risk | ⚠ rolling if ", "so nothing changes in AWS"}, unwanted: "Replaces",
		},
		"a lower maxSize that no node exceeds today": {
			base: applied, merged: strings.Replace(applied, "maxSize: 6", "maxSize: 5", 1),
			want: []string{"⚠ rolling if each group has its maxSize of nodes"}, unwanted: "pending",
		},
		"an invalid base": {
			base: applied + "\n\t:", merged: grow(applied),
			want: []string{resize}, unwanted: "pending",
		},
		"a base that kops refuses": {
			base: strings.Replace(applied, "  networkCIDR:", "  kubeAPIServer: {logFormat: none}\n  networkCIDR:", 1), merged: grow(applied),
			want: []string{resize}, unwanted: "pending",
		},
	} {
		run := func(t *testing.T) {
			d := newFakeEnv(t)
			observations := 0
			d.observe = func(desired.Cluster) (actual.State, error) {
				observations++
				return inAWS, nil
			}
			d.push("a", map[string]string{"one": c.base})
			d.propose(1, "b", map[string]string{"one": c.merged})

			if _, err := d.planCluster(t.Context(), planning.Merge{Result: sketchtest.Cluster(t, c.merged)}, true); err != nil {
				t.Fatal(err)
			}
			withoutBase := observations
			observations = 0

			d.startService(t)
			advance(time.Second)

			comment := d.stickyComment(1, commentName)
			wantContains(t, "the comment", comment, c.want...)
			if strings.Contains(comment, c.unwanted) {
				t.Errorf("the comment has %q:\n%s", c.unwanted, comment)
			}
			if observations != withoutBase {
				t.Errorf("AWS was observed %d times, want %d as for a plan without a base", observations, withoutBase)
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, run) })
	}
}

func TestASummaryDoesNotDependOnWhatElseIsAtWork(t *testing.T) {
	applied := clusterManifest("one.example.com")
	enlargeWorkers := func(manifest string) string {
		i := strings.LastIndex(manifest, "machineType: t3.medium")
		return manifest[:i] + strings.Replace(manifest[i:], "t3.medium", "m5.large", 1)
	}
	workers := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.one.example.com"}

	// review returns the status, and the lines of the summary, of a pull request that gives the workers another type.
	review := func(t *testing.T, base string, disturb func(*actual.State)) (lines []string) {
		synctest.Test(t, func(t *testing.T) {
			inAWS := withInstances(stateOf(t, applied))
			if disturb != nil {
				disturb(&inAWS)
			}

			d := newFakeEnv(t)
			d.prices.Regions = map[string]prices.Region{"us-east-1": {Currency: "USD", Hourly: map[string]float64{"t3.medium": 1, "m5.large": 2}}}
			d.observe = func(desired.Cluster) (actual.State, error) { return inAWS, nil }
			d.push("a", map[string]string{"one": base})
			d.propose(1, "b", map[string]string{"one": enlargeWorkers(base)})
			d.startService(t)
			advance(time.Second)

			summary, _, _ := strings.Cut(d.stickyComment(1, commentName), "<details>")
			lines = append(strings.Split(summary, "\n"), d.status("b", rollUpContext))

			// This account has no record of what was applied, so that row takes any change for a correction of drift.
			lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "**Rollback**") })
		})
		return lines
	}

	atRest := review(t, applied, nil)
	wantContains(t, "the summary at rest", strings.Join(atRest, "\n"), "rolling: replaces workers", "3 workers. Takes about ", "+$2190.00 a month")

	for name, c := range map[string]struct {
		base    string
		disturb func(*actual.State)
	}{
		"the control plane waits for another type": {
			base: strings.Replace(applied, "t3.medium", "m5.large", 3),
		},
		"a rollout has surged": {
			base: applied,
			disturb: func(s *actual.State) {
				extra := topology.ActiveInstances(workers, s.Instances)[0]
				extra.ID, extra.Launched, extra.Template = "i-surge", time.Now(), "older"
				s.Instances = append(s.Instances, extra)
				s.Facts.Desired[workers] = 4
				s.Facts.Marks[workers] = groupstatus.Marks{Surge: groupstatus.Surge{Size: 3, Count: 1, Max: 6}}
			},
		},
		"someone has shrunk the group by hand": {
			base: applied,
			disturb: func(s *actual.State) {
				group, _ := topology.Find[topology.AutoScalingGroup](s.Topology, workers)
				group.Min = 2
				s.Topology = s.Topology.Swap(workers, group)
				s.Facts.Desired[workers] = 2
				s.Instances = slices.DeleteFunc(s.Instances, func(i topology.Instance) bool { return i.ID == workers.Name+"-2" })
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			pending, own := lists.Partition(review(t, c.base, c.disturb), func(line string) bool { return strings.Contains(line, "Also pending") })
			if len(pending) != 1 {
				t.Errorf("what is pending has the lines %q, want one", pending)
			}
			if d := cmp.Diff(atRest, own); d != "" {
				t.Errorf("the summary (-at rest +now):\n%s", d)
			}
		})
	}
}

func TestTheRevertOfAWaitingChangeShowsWhatItOpensAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		applied := clusterManifest("one.example.com")
		granted := strings.Replace(applied, "  networkCIDR:", "  externalPolicies: {node: ['arn:aws:iam::aws:policy/Admin']}\n  networkCIDR:", 1)
		inAWS := withInstances(stateOf(t, granted))

		d := newFakeEnv(t)
		d.kops = previewingKops{sketchtest.New(t)}
		d.observe = func(desired.Cluster) (actual.State, error) { return inAWS, nil }
		d.push("a", map[string]string{"one": applied})
		d.propose(1, "b", map[string]string{"one": granted})
		d.startService(t)
		advance(time.Second)

		wantContains(t, "the comment", d.stickyComment(1, commentName), "⚠ externalPolicies.node gains", "so nothing changes in AWS")
		wantContains(t, "the status", d.status("b", rollUpContext), "security, in place: set externalPolicies.node")
	})
}

func TestARefreshedImageIsToldFromWhatIsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "  name: one.example.com\n"
		applied := regexp.MustCompile(`  image: .*\n`).ReplaceAllString(clusterManifest("one.example.com"), "")
		base := strings.Replace(applied, "maxSize: 6", "maxSize: 9", 1)

		// The default image now resolves to a newer AMI than the templates have.
		inAWS := withInstances(stateOf(t, applied))
		inAWS.Facts.AMIs["ami-0"] = actual.AMI{Exists: true}
		for _, template := range topology.Of[topology.LaunchTemplate](inAWS.Topology) {
			template.Image = "ami-0"
			inAWS.Topology = inAWS.Topology.Swap(template.Ref(), template)
		}

		d := newFakeEnv(t)
		d.observe = func(desired.Cluster) (actual.State, error) { return inAWS, nil }
		d.push("a", map[string]string{"one": base})
		d.propose(1, "b", map[string]string{"one": strings.Replace(base, name, name+"  annotations: {quorate.dev/refresh-image: monday}\n", 1)})
		d.startService(t)
		advance(time.Second)

		wantContains(t, "the comment", d.stickyComment(1, commentName),
			"### one.example.com: change the node image of 4 groups to ami-1\n",
			"quorum-affecting: replaces the control plane and workers",
			"resize group nodes from 3–6 to 3–9 nodes. ⚠ The pull request edits quorate.dev/refresh-image, so it needs the approvals of the whole plan",
			"Details of the whole plan")
	})
}

// withInstances gives each group its minimum of up-to-date instances, and marks the cluster as applied.
func withInstances(state actual.State) actual.State {
	state.Facts.Marks = map[topology.Ref]groupstatus.Marks{{Kind: topology.KindSecurityGroup}: {Other: topology.Tags{topology.TagApplied: "true"}}}
	state.Facts.Desired = map[topology.Ref]int{}
	for _, group := range topology.Of[topology.AutoScalingGroup](state.Topology) {
		state.Facts.Desired[group.Ref()] = group.Min
		for i := range group.Min {
			state.Instances = append(state.Instances, topology.Instance{
				ID: fmt.Sprint(group.Name, "-", i), Group: group.Ref(), Role: group.Role, Zone: group.Zones[i%len(group.Zones)],
				Template: group.Template, InstanceType: "t3.medium", State: "running", Lifecycle: "InService", Healthy: true,
			})
		}
	}
	return state
}

// stateOf returns what AWS has once a manifest is applied.
func stateOf(t *testing.T, manifest string) actual.State {
	running := sketchtest.Cluster(t, manifest)
	image := topology.Ref{Kind: topology.KindImage, Name: running.Images()[0]}

	state := actual.State{Topology: running.Topology, Bindings: topology.Bindings{image: "ami-1"}}
	state.Facts.AMIs = map[string]actual.AMI{"ami-1": {Exists: true}}
	return state
}

func TestApprovalsAreForWhatAMergeCauses(t *testing.T) {
	const name = "  name: one.example.com\n"
	annotate := func(manifest, annotation string) string {
		return strings.Replace(manifest, name, name+"  annotations: {"+annotation+"}\n", 1)
	}
	grow := strings.NewReplacer("maxSize: 6", "maxSize: 9").Replace
	addTag := func(manifest, key string) string {
		return strings.ReplaceAll(manifest, "  role: Master\n", "  role: Master\n  cloudLabels: {"+key+": shop}\n")
	}

	// New machine types are merged, and wait.
	applied := clusterManifest("one.example.com")
	waiting := strings.ReplaceAll(applied, "t3.medium", "m5.large")
	paused := annotate(waiting, "quorate.dev/paused: incident")

	for name, c := range map[string]struct {
		base, merged  string
		preflightErr  error
		needsApproval bool
		wantComment   string
	}{
		"a scale-up releases nothing": {
			base:        waiting,
			merged:      grow(waiting),
			wantComment: "| **Needs** | No approval. |",
		},
		"neither does it during a pause": {
			base:        paused,
			merged:      grow(paused),
			wantComment: "It waits for the end of the pause",
		},
		"a cost tag does not cause the roll that waits": {
			base:        waiting,
			merged:      addTag(waiting, "team"),
			wantComment: "| **Needs** | No approval. |",
		},
		"a tag that needs new nodes does": {
			base:          waiting,
			merged:        addTag(waiting, "karpenter.sh/discovery"),
			needsApproval: true,
		},
		"a cost tag does not hide another machine type": {
			base:          waiting,
			merged:        addTag(strings.ReplaceAll(waiting, "m5.large", "m6i.large"), "team"),
			needsApproval: true,
		},
		"a pause releases nothing": {
			base:        waiting,
			merged:      paused,
			wantComment: "needs no approval here",
		},
		"another value for the field that waits is a change of its own": {
			base:          waiting,
			merged:        strings.ReplaceAll(waiting, "m5.large", "m6i.large"),
			needsApproval: true,
		},
		"a revert of what waits needs the approvals of what it undoes": {
			base:          waiting,
			merged:        applied,
			needsApproval: true,
		},
		"an annotation that acts on AWS releases what waited": {
			base:          annotate(waiting, "quorate.dev/prune: 'false'"),
			merged:        waiting,
			needsApproval: true,
			wantComment:   "edits quorate.dev/prune",
		},
		"the end of a pause releases what waited": {
			base:          paused,
			merged:        waiting,
			needsApproval: true,
			wantComment:   "The pull request ends the pause, so it needs the approvals for those too.",
		},
		"the whole plan counts if the base branch cannot be checked": {
			base:          waiting,
			merged:        grow(waiting),
			preflightErr:  errors.New("rate exceeded"),
			needsApproval: true,
			wantComment:   "may release what is pending (check the plan of the base branch",
		},
		"mending invalid manifests releases what waited": {
			base:          waiting + "\n\t:",
			merged:        waiting,
			needsApproval: true,
		},
		"so does dropping a refused change": {
			base:          strings.ReplaceAll(waiting, "172.20.", "172.21."),
			merged:        waiting,
			needsApproval: true,
			wantComment:   "repairs a plan that is refused",
		},
	} {
		run := func(t *testing.T) {
			book := strings.Replace(rulesWithApproval(""), "in place", "quorum-affecting", 1)
			inAWS := stateOf(t, applied)

			d := newFakeEnv(t)
			d.preflightErr = c.preflightErr
			d.observe = func(desired.Cluster) (actual.State, error) { return inAWS, nil }
			d.push("a", map[string]string{rules.File: book, "one": c.base})
			d.propose(1, "b", map[string]string{rules.File: book, "one": c.merged})
			d.startService(t)
			advance(time.Second)

			want := "success: no approval is needed"
			if c.needsApproval {
				want = "pending: a quorum-affecting change in prod needs one approval"
			}
			wantContains(t, "the status", d.status("b", approvalsContext), want)
			wantContains(t, "the comment", d.stickyComment(1, commentName), c.wantComment)
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, run) })
	}
}
