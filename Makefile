# Everything that a developer or CI runs. `make` alone lists the targets; CONTRIBUTING.md explains them.
# make sets no compiler flags, so that it shares its build cache with a plain go build or go test.

SHELL       := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

export VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
KOPS := bin/kops/kops
HELM := bin/helm/helm
LINTER := bin/tools/golangci-lint
IMAGE := dist/image
MACHINES := bin/machines

# Run the garbage collector of the compiler and the tests less often. Builds take a sixth less time, but up to 2 GB for a package.
export GOGC ?= 400

# hack/install-deps.sh installs missing programs here.
export PATH := $(CURDIR)/bin/deps/bin:$(PATH)

# $(call with,REGEXP) lists the packages whose test files match, so that no list of packages needs to be maintained.
with = $(shell grep -rlE --include='*_test.go' $(1) . | xargs -r -n1 dirname | sort -u)

.PHONY: help
help: ## List the targets
	@awk 'BEGIN {FS = ":.*## "} /^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z][a-z0-9-]*:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

##@ Build

.PHONY: build
build: bin/quorate ## Build bin/quorate, bin/kops/kops (the default kops) and bin/quorate-sim (simulator and demo)

.PHONY: bin/quorate
bin/quorate: $(KOPS) # always runs; go build skips what is up to date
	hack/build.sh

$(KOPS): hack/tools/kops/go.mod hack/tools/kops/go.sum
	@hack/get-kops.sh $@

# Builds any other version of kops, such as bin/kops-1.35.1, where quorate finds it.
bin/kops-%:
	hack/build-kops.sh $@ $*

# Builds an earlier release of Quorate from the history, such as bin/releases/a2d92a69/quorate.
bin/releases/%/quorate:
	hack/build-commit.sh $@ $*

.PHONY: demo
demo: build ## Run the demo: a simulated AWS region, real etcd members and a Git repository
	bin/quorate demo --exit
	@printf '\nTo keep a demo open and push commits of your own, run:\n  bin/quorate demo\n'

.PHONY: clean
clean: ## Remove what was built
	rm -rf bin dist

##@ Test

.PHONY: test
test: ## Run what CI runs: gofmt, the tables, a few scenarios, and one rollout through the built binary
	@hack/test.sh presubmit

.PHONY: test-all
test-all: ## Also run the linters, the scenarios, histories and main scripts, fleets, kops, etcd, Gitea, Kubernetes, Helm, a browser and the race detector; STAGE=… selects some
	@hack/test.sh all

.PHONY: soak
soak: ## Run long tests by name, as in ONLY='chaos whole-cluster'; without ONLY, list them
	@hack/test.sh soak $(ONLY)

# The linters run with all tags at once, and so leave out these files. Each only declares a constant or an empty stand-in, so go vet
# takes it by itself. With its package, it would analyze all dependencies once more.
UNLINTED = $(shell grep -rlE --include='*.go' --exclude-dir=bin '^//go:build (race|.*!(integration|soak|machines|pictures))' .)

.PHONY: lint
lint: export GOGC := 100# at 400 the linters would need 12 GB
# Findings are cached with absolute paths, so checkouts must not share them.
lint: export GOLANGCI_LINT_CACHE := $(CURDIR)/bin/tools/lint-cache$(CURDIR)
lint: $(LINTER) ## Run the linters in .golangci.yml, over all build tags
	$(LINTER) run ./...
	for file in $(UNLINTED); do go vet $$file; done
	GOOS=darwin go vet ./internal/sandbox
	for module in hack/image hack/tools/firing; do (cd $$module && $(CURDIR)/$(LINTER) run ./...); done

.PHONY: govulncheck
govulncheck: bin/govulncheck/govulncheck ## Check the released programs of this module for known vulnerabilities; needs vuln.go.dev
	$< ./cmd/quorate ./sim/cmd/quorate-sim

