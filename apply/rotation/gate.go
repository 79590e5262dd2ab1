package rotation

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A Cluster has the facts that show whether every node has booted with the keysets as they are.
type Cluster struct {
	At      time.Time
	Keysets []kopskeyset.State
	State   actual.State

	// Want is what kops renders from those keysets. Plan leads there, but for Reported, the drift that is not corrected, and for what
	// Lifecycles leave to others.
	Want       topology.Topology
	Plan       diff.Plan
	Reported   []diff.Change
	Lifecycles topology.LifecycleOverrides

	Stopped, Restoring bool
	// IsRolloutActive is set until the latest rollout has been validated.
	IsRolloutActive bool
	// Live is nil until a decision asks for it.
	Live *Live
}

// Live is what is observed only when nothing else keeps a step from being written.
type Live struct {
	// ControlPlane says why the control plane is not ready, or is zero.
	ControlPlane condition.Condition
	// KarpenterKnows is set if Karpenter has the node pools of the state store, and has said which nodes differ from them.
	KarpenterKnows bool
	Kubeconfig     Kubeconfig
}

// A Kubeconfig is the public part of the credentials that a user has given Quorate. It is zero if Quorate issues its own.
type Kubeconfig struct {
	Trusted []*x509.Certificate
	Client  *x509.Certificate
	// TokenKeyID is the ID of the key that has signed its token.
	TokenKeyID string
}

func waitFor(step kopskeyset.Step, event string) condition.Condition {
	return condition.Of(condition.RotationWaits, "step", step, "event", event)
}

func describeBlock(step kopskeyset.Step, why, remedy string) condition.Condition {
	return condition.Of(condition.RotationBlocked, "step", step, "why", why, "remedy", remedy)
}

// checkNodes returns why some node may lack the keysets as they are, now or after a rollback. It returns zero if none can.
//
// Say one of three etcd members has booted before add, and promote is written. The first member that is replaced presents a
// certificate which that one does not trust. Once the second is taken out, no two members can talk.
func checkNodes(in Cluster, step kopskeyset.Step, keysets []kopskeyset.State) condition.Condition {
	rotation := diff.KeyRotation{Keysets: listNames(keysets)}
	isUnread := func(keyset kopskeyset.State) bool { return keyset.Unpublished || !keyset.IsKnown() }

	switch {
	case in.Stopped:
		return describeBlock(step, "the cluster is stopped", "start it")
	case in.Restoring:
		return waitFor(step, "etcd is restored")
	case slices.ContainsFunc(in.Plan.Changes, isMoreThanRoutine), slices.ContainsFunc(keysets, isUnread), in.Plan.UpgradeContinues():
		return waitFor(step, "the plan is applied")
	case len(in.Plan.Blocked) > 0:
		return describeBlock(step, in.Plan.Blocked[0].Cause(), in.Plan.Blocked[0].Remedy())
	}

	for _, keyset := range keysets {
		if keyset.Modified.IsZero() {
			return describeBlock(step, "the state store has "+keyset.Name+" under a name from before kops 1.22", "run kops create keypair "+keyset.Name)
		}
	}

	// The plan is empty without these, whatever they have booted with.
	if i := slices.IndexFunc(in.Reported, carriesKeys); i >= 0 {
		return describeBlock(step, "the drift of "+in.Reported[i].Ref.String()+" is only reported", "confirm its correction")
	}
	for _, group := range topology.Of[topology.AutoScalingGroup](in.Want) {
		if len(in.Plan.Held[group.Ref()]) > 0 && rotation.Reaches(group.Role) {
			held := in.Plan.HeldNotice()
			return describeBlock(step, held.Cause(), held.Remedy()).WithActor(condition.Author)
		}
	}
	if wait := checkOtherNodes(in, step, rotation, keysets); wait.IsSet() {
		return wait
	}

	// The plan is also empty as soon as the last old instance is gone. If its replacement fails, the group rolls back to the old keys.
	// Nodes that are replaced for their age may keep a large cluster's rollout active for ever, and leave no such mark.
	mayRollBack := slices.ContainsFunc(topology.Of[topology.AutoScalingGroup](in.Want), func(group topology.AutoScalingGroup) bool {
		marks := in.State.Facts.Marks[group.Ref()]
		return marks.IsHalted || (marks.RolledFrom.IsSet() && rotation.Reaches(group.Role))
	})
	if mayRollBack || (in.IsRolloutActive && in.Plan.Empty()) {
		return waitFor(step, "the last rollout has proven healthy")
	}
	return condition.Condition{}
}

// isMoreThanRoutine reports whether a change does anything but replace workers that match their group.
func isMoreThanRoutine(change diff.Change) bool {
	group, isGroup := change.Want.(topology.InstanceGroup)
	onlyReplaces := len(change.Fields) == 1 && change.Has(diff.InstancesField) && !change.RollsOutTemplate()
	return !isGroup || group.InstanceRole() != topology.Worker || !onlyReplaces
}

// carriesKeys reports whether a change may be one that takes keys to nodes, or to those who verify tokens.
func carriesKeys(change diff.Change) bool {
	switch change.Ref.Kind {
	case topology.KindStoreFile, topology.KindStoreSecret, topology.KindLaunchTemplate:
		return change.Want != nil && !change.ChangesOnlyTags()
	case topology.KindAutoScalingGroup:
		isTemplate := func(field diff.FieldChange) bool { return change.PartOf(field) == diff.TemplatePart }
		return change.Effect == diff.Create || slices.ContainsFunc(change.Fields, isTemplate)
	}
	return false
}

