//go:build machines

package wholecluster

// programsMount is the path at which instances mount the -machines directory.
const programsMount = "/opt/programs"

// instanceFiles returns the files that an instance needs in addition to Debian: those that an AMI would provide, and workarounds
// for running in a container. ca is the certificate authority of [internet].
func instanceFiles(m *instance, ca string) map[string]string {
	files := map[string]string{
		"etc/hostname":                         m.InstanceID + "\n",
		"etc/hosts":                            "127.0.0.1 localhost\n",
		"etc/resolv.conf":                      resolvConf,
		"etc/ssl/certs/ca-certificates.crt":    ca,
		"etc/systemd/system/user-data.service": userDataUnit,
		"etc/systemd/system/multi-user.target.d/user-data.conf": "[Unit]\nWants=user-data.service\n",
		// Most sysctls are host-wide and cannot be set here. nodeup would retry forever.
		"usr/local/sbin/sysctl":         "#!/bin/sh\n/sbin/sysctl \"$@\"\nexit 0\n",
		"etc/containerd/config.toml":    containerdConfig,
		"etc/containerd/base-spec.json": baseSpec,
		"etc/containerd/cni.template":   cniTemplate,

		"etc/systemd/system/containerd.service.d/programs.conf": containerdOverride,
	}
	if m.Image == badImage {
		// kube-proxy mounts this as a file. The node becomes Ready, but no Service works on it.
		files["etc/tmpfiles.d/xtables.conf"] = "d /run/xtables.lock\n"
	}
	return files
}

const resolvConf = "nameserver " + gateway + "\n"

// userDataUnit runs the user data only on the first boot, as cloud-init does.
const userDataUnit = `[Unit]
ConditionPathExists=!/var/lib/user-data
After=network.target containerd.service
[Service]
Type=oneshot
TimeoutStartSec=infinity
ExecStart=/bin/bash -c 'curl -sf --retry 9 --retry-connrefused http://169.254.169.254/latest/user-data -o /var/lib/user-data && exec bash /var/lib/user-data'
`

// containerdOverride runs our build of containerd and its shim instead of Debian's.
const containerdOverride = `[Service]
Environment=PATH=` + programsMount + `:/usr/sbin:/usr/bin
ExecStart=
# systemd needs the empty value above to drop the command of the package.
ExecStart=` + programsMount + `/containerd
`

// containerdConfig restricts OOM scores because a container may not lower its own.
const containerdConfig = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    conf_template = "/etc/containerd/cni.template"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    base_runtime_spec = "/etc/containerd/base-spec.json"
`

// cniTemplate assigns pod addresses from the node's range, which is all that kubenet needs.
const cniTemplate = `{"cniVersion": "1.0.0", "name": "pods", "plugins": [
 {"type": "ptp", "ipam": {"type": "host-local", "ranges": [[{"subnet": "{{.PodCIDR}}"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
`

// baseSpec is containerd's base OCI runtime spec. It mounts the programs into every container, so that images need only link to
// them. Otherwise each instance would spend most of its boot time unpacking the same 500 MB.
const baseSpec = `{
 "ociVersion": "1.0.2", "root": {"path": "rootfs"},
 "process": {"cwd": "/", "capabilities": {"bounding": ` + capabilities + `, "effective": ` + capabilities + `, "permitted": ` + capabilities + `}},
 "linux": {"namespaces": [{"type": "pid"}, {"type": "ipc"}, {"type": "uts"}, {"type": "mount"}, {"type": "network"}], "resources": {}},
 "mounts": [
  {"destination": "/proc", "type": "proc", "source": "proc"},
  {"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": ["mode=755"]},
  {"destination": "/dev/pts", "type": "devpts", "source": "devpts", "options": ["newinstance", "ptmxmode=0666"]},
  {"destination": "/sys", "type": "sysfs", "source": "sysfs", "options": ["ro"]},
  {"destination": "` + containerPrograms + `", "type": "bind", "source": "` + programsMount + `", "options": ["bind", "ro"]}]}
`

const capabilities = `["CAP_DAC_OVERRIDE", "CAP_NET_BIND_SERVICE"]`

// containerPrograms is the path of the programs in a container. It is not below /opt, where the etcd-manager pods mount a volume.
const containerPrograms = "/programs"
