#!/usr/bin/env bash
# licenses.sh OS/ARCH FILE writes a tar archive with the licence notices of everything that is linked into that platform's programs.
# It fails if a dependency has no licence that go-licenses knows. Where a licence asks for the source, as the MPL does, that is included.
# The result is an archive, because gofmt and the tests would take that source for the project's own.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
output=$2
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
notices=$work/licenses

# go-licenses recognizes the standard library by GOROOT. The other settings select the same files as the build does.
GOROOT=$(go env GOROOT)
export GOROOT CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/}

# save NAME MODULE PACKAGE… shows the log only after a failure, because it warns of every file of assembly.
save() {
	(cd "$2" && "$root/bin/release/go-licenses" save --save_path "$notices/$1" "${@:3}") 2>"$work/log" || { cat "$work/log" >&2 && exit 1; }
}

programs=(./cmd/quorate)
[ "$GOOS" != linux ] || programs+=(./sim/cmd/quorate-sim)
save quorate . "${programs[@]}"
save kops hack/tools/kops k8s.io/kops/cmd/kops

# go-licenses leaves out the standard library. Some distributions move its licence out of GOROOT; golang.org/x has the same text.
go=$GOROOT
[ -f "$go/LICENSE" ] || go=$(go list -m -f '{{.Dir}}' golang.org/x/sys)
mkdir "$notices/go"
cp "$go"/{LICENSE,PATENTS} "$notices/go"

# The modes would otherwise be those of the module cache, or depend on the umask.
chmod -R u+w "$notices"
find "$notices" -type d -exec chmod 755 {} + -o -type f -exec chmod 644 {} +
COPYFILE_DISABLE=1 tar -C "$work" -cf "$output" licenses
