# The checks and builds of all modules. Run "make check" before a commit.
# test/Makefile has the campaigns; .ci/run and .ci/nightly say what CI runs.

GO  ?= go
BIN := $(CURDIR)/bin
LINTER := $(BIN)/golangci-lint
# One cache for each checkout: it stores absolute paths, and lint fails on those of a checkout that is gone.
export GOLANGCI_LINT_CACHE ?= $(BIN)/.lint-cache
export PATH := $(BIN):$(PATH)
export GORACE := suppressions=$(CURDIR)/.ci/known-races $(GORACE)

# Every folder with a go.mod file. To check only some: make test MODULES="otel prometheus"
# cmd has no packages in a clone: see cmd/chronos/clone.mod.
MODULES := $(filter-out cmd,$(sort $(patsubst ./%,%,$(shell find . -name go.mod -not -path './bin/*' -exec dirname {} \;))))

# in-modules runs a command in each module, and stops at the first failure.
in-modules = @for m in $(MODULES); do echo "$$m: $(1)"; (cd $$m && $(1)) || exit; done

## Checks of all modules

.PHONY: check fmt-check tidy-check vet lint test test-long tidy verify vulncheck

check: fmt-check tidy-check vet lint test

fmt-check:
	@files=$$(gofmt -l .) && test -z "$$files" || { echo "gofmt is needed for:"; echo "$$files"; exit 1; }

tidy-check:
	$(call in-modules,$(GO) mod tidy -diff)

vet:
	$(call in-modules,$(GO) vet -tags campaign ./...)

lint: $(LINTER)
	$(call in-modules,$(LINTER) run ./...)

test:
	$(call in-modules,$(GO) test -timeout 30m ./...)

# One package at a time, because the tests of real processes fail on an overloaded machine.
test-long:
	$(call in-modules,CHRONOS_LONG_TESTS=1 $(GO) test -p 1 -timeout 60m ./...)

tidy:
	$(call in-modules,$(GO) mod tidy)

verify: # the downloaded dependencies are unchanged
	$(call in-modules,$(GO) mod verify)

vulncheck: $(BIN)/govulncheck # no code calls a function with a known vulnerability; it asks vuln.go.dev
	$(call in-modules,$(BIN)/govulncheck ./...)

## The same checks in one go, as .ci/run has them

.PHONY: vet-ci lint-ci test-ci test-ci-build
vet-ci lint-ci test-ci test-ci-build: export GOWORK = $(CURDIR)/.ci/go.work

