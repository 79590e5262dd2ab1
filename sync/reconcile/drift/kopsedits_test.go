package drift

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
)

// storeWith returns a state store whose group batch has this spec, or which has no such group.
func storeWith(t *testing.T, spec string) topology.Topology {
	t.Helper()
	files := []topology.Resource{topology.StoreFile{Path: topology.ClusterManifest, Content: "spec: {}", Ownership: topology.Owned}}
	if spec != "" {
		files = append(files, topology.StoreFile{Path: "instancegroup/batch", Content: "spec: {" + spec + "}", Ownership: topology.Owned})
	}

	store, err := topology.New(files...)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func snapshotOf(t *testing.T, resources topology.Topology) Snapshot {
	t.Helper()
	snapshot, err := Snapshot{}.withTopology(resources)
	if err != nil {
		t.Fatal(err)
	}
	return snapshot
}

var batchManifest = topology.StoreFile{Path: "instancegroup/batch"}.Ref()

// reportKopsEdit returns the report for three versions of the group batch. Without applied, the record is lost.
func reportKopsEdit(t *testing.T, policy desired.DriftPolicy, applied, inGit, stored string) Report {
	t.Helper()
	cluster := desired.Cluster{Name: "ha", ConfigBase: "s3://state/prod/ha", SpecDigest: applied, Policy: desired.Policy{Drift: policy}}
	history := History{Serial: 1, Applied: Applied{Key: Key(cluster), Done: true, Snapshot: snapshotOf(t, storeWith(t, applied))}}
	if applied == "" {
		history.Applied = Applied{}
	}
	cluster.SpecDigest, cluster.Topology = inGit, storeWith(t, inGit)

	have := storeWith(t, stored)
	change := diff.Change{Ref: batchManifest, Effect: diff.Create}
	change.Want, _ = cluster.Topology.Get(batchManifest)
	if change.Have, _ = have.Get(batchManifest); change.Have != nil {
		change.Effect, change.Fields = diff.InPlace, diff.Compare(change.Want, change.Have)
	}

	in := driftInput(cluster, planOf(change), noon)
	in.Have = have
	_, report := Classify(in, history)
	report.KopsEdits = (&Tracker{saved: history}).FindKopsEdits(in, report)
	return report
}

const importAdvice = "; to copy what was edited with kops into your clone, run quorate import ha --state-store s3://state/prod"

func TestTheStatusNamesEachKopsEditThatWillBeUndone(t *testing.T) {
	const undone = "an edit made with kops will be undone: "
	for name, c := range map[string]struct{ applied, inGit, stored, want string }{
		"a commit has kept a part, and changes another field": {
			applied: "maxSize: 1, machineType: a",
			inGit:   "maxSize: 3, machineType: b",
			stored:  "maxSize: 3, machineType: a, kubelet: {maxPods: 60}",
			want: undone + "spec.kubelet.maxPods of InstanceGroup batch; " +
				"to keep it, set spec.kubelet.maxPods: 60 in InstanceGroup batch" + importAdvice,
		},
		"a commit has kept all of it": {applied: "maxSize: 1", inGit: "maxSize: 3, minSize: 2", stored: "maxSize: 3"},
		"the record is lost":          {inGit: "maxSize: 3", stored: "maxSize: 1"},
		"a commit waits":              {applied: "maxSize: 1", inGit: "maxSize: 3", stored: "maxSize: 1"},
		"a group was deleted": {
			applied: "maxSize: 1", inGit: "maxSize: 1",
			want: undone + "the deletion of InstanceGroup batch; to keep it, remove InstanceGroup batch" + importAdvice,
		},
		"a secret": {
			applied: "maxSize: 1", inGit: "maxSize: 1", stored: "maxSize: 1, token: hush",
			want: undone + "spec.token of InstanceGroup batch; to keep it, set spec.token in InstanceGroup batch (value not shown)" + importAdvice,
		},
	} {
		got := reportKopsEdit(t, "", c.applied, c.inGit, c.stored).DescribeKopsEdits()
		if got.IsSet() != (c.want != "") || (got.IsSet() && got.String() != c.want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, c.want)
		}
	}
}

func TestTheRemedyLeavesOutNoKopsEdit(t *testing.T) {
	const edits = "a: 2, b: 2, c: 2, d: 2, e: 2, f: 2, g: 2, h: 2"
	blocked := reportKopsEdit(t, "report", "a: 1", "a: 1", edits).Condition("ha").Remedy()
	corrected := reportKopsEdit(t, "fix", "a: 1", "a: 1", edits).DescribeCorrected("ha", []topology.Ref{batchManifest}).Remedy()

	for edit := range strings.SplitSeq(edits, ", ") {
		if line := "set spec." + edit + " in InstanceGroup batch"; !strings.Contains(blocked, line) || !strings.Contains(corrected, line) {
			t.Errorf("a remedy lacks %q:\n%s\n%s", line, blocked, corrected)
		}
	}
	if !strings.Contains(blocked, importAdvice+";") {
		t.Errorf("the remedy of reported drift does not name the command: %s", blocked)
	}
	if strings.Contains(corrected, "quorate import") {
		t.Errorf("the remedy names the command, although the state store has lost the edits: %s", corrected)
	}
}

func TestTheRecordOfTheStateStoreSaysWhatIsInDoubt(t *testing.T) {
	if _, found := (History{}).StoreRecord(); found {
		t.Error("an empty history has a record")
	}

	applied := snapshotOf(t, storeWith(t, "maxSize: 1"))
	inDoubt := map[string]bool{batchManifest.Name: true}
	for name, c := range map[string]struct {
		history History
		want    map[string]bool
	}{
		"all is written":           {History{Applied: Applied{Snapshot: applied}}, map[string]bool{}},
		"a file is yet to be":      {History{Applied: Applied{Snapshot: applied, Pending: Parts{batchManifest: {"content"}}}}, inDoubt},
		"quorate apply has edited": {History{Applied: Applied{Snapshot: applied}, Command: snapshotOf(t, storeWith(t, "maxSize: 2"))}, inDoubt},
	} {
		got, _ := c.history.StoreRecord()
		want := StoreRecord{Files: map[string]string{"config": "spec: {}", batchManifest.Name: "spec: {maxSize: 1}"}, InDoubt: c.want}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}
