//go:build integration

package scenario

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	gosync "sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
)

var costCenter = regexp.MustCompile(`"cost-center":"([^"]+)"`)

// ciliumKops also renders the files that the Cluster's tag cost-center changes: Cilium's addon, the channel and the Cluster.
type ciliumKops struct{ bootfiles.Renderer }

func (k ciliumKops) Render(ctx context.Context, version string, request rendering.Request) (rendering.Result, error) {
	const (
		addonFormat   = "apiVersion: v1\ndata:\n  eni-tags: KubernetesCluster=%s,cost-center=%s\nkind: ConfigMap\n"
		channelFormat = `spec:
  addons:
  - id: a
    manifest: networking.cilium.io/a.yaml
    manifestHash: %x
    name: networking.cilium.io
    needsRollingUpdate: all
`
	)

	result, err := k.Renderer.Render(ctx, version, request)
	if err != nil || request.Sketch {
		return result, err
	}

	for name, group := range result.Groups {
		result.Groups[name] = withCiliumNetwork(group)
	}

	addon := fmt.Sprintf(addonFormat, clusterName, costCenter.FindStringSubmatch(request.Manifests[0])[1])
	result.Files = map[string]string{
		topology.CiliumFolder + "a.yaml": addon,
		topology.BootstrapChannel:        fmt.Sprintf(channelFormat, sha256.Sum256([]byte(strings.TrimSpace(addon)))),
		topology.ClusterManifest:         request.Manifests[0],
	}
	return result, nil
}

// withCiliumNetwork names the network plugin in a group's only boot file. With an unknown one, a label would replace the nodes.
func withCiliumNetwork(group rendering.Group) rendering.Group {
	for path, content := range group.Files {
		plain := topology.BootFile{Content: content}
		edited := topology.BootFile{Content: content + "Networking:\n  cilium: {}\n"}

		group.Files[path] = edited.Content
		group.UserData = strings.Replace(group.UserData, plain.Hash(), edited.Hash(), 1)
	}
	return group
}

func (proc *serviceProcess) useCiliumKops(t testing.TB) {
	t.Helper()
	proc.usePlainKops(t, "us-east-1")
	builder := proc.kops.(bootfiles.TopologyBuilder)
	builder.Renderer = ciliumKops{builder.Renderer}
	proc.kops = builder
}

// withTagAndLabel returns the HA example with a tag on the Cluster, and a label on the workers.
func withTagAndLabel(tag, label string) string {
	const workerLabel = "    kops.k8s.io/instancegroup: nodes\n"

	manifest := strings.Replace(small, "  cloudProvider:", "  cloudLabels: {cost-center: "+tag+"}\n  cloudProvider:", 1)
	return strings.Replace(manifest, workerLabel, workerLabel+"    team: "+label+"\n", 1)
}

// applyAddons does what the control plane does once a minute.
func (n *scenario) applyAddons() {
	n.Helper()
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()

	for _, kubelet := range n.sim.kubelets {
		n.must(kubelet.ApplyChannel())
	}
}

// planBesideService plans as another process would, and fails if a node is to be replaced. beforeRead is called with the URL and
// the body of each request to AWS or Kubernetes.
func (n *scenario) planBesideService(cluster desired.Cluster, when string, beforeRead func(request string)) {
	proc := &serviceProcess{region: n.sim.region, beforeRequest: beforeRead}
	proc.useCiliumKops(n)
	nodes := kubeclient.New(kubesim.NewClientset(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		beforeRead(r.URL.Path)
		n.sim.serveKubernetes(w, r)
	})), nil)

	config := proc.accessConfig(&dependencies{Kops: proc.kops, Etcd: n.sim, nodes: &nodes})
	planner, err := access.New(config).Planner(n.Context(), cluster)
	if err != nil {
		n.Errorf("%s: %v", when, err)
		return
	}
	planned, err := planner.Plan(n.Context(), cluster)
	if err != nil {
		n.Errorf("%s: %v", when, err)
		return
	}

	for _, change := range planned.Plan.WithLaterRolls().Changes {
		if change.Effect != diff.InPlace || change.RestoresTemplate() {
			n.Errorf("%s: %s has the effect %s: %+v", when, change.Ref, change.Effect, change.Fields)
			return
		}
	}
}

// planAcross starts a plan for each of several reads, and lets that read happen only after change has returned.
func (n *scenario) planAcross(cluster desired.Cluster, what string, change func()) {
	lateReads := []string{
		"Action=DescribeInstances&",
		"Action=DescribeAutoScalingGroups&",
		"Action=DescribeLaunchTemplates&",
		"Action=DescribeLaunchTemplateVersions&",
		"/api/v1/nodes",
		"/api/v1/namespaces",
	}

	var plans gosync.WaitGroup
	changed := make(chan struct{})
	for _, late := range lateReads {
		plans.Go(func() {
			n.planBesideService(cluster, what+" with a late "+late, func(request string) {
				if strings.Contains(request, late) {
					<-changed
				}
			})
		})
	}
	synctest.Wait()

	change()
	close(changed)
	plans.Wait()
}

// nodeResource matches a request about a launch template, a group or an instance.
var nodeResource = regexp.MustCompile(`=(lt|i)-[0-9a-f]+|auto-scaling-group|AutoScalingGroupName`)

// concernsNodes reports whether a call writes one of kops's files, or a resource from which a plan could conclude that a node is old.
func concernsNodes(call awssim.Call) bool {
	if !call.Mutating || bytes.Contains(call.Body, []byte("DryRun=true")) {
		return false
	}
	if call.Service == "s3" {
		return !strings.Contains(call.Path, "/.quorate/")
	}
	return nodeResource.Match(call.Body)
}

func TestAPlanMadeWhileTagsAreWrittenReplacesNoNode(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		merged, pullRequest string
	}{
		"a tag of the cluster changes": {
			merged:      withTagAndLabel("bank", "shop"),
			pullRequest: withTagAndLabel("mall", "shop"),
		},
		"a label of the workers changes": {
			merged:      withTagAndLabel("shop", "bank"),
			pullRequest: withTagAndLabel("shop", "mall"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				sim := newSim(t)
				n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
				n.process.useCiliumKops(t)
				n.commitManifest(withTagAndLabel("shop", "shop"), firstCommit)
				n.until("the cluster is built", time.Hour, func() bool {
					n.applyAddons()
					return n.isConverged()
				})

				n.commitManifest(tc.merged, "Retag")
				pullRequest := clusterOf(t, tc.pullRequest)

				sim.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
					if concernsNodes(call) {
						when := " before " + call.Operation + " " + call.Path
						n.planBesideService(n.want, "the commit"+when, func(string) {})
						n.planBesideService(pullRequest, "a pull request"+when, func(string) {})
					}
					return awssim.Proceed
				})

				isDone := sim.pollUntil(func() bool {
					n.planAcross(n.want, "the commit", func() {
						n.planAcross(pullRequest, "a pull request", func() {
							n.reconcile()
							n.applyAddons()
						})
					})
					return n.isConverged() || t.Failed()
				})
				if !isDone {
					t.Errorf("the change has not finished: %q", n.reasons)
				}
			})
		})
	}
}
