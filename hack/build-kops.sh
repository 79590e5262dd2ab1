#!/usr/bin/env bash
# Builds a release of kops from its Go module, unmodified.
#
#   hack/build-kops.sh FILE           the default version, which hack/tools/kops/go.mod pins
#   hack/build-kops.sh FILE VERSION   any other version
#
# MODULE and PACKAGE select another program that is built on kops's packages. LDFLAGS are flags for the linker.
set -euo pipefail
source "$(dirname "$0")/progress.sh"
mkdir -p "$(dirname "$1")"
output=$(cd "$(dirname "$1")" && pwd)/$(basename "$1")
version=${2:-}

# Quorate gives kops the certificate of its proxy in SSL_CERT_FILE, which Go reads on macOS from version 1.27.
[ "$(uname)" != Darwin ] || export GOTOOLCHAIN=go1.27.3

# kops shares its largest dependencies with Quorate. They keep Go's default flags, so that they are compiled once.
# The clients of other clouds never run, and compile three times as fast without optimization.
flags=('-gcflags=k8s.io/kops/...=-dwarf=false -l')
# kops loads no plugin, and is a fifth smaller without kustomize's loader.
flags+=(-tags=kustomize_disable_go_plugin_support)
for client in github.com/Azure/azure-sdk-for-go google.golang.org/api github.com/digitalocean github.com/gophercloud \
	github.com/hetznercloud github.com/linode github.com/scaleway github.com/spotinst; do
	flags+=("-gcflags=$client/...=-dwarf=false -N -l")
done

if [ -z "$version" ]; then
	cd "$(dirname "$0")/../${MODULE:-hack/tools/kops}"
else
	module=$(mktemp -d)
	trap 'rm -rf "$module"' EXIT
	cd "$module"
	go mod init kops 2>/dev/null
	go mod edit -require "k8s.io/kops@v$version"
	flags+=(-mod=mod)
fi
case $version in
1.37.*)
	export GOTOOLCHAIN=go1.27.3
	# Not every module proxy has the version that kops requires. Quorate does not use Linode.
	go mod edit -replace github.com/linode/linodego/v2=github.com/linode/linodego/v2@v2.11.0
	;;
esac

# Unlike go build, go run keeps the linked program in Go's cache, so a second checkout only copies it.
export OUTPUT=$output
package=${PACKAGE:-k8s.io/kops/cmd/kops}
# shellcheck disable=SC2016 # the inner shell expands them
go run -v "${flags[@]}" ${LDFLAGS:+"-ldflags=$LDFLAGS"} -exec 'sh -c "install $0 $OUTPUT.new && mv $OUTPUT.new $OUTPUT"' "$package" 2>&1 |
	show_progress "${package##*/}" "${flags[@]}" "$package"
