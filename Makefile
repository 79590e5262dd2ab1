# Everything a developer and CI run. `make` alone says what there is.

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
RENDERER := bin/quorate-kops
OLDER := $(RENDERER)-1.35.1
OLDER_FLAGS := -modfile=kops-1.35.1.mod -tags kops_1_35
IMAGE := dist/image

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

# Packages that hold tests of a certain sort, found by how those tests are written, so that
# nobody has to remember to list them here.
with = $(shell grep -rlE --include='*_test.go' $(1) . | xargs -r -n1 dirname | sort -u)

.PHONY: help
help: ## Say what there is to make
	@awk 'BEGIN {FS = ":.*## "} /^[a-z][a-z-]*:.*## / {printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: bin/quorate ## Build bin/quorate, bin/quorate-kops (the kops that it runs) and bin/quorate-sim (simulator and demo)

.PHONY: bin/quorate
bin/quorate: $(RENDERER) # go knows what changed
	go build -ldflags '$(QUORATE_LDFLAGS)' -o bin/ ./cmd/quorate $(if $(filter linux,$(shell go env GOOS)),./sim/cmd/quorate-sim)

$(RENDERER): $(wildcard desired/kops/* desired/rendering/*.go)
	@echo "building kops, which says what a cluster is (once: 3 to 8 minutes on 2 cores); then quorate (1 to 3)"
	@# The first time, the largest packages are compiled while the other modules come.
	($(ALONE) list -C desired/kops -deps . && go list -deps ./cmd/quorate) >/dev/null & \
	$(ALONE) build -C desired/kops net/http && $(ALONE) build -C desired/kops github.com/aws/aws-sdk-go-v2/service/ec2 k8s.io/client-go/kubernetes/scheme; wait $$!
	@# Its answers are kept by its digest, which a commit must not change.
	$(ALONE) build -C desired/kops -buildvcs=false -ldflags '-s -w' -o $(CURDIR)/$@ .
	touch $@

.PHONY: demo
demo: build ## Tell the whole story on this host: simulated AWS, real etcd, a Git repository
	bin/quorate demo

.PHONY: story
story: build ## Play the demo to its end, which fails if anything of it did not hold
	bin/quorate demo --exit

.PHONY: test
test: lint archtest build $(KOPS) $(KUBERNETES) $(GITEA) $(HELM) $(PROMETHEUS) $(AXE) ## Everything that CI runs
	@# Each of the first leaves a processor idle at times. The others run etcd in real time, and need all processors.
	$(MAKE) --no-print-directory --jobs 2 --output-sync=line long unit race image-test
	$(MAKE) --no-print-directory kops
	@# The contract tests take the time that these two spend waiting.
	nice $(MAKE) --no-print-directory contract & $(MAKE) --no-print-directory story days; wait $$!

# No test talks to the real AWS, and each client would parse all certificates again.
test: export AWS_CA_BUNDLE :=

# The tests called TestKubernetes… run against the real thing, built from a module of its own. CI=true
# makes its absence a failure rather than a skip.
$(KUBERNETES): sim/kubetest/controlplane/go.mod sim/kubetest/controlplane/go.sum
	for program in scheduler controller-manager apiserver; do $(call tool,$(<D)) k8s.io/kubernetes/cmd/kube-$$program; done

.PHONY: kubernetes
kubernetes: $(KUBERNETES) ## Build the Kubernetes that tests run against (five minutes, once), and run those tests
	CI=true go test -count=1 -run '^TestKubernetes' $(call with,'^func TestKubernetes')

# The tests called TestGitea… run against the real thing. Its go.mod replaces modules, so it is built in its
# own folder rather than as a dependency; go.sum here says what must be in that folder.
$(GITEA): sim/giteatest/server/go.mod sim/giteatest/server/go.sum
	version=$$(awk '$$1 == "require" {print $$3}' $<); \
	dir=$$($(ALONE) -C sim/giteatest/server mod download -json code.gitea.io/gitea@$$version | sed -n 's/^.*"Dir": "\(.*\)".*$$/\1/p'); \
	CGO_ENABLED=1 $(call tool,"$$dir") -tags 'sqlite sqlite_unlock_notify' . && ln -sfn "$$dir" bin/gitea/static

.PHONY: gitea
gitea: $(GITEA) ## Build the Gitea that tests run against (four minutes, once), and run those tests
	CI=true go test -count=1 -run '^TestGitea' $(call with,'^func TestGitea')

# What a browser test asks whether everybody can use the pages. It is fetched, and no part of the repository.
$(AXE):
	mkdir -p $(@D)
	curl -fsSL https://registry.npmjs.org/axe-core/-/axe-core-4.14.1.tgz | tar -xzO package/axe.min.js >$@.new
	echo "29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c  $@.new" | sha256sum --check --quiet
	mv $@.new $@

# The tests called TestKops… run the real thing. It is built as our own program is, from the module of the program
# that renders with it, so that what they share is compiled once.
$(KOPS): desired/kops/go.mod desired/kops/go.sum
	$(call tool,$(<D)) k8s.io/kops/cmd/kops

.PHONY: kops
kops: $(KOPS) $(RENDERER) $(GITEA) ## Build the kops that tests run, once, and run those tests, and all conversations on its instances
	@# Conversations wait for AWS and for each other more than they compute, so there are more of them than processors.
	CI=true go test -count=1 -timeout 20m -parallel $$((2 * $$(nproc))) -run '^Test(Kops|Script|GiteaScript)' -skip '^TestKopsOlder' $(call with,'^func TestKops')

# Machines that boot by kops's own nodeup, with real kubelets and API servers, each a container of its own. All programs
# come as modules but for etcd-manager, which has a stand-in. Debian is the rest of a machine.
MACHINES := bin/machines
KUBERNETES_VERSION := $(shell sed -n 's/^\tk8s.io\/kubernetes v\([^ ]*\).*/\1/p' sim/kubetest/controlplane/go.mod)
stamp = -X $(1).gitVersion=v$(KUBERNETES_VERSION) -X $(1).gitMajor=1 -X $(1).gitMinor=$(word 2,$(subst ., ,$(KUBERNETES_VERSION)))

.PHONY: real-machines
real-machines: build $(MACHINES)/kubelet $(MACHINES)/nodeup $(MACHINES)/debian ## As root, have Quorate roll instances that boot by kops's own software; ETCD_MANAGER=program ETCD=program run the real ones
	go build -ldflags '-s -w' -o $(MACHINES)/ ./sim/realmachines/standin
	CI=true go test -count=1 -timeout 2h -v -run '^TestQuorateRollsRealInstances$$' ./sim/realmachines -machines $(CURDIR)/$(MACHINES) $(if $(ETCD_MANAGER),-etcd-manager $(abspath $(ETCD_MANAGER)) -etcd $(abspath $(ETCD)))

$(MACHINES)/kubelet: sim/kubetest/controlplane/go.mod
	$(ALONE) build -C sim/kubetest/controlplane -o $(CURDIR)/$(MACHINES)/ -ldflags '-s -w $(call stamp,k8s.io/component-base/version) $(call stamp,k8s.io/client-go/pkg/version)' \
		$(addprefix k8s.io/kubernetes/cmd/,kube-apiserver kube-controller-manager kube-scheduler kubelet)
	touch $@

$(MACHINES)/nodeup: desired/kops/go.mod
	$(ALONE) build -C desired/kops -o $(CURDIR)/$(MACHINES)/ -ldflags '-s -w' $(addprefix k8s.io/kops/,cmd/nodeup cmd/kops-utils-cp cmd/kube-apiserver-healthcheck channels/cmd/channels)
	touch $@

$(MACHINES)/debian: sim/realmachines/debian.sh
	$< $@

MANIFESTS ?= 60

.PHONY: kops-many
kops-many: $(KOPS) $(RENDERER) ## Have kops and Quorate make clusters of MANIFESTS (60) generated manifests, each judged by the other; SEED=n begins there
	CI=true go test -count=1 -timeout 2h -v -run '^TestKopsAndQuorate' ./sim/kopstest -manifests $(MANIFESTS) $(if $(SEED),-seed $(SEED))

.PHONY: pictures
pictures: $(RENDERER) ## Take the pictures of docs/pages.md anew, while a control plane rolls
	QUORATE_SCREENSHOTS=$(CURDIR)/docs/pictures go test -count=1 -v -run '^TestPictures$$' ./cmd/quorate

# Another version of kops has a go.mod beside the first, and a build tag for what is otherwise in it. The service asks
# the one that a cluster was last written by.
.PHONY: kops-older
kops-older: $(OLDER) ## Build bin/quorate-kops-1.35.1, for clusters that stay with that version of kops

.PHONY: kops-upgrade
kops-upgrade: $(KOPS) $(RENDERER) $(OLDER) ## Have a cluster of kops 1.35.1 come up, and move to the present kops
	CI=true go test -count=1 -timeout 10m -run '^TestKopsOlderScript$$' ./cmd/quorate

$(OLDER): $(wildcard desired/kops/* desired/rendering/*.go)
	$(ALONE) build -C desired/kops $(OLDER_FLAGS) -o $(CURDIR)/$@ .
	touch $@

# The tests called TestHelm… run the real one on the chart.
$(HELM): sim/helmtest/cli/go.mod sim/helmtest/cli/go.sum
	$(call tool,$(<D)) helm.sh/helm/v4/cmd/helm

.PHONY: chart
chart: $(HELM) $(KUBERNETES) $(PROMETHEUS) ## Build the Helm that tests run, once, and check the chart
	CI=true go test -count=1 ./charts

# Alerts are judged by the part of Prometheus that evaluates rules.
$(PROMETHEUS): sim/alerttest/firing/main.go sim/alerttest/firing/go.mod sim/alerttest/firing/go.sum
	$(ALONE) build -C sim/alerttest/firing -ldflags '-s -w' -o $(CURDIR)/$@ .

.PHONY: alerts
alerts: $(PROMETHEUS) $(RENDERER) ## Live through bad days, and see which of the chart's alerts Prometheus raises
	CI=true go test -count=1 -timeout 15m -run '^TestADay.*Alerts' ./sync/reconcile

# Each program is built once for each platform. The image, the archives, the packages and the SBOMs all take these files.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
LINUX := $(filter linux/%,$(PLATFORMS))
PROGRAMS := $(PLATFORMS:%=dist/programs/%)

.PHONY: $(PROGRAMS)
$(PROGRAMS): dist/programs/%:
	rm -rf $@
	export GOOS=$(*D) GOARCH=$(*F) GOAMD64=v1 GOARM64=v8.0; \
	go build -buildvcs=false -ldflags '-s -w -buildid= -X main.version=$(VERSION)' -o $@/ ./cmd/quorate $(if $(filter linux,$(*D)),./sim/cmd/quorate-sim); \
	$(ALONE) build -C desired/kops -buildvcs=false -ldflags '-s -w -buildid=' -o $(CURDIR)/$@/$(notdir $(RENDERER)) .; \
	$(ALONE) build -C desired/kops $(OLDER_FLAGS) -buildvcs=false -ldflags '-s -w -buildid=' -o $(CURDIR)/$@/$(notdir $(OLDER)) .

# The image is of the commit: its time is on every file, so that the same commit makes the same digest.
.PHONY: image
image: $(LINUX:%=dist/programs/%) ## Make the container image in dist/image, for the Linux ones of PLATFORMS; PUSH=registry/name:tag sends it there
	$(ALONE) run -C internal/image ./build -programs $(CURDIR)/dist/programs -platforms '$(LINUX)' -out $(CURDIR)/$(IMAGE) -version '$(VERSION)' \
		-revision "$$(git rev-parse HEAD 2>/dev/null)" -created "$${SOURCE_DATE_EPOCH:-$$(git log -1 --format=%ct 2>/dev/null || echo 0)}" \
		$(if $(PUSH),-push '$(PUSH)')

.PHONY: image-test
image-test: build $(HELM) ## Make an image of the programs in bin, and run them in it, without Docker
	CI=true $(ALONE) test -C internal/image -count=1 ./...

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

.PHONY: vet
vet: ## Run go vet
	go vet ./... ./sim/...

# The tools live in a module of their own, so none of their dependencies is one of the product.
$(TOOLS)/golangci-lint: tools/go.mod tools/go.sum
	$(call tool,$(<D)) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

.PHONY: lint
lint: export GOGC := 100
lint: $(TOOLS)/golangci-lint ## Run the linters of .golangci.yml
	$(TOOLS)/golangci-lint run ./... ./sim/...
	for module in internal/image sim/alerttest/firing desired/kops; do (cd $$module && GOWORK=off $(CURDIR)/$(TOOLS)/golangci-lint run ./...); done

.PHONY: archtest
archtest: ## Check which package imports which
	go test ./internal/archtest

# These live through days with real etcd members in real time, which the race detector stretches until
# elections time out.
DAYS := ./sim/chaos ./sim/resizing

# Where goroutines of the service meet, found by how the code is written. Only there has the race detector anything to find: it
# makes all else ten times as slow, too.
RACY = $(filter-out ./sim/awssim/%,$(shell grep -rlE --include='*.go' --exclude='*_test.go' \
	'^[^/"]*(\.Go\b|\bgo [a-z]|\bsync\.[A-Z]|\batomic\.|awsapi\.(Each|Together)\b)' \
	actual apply desired/rendering internal/awsapi internal/durable internal/kopsstore preflight sim/awssim sync | xargs -r -n1 dirname | sort -u | sed 's,^,./,'))
APART := ^Test(Contract|Killed|ADay|Kops|Script|GiteaScript)
# Conversations with real programs, and in a bubble of time. In these there is little side by side, and much to wait for.
# The same goes for tests of size: they repeat a thousand times what other tests do once under the race detector.
CALM := ^Test(Gitea|GitAgrees|OnlyWhatSomebody|Conversations|ABomb|AHugeFile|AMillionFiles|FoldersAreFilled|AStoreThatIsAsWanted)
# The lives of whole clusters are reconciles one after another. Goroutines meet in each of them at the same places, and these few go
# through them all: they make, change and delete every kind of resource, and lose answers.
LIVES := ./sync/reconcile
WATCHED := ^Test(AfterItsEnd|ChangesAre|NoLostAnswer)

.PHONY: race
race: $(RENDERER) ## Run the unit tests of what runs side by side, under the race detector
	CGO_ENABLED=1 go test -race -timeout 20m -run '$(WATCHED)' $(LIVES)
	CGO_ENABLED=1 go test -race -timeout 20m -skip '$(APART)|$(CALM)' $(RACY)

.PHONY: unit
unit: $(RENDERER) ## Run all other unit tests
	go test -timeout 20m -skip '$(APART)' $(LIVES) $$(go list ./... ./sim/... | grep -vxF "$$(go list $(DAYS) $(RACY) $(LIVES))")
	go test -timeout 20m -skip '$(APART)' -run '$(CALM)' $(filter $(RACY),$(call with,'$(subst ^,^func ,$(CALM))'))

# The tests called TestKilled… play one story as often as it makes calls, and those called TestADay… live through
# a day minute by minute. The race detector would make each ten times as long, and looks at the same code in all
# other tests; as it does of those called TestKops….
DEATHS ?= 8

.PHONY: long
long: $(RENDERER) $(PROMETHEUS) ## Kill the service at DEATHS (8) mutating calls of every story, before and after, and live through days of drift
	CI=true go test -count=1 -timeout 15m -run '^Test(Killed|ADay)' $(call with,'^func Test(Killed|ADay)') -deaths $(DEATHS)

.PHONY: days
days: $(KUBERNETES) ## Live through a few days on which members come, go and break
	CI=true go test -count=1 -timeout 15m $(DAYS)

# Tests called TestContract… run one story against the simulator and against moto_server, an
# independent emulator; CI=true makes a missing moto_server a failure rather than a skip.
.PHONY: contract
contract: $(RENDERER) ## Compare the simulated AWS with moto, an independent one
	CI=true go test -count=1 -timeout 10m -v -run '^TestContract' $(call with,'^func TestContract')

.PHONY: bench-takeover
bench-takeover: $(RENDERER) ## Measure how long a standby needs after kill -9 of the leader, with 10,000 past statuses
	go test -run '^$$' -bench Takeover -benchtime 1x ./cmd/quorate

.PHONY: bench
bench: ## Run all benchmarks
	go test -run '^$$' -bench . -benchmem $(call with,'^func Benchmark')

SEEDS ?= 200

# What runs as a member of etcd; without it the tests run themselves, which start three times as slowly.
.PHONY: chaos-member
chaos-member:
	go build -o bin/$@ ./sim/chaos/member

# The test prints a table of figures; it fails if any of them is not as it must be.
.PHONY: chaos
chaos: $(RENDERER) chaos-member ## Play SEEDS (200) days on which everything goes wrong, from seed FIRST (1); SEED=n plays one and tells its story
	go test -C sim/chaos -count=1 -timeout 12h -run '^Test(Chaos|Scenes)$$' -seeds $(SEEDS) $(if $(FIRST),-first $(FIRST)) $(if $(SEED),-seed $(SEED) -v)

.PHONY: chaos-mutants
chaos-mutants: $(RENDERER) chaos-member ## Take one rule after the other away, and see the chaos suite notice each
	go run ./sim/chaos/mutate

# The only test with a bound in real time, and so no part of make test: run it on a computer that has time.
.PHONY: takeover
takeover: $(RENDERER) ## Kill and stop leaders that have the product's own lease; print the longest gap, and fail if it is over 30 s
	CI=true go test -C cmd/quorate -count=1 -timeout 20m -run '^TestScript$$/^(a-leader-is-killed-ten-times|one-service-leads-and-others-stand-by)$$' -lease 0 -longest-gap 30s

FUZZTIME ?= 60s

.PHONY: fuzz
fuzz: ## Fuzz each fuzz test for FUZZTIME (60s)
	@grep -rnoE --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . | sed -E 's/^(.*)\/[^/]+:[0-9]+:func (.*)$$/\1 \2/' | \
	while read -r dir name; do \
		echo "go test -run '^$$' -fuzz '^$$name\$$' -fuzztime $(FUZZTIME) $$dir"; \
		go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 2s "$$dir"; \
	done

.PHONY: golden
golden: ## Rewrite the golden files; the review reads the difference
	go test $(call with,'flag\.Bool."update"') -update
	git diff --stat

# AWS is where the SDK's environment says, with credentials that may describe instance types.
.PHONY: instance-types
instance-types: ## Ask AWS for its instance types, and keep the answer
	go run ./internal/instancetypes > desired/instancetype/types.csv.new
	mv desired/instancetype/types.csv.new desired/instancetype/types.csv
	git diff --stat desired/instancetype

# Node and npm are needed for this alone.
.PHONY: site
site: docs/node_modules ## Make the documentation as a site in dist/site; BASE=/path/ if it is served below one
	npm --prefix docs run site

docs/node_modules: docs/package.json docs/package-lock.json
	npm --prefix docs ci --no-audit --no-fund
	touch $@

.PHONY: clean
clean: ## Remove what was built
	rm -rf bin dist
