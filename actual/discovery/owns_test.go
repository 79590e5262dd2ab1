package discovery

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func TestIdentifyResourceGivenByID(t *testing.T) {
	o := &discovery{
		scope:  Scope{Cluster: "ha", Owned: []topology.Ref{{Kind: topology.KindSecurityGroup, Name: "nodes"}}},
		shared: map[topology.Kind][]string{topology.KindSecurityGroup: {"sg-1"}},
	}

	for name, c := range map[string]struct {
		tags topology.Tags
		want identity
	}{
		"it has only the name of a desired resource": {topology.Tags{topology.TagName: "nodes"}, identity{"sg-1", topology.Shared}},
		"it has only the cluster's tags":             {topology.BaseTags("ha", "ingress"), identity{"sg-1", topology.Shared}},
		"the cluster also creates it":                {topology.BaseTags("ha", "nodes"), identity{"nodes", topology.Owned}},
	} {
		got, _ := o.identifyResource(candidate{kind: topology.KindSecurityGroup, id: "sg-1", tags: c.tags})
		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
