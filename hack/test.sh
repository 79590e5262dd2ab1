#!/usr/bin/env bash
# Runs a tier of tests: presubmit (make test), all (make test-all), or soak PART… (make soak).
# A failed stage does not stop the run. At the end, the script lists each failed test with the command to rerun it.
set -euo pipefail
cd "$(dirname "$0")/.."

export AWS_CA_BUNDLE= # no test talks to the real AWS, and each client would parse all certificates again
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failures=$work/failures
: >"$failures"

duration() { printf '%dm%02ds' $(($1 / 60)) $(($1 % 60)); }

# stage NAME COMMAND… runs the command, and reports its time. It records a failure unless the command has recorded its own.
stage() {
	local name=$1 started=$SECONDS before
	shift
	before=$(wc -l <"$failures")
	echo "== $name"
	if ! "$@" && [ "$(wc -l <"$failures")" = "$before" ]; then
		printf 'FAIL %s\n     %s\n' "$name" "$*" >>"$failures"
	fi
	echo "== $name took $(duration $((SECONDS - started)))"
}

# The stages of make test-all, in their order.
all_stages=(lint tables programs scenarios histories scripts race image)

# hash_tree prints a hash of all files that Git does not ignore, as they are now. It prints nothing outside a clone.
hash_tree() {
	cp "$(git rev-parse --git-path index 2>/dev/null)" "$work/index" 2>/dev/null || return 0
	GIT_INDEX_FILE=$work/index git add --all && GIT_INDEX_FILE=$work/index git write-tree
}

# resumable NAME COMMAND… runs a stage of make test-all, unless STAGE names only others, or it has passed with the same files.
resumable() {
	local name=$1 tree before
	[[ -z ${STAGE:-} || " $STAGE " = *" $name "* ]] || return 0

	tree=$(hash_tree)
	if [ -n "$tree" ] && [ -e "bin/passed/$tree/$name" ]; then
		echo "== $name has passed with these files; to run it again, delete bin/passed"
		return
	fi

	# A file that is edited meanwhile may or may not have been tested.
	before=$(wc -l <"$failures")
	stage "$@"
	if [ -n "$tree" ] && [ "$(wc -l <"$failures")" = "$before" ] && [ "$(hash_tree)" = "$tree" ]; then
		mkdir -p "bin/passed/$tree" && touch "bin/passed/$tree/$name"
	fi
}

# build TARGET… runs make as a stage, and ends the run if it fails.
build() {
	local before
	before=$(wc -l <"$failures")
	stage "build $*" make --no-print-directory "$@"
	[ "$(wc -l <"$failures")" = "$before" ] || finish
}

finish() {
	echo "== total $(duration $SECONDS)"
	if [ -s "$failures" ]; then
		printf '\nFailed, each with the command to rerun it:\n'
		cat "$failures"
		exit 1
	fi
}

# go_test runs go test through hack/testreport. Write flags as -name=value. It skips go vet, which make lint runs.
go_test() {
	local chdir=()
	[[ $1 != -C=* ]] || { chdir=("$1") && shift; }
	go run ./hack/testreport -summary "$failures" ${verbose:+-v} -- "${chdir[@]}" -vet=off "$@"
}

check_format() {
	local unformatted
	unformatted=$(find . -name '*.go' -not -path './bin/*' -not -path './docs/*' -print0 | xargs -0 gofmt -l)
	[ -z "$unformatted" ] || { echo "run: gofmt -w $unformatted" && return 1; }
}

# packages_with REGEXP lists the packages whose tests match.
packages_with() { grep -rlE --include='*_test.go' "$1" . | xargs -r -n1 dirname | sort -u; }

