package findings

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// EarliestExpiries returns [upkeep.Report.Expiries], or an earlier time for the API servers if one presents such a certificate.
func (certificates Certificates) EarliestExpiries(report upkeep.Report) map[string]time.Time {
	const apiServer = "api-server"

	expiries := report.Expiries()
	for _, serving := range certificates.ServingCertificates {
		earliest, found := expiries[apiServer]
		if serving.Certificate.Known() && (!found || serving.Certificate.Value.NotAfter.Before(earliest)) {
			expiries[apiServer] = serving.Certificate.Value.NotAfter
		}
	}
	return expiries
}

// mainKeyset is the CA that signs the certificates of the API servers.
const mainKeyset = "kubernetes-ca"

// assessCertificates returns what the status says of the certificates. A cluster without a plan still has its main CA judged,
// because this check reads that itself.
func (f Facts) assessCertificates() upkeep.Report {
	facts := f.Upkeep
	facts.Now, facts.Instances = f.At, f.Instances
	if len(facts.Authorities) == 0 {
		facts.Authorities = map[string][]time.Time{}
		for _, authority := range f.CACertificates.Value {
			facts.Authorities[mainKeyset] = append(facts.Authorities[mainKeyset], authority.NotAfter)
		}
	}
	return upkeep.Assess(facts).Of(upkeep.NodeCertificates, upkeep.Authority)
}

func severityOf(state upkeep.State) Severity {
	if state == upkeep.Required {
		return Failure
	}
	return Warning
}

// checkCertificates checks when the certificates of the nodes and of their CAs expire, and that a CA signed those of the API
// servers.
func checkCertificates(f Facts) (found []Finding) {
	report := f.assessCertificates()

	isTooOld := map[string]bool{}
	for _, item := range report.Due() {
		subject := item.Why.About
		if item.Kind == upkeep.NodeCertificates {
			subject = fmt.Sprint(item.Why.Args["group"])
			isTooOld[subject] = true
		}
		found = append(found, conditionFinding(severityOf(item.State), subject, item.Why))
	}

	// A node that must be replaced for its age needs no second finding, least of all one that asks for access to it.
	for _, serving := range f.ServingCertificates {
		if !isTooOld[serving.Group.Name] {
			found = append(found, checkServingExpiry(f, serving)...)
		}
		found = append(found, checkSigner(f, serving)...)
	}
	if !f.CACertificates.Known() {
		found = append(found, unknownFinding(mainKeyset,
			"the CA certificates cannot be read: "+f.CACertificates.Unknown,
			"fix that error, or skip this check with --without certificates"))
	}

	expiries := slices.Collect(maps.Values(f.EarliestExpiries(report)))
	if len(found) > 0 || len(expiries) == 0 {
		return found
	}

	first := slices.MinFunc(expiries, time.Time.Compare)
	count := printable.Count(len(f.ServingCertificates)+len(f.CACertificates.Value), "certificate")
	return okFindings(fmt.Sprintf("%s checked; the first expires in %s", count, printable.Age(first.Sub(f.At))))
}

// checkServingExpiry finds a certificate that is older than its instance seems: EC2 resets the launch time when a stopped instance
// starts.
func checkServingExpiry(f Facts, serving ServingCertificate) []Finding {
	group := serving.Group.Name
	if !serving.Certificate.Known() {
		return []Finding{unknownFinding(group,
			"the API server's certificate cannot be read: "+serving.Certificate.Unknown,
			"give access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), make instance "+
				serving.Instance+" reachable from here (--proxy), or skip this check with --without certificates")}
	}

	expires := serving.Certificate.Value.NotAfter
	state := upkeep.NodeNotice.Judge(expires, f.At)
	if !state.IsDue() {
		return nil
	}

	message := "the API server's certificate expires in " + printable.Age(expires.Sub(f.At))
	if !expires.After(f.At) {
		message = "the API server's certificate expired " + printable.Age(f.At.Sub(expires)) + " ago"
	}
	const action = "replace the group's nodes: set quorate.dev/roll-at to the current time"
	return []Finding{{Severity: severityOf(state), Subject: group, Message: message, Action: action}}
}

func checkSigner(f Facts, serving ServingCertificate) []Finding {
	certificate := serving.Certificate.Value
	areKnown := serving.Certificate.Known() && f.CACertificates.Known()
	if !areKnown || isSignedBy(certificate, f.CACertificates.Value) {
		return nil
	}

	return []Finding{failureFinding(serving.Group.Name,
		"the API server presents a certificate that no CA in the state store signed",
		"find out who installed it; its issuer is "+certificate.Issuer.String())}
}

// isSignedBy reports whether one of the CAs signed the certificate. It ignores validity periods, because expiry is reported
// separately.
func isSignedBy(certificate *x509.Certificate, authorities []*x509.Certificate) bool {
	return slices.ContainsFunc(authorities, func(authority *x509.Certificate) bool {
		return certificate.CheckSignatureFrom(authority) == nil
	})
}
