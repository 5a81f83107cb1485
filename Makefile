# `make` lists the targets. A target's help is its comment after ##. The tests are in test/tiers.mk.

VERSION ?= $(shell tools/version.sh)
TOOL    := go tool -modfile=tools/go.mod
LINK     = -ldflags '-s -w -X main.version=$(VERSION)'
GOFMT    = $(shell go env GOROOT)/bin/gofmt

# Programs, tests and linters use the same build settings, so they share the build cache. The linker drops all
# debug data from programs and tests, so the compiler needn't spend time on it.
BUILD_FLAGS        := -trimpath -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS     := $(BUILD_FLAGS) $(filter-out $(BUILD_FLAGS),$(shell go env GOFLAGS))

# Each `command -v` has a redirection, because GNU make 4.2 would otherwise look for a program named "command".

# conda-install makes the target a link to a conda environment with the packages $(1). The link comes last, so that an
# interrupted installation doesn't count as done.
conda-install = rm -rf $@.conda && micromamba create --yes --quiet --prefix '$(CURDIR)/$@.conda' --override-channels \
	--channel conda-forge $(1) && ln -sfn $(@F).conda $@

.PHONY: help
help:
	@awk -F ':.*## ' '/^[a-z0-9.-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build run demo
build: bin/node bin/operator bin/conclave bin/kubectl-conclave ## build node, operator and conclave into bin/
bin/node bin/operator bin/conclave: bin/%: FORCE
	go build $(LINK) -o $@ ./cmd/$*
bin/kubectl-conclave: bin/conclave
	ln -sf conclave $@
run: bin/node ## run a local three-node cluster in the foreground, with its data in data/
	bin/node dev --dir data
demo: bin/node bin/conclave ## roll out a good and a bad change to ten programs on this machine (about a minute)
	test/e2e/rollout-demo.sh

# IMAGE names the image. TAGGED adds VERSION to a name without a tag.
IMAGE  ?= conclave:$(VERSION)
TAGGED  = $(if $(findstring :,$(notdir $(IMAGE))),$(IMAGE),$(IMAGE):$(VERSION))
# ARCHS lists the architectures of a pushed image, and ARCH is the architecture of an archive.
ARCHS  ?= amd64 arm64
ARCH    = $(shell go env GOARCH)
.PHONY: image image-push deploy
bin/imagetool: FORCE
	GOOS= GOARCH= go -C tools build -o ../$@ ./image
# The image's digest must depend only on the source, VERSION and the version of Go, so this ignores the user's settings.
bin/linux-%: FORCE
	GOOS=linux GOARCH=$* GOAMD64=v1 GOARM64=v8.0 GOEXPERIMENT= GOFIPS140=off GOFLAGS='$(BUILD_FLAGS) -buildvcs=false' \
		go build $(LINK) -o $@/ ./cmd/node ./cmd/operator ./cmd/conclave
image: build bin/imagetool bin/linux-$(ARCH) ## build the container image into bin/conclave.tar; IMAGE=NAME:TAG ARCH=arm64
	bin/imagetool save '$(VERSION)' '$(TAGGED)' bin/conclave.tar bin/linux-$(ARCH)
# With DIGEST_FILE, the digest goes to that file. PLAIN_HTTP=1 allows a registry without TLS.
image-push: bin/imagetool $(addprefix bin/linux-,$(ARCHS)) ## push the image, and print its digest; IMAGE=REGISTRY/NAME
	bin/imagetool push $(if $(filter 1,$(PLAIN_HTTP)),--plain-http) '$(VERSION)' '$(TAGGED)' $(addprefix bin/linux-,$(ARCHS)) $(if $(DIGEST_FILE),>'$(DIGEST_FILE)')
deploy: ## push the image, and install or upgrade the operator; IMAGE=REGISTRY/NAME HELM_FLAGS='--values FILE'
	@IMAGE='$(TAGGED)' VERSION='$(VERSION)' tools/deploy.sh

.PHONY: fmt fmt-check tidy-check vet vet-darwin lint arch vulncheck
fmt: ## format all Go source
	$(GOFMT) -w .
fmt-check:
	@unformatted=$$($(GOFMT) -l .) && test -z "$$unformatted" || { echo "make fmt would change:" $$unformatted; exit 1; }
tidy-check:
	go mod tidy -diff
vet:
	go vet ./...
# This proves that source and tests pass the type checker for macOS. The linter has vetted them for this platform.
vet-darwin: bin/vet
	GOOS=darwin GOARCH=arm64 bin/vet ./...
bin/vet: FORCE
	go -C tools build -o ../$@ ./vet
