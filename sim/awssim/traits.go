package awssim

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Traits are ways in which real accounts differ from an ideal one. The zero value has none. Durations are those of real AWS,
// and are scaled by [Config.Speed]. See also [Region.SetStaleReads].
type Traits struct {
	// IAMLag is IAM's propagation delay. During it, EC2 and Auto Scaling reject a new instance profile, also in a dry run,
	// and IAM rejects a new role or OIDC provider as a principal.
	IAMLag time.Duration
	// InterfaceLag is the interval at which the network interfaces of a new network load balancer become visible.
	InterfaceLag time.Duration
	// SCPs are the service control policies of the account.
	SCPs []SCP
	// ForeignBuckets belong to another account, which has granted access to their objects but not GetBucketLocation.
	ForeignBuckets []string
	// ALBAddresses is the number of public addresses that AWS manages for Application Load Balancers. No quota applies to them.
	ALBAddresses int
	// EncryptsVolumes is EBS encryption by default: every new volume is encrypted, whatever its request says.
	EncryptsVolumes bool
	// DefaultEBSKey is the ID of the account's own KMS key for volumes that name none. Without it, they get the AWS managed key.
	DefaultEBSKey string
	// ForeignKeysLackGrant leaves the KMS keys of other accounts without a grant for Auto Scaling.
	ForeignKeysLackGrant bool
	// DiscardsFailedVolumes makes a new volume whose key cannot be used disappear. Otherwise it stays, in the state error.
	DiscardsFailedVolumes bool
	// AES256Buckets have a policy that denies each write which does not ask for that server-side encryption.
	AES256Buckets []string
	// IsOptInRegion makes the region's S3 endpoint refuse GetBucketLocation for a bucket in another region.
	IsOptInRegion bool
	// UnsimulatedActions are unknown to IAM's policy simulator, which refuses a request that mixes them with others.
	UnsimulatedActions []string

	// UnmatchedActions are those for which IAM's policy simulator takes no ARN, so that no statement matches. make e2e-aws finds out
	// whether AWS has one.
	UnmatchedActions []string

	// KeepsFailedReason makes a deregistered target look like one that fails its checks and keeps its connections. AWS does not say
	// which reason such a target has.
	KeepsFailedReason bool

	// It is unknown whether Auto Scaling has the remaining traits. make e2e-aws finds out.

	// DeregistersAgain makes a termination wait for the deregistration delay, although the instance has left its target groups.
	DeregistersAgain bool
	// LaunchesAfterSuspension lets a group carry out the launches that are due when its Launch process is suspended.
	LaunchesAfterSuspension bool
	// SecondTerminationDecrements lowers the desired capacity also for an instance that is terminating already.
	SecondTerminationDecrements bool
	// SuspensionStopsTerminations refuses TerminateInstanceInAutoScalingGroup while the Terminate process is suspended.
	SuspensionStopsTerminations bool
}

// UsualDelays are AWS's typical delays. The demo and the chaos suite use them.
var UsualDelays = Traits{IAMLag: 10 * time.Second, InterfaceLag: 30 * time.Second}

// An SCP is a service control policy.
type SCP string

const (
	// SCPConditional allows every real call through a condition that the IAM policy simulator cannot evaluate. The policy
	// simulator therefore reports every action as denied.
	SCPConditional SCP = "conditional"
	// SCPRequireIMDSv2 denies launches unless the request requires IMDSv2 tokens.
	SCPRequireIMDSv2 SCP = "require-imdsv2"
)

// SetTraits replaces the traits. The delays also apply to resources that were created shortly before the call.
func (r *Region) SetTraits(t Traits) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traits = t
}

func (w *world) hasSCP(policy SCP) bool { return slices.Contains(w.region.traits.SCPs, policy) }

// isPropagating reports whether an IAM resource that was created at the given time is still propagating.
func (w *world) isPropagating(created time.Time) bool {
	lag := w.region.traits.IAMLag
	return lag > 0 && w.now().Before(created.Add(w.scaled(lag)))
}

// checkProfilePropagated rejects a launch with an instance profile that has not propagated to EC2 yet.
func (w *world) checkProfilePropagated(ref *profileReference) error {
	for _, p := range w.InstanceProfiles {
		if ref != nil && (p.Name == ref.Name || p.ARN == ref.ARN) && w.isPropagating(p.Written) {
			return refuse("InvalidParameterValue", "Value (%s) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name", p.Name)
		}
	}
	return nil
}

// checkPrincipalsPropagated rejects a trust policy that names a role or OIDC provider that is still propagating.
func (w *world) checkPrincipalsPropagated(document string) error {
	created := map[string]time.Time{}
	for _, r := range w.Roles {
		created[r.ARN] = r.Written
	}
	for arn, p := range w.OIDCProviders {
		created[arn] = p.Written
	}
	for arn, at := range created {
		if w.isPropagating(at) && strings.Contains(document, `"`+arn+`"`) {
			return malformedPolicy("Invalid principal in policy: " + arn)
		}
	}
	return nil
}

// visibleInterfaces returns all network interfaces except those that [Traits.InterfaceLag] still hides.
func (w *world) visibleInterfaces() map[string]*networkInterface {
	visible := maps.Clone(w.Interfaces)
	for _, b := range w.LoadBalancers {
		for i, n := range b.Nodes {
			if w.now().Before(b.Created.Add(w.scaled(time.Duration(i+1) * w.region.traits.InterfaceLag))) {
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
	return accessDeniedError(service, w.region.principal(w.region.currentCall.KeyID), "ec2:RunInstances", w.arn("ec2", "instance/*"), "with an explicit deny in a service control policy")
}

func (w *world) checkBucketOwner(name string) error {
	if slices.Contains(w.region.traits.ForeignBuckets, name) {
		return refuseStatus(http.StatusForbidden, "AccessDenied", "Access Denied")
	}
	return nil
}

// checkEncryptionHeader applies [Traits.AES256Buckets].
func (w *world) checkEncryptionHeader(in s3Request) error {
	if !slices.Contains(w.region.traits.AES256Buckets, in.Bucket) || in.Header.Get("x-amz-server-side-encryption") == "AES256" {
		return nil
	}

	who := w.region.principal(w.region.currentCall.KeyID)
	return accessDeniedError("s3", who, "s3:PutObject", "arn:aws:s3:::"+in.Bucket+"/"+in.Key, "with an explicit deny in a resource-based policy")
}

// albAddresses returns the addresses for [Traits.ALBAddresses], in a range that is reserved for documentation (RFC 5737).
func (w *world) albAddresses() (list []addressXML) {
	for i := range w.region.traits.ALBAddresses {
		list = append(list, addressXML{ID: fmt.Sprintf("eipalloc-%017x", i+1), PublicIP: fmt.Sprint("198.51.100.", i+1), Domain: "vpc", ServiceManaged: "alb"})
	}
	return list
}
