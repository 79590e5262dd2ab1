package condition

// This file has the codes for the rotation of a cluster's keys.

// The code RotationUnfinished, and its messages.
var (
	CodeRotationUnfinished = defineCode("RotationUnfinished", "A key rotation needs you before its next step.")

	RotationUnconfirmed = CodeRotationUnfinished.define("RotationUnconfirmed", message{
		actor:       Author,
		text:        "the key rotation waits before {step}{keysets}; {do}",
		remedy:      "{prepare}set quorate.dev/confirm: {confirm}",
		shortRemedy: "once clients are ready, set quorate.dev/confirm: {confirm}",
		explanation: "A key rotation has three steps: add a new key, promote it so that it signs, and distrust the old key. All nodes have " +
			"completed the previous step. Quorate cannot tell whether clients outside the cluster are ready for the next, so it waits for " +
			"you.",
	})

	RotationLeftOpen = CodeRotationUnfinished.define("RotationLeftOpen", message{
		actor:  Operator,
		text:   "a key rotation is unfinished, and its next step is {step}{keysets}; {do}",
		remedy: "{prepare}run quorate rotate {step}, or set quorate.dev/confirm: {confirm}",
		explanation: "A keyset trusts more than one key, so someone has begun a rotation and not finished it. The manifests do not ask for a " +
			"rotation, so Quorate does not continue it unless you confirm. Other changes are applied as usual.",
	})

	RotationBlocked = CodeRotationUnfinished.define("RotationBlocked", message{
		actor:  Operator,
		text:   "the key rotation cannot go on to {step}: {why}; {do}",
		remedy: "{remedy}",
		explanation: "A key rotation has three steps: add, promote and distrust. Each must reach every node before the next begins, or the " +
			"nodes would stop trusting each other.",
	})
)

// The code RotationInProgress, and its messages.
var (
	CodeRotationInProgress = defineCode("RotationInProgress", "A key rotation waits until every node and pod has its last step.")

	RotationWaits = CodeRotationInProgress.define("RotationWaits", message{
		actor: Service,
		text:  "the key rotation can go on to {step} once {event}",
		explanation: "A key rotation has three steps: add, promote and distrust. Each must reach every node before the next begins, or the " +
			"nodes would stop trusting each other.",
	})

	RotationAwaitsTokens = CodeRotationInProgress.define("RotationAwaitsTokens", message{
		actor: Service,
		text: "the key rotation can go on to {step} at {ready}, when {event}; if the key has leaked, " +
			"set quorate.dev/confirm: {confirm} to skip the wait",
		explanation: "The key that signs service account tokens is being rotated. A pod keeps its old token for up to a day, and AWS may " +
			"cache the old public keys. Quorate waits so that no pod loses access to Kubernetes or AWS.",
	})

	RotationUnread = CodeRotationInProgress.define("RotationUnread", message{
		actor: Service,
		text:  "the next step of a key rotation is known once the plan is applied{keysets}",
		explanation: "A plan cannot read private keys, so it learns how far a key rotation is from public copies of the keysets. Those " +
			"copies are written when the plan is applied. Until then, it cannot show the next step.",
	})
)
