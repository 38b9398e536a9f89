# The campaigns: tests that break processes and disks, or try many random cases.
# A target that ends in -ci is the short run that .ci/run can afford. Packages that have only campaigns are behind the
# build tag "campaign", so that a plain go test does not build them.

GO ?= go

# The seed of the random choices. Without one, the clock gives it, and make prints it with the command.
ifndef SEED
SEED := $(shell date +%s)
endif

# Two campaigns at once would disturb each other's clocks.
.NOTPARALLEL:

.PHONY: help
help:
	@echo "test/Makefile describes the campaigns. Name one, such as: make crash CYCLES=50"

## One process and its disk

FAULTS = $(GO) test ./faults -count=1 -timeout 4h -v -seed $(SEED)

CYCLES ?= 200
CUTS   ?= 200
LOG_CUTS ?= 10000
FLIPS  ?= 1000
FILLS  ?= 20
SOAK   ?= 10m

# CROWD jobs are due at once; a flush of 30,000 has several parts. STRIKES faults come in the middle of a crowd.
CROWD   ?= 30000
STRIKES ?= 6
IN_CROWD = -crowd $(CROWD) -crowd-faults $(STRIKES)
CI_CROWD = CROWD=3000 STRIKES=1

.PHONY: crash crash-ci powercut powercut-ci powercut-log bitrot bitrot-ci fulldisk fulldisk-ci soak stops stops-ci

crash: # kill -9 at random moments
	$(FAULTS) -run TestKill -cycles $(CYCLES) $(IN_CROWD)
crash-ci:
	$(MAKE) crash CYCLES=10 $(CI_CROWD)

powercut: # a disk that loses what was not flushed
	$(FAULTS) -run TestPowerCut -cuts $(CUTS) $(IN_CROWD)
powercut-ci:
	$(MAKE) powercut CUTS=10 $(CI_CROWD)
powercut-log: # the log alone on a simulated disk, which is fast enough for LOG_CUTS; needs no root
	CHRONOS_TEST_SEED=$(SEED) $(GO) test ../raftfsm/internal/storage -count=1 -timeout 4h -v -run TestPowerCuts -log-cuts $(LOG_CUTS)

bitrot: # flipped bits and truncated files
	$(FAULTS) -run TestBitRot -flips $(FLIPS)
bitrot-ci:
	$(MAKE) bitrot FLIPS=20

fulldisk: # a volume that fills up, and the cleanup on it
	CHRONOS_LONG_TESTS=1 $(FAULTS) -run 'TestFullDisk|TestCleanupOnFullDisk' -fills $(FILLS)
fulldisk-ci:
	$(MAKE) fulldisk FILLS=1

ITEMS ?= 300000
.PHONY: shortages shortages-ci
shortages: # file descriptors come and go while ITEMS are enqueued
	$(FAULTS) -run TestShortages -shortage-items $(ITEMS)
shortages-ci:
	$(MAKE) shortages ITEMS=40000

.PHONY: compressed
compressed: # those four campaigns, and the erasure from the files, in a build for which nearly every state is large enough to be compressed
	GOFLAGS="$$GOFLAGS -tags=compress_early" $(MAKE) crash powercut bitrot fulldisk
	$(GO) test ./operation -tags compress_early -count=1 -run 'TestErased|Purge'

# Only the children have 32 bits, because their parent keeps images of whole disks in memory.
build-child = child=$$(mktemp) && trap "rm $$child" EXIT && CGO_ENABLED=0 GOARCH=$(1) $(GO) test -c -o $$child ./faults

.PHONY: faults-386 faults-arm
faults-386: # kills and power cuts on 32 bits
	$(call build-child,386) && $(FAULTS) -child $$child -run 'TestKill|TestPowerCut' -cycles $(CYCLES) -cuts $(CUTS) $(IN_CROWD)
faults-arm: # a few of them in qemu-user, which is too slow for crowds
	$(call build-child,arm) && $(FAULTS) -child "qemu-arm $$child" -run '^(TestKill|TestPowerCut)$$' -cycles 10 -cuts 5

LIVES ?= 1000
.PHONY: lives
lives: # processes that live for 0.2 to 3 s, and close, exit or are killed, level off on a volume of 128 MiB; half an hour
	unshare --mount --map-root-user sh -c 'volume=$$(mktemp -d) && trap "umount $$volume; rmdir $$volume" EXIT && mount -t tmpfs -o size=128m none $$volume && \
		$(GO) test ./lives -tags campaign -count=1 -timeout 4h -v -seed $(SEED) -lives $(LIVES) -volume $$volume'

