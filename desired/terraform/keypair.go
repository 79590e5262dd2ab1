package terraform

import (
	"strings"

	"github.com/quorate/quorate/topology"
)

func convertKeyPair(b *block) topology.Resource {
	words := strings.Fields(b.file("public_key"))
	return topology.KeyPair{Name: b.name(), PublicKey: strings.Join(words[:min(2, len(words))], " "), Tags: b.tags(), Ownership: topology.Owned}
}

func (c *config) sharedKeyPair(name string) topology.Ref {
	return c.add(topology.KeyPair{Name: name, Ownership: topology.Shared})
}
