package terraform

import (
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

func convertKeyPair(b *block) topology.Resource {
	words := strings.Fields(b.fileAttr("public_key"))
	withoutComment := words[:min(2, len(words))]

	// A key pair that spec.sshKeyName names is shared. Only kops's Terraform target treats it as owned by the cluster.
	if b.resourceName() == b.Manifests.cluster.Spec.SSHKeyName {
		b.markRead("tags")
		return topology.KeyPair{Name: b.resourceName(), Ownership: topology.Shared}
	}
	return topology.KeyPair{
		Name:      b.resourceName(),
		PublicKey: strings.Join(withoutComment, " "),
		Tags:      b.tags(),
		Ownership: topology.Owned,
	}
}

func (c *config) sharedKeyPair(name string) topology.Ref {
	return c.addResource(topology.KeyPair{Name: name, Ownership: topology.Shared})
}
