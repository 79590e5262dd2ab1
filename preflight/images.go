package preflight

import (
	"context"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkImages checks the images that discovery has asked for anyway, and makes no call.
func checkImages(_ context.Context, _ awsapi.Clients, in Input, f *Findings) error {
	changed := map[topology.Ref]bool{}
	for _, c := range changesOf[topology.LaunchTemplate](in) {
		if !c.removes() && (c.has("image") || c.has("blockDevices")) {
			judgeRoot(in, c.want, f)
		}
		if c.removes() || !c.has("image") && !c.has("instanceType") {
			continue
		}
		changed[c.Ref] = true
		if _, exists := in.Have.Facts.Architectures[c.want.Image]; !exists {
			f.problem(c.Ref, condition.Of(condition.ImageMissing, "image", c.want.Image, "region", in.Region))
		}
	}
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		if !c.removes() && c.has("mixed") {
			changed[c.want.LaunchTemplate] = true
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if changed[g.LaunchTemplate] {
			judgeArchitectures(in, g, f)
		}
	}
	return nil
}

// judgeRoot checks whether the image fits on the disk that it is to boot from.
func judgeRoot(in Input, t topology.LaunchTemplate, f *Findings) {
	if len(t.BlockDevices) == 0 || t.BlockDevices[0].SizeGiB == 0 {
		return
	}
	if size, needed := t.BlockDevices[0].SizeGiB, in.Have.Facts.RootSizes[t.Image]; size < needed {
		f.problem(t.Ref(), condition.Of(condition.RootVolumeTooSmall, "size", size, "image", t.Image, "needed", needed))
	}
}

// judgeArchitectures compares what AWS says of the image with what it says of the types. A type that is
// younger than the list is left to AWS.
func judgeArchitectures(in Input, g topology.AutoScalingGroup, f *Findings) {
	template, found := topology.Find[topology.LaunchTemplate](in.Want, g.LaunchTemplate)
	architecture, exists := in.Have.Facts.Architectures[template.Image]
	if !found || !exists || architecture == "" {
		return
	}
	for _, name := range typesOf(g, template) {
		if t, known := instancetype.Find(name); known && !t.Runs(architecture) {
			f.problem(g.Ref(), condition.Of(condition.ArchitectureDiffers, "image", template.Image, "architecture", architecture, "type", name, "other", strings.Join(t.Architectures, " or ")))
		}
	}
}
