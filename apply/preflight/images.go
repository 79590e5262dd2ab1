package preflight

import (
	"context"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired/instancetype"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkImages checks that each changed launch template has an image that exists, fits the root volume, and matches the
// architecture of the instance types. It makes no API call, because in.Have already describes the images.
func checkImages(_ context.Context, _ awsapi.Clients, in Input, f *Findings) error {
	changed := map[topology.Ref]bool{}
	for _, c := range changesOf[topology.LaunchTemplate](in) {
		if !c.isDelete() && (c.touches("image") || c.touches("blockDevices")) {
			checkRootVolumeSize(in, c.want, f)
		}
		if c.isDelete() || (!c.touches("image") && !c.touches("instanceType")) {
			continue
		}
		changed[c.Ref] = true
		if _, exists := in.Have.Facts.Architectures[c.want.Image]; !exists {
			f.addProblem(c.Ref, condition.Of(condition.ImageMissing, "image", c.want.Image, "region", in.Region))
		}
	}
	for _, c := range changesOf[topology.AutoScalingGroup](in) {
		if !c.isDelete() && c.touches("mixed") {
			changed[c.want.LaunchTemplate] = true
		}
	}
	for _, g := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if changed[g.LaunchTemplate] {
			checkArchitectures(in, g, f)
		}
	}
	return nil
}

// checkRootVolumeSize reports a problem if the template's root volume is smaller than its image requires.
func checkRootVolumeSize(in Input, t topology.LaunchTemplate, f *Findings) {
	if len(t.BlockDevices) == 0 || t.BlockDevices[0].SizeGiB == 0 {
		return
	}
	size := t.BlockDevices[0].SizeGiB
	needed := in.Have.Facts.RootSizes[t.Image]
	if size < needed {
		f.addProblem(t.Ref(), condition.Of(condition.RootVolumeTooSmall, "size", size, "image", t.Image, "needed", needed))
	}
}

// checkArchitectures reports each instance type of a group that cannot run the architecture of its image. It skips types that
// are too new for the built-in list of instance types.
func checkArchitectures(in Input, g topology.AutoScalingGroup, f *Findings) {
	template, found := topology.Find[topology.LaunchTemplate](in.Want, g.LaunchTemplate)
	architecture, exists := in.Have.Facts.Architectures[template.Image]
	if !found || !exists || architecture == "" {
		return
	}
	for _, name := range instanceTypesOf(g, template) {
		if t, known := instancetype.Find(name); known && !t.SupportsArchitecture(architecture) {
			f.addProblem(g.Ref(), condition.Of(condition.ArchitectureDiffers, "image", template.Image, "architecture", architecture, "type", name, "other", strings.Join(t.Architectures, " or ")))
		}
	}
}
