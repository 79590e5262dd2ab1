package cause

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
)

func editing(hash, object, path string) changelog.Commit {
	return changelog.Commit{Hash: hash, Fields: []changelog.Field{{ManifestEdit: changelog.ManifestEdit{Object: object, Path: path, New: "a"}}}}
}

func of(commits ...changelog.Commit) Evidence { return Evidence{Commits: commits} }

func TestFind(t *testing.T) {
	const name = "nodes.ha.example.com"
	var (
		group = topology.AutoScalingGroup{Name: name}.Ref()

		machine = editing("type", "InstanceGroup nodes", "spec.machineType")
		image   = editing("image", "InstanceGroup nodes", "spec.image")
		size    = editing("size", "InstanceGroup nodes", "spec.maxSize")
		label   = editing("label", "InstanceGroup nodes", "spec.nodeLabels.team")
		batch   = editing("batch", "InstanceGroup batch", "spec.machineType")
		kubelet = editing("kubelet", "Cluster", "spec.kubelet.maxPods")
		ssh     = editing("ssh", "Cluster", "spec.sshAccess")
		cidr    = editing("cidr", "Cluster", "spec.networkCIDR")
		keys    = editing("keys", "Cluster", "metadata.annotations.quorate.dev/rotate-keys")
		pause   = editing("pause", "Cluster", "metadata.annotations.quorate.dev/paused")
		confirm = editing("confirm", "Cluster", "metadata.annotations.quorate.dev/confirm")

		reverted = changelog.Commit{Hash: "reverted", Fields: machine.Fields, SupersededBy: "revert"}
		huge     = changelog.Commit{Hash: "huge", Fields: pause.Fields, FieldsOmitted: 1}
		broken   = changelog.Commit{Hash: "broken", AddsError: true}

		halt      = Halt(condition.Of(condition.RollHalted).WithSubject(group), nil, nil)
		regressed = condition.Of(condition.HealthRegressed)
		refused   = Condition(condition.Of(condition.ManifestRefused, "why", "spec.networkCIDR: field is immutable"))
		template  = map[string]Commit{name: {Hash: "held"}}
	)

	for _, test := range []struct {
		name  string
		about Subject
		in    Evidence
		want  string
	}{
		{"a rollout is about each change", Rollout(), of(machine, ssh), "type ssh"},
		{"a pause or a confirmation causes no rollout", Rollout(), of(machine, pause, confirm), "type"},
		{"not even alone", Rollout(), of(confirm), ""},
		{"a pause may hide other edits", Rollout(), of(huge), "huge"},
		{"a reverted commit is no cause", Rollout(), of(reverted, ssh), "ssh"},
		{"a waiting commit is no cause", Rollout(), Evidence{Commits: []changelog.Commit{machine, ssh}, Waiting: []string{"type"}}, "ssh"},

		{"a halt is about the group's nodes", halt, of(machine, ssh, batch, size, pause), "type"},
		{"or about what all nodes share", halt, of(kubelet, ssh, batch), "kubelet"},
		{"or about an annotation", halt, of(keys, ssh), "keys"},
		{"two edits of the nodes are both suspect", halt, of(machine, image), "type image"},
		{"unless one has come later", halt, Evidence{Commits: []changelog.Commit{machine, image}, Carried: 1}, "image"},
		{"a retry halts by the same commit", halt, Evidence{Commits: []changelog.Commit{machine, confirm}, Carried: 1}, "type"},
		{"plans know better than edits", halt, Evidence{Commits: []changelog.Commit{kubelet}, Templates: template}, "held"},
		{"but not of a waiting commit", halt, Evidence{Commits: []changelog.Commit{kubelet}, Templates: template, Waiting: []string{"held"}}, "kubelet"},
		{"if no edit fits, none is cleared", halt, of(ssh, size, pause), "ssh size"},
		{"a halt without a group is of the one that rolls", Halt(regressed, []render.Stage{{Group: group}}, nil), of(machine, batch), "type"},
		{"labels halt without a roll", Halt(regressed.WithSubject(group), nil, nil), of(label, batch, size), "label"},
		{"damage follows what pods can notice", Damage(), of(ssh, size, confirm), "ssh"},

		{"a refusal names its field", refused, of(cidr, ssh), "cidr"},
		{"an error has its commit", Condition(condition.Of(condition.ManifestInvalid)), of(broken, changelog.Commit{Hash: "comment"}), "broken"},
		{"a pause can lack its approvals", Condition(condition.Of(condition.NotApproved, "commit", "pau")), of(pause, ssh), "pause"},
		{"a wait is about the rollout", Condition(condition.Of(condition.Paused)), of(machine, pause), "type"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			for _, commit := range Find(test.about, test.in) {
				got = append(got, commit.Hash)
			}
			if strings.Join(got, " ") != test.want {
				t.Errorf("Find() = %q, want %q", got, test.want)
			}
		})
	}
}
