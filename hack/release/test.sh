#!/usr/bin/env bash
# Tests the files in dist/release as a user without Go gets them; `make release-test` runs it. MIRROR names a Debian mirror.
set -euo pipefail
cd "$(dirname "$0")/../.."
fail() { echo "release-test: $*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "chroot needs root: sudo make release-test"
command -v debootstrap >/dev/null || fail "debootstrap is missing: apt-get install debootstrap"
[ -f dist/release/SHA256SUMS ] || fail "there is no release: make release"
programs=(quorate "kops-$(sed -n 's/.*DefaultVersion = "\(.*\)"$/\1/p' internal/kopsbin/find.go)")
arch=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
root=$work/debian
inside() { chroot "$root" /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "$@"; }

cd dist/release
sha256sum --check --strict SHA256SUMS

debootstrap --variant=minbase bookworm "$root" ${MIRROR:+"$MIRROR"} >"$work/log" 2>&1 || fail "debootstrap: $(tail "$work/log")"
cp quorate_*_"$arch".deb "$root/quorate.deb"
inside dpkg --install /quorate.deb
# quorate finds its kops, and starts the sandbox, through /proc/self/exe. A link does that without the right to mount.
rm -rf --one-file-system "${root:?}/proc"
mkdir -p "$root/proc/self"
ln -s /usr/bin/quorate "$root/proc/self/exe"

# The package, the archive and the image must have the same programs.
mkdir "$work"/{archive,image}
tar -C "$work/archive" -xf quorate_*_linux_"$arch".tar.gz
tar -C "$work/image" -xf quorate_*_image.tar.gz
for blob in "$work"/image/blobs/sha256/*; do
	[ "$(head -c1 "$blob")" = '{' ] || tar -xzOf "$blob" | sha256sum # a program has a layer to itself
done >"$work/layers"
for program in "${programs[@]}"; do
	inside "$program" version
	cmp "$root/usr/bin/$program" "$work/archive/$program"
	grep -qxF "$(sha256sum <"$root/usr/bin/$program")" "$work/layers" || fail "the image lacks the package's $program"
	grep -q CycloneDX "${program%%-*}"_*_linux_"$arch".cdx.json || fail "$program has no SBOM"
done

# Every archive must have the licence notices. The package and the image must have those of this platform's archive.
licenses=usr/share/doc/quorate/licenses
for archive in quorate_*_{linux,darwin}_*.tar.gz; do
	[ -f "$archive" ] || continue # PLATFORMS has left out that system
	tar -tf "$archive" >"$work/list"
	for notice in go/LICENSE kops/k8s.io/kops/LICENSE kops/github.com/spf13/cobra/LICENSE.txt quorate/github.com/aws/aws-sdk-go-v2/NOTICE.txt; do
		grep -qxF "licenses/$notice" "$work/list" || fail "$archive lacks licenses/$notice"
	done
done
diff -r "$work/archive/licenses" "$root/$licenses" || fail "the package lacks the archive's licence notices"
image_has_licenses() {
	local blob layer
	for blob in "$work"/image/blobs/sha256/*; do
		layer=$(mktemp -d -p "$work")
		tar -C "$layer" -xzf "$blob" "$licenses" 2>/dev/null && diff -r "$work/archive/licenses" "$layer/$licenses" >/dev/null && return
	done
	return 1
}
image_has_licenses || fail "the image lacks the archive's licence notices"

inside quorate sim --help >/dev/null
! grep -qxF "$(sha256sum <"$root/usr/bin/quorate-sim")" "$work/layers" || fail "the image has the simulator"

inside quorate validate /usr/share/doc/quorate/examples
gzip --test "$root"/usr/share/man/man1/quorate{,-plan}.1.gz
sed -n 's/^LoadCredential=.*://p' "$root/usr/lib/systemd/system/quorate.service" | while read -r secret; do
	[ "$(stat -c %a "$root$secret")" = 600 ] || fail "the unit needs $secret, with mode 600"
done
echo "release-test: ok"
