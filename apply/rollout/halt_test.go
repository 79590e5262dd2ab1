package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/topology"
)

func TestHasFixRequiresAChangeToTheFailedTemplateOrAddon(t *testing.T) {
	manifests := func(template, coredns, cilium string) topology.Topology {
		channel := fmt.Sprintf("spec:\n  addons:\n  - {name: coredns, manifestHash: %s}\n  - {name: cilium, manifestHash: %s}\n", coredns, cilium)
		want, err := topology.New(
			topology.AutoScalingGroup{Name: topology.AutoScalingGroup{Name: "a"}.Ref().Name, Template: template, Ownership: topology.Owned},
			topology.StoreFile{Path: topology.BootstrapChannel, Content: channel, Ownership: topology.Owned},
		)
		if err != nil {
			t.Fatal(err)
		}
		return want
	}
	failed := manifests("bad", "new", "old")
	halt := topology.Mark{At: time.Now(), Digest: "bad", Version: "2", Addons: hashAddons(failed, []string{"coredns"})}
	facts := actual.Facts{TemplateVersions: map[topology.Ref]map[string]actual.TemplateContent{{}: {"2": {Digest: "bad, read again"}}}}
	for name, c := range map[string]struct {
		want  topology.Topology
		isFix bool
	}{
		"nothing has changed":       {failed, false},
		"only the digest is new":    {manifests("bad, read again", "new", "old"), false},
		"another addon has changed": {manifests("bad", "new", "new"), false},
		"the template has changed":  {manifests("good", "new", "old"), true},
		"the addon has changed":     {manifests("bad", "old", "old"), true},
		"the group is removed":      {topology.Topology{}, true},
	} {
		if got := HasFix(c.want, facts, topology.AutoScalingGroup{Name: "a"}.Ref(), halt); got != c.isFix {
			t.Errorf("%s: HasFix() = %t, want the opposite", name, got)
		}
	}
}
