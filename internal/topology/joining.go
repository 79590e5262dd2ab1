package topology

import "regexp"

var (
	// controllerAddress matches a URL of kops-controller that has an IP address for its host. Karpenter's addon indents the user data.
	controllerAddress = regexp.MustCompile(`(?m)^ *- https://(?:[\d.]+|\[[\da-f:]+\]):3988/?$`)
	controllerName    = regexp.MustCompile(`(?m)^ *tlsServerName: \S`)
	apiServerIPs      = regexp.MustCompile(`(?m)^APIServerIPs:`)
)

// A Bootstrap is what decides whether kops-controller lets a new node join: the user data and the boot files of either side.
type Bootstrap struct {
	UserData string
	Files    []BootFile
}

// BootstrapOf returns that of the instances which a group launches. versions are those of its launch template, by number. Only a group
// that does not follow the newest one needs them.
func BootstrapOf(cluster Topology, group AutoScalingGroup, versions map[string]TemplateVersion) Bootstrap {
	template, _ := Find[LaunchTemplate](cluster, group.LaunchTemplate)
	for _, version := range versions {
		if version.Digest == group.Template && version.Content.UserData != "" {
			template = version.Content
		}
	}
	return Bootstrap{UserData: template.expandUserData(), Files: group.BootFiles}
}

// Bootstrap returns that of the nodes which Karpenter launches from its addon.
func (f StoreFile) Bootstrap() Bootstrap {
	return Bootstrap{UserData: LaunchTemplate{UserData: f.Content}.expandUserData(), Files: f.Files()}
}

// ExpectsAddress reports whether a node looks for an IP address in the certificate of kops-controller. Without DNS, those of kops 1.35
// do. From kops 1.36 on they look for its name, and the certificate has no address.
func (b Bootstrap) ExpectsAddress() bool {
	return controllerAddress.MatchString(b.UserData) && !controllerName.MatchString(b.UserData)
}

// CannotJoin reports whether a new node is certain to get no certificates from the kops-controller of a control-plane node.
func (b Bootstrap) CannotJoin(controlPlane Bootstrap) bool {
	lacksAddress := controlPlane.UserData != "" && !apiServerIPs.MatchString(controlPlane.UserData)
	return HasNewSigner(b.Files, controlPlane.Files) || (lacksAddress && b.ExpectsAddress())
}

// JoinsThroughController reports whether nodes of this role get their certificates from kops-controller.
func (r Role) JoinsThroughController() bool { return r == Worker || r == APIServer }