# The linter comes from conda-forge if micromamba is installed, and otherwise from the PATH.
LINTER_VERSION := 2.12.2
LINTER_TOOLS   := $(if $(shell command -v micromamba 2>/dev/null),bin/golangci-lint-$(LINTER_VERSION))
LINT           := $(if $(LINTER_TOOLS),'$(CURDIR)'/$(LINTER_TOOLS)/bin/)golangci-lint run --allow-parallel-runners
# Each checkout has its own cache. A shared one returns findings with another checkout's paths, which no exclusion matches.
export GOLANGCI_LINT_CACHE := $(CURDIR)/bin/lint-cache
bin/golangci-lint-$(LINTER_VERSION):
	$(call conda-install,golangci-lint=$(LINTER_VERSION))
lint: $(LINTER_TOOLS)
	$(LINT)
	cd tools && $(LINT)
	cd test/harness/kube && GOOS=linux $(LINT)
arch:
	go test ./test/arch
# govulncheck is pinned here, so that it doesn't change the versions in tools/go.mod. It needs the network.
VULNDB ?= https://vuln.go.dev
vulncheck:
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -db '$(VULNDB)' ./cmd/... ./pkg/... ./api/...

NPM      := npm --prefix test/e2e/console
JS_TOOLS := test/e2e/console/node_modules/.package-lock.json
$(JS_TOOLS): test/e2e/console/package-lock.json
	$(NPM) ci
.PHONY: console-bench screenshot
console-bench: bin/node $(JS_TOOLS)
	$(NPM) run measure
screenshot: bin/node $(JS_TOOLS) ## update the screenshots in docs/use/ (Debian: fonts-inter fonts-jetbrains-mono)
	$(NPM) run screenshot

SITE_TOOLS := bin/site-tools
$(SITE_TOOLS)/installed: tools/site/requirements.txt tools/site/package-lock.json
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --requirement tools/site/requirements.txt
	cp tools/site/package.json tools/site/package-lock.json $(@D)
	npm --prefix $(@D) ci --ignore-scripts --no-audit --no-fund --no-update-notifier
	touch $@
.PHONY: site site-test
site: $(SITE_TOOLS)/installed ## build the manual as a site with search into bin/site/html (Python 3.11 or later, npm)
	rm -rf bin/site
	mkdir -p bin/site/pages/scripts
	cp tools/site/site.css internal/node/console/static/mark.svg bin/site/pages
	cp $(SITE_TOOLS)/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js bin/site/pages/scripts/mermaid.js
	cp $(SITE_TOOLS)/node_modules/iframe-worker/shim/index.js bin/site/pages/scripts/iframe-worker.js
	$(SITE_TOOLS)/bin/python tools/site/stage.py bin/site
	$(SITE_TOOLS)/bin/zensical build --strict --config-file bin/site/zensical.yml
	@echo "Open bin/site/html/index.html"
site-test: site $(JS_TOOLS) ## test the site's search and diagrams in Chromium
	node --test --test-reporter=spec tools/site/site.test.mjs

