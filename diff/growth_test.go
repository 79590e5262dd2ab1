package diff

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func TestGrowth(t *testing.T) {
	const (
		before  = "command: v1 --nodes=2:4:web"
		grown   = "command: v1 --nodes=2:9:web"
		desired = "command: v2 --nodes=1:9:web --nodes=1:1:new"
	)
	group := func(minSize, maxSize int) topology.Resource {
		return topology.AutoScalingGroup{Name: "web", Role: topology.Worker, Min: minSize, Max: maxSize}
	}
	addon := func(content string) topology.Resource {
		return topology.StoreFile{Path: "addons/" + autoscalerAddon + "/k8s-1.15.yaml", Content: content}
	}
	channel := func(autoscaler, dns string) topology.Resource {
		const format = "spec: {addons: [{name: %s, manifestHash: %x}, {name: dns, manifestHash: %s}]}"
		content := fmt.Sprintf(format, autoscalerAddon, sha256.Sum256([]byte(autoscaler)), dns)
		return topology.StoreFile{Path: topology.BootstrapChannel, Content: content}
	}
	untouched := []topology.Resource{group(2, 4), addon(before), channel(before, "old")}
	finished := []topology.Resource{group(2, 9), addon(grown), channel(grown, "old")}

	for name, c := range map[string]struct {
		have    []topology.Resource
		refused topology.Ref
		want    []topology.Resource
	}{
		"the group and the autoscaler get the larger size, and nothing else": {
			have: untouched,
			want: finished,
		},
		"the channel follows after an interruption": {
			have: []topology.Resource{group(2, 9), addon(grown), channel(before, "old")},
			want: []topology.Resource{channel(grown, "old")},
		},
		"nothing is written twice": {
			have: finished,
		},
		"a size that was raised by hand stays out of the addon": {
			have: []topology.Resource{group(2, 50), addon(grown), channel(grown, "old")},
		},
		"another group's refusal does not count": {
			have:    untouched,
			refused: topology.AutoScalingGroup{Name: "db"}.Ref(),
			want:    finished,
		},
		"a group that is refused does not grow": {
			have:    untouched,
			refused: topology.AutoScalingGroup{Name: "web"}.Ref(),
		},
		"a refusal of the whole cluster stops all groups": {
			have:    untouched,
			refused: clusterFileRef,
		},
	} {
		t.Run(name, func(t *testing.T) {
			want, err := topology.New(group(1, 9), addon(desired), channel(desired, "new"))
			if err != nil {
				t.Fatal(err)
			}
			have, err := topology.New(c.have...)
			if err != nil {
				t.Fatal(err)
			}

			plan := Policy{}.Between(want, have, nil)
			if !c.refused.IsZero() {
				plan.Refuse(c.refused, condition.Of(condition.AppliedSpecUnknown))
			}

			var got []topology.Resource
			for _, change := range plan.Growth(want, have) {
				got = append(got, change.Want)
			}
			if d := cmp.Diff(c.want, got); d != "" {
				t.Errorf("written resources (-want +got):\n%s", d)
			}
		})
	}
}
