package bootfiles

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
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

// hasEtcdSetup reports that the state store has nothing else for the group than the wanted setup.
func hasEtcdSetup(have topology.Topology, group topology.AutoScalingGroup, want map[string]string) bool {
	for path, text := range etcdSetup(have, group) {
		if text != want[path] {
			return false
		}
	}
	return true
}

// revised gives the templates of the control plane their [topology.LaunchTemplate.EtcdSetup]. A version that kops made has
// none, and gets none while it is in use and nothing differs: neither adopting a cluster nor a revert replaces an instance.
func revised(want topology.Topology, state actual.State) (topology.Topology, error) {
	var versions []topology.Resource
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		setup := etcdSetup(want, group)
		if len(setup) == 0 {
			continue
		}
		template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
		template.EtcdSetup = fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, setup))) // maps are printed in order

		now, _ := topology.Find[topology.AutoScalingGroup](state.Topology, group.Ref())
		stays := now.Template == group.Template || slices.ContainsFunc(topology.Members(group.Ref(), state.Instances), func(m topology.Instance) bool {
			return m.Template == group.Template
		})
		stays = stays && hasEtcdSetup(state.Topology, now, setup)
		// The version of etcd is written before the group's turn. From then on only the newest template version tells of it.
		if newest, _ := topology.Find[topology.LaunchTemplate](state.Topology, group.LaunchTemplate); !stays || newest.Digest() == template.Digest() {
			group.Template = template.Digest()
			versions = append(versions, template, group)
		}
	}
	return replaced(want, nil, versions...)
}
