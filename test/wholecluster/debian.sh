#!/bin/bash
# debian.sh FOLDER builds the root file system of the test instances with mmdebstrap, and cni-plugins.tgz beside it.
set -euo pipefail
if ! command -v mmdebstrap >/dev/null; then
	echo "Debian's mmdebstrap is missing: apt-get install mmdebstrap" >&2
	exit 1
fi
rm -rf "$1" "$1.part"
mkdir -p "$1.part"
mmdebstrap --variant=apt --components=main --aptopt='Acquire::Languages "none"' \
	--include=systemd,systemd-sysv,dbus,udev,passwd,adduser,iproute2,iptables,nftables,conntrack,ethtool,socat,kmod \
	--include=containerd,runc,containernetworking-plugins,ca-certificates,curl,wget,procps,mount,util-linux,e2fsprogs,logrotate,libapparmor1,libseccomp2 \
	--customize-hook='chroot "$1" systemctl enable containerd' \
	--customize-hook='chroot "$1" systemctl disable apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer fstrim.timer' \
	--customize-hook='rm -rf "$1"/var/lib/apt/lists/* "$1"/var/cache/apt/*; : >"$1"/etc/machine-id' \
	bookworm "$1.part"
tar -C "$1.part/usr/lib/cni" -czf "$(dirname "$1")/cni-plugins.tgz" ptp host-local loopback portmap
mv "$1.part" "$1"
