package findings

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

const day = 24 * time.Hour

// An expiryRule says how long before its expiry a certificate becomes a warning, and then a failure, and how to renew it.
type expiryRule struct {
	warnWithin, failWithin time.Duration
	action                 string
}

// A node gets its certificates when it boots, so a rollout renews them. A CA needs more notice: it is rotated by hand, in steps that
// take days.
var (
	nodeExpiry = expiryRule{
		warnWithin: health.CertificateNotice,
		failWithin: 7 * day,
		action:     "replace the group's nodes: set quorate.dev/roll-at to the current time",
	}
	authorityExpiry = expiryRule{
		warnWithin: 180 * day,
		failWithin: 30 * day,
		action: "rotate it: quorate rotate add --keyset kubernetes-ca, then promote, then distrust; " +
			"after each, wait until Quorate has replaced the instances",
	}
)

// EarliestExpiries returns the earliest expiry time for each kind of certificate: "api-server", "kubelet" and "authority". A kind
// is missing if nothing is known of its certificates.
func (certificates Certificates) EarliestExpiries(instances []topology.Instance) map[string]time.Time {
	expiries := map[string]time.Time{}
	recordEarliest := func(kind string, expiry time.Time) {
		if earliest, ok := expiries[kind]; !ok || expiry.Before(earliest) {
			expiries[kind] = expiry
		}
	}

	for _, instance := range listOldestNodes(instances) {
		kind := "kubelet"
		if instance.Role.ServesAPI() {
			kind = "api-server"
		}
		recordEarliest(kind, health.EstimateExpiry(instance.Launched))
	}

	for _, serving := range certificates.ServingCertificates {
		if serving.Certificate.Known() {
			recordEarliest("api-server", serving.Certificate.Value.NotAfter)
		}
	}
	for _, certificate := range certificates.CACertificates.Value {
		recordEarliest("authority", certificate.NotAfter)
	}
	return expiries
}

func listOldestNodes(instances []topology.Instance) []topology.Instance {
	return health.Cluster{Instances: instances}.ListOldestNodes()
}

// checkCertificates checks when the certificates of the nodes and of their CA expire, and that the CA signed those of the API
// servers.
func checkCertificates(f Facts) (found []Finding) {
	isTooOld := map[topology.Ref]bool{}
	for _, instance := range listOldestNodes(f.Instances) {
		warning := health.CheckCertificates(instance, f.At)
		if !warning.IsSet() {
			continue
		}

		severity := Warning
		if health.EstimateExpiry(instance.Launched).Sub(f.At) < nodeExpiry.failWithin {
			severity = Failure
		}
		found = append(found, conditionFinding(severity, instance.Owner().Name, warning))
		isTooOld[instance.Owner()] = true
	}

	// A node that must be replaced for its age needs no second finding, least of all one that asks for access to it.
	for _, serving := range f.ServingCertificates {
		if !isTooOld[serving.Group] {
			found = append(found, checkServingExpiry(f, serving)...)
		}
		found = append(found, checkSigner(f, serving)...)
	}
	found = append(found, checkAuthorities(f)...)

	expiries := slices.Collect(maps.Values(f.EarliestExpiries(f.Instances)))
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

	return nodeExpiry.check(group, "the API server's certificate", serving.Certificate.Value.NotAfter.Sub(f.At))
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
