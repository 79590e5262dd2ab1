#!/usr/bin/env bash
# Installs the programs that `make test-all` and `make soak` need and this host lacks.
# System packages come from apt. Prometheus goes into bin/deps, which the Makefile puts on the PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

deps=$PWD/bin/deps
export PATH=$deps/bin:$PATH
mkdir -p "$deps/bin"

die() { printf 'install-deps: %s\n' "$*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

as_root() {
	if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

packages=()
has gcc || packages+=(gcc libc6-dev)          # the race detector and Gitea need cgo
has ssh-keygen || packages+=(openssh-client) # signed commits
has gpg || packages+=(gnupg)
has aws || packages+=(awscli)                # tests run the commands of the tutorials
has chromium || packages+=(chromium)         # tests of the web pages
has npm || packages+=(npm)                   # downloads axe-core for the tests of the web pages
has mmdebstrap || packages+=(mmdebstrap)     # builds the root file system of test instances
has ip || packages+=(iproute2)               # sets up the network of test instances
has systemd-analyze || packages+=(systemd)    # checks the unit file

if [ ${#packages[@]} -gt 0 ]; then
	has apt-get || die "install the equivalents of these Debian packages, and run it again: ${packages[*]}"
	echo "installing with apt-get: ${packages[*]}"
	as_root apt-get update -qq
	as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}"
fi

# A script tests rollout checks against a real Prometheus. Installing the package would also start it as a system service.
if ! has prometheus; then
	has apt-get || die "install Prometheus, and run it again"
	echo "unpacking Debian's prometheus into bin/deps"
	(cd "$deps" && { apt-get download -qq prometheus 2>/dev/null || { as_root apt-get update -qq && apt-get download -qq prometheus; }; })
	dpkg-deb --fsys-tarfile "$deps"/prometheus_*.deb | tar -x -C "$deps/bin" --strip-components 3 ./usr/bin/prometheus
	rm "$deps"/prometheus_*.deb
fi
