#!/usr/bin/env bash
# Runs a command beside a Kubernetes of one node, with the real kubelet, containerd, runc and kube-proxy. Usage: node.sh COMMAND…
# All of it has namespaces of its own and no route out, and ends with the command. It needs root, cgroup v1, and make bin/node.
# The command gets KUBECONFIG, and in NODE_DIR a folder with logs/ and pki/.
set -euo pipefail

programs=$(realpath "$(dirname "$0")/../../bin/node")
controllers=(cpu cpuacct cpuset memory devices freezer blkio pids systemd)
address=10.20.0.1

start() { "${@:2}" >>"$NODE_DIR/logs/$1.log" 2>&1 & }

await() {
	local end=$((SECONDS + 180))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < end)) || { echo "gave up on: $*" >&2 && exit 1; }
		sleep 0.5
	done
}

# run_in_namespaces runs this script again, in cgroups below the caller's, so that its limits still hold.
run_in_namespaces() {
	local controller parent setting
	NODE_DIR=$(mktemp -d /tmp/quorate-node.XXXX)
	export NODE_DIR
	cgroups=()
	trap clean_up EXIT

	for controller in "${controllers[@]}"; do
		parent=/sys/fs/cgroup/$controller$(grep -E "[:,=]${controller}[:,]" /proc/self/cgroup | cut -d: -f3)
		cgroups+=("$parent/quorate-node-$$")
		mkdir -p "${cgroups[-1]}"
		for setting in cpuset.cpus cpuset.mems; do
			[ "$controller" != cpuset ] || cat "$parent/$setting" >"${cgroups[-1]}/$setting"
		done
	done

	(
		for cgroup in "${cgroups[@]}"; do echo $BASHPID >"$cgroup/cgroup.procs"; done
		exec unshare --net --mount --uts --ipc --cgroup --pid --fork --kill-child --mount-proc "$0" "$@"
	)
}

# The end of process 1 has ended all others, and with them the mounts, the loop device and the network.
clean_up() {
	local cgroup
	for cgroup in "${cgroups[@]}"; do
		[ ! -d "$cgroup" ] || await find "$cgroup" -depth -type d -delete
	done
	rm -rf "${NODE_DIR:?}"/{var,disk}
	echo "logs: $NODE_DIR/logs"
}

mount_files() {
	local controller setting
	mkdir -p logs pki var/{lib,log}
	mount -t overlay -o "lowerdir=$programs/debian/usr:/usr" overlay /usr
	mount -t tmpfs run /run
	mount --bind var/lib /var/lib
	mount --bind var/log /var/log
	echo "nameserver $address" >resolv.conf
	mount --bind resolv.conf /etc/resolv.conf

	# The kubelet gets a disk of its own, which a test can fill.
	truncate -s 20G disk
	mkfs.ext4 -q -E lazy_itable_init=1,lazy_journal_init=1 disk
	mkdir /var/lib/kubelet
	mount -o loop,noinit_itable disk /var/lib/kubelet

	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs cgroup /sys/fs/cgroup
	for controller in "${controllers[@]}"; do
		mkdir "/sys/fs/cgroup/$controller"
		mount -t cgroup -o "${controller/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$controller"
	done

	# The kubelet must not change the host's settings, so it finds the values that it wants in their place.
	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1,keys/root_maxkeys=1000000,keys/root_maxbytes=25000000}; do
		echo "${setting#*=}" >"/run/${setting//\//.}"
		mount --bind "/run/${setting//\//.}" "/proc/sys/${setting%=*}"
	done
	mount -o remount,ro,bind /proc/sys
	mount --make-rshared /
}

# start_network gives the node 10.20.0.1. The next three addresses stand for AWS, the Git host and the registry.
start_network() {
	local host
	hostname node
	ip link set lo up
	ip link add world type bridge
	ip link set world up
	for host in 1 2 3 4; do ip address add 10.20.0.$host/24 dev world; done
	ip route add default dev world
	echo 1 >/proc/sys/net/ipv4/ip_forward

	start dns dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --pid-file= --user=root --log-facility=- \
		--bind-interfaces --listen-address=$address --local=/#/ --dns-rr={com,example.com}\,2\,026e7300 \
		--host-record=git.example.com,10.20.0.3 --host-record=registry.example.com,10.20.0.4
}

