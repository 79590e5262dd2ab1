package preflight

import (
	"context"
	"strings"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/internal/topology"
)

// checkImages checks that each changed launch template has an image that exists, fits the root volume, and matches the
// architecture of the instance types. It makes no API call, because in.Have already describes the images.
func checkImages(_ context.Context, _ awsapi.Clients, in Input, findings *Findings) error {
	changed := map[topology.Ref]bool{}
	for _, change := range changesOf[topology.LaunchTemplate](in) {
		if change.isDelete() {
			continue
		}

		if change.touches("image") || change.touches("blockDevices") {
			checkRootVolumeSize(in, change.want, findings)
		}
		if change.touches("image") || change.touches("instanceType") {
			changed[change.Ref] = true
			if _, exists := in.Have.Facts.Architectures[change.want.Image]; !exists {
				findings.addProblem(change.want.Ref(), condition.Of(condition.ImageMissing, "image", change.want.Image, "region", in.Region))
			}
		}
	}

	for _, change := range changesOf[topology.AutoScalingGroup](in) {
		if !change.isDelete() && change.touches("mixed") {
			changed[change.want.LaunchTemplate] = true
		}
	}

	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if changed[group.LaunchTemplate] {
			checkArchitectures(in, group, findings)
		}
	}
	return nil
}

// checkRootVolumeSize reports a problem if the template's root volume is smaller than its image requires.
func checkRootVolumeSize(in Input, template topology.LaunchTemplate, findings *Findings) {
	if len(template.BlockDevices) == 0 || template.BlockDevices[0].SizeGiB == 0 {
		return
	}

	size := template.BlockDevices[0].SizeGiB
	needed := in.Have.Facts.RootSizes[template.Image]
	if size < needed {
		findings.addProblem(template.Ref(), condition.Of(condition.RootVolumeTooSmall,
			"size", size,
			"image", template.Image,
			"needed", needed,
		))
	}
}

// checkArchitectures reports each instance type of a group that cannot run the architecture of its image. It skips types that
// are too new for the built-in list of instance types.
func checkArchitectures(in Input, group topology.AutoScalingGroup, findings *Findings) {
	template, found := topology.Find[topology.LaunchTemplate](in.Want, group.LaunchTemplate)
	architecture, exists := in.Have.Facts.Architectures[template.Image]
	if !found || !exists || architecture == "" {
		return
	}

	for _, name := range instanceTypesOf(group, template) {
		if instanceType, known := instancetype.Find(name); known && !instanceType.SupportsArchitecture(architecture) {
			findings.addProblem(group.Ref(), condition.Of(condition.ArchitectureDiffers,
				"image", template.Image,
				"architecture", architecture,
				"type", name,
				"other", strings.Join(instanceType.Architectures, " or "),
			))
		}
	}
}
