package terraform

import (
	"strings"

	"github.com/quorate/quorate/topology"
)

func convertKeyPair(b *block) topology.Resource {
	words := strings.Fields(b.file("public_key"))
	if b.name() == b.Manifests.cluster.Spec.SSHKeyName { // only the Terraform target takes a key that the manifest names for the cluster's
		b.markRead("tags")
		return topology.KeyPair{Name: b.name(), Ownership: topology.Shared}
	}
	return topology.KeyPair{Name: b.name(), PublicKey: strings.Join(words[:min(2, len(words))], " "), Tags: b.tags(), Ownership: topology.Owned}
}

func (c *config) sharedKeyPair(name string) topology.Ref {
	return c.add(topology.KeyPair{Name: name, Ownership: topology.Shared})
}
