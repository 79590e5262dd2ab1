package health

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// FailedJoins counts the instances of one group that were removed before they joined. An autoscaler removes each before it is
// late, and lowers the desired capacity, so no single observation shows a fault. It is stored as JSON.
type FailedJoins struct {
	// Template identifies what the group launched. Boot does so without its tags and labels, and is empty if that is unknown.
	Template string `json:"template"`
	Boot     string `json:"boot,omitempty"`
	// Count is the number of instances in a row. Waited is the time that they had together, in nanoseconds.
	Count  int           `json:"count"`
	Waited time.Duration `json:"waited"`
	// Instance is the ID of the last of them. Launched and Removed are when it was launched, and first seen gone.
	Instance string    `json:"instance"`
	Launched time.Time `json:"launched"`
	Removed  time.Time `json:"removed"`
}

// FailedJoinsByGroup has an entry for each Auto Scaling group or node pool whose latest instance did not join.
type FailedJoinsByGroup map[topology.Ref]FailedJoins

// listPools returns the node pools that have an entry, sorted, as far as the entries describe them.
func (f FailedJoinsByGroup) listPools() (pools []topology.NodePool) {
	for _, group := range topology.SortRefs(slices.Collect(maps.Keys(f))) {
		if group.Kind == topology.KindNodePool {
			pools = append(pools, topology.NodePool{Name: group.Name, Template: f[group].Template})
		}
	}
	return pools
}

// A joinAttempt is an instance that has not joined yet. Only one of each group is followed at a time, so that twenty instances
// which boot together for a minute do not count as twenty minutes.
type joinAttempt struct {
	template string
	instance topology.Instance
	age      time.Duration
}

// A launcher is an Auto Scaling group without etcd members, or a node pool.
type launcher struct {
	ref topology.Ref
	// template and boot are as in [FailedJoins]. instances are the active ones that were launched from that template.
	template, boot string
	instances      []topology.Instance
}

const (
	// minFailedJoins is how many instances in a row must fail. One may be bad hardware, or an interrupted Spot Instance.
	minFailedJoins = 2
	// quietFactor times quorate.dev/ready-within outlasts the cluster-autoscaler's longest backoff, which is 30 minutes.
	quietFactor = 3
)

// checkJoins adds a finding for each group whose instances never join, whether or not it has one now.
func (a *assessment) checkJoins() {
	known := a.failedJoins
	a.failedJoins = FailedJoinsByGroup{}

	for _, group := range a.listLaunchers(known) {
		failed := a.countFailedJoins(group, known[group.ref])
		a.followAttempt(group)
		if failed.Count == 0 || a.canJoinAgain(group, failed) {
			continue
		}

		a.failedJoins[group.ref] = failed
		if failed.Count >= minFailedJoins && failed.Waited >= a.recoveryLimit(group.ref) {
			finding := condition.Of(condition.NodesNeverJoin,
				"group", group.ref.Name,
				"count", failed.Count,
				"first", RunFirst("aws ec2 get-console-output --output text --instance-id "+failed.Instance),
			)
			a.addFinding(Degraded, finding.WithSubject(group.ref))
		}
	}
}

// listLaunchers returns the groups that may be asked for a worker.
func (a *assessment) listLaunchers(known FailedJoinsByGroup) (all []launcher) {
	for _, group := range a.Groups {
		if !isWorkerGroup(group) || group.Max == 0 {
			continue
		}

		// The template's digest would not do: it differs when only the resources that health needs are read.
		version := a.LaunchedVersions[group.Ref()]
		placement := sha256.Sum256(topology.StableJSON(topology.AutoScalingGroup{Mixed: group.Mixed, Zones: group.Zones}))
		isOutdated := func(instance topology.Instance) bool { return instance.TemplateVersion != version }

		all = append(all, launcher{
			ref:       group.Ref(),
			template:  fmt.Sprintf("%s %.8x", version, placement),
			boot:      a.BootRevisions[group.Ref()],
			instances: slices.DeleteFunc(slices.Clone(a.active[group.Ref()]), isOutdated),
		})
	}

	// A new process knows no node pool until its first plan, which invalid manifests can put off for good.
	pools := a.Pools
	if !a.HasReadPools {
		pools = known.listPools()
	}

	for _, pool := range pools {
		all = append(all, launcher{
			ref:       pool.Ref(),
			template:  pool.Template,
			instances: a.active[pool.Ref()],
		})
	}
	return all
}

// countFailedJoins adds the attempt of the previous report to the failures, if its instance is gone.
func (a *assessment) countFailedJoins(group launcher, failed FailedJoins) FailedJoins {
	bootsAlike := failed.Boot != "" && failed.Boot == group.boot
	if failed.Template != group.template && !bootsAlike {
		failed = FailedJoins{Template: group.template, Boot: group.boot}
	}

	attempt, found := a.previous.joinAttempts[group.ref]
	if !found || attempt.template != group.template {
		return failed
	}
	if slices.ContainsFunc(group.instances, func(instance topology.Instance) bool { return instance.ID == attempt.instance.ID }) {
		return failed
	}

	failed.Count++
	failed.Waited += attempt.age
	failed.Instance = attempt.instance.ID
	failed.Launched = attempt.instance.Launched
	failed.Removed = a.At
	return failed
}

// followAttempt keeps following the instance of the previous report until it joins, or else picks one that is booting.
func (a *assessment) followAttempt(group launcher) {
	unjoined := slices.DeleteFunc(slices.Clone(group.instances), a.hasJoined)
	followed := a.previous.joinAttempts[group.ref].instance.ID

	i := slices.IndexFunc(unjoined, func(instance topology.Instance) bool { return instance.ID == followed })
	if i < 0 {
		i = slices.IndexFunc(unjoined, a.isRecentlyLaunched) // an older one may only have lost its Node object
	}
	if i < 0 {
		return
	}

	a.joinAttempts[group.ref] = joinAttempt{
		template: group.template,
		instance: unjoined[i],
		age:      a.At.Sub(unjoined[i].Launched),
	}
}

// canJoinAgain reports whether the failures no longer say anything about the group's next instance.
func (a *assessment) canJoinAgain(group launcher, failed FailedJoins) bool {
	hasWorkedBefore := false
	for _, instance := range group.instances {
		if !a.hasJoined(instance) {
			continue
		}
		if !instance.Launched.Before(failed.Launched) {
			return true
		}
		hasWorkedBefore = true
	}

	// If older nodes have the same template, the cause lies elsewhere, and can end without a sign.
	_, isTrying := a.joinAttempts[group.ref]
	isQuiet := !isTrying && a.At.Sub(failed.Removed) > quietFactor*a.recoveryLimit(group.ref)
	return hasWorkedBefore && isQuiet
}

// hasJoined reports whether an instance is known to have been a Ready node.
func (a *assessment) hasJoined(instance topology.Instance) bool {
	node := a.Nodes[instance.ID]
	return node.Ready || node.WasReady || instance.ReadyAfter > 0 || a.previous.readyInstances[instance.ID]
}
