package kopsnode

import (
	"context"
	"path"
	"strings"
)

// StableChannel is the kops channel that a simulated region publishes as both stable and alpha. Its images are the defaults for
// instance groups in the channels of kops 1.36.2.
const StableChannel = `apiVersion: kops.k8s.io/v1alpha2
kind: Channel
metadata: {name: stable}
spec:
  images:
  - {providerID: aws, architectureID: amd64, kubernetesVersion: ">=1.32.0", name: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20260218}
  - {providerID: aws, architectureID: arm64, kubernetesVersion: ">=1.32.0", name: 099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-arm64-server-20260218}
  - {providerID: aws, architectureID: amd64, kubernetesVersion: ">=1.27.0 <1.32.0", name: 099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20260410}
  - {providerID: aws, architectureID: arm64, kubernetesVersion: ">=1.27.0 <1.32.0", name: 099720109477/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-arm64-server-20260410}
  kubernetesVersions:
  - {range: ">=1.36.0", recommendedVersion: 1.36.3}
  - {range: ">=1.35.0", recommendedVersion: 1.35.4}
  - {range: ">=1.34.0", recommendedVersion: 1.34.4}
  - {range: ">=1.33.0", recommendedVersion: 1.33.13}
  - {range: ">=1.32.0", recommendedVersion: 1.32.13}
`

// FetchChannel returns [StableChannel] for any URL. It is a channel.Fetch for tests that run in one process.
func FetchChannel(context.Context, string) (string, error) { return StableChannel, nil }

// IsChannelPath reports whether the path of a URL names one of kops's own channels.
func IsChannelPath(urlPath string) bool {
	folder, name := path.Split(urlPath)
	return strings.HasSuffix(folder, "/channels/") && (name == "stable" || name == "alpha")
}
