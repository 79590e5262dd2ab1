package condition

import "cmp"

// AdvisesTermination reports whether the remedy suggests terminating an instance that may have etcd members. Such a condition
// must go through quorum.WithSafeRemedy before it is shown for a control-plane group.
func (c Condition) AdvisesTermination() bool { return messages[c.MessageID].safeRemedy != "" }

// WithoutTermination returns a copy whose remedy keeps the instance, and says why.
func (c Condition) WithoutTermination(why string) Condition {
	c.JudgedRemedy = "keep the instance running, because " + why + "; " + messages[c.MessageID].safeRemedy
	return c
}

// AsLastResort returns a copy whose remedy says why the quorum rules do not allow the termination that it suggests.
func (c Condition) AsLastResort(why string) Condition {
	c.JudgedRemedy = messages[c.MessageID].remedy + " (a last resort, because " + why + ")"
	return c
}

// WithoutRevert returns a copy whose remedy suggests no revert. It is for a change that cannot be undone, such as an upgrade of
// Kubernetes. A remedy that keeps an instance running stays as it is.
func (c Condition) WithoutRevert() Condition {
	c.JudgedRemedy = cmp.Or(c.JudgedRemedy, messages[c.MessageID].forwardRemedy)
	return c
}

// WithoutReverts applies [Condition.WithoutRevert] to a copy of each condition.
func WithoutReverts(all []Condition) (forward []Condition) {
	for _, c := range all {
		forward = append(forward, c.WithoutRevert())
	}
	return forward
}

// WithHandBack returns a copy of [ManifestGone] whose remedy has the command that makes the service forget the cluster. store is the
// URL of its state store.
func (c Condition) WithHandBack(store, cluster string) Condition {
	c.JudgedRemedy = "put it back, or hand the cluster back: aws s3 rm " + store + "/.quorate/" + cluster + "/settings.json"
	return c
}
