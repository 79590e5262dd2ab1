# Everything that a developer or CI runs. `make` alone lists the targets; CONTRIBUTING.md explains them.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

MODULE  := github.com/quorate/quorate
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
TOOLS   := bin/tools
KUBERNETES := bin/kubernetes/kube-apiserver
GITEA := bin/gitea/gitea
HELM := bin/helm/helm
PROMETHEUS := bin/prometheus/firing
AXE := bin/axe/axe.min.js
KOPS := bin/kops/kops
IMAGE := dist/image
MACHINES := bin/machines

# Half of what there is to compile are generated clients, most of them of clouds that kops knows and we never call. Without
# inlining they take half the time.
CLIENTS := github.com/aws/aws-sdk-go-v2/service github.com/Azure/azure-sdk-for-go google.golang.org/api \
	github.com/digitalocean/godo github.com/gophercloud github.com/hetznercloud github.com/linode github.com/scaleway github.com/spotinst \
	k8s.io/client-go/kubernetes k8s.io/client-go/applyconfigurations github.com/google/go-github gitlab.com/gitlab-org/api

# All programs are built the same way, wherever the checkout is, so that what they share is compiled once. None holds what
# debuggers read: to debug, build without make. The race detector and SQLite need a C compiler, and ask for it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false $(CLIENTS:%='-gcflags=%/...=-dwarf=false -l')
export CGO_ENABLED := 0

# The linters include go vet. go test would run it again, over every dependency, and once more for the race detector.
export GOFLAGS += -vet=off

# The product and its simulated region are two modules, compiled and tested together. All others are built alone.
export GOWORK := $(CURDIR)/all.work
ALONE := GOWORK=off go

# $(call tool,MODULE) PACKAGE puts a program into the target's folder. Unlike go build, go run keeps what it links in Go's
# cache, which saves a fresh checkout minutes.
tool = $(ALONE) run -C $(1) -exec 'sh -c "mkdir -p $(CURDIR)/$(@D) && install $$0 $(CURDIR)/$(@D)"'

# The compiler and the tests collect their garbage less often. A build takes a sixth less time for it, and up to 2 GB of
# memory for a package. The linters would take 12 GB.
export GOGC ?= 400

# The end-to-end tests run go build with the same flags, and so test the very files that make build leaves in bin.
export QUORATE_LDFLAGS := -s -w -X main.version=$(VERSION)

# hack/install-deps.sh puts programs here that the host lacks.
export PATH := $(CURDIR)/bin/deps/bin:$(PATH)

# $(call with,REGEXP) lists the packages whose test files match, so that no list of packages needs to be maintained.
with = $(shell grep -rlE --include='*_test.go' $(1) . | xargs -r -n1 dirname | sort -u)

.PHONY: help
help: ## List the targets
	@awk 'BEGIN {FS = ":.*## "} /^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z][a-z0-9-]*:.*## / {printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Build

.PHONY: build
build: bin/quorate ## Build bin/quorate, bin/kops/kops (the default kops) and bin/quorate-sim (simulator and demo)

.PHONY: bin/quorate
bin/quorate: $(KOPS) # go knows what changed
	go build -ldflags '$(QUORATE_LDFLAGS)' -o bin/ ./cmd/quorate $(if $(filter Linux,$(shell uname)),./sim/cmd/quorate-sim)

# kops is built unmodified. Its module has the versions of the product's libraries, so that what both use is compiled once.
$(KOPS): tools/kops/go.mod tools/kops/go.sum
	@echo "building kops (once: 4 to 10 minutes on 2 cores), then quorate (1 to 3)"
	@# The first time, the largest packages are compiled while the other modules come.
	($(ALONE) list -C $(<D) -deps tool && go list -deps ./cmd/quorate) >/dev/null & \
	$(ALONE) build -C $(<D) net/http && $(ALONE) build -C $(<D) github.com/aws/aws-sdk-go-v2/service/ec2 k8s.io/client-go/kubernetes/scheme; wait $$!
	$(call tool,$(<D)) k8s.io/kops/cmd/kops

# Any other version, such as bin/kops-1.35.1. quorate finds it there.
bin/kops-%:
	hack/build-kops.sh $* $@

.PHONY: demo
demo: build ## Run the demo: a simulated AWS region, real etcd members and a Git repository
	bin/quorate demo

