package condition

// Conditions of AMIs. A group keeps the AMI that its image name first resolved to, until a commit asks for a newer one.
var (
	ImageDeregistered = define("ImageDeregistered", Author, "image {ami} of {groups} is deregistered; {do}", "These groups cannot launch instances, so Quorate terminates none of their instances. Other groups and changes are not affected. Setting the annotation to any new value resolves spec.image to an AMI again.", "set quorate.dev/refresh-image, or change spec.image")
	ImageOutdated     = define("ImageOutdated", Author, "newer image {ami} exists for {groups}; {do}", "spec.image now resolves to a different AMI than the one in use. No instance is replaced until a commit requests it.", "to roll it out, set quorate.dev/refresh-image")
	ImageUpdateWaits  = define("ImageUpdateWaits", Service, "newer image {ami} for {groups} waits: {why}", "These groups have quorate.dev/follow-image. The update is retried at each drift check.", "")
)