# run_tests RUN FLAG… runs the tests of all packages. RUN is stage or resumable.
run_tests() {
	local run=$1 && shift
	local clusters scenarios histories programs tables
	scenarios=$(go list ./test/scenario)
	histories=$(go list ./test/history)
	mapfile -t clusters < <(go list "$@" $(packages_with 'testprocess\.(Schedule|AcquireSlot)\('))
	mapfile -t programs < <(go list "$@" $(packages_with 'exec\.Command.*("go"|"sh"|"bash"|quorate,)') | grep -vxFf <(printf '%s\n' "$scenarios" "$histories" "${clusters[@]}"))
	# The tests of kops and of fleets run one by one. They begin first, or one core would idle at the end of the stage.
	mapfile -t tables < <(go list "$@" ./test/kops ./test/fleet ./... | grep -vxFf <(printf '%s\n' "$scenarios" "$histories" "${clusters[@]}" "${programs[@]}"))

	# Linking a package's tests takes up to five seconds, which is longer than most of them run. So make test lets go test skip those
	# that have passed with the same code and files. It cannot see the files that a compiler, a shell or quorate reads for a test.
	$run tables go_test "$@" "${test_flags[@]}" -timeout=20m "${tables[@]}"
	$run programs go_test "$@" "${test_flags[@]}" -count=1 -timeout=20m "${programs[@]}"

	# Scenarios and histories each keep every core busy. Beside other packages, half of their time limit would go to waiting.
	$run scenarios go_test "$@" "${test_flags[@]}" -count=1 -timeout=20m "$scenarios"
	$run histories go_test "$@" "${test_flags[@]}" -timeout=20m "$histories"

	# Real etcd members run last, because CPU-bound tests would delay their heartbeats.
	$run scripts go_test "$@" "${test_flags[@]}" -count=1 -timeout=50m "${clusters[@]}"
}

presubmit() {
	local test_flags=(-short)
	build build
	stage gofmt check_format
	run_tests stage
}

# race runs the race detector on the packages whose state is shared between goroutines, and on one scenario, which creates a
# cluster and drains a worker. The detector makes tests ten times as slow, so soak_race has the rest.
race() {
	go_test -race -timeout=20m -skip='^Test(RuleScripts|ReportedDriftStays|NoGroupIsCreated)' \
		./test/scenario ./sync ./internal/queue ./sync/{fleet/...,state/...,report/publishing,report/notify}
}

all() {
	local test_flags=(-count=1) name
	for name in ${STAGE:-}; do
		[[ " ${all_stages[*]} " = *" $name "* ]] || { echo "make test-all has no stage $name, only: ${all_stages[*]}" >&2 && exit 2; }
	done

	hack/install-deps.sh
	build integration-programs bin/static
	resumable lint make --no-print-directory lint
	run_tests resumable -tags=integration
	resumable race race
	resumable image go_test -C=hack/image -count=1 ./...
	command -v moto_server >/dev/null || echo "NOT RUN: the comparison with moto; install it with: pip install 'moto[server]'"
}

# Each soak_NAME is a part of make soak. The one-line comment above it is its help text.

long_test() { go_test -tags=integration,soak -count=1 -timeout=12h "$@"; }

# the packages that have tests or cases too long for make test-all, in full; TESTS=regexp selects some
soak_extended() { verbose='' long_test -run="${TESTS:-.}" $(packages_with 'testsize\.(Extended|Soak)'); }

# the scripts of the features that no promise or tutorial covers; SCRIPTS=regexp selects some
soak_extended-scripts() {
	verbose='' long_test -run="^Test(Extended|GiteaExtended|Placement|SelfHosted)Script$/(${SCRIPTS:-})" ./test/e2e
	[ -n "${SCRIPTS:-}" ] || verbose='' long_test -run='^Test(BusyClusters|KopsVersions)$' ./test/e2e
}

# the chaos suite: SEEDS (200) seeds from FIRST (1); SEED=n replays one
soak_chaos() { long_test -run='^Test(Chaos|Scenarios)$' ./test/chaos -args -seeds "${SEEDS:-200}" -first "${FIRST:-1}" -seed "${SEED:-0}"; }

