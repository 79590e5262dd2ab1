package condition

// This file has the messages about the promotion of an AMI from one environment to the next.

// The messages of the code WaitingForOtherClusters that are about an image.
var (
	ImageUntested = CodeWaitingForOtherClusters.define("ImageUntested", message{
		actor:       Service,
		text:        "{cluster} has yet to test a new image",
		explanation: "A cluster takes the AMI that an earlier environment has run for the same spec.image.",
	})

	ImageSoaks = CodeWaitingForOtherClusters.define("ImageSoaks", message{
		actor:       Service,
		text:        "{environment} gets a new image at {ready}; {cluster} has been healthy with {ami} since {since}",
		explanation: "An AMI waits until it has run without problems in the earlier environment for the soak time in quorate.yaml.",
	})

	ImageNotRun = CodeWaitingForOtherClusters.define("ImageNotRun", message{
		actor:       Author,
		text:        "no node of {cluster} has run image {ami}; {do}",
		remedy:      "start a node with it there, or put an AMI ID in spec.image",
		explanation: "The groups with that image in the earlier environment are empty, or keep their old nodes.",
	})

	ImageUnavailable = CodeWaitingForOtherClusters.define("ImageUnavailable", message{
		actor: Operator,
		text:  "the image of {cluster} is not available to this account in {region}: {image}; {do}",
		remedy: "have its owner share it or publish it there, refresh the image of {cluster} to test another, " +
			"or put an AMI ID in spec.image",
		shortRemedy: "share it, or put an AMI ID in spec.image",
		explanation: "The AMI is deregistered, not shared with the account, or not yet in the region. Quorate checks again at each " +
			"drift check, and takes no other AMI in its place.",
	})
)

// ImageNotPromoted is the message of the code ImageOutdated for a cluster that gets its images from an earlier one.
var ImageNotPromoted = CodeImageOutdated.define("ImageNotPromoted", message{
	actor:       Author,
	text:        "newer image {ami} exists for {groups}; {cluster} must test it first; {do}",
	remedy:      "set quorate.dev/refresh-image to any new value in {cluster}, and then here",
	explanation: "A refresh takes the AMI that the earlier environment runs, so it would change nothing yet.",
})
