package reconcile_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/topology"
)

var (
	kubernetesVersion = regexp.MustCompile(`"kubernetesVersion":"([^"]+)"`)
	etcdManager       = regexp.MustCompile(`"manager":{[^}]*}`)
)

// plainKops has instances boot from no more than the version of Kubernetes, and the settings of etcd-manager.
// Tests of what kops really writes ask for all of it; here versions change, and nothing runs.
type plainKops struct{ bootfiles.Renderer }

func (k plainKops) Render(ctx context.Context, version string, r rendering.Request) (rendering.Result, error) {
	boots := !r.Sketch
	r = rendering.Request{Sketch: true, Manifests: r.Manifests, StateStore: r.StateStore, Account: r.Account, HostedZone: r.HostedZone}
	made, err := k.Renderer.Render(ctx, version, r)
	if !boots || err != nil {
		return made, err
	}
	made.Groups = map[string]rendering.Group{}
	for _, template := range topology.Of[topology.LaunchTemplate](made.Topology) {
		group := template.Tags[topology.TagGroup]
		config := "KubernetesVersion: " + kubernetesVersion.FindStringSubmatch(r.Manifests[0])[1] + "\n"
		sum := sha256.Sum256([]byte(config))
		made.Groups[group] = rendering.Group{
			Template: template.Name, UserData: "#!/bin/bash\nNodeupConfigHash: " + base64.StdEncoding.EncodeToString(sum[:]) + "\n",
			Files: map[string]string{"igconfig/" + group + "/nodeupconfig.yaml": config},
		}
		if settings := etcdManager.FindString(r.Manifests[0]); settings != "" && topology.RoleOf(template.Tags) == topology.ControlPlane {
			made.Groups[group].Files["manifests/etcd/main-"+group+".yaml"] = settings
		}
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

// askPlainKops has the reconciles of this life ask it, about clusters in the bucket of the example.
func (l *life) askPlainKops(t testing.TB, region string) {
	t.Helper()
	clients := l.clients(t, region, nil)
	l.kops = bootfiles.TopologyBuilder{
		Renderer: plainKops{sketchtest.New(t)},
		Stores:   kopsstore.NewBuckets(region, func(context.Context, string) (awsapi.Clients, error) { return clients, nil }),
		Account:  func(context.Context) (bootfiles.Account, error) { return bootfiles.Account{}, nil },
	}
}
