package standalone

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// karpenterPath takes a POST with the parameters store (a cluster's configBase) and group. It launches one instance from the group's
// EC2NodeClass in the state store, as Karpenter would for a pending pod, and prints its ID.
const karpenterPath = "/_karpenter"

type nodeClass struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Images         []selectorTerm `yaml:"amiSelectorTerms"`
		Subnets        []selectorTerm `yaml:"subnetSelectorTerms"`
		SecurityGroups []selectorTerm `yaml:"securityGroupSelectorTerms"`
		Profile        string         `yaml:"instanceProfile"`
		UserData       string         `yaml:"userData"`
		Tags           topology.Tags  `yaml:"tags"`
	}
}

type selectorTerm struct {
	ID   string
	Tags topology.Tags
}

func (r *Running) serveKarpenter(w http.ResponseWriter, req *http.Request) {
	if req.Method != http.MethodPost {
		http.Error(w, "karpenter: use POST", http.StatusMethodNotAllowed)
		return
	}

	id, err := r.launchForKarpenter(req.FormValue("store"), req.FormValue("group"))
	if err != nil {
		http.Error(w, "karpenter: "+err.Error(), http.StatusBadRequest)
		return
	}
	fmt.Fprintln(w, id)
}

func (r *Running) launchForKarpenter(store, group string) (id string, _ error) {
	class, err := r.readNodeClass(store, group)
	if err != nil {
		return "", err
	}

	spec := class.Spec
	subnets := r.selectIDs("subnet", spec.Subnets)
	if len(subnets) == 0 || len(spec.Images) == 0 || spec.Images[0].ID == "" {
		return "", fmt.Errorf("group %s needs a subnet, and an AMI ID as its image", group)
	}

	ownership := topology.OwnershipTag(spec.Tags[topology.TagCluster])
	return r.Region.LaunchDirectly(awssim.DirectLaunch{
		ImageID:          spec.Images[0].ID,
		Type:             "m5.large",
		SubnetID:         subnets[0],
		SecurityGroupIDs: r.selectIDs("security-group", spec.SecurityGroups),
		Profile:          spec.Profile,
		UserData:         spec.UserData,
		Tags:             spec.Tags.With(topology.Tags{ownership: string(topology.Owned), topology.TagNodePool: group}),
	})
}

func (r *Running) readNodeClass(store, group string) (nodeClass, error) {
	for _, url := range r.Region.ListObjects(store + "/addons/" + topology.KarpenterAddon + "/") {
		manifest, err := r.Region.ReadObject(url)
		if err != nil {
			return nodeClass{}, fmt.Errorf("read %s: %w", url, err)
		}

		for document := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
			var class nodeClass
			if yaml.Unmarshal(document, &class) == nil && class.Kind == "EC2NodeClass" && class.Metadata.Name == group {
				return class, nil
			}
		}
	}
	return nodeClass{}, fmt.Errorf("%q has no EC2NodeClass %q", store, group)
}

// selectIDs returns the resources of a type that match any of the terms.
func (r *Running) selectIDs(resourceType string, terms []selectorTerm) (ids []string) {
	for _, item := range r.Region.Inventory() {
		matches := func(term selectorTerm) bool {
			return term.ID == item.ID || (term.ID == "" && topology.Tags(item.Tags).Has(term.Tags))
		}
		if item.Type == resourceType && slices.ContainsFunc(terms, matches) {
			ids = append(ids, item.ID)
		}
	}
	return ids
}
