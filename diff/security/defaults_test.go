package security_test

import (
	"testing"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestADefaultIsNoFinding(t *testing.T) {
	// A side has fields of the Cluster, of its completed spec, and of the group. The completed spec is unknown if it has none.
	type side struct{ cluster, completed, group string }
	const (
		closed  = "kubeAPIServer: {anonymousAuth: false}"
		kubelet = "kubelet: {authorizationMode: Webhook}"
		both    = kubelet + ", masterKubelet: {authorizationMode: Webhook}"
		ownKey  = "rootVolumeEncryptionKey: key"
		nothing = "channel: stable"
	)

	for name, c := range map[string]struct {
		before, after side
		want          string
	}{
		"a default is removed": {before: side{cluster: closed, completed: closed}, after: side{completed: closed}},
		"a default is written out": {
			before: side{completed: "kubeProxy: {image: a}"}, after: side{cluster: "kubeProxy: {image: a}", completed: "kubeProxy: {image: a}"},
		},
		"the defaults are unknown": {
			before: side{cluster: closed, completed: closed},
			want:   "authentication: kubeAPIServer.anonymousAuth is removed",
		},
		"kops does not fill it in again": {
			before: side{cluster: closed, completed: closed}, after: side{completed: nothing},
			want: "authentication: kubeAPIServer.anonymousAuth is removed",
		},
		"another value is written": {
			before: side{completed: "kubeProxy: {image: a}"}, after: side{cluster: "kubeProxy: {image: b}", completed: "kubeProxy: {image: b}"},
			want: "code on nodes: kubeProxy.image is set to b",
		},
		"a switch is off anyway": {
			before: side{completed: nothing}, after: side{cluster: "encryptionConfig: false", completed: "encryptionConfig: false"},
		},
		"a switch may be on unless it is set": {
			before: side{completed: nothing}, after: side{cluster: "kubeProxy: {enabled: false}", completed: "kubeProxy: {enabled: false}"},
			want: "unclassified: kubeProxy.enabled is set to false",
		},
		"the zone is only known to AWS": {
			before: side{completed: "dnsZone: a"}, after: side{cluster: "dnsZone: a", completed: "dnsZone: a"},
			want: "network access: dnsZone is set to a",
		},
		"a group stops repeating the Cluster": {before: side{group: kubelet, completed: both}, after: side{completed: both}},
		"the control plane has other settings": {
			before: side{group: kubelet, completed: kubelet}, after: side{completed: kubelet},
			want: "authentication: kubelet.authorizationMode of nodes is removed",
		},
		"the defaults of a group are removed": {before: side{group: "instanceMetadata: {httpTokens: required}, rootVolumeEncryption: true"}},
		"IMDSv1 is allowed": {
			after: side{group: "instanceMetadata: {httpTokens: optional}"},
			want:  "IAM: instanceMetadata.httpTokens of nodes is set to optional",
		},
		"a group returns to a default that is wider": {
			before: side{group: "associatePublicIp: false"},
			want:   "network access: associatePublicIp of nodes is set to true",
		},
		"kops would drop the key": {
			before: side{group: ownKey + ", rootVolumeEncryption: true"}, after: side{group: ownKey},
			want: "encryption: rootVolumeEncryption of nodes is removed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifests := func(s side) manifest.Set {
				set := manifest.Set{Documents: []string{
					difftest.WithSpec(t, difftest.SecuredCluster, nothing+", "+s.cluster), difftest.WithSpec(t, difftest.SecuredGroup, "role: Node, "+s.group),
				}}
				if s.completed != "" {
					set.Completed = difftest.WithSpec(t, difftest.SecuredCluster, s.completed)
				}
				return set
			}

			if got := summarizeFindings(manifests(c.before), manifests(c.after)); got != c.want {
				t.Errorf("findings = %q, want %q", got, c.want)
			}
		})
	}
}