COPIES ?= 30
.PHONY: copies
copies: # cp, tar, rsync and zip copy a running directory; needs strace
	$(FAULTS) -tags campaign -run TestCopies -parallel 8 -copies $(COPIES)

RESTORES ?= 200
.PHONY: put-back
put-back: # tar, cp and rsync make copies and put them back, also over old files, in RESTORES stories
	CHRONOS_TEST_SEED=$(SEED) $(GO) test ../raftfsm -count=1 -timeout 4h -v -run 'TestPutBack$$' -real-tools -put-back $(RESTORES)

SCALE ?= 1
.PHONY: memory small-container
memory: # peak memory with real payloads: queues, failures, a restore and a join, with SCALE times the usual number of items
	$(GO) test ./memory -tags campaign -count=1 -timeout 2h -v -skip TestSmallContainer -scale $(SCALE)
small-container: # backlogs of small and of the largest payloads in 128 MiB, and waiting workflows in 256; needs the right to make a control group
	$(GO) test ./memory -tags campaign -count=1 -timeout 1h -v -run TestSmallContainer

# The manual's queue of mails, with a history of MAILS. CONTAINERS has sizes in MiB. The data is not in /tmp, which is
# often in memory, where it would count for the container.
MAILS      ?= 1200000
CONTAINERS ?= 128 256 384 512

QUEUE = TMPDIR=$${TMPDIR:-/var/tmp} $(GO) test ./memory -tags campaign -count=1 -timeout 4h -v -mails $(MAILS)

.PHONY: containers history-peak
containers: # in each container, with a backup, an erasure, a kill and a join; needs the right to make a control group
	$(QUEUE) -run TestContainers -containers '$(CONTAINERS)'
history-peak: # its peak memory and its folder without a container; fails above 300 MiB
	$(QUEUE) -run TestHistoryPeak

DAYS ?= 365
.PHONY: year
year: # a service with default options on a volume of 1 GiB, for DAYS (30 or more) virtual days; "make test-long" has a small one
	unshare --mount --map-root-user sh -c 'volume=$$(mktemp -d) && trap "umount $$volume; rmdir $$volume" EXIT && mount -t tmpfs -o size=1g none $$volume && \
		$(GO) test ./operation -count=1 -timeout 4h -v -run TestYear -year-volume $$volume -year-days $(DAYS)'

soak: # 1,000 jobs each second
	$(FAULTS) -run TestSoak -soak $(SOAK)

stops: stops-ci # real processes end within ten seconds of SIGTERM, on a machine that is not overloaded
	CHRONOS_LONG_TESTS=1 $(GO) test ./shutdown -tags campaign -count=1 -race
stops-ci:
	CHRONOS_LONG_TESTS=1 $(GO) test ./shutdown -tags campaign -count=1

## Three processes

KILLS    ?= 100
JOBS     ?= 50
SPLITS   ?= 24
DURATION ?= 5m
RATE     ?= 1000
HISTORY  ?= 1000000

CLUSTER = $(FAULTS) -run TestCluster -cluster-kills $(KILLS) -cluster-jobs $(JOBS) -cluster-freezes 20 -cluster-cuts $(SPLITS) -cluster-late $(SPLITS) -cluster-stalls 4

.PHONY: cluster cluster-ci cluster-powercut cluster-fast cluster-load cluster-leaders cluster-takeover cluster-history

cluster: # all the time, one node is killed, stands still or is cut off
	$(CLUSTER) $(IN_CROWD)
cluster-ci: # without a stuck state machine, which takes a minute to notice
	$(FAULTS) -run TestCluster -cluster-kills 5 -cluster-freezes 2 -cluster-cuts 3 -cluster-late 2 -cluster-history 10000 -crowd 3000

ROUNDS ?= 60
cluster-powercut: # in each of ROUNDS, one node or all lose their power; needs what "powercut" needs
	$(FAULTS) -run TestClusterPowerCut -cluster-power-cuts $(ROUNDS)

cluster-fast: # the same with Cluster.FastTakeover, and a proxy that refuses connections
	$(CLUSTER) -cluster-fast -cluster-refusals 10

cluster-load: # many jobs each second, and a kill every ten seconds
	$(FAULTS) -run TestClusterLoad -cluster-load $(DURATION) -cluster-rate $(RATE)

cluster-leaders: # how long the loss of a leader delays executions
	$(FAULTS) -run TestClusterLeaders -cluster-leaders $(KILLS)

cluster-takeover: # how long the death of a node delays its attempts, without and with Cluster.FastTakeover
	$(FAULTS) -run TestClusterTakeover -cluster-deaths $(KILLS)
	$(FAULTS) -run TestClusterTakeover -cluster-deaths $(KILLS) -cluster-fast

cluster-history: # a node joins a cluster with a long history
	$(FAULTS) -run TestClusterHistory -cluster-history $(HISTORY)

## Rollouts

ROLLOUTS   ?= 20
ACCIDENTS  ?= 6
FORMATIONS ?= 500
HEARTBEAT  ?= 0 # Cluster.Heartbeat, for a busy machine

.PHONY: rollouts rollouts-ci manifests formations
rollouts: # processes that discover each other are scaled, replaced and killed under load; one that grows is killed at each step
	$(GO) test ./rollout -tags campaign -count=1 -timeout 2h -v -rollouts $(ROLLOUTS) -accidents $(ACCIDENTS) -growth 1 -heartbeat $(HEARTBEAT)
rollouts-ci: # once each: a kill during the drain, and connections that go silent
	$(GO) test ./rollout -tags campaign -count=1 -run 'DNS|KilledWhileDraining|ConnectionsGoSilent' -accidents 1 -heartbeat $(HEARTBEAT)
manifests: # of examples/kubernetes, against the types of the Kubernetes API; and the build of its Dockerfile
	$(GO) test -C ../examples/kubernetes . -count=1 -tags manifests
formations: # simulated nodes start at once and form one cluster; with a planted mistake, two
	$(GO) test -C system/sim . -count=1 -timeout 2h -run TestFormation -seed $(SEED) -formations $(FORMATIONS) -mutants 1

## Backups

LOSSES      ?= 10
DEPLOYMENTS ?= 10

# The drills mostly wait, so they run at the same time. Without CHRONOS_RCLONE, their backups are in a directory.
DRILL = $(GO) test -C system/drill . -count=1 -timeout 1h -v -parallel 4

.PHONY: drill backups restore-cost backup-cost backup-lateness

drill: # processes without a volume are deployed and killed under load: one, a cluster, and a single replica
	$(DRILL) -losses $(LOSSES) -deployments $(DEPLOYMENTS)

backups: # a real S3 server that fails, kills at each request, and many random states that carry on
	$(GO) test -C ../backup/s3store . -count=1 -timeout 30m -v
	CHRONOS_LONG_TESTS=1 $(GO) test ../raftfsm/internal/machine -count=1 -timeout 30m -run 'TestCarryOn$$' -carry-on 200

restore-cost: # time and memory of Restore and Backup, with HISTORY records
	$(GO) test ./operation -count=1 -timeout 30m -v -run TestRestoreCost -restore-records $(HISTORY)

CUSTOMERS ?= 200000
backup-cost: # size of a backup, and time of Backup and Restore, with a reminder for each of CUSTOMERS
	$(GO) test ./operation -count=1 -timeout 1h -v -run TestCostPerCustomer -customers $(CUSTOMERS)

backup-lateness: # how late jobs start without backups, and while one of HISTORY records follows the other
	$(GO) test ./operation -count=1 -timeout 30m -v -run TestBackupLateness -restore-records $(HISTORY)

## A program's database

TRANSACTIONS ?= 10000

# The three databases mostly wait, so they run at the same time.
OUTBOX = CHRONOS_TEST_SEED=$(SEED) $(GO) test -C ../examples/outbox ./campaign -tags campaign -count=1 -timeout 2h -v -parallel 3

.PHONY: outbox outbox-ci outbox-mysql
outbox: # TRANSACTIONS on each of SQLite, PostgreSQL and MariaDB, while groups are canceled and erased, relays are killed and the database restarts
	$(OUTBOX) -transactions $(TRANSACTIONS)
outbox-ci: # each kind of fault once
	$(OUTBOX) -transactions 600
outbox-mysql: # the relay's tests and the campaign on MySQL itself; CHRONOS_MYSQLD names its mysqld
	@: $${CHRONOS_MYSQLD:?name the mysqld of MySQL, or run .ci/nightly mysql}
	$(GO) test -C ../examples/outbox . ./relaytest -count=1 -timeout 30m -run '/^mysql$$'
	$(OUTBOX) -run '/^mysql$$' -transactions $(TRANSACTIONS)

## A service

# MINUTE is how long a minute of the alert rules takes, and PACE multiplies the traffic.
MINUTE ?= 2s
PACE   ?= 3

WEEK = CHRONOS_TEST_SEED=$(SEED) $(GO) test -C system/week . -count=1 -timeout 2h -v -tags week

.PHONY: week guest
week: # examples/shop goes through eight troubles in a random order, on SQLite and on PostgreSQL; then with planted mistakes
	$(WEEK) -run 'TestWeek|TestControl' -minute $(MINUTE) -pace $(PACE) -random $(WEEKFLAGS)
guest: # the shop with payloads of 1 to 200 KB, in 256 MiB on a volume of 1 GiB, alone and as three nodes; needs root
	$(WEEK) -run TestGuest -exec 'unshare --mount' $(WEEKFLAGS)

.PHONY: field pause-cost
field: # how the findings judge healthy services and incidents that are modeled on other projects
	$(GO) test ./findings/field -tags campaign -count=1 -timeout 1h -v

BILLS ?= 1000000
pause-cost: # a pause across one due time of BILLS customers and its end, beside their ordinary run
	$(GO) test ./billing -tags campaign -count=1 -timeout 2h -v -run TestCostOfAPause -customers $(BILLS)

## Upgrades

# PREVIOUS is the last release, or a later commit; system/stored has the data of earlier ones. NEXT is a commit that
# "compare" takes in place of this tree. With 60 STORIES or more, it also plays the seeds 1 to 60, which must show each
# intended difference. Every sixth seed also has a story of three nodes.
PREVIOUS ?= 4b6e541
NEXT     ?=
STORIES  ?= 400

UPGRADE = CHRONOS_TEST_SEED=$(SEED) $(GO) test ./upgrade -tags campaign -count=1 -timeout 2h -v -previous $(PREVIOUS)

.PHONY: compare compare-control upgrade upgrade-ci enqueue
compare: # a program sees the same with the commit PREVIOUS and with this tree, in STORIES stories from SEED on
	$(UPGRADE) -run 'TestStories$$' -stories $(STORIES) -next '$(NEXT)'
compare-control: # the stories find mistakes that are planted in that commit
	$(UPGRADE) -run TestControl -stories 60
upgrade: # from the commit PREVIOUS to this tree and back, under load: three processes one by one, and one alone
	$(UPGRADE)
upgrade-ci: # without the restores and the kills amid flushes of "upgrade"; and a "compare" with each theme, which shares its build
	$(UPGRADE) -run 'Test(Cluster|OneProcess)ThereAndBack|TestStories$$' -stories 10
enqueue: # a client enqueues 10,000 items while three processes of that commit are upgraded, and then their leader is killed
	$(GO) test -C system/client . -count=1 -timeout 20m -v -tags processes -run TestProcesses -previous $(PREVIOUS)

## Simulated clusters

# SEEDS is the number of seeds from SEED on, and further ones follow until FOR has passed. Each runs
# COUNT times, because a seed gives the same plan but not the same run. HOURS is the simulated
# length; 0 takes that of the seed's profile.
SEEDS ?= 10
FOR   ?= 0
COUNT ?= 1
HOURS ?= 0

SIM = $(GO) test -C system/sim . -count=1 -timeout 24h -v -seed $(SEED)

.PHONY: sim sim-batches sim-mutants sim-mutants-quick

sim:
	$(SIM) -run 'TestSim$$' -batches -seeds $(SEEDS) -repeat $(COUNT) -profile '' -hours $(HOURS) -for $(FOR) $(SIMFLAGS)
sim-batches: # with only the BatchQueues
	$(SIM) -run 'TestBatches$$' -seeds $(SEEDS) -repeat $(COUNT) -profile '' -hours $(HOURS) -for $(FOR) $(SIMFLAGS)

sim-mutants: # the simulation must catch each planted mistake
	$(SIM) -run 'TestMutants$$' -mutants 20
sim-mutants-quick: # those that a short simulation catches, each with the seed that does
	$(SIM) -run 'TestMutants$$' -mutants 3 -quick

## Random input

EXPRESSIONS ?= 50
FUZZTIME    ?= 60s

.PHONY: oracle replay fuzz

oracle: # schedules against brute force: EXPRESSIONS at every transition of every zone
	CHRONOS_LONG_TESTS=1 $(GO) test ../internal/schedule -count=1 -timeout 4h -v -run TestOracle -oracle $(EXPRESSIONS) -seed $(SEED)
replay: # the state machine's random logs, much longer than in "make test"
	CHRONOS_LONG_TESTS=1 $(GO) test ../raftfsm/internal/machine -timeout 30m -replay 1500

fuzz: # every fuzz target for FUZZTIME; "make test" runs their committed inputs
	../.ci/fuzz $(FUZZTIME)

## Benchmarks beside other schedulers: see docs/performance.md

# PEERS has the flags of system/bench/peers, such as "-count 3 -postgres URL -redis ADDR".
PEERS     ?=
BENCHTIME ?= 1s

.PHONY: bench-peers bench-peers-short bench-rates bench-late everyday everyday-slow bench-outbox bench-signals bench-batches quiet figures

bench-peers:
	$(GO) test -C system/bench -run '^$$' -bench . -benchmem -benchtime $(BENCHTIME) .
	$(GO) run -C system/bench ./peers $(PEERS)
bench-peers-short: # shows that every case still works
	$(MAKE) bench-peers BENCHTIME=20ms PEERS=-short

bench-rates: # the highest rates, each for a minute: a queue that is filled in batches, and single triggers
	GO=$(GO) system/bench/with-servers -case '^(queue|rate)$$' -engine '^(chronos|chronos-trigger|river)$$' -count 3 $(PEERS)
bench-late: # the delay of 10,000 jobs each second, in the first seconds of a process; without servers
	$(GO) run -C system/bench ./peers -case '^late-many$$' -engine '^(chronos|robfig)$$' -warm 1s -late 6s -count 5 $(PEERS)

everyday: # a small service's queue beside River and asynq, on a PostgreSQL and a Redis of its own
	GO=$(GO) system/bench/with-servers -case everyday -count 3 $(PEERS)
everyday-slow: # one node and three, with 2 ms more for each sync; the goals that it prints are those of a fast disk
	GO=$(GO) system/bench/with-servers -slow-disk -case 'everyday(-three)?$$' -count 3 $(PEERS)

bench-outbox: # the outbox beside River's InsertTx, on one PostgreSQL: the call, the time to a handler's start, and a backlog
	GO=$(GO) system/bench/with-servers -case '^outbox' -count 3 $(PEERS)

bench-signals: # signalled workflows a second, beside DBOS's Recv and Send
	GO=$(GO) system/bench/with-servers -case '^signals$$' -count 3 $(PEERS)

bench-batches: # a BatchQueue's items a second, beside a plain queue's; without servers
	$(GO) run -C system/bench ./peers -case '^batches$$' -count 3 $(PEERS)

# CALLS has the flags of system/bench/calls, such as "-sizes 50000,500000 -run search".
CALLS ?=

.PHONY: bench-calls
bench-calls: # each feature through Go, the client, the HTTP API and the command, on a state and on one ten times as large
	command=$$(mktemp) && trap "rm $$command" EXIT && $(GO) build -C ../cmd/chronos -o $$command . && \
		$(GO) run -C system/bench ./calls -command $$command $(CALLS)

# The data is not in /tmp, which is often in memory, where no writes are counted.
quiet: # what a nearly idle service writes and computes, beside River on SQLite; seven minutes, without servers
	TMPDIR=$${TMPDIR:-/var/tmp} $(GO) run -C system/bench ./peers -case '^quiet' $(PEERS)

# One run gives the figures of docs/performance.md that name no other command, so that they can be compared with each other.
FIGURES = GO=$(GO) system/bench/with-servers -warm 2s -late 5s -one 5s -put 2s -empty 5s -trickle 15s

figures: bench-rates bench-late everyday everyday-slow bench-outbox bench-signals bench-batches quiet backup-cost
	../.ci/host-cost
	$(FIGURES) -count 3 -case '^(put-one|put-many)$$' -engine '^(chronos|river|asynq)$$'
	GO=$(GO) system/bench/with-servers -slow-disk -put 2s -count 3 -case '^put-one$$' -engine '^(chronos|river)$$'
	$(FIGURES) -count 3 -case '^(late-one|late-many|empty)$$' -engine '^(chronos|robfig|gocron|nothing)$$'
	$(FIGURES) -count 3 -case '^workflows$$'
	$(FIGURES) -case '^day31$$' -customers 10000
	$(FIGURES) -case '^(trickle|day31|schedules)$$'
	$(FIGURES) -case '^mails$$' # these two come last, because a missed goal for memory ends the run
	$(MAKE) memory
