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
		explanation: "Every node has the last step. Only you know whether the clients outside the cluster are ready for the next.",
	})

	RotationLeftOpen = CodeRotationUnfinished.define("RotationLeftOpen", message{
		actor:       Operator,
		text:        "a key rotation is unfinished, and its next step is {step}{keysets}; {do}",
		remedy:      "{prepare}run quorate rotate {step}, or set quorate.dev/confirm: {confirm}",
		explanation: "A keyset trusts more than one key, and the manifests ask for no rotation. Nothing waits for that.",
	})

	RotationBlocked = CodeRotationUnfinished.define("RotationBlocked", message{
		actor:       Operator,
		text:        "the key rotation cannot go on to {step}: {why}; {do}",
		remedy:      "{remedy}",
		explanation: "Nodes that lack a step would not trust the others after the next one.",
	})
)

// The code RotationInProgress, and its messages.
var (
	CodeRotationInProgress = defineCode("RotationInProgress", "A key rotation waits until every node and pod has its last step.")

	RotationWaits = CodeRotationInProgress.define("RotationWaits", message{
		actor:       Service,
		text:        "the key rotation can go on to {step} once {event}",
		explanation: "Nodes that lack a step would not trust the others after the next one.",
	})

	RotationAwaitsTokens = CodeRotationInProgress.define("RotationAwaitsTokens", message{
		actor: Service,
		text: "the key rotation can go on to {step} at {ready}, when {event}; if the key has leaked, " +
			"set quorate.dev/confirm: {confirm} to skip the wait",
		explanation: "A pod keeps its token for up to a day, and AWS may keep the keys with which it verifies tokens.",
	})

	RotationUnread = CodeRotationInProgress.define("RotationUnread", message{
		actor:       Service,
		text:        "the next step of a key rotation is known once the plan is applied{keysets}",
		explanation: "Plans read only public copies of the keysets, which the role that applies writes.",
	})
)
