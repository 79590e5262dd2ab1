#!/usr/bin/env bash
# Prepares a GitHub-hosted Ubuntu runner; `make ci-runner` runs it. The tests themselves run without root.
set -euo pipefail

if [ "${RUNNER_ENVIRONMENT:-}" != github-hosted ]; then
	echo "ci-runner: this deletes software and relaxes AppArmor, so it runs only on a GitHub-hosted runner" >&2
	exit 1
fi

# Tests isolate kops and the container image in user namespaces, in which Ubuntu 24.04 grants no capabilities by default.
sudo sysctl --write kernel.apparmor_restrict_unprivileged_userns=0

# A runner is promised only 14 GB of disk, and Go's cache grows by gigabytes for each version and platform of kops.
sudo rm -rf /usr/local/lib/android /usr/share/dotnet

# make release-test installs the package on a bare Debian, whose keys Ubuntu lacks.
if [ "${GITHUB_REF_TYPE:-}" = tag ]; then
	sudo apt-get update -qq
	sudo apt-get install -y -qq --no-install-recommends debootstrap debian-archive-keyring
fi