.PHONY: clean
clean: ## Remove what was built
	rm -rf bin dist

##@ Test

# The packages whose tests need no cluster and take seconds.
QUICK := ./internal/archtest ./condition ./topology ./diff ./render ./apply/order ./apply/pace ./apply/controlplane/quorum \
	./apply/controlplane/repair ./apply/controlplane/rollout ./desired ./desired/kopsspec ./sync/approval/... ./sync/schedule ./sim/chaos/mutate

.PHONY: check
check: build ## Quick check, under three minutes once built: format, architecture, fast unit tests, one end-to-end script
	@unformatted=$$(git ls-files -co --exclude-standard '*.go' | xargs gofmt -l); [ -z "$$unformatted" ] || { echo "run gofmt -w" $$unformatted; exit 1; }
	go test $(QUICK)
	go test -run '^Test(EveryDocumentedFeature|ThePageOfCommands|Script$$)/a-commit-is-applied' ./cmd/quorate

# Not empty if this host can run whole clusters.
CAN_BOOT := $(shell [ "$$(id -u)" = 0 ] && [ -e /sys/fs/cgroup/cpu/cgroup.procs ] && command -v micromamba)
WHOLE_CLUSTER = $(if $(CAN_BOOT),$(MAKE) --no-print-directory --old-file=machines real-machines SCENARIO=bad-worker-image ZONES=a,\
	echo "SKIPPED: the whole-cluster test needs root and cgroup v1 and micromamba")

.PHONY: test
test: deps ## Everything that CI runs. Installs and builds what it needs first
	$(MAKE) --no-print-directory lint archtest build $(KUBERNETES) $(GITEA) $(HELM) $(PROMETHEUS) $(AXE) $(if $(CAN_BOOT),machines)
	@# The whole cluster and the three after the & run etcd in real time and mostly wait. Tests that only compute use that time.
	$(WHOLE_CLUSTER) & cluster=$$!; \
	nice $(MAKE) --no-print-directory --jobs 2 --output-sync=line test-scenarios contract test-crash & $(MAKE) --no-print-directory test-demo test-chaos random-user; wait $$!; \
	$(MAKE) --no-print-directory --jobs 2 --output-sync=line test-race test-unit image-test; wait $$cluster
	@# Scripts time out if they share the processors with more than this.
	$(MAKE) --no-print-directory --jobs 2 --output-sync=line --old-file=build test-e2e test-kops

# No test talks to the real AWS, and each client would parse all certificates again.
test check: export AWS_CA_BUNDLE :=

.PHONY: deps
deps: ## Install the programs that tests need and this host lacks (apt-get, pip)
	hack/install-deps.sh

##@ The parts of make test

.PHONY: lint
lint: export GOGC := 100
lint: $(TOOLS)/golangci-lint ## Run the linters in .golangci.yml
	$(TOOLS)/golangci-lint run ./... ./sim/...
	for module in internal/image sim/alerttest/firing; do (cd $$module && GOWORK=off $(CURDIR)/$(TOOLS)/golangci-lint run ./...); done

.PHONY: archtest
archtest: ## Check imports between packages, and that generated documentation is current
	go test ./internal/archtest

# A test's name says which target runs it. CI=true makes a test fail, instead of skip, if a program that it needs is missing.
#
#   TestScript…, Test{Gitea,Kops}Script       test-e2e
#   other TestKops…                           test-kops
#   TestDemoScript                            test-demo
#   TestRandomUser                            random-user
#   TestKilled…, TestADay…                    test-crash
#   TestContract…                             contract
#   all others                                test-scenarios, test-race, test-chaos or test-unit, by their package
OWN_TARGET := ^Test(Script|GiteaScript|UpgradePullRequests|Kops|DemoScript|RandomUser|Killed|ADay|Contract)

# The race detector makes tests ten times as slow, so it runs only on packages that start goroutines or use locks.
CONCURRENT_PACKAGES = $(filter-out ./sim/awssim/%,$(shell grep -rlE --include='*.go' --exclude='*_test.go' \
	'^[^/"]*(\.Go\b|\bgo [a-z]|\bsync\.[A-Z]|\batomic\.|awsapi\.(Each|Together)\b)' \
	actual apply desired/rendering internal/awsapi internal/durable internal/kopsstore preflight sim/awssim sync | xargs -r -n1 dirname | sort -u | sed 's,^,./,'))
