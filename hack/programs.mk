# Other people's programs, which make test-all and make soak test against. The Makefile includes this file.
# With micromamba, the large ones come from conda-forge in seconds. Without it they are built from the modules that pin them.

MICROMAMBA ?= $(shell command -v micromamba)

# $(call conda,FOLDER,PACKAGES) installs packages of conda-forge.
conda = micromamba create --quiet --yes --prefix $(CURDIR)/$(1) --channel conda-forge $(2) || { rm -rf $(1); exit 1; }
# $(call package,PACKAGES,PROGRAMS) links programs of those packages into the target's folder.
package = rm -rf $(@D) && $(call conda,$(@D)/prefix,$(1)) && cd $(@D) && ln -s $(addprefix prefix/bin/,$(2)) . && touch $(@F)
# $(call compile,MODULE) PACKAGE puts a program into the target's folder. Unlike go build, go run keeps it in Go's cache.
compile = go run -C $(1) -exec 'sh -c "mkdir -p $(CURDIR)/$(@D) && install $$0 $(CURDIR)/$(@D)"'

.PHONY: integration-programs
integration-programs: build bin/kubernetes/kubectl bin/gitea/gitea $(HELM) bin/prometheus/firing bin/axe/axe.min.js bin/iam/evaluate.cjs

# One rule installs all programs of Kubernetes. kubectl is the last.
bin/kubernetes/kube-apiserver: bin/kubernetes/kubectl

ifneq ($(MICROMAMBA),)

bin/kubernetes/kubectl:
	$(call package,kubernetes-server=1.34.3 kubernetes-client=1.34.3,kube-apiserver kube-controller-manager kube-scheduler kubectl)

bin/gitea/gitea:
	$(call package,gitea=1.25.5,gitea)

$(HELM):
	$(call package,kubernetes-helm=4.2.0,helm)

# The same version as in hack/tools/lint/go.mod: each reports other findings.
$(LINTER):
	$(call package,golangci-lint=2.12.2,golangci-lint)

else

bin/kubernetes/kubectl: hack/tools/kubernetes/go.mod hack/tools/kubernetes/go.sum
	for program in kube-{apiserver,controller-manager,scheduler} kubectl; do $(call compile,$(<D)) k8s.io/kubernetes/cmd/$$program; done

# Gitea's go.mod replaces modules, so it is built in its own folder. go.sum here says what must be in that folder.
bin/gitea/gitea: hack/tools/gitea/go.mod hack/tools/gitea/go.sum
	version=$$(awk '$$1 == "require" {print $$3}' $<); \
	dir=$$(go -C $(<D) mod download -json code.gitea.io/gitea@$$version | sed -n 's/^.*"Dir": "\(.*\)".*$$/\1/p'); \
	$(call compile,"$$dir") -tags 'sqlite sqlite_unlock_notify' . && ln -sfn "$$dir" bin/gitea/static

$(HELM): hack/tools/helm/go.mod hack/tools/helm/go.sum
	$(call compile,$(<D)) helm.sh/helm/v4/cmd/helm

$(LINTER): hack/tools/lint/go.mod hack/tools/lint/go.sum
	$(call compile,$(<D)) github.com/golangci/golangci-lint/v2/cmd/golangci-lint

endif

bin/govulncheck/govulncheck: hack/tools/govulncheck/go.mod hack/tools/govulncheck/go.sum
	$(call compile,$(<D)) golang.org/x/vuln/cmd/govulncheck

# The part of Prometheus that evaluates the chart's alerts.
bin/prometheus/firing: hack/tools/firing/main.go hack/tools/firing/go.mod hack/tools/firing/go.sum
	$(call compile,$(<D)) -gcflags='github.com/prometheus/prometheus/...=-N -l' .

# axe-core checks the accessibility of the web pages.
bin/axe/axe.min.js:
	mkdir -p $(@D)
	cd $(@D) && tar -xzOf "$$(npm pack --silent axe-core@4.14.1)" package/axe.min.js >$(@F).new && rm axe-core-*.tgz
	echo "29348999450cdf2849a8e70b7912fc2da85a849da39c0d0d5394f51d4a9ed95c  $@.new" | sha256sum --check --quiet
	mv $@.new $@

# An implementation of IAM's evaluation logic, which judges the policies of quorate iam-policy.
bin/iam/evaluate.cjs: $(wildcard hack/tools/iam/*)
	mkdir -p $(@D)
	cp hack/tools/iam/package*.json $(@D)
	npm --prefix $(@D) ci --silent --ignore-scripts
	install hack/tools/iam/evaluate.cjs $@

# An etcd member of the chaos suite. It starts three times as fast as the test binary would.
.PHONY: bin/chaos-member
bin/chaos-member:
	go build -ldflags '-s -w' -o $@ ./test/chaos/member

# For the tests of the image, which has no C library. Linking statically reuses the build cache; CGO_ENABLED=0 would not.
STATIC := -s -w -linkmode=external -extldflags=-static
.PHONY: bin/static
bin/static:
	go build -ldflags '$(STATIC) -X main.version=$(VERSION)' -o $@/ ./cmd/quorate
	LDFLAGS='$(STATIC)' hack/build-kops.sh $@/kops

bin/terraform-aws:
	$(call conda,$@,terraform-provider-aws=6.46.0)

# One node with a real kubelet, for the chart. See hack/chart/node.sh.
bin/node: hack/chart/programs.sh
	rm -rf $@
	$(call conda,$@/conda,kubernetes-{server$(comma)node$(comma)client}=1.34.3 etcd)
	$< $@ || { rm -rf $@; exit 1; }

# Whole clusters: each instance is a container that boots with nodeup. See test/wholecluster/doc.go.
.PHONY: $(MACHINES)
$(MACHINES): build $(addprefix $(MACHINES)/,nodeup debian containerd etcd-3.5/etcd etcd-3.6/etcd kubernetes-v1.33.4 kubernetes-v1.34.3)
	go build -ldflags '-s -w' -o $@/ ./test/wholecluster/standin ./test/wholecluster/shop

$(MACHINES)/nodeup: hack/tools/nodeup/go.mod hack/tools/nodeup/go.sum
	for program in $$(go list -C $(<D) tool); do MODULE=$(<D) PACKAGE=$$program hack/build-kops.sh $(@D)/$${program##*/}; done

$(MACHINES)/containerd: hack/tools/containerd/go.mod hack/tools/containerd/go.sum
	go build -C $(<D) -tags no_btrfs,no_devmapper,no_tracing,no_zfs -ldflags '-s -w' -o $(CURDIR)/$(@D)/ tool
	touch $@

$(MACHINES)/etcd-%/etcd: hack/tools/etcd-%/go.mod hack/tools/etcd-%/go.sum
	go build -C $(<D) -ldflags '-s -w' -o $(CURDIR)/$(@D)/ tool
	mv $(@D)/server $@

$(MACHINES)/debian: test/wholecluster/debian.sh
	$< $@

$(MACHINES)/kubernetes-v%:
	$(call conda,$@,kubernetes-{server$(comma)node$(comma)client}=$* coredns=1.8.4)

comma := ,
