package kopsnode

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/sim/etcdmanager"
	"github.com/quorate/quorate/sim/keyset"
)

// nodeConfig has the fields that a node reads from its group's nodeupconfig.yaml.
type nodeConfig struct {
	KubernetesVersion string            `yaml:"KubernetesVersion"`
	CAs               map[string]string `yaml:"CAs"`
	KeypairIDs        map[string]string `yaml:"KeypairIDs"`
	EtcdClusters      []string          `yaml:"EtcdClusterNames"`
	EtcdManifests     []string          `yaml:"etcdManifests"`
	Channels          string            `yaml:"channelsManifest"`
	StaticManifests   []struct {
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
	Kubelet struct {
		Labels map[string]string `yaml:"nodeLabels"`
		Taints []string          `yaml:"taints"`
	} `yaml:"KubeletConfig"`
	Store struct {
		Keypairs string `yaml:"keypairs"`
	} `yaml:"configStore"`
}

// roleFolders maps the role of an instance group to its folder under igconfig in the state store.
var roleFolders = map[string]string{"ControlPlane": "control-plane", "APIServer": "apiserver", "Node": "node"}

func configPath(store, role, group string) string {
	return strings.TrimSuffix(store, "/") + "/igconfig/" + roleFolders[role] + "/" + group + "/nodeupconfig.yaml"
}

// parseConfig parses nodeupconfig.yaml. It fails if the file's SHA-256 differs from hash, which comes from the user data.
func parseConfig(data []byte, hash string) (nodeConfig, error) {
	sum := sha256.Sum256(data)
	if actual := base64.StdEncoding.EncodeToString(sum[:]); actual != hash {
		return nodeConfig{}, fmt.Errorf("nodeupconfig.yaml has the hash %s, and the user data wants %s", actual, hash)
	}
	var c nodeConfig
	if err := yaml.Unmarshal(data, &c); err != nil {
		return nodeConfig{}, fmt.Errorf("read nodeupconfig.yaml: %w", err)
	}
	return c, nil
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
