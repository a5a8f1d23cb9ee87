# The Makefile's tests and checks. docs/dev/tests.md says what runs when.

.PHONY: disk form lint check test quick ci windows promises full full-packages full-tools long race wine-short firefox cross pwsh powershell soak
.PHONY: test-packages test-node test-go test-telemetry test-poller test-pages test-install test-browser
.PHONY: test-units test-scripts test-small-suites test-rest test-restic test-vsphere

# DISK overrides the gigabytes that a run asks for.
disk:
	@scripts/disk.sh $(or $(DISK),6)

form: .bin/gofumpt $(SCHEMA_TOOLS) ## check format, shape and schemas, in seconds
	@scripts/check.sh form

# The console's types are generated together with its pages.
lint: .bin/golangci-lint pages ## lint the Go code, and the console's new files
	@scripts/check.sh lint

check: form lint ## make form and make lint

# The gate repeats its random choices. The slow stages draw a seed for each run.
FIXED_SEED := WARREN_SEED=$${WARREN_SEED:-1}
NEW_SEED := WARREN_SEED=$${WARREN_SEED:-$${STAGE_SEED:-$$RANDOM$$RANDOM}}
GOTEST := $(NO_UPDATES) "$(CURDIR)/scripts/gotest.sh"
# The gate collects garbage less often, which is faster. The slow stages leave GOGC to the nodes.
LESS_GC := GOGC=400
SHORT_TEST := $(FIXED_SEED) $(LESS_GC) $(GOTEST)
LONG_TEST := $(NEW_SEED) WARREN_TEST_ALL=1 $(GOTEST)
LONG_FLAGS := -shuffle=on -timeout 90m
# Tests that run this program need -count 1, because Go's cache of results does not see its sources.
BUILT := WARREN_TEST_BINARY="$(CURDIR)/bin/warren"
# Where a test lacks a program, it notes that in this file (internal/testing/needtest). The name
# is new each time, so that Go never takes such a package's result from its cache.
MISSING = WARREN_TEST_MISSING="$$(mktemp)"; export WARREN_TEST_MISSING; trap 'rm -f "$$WARREN_TEST_MISSING"' EXIT

test: ## build, and run the unit tests, the main CLI scripts and one browser test; needs no root
	@$(MAKE) disk
	@$(MAKE) parts VIDEO=optional PURPOSES=test
	@$(MAKE) -s -j 2 warren-from-parts .bin/gotestsum
	@$(MISSING); \
	$(MAKE) test-units test-scripts test-small-suites; \
	missing=$$(sort -fu "$$WARREN_TEST_MISSING" | paste -sd , - | sed 's/,/, /g'); \
	echo "test: passed$${missing:+; skipped the tests that need $$missing (make full runs them)}"

# None of these keeps two cores busy.
test-units:
	@$(MAKE) -j 2 test-go test-pages
test-small-suites:
	@$(MAKE) -j 2 --output-sync test-browser test-telemetry test-poller

test-packages:
	@scripts/setup.sh codec test ci

# In their short form, only these packages run the binary.
WHOLE_PRODUCT := warren/test/(cli|system)

# The slowest start first.
test-go:
	@echo "test: compiling and running the unit tests"
	@$(SHORT_TEST) "./consensus/store ./session/... $$(go list ./... | grep -vxE '$(WHOLE_PRODUCT)')" -short

test-telemetry test-poller: test-%:
	@cd programs/$* && $(SHORT_TEST) ./... -short $(TAGS),omit_vsphere_simulator

MAIN_SCRIPTS := ^TestScripts$$/^(help|init|up|status|invite|join|approve|devices|policy|revoke|shell|cp|forward|run|query)$$
test-scripts:
	@echo "test: running the main CLI scripts"
	@$(BUILT) $(SHORT_TEST) ./test/cli -short -count 1 -run '$(MAIN_SCRIPTS)'

# make test leaves out test-node and test-rest. restic and vSphere's simulator take minutes to compile.
test-rest: test-packages build .bin/gotestsum
	@$(MAKE) test-restic test-vsphere test-install

test-restic:
	@$(SHORT_TEST) "$$(go list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./... | \
		awk '/ .*internal\/testing\/restictest/ { print $$1 }' | grep -vxE '$(WHOLE_PRODUCT)')" -short

test-vsphere:
	@cd programs/poller && $(SHORT_TEST) ./vsphere -short

test-node: test-packages build .bin/gotestsum
	@$(BUILT) $(SHORT_TEST) './test/cli ./test/system' -short -count 1 -skip '$(MAIN_SCRIPTS)'

