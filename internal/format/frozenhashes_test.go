package format_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/formattest"
)

// The tests in this file compute each hash that a release has stored from what the release has computed it from.

const clusterFolder = "store/small.example.com/"

var workers = topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes.small.example.com"}

// forStates runs a subtest for each frozen state whose name has the suffix.
func forStates(t *testing.T, suffix string, test func(*testing.T, formattest.State)) {
	states := slices.DeleteFunc(formattest.States(t), func(s formattest.State) bool { return !strings.HasSuffix(s.Name, suffix) })
	if len(states) == 0 {
		t.Fatalf("no frozen state is called %s", suffix)
	}

	for _, state := range states {
		t.Run(state.Name, func(t *testing.T) { test(t, state) })
	}
}

func load[T any](t *testing.T, state formattest.State, name string) (document T) {
	t.Helper()
	if err := format.Unmarshal(name, state.Files[clusterFolder+name], &document); err != nil {
		t.Fatal(err)
	}
	return document
}

func requireHash(t *testing.T, what, stored, computed string) {
	t.Helper()
	if stored == "" || stored != computed {
		t.Fatalf("the release has stored %q as %s, and today's code computes %q.\n%s", stored, what, computed, formattest.Remedy)
	}
}

// loadManifests returns the last commit that the release has worked for, and its cluster.
func loadManifests(t *testing.T, state formattest.State) (cluster desired.Cluster, commit string) {
	t.Helper()

	commit, _ = load[map[string]any](t, state, "lease.json")["commit"].(string)
	return buildCluster(t, state.Files["manifests/"+commit+".yaml"]), commit
}

func buildCluster(t *testing.T, manifests []byte) desired.Cluster {
	t.Helper()

	clusters, problems := desired.Build([]desired.File{{Name: "small.yaml", Data: manifests}})
	if len(clusters) != 1 {
		t.Fatalf("the release has applied manifests that are refused today: %v", problems)
	}
	return clusters[0]
}

func TestFrozenManifestDigests(t *testing.T) {
	forStates(t, "", func(t *testing.T, state formattest.State) {
		settings := load[desired.Settings](t, state, "settings.json")

		// The accepted manifests are those of an earlier commit while the newest ones wait.
		specDigests := map[string]string{}
		for _, manifests := range state.Folder("manifests") {
			cluster := buildCluster(t, manifests)
			specDigests[cluster.Digest] = cluster.SpecDigest
		}

		specDigest, found := specDigests[settings.Digest]
		if !found {
			t.Fatalf("the release has stored %q as the digest of manifests, and today's code computes %q.\n%s",
				settings.Digest, slices.Sorted(maps.Keys(specDigests)), formattest.Remedy)
		}

		// The first two releases have no spec digest.
		if settings.SpecDigest != "" {
			requireHash(t, "the spec digest of the manifests", settings.SpecDigest, specDigest)
		}
	})
}

// A haltedState has the tag of a halt, and the resources of the commit that has failed.
type haltedState struct {
	halt      groupstatus.Halt
	resources topology.Topology
	// images has the AMI of each image name.
	images topology.Bindings
}

func loadHalt(t *testing.T, state formattest.State) (halted haltedState) {
	t.Helper()
	halted.halt = groupstatus.ParseMarks(state.Marks(formattest.Tag)[workers.Name]).Halt

	type history struct {
		Applied struct{ Topology []byte } `json:"applied"`
	}
	applied := load[history](t, state, "drift.json").Applied
	reader, err := gzip.NewReader(bytes.NewReader(applied.Topology))
	if err != nil {
		t.Fatal(err)
	}
	stored, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}

	if err := json.Unmarshal(stored, &halted.resources); err != nil {
		t.Fatalf("the resources in drift.json cannot be read: %v\n%s", err, formattest.Remedy)
	}
	written, err := json.Marshal(halted.resources)
	if err != nil {
		t.Fatal(err)
	}
	if lost := formattest.FindLost(t, stored, written); len(lost) > 0 {
		t.Fatalf("the resources in drift.json lose %.100q\n%s", lost, formattest.Remedy)
	}

	halted.images = topology.Bindings{}
	for _, pin := range load[desired.Settings](t, state, "settings.json").Images {
		halted.images[topology.Ref{Kind: topology.KindImage, Name: pin.Name}] = pin.AMI
	}
	return halted
}