# The hundreds of tests of these packages take minutes under it. RACE_SCENARIOS run their goroutines; race-all runs it all.
RACE_PACKAGES = $(filter-out ./actual ./apply ./apply/controlplane $(SCENARIOS),$(CONCURRENT_PACKAGES))
# Tests in those packages that run without it: they wait for other programs, or repeat on large input what others do once.
NO_RACE := ^Test(Gitea|GitAgrees|OnlyWhatSomebody|Conversations|ABomb|AHugeFile|AMillionFiles|FoldersAreFilled|AnySingleMutation|AnyEditOfTheLines|RandomStories|AStoreThatIsAsWanted)
# Of the many scenarios in sync/reconcile, these few reach all of its concurrent code.
SCENARIOS := ./sync/reconcile
RACE_SCENARIOS := ^Test(AfterItsEnd|ChangesAre|NoLostAnswer)
# These run etcd in real time. Under the race detector its elections would time out.
CHAOS_PACKAGES := ./sim/chaos ./sim/resizing

.PHONY: test-unit
test-unit: $(KOPS) ## Run the unit tests
	go test -timeout 20m -skip '$(OWN_TARGET)' $$(go list ./... ./sim/... | grep -vxF "$$(go list $(CHAOS_PACKAGES) $(RACE_PACKAGES) $(SCENARIOS))")
	go test -timeout 20m -skip '$(OWN_TARGET)' -run '$(NO_RACE)' $(filter $(RACE_PACKAGES),$(call with,'$(subst ^,^func ,$(NO_RACE))'))

.PHONY: test-scenarios
test-scenarios: $(KOPS) ## Run the reconciler against the simulated region, in simulated time
	go test -timeout 30m -skip '$(OWN_TARGET)' $(SCENARIOS)

.PHONY: test-race
test-race: $(KOPS) ## Run the tests of concurrent code under the race detector
	CGO_ENABLED=1 go test -race -timeout 20m -run '$(RACE_SCENARIOS)' $(SCENARIOS)
	CGO_ENABLED=1 go test -race -timeout 20m -skip '$(OWN_TARGET)|$(NO_RACE)' $(RACE_PACKAGES)

.PHONY: stale-reads
stale-reads: $(KOPS) ## Create 20 clusters while AWS's reads lag by up to five minutes; make test creates two
	go test -count=1 -timeout 20m -run '^TestStaleReadsCreateNothingTwice$$' $(SCENARIOS) -stale-seeds 20

DEATHS ?= 3

.PHONY: test-crash
test-crash: $(KOPS) $(PROMETHEUS) ## Kill the service at DEATHS (3) AWS calls of each scenario, and run scenarios that last a simulated day
	CI=true go test -count=1 -timeout 15m -run '^Test(Killed|ADay)' $(call with,'^func Test(Killed|ADay)') -deaths $(DEATHS)

# Scripts wait more than they compute, so more of them run at once than there are processors.
E2E := CI=true go test -count=1 -timeout 50m -parallel $$((3 * $$(nproc)))

.PHONY: test-e2e
test-e2e: build $(GITEA) $(PROMETHEUS) ## Run the end-to-end scripts on bin/quorate; SCRIPT=name runs one script
ifdef SCRIPT
	$(E2E) -run '^Test(Script|KopsScript|GiteaScript)$$/$(SCRIPT)' ./cmd/quorate
else
	$(E2E) -run '^Test(Kops|Script|GiteaScript)' -skip '^TestKops(Slow|Stops)' ./cmd/quorate
endif

.PHONY: test-kops
test-kops: $(KOPS) ## Compare what Quorate and kops make of the same manifests
	CI=true go test -count=1 -timeout 50m -run '^TestKops' $(filter-out ./cmd/quorate,$(call with,'^func TestKops'))

.PHONY: test-demo
test-demo: build ## Run the demo to its end
	$(E2E) -run '^TestDemoScript$$' ./cmd/quorate

.PHONY: test-chaos
test-chaos: $(KUBERNETES) ## Run a few seeds of the chaos suite
	CI=true go test -count=1 -timeout 15m $(CHAOS_PACKAGES)

.PHONY: random-user
random-user: build ## Let a randomized operator use bin/quorate: SEEDS (3) seeds from FIRST (1), on WORLDS (1) clusters at once
	CI=true go test -C sim/randomuser -count=1 -timeout 12h -v -run '^TestRandomUser$$' -seeds $(or $(SEEDS),3) -first $(or $(FIRST),1) -worlds $(or $(WORLDS),1)

