package edits

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/confirm"
)

const batchGroup = `---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: batch
  labels:
    kops.k8s.io/cluster: ha.example.com
spec:
  role: Node
  image: ami-0123456789abcdef0
  machineType: c5.large
  minSize: 0
  maxSize: 2
  subnets: [us-east-1a]
`

// changes has the text that each word of a test replaces in the manifest, and its replacement. A word with a leading minus undoes that.
var changes = map[string][2]string{
	"ssh":     {"- 10.0.0.0/8\n", "- 10.1.0.0/16\n"},
	"ssh2":    {"- 10.1.0.0/16\n", "- 10.2.0.0/16\n"},
	"type":    {"t3.medium\n  minSize: 3", "m5.large\n  minSize: 3"},
	"type2":   {"m5.large\n  minSize: 3", "m6i.large\n  minSize: 3"},
	"pods":    {"  role: Node\n  image: 0997", "  kubelet: {maxPods: 60}\n  role: Node\n  image: 0997"},
	"swap":    {"{maxPods: 60}", "{maxPods: 60, failSwapOn: false}"},
	"grow":    {"maxSize: 6\n", "maxSize: 9\n"},
	"shrink":  {"maxSize: 6\n", "maxSize: 4\n"},
	"batch":   {"instancegroup: nodes\n", "instancegroup: nodes\n" + batchGroup},
	"disk":    {"  maxSize: 2\n", "  maxSize: 2\n  rootVolumeSize: 99\n"},
	"comment": {"kind: Cluster\n", "kind: Cluster # prod\n"},
}

// A branch is a cluster's record, and the commits since its base.
type branch struct {
	*testing.T
	text     string
	confirms []string
	history  History
	record   Record
}

func newBranch(t *testing.T) *branch {
	t.Helper()
	b := &branch{T: t, text: string(examples.HA)}
	b.history.Base = b.head()
	b.admit(Part{Cluster: b.head()}, Override{})
	b.record = b.record.Finish(b.head(), "base")
	return b
}

func (b *branch) head() desired.Cluster {
	b.Helper()
	text := b.text
	if len(b.confirms) > 0 {
		text = strings.Replace(text, "metadata:\n", "metadata:\n  annotations: {quorate.dev/confirm: '"+strings.Join(b.confirms, ",")+"'}\n", 1)
	}

	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(text)}})
	if len(clusters) != 1 {
		b.Fatal(problems)
	}
	return clusters[0]
}

func (b *branch) admit(part Part, override Override) {
	b.record = b.record.Admit(Admission{Part: part, Override: override, Commit: "base", Now: time.Unix(1e9, 0)})
}

func (b *branch) queue() Queue { return NewQueue(b.record, b.head(), b.history) }

// commit makes a commit for each word, and names it after that. Changes that are joined by a plus share one, and a word that ends with a
// comma is of the same pull request as the next. The word "begin" admits the head, and "now=WORD" adds the ID of that word's merge.
func (b *branch) commit(words string) {
	b.Helper()
	for word := range strings.FieldsSeq(words) {
		word, joinsNext := strings.CutSuffix(word, ",")
		urgent, isOverride := strings.CutPrefix(word, "now=")

		switch {
		case word == "begin":
			b.admit(Part{Cluster: b.head()}, Override{})
			continue
		case isOverride:
			b.confirms = append(b.confirms, b.idOf(urgent))
		default:
			for name := range strings.SplitSeq(word, "+") {
				change, undoes := changes[strings.TrimPrefix(name, "-")], strings.HasPrefix(name, "-")
				if undoes {
					slices.Reverse(change[:])
				}
				if !strings.Contains(b.text, change[0]) {
					b.Fatalf("%s changes nothing", name)
				}
				b.text = strings.Replace(b.text, change[0], change[1], 1)
			}
		}
		b.history.Commits = append(b.history.Commits, Commit{Hash: word, Cluster: b.head(), JoinsNext: joinsNext})
	}
}

func (b *branch) idOf(word string) string {
	b.Helper()
	q := b.queue()
	for _, offer := range q.ListOffers() {
		if offer.Commit == word {
			return offer.Request.ID
		}
	}

	at := slices.IndexFunc(q.steps, func(s step) bool { return s.Hash == word })
	return q.request(merge{first: at, last: at}).ID
}

