# golangci-lint v2. Run it with "make lint"; its version is pinned in .ci/tools/go.mod.
version: "2"

run:
  timeout: 30m # in .ci/run it yields to the tests, which can take all of the processor for ten minutes
  build-tags: [campaign, week] # the tests that only test/Makefile runs

linters:
  default: none
  enable:
    - asciicheck      # only ASCII in identifiers
    - bidichk         # no invisible characters that turn the text around
    - bodyclose       # HTTP bodies are closed
    - copyloopvar
    - depguard        # see below
    - durationcheck   # no duration times duration
    - errcheck
    - errorlint       # errors.Is and errors.As instead of == and type assertions
    - forbidigo       # see below
    - gochecknoinits  # no init: a library does nothing before it is called
    - gocritic
    - govet
    - ineffassign
    - misspell
    - nilerr
    - noctx           # HTTP requests carry a context
    - nolintlint      # an exception names its linter and its reason
    - revive          # exported things have comments
    - staticcheck
    - unused
    - wastedassign

  settings:
    # TestDesignTree checks the order of imports in docs/design.md#files-and-folders. These rules are stricter. Tests may
    # import what they like, but the engines stay behind their packages there, too.
    depguard:
      rules:
        no-std-log:
          list-mode: lax
          files: ["$all"]
          deny:
            - pkg: log$
              desc: the library logs through log/slog and Options.Logger
        badger:
          list-mode: lax
          files: ["$all", "!**/store/**"]
          deny:
            - pkg: github.com/dgraph-io/badger
              desc: only store knows Badger
            - pkg: github.com/dgraph-io/ristretto
              desc: only store knows Badger
        raft:
          list-mode: lax
          files: ["$all", "!**/raftfsm/**"]
          deny:
            - pkg: github.com/hashicorp/raft
              desc: only raftfsm knows Raft
            - pkg: github.com/hashicorp/go-hclog
              desc: only raftfsm knows Raft
            - pkg: go.etcd.io/bbolt
              desc: only raftfsm knows Raft's log store
        gronx:
          list-mode: lax
          files: ["$all", "!**/internal/schedule/**", "!**/bench/**"]
          deny:
            - pkg: github.com/adhocore/gronx
              desc: only internal/schedule knows gronx
        client:
          list-mode: strict # a process that only enqueues gets no dependency, not even through tests
          files: ["**/chronosclient/**"]
          allow:
            - $gostd
            - github.com/chronos-go/chronos/chronosclient
        published:
          list-mode: lax
          files:
            - "**/backup/agestore/**"
            - "**/backup/s3store/**"
            - "**/chronoshttp/**"
            - "**/cmd/chronos/**"
            - "**/gocronlock/**"
            - "**/jobfile/yaml/**"
            - "**/otel/**"
            - "**/prometheus/**"
            - "!$test"
          allow:
            - github.com/chronos-go/chronos/internal/apijson$
            - github.com/chronos-go/chronos/internal/backups$
            - github.com/chronos-go/chronos/internal/base/sleep$
            - github.com/chronos-go/chronos/internal/bridge$
            - github.com/chronos-go/chronos/internal/disk$
            - github.com/chronos-go/chronos/internal/findings$
            - github.com/chronos-go/chronos/internal/ledger$
            - github.com/chronos-go/chronos/internal/metrics$
            - github.com/chronos-go/chronos/internal/schedule$
            - github.com/chronos-go/chronos/internal/tracing$
          deny:
            - pkg: github.com/chronos-go/chronos/internal
              desc: other modules reach the inside of a scheduler only through internal/bridge
        leaves:
          list-mode: lax
          files: ["**/dispatch/**", "**/raftfsm/mesh/**", "!$test"]
          allow:
            - github.com/chronos-go/chronos/internal/base
          deny:
            - pkg: github.com/chronos-go/chronos
              desc: of the module, dispatch and raftfsm/mesh import only the packages in internal/base
        engines:
          list-mode: lax
          files: ["**/raftfsm/**", "**/store/**", "!$test"]
          deny:
            - pkg: github.com/chronos-go/chronos/internal/schedule
              desc: the proposer evaluates schedules, and puts the resulting times into the command
        mesh:
          list-mode: lax
          files: ["**/raftfsm/mesh/**"]
          deny:
            - pkg: github.com/hashicorp
              desc: raftfsm/mesh carries bytes between nodes and knows no Raft
        machine:
          list-mode: strict # the same entries must lead to the same bytes on every node
          files: ["**/raftfsm/internal/machine/**", "!$test"]
          allow:
            - cmp
            - bytes
            - context
            - errors
            - fmt
            - maps
            - math$
            - slices
            - sort
            - strconv
            - strings
            - sync$
            - google.golang.org/protobuf
            - github.com/chronos-go/chronos/store
            - github.com/chronos-go/chronos/raftfsm/internal/command
            - github.com/chronos-go/chronos/raftfsm/internal/machine/notable
            - github.com/chronos-go/chronos/raftfsm/internal/machine/tally
        notable:
          list-mode: strict # it gets the command, and never calls the state machine back
          files: ["**/machine/notable/**", "!$test"]
          allow:
            - cmp
            - slices
            - google.golang.org/protobuf/proto
            - github.com/chronos-go/chronos/raftfsm/internal/command
            - github.com/chronos-go/chronos/store$
        tally:
          list-mode: strict # it knows records, and no command
          files: ["**/machine/tally/**", "!$test"]
          allow:
            - cmp
            - errors
            - maps
            - slices
            - strings
            - google.golang.org/protobuf/proto
            - github.com/chronos-go/chronos/store$
        votes:
          list-mode: strict # pure functions: no network and no Raft
          files: ["**/raftfsm/internal/votes/**", "!$test"]
          allow:
            - cmp
            - slices
            - time
        upkeep:
          list-mode: strict # it knows neither Raft nor the members, and asks its node through upkeep.Node
          files: ["**/raftfsm/internal/upkeep/**", "!$test"]
          allow:
            - cmp
            - context
            - errors
            - fmt
            - hash/fnv
            - log/slog
            - slices
            - strings
            - sync
            - time
            - google.golang.org/protobuf/proto
            - github.com/chronos-go/chronos/internal/disk$
            - github.com/chronos-go/chronos/internal/base/logonce
            - github.com/chronos-go/chronos/internal/base/sleep
            - github.com/chronos-go/chronos/internal/disk/duties
            - github.com/chronos-go/chronos/raftfsm/internal/command
            - github.com/chronos-go/chronos/raftfsm/internal/history
            - github.com/chronos-go/chronos/raftfsm/internal/rewrite
            - github.com/chronos-go/chronos/raftfsm/internal/space
            - github.com/chronos-go/chronos/raftfsm/internal/storage$
            - github.com/chronos-go/chronos/store$
        rewrite:
          list-mode: strict # it knows files, and neither commands nor records
          files: ["**/raftfsm/internal/rewrite/**", "!$test"]
          allow:
            - context
            - log/slog
            - sync/atomic
            - time
            - github.com/chronos-go/chronos/internal/base/sleep
            - github.com/chronos-go/chronos/raftfsm/internal/space
            - github.com/chronos-go/chronos/raftfsm/internal/storage$
        link:
          list-mode: strict # it carries requests, and knows neither commands nor the state machine
          files: ["**/raftfsm/internal/link/**", "!$test"]
          allow:
            - $gostd
            - github.com/hashicorp/go-hclog
            - github.com/hashicorp/raft$
            - github.com/chronos-go/chronos/internal/base/aligned
            - github.com/chronos-go/chronos/internal/base/cpulag
            - github.com/chronos-go/chronos/internal/base/sleep
            - github.com/chronos-go/chronos/raftfsm/internal/storage
            - github.com/chronos-go/chronos/raftfsm/mesh
            - github.com/chronos-go/chronos/store$
        autobackup:
          list-mode: strict # it knows no definitions, events or rollouts, and asks the scheduler through autobackup.Node
          files: ["**/internal/backups/autobackup/**", "!$test"]
          allow:
            - context
            - errors
            - fmt
            - io$
            - log/slog
            - sync$
            - time
            - github.com/chronos-go/chronos/backup$
            - github.com/chronos-go/chronos/internal/backups$
            - github.com/chronos-go/chronos/internal/errs
            - github.com/chronos-go/chronos/internal/disk/duties
            - github.com/chronos-go/chronos/internal/backups/restore
            - github.com/chronos-go/chronos/raftfsm$
            - github.com/chronos-go/chronos/store$
        steps:
          list-mode: strict # it knows one attempt, and asks the scheduler through steps.Node
          files: ["**/internal/agent/steps/**", "!$test"]
          allow:
            - cmp
            - context
            - encoding/json
            - errors
            - fmt
            - reflect
            - slices
            - strings
            - sync$
            - time
            - unicode$
            - google.golang.org/protobuf/proto
            - github.com/chronos-go/chronos/dispatch$
            - github.com/chronos-go/chronos/internal/errs
            - github.com/chronos-go/chronos/internal/agent/storederr
            - github.com/chronos-go/chronos/internal/agent/typedjson
            - github.com/chronos-go/chronos/store$
        typedjson:
          list-mode: strict # it knows types and JSON, and nothing of the scheduler
          files: ["**/internal/agent/typedjson/**", "!$test"]
          allow:
            - bytes
            - cmp
            - encoding
            - errors
            - fmt
            - iter
            - reflect
            - slices
            - strings
        leader:
          list-mode: lax
          files: ["**/internal/agent/leader/**", "**/internal/findings/overdue/**", "**/internal/findings/logging/**", "!$test"]
          deny:
            - pkg: github.com/chronos-go/chronos/internal/agent
              desc: internal/agent starts the leader's work, and nothing imports back
            - pkg: github.com/chronos-go/chronos/dispatch
              desc: these packages run no attempts

    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.Closer).Close
        - (*os.File).Close

    errorlint:
      errorf: false # %v where a cause must not leak into errors.Is

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^os\.Exit$
          msg: a library does not end its host
        - pattern: ^badger\.Txn\.(Get|NewIterator|NewKeyIterator)$
          msg: read through store/internal/badgerfix, because Badger may lack a memtable for a moment
        - pattern: ^(print|println)$
          msg: use log/slog
        - pattern: ^fmt\.Print(f|ln)?$
          msg: use log/slog

    gocritic:
      disabled-checks:
        - ifElseChain
        - singleCaseSwitch

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-strings
        - name: errorf
        - name: exported
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: unexported-return
        - name: var-declaration

    staticcheck:
      checks: [all, -QF1001, -QF1002, -QF1008, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]

  exclusions:
    generated: strict # "Code generated ... DO NOT EDIT."
    presets: [std-error-handling]
    rules:
      - path: (^|/)examples/.*main\.go$
        linters: [forbidigo, noctx]
      - path: (^|/)cmd/chronos/main\.go$ # a program may end itself
        linters: [forbidigo]
      - path: store/internal/badgerfix/ # it alone reads from Badger
        linters: [forbidigo]
      - path: (^|/)test/faults/ # programs of the fault tests
        linters: [forbidigo, noctx]
      - path: backup/agestore/ # users have X25519 keys, and backups that only those open
        linters: [staticcheck]
        text: 'SA1019: filippo\.io/age\.(ParseRecipients|GenerateX25519Identity) '
      - path: (^|/)store/ # S2 is part of a stored form
        linters: [staticcheck]
        text: 'SA1019: github\.com/klauspost/compress/s2\.Encode '
      - path: _test\.go$
        linters: [bodyclose, errcheck, errorlint, forbidigo, gocritic, noctx, revive]

formatters:
  enable: [gofmt]
  exclusions:
    generated: strict
