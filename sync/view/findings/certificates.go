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

const day = 24 * time.Hour

// An expiryRule says how long before its expiry a certificate becomes a warning, and then a failure, and how to renew it.
type expiryRule struct {
	warnWithin, failWithin time.Duration
	action                 string
}

// A kubelet and an API server get their certificates when their instance boots, so a rollout renews them. A CA needs more notice:
// it is rotated by hand, in steps that take days.
var (
	kubeletExpiry = expiryRule{
		warnWithin: 30 * day,
		failWithin: 7 * day,
		action:     "replace the group's nodes: set quorate.dev/roll-at, or quorate.dev/max-instance-age",
	}
	servingExpiry = expiryRule{
		warnWithin: 30 * day,
		failWithin: 7 * day,
		action:     "replace the control-plane node, which gets a new certificate when it boots: set quorate.dev/roll-at",
	}
	authorityExpiry = expiryRule{
		warnWithin: 180 * day,
		failWithin: 30 * day,
		action: "rotate it: quorate rotate add --keyset kubernetes-ca, then promote, then distrust; " +
			"after each, wait until Quorate has replaced the instances",
	}
)

// kubeletLifetime is the shortest that kops-controller gives a node's certificates. It adds up to 30 days, and never renews them.
const kubeletLifetime = 455 * day

// EarliestExpiries returns the earliest expiry time for each kind of certificate: "api-server", "kubelet" and "authority". A kind
// is missing if none of its certificates could be read.
func (certificates Certificates) EarliestExpiries() map[string]time.Time {
	expiries := map[string]time.Time{}
	recordEarliest := func(kind string, certificate *x509.Certificate) {
		if earliest, ok := expiries[kind]; !ok || certificate.NotAfter.Before(earliest) {
			expiries[kind] = certificate.NotAfter
		}
	}

	for _, serving := range certificates.ServingCertificates {
		if serving.Certificate.Known() {
			recordEarliest("api-server", serving.Certificate.Value)
		}
	}
	for _, certificate := range certificates.CACertificates.Value {
		recordEarliest("authority", certificate)
	}
	if len(certificates.Kubelets) > 0 {
		expiries["kubelet"] = certificates.Kubelets[0].Launched.Add(kubeletLifetime)
	}
	return expiries
}

// checkKubeletCertificates reports the oldest instance of each group, if its certificate may expire soon.
func checkKubeletCertificates(f Facts) (found []Finding) {
	seen := map[topology.Ref]bool{}
	for _, instance := range f.Kubelets {
		if seen[instance.Group] {
			continue
		}
		seen[instance.Group] = true

		what := "at the earliest, the kubelet certificate of " + instance.ID
		remaining := instance.Launched.Add(kubeletLifetime).Sub(f.At)
		found = append(found, kubeletExpiry.check(instance.Group.Name, what, remaining)...)
	}
	return found
}

// checkCertificates checks when the certificates of the API servers and of their CA expire, and that the CA signed the
// servers' certificates.
func checkCertificates(f Facts) []Finding {
	found := checkKubeletCertificates(f)
	for _, serving := range f.ServingCertificates {
		found = append(found, checkServingCertificate(f, serving)...)
	}
	found = append(found, checkAuthorities(f)...)

	expiries := slices.Collect(maps.Values(f.EarliestExpiries()))
	if len(found) > 0 || len(expiries) == 0 {
		return found
	}

	first := slices.MinFunc(expiries, time.Time.Compare)
	count := printable.Count(len(f.ServingCertificates)+len(f.CACertificates.Value), "certificate")
	return okFindings(fmt.Sprintf("%s checked; the first expires in %s", count, printable.Age(first.Sub(f.At))))
}

func checkServingCertificate(f Facts, serving ServingCertificate) []Finding {
	group := serving.Group.Name
	if !serving.Certificate.Known() {
		return []Finding{unknownFinding(group,
			"the API server's certificate cannot be read: "+serving.Certificate.Unknown,
			"give access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), make instance "+
				serving.Instance+" reachable from here (--proxy), or skip this check with --without certificates")}
	}

	certificate := serving.Certificate.Value
	found := servingExpiry.check(group, "the API server's certificate", certificate.NotAfter.Sub(f.At))
	if f.CACertificates.Known() && !isSignedBy(certificate, f.CACertificates.Value) {
		found = append(found, failureFinding(group,
			"the API server presents a certificate that no CA in the state store signed",
			"find out who installed it; its issuer is "+certificate.Issuer.String()))
	}
	return found
}

func checkAuthorities(f Facts) (found []Finding) {
	const keyset = "kubernetes-ca"
	if !f.CACertificates.Known() {
		return []Finding{unknownFinding(keyset,
			"the CA certificates cannot be read: "+f.CACertificates.Unknown,
			"fix that error, or skip this check with --without certificates")}
	}

	for _, authority := range f.CACertificates.Value {
		what := "the CA certificate " + authority.SerialNumber.String()
		found = append(found, authorityExpiry.check(keyset, what, authority.NotAfter.Sub(f.At))...)
	}
	return found
}

// check returns the finding for a certificate that expires after the remaining time, or nothing if that is far enough away.
func (r expiryRule) check(subject, what string, remaining time.Duration) []Finding {
	switch {
	case remaining <= 0:
		return []Finding{failureFinding(subject, what+" expired "+printable.Age(-remaining)+" ago", r.action)}
	case remaining < r.failWithin:
		return []Finding{failureFinding(subject, what+" expires in "+printable.Age(remaining), r.action)}
	case remaining < r.warnWithin:
		return []Finding{warningFinding(subject, what+" expires in "+printable.Age(remaining), r.action)}
	}
	return nil
}

// isSignedBy reports whether one of the CAs signed the certificate. It ignores validity periods, because expiry is reported
// separately.
func isSignedBy(certificate *x509.Certificate, authorities []*x509.Certificate) bool {
	return slices.ContainsFunc(authorities, func(authority *x509.Certificate) bool {
		return certificate.CheckSignatureFrom(authority) == nil
	})
}