# A module that go.work lacks makes these targets fail.
WORK_PACKAGES := $(patsubst %,./%/...,$(filter-out .ci/tools,$(MODULES)))
# The tests that mostly run other schedulers are left to .ci/nightly.
SYSTEM_TESTS := $(patsubst %,./%...,$(sort $(dir $(wildcard test/system/*/*.go))))
TESTED_IN_CI := $(filter-out ./examples/moving/... ./test/system/... ./test/system/bench/...,$(WORK_PACKAGES) $(SYSTEM_TESTS))

vet-ci:
	$(GO) vet -tags campaign $(WORK_PACKAGES)
	GOWORK=off $(MAKE) vet MODULES=.ci/tools

lint-ci: $(LINTER)
	$(LINTER) run --disable govet $(WORK_PACKAGES) # vet-ci has run that
	GOWORK=off $(MAKE) lint MODULES=.ci/tools

# Some packages mostly wait, so one more runs than there are processors. The longest of them starts first.
test-ci:
	$(GO) test -timeout 30m -p $$(($$(nproc) + 1)) ./test/system/browsertest $(TESTED_IN_CI)
	GOWORK=off $(MAKE) test MODULES=.ci/tools

test-ci-build: # compiles for test-ci, and runs nothing
	$(GO) list -export -test $(TESTED_IN_CI) > /dev/null

## The same code, built in other ways

.PHONY: race race-ci race-ci-build newest-raft cross cover bench

# test-long runs these. With the race detector, the first allocates more than it may, and the others are too slow.
RACE_SKIPS = TestLargestFile|TestWorkIsBoundedWithLargeBacklog|TestYearOfBills
# At full length, each of these would take about an hour.
RACE_AT_USUAL_LENGTH = ./test/findings ./test/items
RACE_AT_FULL_LENGTH  = $(filter-out $(RACE_AT_USUAL_LENGTH:./%=$(MODULE)/%),$(shell $(GO) list ./...))

# Go's race detector can crash in runtime.(*timer).maybeRunChan, if two goroutines of a synctest bubble read timers that
# are due at the same moment. That is no race in the code, and does not happen with GOMAXPROCS=1.
race:
	CHRONOS_LONG_TESTS=1 $(GO) test -race -p 1 -timeout 60m -skip '$(RACE_SKIPS)' $(RACE_AT_FULL_LENGTH)
	$(GO) test -race -p 1 -timeout 60m -skip '$(RACE_SKIPS)' $(RACE_AT_USUAL_LENGTH)
	cd chronoshttp && $(GO) test -race -timeout 60m ./...
	cd chronosclient && $(GO) test -race -timeout 60m ./...
	cd test/system/client && $(GO) test -race -timeout 60m ./...

# The packages whose goroutines share memory. The larger suites would take ten minutes, so of them only those tests
# run here in which most goroutines meet. "make race" runs all.
RACE_CI       := . ./dispatch/... ./raftfsm/mesh ./raftfsm/internal/link ./internal/agent ./internal/agent/leader ./internal/planner
RACE_CI       += ./internal/backups/autobackup ./internal/agent/steps ./raftfsm/internal/upkeep ./raftfsm/internal/rewrite
RACE_CI       += ./raftfsm/internal/stall ./store/internal/badgerfix
RACE_CI_SKIP  := ^Test(Simulate|Schedule|CatchUp|Count|QueriesAgainstModel|RecordsChanged)# they compute in one goroutine
RACE_CI_SKIP  := $(RACE_CI_SKIP)|^Test(Task|Choose|WhatLeaves|Recipe|HowTo|Priority|LateWork)# they play the manual, over days of virtual time
RACE_CI_NODES := ./raftfsm ./test/cluster
RACE_CI_TESTS := ^TestAtOnce|CloseEndsScans|CommitDuring|Flush(Behind|Follows|GivesWay)|RestoreBesideViews|SnapshotIsStable
RACE_CI_TESTS := $(RACE_CI_TESTS)|ManyCallers|Proposer|Transfer|FastTakeover$$|GrowsAndShrinks|KilledEphemeral
RACE_CI_TESTS := $(RACE_CI_TESTS)|Cluster(Forms|GoesOn|JoinAndRemove|SnapshotInstall|RunsOnce|LeaderCutOff|PlannedStop)

.PHONY: race-ci-parts race-ci-store race-ci-nodes
race-ci: race-ci-parts race-ci-store race-ci-nodes

race-ci-parts:
	$(GO) test -race -short -timeout 30m -p 2 -skip '$(RACE_CI_SKIP)' $(RACE_CI)

race-ci-store:
	$(GO) test -race -short -timeout 30m -run '$(RACE_CI_TESTS)' ./store

# The timers of several nodes are often due together, so their tests use one processor to avoid the crash described above.
race-ci-nodes:
	$(GO) test -race -short -timeout 30m -p 1 -run '$(RACE_CI_TESTS)' -cpu 1 $(RACE_CI_NODES)

race-ci-build: # compiles for race-ci, and runs nothing
	$(GO) list -race -export -test $(RACE_CI) ./store $(RACE_CI_NODES) > /dev/null

# go.mod has the lowest Raft that works. This is the other end of the range.
NEWEST_RAFT = GOFLAGS="$$GOFLAGS -modfile=$(BIN)/newest-raft.mod"
RAFT_TESTS     ?= . ./raftfsm/... ./test/cluster ./test/operation
RAFT_CAMPAIGNS ?= crash-ci cluster-ci

newest-raft:
	mkdir -p $(BIN) && cp go.mod $(BIN)/newest-raft.mod && cp go.sum $(BIN)/newest-raft.sum
	$(NEWEST_RAFT) $(GO) get github.com/hashicorp/raft@latest
	$(NEWEST_RAFT) $(GO) test -timeout 30m $(RAFT_TESTS)
	$(NEWEST_RAFT) $(MAKE) -C test $(RAFT_CAMPAIGNS)

# The oldest Go that go.mod allows. The go command fetches it through the module proxy.
OLDEST_GO = $(shell sed -n 's/^go //p' go.mod)

.PHONY: oldest-go
oldest-go: export GOTOOLCHAIN = go$(OLDEST_GO)
oldest-go:
	./.ci/readme go$(OLDEST_GO)
	$(MAKE) vet test examples

.PHONY: test-wine
test-wine: MODULES = . chronosclient cmd/chronos jobfile/yaml
test-wine: # the short tests for Windows
	$(call in-modules,$(CURDIR)/.ci/wine ./...)

SYSTEMS ?= 386 arm riscv64 wine scratch

.PHONY: systems
systems: # on each of them, the README's program survives kill -9, and local time works
	./.ci/systems $(SYSTEMS)

cross: export CGO_ENABLED = 0
cross:
	GOOS=linux   GOARCH=amd64 $(GO) build ./...
	GOOS=linux   GOARCH=arm64 $(GO) build ./...
	GOOS=darwin  GOARCH=arm64 $(GO) build ./...
	GOOS=windows GOARCH=amd64 $(GO) build ./...
	GOOS=linux   GOARCH=386   $(GO) build ./...
	GOOS=linux   GOARCH=arm   $(GO) build ./...
	GOOS=linux   GOARCH=ppc64le $(GO) build ./...
	GOOS=linux   GOARCH=s390x $(GO) build ./...
	GOOS=freebsd GOARCH=amd64 $(GO) build ./...
	GOOS=openbsd GOARCH=amd64 $(GO) build ./...
	GOOS=netbsd  GOARCH=amd64 $(GO) build ./...
	GOOS=darwin  GOARCH=arm64 $(MAKE) vet MODULES=". cmd/chronos"
	GOOS=windows GOARCH=amd64 $(MAKE) vet MODULES=". cmd/chronos"

# 32-bit programs run on an amd64 machine as they are. Those for arm64 need qemu-user.
.PHONY: test-386 test-arm64
test-386: # in memory, each table takes a buffer of 128 MiB, and their garbage would use up the address space
	GOMEMLIMIT=1GiB CGO_ENABLED=0 GOARCH=386 $(GO) test -short -vet=off ./store/... ./raftfsm ./raftfsm/internal/storage ./raftfsm/internal/upkeep ./raftfsm/internal/rewrite ./internal/disk

test-arm64:
	CGO_ENABLED=0 GOARCH=arm64 $(GO) test -short -vet=off -timeout 60m -exec qemu-aarch64 ./store/...

cover:
	CHRONOS_LONG_TESTS=1 $(GO) test -p 1 -timeout 60m -coverpkg=./... -coverprofile=coverage.out ./...
	$(GO) tool cover -func=coverage.out | tail -1

bench:
	$(GO) test -run '^$$' -bench . -benchmem ./...

## Examples and the dashboard

.PHONY: examples browser frameworks screenshots

examples: # as a newcomer starts them
	./.ci/examples

browser: # the dashboard in headless Chromium
	cd test/system/browsertest && $(GO) test -count=1 -timeout 30m -v .

frameworks: # the dashboard behind the middleware of chi, echo and gin
	cd test/system/browsertest && $(GO) test -count=1 -timeout 30m -tags frameworks -run TestFrameworks .

screenshots: # of the dashboard, for the docs; look at them
	cd test/system/browsertest && CHRONOS_LONG_TESTS=1 $(GO) test -count=1 -timeout 30m -run 'TestDashboard|TestBadHour|TestNightlyJobs|TestIncident|TestSupport|TestFormPicture' -renew -images $(CURDIR)/docs/images .

## Releases: see CONTRIBUTING.md

.PHONY: pin pin-check install-check apidiff release-check licences host host-cost

pin: # the modules that have changed require the newest commit, or all require PIN; commit the result
	./.ci/pin $(PIN)

pin-check: # the commits that they require exist, and are new enough to build with
	./.ci/pin -check

install-check: # go get of each module at main, in a new module; go install of the command
	./.ci/install-check

# The last release, with which apidiff compares a module that has no tag.
API_BASE ?= 4b6e541

apidiff: $(BIN)/apidiff # what has changed since the last tag
	APIDIFF=$(BIN)/apidiff ./.ci/apidiff $(API_BASE)

release-check: # a release in a copy of the repository, installed as its README says
	./.ci/release-check

licences: # of everything that the modules are built from
	./.ci/licences

host: # a program outside the repository: does it build, also beside older libraries and after go get -u
	./.ci/host

host-cost: # what Chronos adds to a small web service: binary, memory, go.sum, and modules under MPL-2.0
	./.ci/host-cost

## Generated code is checked in. It needs protoc (protobuf-compiler); the plugins
## are pinned in .ci/tools/go.mod. Records are written and read in the state machine's one
## goroutine, and commands read: both have an encoding of their own for that.

PLUGINS := $(BIN)/protoc-gen-go $(BIN)/protoc-gen-go-vtproto
MODULE  := github.com/chronos-go/chronos
PROTOC = protoc $(foreach p,$(PLUGINS),--plugin=$(p)) -I . \
	--go_out=$(1) --go_opt=module=$(MODULE) --go-vtproto_out=$(1) --go-vtproto_opt=module=$(MODULE)
# The code of commands takes the records from store, because their own package is internal to it.
RECORDS := Mstore/record.proto=$(MODULE)/store
# generate writes all generated code below a directory.
define generate
$(call PROTOC,$(1)) --go-vtproto_opt=features=marshal+unmarshal+size store/record.proto
$(call PROTOC,$(1)) --go_opt=$(RECORDS) --go-vtproto_opt=$(RECORDS),features=unmarshal raftfsm/command.proto
endef

.PHONY: generate
generate: $(PLUGINS)
	$(call generate,.)

.PHONY: generate-check
generate-check: $(PLUGINS)
	@rm -rf $(BIN)/_generated && mkdir -p $(BIN)/_generated
	@$(call generate,$(BIN)/_generated)
	@for f in $$(cd $(BIN)/_generated && find * -name '*.pb.go'); do \
		diff -u -I '^// .*protoc  *v' "$$f" "$(BIN)/_generated/$$f" || { echo "$$f is out of date: run make generate"; exit 1; }; \
	done && echo "generated code is up to date"

## Tools, in a module of their own

TOOLS := $(BIN)/golangci-lint $(BIN)/apidiff $(BIN)/govulncheck $(PLUGINS)

.PHONY: tools
tools: $(TOOLS)

$(TOOLS): .ci/tools/go.mod .ci/tools/go.sum
	cd .ci/tools && export GOWORK=off && $(GO) build -o $@ $$($(GO) list tool | grep '/$(@F)$$')

.PHONY: clean
clean:
	rm -rf $(BIN) coverage.out

## Every other target is a campaign: "make crash" means "make -C test crash".

.PHONY: outbox
outbox: # make would take the folder of that name for the finished target
	@$(MAKE) --no-print-directory -C test $@

.DEFAULT:
	@$(MAKE) --no-print-directory -C test $@
