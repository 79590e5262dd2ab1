package diff

import "github.com/quorate/quorate/internal/condition"

var listenerFields = []fieldComparator{
	classifyField("protocol", classifyTLSTermination),
	compareFields(InPlace, "targetGroup", "certificate", "sslPolicy"),
}

// classifyTLSTermination allows any change of protocol. If the listener starts or stops terminating TLS, which only the API's
// listener ever does, it also returns a condition that says that some clients lose access. The change to the cluster spec has the
// same condition. Repeating it here keeps the change classified as destructive after the spec has been written, and when Quorate
// corrects drift.
func classifyTLSTermination(want, have string) (Effect, condition.Condition) {
	switch {
	case want == "TLS":
		return InPlace, condition.Of(condition.APICertificateAdded)
	case have == "TLS":
		return InPlace, condition.Of(condition.APICertificateRemoved)
	}
	return InPlace, condition.Condition{}
}
