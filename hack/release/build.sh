#!/usr/bin/env bash
# release.sh VERSION PLATFORM… packs dist/programs and dist/image into dist/release; `make release` runs it.
# The same commit and version make the same files, wherever the checkout is, with one version of Go.
set -euo pipefail
cd "$(dirname "$0")/../.."
version=$1
platforms=${*:2}
number=${version#v} # as packages count
[[ $number =~ ^[0-9]+\.[0-9]+\.[0-9]+ ]] || number=0.0.0-g$number
export SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}" LC_ALL=C TZ=UTC
# With its version in the name, the bundled kops does not replace the one that a user has installed.
kops=kops-$(sed -n 's/.*DefaultVersion = "\(.*\)"$/\1/p' internal/kopsbin/find.go)
out=$PWD/dist/release
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$out"
mkdir -p "$out"

say() { echo "release: $*" >&2; }

# shellcheck disable=SC2046 # the names have no spaces
# pack FOLDER has nothing in it that tells when or by whom it was made.
pack() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u+rw,go+r-w -C "$1" -cf - $(ls -A "$1"); }

say "manual pages and completions"
mkdir -p "$work"/docs/{man,completions}
install -D -m 644 -t "$work/docs/examples/ha.example.com" examples/ha.example.com/cluster.yaml
bin/quorate man "$work/docs/man"
for shell in bash zsh fish; do bin/quorate completion $shell >"$work/docs/completions/quorate.$shell"; done

# debian ARCH FOLDER puts the same files where Debian has them.
debian() {
	local files=$work/debian
	rm -rf "$files"
	install -D -t "$files/usr/bin" "$2"/quorate* "$2/$kops"
	install -D -m 644 -t "$files/usr/share/man/man1" "$2"/man/*
	gzip -n9 "$files"/usr/share/man/man1/*
	install -D -m 644 "$2/completions/quorate.bash" "$files/usr/share/bash-completion/completions/quorate"
	install -D -m 644 "$2/completions/quorate.zsh" "$files/usr/share/zsh/vendor-completions/_quorate"
	install -D -m 644 "$2/completions/quorate.fish" "$files/usr/share/fish/vendor_completions.d/quorate.fish"
	install -D -m 644 LICENSE "$files/usr/share/doc/quorate/copyright"
	cp -rp "$2/licenses" "$files/usr/share/doc/quorate"
	install -D -m 644 -t "$files/usr/share/doc/quorate/examples" examples/ha.example.com/cluster.yaml
	install -m 600 /dev/null "$files/empty"
	install -d "$files/usr/lib/systemd/system"
	sed 's|/usr/local/bin/|/usr/bin/|' hack/release/systemd/quorate.service >"$files/usr/lib/systemd/system/quorate.service"
	find "$files" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	ARCH=$1 NUMBER=$number FILES=$files bin/release/nfpm package -f hack/release/debian/nfpm.yaml -p deb -t "$out" >&2
}

for platform in $platforms; do
	say "$platform"
	name=quorate_${number}_${platform/\//_} files=$work/${platform/\//-}
	cp -r "dist/programs/$platform" "$files"
	for path in "$files"/*; do
		program=${path##*/}
		bin/release/cyclonedx-gomod bin -json -std -noserial -notimestamp -version "$version" -output "$out/${name/quorate/$program}.cdx.json" "$path"
	done
	mv "$files/kops" "$files/$kops"
	cp -r "$work"/docs/* LICENSE CHANGELOG.md "$files"
	tar -C "$files" -xpf "dist/programs/$platform-licenses.tar"
	pack "$files" | gzip -n9 >"$out/$name.tar.gz"
	[[ $platform != linux/* ]] || debian "${platform#*/}" "$files"
done

say "the chart"
bin/helm/helm package charts/quorate --version "$number" --app-version "$version" --destination "$work" >&2
mkdir "$work/chart"
tar -C "$work/chart" -xf "$work/quorate-$number.tgz" # helm says when it was packed
pack "$work/chart" | gzip -n9 >"$out/quorate-$number.tgz"
bin/helm/helm show chart "$out/quorate-$number.tgz" >/dev/null

if [[ $platforms == *linux/* ]]; then
	say "the image"
	pack dist/image | gzip -n1 >"$out/quorate_${number}_image.tar.gz"
fi
(cd "$out" && sha256sum -- * >SHA256SUMS)
say "in dist/release:"
ls -sh "$out" >&2