CONFIG_CRDS := config/crd/conclave.dev_configsets.yaml config/crd/conclave.dev_configexports.yaml config/crd/conclave.dev_configchannels.yaml
# generate-into writes the generated files below the directory $(1). A test writes and checks docs/reference/commands.md.
generate-into = $(TOOL) controller-gen object crd paths=./api/... output:object:dir=$(1)/api/v1 output:crd:dir=$(1)/config/crd \
	&& mkdir -p $(1)/charts/conclave/files $(1)/docs/reference && cp $(1)/config/crd/conclave.dev_raftclusters.yaml $(1)/charts/conclave/files/crd.yaml \
	&& cat $(addprefix $(1)/,$(CONFIG_CRDS)) > $(1)/charts/conclave/files/config-crds.yaml \
	&& cp config/monitoring/*.yaml config/monitoring/grafana/dashboard.json $(1)/charts/conclave/files \
	&& $(TOOL) crd-ref-docs --log-level=ERROR --source-path=api/v1 --config=tools/crd-ref-docs/config.yaml --max-depth=20 --renderer=markdown \
		--templates-dir=tools/crd-ref-docs/templates --output-path=$(1)/docs/reference/resources.md
GENERATED := api/v1/zz_generated.deepcopy.go config/crd/conclave.dev_raftclusters.yaml charts/conclave/files/crd.yaml docs/reference/resources.md
GENERATED += $(CONFIG_CRDS) charts/conclave/files/config-crds.yaml
GENERATED += $(addprefix charts/conclave/files/,alerts.yaml monitors.yaml dashboard.json)

.PHONY: generate golden fresh
generate: ## regenerate the CRDs, chart files and reference pages
	$(call generate-into,.)
	go test ./internal/cli -count=1 -run '^TestCommandReference$$' -rewrite
	go run ./test/measure/figures
# The tests with golden files take the flag -rewrite. The records of test/compat, test/client/faulttable and test/e2e/frameworks
# are no golden files: they hold what a release or another program did, so rewriting them would hide a regression.
golden: generate ## also rewrite the tests' golden files and transcripts; review the diff
	go test -vet=off -count=1 ./pkg/raft -run '^(TestScenes|TestCatalogue|TestParkingStories|TestStorageStories)$$' -rewrite
	go test -vet=off -count=1 ./internal/node/console/tour ./internal/document/layered -rewrite
	go test -vet=off -count=1 ./internal/controller/raftcluster/resources -run '^TestObjectsMatchGoldenFiles$$' -rewrite
	go test -vet=off -count=1 ./internal/cli -run '^(TestHelp|TestStories)$$' -rewrite
	go test -vet=off -count=1 ./internal/node -run '^TestAPIPageExamples$$' -rewrite
fresh:
	@new=$$(mktemp -d) && trap 'rm -rf "$$new"' EXIT && $(call generate-into,$$new) \
		&& for file in $(GENERATED); do cmp "$$file" "$$new/$$file" || { echo "stale: run make generate"; exit 1; }; done

# Helm comes from the variable HELM or from the PATH. Otherwise it is built, so that a user needs only Go.
HELM_VERSION := v4.2.0
BUILT_HELM   := bin/helm-$(HELM_VERSION)/helm
HELM_PROGRAM := $(or $(HELM),$(shell command -v helm 2>/dev/null),$(BUILT_HELM))
$(BUILT_HELM):
	GOOS= GOARCH= GOBIN='$(CURDIR)/$(@D)' go install helm.sh/helm/v4/cmd/helm@$(HELM_VERSION)

# install.yaml writes the file INSTALL, which installs IMAGE (NAME:TAG). SET holds chart values, as for Helm's --set.
INSTALL ?= bin/install.yaml
.PHONY: install.yaml
install.yaml: $(filter $(BUILT_HELM),$(HELM_PROGRAM)) ## write the operator as plain manifests; IMAGE=NAME:TAG SET=KEY=VALUE,...
	@image='$(IMAGE)'; case "$${image##*/}" in *@*) false;; *:*);; *) false;; esac || { echo "IMAGE=$$image: want NAME:TAG" >&2; exit 1; }; \
		mkdir -p '$(dir $(INSTALL))' && { printf '%s\n' 'apiVersion: v1' 'kind: Namespace' 'metadata:' '  name: conclave-system' \
			'  labels:' '    pod-security.kubernetes.io/enforce: restricted'; \
		'$(HELM_PROGRAM)' template conclave charts/conclave --namespace conclave-system --skip-tests --set crd.keep=false $(if $(SET),--set '$(SET)') \
			--set-string "image.repository=$${image%:*},image.tag=$${image##*:}"; } > '$(INSTALL)' || { rm -f '$(INSTALL)'; exit 1; }

PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
.PHONY: dist publish
dist: build bin/imagetool bin/linux-$(ARCH) ## build a release into dist/; VERSION=v1.2.3 IMAGE=NAME:TAG
	rm -rf dist
	$(MAKE) install.yaml IMAGE='$(TAGGED)' INSTALL=dist/install.yaml
	$(MAKE) install.yaml IMAGE='$(TAGGED)' INSTALL=dist/install-trials.yaml SET=rbac.restartWorkloads=true
	HELM='$(HELM_PROGRAM)' DIST=dist VERSION='$(VERSION)' IMAGE='$(TAGGED)' PLATFORMS='$(PLATFORMS)' ARCH='$(ARCH)' \
		tools/dist.sh archives chart schemas readers image checksums

# cosign and syft come from conda-forge if micromamba is installed, and otherwise from the PATH.
SIGNING_TOOLS := $(if $(shell command -v micromamba 2>/dev/null),bin/signing-tools)
bin/signing-tools:
	$(call conda-install,cosign=3.0.4 syft=1.44.0)
publish: $(SIGNING_TOOLS) ## build a release, push its image and chart, and sign both; IMAGE=REGISTRY/NAME COSIGN_KEY=FILE
	@PATH="$(CURDIR)/bin/signing-tools/bin:$$PATH" IMAGE='$(TAGGED)' VERSION='$(VERSION)' ARCHS='$(ARCHS)' tools/publish.sh

# Consul and Traefik come from the PATH, or from conda-forge if micromamba is installed.
CONSUL_TOOLS := $(if $(shell command -v micromamba 2>/dev/null),bin/consul-tools)
bin/consul-tools:
	$(call conda-install,consul=1.7.3 traefik=3.7.1)

# BENCH holds extra flags for test/measure/bench, such as --only=R1,W2.
BENCH ?=
.PHONY: bench soak bench-quick bench-go bench-operator profile
bin/bench: FORCE
	cd test/measure/bench && go build -o ../../../$@ .
bin/etcd: FORCE
	cd test/measure/bench && go build -o ../../../$@ go.etcd.io/etcd/server/v3
bench: bin/node bin/conclave bin/bench bin/etcd $(CONSUL_TOOLS) ## measure performance into docs/understand/performance.md (idle Linux, up to an hour); BENCH='--only=R1,W2' prints a part
	cd test/measure/bench && go test .
	PATH=$(CURDIR)/bin/consul-tools/bin:$$PATH bin/bench --node bin/node --etcd bin/etcd --dir bin/bench-data \
		--conclave bin/conclave --write test/measure/bench/results.md $(BENCH)
	go run ./test/measure/figures
soak: bin/node bin/bench ## run a 45-minute soak test at 70 % load into bin/soak.md (idle Linux, 70 minutes in all)
	bin/bench soak --node bin/node --dir bin/bench-data --write bin/soak.md
bench-quick:
	$(MAKE) bench BENCH=--quick
bench-go:
	go test -run '^$$' -bench . ./pkg/... ./internal/document/... ./internal/node/serving/httpapi ./internal/node/rollout/...
bench-operator: bin/kube ## measure the operator with 500 protected Deployments, and with 200 importers (idle Linux, 6 minutes)
	$(with-assets) go test ./internal/controller/configsync -run '^$$' -bench 'Operator|ImportWave' -benchtime 1x $(BENCH)
PROFILE ?= W2,R1
comma := ,
profile: bin/node bin/bench ## write CPU, allocation and blocking profiles into bin/profiles; PROFILE=W2,R1
	bin/bench profile --node bin/node --dir bin/bench-data --into bin/profiles $(subst $(comma), ,$(PROFILE))

# GRAY holds the flags and faults for test/measure/gray. `bin/gray -help` lists them.
GRAY ?= all
# OVERLOAD holds its flags and scenes.
OVERLOAD ?= scenes
.PHONY: bench-gray bench-overload bench-gray-load
bin/gray: FORCE
	go build -o $@ ./test/measure/gray
bench-gray: bin/node bin/conclave bin/gray bin/etcd $(CONSUL_TOOLS) ## measure reads while a member is broken (idle Linux, root, 40 minutes); GRAY='-runs 3 cut' repeats a fault
	PATH=$(CURDIR)/bin/consul-tools/bin:$$PATH bin/gray -write test/measure/gray/results.md $(GRAY)
	go run ./test/measure/figures
bench-overload: bin/node bin/gray bin/etcd ## measure reads while the members lack CPU (idle Linux, root, 7 minutes); OVERLOAD='-long-polls busy' runs a variant
	bin/gray -write test/measure/gray/results.md $(OVERLOAD)
	go run ./test/measure/figures
bench-gray-load: bin/node bin/conclave bin/gray ## compare two builds' reads beside 40 busy loops (Linux, root); BASELINE=DIR has the other node and conclave
	$(if $(BASELINE),,$(error set BASELINE to a directory with the node and conclave of another build))
	bin/gray -systems conclave,baseline -baseline '$(BASELINE)/node' -load 40 -for 2m -runs 2 -results bin/gray-load none

# test/harness/kube needs Linux. `bin/kube doctor` lists its other requirements.
ifeq ($(shell uname -s),Linux)
KUBE := bin/kube
bin/kube: FORCE
	cd test/harness/kube && go build -o ../../../$@ .
else
bin/kube: FORCE
	@echo "this needs Linux" >&2; exit 1
endif
bin/writer: FORCE
	go build -o $@ ./test/e2e/writer

.PHONY: kube-up kube-down kube-demo
kube-up: bin/kube ## start a local multi-node Kubernetes (Linux, root)
	bin/kube up
kube-down: bin/kube ## remove the local Kubernetes
	bin/kube down
kube-demo: kube-up build ## run the Kubernetes tutorial there, and check its output
	test/e2e/demo.sh

include test/tiers.mk

.PHONY: clean FORCE
clean: ## remove bin/ and dist/, but keep data/
	rm -rf bin dist
FORCE:
