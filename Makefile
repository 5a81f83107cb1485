# `make` lists the targets. A target's help is its comment after ##.

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
TOOL    := go tool -modfile=tools/go.mod
GOTEST  := $(TOOL) gotestsum --format pkgname --format-hide-empty-pkg

# Programs, tests and linters use the same build settings, so they share the build cache.
export CGO_ENABLED := 0
export GOFLAGS     := -trimpath $(filter-out -trimpath,$(shell go env GOFLAGS))

# make race runs all shipped packages but these. test/arch checks that none of them starts a goroutine.
NO_GOROUTINES := api/% pkg/raft pkg/raft/rafttest pkg/raft/wire pkg/diskkey pkg/atomicfile internal/exchange internal/sizing internal/textfile
NO_GOROUTINES += internal/node/tour internal/controller/plan internal/controller/resources cmd/operator
NO_GOROUTINES += internal/agent/verdict internal/controller/configchannel/decision internal/controller/configexport/trial internal/controller/configexport internal/controller/configset
CONCURRENT = $(filter-out $(addprefix ./,$(NO_GOROUTINES)),$(patsubst $(shell go list -m)/%,./%,$(shell go list ./cmd/... ./internal/... ./pkg/...)))
# CPU-bound tests of pkg/config and the operator, with one caller at a time. Only make evidence-race runs them under the race detector.
SEQUENTIAL := RandomCopiesAre|RandomCommandsDo|ARestoredMemberGoesOn|ADamagedSnapshotIsRefusedAnd|TheScrubGoesOn|DamageToWhatever
SEQUENTIAL := $(SEQUENTIAL)|ALongHistory|AListingOverManyAbsent|ANamespaceWithTooManyKept|AllSchemasTogether|CostlyValidations|RenderedDocumentsAreBounded
SEQUENTIAL := $(SEQUENTIAL)|.*FaultsOfEveryCall|OperatorKilledAt|OperationsEndWith|RandomEditsNever
SEQUENTIAL := $(SEQUENTIAL)|NoVoteIsGivenOr|ClaimWithoutALabel|RefusedExpansionIs|RefusedServiceIs|ObjectThatIsKept|WrongStorageClassIs
# Debian packages that tests need besides Go, make and git; .ci/run installs them. gcc is for the race detector,
# openssl for docs/operate/tls.md, buildah for the image, the mkfs tools for power cuts, and the rest for test/kube.
PACKAGES := gcc libc6-dev curl openssl buildah e2fsprogs xfsprogs btrfs-progs runc iproute2 nftables util-linux mount procps strace
# The programs that read rendered files back in tests. An installed one is left alone.
PACKAGES += $(shell command -v node >/dev/null || echo nodejs; command -v java >/dev/null || echo default-jdk-headless)
PACKAGES += $(shell command -v kubectl >/dev/null || echo kubernetes-client)
PACKAGES += $(shell PATH=$$PATH:/usr/sbin command -v nginx >/dev/null || echo nginx)
# The Python client of test/e2e/consul.
PACKAGES += python3-consul
# The console's tools and browser, and the fonts that its layout checks measure.
PACKAGES += $(shell command -v npm >/dev/null || echo npm) chromium fonts-inter fonts-jetbrains-mono

.PHONY: help
help: ## print this list
	@awk -F ':.*## ' '/^[a-z0-9.-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build run demo image
build: bin/node bin/operator bin/conclave bin/kubectl-conclave ## build node, operator and conclave into bin/
bin/node bin/operator bin/conclave: bin/%: FORCE
	go build -ldflags '-s -w -X main.version=$(VERSION)' -o $@ ./cmd/$*
bin/kubectl-conclave: bin/conclave
	ln -sf conclave $@
run: bin/node ## run a local three-node cluster in the foreground, with its data in data/
	bin/node dev --dir data
demo: bin/node bin/conclave ## roll out a good and a bad change to ten programs on this machine (about a minute)
	test/e2e/rollout-demo.sh
image: build ## build the container image into bin/conclave.tar
	test/e2e/image.sh conclave:$(VERSION) bin/conclave.tar

PHASES := MAKE='$(MAKE)' tools/phases.sh
# make quick compares the work tree with this commit.
BASE ?= HEAD
.PHONY: quick check checks test release-check
quick: fmt-check ## lint the packages that differ from BASE=HEAD, and run their short tests and their importers'
	@changed=$$(tools/changed.sh '$(BASE)') && tested=$$(tools/changed.sh '$(BASE)' importers) && set -x \
		&& { test -z "$$changed" || $(TOOL) golangci-lint run --allow-parallel-runners $$changed; } \
		&& $(GOTEST) --hide-summary=skipped -- -short -vet=off -timeout 30m ./test/arch $$tested
check: checks unit ## run the linters and all short tests (about 4 minutes)
checks: fmt-check lint console-lint arch fresh
# The tests of envtest and e2e-kube mostly wait, so busy ones run beside them.
test: ## run all tests that this machine supports, and print each phase's time
	@$(PHASES) checks envtest+unit-long e2e-programs race+e2e-kube console-test e2e-process
# The work tree's content names the folder of passed steps, so a change starts over. RESUME=NAME keeps an earlier folder.
RESUME ?= $(shell (git rev-parse 'HEAD^{tree}' && git diff HEAD) | git hash-object --stdin | cut -c 1-12)
release-check: ## run every test in its full form (root, many hours); a second call runs only what hasn't passed
	@echo "Passed steps are noted in bin/release-check/$(RESUME)."
	@DONE='bin/release-check/$(RESUME)' SEEDS=5000 $(PHASES) test sim sim-mutants $(EVIDENCE_STEPS) evidence-operator evidence-model evidence-slow-clients fuzz

.PHONY: fmt fmt-check vet lint arch
fmt: ## format all Go source
	gofmt -w .
fmt-check:
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "make fmt would change:" $$unformatted; exit 1; }
vet:
	go vet ./...
lint: ## run golangci-lint with .golangci.yml
	$(TOOL) golangci-lint run --allow-parallel-runners
arch: ## check imports, sizes, layout and links
	go test ./test/arch

NPM      := npm --prefix test/console
JS_TOOLS := test/console/node_modules/.package-lock.json
$(JS_TOOLS): test/console/package-lock.json
	$(NPM) ci
.PHONY: console-lint console-test console-bench screenshot
ifneq ($(shell command -v npm),)
console-lint: $(JS_TOOLS) ## run ESLint and tsc on the console
	$(NPM) run lint
	$(NPM) run types
console-test: bin/node bin/conclave $(JS_TOOLS) ## test the console in Chromium against real nodes
	$(NPM) test
else
console-lint console-test:
	@echo "SKIPPED: $@: needs Node.js 18.19 or later (Debian: nodejs npm)"
endif
console-bench: bin/node $(JS_TOOLS) ## measure the console's size and load time at 100 and 100,000 keys
	$(NPM) run measure
screenshot: bin/node $(JS_TOOLS) ## update the screenshots in docs/use/ (Debian: fonts-inter fonts-jetbrains-mono)
	$(NPM) run screenshot