// describe returns each part as its kind, the settings in which it differs from the base, and the commits that wait.
func (b *branch) describe() (parts []string) {
	for _, part := range b.queue().Admit() {
		parts = append(parts, fmt.Sprint(part.Kind, " ", Between(b.history.Base, part.Cluster), " ", part.Waiting))
	}
	if obstacle := b.queue().FindObstacle(); obstacle.ID != "" {
		parts = append(parts, fmt.Sprint(obstacle.Why, " ", obstacle.Others))
	}
	return parts
}

func TestAdmit(t *testing.T) {
	for name, c := range map[string]struct {
		commits string
		want    []string
	}{
		"commits keep their order": {"type ssh pods", []string{
			"in order [machineType sshAccess] [pods]", "in order [machineType] [ssh pods]", "admitted [] [type ssh pods]",
		}},
		"a pull request is not split":          {"type, ssh", []string{"admitted [] [type ssh]"}},
		"a value that is overwritten waits":    {"type+ssh type2", []string{"admitted [] [type+ssh type2]"}},
		"an edit and its revert cancel out":    {"type ssh -type", []string{"admitted [] [ssh]"}},
		"and leave the edit before them alone": {"type type2 ssh -type2", []string{"in order [machineType] [ssh]", "admitted [] [type ssh]"}},
		"a comment is no edit":                 {"comment ssh", []string{"admitted [] [ssh]"}},

		"an override releases the newer merge": {"type ssh now=ssh", []string{
			"released [sshAccess] [type]", "in order [machineType] [ssh]", "admitted [] [type ssh]",
		}},
		"and keeps its meaning under a later one": {"ssh now=ssh type", []string{
			"released [sshAccess] [type]", "in order [sshAccess] [type]", "admitted [] [ssh type]",
		}},
		"it releases all of a pull request": {"pods, type, ssh now=ssh", []string{
			"released [kubelet.maxPods machineType sshAccess] []", "admitted [] [pods type ssh]",
		}},
		"and one field of a map": {"pods swap now=swap", []string{
			"released [kubelet.failSwapOn] [pods]", "in order [kubelet.maxPods] [swap]", "admitted [] [pods swap]",
		}},
		"but not the same field as another": {"ssh ssh2 now=ssh2", []string{"admitted [] [ssh ssh2]", "another commit edits the same field [ssh]"}},
		"nor what a later one overwrites":   {"ssh now=ssh ssh2", []string{"admitted [] [ssh ssh2]", "another commit edits the same field [ssh2]"}},
		"unless both have their IDs":        {"ssh ssh2 now=ssh now=ssh2", []string{"released [sshAccess] []", "admitted [] [ssh ssh2]"}},
		"nor an edit of a group that waits": {"batch, comment disk now=disk", []string{
			"in order [image machineType maxSize minSize role subnets the instance groups] [disk]", "admitted [] [batch disk]",
			"another commit adds or removes InstanceGroup batch [batch]",
		}},
		"the ID of a reverted merge does not release its repetition": {"ssh now=ssh -ssh ssh", []string{"admitted [] [ssh]"}},

		"a revert goes ahead of what waits":             {"type begin pods -type", []string{"reverted [] [pods]"}},
		"and leaves what else was admitted":             {"type+ssh begin -type", []string{"reverted [sshAccess] []"}},
		"a rollout goes on under a later commit":        {"type begin ssh", []string{"admitted [machineType] [ssh]"}},
		"but not if that overwrites its edit":           {"type begin type2", nil},
		"a begun rollout can be released by its own ID": {"type begin ssh now=type", []string{"released [machineType] [ssh]", "admitted [machineType] [ssh]"}},
		"but not if it has begun with another": {"type ssh begin now=ssh", []string{
			"admitted [machineType sshAccess] []", "its rollout has begun together with other edits [type]",
		}},

		"more workers do not wait": {"grow ssh", []string{"admitted [] [ssh]"}},
		"fewer do":                 {"shrink", []string{"admitted [] [shrink]"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBranch(t)
			b.commit(c.commits)
			if d := cmp.Diff(c.want, b.describe()); d != "" {
				t.Errorf("parts (-want +got):\n%s", d)
			}
		})
	}
}

