package diff

import "github.com/quorate/quorate/condition"

var listenerFields = []fieldComparator{
	classifyField("protocol", classifyTLSTermination),
	compareFields(InPlace, "targetGroup", "certificate", "sslPolicy"),
}

// classifyTLSTermination adds a reason when a listener starts or stops terminating TLS, which only the API's listener ever
// does. The change to the cluster spec has the same reason. Repeating it here keeps the risk in the plan after the spec has
// been written, and applies it to drift corrections too.
func classifyTLSTermination(want, have string) (Effect, condition.Condition) {
	switch {
	case want == "TLS":
		return InPlace, condition.Of(condition.APICertificateAdded)
	case have == "TLS":
		return InPlace, condition.Of(condition.APICertificateRemoved)
	}
	return InPlace, condition.Condition{}
}
