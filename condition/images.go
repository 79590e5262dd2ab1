package condition

// AMIs, which stay pinned until a commit asks for a newer one.
var (
	ImageDeregistered = code("ImageDeregistered", Author, "image {ami} of {groups} is deregistered; {do}", "These groups cannot launch instances, so Quorate terminates none of theirs. Other groups and other changes go on. Any new text in the annotation resolves the name in spec.image again.", "set quorate.dev/refresh-image, or change spec.image")
	ImageOutdated     = code("ImageOutdated", Author, "newer image {ami} exists for {groups}; {do}", "The name in spec.image now resolves to another AMI than the pinned one. Nothing is replaced until a commit asks for it.", "to roll it out, set quorate.dev/refresh-image")
	ImageUpdateWaits  = code("ImageUpdateWaits", Service, "newer image {ami} for {groups} waits: {why}", "These groups have quorate.dev/follow-image. The update is tried again at each check for drift. If it needs an approval, open a pull request that sets quorate.dev/refresh-image.", "")
)
