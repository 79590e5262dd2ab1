package history

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sim/kubesim"
)

// This file has the damage that no step of a rollout can see, and what the application's owner does, which only looks like damage.

const (
	// leakTime ends within a trial, and lateTime after a small cluster's rollout.
	leakTime = 4 * time.Minute
	lateTime = 12 * time.Minute
	// blipTime outlasts a poll, so that a commit of the same moment finds the failure.
	blipTime = 90 * time.Second
)

// crashesAfter has the age at which a pod of the application crashes on a node of each type.
var crashesAfter = map[string]time.Duration{typeBadApp: 0, typeLeakyApp: leakTime, typeLateApp: lateTime}

func crashesApplication(instanceType string) bool {
	_, crashes := crashesAfter[instanceType]
	return crashes
}

// brokenImage is that of a release whose pods crash on every node.
const brokenImage = "broken"

// An application is what its owner has last asked of the Deployment.
type application struct {
	replicas, release int
	isReleaseBroken   bool
	editedAt          time.Time
	// crashingUntil has the end of each blip, by the name of the pod.
	crashingUntil sync.Map
}

// isJustEdited reports whether pods may be missing for a reason that Quorate has not seen yet.
func (a *application) isJustEdited() bool { return time.Since(a.editedAt) < time.Minute }

// crashes is called within the fake Kubernetes.
func (a *application) crashes(pod corev1.Pod, instanceType string) bool {
	if pod.Namespace != appNamespace {
		return false
	}

	if until, hasBlip := a.crashingUntil.Load(pod.Name); hasBlip && time.Now().Before(until.(time.Time)) {
		return true
	}
	return hasBrokenImage(pod) || (crashesApplication(instanceType) && time.Since(pod.CreationTimestamp.Time) >= crashesAfter[instanceType])
}

func hasBrokenImage(pod corev1.Pod) bool { return pod.Spec.Containers[0].Image == brokenImage }

// setRelease gives the pods of a Deployment another image.
func setRelease(d *appsv1.Deployment, release int, isBroken bool) {
	image := fmt.Sprint("release-", release)
	if isBroken {
		image = brokenImage
	}
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app", Image: image}}
}

func (k *kubernetes) newDeployment() *appsv1.Deployment {
	d := kubesim.NewDeployment(appNamespace, appName, k.replicas)
	setRelease(d, k.release, k.isReleaseBroken)
	if k.needsPool {
		d.Spec.Template.Spec.NodeSelector = map[string]string{capacityLabel: "spot"}
	}
	return d
}

// ship replaces all pods of the application by those of a new revision. Quorate has evicted none of these.
func (k *kubernetes) ship(isBroken bool) {
	if !k.cluster.isAPIUp() || (isBroken && k.isReleaseBroken) {
		return
	}

	k.release++
	k.isReleaseBroken = isBroken
	k.editedAt = time.Now()
	k.evictedAt = time.Time{}
	k.ReviseDeployment(k.newDeployment())
	k.cluster.recordRevision()
}

func scaleApplication(c *cluster, replicas string) {
	if !c.isAPIUp() {
		return
	}

	count, err := strconv.Atoi(replicas)
	c.must(err)
	c.kube.replicas = count
	c.kube.editedAt = time.Now()
	c.kube.ApplyDeployment(c.kube.newDeployment())
}

// isHeldByRelease reports whether a broken release may stop a drain, because it has used up its budget or left its Service no target.
func (c *cluster) isHeldByRelease() bool {
	hasGuard := c.kube.hasBudget || slices.ContainsFunc(c.balancers, func(b *balancer) bool { return b.followsPods })
	return c.kube.isReleaseBroken && hasGuard && !c.workersAreDone()
}

// crashBriefly lets one ready pod of the application, or all, fail for [blipTime].
func crashBriefly(c *cluster, which string) {
	for _, pod := range c.kube.Pods(appNamespace) {
		if !kubesim.IsPodReady(pod) {
			continue
		}

		on := c.instance(pod.Spec.NodeName)
		c.logf("a pod on %s crashes", on.name)
		c.recordDamage(on.group.name)
		c.kube.crashingUntil.Store(pod.Name, time.Now().Add(blipTime))
		if which == "one" {
			return
		}
	}
}

// denyStatements take a permission from the workers, without which they fail the health checks of the [cluster.balancers].
const denyStatements = `[{"Effect":"Deny","Action":["dynamodb:GetItem"],"Resource":["*"]}]`

func additionalPolicy(role string) string { return "additional." + role }

// A denial is the state of [denyStatements] in IAM.
type denial struct {
	// writtenAt is zero while the role lacks them. delay is how long the workers manage with what they have cached.
	writtenAt time.Time
	delay     time.Duration
}

func (d denial) hasEffect() bool { return !d.writtenAt.IsZero() && time.Since(d.writtenAt) >= d.delay }

// deny does nothing without a load balancer, because the policy would have no flaw.
func deny(c *cluster, minutes string) {
	if len(c.balancers) > 0 && !c.isDenying() {
		c.denial.delay = asDuration(minutes)
		c.operator.commit(func(s *spec) { s.Denies = true })
	}
}

// isDenying reports whether Git or IAM has [denyStatements].
func (c *cluster) isDenying() bool { return c.operator.head().Denies || !c.denial.writtenAt.IsZero() }

// observeDenial finds the writes of the policy, which only Quorate makes.
func (c *cluster) observeDenial() {
	if !slices.ContainsFunc(c.operator.commits, func(made *commit) bool { return made.Denies }) {
		return
	}

	role := "nodes." + c.name
	_, err := c.aws.IAM.GetRolePolicy(c.t.Context(), &iam.GetRolePolicyInput{RoleName: &role, PolicyName: new(additionalPolicy(role))})
	if awscall.Code(err) != "NoSuchEntity" {
		c.must(err)
	}

	switch exists := err == nil; {
	case exists && c.denial.writtenAt.IsZero():
		c.logf("Quorate denies the workers a permission")
		c.denial.writtenAt = time.Now()
		c.recordDisruption()
	case !exists && !c.denial.writtenAt.IsZero():
		c.logf("Quorate gives the permission back")
		c.denial.writtenAt = time.Time{}
		c.recordOwnWrite()
	}
}
