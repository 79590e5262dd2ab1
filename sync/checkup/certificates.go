package checkup

import (
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// How long before a certificate expires the check reports it. API servers get theirs when their instance boots,
// so a roll renews it; an authority is rotated by hand, in steps that take days.
const (
	servingSoon, servingNow     = 30 * 24 * time.Hour, 7 * 24 * time.Hour
	authoritySoon, authorityNow = 180 * 24 * time.Hour, 30 * 24 * time.Hour
)

// Ends are when the first certificates end: those of "api-server" and of "authority", as far as any is known.
func (f Facts) Ends() map[string]time.Time {
	ends := map[string]time.Time{}
	first := func(sort string, c *x509.Certificate) {
		if known, is := ends[sort]; !is || c.NotAfter.Before(known) {
			ends[sort] = c.NotAfter
		}
	}
	for _, s := range f.Serving {
		if s.Certificate.Known() {
			first("api-server", s.Certificate.Value)
		}
	}
	for _, c := range f.Authority.Value {
		first("authority", c)
	}
	return ends
}

// certificates asks when those of the API servers and of their authority end, and whether the one signed the
// other.
func certificates(f Facts) []Finding {
	var found []Finding
	for _, s := range f.Serving {
		if !s.Certificate.Known() {
			found = append(found, unknown(s.Group.Name, "the certificate of the API server: "+s.Certificate.Unknown, "give access to Kubernetes and to the keys in the state store (--kubeconfig, --keys-from-state), make instance "+s.Instance+" reachable from here (--proxy), or leave the check out (--without certificates)"))
			continue
		}
		c := s.Certificate.Value
		found = append(found, ends(s.Group.Name, "the API server's certificate", c.NotAfter, f.At, servingSoon, servingNow, "replace the control-plane node, which gets a new certificate when it boots (quorate.dev/roll-at, or a change of its template)")...)
		if f.Authority.Known() && !signedBy(c, f.Authority.Value) {
			found = append(found, failure(s.Group.Name, "the API server shows a certificate that no CA in the state store signed", "see who made it: it was issued by "+c.Issuer.String()))
		}
	}
	if !f.Authority.Known() {
		found = append(found, unknown("kubernetes-ca", "when the authority ends: "+f.Authority.Unknown, "let quorate read igconfig of the state store, or leave the check out (--without certificates)"))
	}
	for _, c := range f.Authority.Value {
		found = append(found, ends("kubernetes-ca", "the authority "+c.SerialNumber.String(), c.NotAfter, f.At, authoritySoon, authorityNow, "rotate it: quorate rotate add --keyset kubernetes-ca, then promote, then distrust; after each, wait until Quorate has replaced the instances")...)
	}
	if all := slices.Collect(maps.Values(f.Ends())); len(found) == 0 && len(all) > 0 {
		first := slices.MinFunc(all, time.Time.Compare)
		return ok(fmt.Sprintf("%s checked, the first ends in %s", printable.Count(len(f.Serving)+len(f.Authority.Value), "certificate"), printable.Age(first.Sub(f.At))))
	}
	return found
}

// ends is a finding if the end is near.
func ends(subject, what string, end, now time.Time, soon, urgent time.Duration, action string) []Finding {
	left := end.Sub(now)
	switch {
	case left <= 0:
		return []Finding{failure(subject, fmt.Sprintf("%s ended %s ago", what, printable.Age(-left)), action)}
	case left < urgent:
		return []Finding{failure(subject, fmt.Sprintf("%s ends in %s", what, printable.Age(left)), action)}
	case left < soon:
		return []Finding{warning(subject, fmt.Sprintf("%s ends in %s", what, printable.Age(left)), action)}
	}
	return nil
}

// signedBy leaves the times out of it: that it has ended is said apart.
func signedBy(c *x509.Certificate, authorities []*x509.Certificate) bool {
	return slices.ContainsFunc(authorities, func(a *x509.Certificate) bool { return c.CheckSignatureFrom(a) == nil })
}
