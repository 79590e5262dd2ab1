package backstop

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

var (
	noon     = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	template = topology.LaunchTemplate{Name: "nodes"}.Ref()
	nodes    = topology.AutoScalingGroup{Name: "nodes"}.Ref()
)

// A cluster has one group, whose template a commit has changed from "old" to "new". Each reconcile starts from the stored record,
// as after a restart.
type cluster struct {
	t        *testing.T
	record   Record
	statuses groupstatus.ByGroup
	// isLost is set for the first reconcile after the loss of both.
	isLost bool
	// in is the input of the latest reconcile, with its limits.
	in input.Cluster

	now       time.Time
	mode      input.Mode
	commit    string
	confirmed []string
	// group is what AWS has, and wanted is the template of the manifests.
	group   topology.AutoScalingGroup
	wanted  string
	desired int
	marks   topology.Tags
	// latest is the newest template version that AWS shows.
	latest    int
	instances []topology.Instance
	nodes     map[string]kube.Node
	pods      []kube.Pod
	apiErr    error
	// launch is the last attempt of the group to launch an instance.
	launch actual.Launch
	// volumeHolder is the instance that has the group's etcd volume.
	volumeHolder string
	// reasons has the instances that are replaced although they have the wanted template.
	reasons map[string]string
	// others are the changes of other resources.
	others []diff.Change
}

// An event changes the cluster. A reconcile follows it.
type event func(*cluster)

func play(t *testing.T, events ...event) *cluster {
	t.Helper()
	c := &cluster{
		t:       t,
		now:     noon.Add(-time.Hour),
		mode:    input.ModeApply,
		group:   topology.AutoScalingGroup{Name: nodes.Name, Role: topology.Worker, LaunchTemplate: template, Template: "old"},
		wanted:  "new",
		desired: 2,
		latest:  1,
		nodes:   map[string]kube.Node{},
		reasons: map[string]string{},
	}
	together(launch("a", "old"), launch("b", "old"), join("a"), join("b"), after(60))(c)

	c.reconcile()
	for _, happen := range events {
		happen(c)
		c.reconcile()
	}
	return c
}

func (c *cluster) reconcile() {
	stored, err := json.Marshal(c.record)
	if err != nil {
		c.t.Fatal(err)
	}
	c.record = Record{}
	if err := json.Unmarshal(stored, &c.record); err != nil {
		c.t.Fatal(err)
	}

	in := c.observe().WithStatuses(input.Stored{
		Statuses:     c.statuses,
		IsLost:       c.isLost,
		IsValidated:  func(id string) bool { return id != "unvalidated" },
		IsCanaryLost: c.record.IsCanaryLost,
	})
	c.statuses = in.Statuses
	c.isLost = false

	c.record.Observe(Input{Cluster: in})
	c.in = c.record.Enforce(in)
}

func (c *cluster) observe() (in input.Cluster) {
	want := c.group
	want.Template = c.wanted

	in.At = c.now
	in.Digest = c.commit
	in.Confirmations.ConfirmationIDs = c.confirmed
	in.Topology = c.topologyOf(c.group)
	in.Want = c.topologyOf(want)
	in.Committed = in.Want
	in.Plan.Changes = append(c.planGroup(want), c.others...)
	in.Bindings = withVersion(c.latest)
	in.Instances = slices.Clone(c.instances)
	in.Facts.Marks = map[topology.Ref]groupstatus.Marks{nodes: groupstatus.ParseMarks(c.marks)}
	in.Facts.Desired = map[topology.Ref]int{nodes: c.desired}
	in.Groups = map[topology.Ref]actual.GroupDetails{nodes: {Group: actual.Group{Version: c.group.Template}, Launch: c.launch}}
	in.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: maps.Clone(c.nodes), Err: c.apiErr}
	in.Kubernetes.Pods = c.pods

	in.Health = &health.ControlPlane{}
	if c.volumeHolder != "" {
		volume := topology.Ref{Kind: topology.KindVolume, Name: "main"}
		in.Health.Nodes = []health.Node{{Group: nodes, Members: []health.Member{{Volume: volume}}}}
		in.Health.AWS.Volumes = map[topology.Ref]actual.Volume{volume: {Attachments: []actual.Attachment{{Instance: c.volumeHolder}}}}
	}
	return in.WithMode(c.mode)
}

func (c *cluster) planGroup(want topology.AutoScalingGroup) []diff.Change {
	change := diff.Change{Ref: nodes, Effect: diff.Roll, Want: want, Have: c.group}
	if want.Template != c.group.Template {
		change.Fields = []diff.FieldChange{{Path: "template", Have: c.group.Template, Want: want.Template, Effect: diff.Roll}}
	}

	for _, instance := range topology.ActiveInstances(nodes, c.instances) {
		if instance.Template != want.Template {
			change.Old = append(change.Old, diff.OldInstance{Instance: instance, Reason: "outdated", Outdated: true})
		} else if reason := c.reasons[instance.ID]; reason != "" {
			change.Old = append(change.Old, diff.OldInstance{Instance: instance, Reason: reason})
		}
	}

	if len(change.Fields)+len(change.Old) == 0 {
		return nil
	}
	return []diff.Change{change}
}

func (c *cluster) topologyOf(group topology.AutoScalingGroup) topology.Topology {
	built, err := topology.New(group, topology.LaunchTemplate{Name: template.Name})
	if err != nil {
		c.t.Fatal(err)
	}
	return built
}

func withVersion(latest int) topology.Bindings {
	return topology.Bindings{{Kind: topology.KindTemplateVersion, Name: template.Name}: strconv.Itoa(latest)}
}

func together(events ...event) event {
	return func(c *cluster) {
		for _, happen := range events {
			happen(c)
		}
	}
}

func after(minutes time.Duration) event {
	return func(c *cluster) { c.now = c.now.Add(minutes * time.Minute) }
}

func launch(id, from string) event {
	return func(c *cluster) {
		c.instances = append(c.instances, topology.Instance{ID: id, Group: nodes, Template: from, State: "running", Launched: c.now})
	}
}

func join(id string) event {
	return func(c *cluster) { c.nodes[id] = kube.Node{Name: id, Ready: true} }
}

func terminate(id string) event {
	return func(c *cluster) {
		delete(c.nodes, id)
		c.instances[slices.IndexFunc(c.instances, func(m topology.Instance) bool { return m.ID == id })].State = "shutting-down"
	}
}

func scale(desired int) event { return func(c *cluster) { c.desired = desired } }

func commit(wanted string) event {
	return func(c *cluster) {
		c.commit += "+"
		c.wanted = wanted
	}
}

func unrelatedCommit(c *cluster) { c.commit += "+" }

func inMode(mode input.Mode) event { return func(c *cluster) { c.mode = mode } }

func conclude(result Result) event { return func(c *cluster) { c.record.Conclude(c.in, result) } }

// roll is the group's turn.
func roll(c *cluster) {
	c.record.CountWrite(c.in, action.FollowLatest{Group: c.group}, nil, c.now)
	c.record.Conclude(c.in, Result{Rolled: []topology.Ref{nodes}})

	c.group.Template = c.wanted
	c.marks = topology.Tags{topology.TagRolledFrom: groupstatus.RollbackPoint{At: c.now, Version: "old"}.String()}
}

func rollBack(c *cluster) { c.group.Template = "old" }

func confirmRetry(c *cluster) {
	c.confirmed = append(c.confirmed, c.record.ListStops(c.in)[0].Retry.ID)
}
