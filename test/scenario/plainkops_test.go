//go:build integration

package scenario

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

var (
	kubernetesVersion = regexp.MustCompile(`"kubernetesVersion":"([^"]+)"`)
	etcdManager       = regexp.MustCompile(`"manager":{[^}]*}`)
	addonList         = regexp.MustCompile(`"addons":\[[^]]*]`)
)

// staticPod is the boot file that all control-plane nodes share, if the Cluster has addons.
const staticPod = "manifests/channels/kops-channels.yaml"

// plainKops renders minimal boot files, with only the Kubernetes version, the node labels and etcd-manager's settings. An
// instance boots only if they match its template. Other tests cover the full output of kops.
type plainKops struct{ bootfiles.Renderer }

func (k plainKops) Render(ctx context.Context, version string, r rendering.Request) (rendering.Result, error) {
	boots := !r.Sketch || r.WithFiles
	r = rendering.Request{Sketch: true, Manifests: r.Manifests, StateStore: r.StateStore, Account: r.Account, HostedZone: r.HostedZone}
	made, err := k.Renderer.Render(ctx, version, r)
	if !boots || err != nil {
		return made, err
	}
	made.Groups = map[string]rendering.Group{}
	for _, template := range topology.Of[topology.LaunchTemplate](made.Topology) {
		group := template.Tags[topology.TagGroup]
		boot := kubesim.BootConfig{
			Cluster: clusterName,
			Store:   "s3://" + stateBucket + "/" + clusterName,
			Group:   group,
			Role:    kopsRole(template.Tags),
		}
		userData, files := kubesim.RenderBootFiles(boot, kubernetesVersion.FindStringSubmatch(r.Manifests[0])[1], template.Tags)
		made.Groups[group] = rendering.Group{Template: template.Name, UserData: userData, Files: files}
		if settings := etcdManager.FindString(r.Manifests[0]); settings != "" && topology.RoleOf(template.Tags) == topology.ControlPlane {
			made.Groups[group].Files["manifests/etcd/main-"+group+".yaml"] = settings
		}
	}
	if addons := addonList.FindString(r.Manifests[0]); addons != "" {
		made.Files = map[string]string{staticPod: addons, topology.CompletedSpec: "spec: {networking: {cilium: {}}, " + addons + "}"}
	}
	if strings.Contains(strings.Join(r.Manifests, ""), `"manager":"Karpenter"`) {
		version := kubernetesVersion.FindStringSubmatch(r.Manifests[0])[1]
		made.Files = map[string]string{
			"addons/karpenter.sh/a.yaml": "userData: " + version + "\n", "igconfig/node/pool/nodeupconfig.yaml": "KubernetesVersion: " + version + "\n",
			topology.BootstrapChannel: "spec:\n  addons:\n  - id: a\n    manifest: karpenter.sh/a.yaml\n    manifestHash: " + version + "\n",
		}
	}
	return made, nil
}

// usePlainKops makes the process render with plainKops, for clusters in the example's state store.
func (proc *serviceProcess) usePlainKops(t testing.TB, region string) {
	t.Helper()
	clients := proc.clients(t, region)
	proc.kops = bootfiles.TopologyBuilder{
		Renderer: plainKops{sketchtest.New(t)},
		Stores:   kopsstore.NewBuckets(region, func(context.Context, string) (awsapi.Clients, error) { return clients, nil }),
		Account:  func(context.Context) (bootfiles.Account, error) { return bootfiles.Account{}, nil },
	}
}
