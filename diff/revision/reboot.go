package revision

import (
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/topology"
)

// nodeupBootSettings is the part of a nodeup configuration that says what nodeup has to do again after a reboot. The fields are those
// of Config in kops's pkg/apis/nodeup.
type nodeupBootSettings struct {
	VolumeMounts []struct{}
	// Hooks has those of the group, and those of the cluster.
	Hooks      [][]nodeupHook
	FileAssets []struct{ Path string }

	UsesKubenet bool
	Networking  struct{ AmazonVPC, Calico, Cilium *struct{} }
	UsesNoneDNS bool
}

type nodeupHook struct {
	Enabled        *bool
	ExecContainer  *struct{}
	Manifest       string
	UseRawManifest bool
}

var (
	// volatilePath matches the directories that are in memory, or that systemd-tmpfiles may clear at boot (file-hierarchy(7)).
	volatilePath = regexp.MustCompile(`^/(run|var/run|tmp|dev|proc|sys)/`)

	// vendorImage matches the images of the distributions' own accounts, by kops's aliases for those or by their IDs, and AWS's public
	// parameters. Any other image may have units that wait for nodeup.
	vendorImage = regexp.MustCompile(`^(ssm:/aws/service/|(amazon|amazon\.com|debian\d*|flatcar|redhat|redhat\.com|rocky|rockylinux|ubuntu|` +
		`075585003325|099720109477|136693071363|137112412989|309956199498|792107900819)/)`)
	// imageWithoutModules matches the distributions on which nodeup loads nf_conntrack for kube-proxy, or ip_set for Calico: Rocky 9,
	// and those that have only nftables (loadKernelModules in kops's upup/pkg/fi/nodeup).
	imageWithoutModules = regexp.MustCompile(`(?i)rocky-9|(rocky|rhel|centos.stream).1\d|fedora`)

	// imageThatResetsHosts matches Debian, whose cloud images set manage_etc_hosts in /etc/cloud/cloud.cfg.d/01_debian_cloud.cfg.
	// cloud-init then writes /etc/hosts at each boot.
	imageThatResetsHosts = regexp.MustCompile(`(?i)debian`)
)

// FindRebootLoss returns what a node of the template lacks after a reboot if nodeup does not run, or "" if it works as before.
// files are the boot files that go with the template.
//
// nodeup runs at each boot, and stops before its first task unless the stored configuration has the hash in the instance's user data
// (Run in kops's upup/pkg/fi/nodeup). New nodeLabels change that file. The kubelet, containerd, static pods, sysctls and
// Cilium's mounts are files or enabled units, so they do not need nodeup.
func FindRebootLoss(template topology.LaunchTemplate, files []topology.BootFile) string {
	i := slices.IndexFunc(files, topology.BootFile.IsNodeupConfig)
	if i < 0 {
		return ""
	}

	if servesAPI(files[i]) { // on these nodes, nodeup signs the certificates itself
		return "the renewal of its certificates"
	}

	var config nodeupBootSettings
	if err := yaml.Unmarshal([]byte(files[i].Content), &config); err != nil {
		return "whatever nodeup sets up at each boot"
	}

	// A group is pinned to an ID as soon as its image's name resolves to a newer AMI. Its labels would then replace its nodes.
	image := template.Image
	if strings.HasPrefix(image, "ami-") {
		image = template.AMIName
	}

	switch {
	case len(config.VolumeMounts) > 0: // VolumesBuilder writes neither /etc/fstab nor a mount unit
		return "its volumeMounts"
	case slices.ContainsFunc(slices.Concat(config.Hooks...), nodeupHook.needsNodeup):
		return "the hooks that only nodeup runs"
	case config.hasVolatileFiles():
		return "its fileAssets in temporary directories"
	case config.networkMayNeedModule():
		return "the kernel module that nodeup loads for its network plugin"
	case imageWithoutModules.MatchString(image):
		return "the kernel modules that nodeup loads on its distribution"
	case config.UsesNoneDNS && imageThatResetsHosts.MatchString(image): // EtcHostsBuilder
		return "the API's address in /etc/hosts"
	case !vendorImage.MatchString(image):
		return "whatever needs nodeup on an image that Quorate does not know"
	}
	return ""
}

// servesAPI reports whether a nodeup configuration is that of a control-plane node or an API server.
func servesAPI(config topology.BootFile) bool {
	return strings.HasPrefix(config.Path, "igconfig/control-plane/") || strings.HasPrefix(config.Path, "igconfig/apiserver/")
}

func (c nodeupBootSettings) hasVolatileFiles() bool {
	for _, asset := range c.FileAssets {
		if volatilePath.MatchString(asset.Path) {
			return true
		}
	}
	return false
}

// networkMayNeedModule reports whether the network plugin may depend on br_netfilter, or with kindnet on nfnetlink_queue. nodeup loads
// one of them at each boot, and does not add it to /etc/modules-load.d (loadKernelModules).
//
// br_netfilter only affects packets that cross a Linux bridge, as with Flannel and kube-router. The four plugins below route to each
// pod instead; for kubenet, kops configures ptp (buildCNIConfigTemplateFile in nodeup/pkg/model).
func (c nodeupBootSettings) networkMayNeedModule() bool {
	plugin := c.Networking
	routesToPods := c.UsesKubenet || plugin.AmazonVPC != nil || plugin.Calico != nil || plugin.Cilium != nil
	return !routesToPods
}

var (
	wantedAtBoot = regexp.MustCompile(`(?m)^\s*WantedBy\s*=.*\b(multi-user|basic|sysinit|timers)\.target`)

	// afterNodeup matches an order after nodeup's unit, or after one that waits for it. nodeup retries for ever, and its unit is a
	// oneshot service that multi-user.target wants (buildSystemdJob in kops's nodeup/pkg/bootstrap).
	afterNodeup = regexp.MustCompile(`(?m)^\s*After\s*=.*\b(kops-configuration|multi-user|cloud-final|cloud-init\.target)`)
)

// needsNodeup reports whether a hook has its effect after a reboot only if nodeup runs. nodeup enables each hook's unit, which does
// nothing without an [Install] section, and kops writes that only for an execContainer (HookBuilder in nodeup/pkg/model).
func (h nodeupHook) needsNodeup() bool {
	// nodeup stops such a unit at each boot, but disables it only if multi-user.target wants it (Service in nodetasks).
	if h.Enabled != nil && !*h.Enabled {
		return true
	}

	if h.ExecContainer != nil && !h.UseRawManifest {
		return false
	}
	return !wantedAtBoot.MatchString(h.Manifest) || afterNodeup.MatchString(h.Manifest)
}
