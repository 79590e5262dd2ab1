#!/usr/bin/env bash
# Builds a release of kops from its Go module, unmodified: hack/build-kops.sh VERSION FILE
# The default version has its own go.mod in tools/kops, and make builds it from there.
set -euo pipefail
version=$1
output=$(realpath -m "$2")

module=$(mktemp -d)
trap 'rm -rf "$module"' EXIT
cd "$module"
export GOWORK=off
go mod init kops 2>/dev/null
go mod edit -require "k8s.io/kops@v$version"
case $version in
1.37.*)
	export GOTOOLCHAIN=go1.27.3
	# Not every module proxy has the version that kops requires. Quorate does not use Linode.
	go mod edit -replace github.com/linode/linodego/v2=github.com/linode/linodego/v2@v2.11.0
	;;
esac
go build -mod=mod -ldflags '-s -w' -o "$output" k8s.io/kops/cmd/kops