// karpenterPatience is how long after a step Karpenter may take to replace its nodes before an operator is told.
const karpenterPatience = 6 * time.Hour

// checkOtherNodes is [checkNodes] for the instances that no plan replaces when their keys change.
func checkOtherNodes(in Cluster, step kopskeyset.Step, rotation diff.KeyRotation, keysets []kopskeyset.State) condition.Condition {
	var written time.Time
	for _, keyset := range keysets {
		if kopskeyset.ReachesWorkers(keyset.Name) && keyset.Modified.After(written) && step != kopskeyset.Add {
			written = keyset.Modified
		}
	}

	var ungrouped []string
	for _, instance := range in.State.Instances {
		switch {
		case instance.IsGone(), !rotation.Reaches(instance.Role):
		case instance.NodePool != "" || instance.Owner().IsZero():
			// Karpenter needs time to notice that a node differs. One from before the last step differs in any case.
			isOutdated := slices.Contains(in.Plan.LeftToKarpenter, instance.ID) || in.Plan.IsHeld(instance)
			if isOutdated || instance.Launched.Before(written) {
				ungrouped = append(ungrouped, instance.ID)
			}
		case !isKeptCurrent(in, instance):
			return describeBlock(step, "Quorate does not update "+instance.Owner().String()+", and its nodes may lack the keys",
				"let the manifests manage the group, or remove it").WithActor(condition.Author)
		}
	}

	nodes := printable.JoinFirst(ungrouped, 3, ", ")
	switch {
	case len(ungrouped) == 0:
		return condition.Condition{}
	case in.At.Sub(written) < karpenterPatience:
		return waitFor(step, "Karpenter has replaced its outdated nodes: "+nodes)
	}
	return describeBlock(step, "outdated nodes are left to Karpenter: "+nodes,
		"see why with kubectl describe nodeclaims, or replace them with kubectl delete node")
}

// isKeptCurrent reports whether a member of an Auto Scaling group would be in the plan if it lacked a key, or else has them all.
func isKeptCurrent(in Cluster, instance topology.Instance) bool {
	want, isWanted := topology.Find[topology.AutoScalingGroup](in.Want, instance.Owner())
	if !isWanted || (in.Lifecycles.Manages(want.Ref()) && in.Lifecycles.Manages(want.LaunchTemplate)) {
		return isWanted
	}

	// The user data has the CA, and a hash of the other keys.
	wanted, _ := topology.Find[topology.LaunchTemplate](in.Want, want.LaunchTemplate)
	current, _ := topology.Find[topology.LaunchTemplate](in.State.Topology, want.LaunchTemplate)
	return current.UserData == wanted.UserData && instance.Template == current.Digest()
}

func checkControlPlane(in Cluster, step kopskeyset.Step) condition.Condition {
	if why := in.Live.ControlPlane; why.IsSet() {
		return waitFor(step, "the control plane is ready: "+why.Cause())
	}
	return condition.Condition{}
}

// checkLive returns why a step must wait although every node has the last one, or zero.
func checkLive(in Cluster, step kopskeyset.Step, keysets []kopskeyset.State) condition.Condition {
	if wait := checkControlPlane(in, step); wait.IsSet() {
		return wait
	}

	hasKarpenter := slices.ContainsFunc(in.State.Instances, func(instance topology.Instance) bool {
		return !instance.Pool.IsZero() && !instance.IsGone()
	})
	if hasKarpenter && !in.Live.KarpenterKnows {
		return waitFor(step, "Karpenter has said which of its nodes are outdated")
	}

	// Quorate would lose the API halfway through the control plane, and could neither finish nor roll back.
	if slices.ContainsFunc(keysets, func(keyset kopskeyset.State) bool { return in.Live.Kubeconfig.isCutOff(step, keyset) }) {
		return describeBlock(step, "Quorate's own --kubeconfig would stop working",
			"renew it with kops export kubeconfig "+in.Plan.Cluster+" --admin, or use --keys-from-state in its place")
	}
	return condition.Condition{}
}

// isCutOff reports whether the credentials stop working once the API servers have a step of a keyset.
func (k Kubeconfig) isCutOff(step kopskeyset.Step, keyset kopskeyset.State) bool {
	switch {
	case step == kopskeyset.Promote && keyset.Name == kopskeyset.KubernetesCA:
		// One that trusts neither goes through a load balancer with a certificate of its own.
		return slices.ContainsFunc(k.Trusted, keyset.Primary.Certificate.Equal) && !slices.ContainsFunc(k.Trusted, keyset.Staged.Certificate.Equal)
	case step == kopskeyset.Distrust && keyset.Name == kopskeyset.KubernetesCA && k.Client != nil:
		return slices.ContainsFunc(keyset.Older, func(key kopskeyset.Key) bool { return k.Client.CheckSignatureFrom(key.Certificate) == nil })
	case step == kopskeyset.Distrust && keyset.Name == kopskeyset.ServiceAccount:
		return slices.ContainsFunc(keyset.Older, func(key kopskeyset.Key) bool { return tokenKeyID(key) == k.TokenKeyID })
	}
	return false
}

// tokenKeyID returns the ID by which Kubernetes names a key in the tokens that it signs.
func tokenKeyID(key kopskeyset.Key) string {
	sum := sha256.Sum256(key.Certificate.RawSubjectPublicKeyInfo)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}
