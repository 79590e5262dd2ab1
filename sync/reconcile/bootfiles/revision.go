package bootfiles

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/topology"
)

var etcdVersion = regexp.MustCompile(`"etcdVersion": *"[^"]*"`)

// etcdSetup is what the group's etcd-manager reads when it starts, by path: its manifests, and the versions of etcd. It is
// empty for a group without etcd.
func etcdSetup(t topology.Topology, group topology.AutoScalingGroup) map[string]string {
	setup := map[string]string{}
	for _, f := range group.BootFiles {
		if !f.Configures() {
			setup[f.Path] = f.Content
		}
	}
	for _, f := range topology.Of[topology.StoreFile](t) {
		if len(setup) > 0 && strings.HasSuffix(f.Path, kopsstore.ClusterSpec) {
			setup[f.Path] = etcdVersion.FindString(f.Content)
		}
	}
	return setup
}

// revised gives the templates of the control plane their [topology.LaunchTemplate.EtcdSetup]. A version that kops made has
// none, and gets none for as long as nothing differs: adopting a cluster replaces no instance.
func revised(want, have topology.Topology) (topology.Topology, error) {
	var versions []topology.Resource
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		setup := etcdSetup(want, group)
		template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
		template.EtcdSetup = fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, setup))) // maps are printed in order

		now, _ := topology.Find[topology.AutoScalingGroup](have, group.Ref())
		newest, _ := topology.Find[topology.LaunchTemplate](have, group.LaunchTemplate)
		differs := now.Template != group.Template || newest.EtcdSetup == template.EtcdSetup // the latter: its turn is still to come
		for path, text := range etcdSetup(have, now) {
			differs = differs || text != setup[path]
		}
		if len(setup) > 0 && differs {
			group.Template = template.Digest()
			versions = append(versions, template, group)
		}
	}
	return replaced(want, nil, versions...)
}
