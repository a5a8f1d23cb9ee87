# warren's build. The two commands to know: make demo, make test.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

VERSION := $(or $(VERSION),$(shell git describe --tags --always --dirty 2>/dev/null || echo dev))
FUZZTIME ?= 20s

# Without ts_omit_cloud the tunnel library asks cloud metadata services for hints.
TAGS := -tags=ts_omit_cloud

# The product is one static file without paths of the machine that built it. Tests,
# linters and tools get the same flags, so that each package is compiled once.
FLAGS := $(TAGS) -trimpath -buildvcs=false
export GOFLAGS := $(strip $(filter-out $(FLAGS),$(GOFLAGS)) $(FLAGS))
export CGO_ENABLED := 0
GOBUILD := go build -ldflags "-s -w -X main.version=$(VERSION)"

# Many nodes on one machine would each ask apt for updates, for seconds.
NO_UPDATES := APT_CONFIG="$(CURDIR)/scripts/testdata/apt.conf"

TOOLS := $(addprefix .bin/,buf gofumpt golangci-lint protoc-gen-connect-go protoc-gen-go)
CROSS := linux/arm64 windows/amd64 darwin/arm64

# The pages of the console, and what they are made of.
PAGES := web/built/pages.zip
NODE_MODULES := web/app/node_modules/.package-lock.json
PAGE_SOURCES := $(shell find web/app -type d \( -name node_modules -o -name gen -o -name e2e -o -name test \) -prune -o -type f -print)

