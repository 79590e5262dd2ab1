package condition

// The code UpgradeDue, and its messages.
var (
	CodeUpgradeDue = defineCode("UpgradeDue", "kops or its channel asks for a newer version or image. Run `quorate upgrade`.")

	UpgradeRecommended = CodeUpgradeDue.define("UpgradeRecommended", message{
		actor:  Author,
		text:   "the channel recommends {what} {target} in place of {version}; {do}",
		remedy: "run quorate upgrade, and commit its edits",
		explanation: "A kops channel is a published list of recommended versions and images, and spec.channel selects it. Nothing changes " +
			"until a commit asks for it.",
	})

	UpgradeRequired = CodeUpgradeDue.define("UpgradeRequired", message{
		actor:       Author,
		text:        "the channel requires {what} {required} or later in place of {version}; {do}",
		remedy:      "run quorate upgrade, and commit its edits",
		explanation: "kops refuses to update such a cluster. Quorate goes on, so that the cluster can still be repaired and upgraded.",
	})

	KubernetesDeprecated = CodeUpgradeDue.define("KubernetesDeprecated", message{
		actor:       Author,
		text:        "Kubernetes {version} is deprecated in kops {kops}, which recommends {oldest} or later; {do}",
		remedy:      "run quorate upgrade, and commit its edits",
		explanation: "A later kops will refuse this version. quorate upgrade takes the newest patch release first, and then the next minor version.",
	})

	ImageRecommended = CodeUpgradeDue.define("ImageRecommended", message{
		actor:       Author,
		text:        "the channel recommends a newer image for {groups}: {image}; {do}",
		remedy:      "run quorate upgrade, and commit its edits",
		explanation: "spec.image names one build of an Ubuntu image that kops's channels recommend, and the channel has a later one.",
	})
)

// The code AuthorityExpires, and its messages.
var (
	CodeAuthorityExpires = defineCode("AuthorityExpires", "A certificate authority expires within 180 days. Rotate it.")

	AuthorityExpires = CodeAuthorityExpires.define("AuthorityExpires", message{
		actor:       Author,
		text:        "the CA certificate of {keysets} is valid until {date}; {do}",
		remedy:      "rotate it: run quorate upgrade, which sets quorate.dev/rotate-keys, and commit its edits",
		explanation: "After that day, nothing that the CA has signed is trusted. A rotation replaces every node three times.",
	})

	AuthorityRetires = CodeAuthorityExpires.define("AuthorityRetires", message{
		actor:  Author,
		text:   "the old CA certificate of {keysets} is still trusted, and is valid until {date}; {do}",
		remedy: "finish the rotation that has begun: https://github.com/quorate/quorate/blob/main/docs/how-to/rotate-keys.md",
		explanation: "A key rotation has added a newer CA certificate, but has not distrusted the old one yet. Quorate warns of the old " +
			"one's expiry until that last step is done.",
	})
)

// The code NotCompared, and its message.
var (
	CodeNotCompared = defineCode("NotCompared", "It is not known whether a version, an image or a certificate is current.")

	NotCompared = CodeNotCompared.define("NotCompared", message{
		actor: Service,
		text:  "{why}",
		explanation: "Quorate could not read what it needs to tell whether a version, an image or a certificate is due for an upgrade. It " +
			"tries again the next time that it checks the cluster.",
	})
)
