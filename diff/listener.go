package diff

import "github.com/quorate/quorate/condition"

var listenerFields = []field{
	judged("protocol", classifyTLSTermination),
	on(InPlace, "targetGroup", "certificate", "sslPolicy"),
}

// classifyTLSTermination keeps the risk of a certificate in the plan after the cluster file is written, and gives it to a
// correction of drift. Only the API's listener ever terminates TLS.
func classifyTLSTermination(want, have string) (Effect, condition.Condition) {
	switch {
	case want == "TLS":
		return InPlace, condition.Of(condition.APICertificateAdded)
	case have == "TLS":
		return InPlace, condition.Of(condition.APICertificateRemoved)
	}
	return InPlace, condition.Condition{}
}
