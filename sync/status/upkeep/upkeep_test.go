package upkeep

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const (
	noble = "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-"
	ssm   = "ssm:/images/ubuntu"

	testChannel = `spec:
  images:
  - {providerID: aws, architectureID: amd64, name: ` + noble + `20260218}
  kubernetesVersions:
  - {range: ">=1.34.0", recommendedVersion: 1.34.8, requiredVersion: 1.34.1}
  - {range: ">=1.33.0", requiredVersion: 1.33.5}
  - {range: ">=1.32.0", recommendedVersion: 1.32.13}
  - {range: ">=1.31.0", recommendedVersion: 1.31.14}
  kopsVersions:
  - {range: ">=1.35.0-alpha.1", recommendedVersion: 1.36.2, requiredVersion: 1.35.1}
`
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func groupRef(name string) topology.Ref {
	return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: name + ".example.com"}
}

func newGroup(name, image, ami, newer string) Group {
	written := desired.WrittenImage{InstanceGroup: name, Group: groupRef(name), Image: image, Architecture: "amd64"}
	return Group{WrittenImage: written, AMI: ami, Newer: newer, Resolves: true}
}

func newInstance(id, group string, role topology.Role, days int) topology.Instance {
	return topology.Instance{
		ID: id, Group: groupRef(group), Role: role, State: "running", Lifecycle: "InService", Launched: now.AddDate(0, 0, -days),
	}
}

// currentFacts returns the facts of a cluster in which nothing is due.
func currentFacts(t *testing.T) Facts {
	t.Helper()
	parsed, err := channel.Parse(testChannel)
	if err != nil {
		t.Fatal(err)
	}

	return Facts{
		Now:         now,
		Kubernetes:  "v1.34.8",
		Kops:        "1.36.2",
		Channel:     parsed,
		Groups:      []Group{newGroup("nodes", noble+"20260218", "ami-1", "")},
		Authorities: map[string][]time.Time{"kubernetes-ca": {now.AddDate(0, 0, 181)}},
		Instances:   []topology.Instance{newInstance("i-1", "nodes", topology.Worker, 424)},
	}
}

func TestAssess(t *testing.T) {
	outage := errors.New("HTTP status 503")
	inDays := func(days ...int) (times []time.Time) {
		for _, n := range days {
			times = append(times, now.AddDate(0, 0, n))
		}
		return times
	}

	for name, c := range map[string]struct {
		edit func(*Facts)
		// want has the items that are not current.
		want []string
	}{
		"nothing is due":                  {edit: func(*Facts) {}},
		"a cluster is ahead of a channel": {edit: func(f *Facts) { f.Kubernetes, f.Groups[0].Image = "1.34.9", noble+"20260301" }},
		"a patch release": {
			edit: func(f *Facts) { f.Kubernetes = "v1.34.2" },
			want: []string{"Kubernetes: due: 1.34.2 → 1.34.8"},
		},
		"a version below the required one": {
			edit: func(f *Facts) { f.Kubernetes = "1.34.0" },
			want: []string{"Kubernetes: required: 1.34.0 → 1.34.8"},
		},
		"a requirement without a recommendation": {
			edit: func(f *Facts) { f.Kubernetes = "1.33.1" },
			want: []string{"Kubernetes: required: 1.33.1 → 1.33.5"},
		},
		"a deprecated version with a patch release": {
			edit: func(f *Facts) { f.Kubernetes, f.DeprecatedBefore = "1.31.2", "1.33.0" },
			want: []string{"Kubernetes: due: 1.31.2 → 1.31.14", "Kubernetes: deprecated: 1.31.2 → 1.32.13"},
		},
		"the last patch release of a deprecated version": {
			edit: func(f *Facts) { f.Kubernetes, f.DeprecatedBefore = "1.31.14", "1.33.0" },
			want: []string{"Kubernetes: deprecated: 1.31.14 → 1.32.13"},
		},
		"a version that the channel does not list": {
			edit: func(f *Facts) { f.Kubernetes = "1.30.1" },
			want: []string{"Kubernetes: unchecked: 1.30.1; its channel recommends no version of Kubernetes for it"},
		},
		"a newer kops": {
			edit: func(f *Facts) { f.Kops = "1.36.0-beta.1" },
			want: []string{"kops: due: 1.36.0-beta.1 → 1.36.2"},
		},
		"a required kops": {
			edit: func(f *Facts) { f.Kops = "1.35.0" },
			want: []string{"kops: required: 1.35.0 → 1.36.2"},
		},

		"the channel cannot be read": {
			edit: func(f *Facts) {
				f.Channel, f.ChannelErr = channel.Channel{}, outage
				f.Groups = append(f.Groups, newGroup("default", "", "ami-2", ""), newGroup("ssm", ssm, "ami-3", ""))
			},
			want: []string{
				"Kubernetes: unknown: 1.34.8; the channel cannot be read: HTTP status 503",
				"kops: unknown: 1.36.2; the channel cannot be read: HTTP status 503",
				"image of nodes: unknown: " + noble + "20260218; the channel cannot be read: HTTP status 503",
				"image of default: unknown: ami-2; the channel cannot be read: HTTP status 503",
			},
		},
		"kops deprecates a version without a channel": {
			edit: func(f *Facts) {
				f.Channel, f.HasNoChannel, f.Groups = channel.Channel{}, true, nil
				f.Kubernetes, f.DeprecatedBefore = "1.31.2", "1.33.0"
			},
			want: []string{
				"Kubernetes: unchecked: 1.31.2; spec.channel is none",
				"Kubernetes: deprecated: Kubernetes 1.31.2 is deprecated in kops 1.36.2, which recommends 1.33.0 or later",
				"kops: unchecked: 1.36.2; spec.channel is none",
			},
		},
		"there is no plan": {
			edit: func(f *Facts) { *f = Facts{Now: now, Unplanned: "no plan", Instances: f.Instances} },
			want: []string{"Kubernetes: unknown: no plan", "kops: unknown: no plan", "images: unknown: no plan", "CAs: unknown: no plan"},
		},

		"dated images are compared with the channel": {
			edit: func(f *Facts) {
				f.Groups = []Group{newGroup("a", noble+"20251001", "ami-1", ""), newGroup("b", noble+"20251001", "ami-1", "")}
			},
			want: []string{"image of a, b: due: " + noble + "20251001 → " + noble + "20260218"},
		},
		"other names are compared with what they resolve to": {
			edit: func(f *Facts) {
				f.Groups = []Group{
					newGroup("default", "", "ami-1", "ami-2"), newGroup("ssm", ssm, "ami-3", "ami-4"), newGroup("new", ssm, "ami-4", ""),
				}
			},
			want: []string{"image of default: due: ami-1 → ami-2", "image of ssm: due: ami-3 → ami-4"},
		},
		"a followed image needs no commit": {
			edit: func(f *Facts) {
				f.Groups = []Group{newGroup("a", ssm, "ami-1", "ami-2"), newGroup("b", ssm, "ami-1", "ami-2")}
				f.Groups[1].Follows = true
			},
			want: []string{"image of a: due: ami-1 → ami-2", "image of b: due: ami-1 → ami-2 (requested)"},
		},
		"images that cannot be compared": {
			edit: func(f *Facts) {
				f.Groups = []Group{newGroup("id", "ami-1", "ami-1", ""), newGroup("karpenter", ssm, "", ""), newGroup("gone", ssm, "ami-2", "")}
				f.Groups[2].Resolves = false
			},
			want: []string{
				"image of id: unchecked: ami-1; it is a custom image",
				"image of karpenter: unchecked: " + ssm + "; Quorate pins no AMI for it",
				"image of gone: unknown: ami-2; its name resolves to no AMI",
			},
		},
		"a channel cannot inject text": {
			edit: func(f *Facts) {
				f.Channel, _ = channel.Parse(`spec: {images: [{providerID: aws, name: "x\n  role: Master"}]}`)
				f.Kubernetes, f.Kops = "1.34.8", "1.36.2"
			},
			want: []string{
				"Kubernetes: unchecked: 1.34.8; its channel recommends no version of Kubernetes for it",
				"kops: unchecked: 1.36.2; its channel recommends no version of kops for it",
				"image of nodes: unchecked: " + noble + "20260218; its channel recommends no image for it",
			},
		},

		"CAs expire": {
			edit: func(f *Facts) {
				f.Authorities = map[string][]time.Time{"a-ca": inDays(179), "b-ca": inDays(179), "c-ca": inDays(29), "d-ca": inDays(-1)}
			},
			want: []string{
				"CA d-ca: required: no day left (2026-02-28)",
				"CA c-ca: required: 29 days left (2026-03-30)",
				"CA a-ca, b-ca: due: 179 days left (2026-08-27)",
			},
		},
		"a CA is half rotated": {
			edit: func(f *Facts) { f.Authorities["kubernetes-ca"] = inDays(100, 3650) },
			want: []string{"CA kubernetes-ca: due: 100 days left (2026-06-09) (requested)"},
		},
		"a rotation waits": {
			edit: func(f *Facts) { f.Authorities["kubernetes-ca"], f.RotationWaits = inDays(100), true },
			want: []string{"CA kubernetes-ca: due: 100 days left (2026-06-09) (requested)"},
		},
		"a group is as old as its oldest node": {
			edit: func(f *Facts) { f.Instances = append(f.Instances, newInstance("i-2", "nodes", topology.Worker, 426)) },
			want: []string{"certificates of nodes: due: 29 days left (2026-03-30)"},
		},
		"a roll that comes in time needs no other": {
			edit: func(f *Facts) { f.Instances[0].Launched, f.Groups[0].RollAt = now.AddDate(0, 0, -450), inDays(2) },
			want: []string{"certificates of nodes: required: 5 days left (2026-03-06) (requested)"},
		},
		"a roll before the launch or after the expiry does not help": {
			edit: func(f *Facts) { f.Instances[0].Launched, f.Groups[0].RollAt = now.AddDate(0, 0, -450), inDays(-451, 6) },
			want: []string{"certificates of nodes: required: 5 days left (2026-03-06)"},
		},
		"a bastion has no certificates": {
			edit: func(f *Facts) {
				f.Instances = append(f.Instances, newInstance("i-2", "bastions", topology.Bastion, 490))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			facts := currentFacts(t)
			c.edit(&facts)

			var got []string
			for _, item := range Assess(facts) {
				line := fmt.Sprintf("%s: %s: %s", item.Title(), item.State, item.Describe(now))
				if item.Requested {
					line += " (requested)"
				}
				if item.State != Current {
					got = append(got, line)
				}
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("items (-want +got):\n%s", d)
			}
		})
	}
}

