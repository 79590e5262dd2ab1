package rollout

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

// A rendering is the text of the manifests, with what planning makes of it for one control-plane group.
type rendering struct {
	text                      string
	instanceType, subnet      string
	etcdManifest, etcdVersion string
	staticPod                 string
	coredns, cilium           string
	team, tier, costCenter    string

	// These depend on AWS. An empty imageName means that the template names its AMI by ID.
	ami, imageName, etcdSetup, caKey string
}

func (r rendering) template() topology.LaunchTemplate {
	return topology.LaunchTemplate{
		Name:         "a",
		Image:        cmp.Or(r.imageName, r.ami),
		InstanceType: r.instanceType,
		UserData:     r.caKey,
		EtcdSetup:    r.etcdSetup,
		Tags: topology.Tags{
			topology.TagLabelPrefix + "team": r.team,
			topology.TagLabelPrefix + "tier": r.tier,
			"cost-center":                    r.costCenter,
		},
	}
}

func (r rendering) input(t *testing.T, mode input.Mode) input.Cluster {
	t.Helper()

	const channel = "spec:\n  addons:\n  - {name: coredns, manifestHash: h%s}\n  - {name: cilium, manifestHash: h%s}\n"
	template := r.template()
	subnet := topology.Subnet{Name: "subnet" + r.subnet}
	want, err := topology.New(
		template,
		subnet,
		topology.AutoScalingGroup{
			Name:           "a",
			Role:           topology.ControlPlane,
			LaunchTemplate: template.Ref(),
			Template:       template.Digest(),
			Subnets:        []topology.Ref{subnet.Ref()},
			BootFiles:      []topology.BootFile{{Path: "manifests/etcd/main-a.yaml", Content: r.etcdManifest}},
		},
		topology.StoreFile{Path: topology.BootstrapChannel, Content: fmt.Sprintf(channel, r.coredns, r.cilium)},
		topology.StoreFile{Path: "backups/etcd/main/control/etcd-cluster-spec", Content: `{"etcdVersion": "` + r.etcdVersion + `"}`},
		topology.StoreFile{Path: "manifests/static/channels.yaml", Content: r.staticPod},
	)
	if err != nil {
		t.Fatal(err)
	}

	in := input.Cluster{Mode: mode, Target: input.Target{Want: want}, Committed: want, UntaggedDigest: r.text}
	in.Bindings = topology.Bindings{{Kind: topology.KindImage, Name: "ubuntu"}: r.ami}
	return in
}

func TestHasFix(t *testing.T) {
	ref := topology.AutoScalingGroup{Name: "a"}.Ref()
	good := rendering{text: "good", instanceType: "m5.large", ami: "ami-1", imageName: "ubuntu"}
	bad := good
	bad.text, bad.instanceType, bad.team, bad.coredns, bad.etcdSetup = "bad", "m5.2xlarge", "shpo", "2", "abc"
	badTag := good
	badTag.costCenter = "?"

	for name, tc := range map[string]struct {
		failed rendering // bad by default
		// isEdited is set if the text changes in more than cloud tags and sizes.
		isEdited bool
		change   func(*rendering)
		want     bool
	}{
		"nothing changes":                      {change: func(*rendering) {}},
		"kops writes the template":             {change: func(r *rendering) { r.etcdSetup = "" }},
		"that, and an unrelated commit":        {isEdited: true, change: func(r *rendering) { r.etcdSetup = "" }},
		"the image's name moves on":            {change: func(r *rendering) { r.imageName = "" }},
		"that, and another unrelated commit":   {isEdited: true, change: func(r *rendering) { r.imageName = "" }},
		"the pin of the image is lost":         {change: func(r *rendering) { r.ami = "ami-0" }},
		"a key is rotated":                     {change: func(r *rendering) { r.caKey = "2" }},
		"that, and a cost tag":                 {change: func(r *rendering) { r.caKey, r.costCenter = "2", "42" }},
		"the addon gets another image digest":  {change: func(r *rendering) { r.coredns = "3" }},
		"a cost tag":                           {change: func(r *rendering) { r.costCenter = "42" }},
		"a label that the attempt has left":    {isEdited: true, change: func(r *rendering) { r.tier = "web" }},
		"an addon that the rollout has left":   {isEdited: true, change: func(r *rendering) { r.cilium = "2" }},
		"a label that the attempt has changed": {isEdited: true, change: func(r *rendering) { r.team = "shop" }, want: true},
		"an addon of the rollout":              {isEdited: true, change: func(r *rendering) { r.coredns = "3" }, want: true},
		"the instance type":                    {isEdited: true, change: func(r *rendering) { r.instanceType = "m5.xlarge" }, want: true},
		"the subnets":                          {isEdited: true, change: func(r *rendering) { r.subnet = "2" }, want: true},
		"an etcd manifest":                     {isEdited: true, change: func(r *rendering) { r.etcdManifest = "2" }, want: true},
		"the version of etcd":                  {isEdited: true, change: func(r *rendering) { r.etcdVersion = "3.6.5" }, want: true},
		"a shared boot file":                   {isEdited: true, change: func(r *rendering) { r.staticPod = "2" }, want: true},
		"a followed image moves on":            {isEdited: true, change: func(r *rendering) { r.ami = "ami-2" }, want: true},
		"a revert":                             {change: func(r *rendering) { *r = good }, want: true},
		"a revert of nothing but a cloud tag":  {failed: badTag, change: func(r *rendering) { *r = good }, want: true},
	} {
		failed := cmp.Or(tc.failed, bad)
		next := failed
		tc.change(&next)
		if tc.isEdited {
			next.text = "edited"
		}

		attempt := failed.input(t, input.ModeApply)
		from := groupstatus.RollbackPoint{At: time.Now(), Version: "1", Digest: failed.template().Digest(), Manifests: hashManifests(attempt, ref)}
		group := input.Group{Ref: ref, Now: time.Now(), Version: "2", Marks: groupstatus.Marks{RolledFrom: from}}

		in := next.input(t, input.ModeApply)
		in.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: groupstatus.ParseMarks(topology.Tags{topology.TagRolledFrom: from.String()})}
		in.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{good.template().Ref(): {
			"1": {Content: good.template(), Digest: good.template().Digest()},
			"2": {Content: failed.template(), Digest: failed.template().Digest()},
		}}

		for when, atHalt := range map[string]input.Cluster{
			"after the halt":                 attempt,
			"in a pause before the halt":     next.input(t, input.ModeFinishInFlight),
			"after a halt without manifests": {Mode: input.ModeFinishInFlight, Unplanned: true},
		} {
			t.Run(name+" "+when, func(t *testing.T) {
				atHalt.Topology = attempt.Want
				halt := Record{Addons: map[string]Addon{"coredns": {}}}.HaltMark(atHalt, group, "i-1")

				if got := HasFix(in, ref, halt); got != tc.want {
					t.Errorf("HasFix() = %t, want %t", got, tc.want)
				}
				if !HasFix(input.Cluster{}, ref, halt) {
					t.Error("the halt outlasts its group")
				}
			})
		}
	}
}

