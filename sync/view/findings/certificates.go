package findings

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// How long before its expiry a certificate becomes a warning, and then a failure. An API server gets its certificate when its
// instance boots, so a rollout renews it. A CA needs more notice: it is rotated by hand, in steps that take days.
const (
	servingWarning, servingFailure     = 30 * 24 * time.Hour, 7 * 24 * time.Hour
	authorityWarning, authorityFailure = 180 * 24 * time.Hour, 30 * 24 * time.Hour
)

// kubeletLifetime is the shortest that kops-controller gives a node's certificates. It adds up to 30 days, and never renews them.
const kubeletLifetime = 455 * 24 * time.Hour

// EarliestExpiries returns the earliest expiry time for each kind of certificate: "api-server", "kubelet" and "authority". A kind
// is missing if none of its certificates could be read.
func (f Certificates) EarliestExpiries() map[string]time.Time {
	expiries := map[string]time.Time{}
	recordEarliest := func(kind string, c *x509.Certificate) {
		if earliest, ok := expiries[kind]; !ok || c.NotAfter.Before(earliest) {
			expiries[kind] = c.NotAfter
		}
	}

	for _, s := range f.ServingCertificates {
		if s.Certificate.Known() {
			recordEarliest("api-server", s.Certificate.Value)
		}
	}
	for _, c := range f.CACertificates.Value {
		recordEarliest("authority", c)
	}
	if len(f.Kubelets) > 0 {
		expiries["kubelet"] = f.Kubelets[0].Launched.Add(kubeletLifetime)
	}
	return expiries
}

// checkKubeletCertificates reports the oldest instance of each group, if its certificate can end soon.
func checkKubeletCertificates(f Facts) (found []Finding) {
	seen := map[topology.Ref]bool{}
	for _, instance := range f.Kubelets {
		if seen[instance.Group] {
			continue
		}
		seen[instance.Group] = true

		what := "at the earliest, the kubelet certificate of " + instance.ID
		const action = "replace the group's nodes: set quorate.dev/roll-at, or quorate.dev/max-instance-age"
		found = append(found,
			checkExpiry(instance.Group.Name, what, instance.Launched.Add(kubeletLifetime), f.At, servingWarning, servingFailure, action)...)
	}
	return found
}

// checkCertificates checks when the certificates of the API servers and of their CA expire, and that the CA signed the
// servers' certificates.
func checkCertificates(f Facts) []Finding {
	found := checkKubeletCertificates(f)

	for _, serving := range f.ServingCertificates {
		if !serving.Certificate.Known() {
			found = append(found, unknownFinding(serving.Group.Name,
				"the certificate of the API server: "+serving.Certificate.Unknown,
				"give access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), make instance "+
					serving.Instance+" reachable from here (--proxy), or leave the check out (--without certificates)"))
			continue
		}

		certificate := serving.Certificate.Value
		found = append(found, checkExpiry(serving.Group.Name, "the API server's certificate",
			certificate.NotAfter, f.At, servingWarning, servingFailure,
			"replace the control-plane node, which gets a new certificate when it boots (quorate.dev/roll-at, or a change of its template)")...)
		if f.CACertificates.Known() && !isSignedBy(certificate, f.CACertificates.Value) {
			found = append(found, failureFinding(serving.Group.Name,
				"the API server shows a certificate that no CA in the state store signed",
				"see who made it: it was issued by "+certificate.Issuer.String()))
		}
	}

	if !f.CACertificates.Known() {
		found = append(found, unknownFinding("kubernetes-ca",
			"when the authority ends: "+f.CACertificates.Unknown,
			"let quorate read igconfig of the state store, or leave the check out (--without certificates)"))
	}
	for _, authority := range f.CACertificates.Value {
		found = append(found, checkExpiry("kubernetes-ca", "the authority "+authority.SerialNumber.String(),
			authority.NotAfter, f.At, authorityWarning, authorityFailure,
			"rotate it: quorate rotate add --keyset kubernetes-ca, then promote, then distrust; after each, wait until Quorate has replaced the instances")...)
	}

	if all := slices.Collect(maps.Values(f.EarliestExpiries())); len(found) == 0 && len(all) > 0 {
		first := slices.MinFunc(all, time.Time.Compare)
		return okFindings(fmt.Sprintf("%s checked, the first ends in %s",
			printable.Count(len(f.ServingCertificates)+len(f.CACertificates.Value), "certificate"), printable.Age(first.Sub(f.At))))
	}
	return found
}

// checkExpiry returns a failure if the certificate expires within failWithin, a warning if it expires within warnWithin, and
// otherwise nothing.
func checkExpiry(subject, what string, expiry, now time.Time, warnWithin, failWithin time.Duration, action string) []Finding {
	remaining := expiry.Sub(now)
	switch {
	case remaining <= 0:
		return []Finding{failureFinding(subject, fmt.Sprintf("%s ended %s ago", what, printable.Age(-remaining)), action)}
	case remaining < failWithin:
		return []Finding{failureFinding(subject, fmt.Sprintf("%s ends in %s", what, printable.Age(remaining)), action)}
	case remaining < warnWithin:
		return []Finding{warningFinding(subject, fmt.Sprintf("%s ends in %s", what, printable.Age(remaining)), action)}
	}
	return nil
}

// isSignedBy reports whether one of the CAs signed the certificate. It ignores validity periods, because expiry is reported
// separately.
func isSignedBy(c *x509.Certificate, authorities []*x509.Certificate) bool {
	return slices.ContainsFunc(authorities, func(a *x509.Certificate) bool { return c.CheckSignatureFrom(a) == nil })
}