func TestEachGroupIsWarnedOfItsOldestNode(t *testing.T) {
	facts := currentFacts(t)
	facts.Instances = []topology.Instance{
		newInstance("a", "control-plane-a", topology.ControlPlane, 426),
		newInstance("w1", "nodes", topology.Worker, 440),
		newInstance("w2", "nodes", topology.Worker, 455),
	}
	report := Assess(facts)

	var got []string
	for _, notice := range report.Notices() {
		got = append(got, notice.Cause())
	}
	want := []string{
		"the certificates of instance w2 in nodes.example.com may have expired, because it was launched on 2024-12-01",
		"the certificates of instance a in control-plane-a.example.com expire between 2026-03-30 and 2026-04-29",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("notices (-want +got):\n%s", d)
	}

	expiries := map[string]time.Time{"kubelet": now, "api-server": now.AddDate(0, 0, 29), "authority": now.AddDate(0, 0, 181)}
	if d := cmp.Diff(expiries, report.Expiries()); d != "" {
		t.Errorf("expiries (-want +got):\n%s", d)
	}
}

func TestANewerAMINamesItsGroupsAndItsWait(t *testing.T) {
	facts := currentFacts(t)
	facts.Groups = []Group{newGroup("a", ssm, "ami-1", "ami-2"), newGroup("b", ssm, "ami-1", "ami-2"), newGroup("c", ssm, "ami-1", "ami-2")}
	facts.Groups[2].Follows = true
	facts.ImageWait = condition.Of(condition.NotCompared, "why", "a freeze")
	facts.Groups = append(facts.Groups, newGroup("d", ssm, "ami-1", "ami-2"), newGroup("e", ssm, "ami-1", "ami-3"))
	facts.Groups[3].Behind = "staging"
	facts.Groups[4].Follows, facts.Groups[4].Withheld = true, condition.Of(condition.NotCompared, "why", "a soak")

	var got []string
	for _, notice := range Assess(facts).Notices() {
		got = append(got, notice.Cause())
	}
	want := []string{
		"newer image ami-2 exists for a, b",
		"newer image ami-2 for c waits: a freeze",
		"newer image ami-2 exists for d; staging must test it first",
		"newer image ami-3 for e waits: a soak",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("notices (-want +got):\n%s", d)
	}
}