.PHONY: test-newest-kops
test-newest-kops: ## Adopt and roll a cluster that the newest release of kops has created
	newest=$$(go list -m -f '{{.Version}}' k8s.io/kops@latest); \
	KOPS_VERSIONS=$${newest#v} KOPS_UPGRADES= hack/test.sh soak kops-versions

.PHONY: ci-runner
ci-runner: ## Prepare a GitHub-hosted runner for the other targets
	hack/ci-runner.sh

.PHONY: e2e-aws
e2e-aws: build ## In a real AWS account, for about a dollar: create, roll and delete a cluster; ACCOUNT=123456789012 STATE_STORE=s3://bucket
	@PATH="$(CURDIR)/bin:$(CURDIR)/$(dir $(KOPS)):$$PATH" exec hack/e2e-aws.sh

include hack/programs.mk

##@ Measure

# The clusters of ONLY=large, each as WORKERS:SURGE. The surge "default" leaves rollingUpdate unset for both tools.
# The workers are one group in one zone. With +zonal they are a group in each of three zones, and with +across-zones one group in all three.
# "company" in place of their number is twelve unequal groups. +service adds the load balancer of a Service, and +ingress an attached
# target group. +upgrade also replaces the control plane, and +control-plane only that. +relabel adds a tag and a label in place instead.
SIZES ?= 3:default+zonal 6:default+zonal 12:default+zonal 12:default+zonal+service 12:default+zonal+ingress 30:default+zonal \
	99:default+zonal company:default 12:default+zonal+upgrade 3:default+zonal+control-plane \
	3:default 10:default 30:default 100:default 10:default+ingress 100:default+ingress \
	10:1 10:1+service 10:1+ingress 10:3 100:1 100:10 100:10+service 100:10+ingress 100:25 1000:250 1000:1+relabel

.PHONY: bench
bench: build ## Measure the service on generated fleets (hours): ONLY=check|rollouts|day|plan|interfaces|large, CLUSTERS="1 10 100", FLAGS=-details
ifeq ($(ONLY),large)
	go test -C test/history -tags integration -run '^TestMeasureLargeClusters$$' -timeout 12h -sizes '$(SIZES)' $(FLAGS)
else
	go test -C test/fleet -tags integration -run '^$$' -bench 'Fleet/$(ONLY)' -benchtime 1x -timeout 12h -clusters '$(CLUSTERS)' $(FLAGS)
endif

.PHONY: bench-repository
bench-repository: build ## Measure the service on a generated repository of 1 GiB (5 minutes, 3 GiB of disk); FLAGS=-percent=10 shrinks it
	go test -C test/fleet -tags integration -run '^$$' -bench LargeRepository -benchtime 1x -timeout 1h $(FLAGS)

.PHONY: bench-micro
bench-micro: bin/gitea/gitea ## Run all other benchmarks; ONLY=Takeover runs one
	go test -tags integration -run '^$$' -bench '$(or $(ONLY),.)' -benchmem -timeout 2h $(filter-out ./test/fleet,$(call with,'^func Benchmark'))

.PHONY: bench-calls
bench-calls: ## Count the AWS calls of quorate apply and quorate run during a rollout, in real time (70 minutes)
	go test -run '^$$' -bench AWSCalls -benchtime 1x -timeout 2h -v ./test/e2e -real-time

##@ Generate

.PHONY: golden
golden: ## Rewrite golden files and generated documentation
	go test $(filter-out ./test/scenario,$(call with,'flag\.Bool."update"')) -update
	go test -tags integration ./test/scenario -run TestChangesArePlannedAndApplied -update
	go test -tags integration -run '^TestAllStatusOutputs' ./test/fleet -update
	git diff --stat

# Uses the AWS SDK's environment. The credentials must allow describing regions, instance types and their offerings.
.PHONY: instance-types
instance-types: ## Update the bundled list of instance types from AWS
	go run ./hack/instancetypes > internal/instancetype/types.csv.new
	mv internal/instancetype/types.csv.new internal/instancetype/types.csv
	git diff --stat internal/instancetype

# The credentials need pricing:GetProducts.
REGIONS ?= us-east-1
.PHONY: prices
prices: ## Update the bundled list prices from AWS; REGIONS="us-east-1 eu-central-1" selects the regions
	go run ./hack/prices $(REGIONS)
	git diff --stat internal/prices

# This target needs Node.js and npm.
.PHONY: site
site: docs/node_modules ## Build the documentation site in dist/site; BASE=/path/ if it is served below one
	npm --prefix docs run site

docs/node_modules: docs/package.json docs/package-lock.json
	npm --prefix docs ci --no-audit --no-fund
	touch $@

.PHONY: pictures
pictures: bin/gitea/gitea ## Take the screenshots of the UI again; with QUORATE_GITEA=path/to/a/gitea/release also those of pull requests
	QUORATE_SCREENSHOTS=$(CURDIR)/docs/pictures go test -tags pictures -count=1 -v -run '^TestPictures$$' ./test/e2e
	[ -z "$(QUORATE_GITEA)" ] || QUORATE_SCREENSHOTS=$(CURDIR)/docs/pictures go test -tags integration,soak -count=1 -v -run '^TestGitea(Soak)?Script$$/(follows-its-rollout|ten-typical)' ./test/e2e

##@ Release

# Each program is built once for each platform. The image, the archives, the packages and the SBOMs all use these files.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
LINUX := $(filter linux/%,$(PLATFORMS))
PROGRAMS := $(PLATFORMS:%=dist/programs/%)

.PHONY: $(PROGRAMS)
$(PROGRAMS): dist/programs/%: bin/release/go-licenses
	rm -rf $@
	export CGO_ENABLED=0 GOOS=$(*D) GOARCH=$(*F) GOAMD64=v1 GOARM64=v8.0; \
	go build -trimpath -buildvcs=false -ldflags '-s -w -buildid= -X main.version=$(VERSION)' -o $@/ ./cmd/quorate $(if $(filter linux,$(*D)),./sim/cmd/quorate-sim); \
	$(if $(filter darwin,$(*D)),GOTOOLCHAIN=go1.27.3) go build -C hack/tools/kops -trimpath -buildvcs=false -ldflags '-s -w -buildid=' -o $(CURDIR)/$@/kops k8s.io/kops/cmd/kops
	hack/release/licenses.sh $* $@-licenses.tar

bin/release/go-licenses: hack/tools/licenses/go.mod hack/tools/licenses/go.sum
	go build -C hack/tools/licenses -ldflags '-s -w' -o $(CURDIR)/$@ tool
	touch $@

# Every file in the image gets the commit's timestamp, so that the same commit always gives the same digest.
.PHONY: image
image: $(LINUX:%=dist/programs/%) ## Make the container image in dist/image, for the Linux ones of PLATFORMS; PUSH=registry/name:tag sends it there
	go run -C hack/image ./build -programs $(CURDIR)/dist/programs -platforms '$(LINUX)' -out $(CURDIR)/$(IMAGE) -version '$(VERSION)' \
		-revision "$$(git rev-parse HEAD 2>/dev/null)" -created "$${SOURCE_DATE_EPOCH:-$$(git log -1 --format=%ct 2>/dev/null || echo 0)}" \
		$(if $(PUSH),-push '$(PUSH)')

# nfpm builds the Linux packages of a release. It is pinned in a separate module.
bin/release/nfpm: hack/tools/nfpm/go.mod hack/tools/nfpm/go.sum
	go build -C hack/tools/nfpm -ldflags '-s -w' -o $(CURDIR)/bin/release/ tool
	touch $@

# The newest patch of go.mod's version of Go has the security fixes, whichever is installed.
.PHONY: release
release: export GOTOOLCHAIN = go$(shell GOTOOLCHAIN=local go list -m -f '{{.Version}}' go@patch)+auto
release: build $(PROGRAMS) $(if $(LINUX),image) $(HELM) bin/release/nfpm ## Make all files of a release of VERSION in dist/release; PLATFORMS='linux/amd64' makes fewer
	hack/release/build.sh '$(VERSION)' $(PLATFORMS)

.PHONY: release-test
release-test: ## As root, after make release: verify its files, and install and run the package on a bare Debian
	hack/release/test.sh

.PHONY: publish
publish: ## After make release: push the image to ghcr.io, and create the GitHub release; needs GH_REPO and GH_TOKEN
	hack/release/publish.sh