# The desktop's codec helper, and the packages that it is made of.
HELPER := session/screen/codec/built/$(shell go env GOARCH)/helper.zst
HELPER_SOURCES := $(wildcard session/screen/codec/sandbox/* scripts/codec/*.go /var/lib/dpkg/status)

# The telemetry program that controllers run: a module of its own.
TELEMETRY := node/monitor/built/$(shell go env GOARCH)/telemetry.zst
TELEMETRY_SOURCES := $(shell find fleet api/warren/fleet scripts/pack -type f -not -name '*_test.go' -not -name '*.md' -not -path '*/testdata/*')

.PHONY: help setup packages build pages codec telemetry bench-fleet dist reproduce e2e check test race cross demo bench bench-sessions bench-gateways bench-jobs bench-desktop fuzz generate baseline lab lab-systemd wine powershell soak clean

help: ## show this list
	@sed -n 's/^\([a-z0-9-]*\):.*## /\1\t/p' Makefile | expand -t 12

setup: packages $(TOOLS) ## install Debian packages and the pinned tools

packages:
	@scripts/setup.sh base codec

# Rebuilt where a tool is missing or older than the versions it is pinned to.
$(TOOLS) &: tools/go.mod tools/go.sum
	@echo "building the pinned tools into .bin (once, a few minutes)"
	cd tools && GOBIN="$(CURDIR)/.bin" go install tool
	@touch $(TOOLS)

$(NODE_MODULES): web/app/package.json web/app/package-lock.json
	cd web/app && npm ci --loglevel=error
	@touch $@

# Their client is written from the schemas that the binary speaks.
$(PAGES): $(NODE_MODULES) $(PAGE_SOURCES) $(wildcard api/warren/v1/*.pb.go api/warren/*/v1/*.pb.go scripts/tsgen/*.go)
	go run ./scripts/tsgen web/app/src/gen
	cd web/app && npm run --silent build
	@go run ./scripts/pack web/dist $@

pages: $(PAGES) ## the console's pages, which the binary carries

# Where it cannot be built the file is not there afterwards, and the reason said.
session/screen/codec/built/%/helper.zst: $(HELPER_SOURCES)
	@go run ./scripts/codec $*

codec: $(HELPER) ## the video codecs, which the binary carries where it can

# Without the version: it is not rebuilt for each commit, and linker flags change its build ID.
node/monitor/built/%/telemetry.zst: $(TELEMETRY_SOURCES)
	cd fleet/telemetry && GOOS=linux GOARCH=$* go build -ldflags "-s -w" -o ../../bin/telemetry/$* .
	@go run ./scripts/pack bin/telemetry/$* $@

telemetry: $(TELEMETRY) ## the controllers' time series and alerts, which the binary carries

build: pages codec telemetry ## bin/warren, static and stripped
	$(GOBUILD) -o bin/warren ./cmd/warren

# What is made depends on the commit, its time, and Go's release alone.
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null)

# Apart from the other tools: only who makes packages builds it.
.bin/nfpm: tools/pack/go.mod tools/pack/go.sum
	cd tools/pack && GOBIN="$(CURDIR)/.bin" go install tool
	@touch $@

dist: pages $(foreach arch,amd64 arm64,session/screen/codec/built/$(arch)/helper.zst node/monitor/built/$(arch)/telemetry.zst) .bin/nfpm ## deb, rpm and tarballs, MSI and zip, SBOM, sums: in dist/
	@scripts/setup.sh msi
	@for arch in amd64 arm64; do \
		GOOS=linux GOARCH=$$arch $(GOBUILD) -o bin/dist/$$arch/warren ./cmd/warren; \
	done
	@GOOS=windows GOARCH=amd64 $(GOBUILD) -o bin/dist/windows/warren.exe ./cmd/warren
	@go run ./scripts/dist -version $(VERSION) -epoch $(SOURCE_DATE_EPOCH) -windows bin/dist/windows/warren.exe -- $(SIGN)
	@ls -l dist

reproduce: dist ## build again, elsewhere and from nothing, and compare
	@VERSION=$(VERSION) SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) scripts/reproduce.sh

check: $(TOOLS) ## format, vet, lint, schemas, shape
	@scripts/check.sh

# What takes long by itself, and waits for nothing of the others: a compiler, a
# network, a package manager.
.PHONY: prepare
prepare:
	@scripts/setup.sh base codec e2e fleet sessions gateways msi wine
	@$(MAKE) --no-print-directory -j 3 $(TOOLS) pages codec telemetry

# Tests wait far more than they work, and judge no clock (internal/waittest), so
# that several packages run at a time. check has vetted them. The summary of every
# package is kept for .ci/run to repeat at the end.
GOTEST := $(NO_UPDATES) go test -p 4 -vet=off -shuffle=on -timeout 45m
# These take longest, and so start first.
LONGEST := ./node ./consensus/store ./cmd/warren
test: prepare check ## everything that needs no more than this machine
	@mkdir -p bin
	@oldest=$$(sed -n 's/^const oldest = "\(.*\)"$$/\1/p' node/upgrade_test.go); \
	git cat-file -e "$$oldest^{commit}" 2>/dev/null || \
		echo "test: this clone does not reach back to commit $$oldest, so no mesh of that build is upgraded; try: git fetch --unshallow"
	cd web/app && npm run --silent test
	$(GOTEST) $(LONGEST) ./... 2>&1 | tee bin/test.log
	(cd fleet/telemetry && $(GOTEST) ./...) 2>&1 | tee -a bin/test.log
	$(MAKE) --no-print-directory build
	bin/warren version
	$(NO_UPDATES) go run ./scripts/wine -short 2>&1 | tee -a bin/test.log
	@stories=; for of in chromium:first firefox-esr:firefox; do \
		if [ -x "/usr/bin/$${of%:*}" ] || [ "$${CI:-}" = true ]; then stories+=" $${of#*:}"; \
		else echo "test: there is no $${of%:*}, so the story $${of#*:} is not played; try: sudo apt-get install $${of%:*}"; fi; \
	done; \
	if [ -n "$$stories" ]; then cd web/app && npm run --silent e2e -- $$stories; fi

# The race detector finds nothing where there are no goroutines, and takes eight
# times as long.
PURE := warren/(consensus/(command|document|invite|policy|state|trust)|mesh/(filter|identity)|node/plan)
# Nor in the arithmetic behind signatures, where nodes spend much of their time.
# GOFLAGS reaches the programs that tests build, too.
RACETEST := CGO_ENABLED=1 GOFLAGS="$(filter-out $(FLAGS),$(GOFLAGS)) $(TAGS) -gcflags=crypto/internal/fips140/edwards25519/...=-race=false" $(GOTEST) -race
# The stories of package node run a dozen nodes each. Under the race detector, beside
# other tests, they miss Raft's heartbeats on two slow cores.
STORIES ?= ^TestHistoryAndAlertsOutliveTheLeader$$
race: prepare ## the Go tests under the race detector; STORIES=. for all of package node
	@mkdir -p bin
	$(RACETEST) $$(go list ./... | grep -vxE '$(PURE)|warren/node') 2>&1 | tee -a bin/test.log
	$(RACETEST) -parallel 1 -run '$(STORIES)' ./node 2>&1 | tee -a bin/test.log
	(cd fleet/telemetry && $(RACETEST) ./...) 2>&1 | tee -a bin/test.log

cross: $(TOOLS) ## compile for the other systems, and lint what is for Windows
	@for target in $(CROSS); do \
		export GOOS=$${target%/*} GOARCH=$${target#*/}; \
		go build ./...; \
		go vet ./...; \
		echo "$$target compiles"; \
	done
	GOOS=windows .bin/golangci-lint run ./...

