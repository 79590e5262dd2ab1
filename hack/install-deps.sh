#!/usr/bin/env bash
# Installs the programs that the tests need and this host lacks. `make test` runs it first.
# System packages come from apt. Go, Prometheus and moto go into bin/deps, which the Makefile puts on the PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

moto_version=5.2.1
deps=$PWD/bin/deps
export PATH=$deps/bin:$PATH
mkdir -p "$deps/bin"

die() { printf 'install-deps: %s\n' "$*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

as_root() {
	if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

packages=()
has make || packages+=(make)
has git || packages+=(git ca-certificates)
has gcc || packages+=(gcc libc6-dev)          # the race detector and Gitea need cgo
has go || packages+=(golang-go ca-certificates)
has ssh-keygen || packages+=(openssh-client) # signed commits
has gpg || packages+=(gnupg)
has aws || packages+=(awscli)                # tests run the commands of the tutorials
has chromium || packages+=(chromium)         # tests of the web pages
has npm || packages+=(npm)                   # downloads axe-core, for the same tests
has mmdebstrap || packages+=(mmdebstrap)     # builds the root file system of test instances
has ip || packages+=(iproute2)               # and their network
has moto_server || python3 -c 'import ensurepip' 2>/dev/null || packages+=(python3 python3-venv)

if [ ${#packages[@]} -gt 0 ]; then
	has apt-get || die "install the equivalents of these Debian packages, and run it again: ${packages[*]}"
	echo "installing with apt-get: ${packages[*]}"
	as_root apt-get update -qq
	as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${packages[@]}"
fi

# From 1.21 on, go downloads the version that go.mod names by itself. Debian 12 has an older one, which can download that
# version as a module, verified like any other.
if (cd / && go version) | grep -qE ' go1\.(1?[0-9]|20)[. ]'; then
	want=$(awk '$1 == "go" {print $2}' go.mod)
	echo "downloading Go $want"
	toolchain="golang.org/toolchain@v0.0.1-go$want.linux-$(cd / && GOFLAGS='' GOWORK=off go env GOARCH)"
	dir=$(cd / && GOFLAGS=-modcacherw GOWORK=off go mod download -json "$toolchain" | sed -n 's/^.*"Dir": "\(.*\)".*$/\1/p')
	[ -x "$dir" ] || die "cannot download $toolchain"
	chmod -R u+x "$dir/bin" "$dir/pkg/tool" # modules have no executable bits
	ln -sf "$dir/bin/go" "$dir/bin/gofmt" "$deps/bin"
	hash -r
fi
go version || die "this Go cannot run the version that go.mod asks for; unset GOTOOLCHAIN, or install a newer Go"

# A script tests rollout checks against the real server. Installing the package would also start it as a system service.
if ! has prometheus; then
	has apt-get || die "install Prometheus, and run it again"
	echo "unpacking Debian's prometheus into bin/deps"
	(cd "$deps" && { apt-get download -qq prometheus 2>/dev/null || { as_root apt-get update -qq && apt-get download -qq prometheus; }; })
	dpkg-deb --fsys-tarfile "$deps"/prometheus_*.deb | tar -x -C "$deps/bin" --strip-components 3 ./usr/bin/prometheus
	rm "$deps"/prometheus_*.deb
fi

# The contract tests compare the simulator with moto.
if ! has moto_server; then
	echo "installing moto $moto_version with pip"
	python3 -m venv "$deps/moto"
	"$deps/moto/bin/pip" install --quiet "moto[server]==$moto_version" || die "pip cannot install moto[server] $moto_version"
	ln -sf "$deps/moto/bin/moto_server" "$deps/bin"
fi