func TestARevertThatWasMarkedButNotWrittenEndsTheHalt(t *testing.T) {
	ref := topology.AutoScalingGroup{Name: "a"}.Ref()
	good := rendering{text: "good", instanceType: "m5.large"}
	bad := rendering{text: "bad", instanceType: "m5.2xlarge"}

	in := good.input(t, input.ModeFinishInFlight)
	from := groupstatus.RollbackPoint{At: time.Now(), Version: "1", Digest: good.template().Digest(), Manifests: hashManifests(in, ref)}
	in.Topology = bad.input(t, input.ModeApply).Want
	in.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: {RolledFrom: from}}
	in.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{good.template().Ref(): {"1": {Digest: from.Digest}}}

	halt := Record{}.HaltMark(in, input.Group{Ref: ref, Now: time.Now(), Version: "2", Marks: in.MarksOf(ref)}, "i-1")
	if !HasFix(in, ref, halt) {
		t.Error("the revert does not end the halt")
	}
}

func TestAHaltWithoutManifestsEndsWhenWhatFailedChanges(t *testing.T) {
	ref := topology.AutoScalingGroup{Name: "a"}.Ref()
	good := rendering{text: "good", instanceType: "m5.large"}
	bad := rendering{text: "bad", instanceType: "m5.2xlarge", coredns: "2"}
	marks := groupstatus.Marks{RolledFrom: groupstatus.RollbackPoint{At: time.Now(), Version: "1"}}

	for name, tc := range map[string]struct {
		change func(*rendering)
		want   bool
	}{
		"an unrelated commit":     {change: func(r *rendering) { r.text, r.cilium = "edited", "2" }},
		"a cost tag":              {change: func(r *rendering) { r.costCenter = "42" }},
		"the instance type":       {change: func(r *rendering) { r.instanceType = "m5.xlarge" }, want: true},
		"the subnets":             {change: func(r *rendering) { r.subnet = "2" }, want: true},
		"an addon of the rollout": {change: func(r *rendering) { r.coredns = "3" }, want: true},
		"a revert":                {change: func(r *rendering) { *r = good }, want: true},
	} {
		next := bad
		tc.change(&next)

		// The commit waits in a pause when the halt comes, so the halt must not blame it.
		in := next.input(t, input.ModeFinishInFlight)
		in.Topology = bad.input(t, input.ModeApply).Want
		in.Facts.Marks = map[topology.Ref]groupstatus.Marks{ref: marks}
		in.Facts.TemplateVersions = map[topology.Ref]map[string]topology.TemplateVersion{good.template().Ref(): {
			"1": {Content: good.template(), Digest: good.template().Digest()},
			"2": {Content: bad.template(), Digest: bad.template().Digest()},
		}}

		group := input.Group{Ref: ref, Now: time.Now(), Version: "2", Marks: marks}
		halt := Record{Addons: map[string]Addon{"coredns": {}}}.HaltMark(in, group, "i-1")
		if got := HasFix(in, ref, halt); got != tc.want {
			t.Errorf("%s: HasFix() = %t, want %t", name, got, tc.want)
		}
	}
}