func TestEachItemIsAnnouncedOnce(t *testing.T) {
	facts := currentFacts(t)
	readable := facts.Channel
	var announced Announced

	for _, step := range []struct {
		name string
		edit func(*Facts)
		want string
	}{
		{"nothing is due", func(*Facts) {}, ""},
		{"a version", func(f *Facts) { f.Kubernetes, f.DeprecatedBefore = "1.31.2", "1.33.0" }, "deprecated: Kubernetes; due: Kubernetes"},
		{"a day passes", func(f *Facts) { f.Now = f.Now.Add(day) }, ""},
		{"the channel fails", func(f *Facts) { f.Channel, f.ChannelErr = channel.Channel{}, errors.New("down") }, ""},
		{"the channel recovers", func(f *Facts) { f.Channel, f.ChannelErr = readable, nil }, ""},
		{"a new item", func(f *Facts) { f.Groups = []Group{newGroup("nodes", ssm, "ami-1", "ami-2")} }, "due: image of nodes"},
		{"a newer target", func(f *Facts) { f.Groups[0].Newer = "ami-3" }, "due: image of nodes"},
		{"an AMI in between is taken", func(f *Facts) { f.Groups[0].AMI = "ami-2" }, ""},
		{"a followed image", func(f *Facts) { f.Groups[0].Follows, f.Groups[0].Newer = true, "ami-4" }, ""},
		{"a newer one during a refresh", func(f *Facts) { f.Groups[0].Follows, f.RefreshWaits, f.Groups[0].Newer = false, true, "ami-5" }, ""},
		{"the refresh ends on an older one", func(f *Facts) { f.RefreshWaits, f.Groups[0].AMI = false, "ami-4" }, "due: image of nodes"},
		{"the patch release is taken", func(f *Facts) { f.Kubernetes = "1.31.14" }, ""},
		{"the next version is deprecated too", func(f *Facts) { f.Kubernetes = "1.32.13" }, "deprecated: Kubernetes"},
		{"it is current", func(f *Facts) { f.Kubernetes, f.Groups = "1.34.8", nil }, ""},
	} {
		step.edit(&facts)

		var news Report
		news, announced = announced.Next(Assess(facts))
		if got := news.Summarize(); got != step.want {
			t.Errorf("%s: news = %q, want %q", step.name, got, step.want)
		}

		// A reconcile that cannot read AWS has no report.
		_, announced = announced.Next(nil)
	}

	if told := announced["kubernetes "]; len(told) > 0 {
		t.Errorf("a current cluster still has %v", told)
	}
}
