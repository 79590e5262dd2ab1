package topology

import (
	"crypto/sha256"
	"encoding/hex"
)

// LaunchSettings are what decides a launch beside the launch template: the instance types, how they are paid for, and where they
// run. A rollout stores them as JSON for its rollback.
type LaunchSettings struct {
	Mixed   MixedInstances `json:"mixed,omitzero"`
	Subnets []Ref          `json:"subnets"`
}

// LaunchFields are the names that a plan gives to the fields of [LaunchSettings].
var LaunchFields = []string{"mixed", "subnets"}

// LaunchSettings returns those of the group.
func (g AutoScalingGroup) LaunchSettings() LaunchSettings {
	return LaunchSettings{Mixed: g.Mixed, Subnets: g.Subnets}
}

// Digest returns a hash of eight hexadecimal digits, which stays the same in later releases.
func (s LaunchSettings) Digest() string {
	sum := sha256.Sum256(StableJSON(AutoScalingGroup{Mixed: s.Mixed, Subnets: s.Subnets}))
	return hex.EncodeToString(sum[:4])
}