demo: packages build ## a whole mesh on this machine, until Ctrl-C
	bin/warren demo

bench: build ## measure beside OpenSSH and wireguard-go, write docs/benchmarks.md
	@scripts/setup.sh base bench
	$(NO_UPDATES) go run ./scripts/bench $(BENCH)

bench-sessions: build ## terminals, copies and forwards beside OpenSSH, as root; write docs/benchmarks-sessions.md
	@scripts/setup.sh base bench
	$(NO_UPDATES) go run ./scripts/bench -sessions $(BENCH)

bench-gateways: build ## subnet routes beside Tailscale, fail-over, names, phones, as root; write docs/benchmarks-gateways.md
	@scripts/setup.sh base gateways lab
	$(NO_UPDATES) go run ./scripts/bench -gateways $(BENCH)

bench-jobs: build ## a command on many machines beside parallel ssh and Ansible, write docs/benchmarks-jobs.md
	@scripts/setup.sh base bench jobs-bench
	$(NO_UPDATES) go run ./scripts/bench -jobs $(BENCH)

bench-desktop: build ## the desktop beside VNC servers with noVNC, write docs/benchmarks-desktop.md
	@scripts/setup.sh base e2e desktop-bench
	go run ./scripts/bench-desktop $(BENCH)

bench-fleet: build ## telemetry beside Prometheus and VictoriaMetrics, write docs/benchmarks-fleet.md
	@scripts/setup.sh base fleet
	go run ./scripts/bench-fleet $(BENCH)

fuzz: ## run every fuzz target for FUZZTIME (20s)
	@FUZZTIME=$(FUZZTIME) scripts/fuzz.sh

generate: $(TOOLS) ## Go code from the schemas in api/, docs/verbs.md from the verbs
	cd api && PATH="$(CURDIR)/.bin:$$PATH" buf generate
	go test ./cmd/warren -run TestVerbsPage -update

lab: build ## stories in network namespaces, as root
	@scripts/setup.sh base e2e gateways lab
	go run ./scripts/lab $(LAB)

lab-systemd: build dist ## as a service and from the package, in a booted Debian, as root
	@scripts/setup.sh base systemd
	scripts/systemd.sh

wine: build ## the Windows build under Wine: its tests, and a machine from MSI to uninstall
	@scripts/setup.sh base e2e msi wine
	$(NO_UPDATES) go run ./scripts/wine $(STEPS)

# Debian has no PowerShell, and Wine only a stub. Without pwsh these tests are skipped.
powershell: ## the PowerShell wrapper and starter scripts, with PowerShell 7
	@export PATH="$$PATH:$(CURDIR)/bin/powershell/bin"; \
	command -v pwsh >/dev/null || micromamba create -y -q -p "$(CURDIR)/bin/powershell" -c conda-forge powershell || \
		{ echo "powershell: there is no pwsh, and micromamba did not install it; try: install either, and run this again" >&2; exit 1; }; \
	$(GOTEST) -count 1 -run 'PowerShell|Windows' ./fleet/script ./fleet/job/runner

soak: ## the long forms of the fault tests, a line of figures each
	@scripts/soak.sh $(SOAK)

baseline: $(TOOLS) ## what later schemas are held against; for a release
	cd api && PATH="$(CURDIR)/.bin:$$PATH" buf build -o baseline.binpb

e2e: packages build ## the console in Debian's Chromium and Firefox, against a demo mesh
	@scripts/setup.sh base e2e sessions gateways
	cd web/app && npm run --silent e2e

clean: ## remove what was built
	rm -rf bin dist .bin web/app/node_modules web/app/src/gen web/dist
	find web/built session/screen/codec/built node/monitor/built -type f -not -name .keep -delete
