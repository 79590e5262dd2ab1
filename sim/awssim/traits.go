package awssim

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Traits are ways in which real accounts differ from an ideal one. The zero value has none. Durations are at AWS's own
// pace. See also [Region.SetStaleReads].
type Traits struct {
	// IAMLag is how long EC2 and Auto Scaling do not know a new instance profile, also in a dry run, and how long IAM
	// refuses a new role or OIDC provider as a principal.
	IAMLag time.Duration
	// InterfaceLag is the time between the appearances of a new network load balancer's interfaces.
	InterfaceLag time.Duration
	// SCPs are the service control policies of the account.
	SCPs []SCP
	// ForeignBuckets belong to another account, which has granted access to their objects but not GetBucketLocation.
	ForeignBuckets []string
	// ALBAddresses is how many public addresses AWS manages for Application Load Balancers. They count against no quota.
	ALBAddresses int
}

// UsualDelays are those of an ordinary day at AWS. The demo and the chaos suite run with them.
var UsualDelays = Traits{IAMLag: 10 * time.Second, InterfaceLag: 30 * time.Second}

// An SCP is a service control policy.
type SCP string

const (
	// SCPConditional allows every real call by a condition that IAM's simulator cannot evaluate. The simulator denies everything.
	SCPConditional SCP = "conditional"
	// SCPRequireIMDSv2 denies launches unless the request requires IMDSv2 tokens.
	SCPRequireIMDSv2 SCP = "require-imdsv2"
)

// SetTraits replaces the traits. The delays also apply to what was created shortly before.
func (r *Region) SetTraits(t Traits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traits = t
}

func (w *world) hasSCP(policy SCP) bool { return slices.Contains(w.region.traits.SCPs, policy) }

// propagating reports that something that IAM created at that time is not known everywhere yet.
func (w *world) propagating(created time.Time) bool {
	lag := w.region.traits.IAMLag
	return lag > 0 && w.now().Before(created.Add(w.takes(lag)))
}

// checkProfilePropagated refuses a launch with an instance profile that EC2 has not heard of.
func (w *world) checkProfilePropagated(ref *profileReference) error {
	for _, p := range w.InstanceProfiles {
		if ref != nil && (p.Name == ref.Name || p.ARN == ref.ARN) && w.propagating(p.Written) {
			return refuse("InvalidParameterValue", "Value (%s) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name", p.Name)
		}
	}
	return nil
}

// checkPrincipalsPropagated refuses a trust policy that names a new role or OIDC provider.
func (w *world) checkPrincipalsPropagated(document string) error {
	created := map[string]time.Time{}
	for _, r := range w.Roles {
		created[r.ARN] = r.Written
	}
	for arn, p := range w.OIDCProviders {
		created[arn] = p.Written
	}
	for arn, at := range created {
		if w.propagating(at) && strings.Contains(document, `"`+arn+`"`) {
			return malformedPolicy("Invalid principal in policy: " + arn)
		}
	}
	return nil
}

// visibleInterfaces leaves out those of load balancers that have not appeared yet.
func (w *world) visibleInterfaces() map[string]*networkInterface {
	visible := maps.Clone(w.Interfaces)
	for _, b := range w.LoadBalancers {
		for i, n := range b.Nodes {
			if w.now().Before(b.Created.Add(w.takes(time.Duration(i+1) * w.region.traits.InterfaceLag))) {
				delete(visible, n.InterfaceID)
			}
		}
	}
	return visible
}

// checkIMDSv2 applies [SCPRequireIMDSv2].
func (w *world) checkIMDSv2(service string, data launchTemplateData) error {
	if !w.hasSCP(SCPRequireIMDSv2) || data.MetadataOptions != nil && data.MetadataOptions.HTTPTokens == "required" {
		return nil
	}
	return deniedCall(service, w.region.principal(w.region.calling.KeyID), "ec2:RunInstances", w.arn("ec2", "instance/*"), "with an explicit deny in a service control policy")
}

func (w *world) checkBucketOwner(name string) error {
	if slices.Contains(w.region.traits.ForeignBuckets, name) {
		return refuseStatus(http.StatusForbidden, "AccessDenied", "Access Denied")
	}
	return nil
}

// albAddresses are in a range that is reserved for documentation (RFC 5737).
func (w *world) albAddresses() (list []addressXML) {
	for i := range w.region.traits.ALBAddresses {
		list = append(list, addressXML{ID: fmt.Sprintf("eipalloc-%017x", i+1), PublicIP: fmt.Sprint("198.51.100.", i+1), Domain: "vpc", ServiceManaged: "alb"})
	}
	return list
}