CONFIG_CRDS := config/crd/conclave.dev_configsets.yaml config/crd/conclave.dev_configexports.yaml config/crd/conclave.dev_configchannels.yaml
# generate-into writes the generated files below the directory $(1). A test writes and checks docs/reference/commands.md.
generate-into = $(TOOL) controller-gen object crd paths=./api/... output:object:dir=$(1)/api/v1 output:crd:dir=$(1)/config/crd \
	&& mkdir -p $(1)/charts/conclave/files $(1)/docs/reference && cp $(1)/config/crd/conclave.dev_raftclusters.yaml $(1)/charts/conclave/files/crd.yaml \
	&& cat $(addprefix $(1)/,$(CONFIG_CRDS)) > $(1)/charts/conclave/files/config-crds.yaml \
	&& cp config/monitoring/*.yaml config/monitoring/grafana/dashboard.json $(1)/charts/conclave/files \
	&& $(TOOL) crd-ref-docs --log-level=ERROR --source-path=api/v1 --config=config/reference.yaml --max-depth=20 --renderer=markdown \
		--templates-dir=config/reference --output-path=$(1)/docs/reference/raftcluster.md
GENERATED := api/v1/zz_generated.deepcopy.go config/crd/conclave.dev_raftclusters.yaml charts/conclave/files/crd.yaml docs/reference/raftcluster.md
GENERATED += $(CONFIG_CRDS) charts/conclave/files/config-crds.yaml
GENERATED += $(addprefix charts/conclave/files/,alerts.yaml monitors.yaml dashboard.json)

.PHONY: generate fresh
generate: ## regenerate the CRDs, chart files and reference pages
	$(call generate-into,.)
	go test ./internal/cli -count=1 -run '^TestCommandReference$$' -update
fresh:
	@new=$$(mktemp -d) && trap 'rm -rf "$$new"' EXIT && $(call generate-into,$$new) \
		&& for file in $(GENERATED); do cmp "$$file" "$$new/$$file" || { echo "stale: run make generate"; exit 1; }; done

# install.yaml writes the file INSTALL, which installs IMAGE (NAME:TAG). It takes Helm from HELM or the PATH,
# or builds it with test/kube.
INSTALL ?= bin/install.yaml
IMAGE   ?= conclave:$(VERSION)
.PHONY: install.yaml
install.yaml: $(if $(HELM)$(shell command -v helm),,bin/kube) ## write the operator as plain manifests; IMAGE=NAME:TAG
	@image='$(IMAGE)'; case "$${image##*/}" in *@*) false;; *:*);; *) false;; esac || { echo "IMAGE=$$image: want NAME:TAG" >&2; exit 1; }; \
		helm=$${HELM:-$$(command -v helm)} || { bin/kube build helm && helm=$$(bin/kube env KUBEBUILDER_ASSETS)/helm; } || exit 1; \
		mkdir -p '$(dir $(INSTALL))' && { printf '%s\n' 'apiVersion: v1' 'kind: Namespace' 'metadata:' '  name: conclave-system' \
			'  labels:' '    pod-security.kubernetes.io/enforce: restricted'; \
		"$$helm" template conclave charts/conclave --namespace conclave-system --skip-tests --set crd.keep=false \
			--set-string "image.repository=$${image%:*},image.tag=$${image##*:}"; } > '$(INSTALL)' || { rm -f '$(INSTALL)'; exit 1; }

PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
.PHONY: dist
dist: build ## build a release into dist/; VERSION=v1.2.3 IMAGE=NAME:TAG
	rm -rf dist
	$(MAKE) install.yaml INSTALL=dist/install.yaml
	HELM=$${HELM:-$$(command -v helm || echo "$$(bin/kube env KUBEBUILDER_ASSETS)/helm")} \
		DIST=dist VERSION='$(VERSION)' IMAGE='$(IMAGE)' PLATFORMS='$(PLATFORMS)' tools/dist.sh archives chart image checksums

.PHONY: unit unit-long compat race race-packages evidence-race bench-go sim sim-mutants
unit: ## run the short tests
	$(GOTEST) --hide-summary=skipped -- -short -timeout 30m ./...
unit-long: ## run short and long tests, one package at a time, except envtest and e2e
	packages=$$(go list ./...) && $(GOTEST) -- -p 1 -timeout 30m $$(echo "$$packages" | grep -v -e /internal/controller -e /test/e2e)
compat: ## test compatibility with the released versions
	$(GOTEST) -- ./test/compat
	$(GOTEST) -- -run 'RollingUpgrade|MixedVersions' ./test/e2e/process
RACE_TIMEOUT := 30m
RACE := -short -skip '^Test($(SEQUENTIAL))'
race: ## run the short tests of concurrent packages with the race detector
ifneq ($(shell command -v gcc 2>/dev/null),)
	CGO_ENABLED=1 $(GOTEST) --hide-summary=skipped -- -race -vet=off -timeout $(RACE_TIMEOUT) $(RACE) $(CONCURRENT)
else
	@echo "SKIPPED: race detector: needs a C compiler (Debian: gcc libc6-dev)"
endif
race-packages:
	@echo $(CONCURRENT)
evidence-race: ## run all tests of those packages with the race detector (up to three hours)
	$(MAKE) race RACE= RACE_TIMEOUT=6h
SEEDS ?= 1000
FIRST ?= 1
sim: ## run the simulator; SEEDS=1000 FIRST=1
	go test ./test/sim -count=1 -timeout 0 -v -run '^TestSeeds$$' -seeds $(SEEDS) -first $(FIRST)
sim-mutants: ## check that the simulator catches each planted bug (10 minutes or more); MUTANTS=10,13
	go test ./test/sim/mutants -count=1 -timeout 0 -v -run '^TestHunt$$' -hunt -only '$(MUTANTS)' $(if $(MUTANTS),,-into RESULTS.md)
.PHONY: fleet fleet-mutants evidence-fleet
fleet: ## simulate rollouts in a fleet; SEEDS=1000 FIRST=1
	go test ./test/fleet -count=1 -timeout 0 -v -run '^TestSeeds$$' -seeds $(SEEDS) -first $(FIRST)
fleet-mutants: ## check that the fleet simulator catches each planted bug
	go test ./test/fleet -count=1 -timeout 0 -v -run '^TestPlantedBugs$$' -hunt
evidence-fleet: fleet-mutants
	$(MAKE) fleet SEEDS=20000
bench-go: ## run the Go benchmarks
	go test -run '^$$' -bench . ./pkg/... ./internal/node/httpapi ./internal/node/rollout

# BENCH holds extra flags for test/bench, such as --only=R1,W2.
BENCH ?=
.PHONY: bench soak bench-quick profile
bin/bench: FORCE
	cd test/bench && go build -o ../../$@ .
bench: bin/node bin/conclave bin/bench ## measure performance into docs/understand/performance.md (idle Linux, 25 minutes); BENCH='--only=R1,W2' prints a part
	cd test/bench && go build -o ../../bin/etcd go.etcd.io/etcd/server/v3 && go test .
	PATH=$(CURDIR)/bin/consul-tools/bin:$$PATH bin/bench --node bin/node --etcd bin/etcd --dir bin/bench-data \
		--conclave bin/conclave --write docs/understand/performance.md $(BENCH)
soak: bin/node bin/bench ## run a 45-minute soak test at 70 % load into bin/soak.md (idle Linux, 70 minutes in all)
	bin/bench soak --node bin/node --dir bin/bench-data --write bin/soak.md
bench-quick: ## print a short benchmark
	$(MAKE) bench BENCH=--quick
PROFILE ?= W2,R1
comma := ,
profile: bin/node bin/bench ## write CPU, allocation and blocking profiles into bin/profiles; PROFILE=W2,R1
	bin/bench profile --node bin/node --dir bin/bench-data --into bin/profiles $(subst $(comma), ,$(PROFILE))

# test/kube needs Linux. `bin/kube doctor` lists its other requirements.
ifeq ($(shell uname -s),Linux)
KUBE := bin/kube
bin/kube: FORCE
	cd test/kube && go build -o ../../$@ .
else
bin/kube: FORCE
	@echo "this needs Linux" >&2; exit 1
endif
bin/writer: FORCE
	go build -o $@ ./test/e2e/writer

.PHONY: envtest e2e e2e-programs e2e-process e2e-kube
ifdef KUBE
envtest: bin/kube ## test the controller against a real API server
	cd test/kube && go test ./...
	bin/kube build envtest helm
	assets=$$(bin/kube env KUBEBUILDER_ASSETS) && \
		KUBEBUILDER_ASSETS=$$assets HELM=$$assets/helm $(GOTEST) -- -short -timeout 45m ./internal/controller/...
else
envtest:
	@echo "SKIPPED: the controller on a real API server: needs Linux"
	$(GOTEST) --hide-summary=skipped -- -short -timeout 30m ./internal/controller/...
endif
e2e: e2e-process e2e-kube ## run end-to-end tests on local processes, then on Kubernetes (root)
e2e-programs: build bin/writer $(KUBE)
e2e-process:
	$(GOTEST) -- -timeout 45m -parallel 4 -skip '^TestKube$$' ./test/e2e/...
e2e-kube: e2e-programs
	test/e2e/kube.sh

# The repetitions and long stories of make evidence.
EVIDENCE := -kill-rounds 300 -kill-points 5 -power-cuts 50 -flips 150 -leader-kills 100 -retries 5000 -watch-rounds 60 -repeats 5 -full-volume -full-memory
EVIDENCE += -full-rollouts -full-scale -full-access -full-teams -backup-rounds 20 -follow-rounds 5
EVIDENCE_STEPS := evidence-console evidence-fleet evidence-race evidence-signin evidence-consul evidence-files evidence-cache evidence-kube evidence-process evidence-encrypted
.PHONY: evidence $(EVIDENCE_STEPS) evidence-model evidence-slow-clients fuzz
evidence: ## repeat the fault tests many times, and run all Kubernetes tests (root, several hours)
	@$(PHASES) $(EVIDENCE_STEPS)
# Helm comes from the PATH or from test/kube. The tests install the other readers into bin/readers.
evidence-files: $(KUBE) ## compare merged files with Spring Boot, SmallRye Config, .NET, Helm and readers of .env files
	@mkdir -p bin
	$(if $(KUBE),command -v helm >/dev/null || bin/kube build helm)
	HELM=$$(command -v helm $(if $(KUBE),|| echo "$$(bin/kube env KUBEBUILDER_ASSETS)/helm")) \
		go test -count=1 -timeout 1h -v -run Real ./test/readers -real $(READERS) > bin/evidence-files.log; \
		status=$$?; grep -oE 'EVIDENCE.*|SKIPPED.*|^--- .*|^FAIL.*' bin/evidence-files.log; exit $$status
evidence-cache:
	go test ./internal/node/httpapi -run TestACachedAnswerEqualsAFreshOne -cache-seeds 100
evidence-kube: e2e-programs
	RARE=1 FAILURES=docs/contribute/testing.md test/e2e/kube.sh
evidence-process:
	@mkdir -p bin
	go test -timeout 3h -parallel 1 -v -run 'Killed|CutMembers|Paused|Rolling|PowerCut|Damaged|Full|WithinTheVolume|TestMemory|TestBulk|Stalled|Clock|Membership|TestAccess|TestRollouts|TestTeams|Purged|TestAWebhook' ./test/e2e/process $(EVIDENCE) > bin/evidence.log; \
		status=$$?; grep -oE 'EVIDENCE.*|^--- .*|^FAIL.*' bin/evidence.log; exit $$status
evidence-encrypted:
	@mkdir -p bin
	go test -timeout 1h -parallel 1 -v -run 'Killed|PowerCut|Damaged|Recover' ./test/e2e/process -encrypted > bin/evidence-encrypted.log; \
		status=$$?; grep -oE 'EVIDENCE.*|^--- .*|^FAIL.*' bin/evidence-encrypted.log; exit $$status
evidence-console: bin/node bin/conclave $(JS_TOOLS) ## promote and revert 4,000 generated edits, and go back with ten agents
	RARE=1 node --test --test-concurrency=1 --test-reporter=spec test/console/edits.test.js test/console/on-call.test.js
evidence-signin: build $(KUBE) $(if $(shell command -v npm),$(JS_TOOLS)) ## sign in at a real Keycloak, with a local node and on Kubernetes (Java, Maven; 10 minutes)
	test/e2e/signin.sh
evidence-model:
	go test ./pkg/config -count=1 -timeout 3h -run RandomCommands -steps 1000000
evidence-slow-clients:
	go test ./internal/node/httpapi -count=1 -timeout 1h -run AFloodOfSlow -flooding=30
FUZZTIME ?= 1m
# By default, Go may spend the whole minute on minimizing one new input.
fuzz: ## run each fuzz test; FUZZTIME=1m
	@git grep -oE '^func Fuzz\w+' -- 'internal/*_test.go' 'pkg/*_test.go' | while IFS=': ' read -r file _ name; do \
		echo "$$name in $$file"; go test "./$$(dirname "$$file")" -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 20x </dev/null || exit 1; done

# Consul and Traefik come from the PATH, or from conda-forge if micromamba is installed.
CONSUL_TOOLS := $(if $(shell command -v micromamba),bin/consul-tools)
bin/consul-tools:
	micromamba create --yes --quiet --prefix $(CURDIR)/$@ --channel conda-forge consul=1.7.3 traefik=3.7.1
bench: $(CONSUL_TOOLS)
.PHONY: evidence-consul
evidence-consul: $(CONSUL_TOOLS) ## compare the Consul adapter with Consul, and run all its clients and flagd
	@mkdir -p bin
	PATH=$(CURDIR)/bin/consul-tools/bin:$$PATH go test -count=1 -timeout 30m -v ./test/e2e/consul -all > bin/evidence-consul.log; \
		status=$$?; grep -oE 'EVIDENCE.*|SKIPPED.*|^--- .*|^FAIL.*' bin/evidence-consul.log; exit $$status

.PHONY: evidence-operator
ifdef KUBE
evidence-operator: bin/kube ## test the operator with random edits and 1,000 RaftClusters (about two hours)
	bin/kube build envtest
	KUBEBUILDER_ASSETS=$$(bin/kube env KUBEBUILDER_ASSETS) go test -timeout 4h -v -run 'RandomEdits|ManyClusters|ThatIsKilled|FaultsOfEveryCall' ./internal/controller \
		-walks 500 -api-walks 10 -clusters 1000 -rest-passes 3 -many-patience 10m > bin/evidence-operator.log && \
		KUBEBUILDER_ASSETS=$$(bin/kube env KUBEBUILDER_ASSETS) go test -timeout 1h -v -run /many ./internal/controller/configsync -resources 500 >> bin/evidence-operator.log && \
		go test -timeout 2h -v -run EveryReachableState ./internal/controller/plan >> bin/evidence-operator.log; \
		status=$$?; grep -oE 'EVIDENCE.*|^--- .*|^FAIL.*' bin/evidence-operator.log; exit $$status
endif

.PHONY: kube-up kube-down kube-demo
kube-up: bin/kube ## start a local multi-node Kubernetes (Linux, root)
	bin/kube up
kube-down: bin/kube ## remove the local Kubernetes
	bin/kube down
kube-demo: kube-up build ## run the Kubernetes tutorial there, and check its output
	test/e2e/demo.sh

.PHONY: clean debian-packages FORCE
clean: ## remove bin/ and dist/, but keep data/
	rm -rf bin dist
debian-packages: ## list the Debian packages that the tests and kube-demo need
	@echo $(PACKAGES)
FORCE:
