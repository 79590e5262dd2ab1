package history

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"go.yaml.in/yaml/v4"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/status"
)

const (
	karpenterAddon = "addons/karpenter.sh/k8s-1.19.yaml"
	poolImage      = "ami-0123456789abcdef0"
	// capacityLabel is on all of Karpenter's nodes.
	capacityLabel = "karpenter.sh/capacity-type"
	// registrationTTL is how long Karpenter waits for an instance to join.
	registrationTTL  = 15 * time.Minute
	consolidateAfter = 2 * time.Minute
)

// isPool reports whether a group has manager: Karpenter.
func isPool(group string) bool { return group == "flex" || group == "burst" }

// poolEvents are drawn only for a cluster with Karpenter. The events for all workers reach its group too.
var poolEvents = []event{
	{name: "mark-pool", weight: 5, play: func(c *cluster, _ string) { markForUpdate(c, "pool") }},
	{name: "rename-pool", weight: 4, play: editSpec(renamePool)},
	{name: "delete-pool", weight: 2, play: deletePool},
	{name: "hold-pool", weight: 1, play: editSpec(func(s *spec) { s.edit("pool", func(g *groupSpec) { g.Held = true }) })},
	{name: "drift-pool", weight: 2, play: editSpec(func(s *spec) { s.edit("pool", nextType) })},
	{name: "interrupt", weight: 3, play: interruptSpotInstance},
}

// withKarpenter gives the cluster of a history a group of Karpenter, and adds events for that.
func (h history) withKarpenter(random *rand.Rand) history {
	var kinds []event
	for _, e := range poolEvents {
		kinds = append(kinds, slices.Repeat([]event{e}, e.weight)...)
	}

	first := slices.IndexFunc(h, func(word string) bool { return !strings.HasPrefix(word, "with=") })
	for range 1 + random.IntN(3) {
		h = slices.Insert(h, first+random.IntN(len(h)-first), pick(random, kinds).name, strconv.Itoa(pick(random, waits)))
	}
	return joinWaits(slices.Insert(h, 0, pick(random, []string{"with=pool", "with=pool", "with=static-pool"})))
}

func renamePool(s *spec) {
	if g, exists := s.Groups["flex"]; exists {
		s.Groups["burst"] = g
		delete(s.Groups, "flex")
	}
}

// deletePool is a bad commit if the application runs only on Karpenter's nodes.
func deletePool(c *cluster, _ string) {
	c.operator.commit(func(s *spec) {
		maps.DeleteFunc(s.Groups, func(name string, _ groupSpec) bool { return isPool(name) })
	})
}

func interruptSpotInstance(c *cluster, _ string) {
	if i := find(c.instances, func(i *instance) bool { return isPool(i.group.name) && i.isReady() && i.stays() }); i != nil {
		c.karpenter.disrupt(i)
	}
}

const poolDocuments = `
---
apiVersion: karpenter.k8s.aws/v1
kind: EC2NodeClass
metadata: {name: %[1]s}
spec: {userData: %[2]s}
---
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: %[1]s}
spec:
  template: {type: %[3]s}
  limits: {nodes: "%[4]d"}
`

const karpenterChannel = `spec:
  addons:
  - id: k8s-1.19
    manifest: karpenter.sh/k8s-1.19.yaml
    manifestHash: %x
    name: karpenter.sh
`

// renderKarpenter returns the files that kops writes for Karpenter, with only what Quorate and [karpenter] read.
func renderKarpenter(documents map[string]editedFields) map[string]string {
	if !documents[clusterDocument].Karpenter.Enabled {
		return nil
	}

	files := map[string]string{}
	addon := "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: karpenter}\n"
	for _, name := range slices.Sorted(maps.Keys(documents)) {
		if !isPool(name) {
			continue
		}

		g := documents[name]
		config := nodeupConfig(documents[clusterDocument].KubernetesVersion, g.Kubelet.MaxPods, nil)
		files[nodeupConfigPath(name)] = config
		addon += fmt.Sprintf(poolDocuments, name, encodedUserData(config), g.MachineType, g.MaxSize)
		if g.MinSize > 0 {
			addon += fmt.Sprintf("  replicas: %d\n", g.MinSize)
		}
	}

	files[karpenterAddon] = addon
	files[topology.BootstrapChannel] = fmt.Sprintf(karpenterChannel, sha256.Sum256([]byte(addon)))
	return files
}

// karpenter launches nodes for pending pods and static pools, replaces drifted nodes, and consolidates empty ones.
type karpenter struct {
	cluster *cluster
	// pools are the NodePools in the cluster. Min is their replicas, and Max their limit.
	pools []*group
	// channel is the addon channel that the control plane has last applied. It looks for a new one once a minute.
	channel   string
	checkedAt time.Time
}

func (k *karpenter) pool(name string) *group {
	return find(k.pools, func(g *group) bool { return g.name == name })
}

func (k *karpenter) run() {
	c := k.cluster
	if !c.operator.head().Karpenter || !c.isAPIUp() {
		return
	}

	k.applyChannel()
	if c.kube.hasApplication {
		for _, pool := range k.pools {
			k.provision(pool)
		}
	}

	for _, i := range slices.Clone(c.instances) {
		if isPool(i.group.name) && i.stays() {
			k.manage(i)
		}
	}
}

func (k *karpenter) applyChannel() {
	c := k.cluster
	server := find(c.instances, func(i *instance) bool { return i.isControlPlane() && i.isReady() })
	if server == nil || time.Since(k.checkedAt) < time.Minute {
		return
	}
	k.checkedAt = time.Now()

	channel, err := c.region.ReadObject(c.configBase() + "/" + topology.BootstrapChannel)
	c.must(err)
	if string(channel) == k.channel {
		return
	}
	k.channel = string(channel)

	addon, err := c.region.ReadObject(c.configBase() + "/" + karpenterAddon)
	c.must(err)
	c.must(c.kube.nodes[server.ID].ApplyChannel())
	k.pools = k.readPools(string(addon))
	c.progressAt = time.Now()

	// The nodes of a deleted pool go all at once, and that is the doing of whoever wrote the addon.
	for _, i := range slices.Clone(c.instances) {
		if isPool(i.group.name) && i.stays() && k.pool(i.group.name) == nil {
			c.recordRemoval(i, byQuorate)
			c.terminate(i)
		}
	}
}

// A disruptionBudget without reasons applies to all.
type disruptionBudget struct {
	Nodes   string
	Reasons []string
}

func (k *karpenter) readPools(addon string) (pools []*group) {
	userData := map[string]string{}
	for text := range strings.SplitSeq(addon, "\n---\n") {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
			Spec     struct {
				UserData   string `yaml:"userData"`
				Template   struct{ Type string }
				Limits     struct{ Nodes, CPU string }
				Replicas   int
				Disruption struct{ Budgets []disruptionBudget }
			}
		}
		k.cluster.must(yaml.Unmarshal([]byte(text), &object))

		name := object.Metadata.Name
		if object.Kind != "NodePool" {
			userData[name] = object.Spec.UserData
			continue
		}

		limit, err := strconv.Atoi(cmp.Or(object.Spec.Limits.CPU, object.Spec.Limits.Nodes))
		k.cluster.must(err)

		pool := cmp.Or(k.pool(name), newGroup(name))
		pool.Min = object.Spec.Replicas
		pool.Max = limit
		pool.forbidsDisruption = len(object.Spec.Disruption.Budgets) > 0 && object.Spec.Disruption.Budgets[0].Nodes == "0"
		pool.keepsDrifted = slices.ContainsFunc(object.Spec.Disruption.Budgets, func(budget disruptionBudget) bool {
			return budget.Nodes == "0" && slices.Contains(budget.Reasons, "Drifted")
		})
		pool.Launches = awssim.Template{Type: object.Spec.Template.Type, Image: poolImage, UserData: userData[name]}
		pool.userData = userData[name]
		pools = append(pools, pool)
		k.cluster.logf("Karpenter gets the pool %s (%s, limit %d)", name, pool.Launches.Type, limit)
	}
	return pools
}

func (i *instance) isDrifted() bool {
	return isPool(i.group.name) && i.stays() && i.Template != i.group.Launches
}

// hasRoom reports whether a pool has an up-to-date node that takes pods.
func (k *karpenter) hasRoom(pool *group) bool {
	return k.cluster.count(pool, func(i *instance) bool {
		return i.stays() && i.isReady() && !i.isDrifted() && !i.isCordoned && !i.isDisrupted
	}) > 0
}

func (k *karpenter) provision(pool *group) {
	c := k.cluster
	size := c.count(pool, func(i *instance) bool { return i.stays() && !i.isDisrupted })
	isLaunching := c.count(pool, func(i *instance) bool { return i.stays() && !i.hasJoined }) > 0
	if size >= pool.Max || isLaunching {
		return
	}

	hasPending := slices.ContainsFunc(c.kube.Pods(appNamespace), func(pod corev1.Pod) bool { return pod.Spec.NodeName == "" })
	needsReplacement := c.count(pool, (*instance).isDrifted) > 0 && !pool.keepsDrifted && !k.hasRoom(pool)
	if size < pool.Min || (pool.Min == 0 && hasPending) || needsReplacement {
		k.launch(pool)
	}
}

func (k *karpenter) launch(pool *group) {
	c := k.cluster
	if pool.Launches.Type == typeNoCapacity || pool.Launches.Type == typeRefused || selects(c.faults.noCapacity, pool.name) {
		return
	}

	items := c.region.Inventory()
	subnet := slices.IndexFunc(items, func(i awssim.Item) bool { return i.Type == "subnet" && i.Name == regionName+"a."+c.name })
	tags := []ec2types.Tag{
		{Key: new(topology.TagCluster), Value: &c.name},
		{Key: new(topology.OwnershipTag(c.name)), Value: new("owned")},
		{Key: new(topology.TagRoleNode), Value: new("1")},
		{Key: new(topology.TagGroup), Value: &pool.name},
		{Key: new(topology.TagNodePool), Value: &pool.name},
	}
	c.mustCall(c.aws.EC2.RunInstances(c.t.Context(), &ec2.RunInstancesInput{
		ImageId:           new(poolImage),
		InstanceType:      ec2types.InstanceType(pool.Launches.Type),
		UserData:          &pool.Launches.UserData,
		SubnetId:          &items[subnet].ID,
		MinCount:          new(int32(1)),
		MaxCount:          new(int32(1)),
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: ec2types.ResourceTypeInstance, Tags: tags}},
	}))
	c.observe(byWorld)
}

func (k *karpenter) manage(i *instance) {
	c := k.cluster
	pool := i.group
	if !i.hasJoined {
		if time.Since(i.launchedAt) >= registrationTTL {
			c.terminate(i)
		}
		return
	}
	if i.isDisrupted {
		k.drain(i)
		return
	}

	// The default disruption budget is one node, for a pool of this size.
	isBusy := c.count(pool, func(other *instance) bool { return other.stays() && other.isDisrupted }) > 0
	isIdle := pool.Min == 0 && time.Since(i.joinedAt) >= consolidateAfter && c.kube.podsOn(i) == 0
	isReplaced := i.isDrifted() && !pool.keepsDrifted && k.hasRoom(pool) && c.kube.maxUnavailable > 0
	if !isBusy && !pool.forbidsDisruption && (isIdle || isReplaced) {
		k.disrupt(i)
	}
}

func (k *karpenter) disrupt(i *instance) {
	if i.isDisrupted {
		return
	}

	k.cluster.logf("Karpenter disrupts %s", i.name)
	i.isDisrupted = true
	k.cluster.kube.UpdateNode(i.ID, func(node *corev1.Node) {
		node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: "karpenter.sh/disrupted", Effect: corev1.TaintEffectNoSchedule})
	})
}

// drain evicts one pod, as the application's budget allows, or terminates the empty node.
func (k *karpenter) drain(i *instance) {
	c := k.cluster
	if c.kube.blocksDrain(i) {
		return
	}

	for _, pod := range c.kube.Pods(appNamespace) {
		if pod.Spec.NodeName == i.ID {
			c.kube.DeletePod(pod.Namespace, pod.Name)
			return
		}
	}
	c.terminate(i)
}

// serveNodeClaims lists the NodeClaims of the drifted instances.
func (k *karpenter) serveNodeClaims(response http.ResponseWriter) {
	const claim = `{"status": {"providerID": "aws:///%s/%s", "conditions": [{"type": "Drifted", "status": "True"}]}}`

	var items []json.RawMessage
	for _, i := range k.cluster.instances {
		if i.isDrifted() {
			items = append(items, fmt.Appendf(nil, claim, i.Zone, i.ID))
		}
	}
	json.NewEncoder(response).Encode(map[string]any{"items": items})
}

// difference returns one way in which the pools differ from Git. For drifted nodes, see [hidesDriftedNode].
func (k *karpenter) difference(includes func(*group) bool) string {
	c := k.cluster
	for _, pool := range k.pools {
		if !includes(pool) {
			continue
		}

		want, isWanted := c.operator.head().Groups[pool.name]
		marked := c.count(pool, func(i *instance) bool { return i.stays() && i.needsUpdate })
		switch {
		case !isWanted:
			return pool.name + " still exists"
		case pool.Max != want.Max, pool.Launches.Type != want.Node.Type, pool.Launches.UserData != c.operator.wanted(pool).UserData:
			return pool.name + " has another NodePool than Git"
		case pool.keepsDrifted != want.Held:
			return pool.name + " is not held as in Git"
		case marked > 0 && !want.Held:
			return pool.name + " has outdated instances"
		}
	}
	return ""
}

func hidesDriftedNode(c *cluster, i *instance) string {
	shown := c.status
	isMentioned := slices.ContainsFunc(shown.Notices, func(notice condition.Condition) bool {
		return notice.Is(condition.NodesLeftToKarpenter) || (notice.Is(condition.NodesHeld) && (i.needsUpdate || c.operator.head().Groups[i.group.name].Held))
	})
	if !i.isDrifted() || shown.Sync != status.Synced || isMentioned || !c.isAPIUp() {
		return ""
	}
	return "the cluster is Synced, and does not mention that " + i.name + " has drifted"
}

// deleteNodesLeftToKarpenter runs kubectl delete node, as the status suggests. Karpenter can deadlock by itself: it drains one node
// at a time, and a pod that crashes on the next one can use up the application's disruption budget.
func (o *operator) deleteNodesLeftToKarpenter() {
	c := o.cluster
	for _, notice := range c.status.Notices {
		if !notice.Is(condition.NodesLeftToKarpenter) {
			continue
		}

		for _, i := range c.instances {
			if i.isDrifted() && strings.Contains(notice.Cause(), i.ID) && c.karpenter.hasRoom(i.group) {
				c.karpenter.disrupt(i)
			}
		}
	}
}