# create_credentials creates one certificate for all servers, and the kubeconfig that every program uses.
create_credentials() {
	local token
	openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test-ca -keyout pki/ca.key -out pki/ca.crt 2>/dev/null
	openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=server -keyout pki/server.key -out pki/server.crt -CA pki/ca.crt -CAkey pki/ca.key \
		-addext basicConstraints=CA:FALSE -addext "subjectAltName=IP:$address,DNS:*.example.com" 2>/dev/null

	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >pki/tokens.csv
	kubectl config set-cluster node --server https://$address:6443 --certificate-authority "$PWD/pki/ca.crt"
	kubectl config set-credentials admin --token "$token"
	kubectl config set-context node --cluster node --user admin
	kubectl config use-context node
}

start_containerd() {
	local layer
	mkdir -p cni certs.d/registry.example.com /run/pause
	printf '[host."https://registry.example.com"]\nca = "%s"\n' "$PWD/pki/ca.crt" >certs.d/registry.example.com/hosts.toml
	cat >cni/pods.conflist <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [
		  {"type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.88.0.0/24"}}]}
	END
	cat >containerd.toml <<-END
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		  sandbox_image = "example.com/pause:1"
		  restrict_oom_score_adj = true # root may lack CAP_SYS_RESOURCE
		  cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
		  registry = {config_path = "$PWD/certs.d"}
	END
	start containerd containerd --config containerd.toml
	await ctr version

	tar -C "$programs" -cf /run/pause/layer.tar pause
	layer=$(sha256sum </run/pause/layer.tar | cut -c-64)
	cat >/run/pause/config.json <<-END
		{"architecture": "amd64", "os": "linux", "config": {"Entrypoint": ["/pause"]}, "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]}}
	END
	echo '[{"Config": "config.json", "RepoTags": ["example.com/pause:1"], "Layers": ["layer.tar"]}]' >/run/pause/manifest.json
	tar -C /run/pause -c config.json manifest.json layer.tar | ctr --namespace k8s.io images import -
}

start_kubernetes() {
	start etcd etcd --data-dir /run/etcd --unsafe-no-fsync \
		--listen-client-urls http://$address:2479 --advertise-client-urls http://$address:2479 --listen-peer-urls http://$address:2480
	start apiserver kube-apiserver --etcd-servers http://$address:2479 --bind-address $address --advertise-address $address \
		--service-cluster-ip-range 10.96.0.0/24 --tls-cert-file pki/server.crt --tls-private-key-file pki/server.key \
		--token-auth-file pki/tokens.csv --authorization-mode RBAC --kubelet-preferred-address-types InternalIP \
		--service-account-issuer https://issuer.example.com --service-account-key-file pki/server.crt --service-account-signing-key-file pki/server.key
	await kubectl get --raw /readyz

	cat >kubelet.yaml <<-END
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		cgroupDriver: cgroupfs
		failSwapOn: false
		failCgroupV1: false
		enforceNodeAllocatable: []
		clusterDNS: [$address]
		clusterDomain: cluster.local
		volumePluginDir: /var/lib/kubelet/plugins-exec
		syncFrequency: 5s # a rotated Secret reaches the pods sooner
		evictionHard: {memory.available: 100Mi, nodefs.available: "0%", imagefs.available: "0%"}
		imageGCHighThresholdPercent: 100
	END
	start controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file pki/ca.crt
	start scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
	start kubelet kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $address --container-runtime-endpoint unix:///run/containerd/containerd.sock
	await kubectl wait node/node --for condition=Ready --timeout 1s

	start proxy kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr 10.88.0.0/24 \
		--conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
}

if [ $$ != 1 ]; then
	[ "$(id -u)" = 0 ] && [ -d /sys/fs/cgroup/memory ] || { echo "a node needs root and cgroup v1" >&2 && exit 1; }
	run_in_namespaces "$@"
	exit
fi

export PATH=$programs/conda/bin:/usr/sbin:$PATH KUBECONFIG=$NODE_DIR/admin.conf KUBECACHEDIR=$NODE_DIR/kubectl HELM_CACHE_HOME=$NODE_DIR/helm
unset {http,https,all,no}_proxy {HTTP,HTTPS,ALL,NO}_PROXY

pushd "$NODE_DIR" >/dev/null
mount_files
start_network
create_credentials >/dev/null
start_containerd >/dev/null
start_kubernetes
popd >/dev/null
"$@"