func TestFrozenTemplateDigests(t *testing.T) {
	forStates(t, "/halted", func(t *testing.T, state formattest.State) {
		halted := loadHalt(t, state)

		for _, group := range topology.Of[topology.AutoScalingGroup](halted.resources) {
			template, _ := topology.Find[topology.LaunchTemplate](halted.resources, group.LaunchTemplate)
			requireHash(t, "the template of "+group.Name, group.Template, template.Digest())
		}

		group, _ := topology.Find[topology.AutoScalingGroup](halted.resources, workers)
		requireHash(t, "the template that has failed", halted.halt.Digest, group.Template)
	})
}

// A halt ends when one of these hashes changes. Early releases have stored only the launch settings, or none of them.
func TestFrozenHashesOfAHalt(t *testing.T) {
	checked := map[string]bool{}
	forStates(t, "/halted", func(t *testing.T, state formattest.State) {
		halted := loadHalt(t, state)
		cluster, _ := loadManifests(t, state)
		group, _ := topology.Find[topology.AutoScalingGroup](halted.resources, workers)

		var in input.Cluster
		in.Committed, in.Bindings, in.UntaggedDigest = halted.resources, halted.images, cluster.UntaggedDigest
		computed := rollout.Record{}.HaltMark(in, input.Group{Ref: workers}, "").Manifests

		for field, hashes := range map[string]struct{ stored, computed string }{
			"launch": {halted.halt.Launch, group.LaunchSettings().Digest()},
			"spec":   {halted.halt.Manifests.Spec, computed.Spec},
			"boot":   {halted.halt.Manifests.Boot, computed.Boot},
		} {
			if hashes.stored != "" {
				checked[field] = true
				requireHash(t, "the halt's "+field, hashes.stored, hashes.computed)
			}
		}
	})

	if !t.Failed() && len(checked) != 3 {
		t.Errorf("the frozen halts have only %v", slices.Sorted(maps.Keys(checked)))
	}
}

func TestFrozenRetryIDs(t *testing.T) {
	forStates(t, "/halted", func(t *testing.T, state formattest.State) {
		cluster, commit := loadManifests(t, state)
		halt := groupstatus.ParseMarks(state.Marks(formattest.Tag)[workers.Name]).Halt

		id := input.RetryHalt(cluster.Confirmations(), workers, halt).ID
		if status := state.Files["notes/"+commit]; !bytes.Contains(status, []byte(id)) {
			t.Errorf("today's code expects %s, but the release has offered another ID:\n%s\n%s", id, status, formattest.Remedy)
		}
	})
}

func TestFrozenRestoresAreConfirmed(t *testing.T) {
	forStates(t, "/restoring", func(t *testing.T, state formattest.State) {
		cluster, _ := loadManifests(t, state)
		running := load[restore.Log](t, state, "restore.json").Last()
		requireHash(t, "the manifests of the restore", running.Manifests, cluster.SpecDigest)

		type identity struct {
			Volumes map[string]string `json:"volumes"`
		}
		volumes := load[identity](t, state, "identity.json").Volumes
		before := restore.ConfirmationState{
			Scope:   cluster.Confirmations(),
			Backup:  running.Request,
			Volumes: slices.Sorted(maps.Values(volumes)),
			Quorum:  restore.QuorumKept,
			Now:     running.Started,
		}
		requireHash(t, "the confirmation of the restore", running.Confirmation, before.Review(running.Started).Confirmed())
	})
}