.PHONY: contract
contract: $(KOPS) ## Run the same scenarios against the simulator and against moto, an independent emulator of AWS
	CI=true go test -count=1 -timeout 10m -v -run '^TestContract' $(call with,'^func TestContract')

.PHONY: image-test
image-test: build $(HELM) ## Build a container image of the programs in bin, and run them in it, without Docker
	CI=true $(ALONE) test -C internal/image -count=1 ./...

##@ Tests that need another program (make test includes them; each program is built once, in minutes)

# The tests called TestKubernetes… run against the real thing, built from a module of its own. CI=true
# makes its absence a failure rather than a skip.
$(KUBERNETES): sim/kubetest/controlplane/go.mod sim/kubetest/controlplane/go.sum
	for program in scheduler controller-manager apiserver; do $(call tool,$(<D)) k8s.io/kubernetes/cmd/kube-$$program; done

.PHONY: kubernetes
kubernetes: $(KUBERNETES) ## Build kube-apiserver, and run the tests that use it
	CI=true go test -count=1 -run '^TestKubernetes' $(call with,'^func TestKubernetes')

# The tests called TestGitea… run against the real thing. Its go.mod replaces modules, so it is built in its
# own folder rather than as a dependency; go.sum here says what must be in that folder.
$(GITEA): sim/giteatest/server/go.mod sim/giteatest/server/go.sum
	version=$$(awk '$$1 == "require" {print $$3}' $<); \
	dir=$$($(ALONE) -C sim/giteatest/server mod download -json code.gitea.io/gitea@$$version | sed -n 's/^.*"Dir": "\(.*\)".*$$/\1/p'); \
	CGO_ENABLED=1 $(call tool,"$$dir") -tags 'sqlite sqlite_unlock_notify' . && ln -sfn "$$dir" bin/gitea/static

.PHONY: gitea
gitea: $(GITEA) ## Build Gitea, and run the tests that use it
	CI=true go test -count=1 -run '^TestGitea' $(call with,'^func TestGitea')

.PHONY: kops
kops: build ## Run the tests that also run kops by hand
	$(E2E) -run '^TestKops' -skip '^TestKopsSlow' $(call with,'^func TestKops')

# The tests called TestHelm… run the real one on the chart.
$(HELM): sim/helmtest/cli/go.mod sim/helmtest/cli/go.sum
	$(call tool,$(<D)) helm.sh/helm/v4/cmd/helm

.PHONY: chart
chart: $(HELM) $(KUBERNETES) $(PROMETHEUS) ## Build Helm, and test the chart
	CI=true go test -count=1 ./charts

# Alerts are judged by the part of Prometheus that evaluates rules.
$(PROMETHEUS): sim/alerttest/firing/main.go sim/alerttest/firing/go.mod sim/alerttest/firing/go.sum
	$(ALONE) build -C sim/alerttest/firing -ldflags '-s -w' -o $(CURDIR)/$@ .

.PHONY: alerts
alerts: $(PROMETHEUS) $(KOPS) ## Build Prometheus's rule engine, and test the chart's alerts
	CI=true go test -count=1 -timeout 15m -run '^TestADay.*Alerts' ./sync/reconcile

# axe-core checks the accessibility of the web pages.
$(AXE):
	mkdir -p $(@D)
	cd $(@D) && tar -xzOf "$$(npm pack --silent axe-core@4.14.1)" package/axe.min.js >$(@F).new && rm axe-core-*.tgz
	echo "29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c  $@.new" | sha256sum --check --quiet
	mv $@.new $@

# The tools live in a module of their own, so none of their dependencies is one of the product.
$(TOOLS)/golangci-lint: tools/go.mod tools/go.sum
	$(call tool,$(<D)) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

##@ Longer tests (not part of make test)

.PHONY: chaos
chaos: $(KOPS) chaos-member ## Run the chaos suite: SEEDS (200) seeds from FIRST (1); SEED=n replays one and prints what happened
	go test -C sim/chaos -count=1 -timeout 12h -run '^Test(Chaos|Scenes)$$' -seeds $(or $(SEEDS),200) $(if $(FIRST),-first $(FIRST)) $(if $(SEED),-seed $(SEED) -v)

