package bootfiles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/topology"
)

// furnished is the cluster with what kops makes: what is on AWS, what each group boots from, and the files and secrets of
// the state store.
func furnished(c desired.Cluster, made rendering.Result, zone string) (desired.Cluster, error) {
	if err := tooMuch(made.Groups); err != nil {
		return c, err
	}
	c, err := c.Want(made.Topology)
	if err != nil {
		return c, err
	}
	groups := map[string]rendering.Group{}
	for _, g := range made.Groups {
		groups[g.Template] = g
	}
	digests := map[topology.Ref]string{}
	var resources []topology.Resource
	for _, r := range c.Topology.All() { // templates come before their groups
		switch typed := r.(type) {
		case topology.LaunchTemplate:
			typed.UserData = groups[typed.Name].UserData
			typed.UserDataPending = made.Pending
			digests[typed.Ref()] = typed.Digest()
			r = typed
		case topology.AutoScalingGroup:
			typed.Template = digests[typed.LaunchTemplate]
			typed.BootFiles = filesOf(groups[typed.LaunchTemplate.Name])
			typed.BootFilesPending = made.Pending
			typed.KubernetesVersion = topology.BootVersion(typed.BootFiles)
			r = typed
		case topology.IAMRole:
			typed.InlinePolicies = slices.Clone(typed.InlinePolicies)
			for i, p := range typed.InlinePolicies {
				if zone != "" {
					typed.InlinePolicies[i].Document = topology.WithoutZone(p.Document, zone)
				}
			}
			r = typed
		}
		resources = append(resources, r)
	}
	resources = append(resources, storeFiles(made)...)
	for _, path := range made.Secrets {
		resources = append(resources, topology.StoreSecret{Path: path, Ownership: topology.Owned})
	}
	c.Topology, err = topology.New(resources...)
	return c, err
}

func storeFiles(made rendering.Result) (files []topology.Resource) {
	keyed := map[string]string{}
	for path, text := range made.Files {
		if strings.HasPrefix(path, topology.CiliumFolder) && strings.Contains(text, topology.NoIPsecKeys) {
			keyed[path], keyed[topology.Channel] = text, text
		}
	}
	for path, text := range made.Files {
		files = append(files, topology.StoreFile{Path: path, Content: text, Public: made.Public[path], Pending: made.Pending, IPsecAddon: keyed[path], Ownership: topology.Owned})
	}
	return files
}

// maxUserData is EC2's limit in bytes, before it is encoded. kops does not check it.
const maxUserData = 16384

func tooMuch(groups map[string]rendering.Group) error {
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if n := len(groups[name].UserData); n > maxUserData {
			return fmt.Errorf("the instances of group %s would boot from %d bytes of user data, and EC2 takes %d; shorten its spec.additionalUserData, or set spec.compressUserData", name, n, maxUserData)
		}
	}
	return nil
}

func filesOf(g rendering.Group) []topology.BootFile {
	var files []topology.BootFile
	for _, path := range slices.Sorted(maps.Keys(g.Files)) {
		files = append(files, topology.BootFile{Path: path, Content: g.Files[path]})
	}
	return files
}

// addonsFile is where kops stores the Kubernetes objects among the manifests.
const addonsFile = "clusteraddons/default"

// manifestsAmong picks the Cluster, the InstanceGroups and the addon objects from the files of a state store. As with kops replace,
// the addon objects of the earlier files stay if there are no new ones.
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
