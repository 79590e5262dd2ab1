package revision_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/revision"
	"github.com/quorate/quorate/internal/topology"
)

func TestFindRebootLoss(t *testing.T) {
	const (
		cilium = "Networking:\n  cilium: {}\n"
		noDNS  = "usesNoneDNS: true\n"
		debian = "136693071363/debian-12-amd64-20251006-2257"
	)

	for name, tc := range map[string]struct {
		config string
		image  string
		// amiName is what AWS says of the image.
		amiName string
		// role is the folder of the configuration.
		role string
		// want is a part of the loss, or empty if there is none.
		want string
	}{
		"an ordinary node with Cilium loses nothing": {
			config: "Hooks:\n- null\n- null\n" + cilium + noDNS,
			image:  "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001",
		},
		"nor does one with Calico": {
			config: "Networking:\n  calico: {}\n",
		},
		"nor does one with the Amazon VPC CNI": {
			config: "Networking:\n  amazonVPC: {}\n",
		},
		"nor does one with kubenet": {
			config: "UsesKubenet: true\n",
		},
		"Flannel loses br_netfilter": {
			config: "Networking:\n  flannel: {}\n",
			want:   "network plugin",
		},
		"a plugin that the user installs may need it too": {
			config: "Networking:\n  nonMasqueradeCIDR: 100.64.0.0/10\n",
			want:   "network plugin",
		},
		"volumes are not mounted again": {
			config: cilium + "VolumeMounts:\n- {device: /dev/xvdd, filesystem: ext4, path: /data}\n",
			want:   "volumeMounts",
		},
		"a group's hook without an Install section is not started": {
			config: cilium + "Hooks:\n- - manifest: ExecStart=/bin/true\n- null\n",
			want:   "hooks",
		},
		"nor is one of the cluster": {
			config: cilium + "Hooks:\n- null\n- - manifest: ExecStart=/bin/true\n",
			want:   "hooks",
		},
		"systemd starts a hook that multi-user.target wants": {
			config: cilium + `Hooks: [[{useRawManifest: true, manifest: "[Install]\nWantedBy=multi-user.target"}]]`,
		},
		"it does not if the hook waits for nodeup": {
			config: cilium + `Hooks: [[{useRawManifest: true, manifest: "After=kops-configuration.service\nWantedBy=multi-user.target"}]]`,
			want:   "hooks",
		},
		"systemd starts a hook that runs a container": {
			config: cilium + "Hooks: [[{execContainer: {image: busybox}}]]",
		},
		"a raw manifest takes the place of the container's unit": {
			config: cilium + "Hooks: [[{execContainer: {image: busybox}, useRawManifest: true, manifest: ExecStart=/bin/true}]]",
			want:   "hooks",
		},
		"a disabled hook's unit is not stopped again": {
			config: cilium + "Hooks: [[{name: apt-daily.timer, enabled: false, manifest: WantedBy=timers.target}]]",
			want:   "hooks",
		},
		"a file on the disk stays": {
			config: cilium + "FileAssets:\n- {name: audit, path: /srv/run/audit.yaml}\n",
		},
		"a file in memory is not written again": {
			config: cilium + "FileAssets:\n- {name: token, path: /run/agent/token}\n",
			want:   "fileAssets",
		},
		"Rocky 9 loses nf_conntrack": {
			config: cilium,
			image:  "792107900819/Rocky-9-EC2-Base-9.6-20250531.0.x86_64",
			want:   "distribution",
		},
		"RHEL 10 loses the modules for nftables": {
			config: cilium,
			image:  "309956199498/RHEL-10.0.0_HVM-20250730-x86_64-0-Hourly2-GP3",
			want:   "distribution",
		},
		"RHEL 9 loses none": {
			config: cilium,
			image:  "309956199498/RHEL-9.6.0_HVM-20250910-x86_64-0-Hourly2-GP3",
		},
		"Debian without DNS loses the way to the API": {
			config: cilium + noDNS,
			image:  debian,
			want:   "/etc/hosts",
		},
		"Debian with DNS does not": {
			config: cilium,
			image:  debian,
		},
		"a control-plane node no longer renews its certificates": {
			config: cilium,
			role:   "control-plane",
			want:   "certificates",
		},
		"nor does an API server": {
			config: cilium,
			role:   "apiserver",
			want:   "certificates",
		},
		"an image of the user's own may need nodeup": {
			config: cilium,
			image:  "123456789012/ubuntu-noble-hardened",
			want:   "image",
		},
		"so may one of which only the ID is known": {
			config: cilium,
			image:  "ami-0123456789abcdef0",
			want:   "image",
		},
		"a group that is pinned to Canonical's AMI loses nothing": {
			config:  cilium,
			image:   "ami-0123456789abcdef0",
			amiName: "099720109477/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001",
		},
		"one that is pinned to Rocky 9 loses its modules": {
			config:  cilium,
			image:   "ami-0123456789abcdef0",
			amiName: "792107900819/Rocky-9-EC2-Base-9.6-20250531.0.x86_64",
			want:    "kernel modules",
		},
		"one that is pinned to the user's own copy of Ubuntu may need nodeup": {
			config:  cilium,
			image:   "ami-0123456789abcdef0",
			amiName: "123456789012/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001",
			want:    "image",
		},
		"Canonical's parameter names a known image": {
			config: cilium,
			image:  "ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id",
		},
		"a configuration in an unknown format may lose anything": {
			config: cilium + "Hooks: 1\n",
			want:   "whatever",
		},
	} {
		t.Run(name, func(t *testing.T) {
			files := []topology.BootFile{{Path: "igconfig/" + cmp.Or(tc.role, "node") + "/a/nodeupconfig.yaml", Content: tc.config}}

			image := cmp.Or(tc.image, "ubuntu/ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20251001")

			got := revision.FindRebootLoss(topology.LaunchTemplate{Image: image, AMIName: tc.amiName}, files)

			if tc.want == "" && got != "" {
				t.Errorf("findRebootLoss() = %q, want no loss", got)
			}
			if !strings.Contains(got, tc.want) {
				t.Errorf("findRebootLoss() = %q, want it to contain %q", got, tc.want)
			}
		})
	}
}
