package demo

import (
	"context"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// addCostTag commits a tag for the whole cluster, and waits until the running instances have it. It returns the new manifest.
func (d *runner) addCostTag(ctx context.Context, manifest string, before []topology.Instance) (string, error) {
	d.printHeading("Commit a cost tag, for which kops would replace every node")

	manifest = strings.Replace(manifest, "\n  cloudProvider: ", "\n  cloudLabels:\n    cost-center: shop\n  cloudProvider: ", 1)
	if err := d.env.repo.push(manifest, "Tag the cluster with its cost center"); err != nil {
		return "", err
	}

	lacksTag := func(group topology.AutoScalingGroup) bool { return group.Tags["cost-center"] == "" }
	tagged, err := d.awaitResult(ctx, "the instances are tagged", func(r result) bool {
		groups := topology.Of[topology.AutoScalingGroup](r.Planned.State.Topology)
		return r.Status.Converged && !slices.ContainsFunc(groups, lacksTag)
	})
	if err != nil {
		return "", err
	}

	d.tagging.Instances = len(before)
	for _, instance := range tagged.Planned.State.Instances {
		wasRunning := slices.ContainsFunc(before, func(old topology.Instance) bool { return old.ID == instance.ID })
		if wasRunning && instance.Relabel.Version != "" && !instance.IsGone() {
			d.tagging.InPlace++
		}
	}

	d.logf("%d of %d instances got the tag in place.", d.tagging.InPlace, d.tagging.Instances)
	return manifest, nil
}