test-pages:
	cd web/app && npm run --silent test

test-install:
	test/install.sh

test-browser:
	@if [ -x "$${WARREN_CHROMIUM:-/usr/bin/chromium}" ]; then cd web/app && npm run --silent e2e -- first; \
	else echo chromium >>"$${WARREN_TEST_MISSING:-/dev/stderr}"; fi

# The race detector leaves out the arithmetic behind signatures, where nodes spend much of
# their time. GOFLAGS reaches the programs that tests build, too.
RACE_BUILD := CGO_ENABLED=1 GOFLAGS="$(filter-out $(FLAGS),$(GOFLAGS)) $(TAGS) $(NO_DWARF) -gcflags=crypto/internal/fips140/edwards25519/...=-race=false"

# The tests in test and bench run the binary.
QUICK_RUNS_BINARY := $(filter ./... ./test/% test/% ./bench/% bench/%,$(PKG))
quick: telemetry poller bin/restic $(if $(QUICK_RUNS_BINARY),build) ## the short tests of PKG=./FOLDER/..., or those that match RUN; also LONG=1, RACE=1
	@$(NO_UPDATES) $(FIXED_SEED) $(if $(RACE),$(RACE_BUILD),$(BUILT)) scripts/quick.sh '$(PKG)' \
		-run '$(value RUN)' $(if $(LONG),-timeout 45m,-short) $(if $(RACE),-race) $(if $(QUICK_RUNS_BINARY),-count 1)

ci: form test test-node ci-side-by-side ## what CI runs: make check, all short tests, types for Windows and macOS, and the guarantee tests

# The guarantee tests leave a core idle, which the other checks get.
.PHONY: ci-side-by-side ci-other-checks previous-release
ci-side-by-side: build
	@$(MAKE) -j 2 -o build promises ci-other-checks
ci-other-checks:
	@MAKEFLAGS= $(LESS_GC) nice $(MAKE) -o build test-rest windows lint

windows:
	go run ./scripts/typecheck windows ./...
	go run ./scripts/typecheck darwin ./...

# The long tests that the gate runs. The upgrade is that from the newest released format.
PROMISES := TestUpgradeFromPreviousRelease|TestAMachineThatSleptThroughAnUpgradeCanBeUpdated|TestWhatEachReleaseStoredOpens|TestEverythingGoesOnWithoutControllers|TestEvilControllerIsFoundOut|TestRestoreFromBackup
promises: test-packages build previous-release .bin/gotestsum
	@$(BUILT) WARREN_TEST_ALL=1 $(SHORT_TEST) ./test/system -count 1 -run '^($(PROMISES))$$'

# The first build takes minutes, which would otherwise count against the time limit of a test.
previous-release:
	@echo "build: compiling the previous release, unless it is kept from an earlier run"
	@go run ./scripts/released >/dev/null

RACE_STAGES := race-go race-telemetry race-poller race-cli race-node
ALL_STAGES := form lint test test-node test-rest windows promises long $(RACE_STAGES) wine-short firefox cross packaging installed \
	e2e lab services lab-vm wine debian13 reproduce
STAGES ?= $(ALL_STAGES)
# A stage that runs only some of its tests is not recorded as passed.
RECORD := $(if $(LAB)$(STEPS)$(STORIES),,-r bin/stages.tsv)
full: ## all stages that have not passed on this tree, or those in STAGES; FRESH=1 repeats them; as root
	@[ "$$(id -u)" = 0 ] || { echo "full: it installs packages and makes namespaces, which needs root; try: sudo make full" >&2; exit 1; }
	@scripts/disk.sh $(or $(DISK),20)
	@scripts/stages.sh $(RECORD) $(if $(FRESH),-f) $(ALL_STAGES:%=-l 'make %') \
		$(foreach stage,$(patsubst race,$(RACE_STAGES),$(STAGES)),'make $(stage)')

full-packages:
	@scripts/setup.sh test base ci codec e2e wayland fleet sessions gateways agentless customers register msi wine dist release container

# The release that older versions of warren have signed.
.bin/previous-restic:
	micromamba create -y -q -p "$(CURDIR)/$@" --override-channels -c conda-forge restic=0.18.1

full-tools: full-packages pwsh .bin/gotestsum .bin/nfpm .bin/previous-restic
	@scripts/moto.sh
	@scripts/minio.sh

# The race detector finds nothing where there are no goroutines, and takes eight
# times as long.
PURE := warren/(consensus/(command|document|invite|policy|rows|state|trust)|mesh/(filter|identity)|node/plan)

