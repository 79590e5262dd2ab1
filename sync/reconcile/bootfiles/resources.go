package bootfiles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/topology"
)

// withRendering returns the cluster with the topology that kops rendered: the AWS resources, the files that each group's
// instances read at boot, and the state store's files and secrets. zone is the ID of the hosted zone, or "".
func withRendering(c desired.Cluster, result rendering.Result, zone string) (desired.Cluster, error) {
	if err := checkUserDataSize(result.Groups); err != nil {
		return desired.Cluster{}, err
	}

	c, err := c.WithTopology(result.Topology)
	if err != nil {
		return desired.Cluster{}, err
	}

	c.RenderedBy, c.DeprecatedBefore = result.KopsVersion, result.DeprecatedBefore
	c.Authorities = result.Authorities

	groups := map[string]rendering.Group{}
	for _, group := range result.Groups {
		groups[group.Template] = group
	}

	digests := map[topology.Ref]string{}
	var resources []topology.Resource
	for _, resource := range c.Topology.All() { // templates come before their groups
		switch typed := resource.(type) {
		case topology.LaunchTemplate:
			typed.UserData = groups[typed.Name].UserData
			typed.UserDataPending = result.Pending
			digests[typed.Ref()] = typed.Digest()
			resource = typed
		case topology.AutoScalingGroup:
			typed.Template = digests[typed.LaunchTemplate]
			typed.BootFiles = bootFilesOf(groups[typed.LaunchTemplate.Name])
			typed.BootFilesPending = result.Pending
			typed.KubernetesVersion = topology.BootVersion(typed.BootFiles)
			resource = typed
		case topology.IAMRole:
			typed.InlinePolicies = slices.Clone(typed.InlinePolicies)
			for i, policy := range typed.InlinePolicies {
				if zone != "" {
					typed.InlinePolicies[i].Document = topology.WithoutZone(policy.Document, zone)
				}
			}
			resource = typed
		}
		resources = append(resources, resource)
	}

	resources = append(resources, storeFiles(result)...)
	for _, path := range result.Secrets {
		resources = append(resources, topology.StoreSecret{Path: path, Ownership: topology.Owned})
	}

	if c.Topology, err = topology.New(resources...); err != nil {
		return desired.Cluster{}, err
	}
	return c, nil
}

// storeFiles returns a resource for each file that kops writes to the state store.
func storeFiles(result rendering.Result) (files []topology.Resource) {
	ipsecAddons := map[string]string{}
	for path, text := range result.Files {
		if strings.HasPrefix(path, topology.CiliumFolder) && strings.Contains(text, topology.NoIPsecKeys) {
			ipsecAddons[path] = text
			ipsecAddons[topology.BootstrapChannel] = text
		}
	}

	for path, text := range result.Files {
		files = append(files, topology.StoreFile{
			Path:       path,
			Content:    text,
			Public:     result.Public[path],
			Pending:    result.Pending,
			IPsecAddon: ipsecAddons[path],
			Ownership:  topology.Owned,
		})
	}
	return files
}

// maxUserData is EC2's limit for user data in bytes, before base64 encoding. kops does not check it.
const maxUserData = 16384

func checkUserDataSize(groups map[string]rendering.Group) error {
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if n := len(groups[name].UserData); n > maxUserData {
			return fmt.Errorf("the instances of group %s would boot from %d bytes of user data, and EC2 allows %d; "+
				"shorten its spec.additionalUserData, or set spec.compressUserData", name, n, maxUserData)
		}
	}
	return nil
}

func bootFilesOf(g rendering.Group) []topology.BootFile {
	var files []topology.BootFile
	for _, path := range slices.Sorted(maps.Keys(g.Files)) {
		files = append(files, topology.BootFile{Path: path, Content: g.Files[path]})
	}
	return files
}

// addonsFile is where kops stores the Kubernetes objects among the manifests.
const addonsFile = "clusteraddons/default"

// manifestsAmong returns the sorted texts of the Cluster, the InstanceGroups and the addon objects in a state store's files. If
// files has no addon objects, those in earlier are kept, as with kops replace.
func manifestsAmong(files, earlier map[string]string) []string {
	texts := []string{files["config"], cmp.Or(files[addonsFile], earlier[addonsFile])}
	for path, text := range files {
		if strings.HasPrefix(path, "instancegroup/") {
			texts = append(texts, text)
		}
	}
	slices.Sort(texts)
	return texts
}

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
