#!/usr/bin/env bash
# Builds bin/quorate and, on Linux, bin/quorate-sim. make and the tests both run this, so they test the same files.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/progress.sh

version=${VERSION:-$(git describe --tags --always --dirty 2>/dev/null || echo unknown)}
programs=(./cmd/quorate)
[ "$(uname)" != Linux ] || programs+=(./sim/cmd/quorate-sim)
go build -v -ldflags "-s -w -X main.version=$version" -o bin/ "${programs[@]}" 2>&1 | show_progress Quorate "${programs[@]}"