# The long forms run under the race detector. These are the packages that it leaves
# out, or in which some tests skip under it.
long: full-tools build
	@$(BUILT) $(LONG_TEST) "./test/system ./test/lab ./node/enrol ./mesh/gossip $$(go list ./... | grep -xE '$(PURE)')" $(LONG_FLAGS) -count 1

RACE_TEST := $(RACE_BUILD) $(LONG_TEST)
# The system tests run a dozen nodes each. Under the race detector, beside
# other tests, they miss Raft's heartbeats on two slow cores.
STORIES ?= ^TestHistoryAndAlertsOutliveTheLeader$$
.PHONY: $(RACE_STAGES)
race: $(RACE_STAGES) ## the Go tests under the race detector; STORIES=. for all system tests

race-go: full-tools build
	@$(BUILT) $(RACE_TEST) "$$(go list ./... | grep -vxE '$(PURE)|$(WHOLE_PRODUCT)|warren/test/lab')" $(LONG_FLAGS) -race

# Nodes and the commands that stream run with the race detector, and other commands without.
RACE_BINARIES := WARREN_TEST_BINARY="$(CURDIR)/bin/race/warren" WARREN_TEST_COMMAND_BINARY="$(CURDIR)/bin/warren"
.PHONY: race-binary
race-binary: build
	$(RACE_BUILD) $(GOBUILD) -race -o bin/race/warren ./cmd/warren

race-cli: full-tools race-binary
	@$(RACE_BINARIES) $(RACE_TEST) ./test/cli $(LONG_FLAGS) -race -count 1

race-node: full-tools race-binary
	@$(RACE_BINARIES) $(RACE_TEST) ./test/system $(LONG_FLAGS) -race -count 1 -parallel 1 -run '$(STORIES)'

race-telemetry race-poller: race-%: full-tools build
	@cd programs/$* && $(RACE_TEST) ./... $(LONG_FLAGS) -race

wine-short: full-packages build
	$(NO_UPDATES) go run ./test/wine -short

.PHONY: debian13
debian13: ## the tests of Wayland desktops on Debian 13's packages, as root
	@scripts/setup.sh debian13
	scripts/debian13.sh

firefox: full-packages build
	cd web/app && npm run --silent e2e -- firefox

CROSS := cross-linux-arm64 cross-windows-amd64 cross-darwin-arm64
.PHONY: $(CROSS) cross-lint
cross: $(CROSS) cross-lint ## compile for the other systems, and lint what is for Windows

$(CROSS): cross-%:
	export GOOS=$(firstword $(subst -, ,$*)) GOARCH=$(lastword $(subst -, ,$*)); $(GO) build ./... && $(GO) vet ./...

cross-lint: .bin/golangci-lint
	GOOS=windows .bin/golangci-lint run --allow-parallel-runners ./...

# make dist fails where a download for devices is too large.
.PHONY: packaging workflows
packaging: workflows build dist .bin/gotestsum
	@WARREN_TEST_SMALL="$(CURDIR)/bin/dist/device/$(GOARCH_HERE)/warren" $(BUILT) $(LONG_TEST) ./test/cli -count 1 -run '^TestScripts$$/^small$$'

# These two stages are all of make lab-systemd.
INSTALLED := readme rebuild access confined noexec login intruder vulnerabilities
.PHONY: installed services
installed: ## the README's commands and real logins, in booted Debians with the deb and ufw; as root
	@$(MAKE) lab-systemd LAB="$(INSTALLED)"

services:
	@$(MAKE) lab-systemd EXCEPT="$(INSTALLED)"

.bin/actionlint: tools/actionlint/go.mod tools/actionlint/go.sum
	cd tools/actionlint && GOBIN="$(CURDIR)/.bin" $(GO) install tool
	@touch $@

workflows: .bin/actionlint ## lint the workflow for GitHub
	.bin/actionlint .github/workflows/*.yml

# Debian has no PowerShell, and Wine only a stub.
export PATH := $(PATH):$(CURDIR)/bin/powershell/bin
pwsh:
	@command -v pwsh >/dev/null || micromamba create -y -q -p "$(CURDIR)/bin/powershell" -c conda-forge powershell || \
		{ echo "pwsh: it is missing, and micromamba did not install it; try: install either, and run this again" >&2; exit 1; }

powershell: pwsh .bin/gotestsum ## the PowerShell wrapper and starter scripts, with PowerShell 7
	@$(LONG_TEST) './fleet/script ./fleet/job/runner ./fleet/update' $(LONG_FLAGS) -run 'PowerShell|Windows'

soak: ## the long forms of the fault tests, a line of figures each
	@scripts/soak.sh $(SOAK)
