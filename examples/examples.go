// Package examples provides example manifests.
//
// The clusters are laid out as in a user's repository. The HA example is embedded, so that the demo needs no checkout.
package examples

import _ "embed"

// HA is a highly available cluster: three control-plane nodes in three zones, and three workers.
//
//go:embed ha.example.com/cluster.yaml
var HA []byte
