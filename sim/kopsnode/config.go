package kopsnode

import (
	"fmt"

	"github.com/quorate/quorate/sim/etcdmanager"
	"github.com/quorate/quorate/sim/keyset"
	"github.com/quorate/quorate/sim/kubesim"
)

// nodeConfig has the fields that a node reads from its group's nodeupconfig.yaml.
type nodeConfig struct {
	kubesim.NodeConfig `yaml:",inline"`

	CAs             map[string]string `yaml:"CAs"`
	KeypairIDs      map[string]string `yaml:"KeypairIDs"`
	EtcdManifests   []string          `yaml:"etcdManifests"`
	Channels        string            `yaml:"channelsManifest"`
	StaticManifests []struct {
		Path string `yaml:"path"` // relative to the cluster's folder in the state store
	} `yaml:"staticManifests"`
	WarmPoolHook  bool     `yaml:"EnableLifecycleHook"`
	BalancerNames []string `yaml:"ApiserverAdditionalIPs"` // DNS names and IP addresses
	APIServer     struct {
		API struct {
			PublicName string   `yaml:"publicName"`
			Names      []string `yaml:"additionalSANs"`
		} `yaml:"API"`
	} `yaml:"APIServerConfig"`
	Store struct {
		Keypairs string `yaml:"keypairs"`
	} `yaml:"configStore"`
}

// authorities are the CAs that a control-plane node can sign with, by keyset name.
type authorities map[string]etcdmanager.Authority

// readAuthorities loads each CA key by the ID in the configuration. It fails if a key was removed from its keyset, and does not
// fall back to the primary key.
func (n *node) readAuthorities(c nodeConfig) (authorities, error) {
	all := authorities{}
	for name, id := range c.KeypairIDs {
		data, err := n.host.Read(c.Store.Keypairs + "/private/" + name + "/keyset.yaml")
		if err != nil {
			return nil, err
		}
		keys, err := keyset.Parse(data)
		if err != nil {
			return nil, fmt.Errorf("read keyset %s: %w", name, err)
		}
		key, err := keys.Key(id)
		if err != nil {
			return nil, err
		}
		all[name] = etcdmanager.Authority{Key: key, Trusted: []byte(c.CAs[name])}
	}
	return all, nil
}