# What runs as a member of etcd; without it the tests run themselves, which start three times as slowly.
.PHONY: chaos-member
chaos-member:
	go build -o bin/$@ ./sim/chaos/member

.PHONY: chaos-mutants
chaos-mutants: $(KOPS) $(GITEA) $(PROMETHEUS) chaos-member ## Disable each safety rule and feature in turn, and check that a test fails
	go run ./sim/chaos/mutate

.PHONY: e2e-mutants
e2e-mutants: $(KOPS) $(GITEA) $(PROMETHEUS) ## The same for the features only: each must make an end-to-end script fail
	go run ./sim/chaos/mutate -only '^feature: ' -parallel 3

# The only test with a bound in real time, and so no part of make test: run it on a computer that has time.
.PHONY: takeover
takeover: $(KOPS) ## Kill leaders, and fail if a standby needs over 30 s to take over
	CI=true go test -C cmd/quorate -count=1 -timeout 20m -run '^TestScript$$/^(a-leader-is-killed-ten-times|one-service-leads-and-others-stand-by)$$' -lease 0 -longest-gap 30s

.PHONY: race-all
race-all: $(KOPS) ## Run the tests of all concurrent packages under the race detector
	CGO_ENABLED=1 go test -race -timeout 1h -skip '$(OWN_TARGET)' $(CONCURRENT_PACKAGES)

.PHONY: crash-all
crash-all: $(KOPS) ## Kill the service at every mutating AWS call of each scenario, and simulate three days instead of one
	go test -count=1 -timeout 2h -run '^Test(Killed|ADayOfAutoscalers)' $(SCENARIOS) -days 3

.PHONY: restore-crashes
restore-crashes: build ## Restore etcd RESTORES (20) times, and kill the service at random points of each
	CI=true go test -count=1 -timeout 2h -run '^TestScript$$/restores-survive-crashes' ./cmd/quorate -restores $(or $(RESTORES),20) -v | grep -E '^(ok|FAIL|[0-9]+ restores)|FAIL:'

.PHONY: no-false-halts
no-false-halts: $(KOPS) ## Run ROLLOUTS (100) simulated rollouts with an autoscaler, spot interruptions and unrelated failing pods
	go test -count=1 -timeout 1h -v -run '^TestChurn' ./sync/reconcile -rollouts $(or $(ROLLOUTS),100)

MANIFESTS ?= 60

.PHONY: kops-many
kops-many: $(KOPS) ## Compare kops and Quorate on MANIFESTS (60) generated manifests, from SEED on
	CI=true go test -count=1 -timeout 2h -v -run '^TestKopsAndQuorate' ./sim/kopstest -manifests $(MANIFESTS) $(if $(SEED),-seed $(SEED))

.PHONY: kops-foreign
kops-foreign: $(KOPS) ## Make over 60 foreign changes one by one, and compare what kops and Quorate keep (make test makes all at once)
	CI=true go test -count=1 -timeout 1h -v -run '^TestKopsKeepsNothing' ./sim/kopstest -one-by-one

.PHONY: kops-faults
kops-faults: build ## Give kops and Quorate the same ten faults, and compare how many nodes each replaces before it stops
	$(E2E) -v -run '^TestKopsStops' ./cmd/quorate

KOPS_VERSIONS ?= 1.32.1 1.33.1 1.35.0 1.36.2 1.37.0
KOPS_UPGRADES ?= 1.35.0:1.35.1 1.36.2:1.37.0

.PHONY: kops-versions
kops-versions: build $(addprefix bin/kops-,$(filter-out 1.36.2,$(KOPS_VERSIONS) $(subst :, ,$(KOPS_UPGRADES)))) ## Adopt and roll a cluster of each of KOPS_VERSIONS, and upgrade kops by KOPS_UPGRADES
	$(E2E) -v -run '^TestKops(Versions|Upgrades)$$' ./cmd/quorate -kops-versions '$(KOPS_VERSIONS)' -kops-upgrades '$(KOPS_UPGRADES)'

TERRAFORM_PROVIDER_VERSION := 6.46.0
TERRAFORM := bin/terraform-aws-$(TERRAFORM_PROVIDER_VERSION)

.PHONY: upgrade-prs
upgrade-prs: build $(KOPS) $(GITEA) ## Take a patch release from dev to prod by pull requests, with three clusters and a real Gitea
	$(E2E) -run '^TestUpgradePullRequests$$' ./cmd/quorate

