#!/usr/bin/env bash
# Pushes the image to ghcr.io, and attaches dist/release to a GitHub release of the tag VERSION; `make publish` runs it.
set -euo pipefail
cd "$(dirname "$0")/../.."

: "${VERSION:?set it to the tag}" "${GH_REPO:?set it to OWNER/NAME}" "${GH_TOKEN:?set it to a token that may write releases and packages}"
if [ ! -f "dist/release/quorate-${VERSION#v}.tgz" ]; then
	echo "publish: dist/release has no release of $VERSION; run make release" >&2
	exit 1
fi

DOCKER_CONFIG=$(mktemp -d)
export DOCKER_CONFIG
trap 'rm -rf "$DOCKER_CONFIG"' EXIT

# The image goes first, because the chart in the release refers to it.
docker login ghcr.io --username "${GH_REPO%/*}" --password-stdin <<<"$GH_TOKEN"
make --no-print-directory image PUSH="ghcr.io/${GH_REPO,,}:$VERSION"

flags=(--verify-tag --title "$VERSION" --notes "See the [changelog](https://github.com/$GH_REPO/blob/$VERSION/CHANGELOG.md).")
if [[ $VERSION == *-* ]]; then
	flags+=(--prerelease)
fi
gh release create "$VERSION" "${flags[@]}" dist/release/*