func TestEveryPartHasTheWorkersAndTheConfirmationsOfTheHead(t *testing.T) {
	b := newBranch(t)
	b.commit("type grow ssh now=ssh")

	for _, part := range b.queue().Admit() {
		if size := part.Cluster.WorkerSizes()["nodes"].Max; size != 9 || !slices.Equal(part.Cluster.Policy.Confirm, b.confirms) {
			t.Errorf("%s: got maxSize %d and the IDs %v, want 9 and %v", part.Kind, size, part.Cluster.Policy.Confirm, b.confirms)
		}
	}
}

func TestAnIDIsTheSameHoweverItsPullRequestIsMerged(t *testing.T) {
	squashed, rebased := newBranch(t), newBranch(t)
	squashed.commit("ssh+pods")
	rebased.commit("type ssh pods") // the Git host has not said that the last two belong together

	rebased.confirms = []string{squashed.idOf("ssh+pods")}
	rebased.commit("comment")
	if got, want := rebased.describe()[0], "released [kubelet.maxPods sshAccess] [type]"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnIDReleasesOnce(t *testing.T) {
	b := newBranch(t)
	b.commit("ssh now=ssh")
	first := b.confirms
	b.admit(b.queue().Admit()[0], Override{ID: first[0]})
	b.record = b.record.Finish(b.head(), "base")

	// git revert takes the annotation away with the edit, and the revert of that brings both back.
	b.confirms = nil
	b.commit("-ssh begin")
	b.record = b.record.Finish(b.head(), "base")
	b.history, b.confirms = History{Base: b.head()}, first
	b.commit("ssh")

	if got := b.describe(); !slices.Equal(got, []string{"admitted [] [ssh]"}) || b.idOf("ssh") == first[0] {
		t.Errorf("got %q and the ID %s, want a new ID to be needed", got, b.idOf("ssh"))
	}
}

func TestWhatIsNotKnownReleasesNothing(t *testing.T) {
	newer := desired.Settings{SpecDigest: "other", Confirmations: confirm.Record{Serial: 1e9}}
	for name, lose := range map[string]func(*branch){
		"the record is lost":           func(b *branch) { b.record = Record{} },
		"an older record is put back":  func(b *branch) { b.record = b.record.For(newer) },
		"the record was begun anew":    func(b *branch) { b.record.Epoch++ },
		"the commits cannot be read":   func(b *branch) { b.history = History{} },
		"they do not lead to the head": func(b *branch) { b.history.Commits = b.history.Commits[:1] },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBranch(t)
			b.commit("type ssh now=ssh")
			lose(b)
			if slices.ContainsFunc(b.queue().Admit(), func(part Part) bool { return part.Kind == Released }) {
				t.Errorf("got %q, want nothing released", b.describe())
			}
		})
	}
}

func TestAnOfferNamesTheMergesThatItNeeds(t *testing.T) {
	b := newBranch(t)
	b.commit("ssh type ssh2")
	if got, want := b.queue().ListOffers()[0].Together, []string{b.idOf("ssh2"), b.idOf("ssh")}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestARevertHasTheDigestOfTheManifestsThatItReturnsTo(t *testing.T) {
	b := newBranch(t)
	b.commit("type begin batch -type")
	got, want := b.queue().Admit()[0].Cluster, b.history.Base
	if got.SpecDigest != want.SpecDigest || got.UnsizedDigest != want.UnsizedDigest || got.UntaggedDigest != want.UntaggedDigest {
		t.Errorf("got the digests %s, %s and %s, want those of the base", got.SpecDigest, got.UnsizedDigest, got.UntaggedDigest)
	}
}

func TestOverlaps(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"spec kubelet maxPods", "spec kubelet maxPods", true},
		{"spec kubelet", "spec kubelet maxPods", true},
		{"spec kubelet maxPods", "spec kubelet failSwapOn", false},
		{"spec api", "spec apiServer", false},
		{"spec machineType", "spec mixedInstancesPolicy instances", true},
		{"spec image", "metadata annotations quorate.dev/refresh-image", true},
		{"", "spec sshAccess", true},
	} {
		if got := SettingAt(strings.Fields(c.a)).Overlaps(SettingAt(strings.Fields(c.b))); got != c.want {
			t.Errorf("%q and %q overlap: %t, want %t", c.a, c.b, got, c.want)
		}
	}
}
