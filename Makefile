# What there is to do here. "make ci" is what CI runs; .ci/run installs what it
# needs first.

GO      ?= go
BIN     := $(CURDIR)/bin
export PATH := $(BIN):$(PATH)

FUZZTIME ?= 60s
CYCLES   ?= 200
CUTS     ?= 200
KILLS    ?= 100
JOBS     ?= 50
SPLITS   ?= 24
DURATION ?= 5m
RATE     ?= 1000
HISTORY  ?= 1000000
SOAK     ?= 10m
# the newest commit with the format before this one
PREVIOUS ?= baa7df4
BENCHTIME ?= 1s
# flags of test/bench/peers
PEERS ?=

# expressions at every transition
EXPRESSIONS ?= 50

.PHONY: all
all: vet test lint

## Checks

.PHONY: test
test:
	$(GO) test ./...

.PHONY: test-long
test-long: # also the tests that take long
	CHRONOS_LONG_TESTS=1 $(GO) test ./...

.PHONY: replay
replay: # the state machine's random logs, three times as long as in "make test"
	$(GO) test -timeout 30m ./raftfsm/internal/machine -replay 1500

.PHONY: telemetry
telemetry: # the modules for Prometheus and OpenTelemetry; with promtool in the path it checks the rules, too
	cd prometheus && $(GO) test ./...
	cd otel && $(GO) test ./...

.PHONY: race race-ci
race:
	CHRONOS_LONG_TESTS=1 $(GO) test -race -timeout 60m ./...
race-ci: # without what takes longest under it and runs the same code as other tests
	$(GO) test -race -short -timeout 30m $$($(GO) list ./... | grep -v -e /test/jobs -e /test/operation -e /test/clock -e /test/faults -e /internal/machine)
	$(GO) test -race -short -timeout 30m ./raftfsm/internal/machine -run 'TestReplay$$|TestTranscripts' -replay 200 # it has one goroutine

.PHONY: vet
vet:
	$(GO) vet ./...
	cd test/bench && $(GO) vet ./...
	cd test/sim && $(GO) vet ./...
	cd prometheus && $(GO) vet ./...
	cd otel && $(GO) vet ./...
	cd chronoshttp && $(GO) vet ./...
	cd chronoshttp/browsertest && $(GO) vet ./...
	cd examples/telemetry && $(GO) vet ./...
	cd examples/kubernetes && $(GO) vet ./...
	cd examples/outbox && $(GO) vet ./...
	cd .ci/tools && $(GO) vet ./licences ./proxy
	cd jobfile/yaml && $(GO) vet ./...
	cd gocronlock && $(GO) vet ./...
	cd examples/moving && $(GO) vet ./...
	cd cmd/chronos && $(GO) vet ./...
	@unformatted=$$(gofmt -l .) && test -z "$$unformatted" || { echo "gofmt is needed for:"; echo "$$unformatted"; exit 1; }

.PHONY: lint
lint: $(BIN)/golangci-lint
	$(BIN)/golangci-lint run ./...
	cd test/sim && $(BIN)/golangci-lint run ./...
	cd test/bench && $(BIN)/golangci-lint run ./...
	cd prometheus && $(BIN)/golangci-lint run ./...
	cd otel && $(BIN)/golangci-lint run ./...
	cd chronoshttp && $(BIN)/golangci-lint run ./...
	cd chronoshttp/browsertest && $(BIN)/golangci-lint run ./...
	cd examples/telemetry && $(BIN)/golangci-lint run ./...
	cd examples/kubernetes && $(BIN)/golangci-lint run ./...
	cd examples/outbox && $(BIN)/golangci-lint run ./...
	cd .ci/tools && $(BIN)/golangci-lint run ./licences ./proxy
	cd jobfile/yaml && $(BIN)/golangci-lint run ./...
	cd gocronlock && $(BIN)/golangci-lint run ./...
	cd examples/moving && $(BIN)/golangci-lint run ./...
	cd cmd/chronos && $(BIN)/golangci-lint run ./...

.PHONY: http browser screenshots
http: # the API and the dashboard's server, in a module of their own
	cd chronoshttp && $(GO) test -race ./...
browser: # the dashboard in headless Chromium
	cd chronoshttp/browsertest && $(GO) test -count=1 -timeout 10m -v .
screenshots: # of the dashboard, for the docs; look at them
	cd chronoshttp/browsertest && $(GO) test -count=1 -timeout 10m -run TestDashboard -images $(CURDIR)/docs/images .

.PHONY: jsonv2
jsonv2: # what reads JSON, with the encoding/json that Go 1.27 brings
	GOEXPERIMENT=jsonv2 $(GO) test ./jobfile ./dispatch
	cd chronoshttp && GOEXPERIMENT=jsonv2 $(GO) test .

.PHONY: moving
moving: # job files in YAML, gocron's locker, and the code of docs/moving.md
	cd jobfile/yaml && $(GO) test ./...
	cd gocronlock && $(GO) test ./...
	cd examples/moving && $(GO) test ./...

.PHONY: command
command: # the command-line tool
	cd cmd/chronos && $(GO) test ./...

.PHONY: cover
cover:
	CHRONOS_LONG_TESTS=1 $(GO) test -coverpkg=./... -coverprofile=coverage.out ./...
	$(GO) tool cover -func=coverage.out | tail -1

.PHONY: bench
bench:
	$(GO) test -run '^$$' -bench . -benchmem ./...

.PHONY: bench-peers
bench-peers: # beside other schedulers, in one run: PEERS="-count 3 -postgres URL -redis ADDR"; see docs/performance.md
	cd test/bench && $(GO) test -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) .
	cd test/bench && $(GO) run ./peers $(PEERS)

.PHONY: bench-peers-ci
bench-peers-ci: # does every case still work, and is one that loses starts refused?
	cd test/bench && $(GO) test ./...
	$(MAKE) bench-peers BENCHTIME=20ms PEERS=-short

## Campaigns: see CONTRIBUTING.md. The targets that end in -ci are the share of
## them that every CI run can afford.

.PHONY: fuzz fuzz-ci
fuzz:
	./.ci/fuzz $(FUZZTIME)
fuzz-ci:
	./.ci/fuzz 3s

.PHONY: crash crash-ci
crash:
	$(GO) test ./test/faults -run 'TestKill' -count=1 -timeout 4h -v -cycles $(CYCLES)
crash-ci:
	$(GO) test ./test/faults -run 'TestKill' -count=1 -timeout 20m -v -cycles 20

.PHONY: powercut powercut-ci
powercut:
	$(GO) test ./test/faults -run 'TestPowerCut' -count=1 -timeout 4h -v -cuts $(CUTS)
powercut-ci:
	$(GO) test ./test/faults -run 'TestPowerCut' -count=1 -timeout 20m -v -cuts 10

CLUSTER := $(GO) test ./test/faults -count=1 -timeout 4h -v

.PHONY: cluster cluster-ci
cluster: # three processes, one of which is killed, stands still or is cut off all the time
	$(CLUSTER) -run 'TestCluster' -cluster-kills $(KILLS) -cluster-jobs $(JOBS) -cluster-freezes 20 -cluster-cuts $(SPLITS)
cluster-ci:
	$(CLUSTER) -run 'TestCluster' -cluster-kills 10 -cluster-freezes 2 -cluster-cuts 6 -cluster-history 20000
	$(CLUSTER) -run 'TestClusterLoad' -cluster-load 30s -cluster-rate 200

.PHONY: cluster-load cluster-leaders cluster-takeover cluster-history
cluster-load: # many jobs each second, a kill every ten
	$(CLUSTER) -run 'TestClusterLoad' -cluster-load $(DURATION) -cluster-rate $(RATE)
cluster-leaders: # for how long the loss of a leader is felt
	$(CLUSTER) -run 'TestClusterLeaders' -cluster-leaders $(KILLS)
cluster-takeover: # for how long the death of a node is felt, by its lease and with Cluster.FastTakeover
	$(CLUSTER) -run 'TestClusterTakeover' -cluster-deaths $(KILLS)
	$(CLUSTER) -run 'TestClusterTakeover' -cluster-deaths $(KILLS) -cluster-fast
.PHONY: cluster-fast
cluster-fast: # the campaign of "make cluster" with Cluster.FastTakeover, and a proxy that refuses connections
	$(CLUSTER) -run 'TestCluster' -cluster-fast -cluster-kills $(KILLS) -cluster-jobs $(JOBS) -cluster-freezes 20 -cluster-cuts $(SPLITS) -cluster-refusals 10
cluster-history: # a node joins a cluster with a long history
	$(CLUSTER) -run 'TestClusterHistory' -cluster-history $(HISTORY)

.PHONY: upgrade
upgrade: # from the program of PREVIOUS to this one and back: three processes one by one, and one alone
	$(GO) test ./test/upgrade -count=1 -timeout 20m -v -previous $(PREVIOUS)

# Simulated clusters: SEED is the first seed, SEEDS how many, COUNT how often each is
# run (a seed gives the same plan, not the same run), HOURS the length of each (0: its
# profile's), FOR for how long further seeds follow.
SEED  ?= $$(date +%s)
SEEDS ?= 10
COUNT ?= 1
HOURS ?= 0
FOR   ?= 0

.PHONY: sim sim-ci sim-mutants sim-mutants-ci
sim:
	cd test/sim && $(GO) test . -run 'TestSim$$' -count=1 -timeout 24h -v -seed $(SEED) -seeds $(SEEDS) -repeat $(COUNT) -hours $(HOURS) -for $(FOR) $(SIMFLAGS)
sim-ci: # the checker's tests, and fresh seeds for two minutes
	cd test/sim && $(GO) test . -skip 'TestSim$$|TestMutants' -count=1 -timeout 5m
	cd test/sim && $(GO) test . -run 'TestSim$$' -count=1 -timeout 25m -v -seed $(SEED) -seeds 1 -for 2m -limit 15m -shorter
sim-mutants: # planted mistakes, each of which has to be seen
	cd test/sim && $(GO) test . -run 'TestMutants' -count=1 -timeout 24h -v -mutants 20
sim-mutants-ci: # those that a short simulation catches, with the seeds that do
	cd test/sim && $(GO) test . -run 'TestMutants' -count=1 -timeout 15m -v -mutants 3 -quick

.PHONY: stops
stops: # real processes end within ten seconds of SIGTERM, which needs a machine that is not overloaded
	$(GO) test ./test/shutdown -count=1 -stops
	$(GO) test ./test/shutdown -count=1 -stops -race

.PHONY: disks-ci
disks-ci:
	$(GO) test ./test/faults -run 'TestBitRot|TestCleanupOnFullDisk' -count=1 -timeout 20m -flips 40 -cleanup

.PHONY: bitrot
bitrot:
	$(GO) test ./test/faults -run 'TestBitRot' -count=1 -timeout 4h -v -flips 1000

.PHONY: fulldisk
fulldisk:
	$(GO) test ./test/faults -run 'TestFullDisk|TestCleanupOnFullDisk' -count=1 -timeout 4h -v -fills 20 -cleanup

.PHONY: oracle oracle-ci
oracle: # schedules against brute force, at every transition of every zone
	CHRONOS_LONG_TESTS=1 $(GO) test ./internal/schedule -run 'TestOracle' -count=1 -timeout 4h -v -oracle $(EXPRESSIONS) -seed $$(date +%s)
oracle-ci:
	$(MAKE) oracle EXPRESSIONS=6

.PHONY: soak
soak: # 1,000 jobs each second
	$(GO) test ./test/faults -run 'TestSoak' -count=1 -timeout 4h -v -soak $(SOAK)

## Builds

.PHONY: examples
examples:
	$(GO) run ./examples/hello
	$(GO) run ./examples/webhook
	$(GO) run ./examples/cluster
	$(GO) run ./examples/payload
	$(GO) run ./examples/tls
	$(GO) run ./examples/locks
	$(GO) run ./examples/deploy
	$(GO) run ./examples/reconcile

.PHONY: examples-modules
examples-modules: # those in modules of their own
	cd examples/telemetry && $(GO) test ./...
	cd examples/kubernetes && $(GO) test ./...
	cd examples/outbox && $(GO) test ./...

## Releases: see CONTRIBUTING.md

.PHONY: apidiff
apidiff: $(BIN)/apidiff # what has changed since the last tag, or since PREVIOUS
	APIDIFF=$(BIN)/apidiff ./.ci/apidiff $(PREVIOUS)

.PHONY: release-check
release-check: # a release in a copy of the repository, installed as a user does
	./.ci/release-check

.PHONY: licences
licences: # of everything that the modules are built from
	cd .ci/tools && $(GO) test ./licences ./proxy
	./.ci/licences

.PHONY: host
host: # a program outside the repository: does it build, also after go get -u, and what does it weigh
	./.ci/host

.PHONY: cross
cross:
	CGO_ENABLED=0 GOOS=linux   GOARCH=amd64 $(GO) build ./...
	CGO_ENABLED=0 GOOS=linux   GOARCH=arm64 $(GO) build ./...
	CGO_ENABLED=0 GOOS=darwin  GOARCH=arm64 $(GO) build ./...
	CGO_ENABLED=0 GOOS=windows GOARCH=amd64 $(GO) build ./...
	cd cmd/chronos && CGO_ENABLED=0 GOOS=darwin  GOARCH=arm64 $(GO) vet ./...
	cd cmd/chronos && CGO_ENABLED=0 GOOS=windows GOARCH=amd64 $(GO) vet ./...
	CGO_ENABLED=0 GOOS=darwin  GOARCH=arm64 $(GO) vet ./...
	CGO_ENABLED=0 GOOS=windows GOARCH=amd64 $(GO) vet ./...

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
$(call PROTOC,$(1)) --go-vtproto_opt=features=unmarshal raftfsm/propose.proto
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

.PHONY: tools
tools: $(BIN)/golangci-lint $(PLUGINS) $(BIN)/apidiff

$(BIN)/golangci-lint: .ci/tools/go.mod .ci/tools/go.sum
	cd .ci/tools && $(GO) build -o $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint

$(BIN)/protoc-gen-go: .ci/tools/go.mod .ci/tools/go.sum
	cd .ci/tools && $(GO) build -o $@ google.golang.org/protobuf/cmd/protoc-gen-go

$(BIN)/protoc-gen-go-vtproto: .ci/tools/go.mod .ci/tools/go.sum
	cd .ci/tools && $(GO) build -o $@ github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto

$(BIN)/apidiff: .ci/tools/go.mod .ci/tools/go.sum
	cd .ci/tools && $(GO) build -o $@ golang.org/x/exp/cmd/apidiff

.PHONY: ci
ci:
	./.ci/run

.PHONY: clean
clean:
	rm -rf $(BIN) coverage.out