.PHONY: terraform
terraform: build $(TERRAFORM) ## Adopt a cluster that the real kops and Terraform made; needs terraform and micromamba
	TERRAFORM_PROVIDER=$$(dirname "$$(find $(CURDIR)/$(TERRAFORM)/plugins -name 'terraform-provider-aws_*')") $(E2E) -run '^TestKopsSlowScript$$/terraform' ./cmd/quorate

$(TERRAFORM):
	micromamba create --quiet --yes --prefix $(CURDIR)/$@ --channel conda-forge terraform-provider-aws=$(TERRAFORM_PROVIDER_VERSION) || { rm -rf $@; exit 1; }

.PHONY: e2e-aws
e2e-aws: build ## In a real AWS account, for about a dollar: create, roll and delete a cluster; ACCOUNT=123456789012 STATE_STORE=s3://bucket
	@PATH="$(CURDIR)/bin:$(CURDIR)/$(dir $(KOPS)):$$PATH" exec hack/e2e-aws.sh

.PHONY: e2e-aws-sim
e2e-aws-sim: build ## Run e2e-aws against the simulated region, also with Ctrl-C and with a step that fails
	$(E2E) -run '^TestKopsSlowScript$$/e2e-aws' ./cmd/quorate

# Whole clusters: each instance is a container that boots with nodeup. See sim/realmachines/doc.go.
.PHONY: real-machines
real-machines: machines ## As root: upgrade a whole cluster, and roll back two bad commits; SCENARIO=name, ZONES=a, KEEP=1, ETCD_MANAGER= ETCD= ETCDUTL= (programs)
	$(if $(ETCD_MANAGER),install $(ETCD_MANAGER) $(MACHINES)/etcd-manager && install $(ETCD) $(MACHINES)/etcd && install $(ETCDUTL) $(MACHINES)/etcdutl)
	go test -C sim/realmachines -count=1 -timeout 2h -v -run '^TestWholeCluster$$/$(SCENARIO)' -machines $(CURDIR)/$(MACHINES) \
		$(if $(ZONES),-zones $(ZONES)) $(if $(KEEP),-keep) $(if $(ETCD_MANAGER),-etcd-manager)

.PHONY: machines
machines: build $(addprefix $(MACHINES)/,nodeup debian kubernetes-v1.33.4 kubernetes-v1.34.3)
	go build -ldflags '-s -w' -o $(MACHINES)/ ./sim/realmachines/standin ./sim/realmachines/shop

$(MACHINES)/nodeup: sim/realmachines/programs/go.mod sim/realmachines/programs/go.sum
	for program in $$($(ALONE) list -C $(<D) tool); do $(call tool,$(<D)) -ldflags '-s -w' $$program; done

$(MACHINES)/debian: sim/realmachines/debian.sh
	$< $@

# Two minor versions would take 20 minutes to compile.
$(MACHINES)/kubernetes-v%:
	@command -v micromamba >/dev/null || { echo "install micromamba, which downloads Kubernetes and CoreDNS from conda-forge"; exit 1; }
	micromamba create --quiet --yes --prefix $(CURDIR)/$@ --channel conda-forge kubernetes-{server,node,client}=$* coredns=1.8.4 || { rm -rf $@; exit 1; }

FUZZTIME ?= 60s

.PHONY: fuzz
fuzz: ## Fuzz each fuzz test for FUZZTIME (60s)
	@grep -rnoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . | sed -E 's/^(.*)\/[^/]+:[0-9]+:func (.*)$$/\1 \2/' | \
	while read -r dir name; do \
		echo "go test -run '^$$' -fuzz '^$$name\$$' -fuzztime $(FUZZTIME) $$dir"; \
		go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 2s "$$dir"; \
	done

.PHONY: bench
bench: build ## Measure the service on generated fleets (hours): ONLY=check|rollouts|day|plan, CLUSTERS="1 10 100 1000", FLAGS=-details
	CI=true go test -C sim/fleet -run '^$$' -bench 'Fleet/$(ONLY)' -benchtime 1x -timeout 12h -clusters '$(CLUSTERS)' $(FLAGS)

.PHONY: bench-micro
bench-micro: ## Run all other benchmarks
	go test -run '^$$' -bench . -benchmem $(filter-out ./sim/fleet,$(call with,'^func Benchmark'))