# roll the etcd members that a real Kubernetes API server uses
soak_kubernetes() { long_test -run='^TestRolloutOfTheEtcdThatKubernetesUses$' ./test/chaos; }

# disable each safety rule and feature in turn, and check that a test fails; MUTANTS=regexp selects some
soak_mutants() { go run ./test/chaos/mutate -only "${MUTANTS:-}"; }

# generated histories: SEEDS (300) seeds from FIRST (1); SHRINK=false skips shrinking; HISTORY='WORD…' replays a line
soak_histories() {
	# Without hack/testreport, which would keep the findings back until a test ends.
	go test -vet=off -tags=integration -count=1 -timeout=12h -v -run='^TestHistories$' ./test/history -args \
		-seeds "${SEEDS:-300}" -first "${FIRST:-1}" -shrink="${SHRINK:-true}" -history "${HISTORY:-}" -traces "${TRACES:-}" -log="${LOG:-false}" |
		grep --line-buffered -vE '^ *(=== |--- PASS)'
}

# lose each thing that Quorate stores, in each state that waits or is at work; STATES=regexp and LOSSES=regexp select some
soak_losses() { long_test -run='^TestLosses$' ./test/history -args -states "${STATES:-}" -losses "${LOSSES:-.}" -traces "${TRACES:-}"; }

# compare the audit log's authors with git's in SEEDS (500) generated Git histories, from FIRST (1) on
soak_git-histories() { verbose='' long_test -run='^TestGeneratedHistories' ./sync/git/changelog -args -seeds "${SEEDS:-500}" -first "${FIRST:-1}"; }

# merge and push in SEEDS (300) generated sequences, from FIRST (1) on, and check that exactly what lacks approvals is held
soak_merges() { verbose='' long_test -run='^TestGeneratedMerges' ./sync/review -args -seeds "${SEEDS:-300}" -first "${FIRST:-1}"; }

# kill the service at DEATHS (all) AWS calls of each scenario, and simulate three days of autoscaling
soak_crashes() { long_test -run='^Test(Killed|ADayOfAutoscalers)' ./test/scenario -args -deaths "${DEATHS:-1000000}" -days 3; }

# check on PAIRS (300) pairs of edits, from FIRST (1) on, that a change which waits lowers the approvals of no later one
soak_approvals() { long_test -run='^TestAChangeThatWaits' ./test/scenario -args -pairs "${PAIRS:-300}" -first-pair "${FIRST:-1}"; }

# remove workers for each reason, such as a rollout or a repair, with each fault
soak_removals() { long_test -run='^TestEveryRemoval' ./test/scenario -args -every-removal-fault; }

# the long scripts, such as a key rotation and a Kubernetes upgrade; SCRIPTS=regexp selects some
soak_scripts() { long_test -run="^Test(Gitea)?SoakScript$/(${SCRIPTS:-})" ./test/e2e; }

# restore etcd RESTORES (20) times, and kill the service at random points of each
soak_restores() { long_test -run='^TestSoakScript$/restores-survive-crashes' ./test/e2e -args -restores "${RESTORES:-20}" -seed "${SEED:-1}"; }

# kill leaders that have the real lease time, and fail if a standby needs over 30 s; run it on an idle computer
soak_takeover() { long_test -run='^Test(Soak|Extended)Script$/^(a-leader-is-killed-ten-times|one-service-leads-and-others-stand-by)$' ./test/e2e -args -lease 0 -longest-gap 30s -seed "${SEED:-1}"; }

# create SEEDS (20) clusters while AWS's reads lag by up to five minutes
soak_stale-reads() { long_test -run='^TestStaleReadsCreateNothingTwice$' ./test/scenario -args -stale-seeds "${SEEDS:-20}"; }

# ROLLOUTS (100) rollouts with an autoscaler, spot interruptions and unrelated failing pods, of which none may halt or alarm
soak_no-false-halts() { long_test -run='^TestChurn' ./test/scenario -args -rollouts "${ROLLOUTS:-100}"; }

