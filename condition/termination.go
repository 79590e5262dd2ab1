package condition

// AdvisesTermination reports whether the remedy suggests terminating an instance that may have etcd members. Such a condition
// must go through quorum.JudgeAdvice before it is shown for a control-plane group.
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