.PHONY: bench-takeover
bench-takeover: $(KOPS) ## Measure how long a standby needs after kill -9 of the leader, with 10,000 past statuses
	go test -run '^$$' -bench Takeover -benchtime 1x ./cmd/quorate

.PHONY: bench-calls
bench-calls: $(KOPS) ## Count the AWS calls of quorate apply and quorate run during a rollout, in real time (70 minutes)
	go test -run '^$$' -bench AWSCalls -benchtime 1x -timeout 2h -v ./cmd/quorate -real-time

.PHONY: vet
vet: ## Run go vet
	go vet ./... ./sim/...

##@ Generate

.PHONY: golden
golden: ## Rewrite golden files and generated documentation
	go test $(call with,'flag\.Bool."update"') -update
	git diff --stat

# AWS is where the SDK's environment says, with credentials that may describe instance types.
.PHONY: instance-types
instance-types: ## Update the bundled list of instance types from AWS
	go run ./internal/instancetypes > desired/instancetype/types.csv.new
	mv desired/instancetype/types.csv.new desired/instancetype/types.csv
	git diff --stat desired/instancetype

# Node and npm are needed for this alone.
.PHONY: site
site: docs/node_modules ## Build the documentation site in dist/site; BASE=/path/ if it is served below one
	npm --prefix docs run site

docs/node_modules: docs/package.json docs/package-lock.json
	npm --prefix docs ci --no-audit --no-fund
	touch $@

.PHONY: pictures
pictures: $(KOPS) ## Take the screenshots of the UI again; with QUORATE_GITEA=path/to/a/gitea/release also those of pull requests
	QUORATE_SCREENSHOTS=$(CURDIR)/docs/pictures go test -count=1 -v -run '^TestPictures$$' ./cmd/quorate
	[ -z "$(QUORATE_GITEA)" ] || QUORATE_SCREENSHOTS=$(CURDIR)/docs/pictures go test -count=1 -v -run '^TestGiteaScript$$/(follows-its-rollout|ten-typical)' ./cmd/quorate

##@ Release

# Each program is built once for each platform. The image, the archives, the packages and the SBOMs all take these files.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
LINUX := $(filter linux/%,$(PLATFORMS))
PROGRAMS := $(PLATFORMS:%=dist/programs/%)

.PHONY: $(PROGRAMS)
$(PROGRAMS): dist/programs/%:
	rm -rf $@
	export GOOS=$(*D) GOARCH=$(*F) GOAMD64=v1 GOARM64=v8.0; \
	go build -buildvcs=false -ldflags '-s -w -buildid= -X main.version=$(VERSION)' -o $@/ ./cmd/quorate $(if $(filter linux,$(*D)),./sim/cmd/quorate-sim); \
	$(ALONE) build -C tools/kops -buildvcs=false -ldflags '-s -w -buildid=' -o $(CURDIR)/$@/kops k8s.io/kops/cmd/kops

# The image is of the commit: its time is on every file, so that the same commit makes the same digest.
.PHONY: image
image: $(LINUX:%=dist/programs/%) ## Make the container image in dist/image, for the Linux ones of PLATFORMS; PUSH=registry/name:tag sends it there
	$(ALONE) run -C internal/image ./build -programs $(CURDIR)/dist/programs -platforms '$(LINUX)' -out $(CURDIR)/$(IMAGE) -version '$(VERSION)' \
		-revision "$$(git rev-parse HEAD 2>/dev/null)" -created "$${SOURCE_DATE_EPOCH:-$$(git log -1 --format=%ct 2>/dev/null || echo 0)}" \
		$(if $(PUSH),-push '$(PUSH)')

# What packs a release, in a module of its own.
bin/release/nfpm: internal/release/go.mod internal/release/go.sum
	$(ALONE) build -C internal/release -ldflags '-s -w' -o $(CURDIR)/bin/release/ tool
	touch $@

.PHONY: release
release: build $(PROGRAMS) $(if $(LINUX),image) $(HELM) bin/release/nfpm ## Make all files of a release of VERSION in dist/release; PLATFORMS='linux/amd64' makes fewer
	deploy/release.sh '$(VERSION)' $(PLATFORMS)

.PHONY: release-test
release-test: ## As root, after make release: verify its files, and install and run the package on a bare Debian
	deploy/release-test.sh
