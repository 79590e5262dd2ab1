#!/usr/bin/env bash
# Usage: hack/build-commit.sh OUTPUT COMMIT
# Builds quorate as it was at a commit of this repository.
set -euo pipefail
cd "$(dirname "$0")/.."

output=$(realpath -m "$1") commit=$2
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
	if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = true ]; then
		echo "this clone is shallow, and lacks the commit $commit; run: git fetch --unshallow" >&2
	else
		echo "there is no commit $commit here; run this in a clone with the history of main" >&2
	fi
	exit 1
fi

# The source is outside the checkout, where gofmt and the tests that read all source files would find it.
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$commit" | tar -x -C "$source"

echo "building quorate $commit"
go build -C "$source" -buildvcs=false -ldflags "-s -w -X main.version=$commit" -o quorate ./cmd/quorate

# make takes a file at the output for a finished build.
mkdir -p "$(dirname "$output")"
mv "$source/quorate" "$output.new"
mv "$output.new" "$output"