# ROLLOUTS (10) rollouts of WORKERS (200) workers under churn, of which none may halt, and the same with a bad template
soak_large-churn() { long_test -run='^TestChurn' ./test/history -args -rollouts "${ROLLOUTS:-10}" -workers "${WORKERS:-200}"; }

# the product's tables and scenarios under the race detector; TESTS=regexp selects some
soak_race() { go_test -race -tags=integration -timeout=2h -run="${TESTS:-.}" ./actual/... ./apply/... ./desired/... ./internal/... ./sync/... ./test/scenario; }

# compare the simulator with moto, also by creating and deleting every test manifest in both
soak_moto() {
	command -v moto_server >/dev/null || { echo "moto is missing; install it with: pip install 'moto[server]'" && return 1; }
	long_test ./test/moto
}

# create every typical cluster with kops and with Quorate, and check that the other finds nothing to change
soak_kops-clusters() { long_test -run='^TestKops(CreatedCluster|FindsNoChanges)' ./test/kops -args -all-clusters; }

# compare kops and Quorate on MANIFESTS (60) generated manifests, from SEED (1) on
soak_kops-manifests() { long_test -run='^TestKopsAndQuorate' ./test/kops -args -manifests "${MANIFESTS:-60}" -seed "${SEED:-1}"; }

# make over 60 foreign changes one by one, and compare what kops and Quorate keep
soak_kops-foreign() { long_test -run='^TestKopsKeepsNothing' ./test/kops -args -one-by-one; }

# give kops and Quorate the same ten faults, and compare how many nodes each replaces; FAULTS=regexp selects some
soak_kops-faults() { long_test -run='^TestKopsStops' ./test/e2e -args -faults "${FAULTS:-.}"; }

# let kops and Quorate roll SEEDS (30) generated busy clusters, from FIRST (1) on, under the real scheduler
soak_kops-busy() { long_test -run='^TestBusyClusters$' ./test/e2e -args -busy-seeds "${SEEDS:-30}" -busy-first "${FIRST:-1}"; }

# give kops and Quorate the same edits, their reverts and the upgrades along UPGRADE_PATH, and compare their requests; EDITS=regexp selects some
soak_kops-writes() {
	local versions=${UPGRADE_PATH-1.32.1 1.33.1 1.34.1 1.35.0 1.36.2 1.37.0} version
	for version in $versions; do
		[ "$version" = 1.36.2 ] || make --no-print-directory "bin/kops-$version" || return
	done
	long_test -run="^TestWritesMatchKops$/(${EDITS:-})" ./test/kops -args -all-edits -upgrade-path "$versions"
}

# roll workers beside your own build of the cluster autoscaler, at the path CLUSTER_AUTOSCALER; SCRIPTS=regexp selects some
soak_autoscaler() {
	long_test -run="^TestRealAutoscaler$//(${SCRIPTS:-})" ./test/e2e -args -cluster-autoscaler "${CLUSTER_AUTOSCALER:-}" -patience 15m
}

