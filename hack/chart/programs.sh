#!/usr/bin/env bash
# Puts the programs of a Kubernetes node into a folder. It installs nothing on the host. Usage: programs.sh FOLDER
set -euo pipefail
cd "$1"

# Only the packages that the host lacks are unpacked. node.sh lays them over its /usr.
wanted=(containerd runc containernetworking-plugins iptables conntrack dnsmasq-base docker-registry jq)
apt-get update -qq
mapfile -t missing < <(apt-get install --simulate --no-install-recommends "${wanted[@]}" | awk '$1 == "Inst" {print $2}')
[ ${#missing[@]} = 0 ] || apt-get download -qq "${missing[@]}"

mkdir -p debian/usr/{bin,sbin,lib}
ln -s usr/{bin,sbin,lib} debian
for package in *.deb; do
	dpkg-deb --fsys-tarfile "$package" | tar -x -C debian --keep-directory-symlink
	rm "$package"
done
for name in ip{,6}tables{,-save,-restore}; do
	ln -sf xtables-nft-multi "debian/usr/sbin/$name"
done

# The only program in the image of a pod's sandbox.
gcc -static -x c -o pause - <<'END'
#include <signal.h>
#include <unistd.h>
static void stop(int number) { _exit(0); }
int main(void) { signal(SIGTERM, stop); for (;;) pause(); }
END
