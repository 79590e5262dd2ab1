package bootfiles

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/topology"
)

// deferBalancerName avoids rolling the API servers of a cluster that was created with kops update cluster --target terraform.
// kops wrote their configuration before the load balancer existed, so their certificates lack its DNS name. Clients of a cluster
// with DNS records do not use that name, so it is only added with the group's next rolling update.
func deferBalancerName(want topology.Topology, state actual.State) (topology.Topology, error) {
	setting := "ApiserverAdditionalIPs:\n- " + state.Facts.API.DNSName + "\n"
	var kept []topology.Resource
	for _, group := range topology.Of[topology.AutoScalingGroup](want) {
		i := slices.IndexFunc(group.BootFiles, func(f topology.BootFile) bool {
			return f.IsNodeupConfig() && strings.Contains(f.Content, setting)
		})
		if i < 0 {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](want, group.LaunchTemplate)
		newest, _ := topology.Find[topology.LaunchTemplate](state.Topology, group.LaunchTemplate)
		if revision.DiffersOnlyInLabels(template, group.BootFiles, newest) {
			continue // a roll has begun
		}
		if _, rolls := findSharedFilesTemplate(want, state, group); rolls {
			continue
		}

		with := group.BootFiles[i]
		without := topology.BootFile{Path: with.Path, Content: strings.Replace(with.Content, setting, "", 1)}
		template.UserData = strings.Replace(template.UserData, with.Hash(), without.Hash(), 1)
		template.EtcdSetup = ""

		deferred := group
		deferred.Template = template.Digest()
		deferred.BootFiles = slices.Replace(slices.Clone(group.BootFiles), i, i+1, without)

		// The name is left out only if nothing else needs new instances.
		current, _ := topology.Find[topology.AutoScalingGroup](state.Topology, group.Ref())
		bootsWithout := findVersionsLike(template, deferred, state)[current.Template] && current.HasMatchingBootConfig()
		if bootsWithout && hasEtcdSetup(state.Topology, current, etcdSetup(want, group)) {
			kept = append(kept, template, deferred)
		}
	}

	if len(kept) == 0 {
		return want, nil
	}
	return replaceResources(want, nil, kept...)
}