# adopt and roll a cluster of each of KOPS_VERSIONS, and upgrade kops by KOPS_UPGRADES; each kops takes minutes to build
soak_kops-versions() {
	local versions=${KOPS_VERSIONS-1.32.1 1.33.1 1.35.0 1.36.2 1.37.0} upgrades=${KOPS_UPGRADES-1.35.0:1.36.2 1.36.2:1.37.0} version
	for version in $versions ${upgrades//:/ }; do
		[ "$version" = 1.36.2 ] || make --no-print-directory "bin/kops-$version" || return
	done
	long_test -run='^TestKops(Versions|Upgrades)$' ./test/e2e -args -kops-versions "$versions" -kops-upgrades "$upgrades"
}

# continue what each release has left, such as a halt; RELEASES=regexp and SCRIPTS=regexp select some; FREEZE=COMMIT adds a release
soak_upgrades() {
	local frozen=internal/format/testdata/releases folder
	if [ -n "${FREEZE:-}" ]; then
		# The state has the name of the host that wrote it.
		make --no-print-directory "bin/releases/$FREEZE/quorate" &&
			unshare --map-root-user --uts sh -c 'hostname quorate-0 && exec "$@"' sh \
				go test -vet=off -tags=integration,soak -count=1 -timeout=2h -run='^TestUpgrades$' ./test/e2e -args -freeze "$FREEZE"
		return
	fi

	for folder in "$frozen"/*/; do
		folder=$(basename "$folder")
		[[ ! $folder =~ ${RELEASES:-.} ]] || make --no-print-directory "bin/releases/$folder/quorate" || return
	done
	long_test -run="^TestUpgrades$/(${RELEASES:-})/(${SCRIPTS:-})" ./test/e2e
}

# adopt a cluster that kops and Terraform made; needs terraform and micromamba
soak_terraform() {
	make --no-print-directory bin/terraform-aws &&
		TERRAFORM_PROVIDER=$(dirname "$(find "$PWD/bin/terraform-aws/plugins" -name 'terraform-provider-aws_*')") \
			long_test -run='^TestKopsSlowScript$/terraform' ./test/e2e
}

# run make e2e-aws against the simulated region, also with Ctrl-C, a step that fails, and a role that lacks an action
soak_e2e-aws() { long_test -run='^TestKopsSlowScript$/e2e-aws' ./test/e2e; }

# as root, install the chart and the image of a release under a real kubelet, roll a cluster, and upgrade; needs micromamba
soak_chart() {
	make --no-print-directory bin/node dist/programs/linux/amd64 && go -C hack/image mod download && hack/chart/node.sh hack/chart/test.sh
}

# as root, all scenarios on whole clusters: SCENARIO=name[,name], ZONES=a, WORKERS=8, KEEP=1; see docs/development/testing.md
soak_whole-cluster() {
	local flags=(-zones "${ZONES:-a,b,c}" -scenarios "${SCENARIO:-}" -workers "${WORKERS:-2}" ${KEEP:+-keep} ${ETCD_MANAGER:+-etcd-manager})
	make --no-print-directory bin/machines || return
	if [ -n "${ETCD_MANAGER:-}" ]; then
		install "$ETCD_MANAGER" bin/machines/etcd-manager || return
	fi
	go test -tags machines -count=1 -timeout 3h -v -run '^TestWholeCluster$' ./test/wholecluster "${flags[@]}"
}

# fuzz each fuzz test for FUZZTIME (60s)
soak_fuzz() {
	local package name
	for package in $(packages_with '^func Fuzz'); do
		for name in $(go test -list '^Fuzz' "$package" | grep '^Fuzz'); do
			stage "$name" go test -run '^$' -fuzz "^$name$" -fuzztime "${FUZZTIME:-60s}" -fuzzminimizetime 2s "$package"
		done
	done
}

list_soak_parts() {
	echo "usage: make soak ONLY='PART…', or ONLY=all"
	awk '/^soak_.*\(\)/ {name = $1; gsub(/^soak_|\(\)/, "", name); printf "  %-16s %s\n", name, comment} {comment = substr($0, 3)}' hack/test.sh
}

soak() {
	local part verbose=yes
	[ $# -gt 0 ] || { list_soak_parts && exit; }
	[ "$1" != all ] || { mapfile -t parts < <(compgen -A function soak_) && set -- "${parts[@]#soak_}"; }
	for part in "$@"; do
		declare -F "soak_$part" >/dev/null || { echo "make soak has no part $part" && list_soak_parts && exit 2; } >&2
	done
	hack/install-deps.sh
	build integration-programs bin/chaos-member
	for part in "$@"; do
		stage "$part" "soak_$part"
	done
}

case ${1:-} in
presubmit | all | soak) "$@" ;;
*) echo "usage: hack/test.sh presubmit | all | soak [PART…]" >&2 && exit 2 ;;
esac
finish
