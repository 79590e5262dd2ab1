#!/usr/bin/env bash
# hack/get-kops.sh FILE installs the kops that hack/tools/kops/go.mod pins: from the PATH, from its release, or by compiling it.
set -euo pipefail
hack=$(dirname "$0")
output=$1
version=$(sed -n 's|^require k8s.io/kops v\([^ ]*\).*|\1|p' "$hack/tools/kops/go.mod")

mkdir -p "$(dirname "$output")"
trap 'rm -f "$output.new"' EXIT

# A wrapper, such as an asdf shim, cannot run in the sandbox.
copy_from_path() {
	local found
	found=$(command -v kops) || return
	[ "$(head -c 4 "$found" | tail -c 3)" = ELF ] || return
	[ "$("$found" version --short 2>/dev/null)" = "$version" ] || return

	echo "using kops $version from $found"
	cp "$found" "$output.new"
}

download_release() {
	local file checksum
	file=v$version/kops-linux-$(go env GOARCH)
	checksum=$(awk -v file="$file" '$2 == file {print $1}' "$hack/tools/kops/releases.sha256")
	[ -n "$checksum" ] || return

	# At under 500 kB a second, compiling is faster.
	echo "downloading kops $version"
	curl --fail --location --progress-bar --connect-timeout 5 --speed-limit 500000 --speed-time 10 --output "$output.new" \
		"https://github.com/kubernetes/kops/releases/download/$file" || return

	if ! echo "$checksum  $output.new" | sha256sum --check --status; then
		echo "the download of kops does not have the checksum in hack/tools/kops/releases.sha256, so it is not used" >&2
		return 1
	fi
}

# On macOS, this release of kops cannot make a plan unless a newer Go compiles it.
if [ "$(uname)" = Linux ] && { copy_from_path || download_release; }; then
	chmod 755 "$output.new"
	mv "$output.new" "$output"
	exit
fi

echo "compiling kops $version; with an empty build cache this takes 4 to 10 minutes on 2 cores"
"$hack/build-kops.sh" "$output"
