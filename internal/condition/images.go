package condition

// This file has the messages about the promotion of an AMI from one environment to the next.

// The messages of the code WaitingForOtherClusters that are about an image.
var (
	ImageUntested = CodeWaitingForOtherClusters.define("ImageUntested", message{
		actor: Service,
		text:  "{cluster} has yet to test a new image",
		explanation: "quorate.yaml puts this cluster after an earlier environment, such as staging. It gets a new AMI only once the named " +
			"cluster there has run that AMI for the same spec.image.",
	})

	ImageSoaks = CodeWaitingForOtherClusters.define("ImageSoaks", message{
		actor:       Service,
		text:        "{environment} gets a new image at {ready}; {cluster} has been healthy with {ami} since {since}",
		explanation: "An AMI waits until it has run without problems in the earlier environment for the soak time in quorate.yaml.",
	})

	ImageNotRun = CodeWaitingForOtherClusters.define("ImageNotRun", message{
		actor:       Author,
		text:        "no node of {cluster} has run image {ami}; {do}",
		remedy:      "launch a node with that image in {cluster}, or put an AMI ID in spec.image",
		shortRemedy: "start a node with it there, or put an AMI ID in spec.image",
		explanation: "This cluster gets a new AMI only after an earlier environment, such as staging, has tested it. There, the groups with " +
			"that image are empty or still have their old nodes, so nothing has tested it yet.",
	})

	ImageUnavailable = CodeWaitingForOtherClusters.define("ImageUnavailable", message{
		actor: Operator,
		text:  "the image of {cluster} is not available to this account in {region}: {image}; {do}",
		remedy: "have its owner share it or publish it there, refresh the image of {cluster} to test another, " +
			"or put an AMI ID in spec.image",
		shortRemedy: "share it, or put an AMI ID in spec.image",
		explanation: "This cluster must use the AMI that the named cluster, in an earlier environment, has tested. But that AMI is " +
			"deregistered, not shared with this account, or not yet in this region. Quorate takes no other AMI in its place, and looks for it " +
			"again at each drift check.",
	})
)

// ImageNotPromoted is the message of the code ImageOutdated for a cluster that gets its images from an earlier one.
var ImageNotPromoted = CodeImageOutdated.define("ImageNotPromoted", message{
	actor:  Author,
	text:   "newer image {ami} exists for {groups}; {cluster} must test it first; {do}",
	remedy: "set quorate.dev/refresh-image to any new value in {cluster}, and then in this cluster",
	explanation: "This cluster gets only AMIs that an earlier environment, such as staging, has run. So setting " +
		"quorate.dev/refresh-image here changes nothing until the named cluster has the new AMI.",
})
