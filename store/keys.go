package store

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// Key prefixes. A zero byte ends a job ID, which contains none. The parts after it have a fixed
// width or come last, so that keys sort as their parts do.
const (
	prefixJobs            = "jobs/"           // jobs
	prefixVersions        = "versions/"       // definitions that jobs have had
	prefixSchedule        = "schedule/"       // how far each job has come
	prefixExecutions      = "executions/"     // the ledger
	prefixLocks           = "locks/"          // attempts on nodes; see lock_set.go
	prefixHeld            = "held/"           // locks that the program has acquired
	prefixPlaces          = "places/"         // slots and rates of concurrency keys
	prefixDue             = "due/"            // index of what is due, by time
	prefixTicks           = "ticks/"          // the part of that index for crowds; see tick_set.go
	prefixActive          = "active/"         // index of active and buffered executions, by job
	prefixWaiting         = "waiting/"        // queues of executions
	prefixSweeps          = "sweeps/"         // changes that have yet to reach all active executions of a job
	prefixGroups          = "groups/"         // counts of groups of triggers
	prefixMembers         = "members/"        // index of unfinished and unsuccessful executions, by group
	prefixGroupPauses     = "grouppauses/"    // pauses of groups
	prefixAllJobsPauses   = "allpauses/"      // pauses of groups in all jobs
	prefixGroupSchedules  = "groupschedules/" // schedules of groups
	prefixGroupSweeps     = "groupsweeps/"    // work on groups that later log entries continue
	prefixNodes           = "nodes/"          // sessions of nodes
	prefixResults         = "results/"        // answers to commands, for repeated ones
	prefixTriggers        = "keys/"           // idempotency keys of triggers
	prefixFormerKeys      = "formerkeys/"     // idempotency keys that triggers had before a replacement
	prefixBareKeys        = "bare/"           // idempotency keys whose executions were shed
	prefixPayloads        = "payloads/"       // payloads of triggers, and of the schedules of groups
	prefixLoading         = "loading/"        // exists while a backup is restored
	prefixBackups         = "backups/"        // which automatic backups are of this state
	prefixFollowers       = "followers/"      // who follows whom
	prefixEnds            = "ends/"           // ends that not all followers know yet
	prefixParents         = "parents/"        // ends that an execution follows
	prefixLogs            = "logs/"           // what attempts have logged
	prefixCheckpoints     = "checkpoints/"    // how far executions have come
	prefixAwaits          = "awaits/"         // the signals and lists of children that executions have
	prefixSignals         = "signals/"        // the values of signals
	prefixChildLists      = "childlists/"     // lists of children; see children.go
	prefixUnborn          = "unborn/"         // their triggers
	prefixChildren        = "children/"       // their members
	prefixWaitingTriggers = "later/"          // index of triggers that wait for their time
	prefixEndedTriggers   = "kept/"           // index of ended triggers, by their end
	prefixOwed            = "owed/"           // like kept/, for work that never ran and is owed
	prefixFailures        = "failures/"       // index of executions without success, by status
	prefixOrder           = "order/"          // query index: executions by due time, and jobs by condition
	prefixNamed           = "named/"          // query index: triggers by group and by idempotency key
	prefixIndexes         = "indexes/"        // how far indexes have come, and which events are gone
	prefixChanges         = "changes/"        // who changed a job, by job
	prefixChangeIndex     = "changed/"        // index of these changes, newest of all jobs last
	prefixErasures        = "erasures/"       // who erased how many executions
	prefixNotable         = "actions/"        // notable changes, such as deployments and bulk actions, by kind and time; not the creation of jobs
	prefixNotableLists    = "actiontotals/"   // counts of the notable changes
	prefixPruned          = "pruned/"         // up to when retention has removed executions
	prefixRetention       = "retention/"      // the limits of history that programs have set
	prefixFences          = "fences/"         // when rows of outboxes have last become void
	prefixBackfills       = "backfills/"      // how far backfills have come
	prefixKinds           = "kinds/"          // kinds of work, and what each has done
	prefixEvents          = "events/"         // what log entries have changed, by number
	prefixMeta            = "meta/"           // records of the store itself
)

// keyLoading is the key of the only record below loading/.
const keyLoading = prefixLoading + "restore"

// DueKind says what the planner has to do at the time of an entry of the due index.
type DueKind byte

// The kinds of due index entries.
const (
	DueTick     DueKind = 1 // the next due time of a schedule: Exec is its group, or empty for the job's own
	DueReady    DueKind = 2 // the next attempt of an execution
	DueDeadline DueKind = 3 // the last time at which an execution may start
	// From feature level 4 on.
	DueResume  DueKind = 4 // the end of a pause
	DueRate    DueKind = 5 // a concurrency key may start another attempt: Exec is the key, and Job is empty
	DueTrigger DueKind = 6 // the first trigger of a job that waits for its time
	// From feature level 9 on.
	DueExpiry DueKind = 7 // a waiting execution expires
	// From feature level 10 on.
	DueChildren DueKind = 8 // a list of children has work left: see ChildListEntry
	DueCall     DueKind = 9 // items of a job have waited long enough for others to share their call
)

var errKey = errors.New("malformed key")

func jobKey(id string) []byte      { return []byte(prefixJobs + id) }
func scheduleKey(id string) []byte { return []byte(prefixSchedule + id) }
func lockKey(id string) []byte     { return []byte(prefixLocks + id) }
func heldKey(name string) []byte   { return []byte(prefixHeld + name) }
func placesKey(key string) []byte  { return []byte(prefixPlaces + key) }
func nodeKey(id string) []byte     { return []byte(prefixNodes + id) }

// versionKey returns the key versions/{job}/{version}.
func versionKey(job string, version uint64) []byte {
	return binary.BigEndian.AppendUint64(jobPrefix(prefixVersions, job), version)
}

// executionKey returns the key executions/{job}/{exec}.
func executionKey(job, exec string) []byte {
	return append(jobPrefix(prefixExecutions, job), exec...)
}

// activeKey returns the key active/{job}/{exec}, in the index of unfinished executions.
func activeKey(job, exec string) []byte {
	return append(jobPrefix(prefixActive, job), exec...)
}

// triggerKey returns the key keys/{job}/{key}, for the idempotency key of a trigger.
func triggerKey(job, key string) []byte {
	return append(jobPrefix(prefixTriggers, job), key...)
}

// resultKey returns the key results/{index}, for the answers to the commands of a log entry.
func resultKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefixResults), index)
}

// jobPrefix returns {prefix}{job}\x00, with spare capacity for the rest of a key. The zero byte keeps
// a scan of job "a" from finding job "ab".
func jobPrefix(prefix, job string) []byte {
	return appendJobPrefix(make([]byte, 0, len(prefix)+len(job)+48), prefix, job)
}

func appendJobPrefix(key []byte, prefix, job string) []byte {
	key = append(key, prefix...)
	key = append(key, job...)
	return append(key, 0)
}

// orderedTime returns a time as a number whose big-endian bytes sort as the times do. timeOfKey
// reverses it.
func orderedTime(ns int64) uint64 { return uint64(ns) ^ 1<<63 }

// timeOfKey returns the Unix nanoseconds of a time in a key. It flips back the sign bit, which
// orderedTime flips so that negative times sort first.
func timeOfKey(ordered uint64) int64 { return int64(ordered ^ 1<<63) }

// dueKey returns the key due/{due time}{kind}{job}\x00{exec}.
func dueKey(at int64, kind DueKind, job, exec string) []byte {
	key := make([]byte, 0, len(prefixDue)+10+len(job)+len(exec))
	return appendDueKey(key, DueEntry{At: at, Kind: kind, Job: job, Exec: exec})
}

// appendDueKey appends due/{due time}{kind}{job}\x00{exec}.
func appendDueKey(key []byte, e DueEntry) []byte {
	key = append(key, prefixDue...)
	key = binary.BigEndian.AppendUint64(key, orderedTime(e.At))
	key = append(key, byte(e.Kind))
	key = append(key, e.Job...)
	key = append(key, 0)
	return append(key, e.Exec...)
}

// DueEntry is one entry of the due index.
type DueEntry struct {
	At   int64
	Kind DueKind
	Job  string
	Exec string
}

// parseDueKey splits a key of the due index: time (8 bytes), kind (1 byte), job, a zero byte, and
// exec.
func parseDueKey(key []byte) (DueEntry, error) {
	rest := key[len(prefixDue):]
	if len(rest) < 10 {
		return DueEntry{}, errKey
	}
	job, exec, ok := strings.Cut(string(rest[9:]), "\x00")
	if !ok {
		return DueEntry{}, errKey
	}
	return DueEntry{
		At:   timeOfKey(binary.BigEndian.Uint64(rest)),
		Kind: DueKind(rest[8]),
		Job:  job,
		Exec: exec,
	}, nil
}

// WaitingEntry is one execution that waits for a node with free capacity.
type WaitingEntry struct {
	Class string // the name of its queue: see QueueName
	Rank  int64
	Job   string
	Exec  string
}

// appendWaitingKey appends waiting/{class}\x00{rank}{job}\x00{exec}. The class names the queue, and
// the rank orders it.
func appendWaitingKey(key []byte, w WaitingEntry) []byte {
	key = binary.BigEndian.AppendUint64(appendJobPrefix(key, prefixWaiting, w.Class), orderedTime(w.Rank))
	key = append(key, w.Job...)
	key = append(key, 0)
	return append(key, w.Exec...)
}

// longQueue is the prefix of queue names for classes that are too long for a key. No class begins
// with it.
const longQueue = "long:"

// QueueName returns the name under which the store keeps an execution's queue. class is the queue's full
// name, such as "handler:mail". QueueName returns it unchanged, or its hash if the store key would be too
// long. That key also contains job and exec, so one class may be stored under both names.
func QueueName(class, job, exec string) string {
	// The key is waiting/{class}\x00{rank, 8 bytes}{job}\x00{exec}.
	if len(prefixWaiting)+len(class)+1+8+len(job)+1+len(exec) <= codec.MaxKey {
		return class
	}
	sum := sha256.Sum256([]byte(class))
	return longQueue + hex.EncodeToString(sum[:])
}

// IsLongQueue reports whether a queue's name is a hash, because the full name was too long for a key.
func IsLongQueue(name string) bool { return strings.HasPrefix(name, longQueue) }

// Before reports whether w comes before o in their queue.
func (w WaitingEntry) Before(o WaitingEntry) bool {
	return cmp.Or(cmp.Compare(w.Rank, o.Rank), cmp.Compare(w.Job, o.Job), cmp.Compare(w.Exec, o.Exec)) < 0
}

// parseWaitingKey splits the key waiting/{class}\x00{rank}{job}\x00{exec}. The class names the queue,
// and the rank (8 bytes) orders it.
func parseWaitingKey(key []byte) (WaitingEntry, error) {
	class, rest, ok := strings.Cut(string(key[len(prefixWaiting):]), "\x00")
	if !ok || len(rest) < 9 {
		return WaitingEntry{}, errKey
	}
	job, exec, ok := strings.Cut(rest[8:], "\x00")
	if !ok {
		return WaitingEntry{}, errKey
	}
	rank := timeOfKey(binary.BigEndian.Uint64([]byte(rest[:8]))) // a time, which priority may shift
	return WaitingEntry{Class: class, Rank: rank, Job: job, Exec: exec}, nil
}

// parseJobKey splits {prefix}{job}\x00{rest}.
func parseJobKey(prefix string, key []byte) (job, rest string, err error) {
	job, rest, ok := strings.Cut(string(key[len(prefix):]), "\x00")
	if !ok {
		return "", "", errKey
	}
	return job, rest, nil
}

// timeText encodes a time in the ID of an execution, as 13 characters that sort as the times do.
var timeText = base32.NewEncoding(timeDigits).WithPadding(base32.NoPadding)

const timeDigits = "0123456789abcdefghijklmnopqrstuv"

// ExecutionKey returns the key of an execution within its job: the due time, by which keys sort,
// and then its origin. An execution has the same key on every node and in every attempt.
func ExecutionKey(due int64, origin Origin, suffix string) string {
	text := timeInKey(due)
	return string(text[:]) + "-" + originLetter(origin) + suffix
}

// timeInKey returns the text with which the keys of a due time begin.
func timeInKey(due int64) (text [13]byte) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], orderedTime(due))
	timeText.Encode(text[:], b[:])
	return text
}

// ScheduledKey returns the key of a scheduled execution. The generation tells apart jobs that reuse an
// ID.
func ScheduledKey(due int64, generation uint64) string {
	return ExecutionKey(due, Origin_ORIGIN_SCHEDULE, strconv.FormatUint(generation, 36))
}

// KeyGeneration returns the job's generation, which tells apart jobs that reuse an ID, from the key of
// a scheduled execution. It returns 0 for other executions.
func KeyGeneration(exec string) uint64 {
	// KeyOccurrence cuts off the target node, if any. That leaves {due time}-s{generation in base 36}.
	_, rest, _ := strings.Cut(KeyOccurrence(exec), "-"+originLetter(Origin_ORIGIN_SCHEDULE))
	generation, err := strconv.ParseUint(rest, 36, 64)
	if err != nil {
		return 0
	}
	return generation
}

// targetMark separates a key from the node that an execution is for. No other part of a key
// contains it.
const targetMark = "@"

// TargetKey adds a node to the key of an execution, for a job that runs on every node. For "", which
// means any node, it returns the key itself.
func TargetKey(key, node string) string {
	if node == "" {
		return key
	}
	return key + targetMark + node
}

// KeyTarget returns the node that an execution is for, "" if it is for any.
func KeyTarget(exec string) string {
	_, node, _ := strings.Cut(exec, targetMark)
	return node
}

// KeyOccurrence returns a key without the node, which is the same for the executions of all nodes
// at one due time.
func KeyOccurrence(exec string) string {
	base, _, _ := strings.Cut(exec, targetMark)
	return base
}

// KeyIsOfFollower reports whether an execution key is that of a run after other jobs.
func KeyIsOfFollower(exec string) bool {
	_, rest, _ := strings.Cut(exec, "-")
	return strings.HasPrefix(rest, originLetter(Origin_ORIGIN_FOLLOW))
}

// KeyFloor returns a text that sorts before every key with this due time or a later one, and after
// all others.
func KeyFloor(due int64) string {
	text := timeInKey(due)
	return string(text[:])
}

// KeyDue returns the due time with which the key of an execution begins, false if the text is not such a
// key.
func KeyDue(key string) (int64, bool) {
	text, _, ok := strings.Cut(key, "-")
	if !ok || len(text) != 13 { // 8 bytes in base 32
		return 0, false
	}
	b, err := timeText.DecodeString(text)
	if err != nil || len(b) != 8 {
		return 0, false
	}
	return timeOfKey(binary.BigEndian.Uint64(b)), true
}

// KeyBackfill returns the ID of the backfill that has created the execution with a key, "" if none has.
func KeyBackfill(exec string) string {
	_, id, _ := strings.Cut(KeyOccurrence(exec), "-"+originLetter(Origin_ORIGIN_BACKFILL))
	return id
}

// originLetter returns the letter that stands for an origin in the key of an execution.
func originLetter(o Origin) string {
	switch o {
	case Origin_ORIGIN_TRIGGER:
		return "t"
	case Origin_ORIGIN_BACKFILL:
		return "b"
	case Origin_ORIGIN_FOLLOW:
		return "f"
	default:
		return "s"
	}
}

// checkpointKey returns the key checkpoints/{job}/{exec}.
func checkpointKey(job, exec string) []byte {
	return append(jobPrefix(prefixCheckpoints, job), exec...)
}

// checkpointPartKey returns the key checkpoints/{job}/{exec}/{part}. Parts count from 0.
func checkpointPartKey(job, exec string, part uint32) []byte {
	return binary.BigEndian.AppendUint32(append(checkpointKey(job, exec), 0), part)
}

// logsKey returns the key logs/{job}/{exec}.
func logsKey(job, exec string) []byte { return append(jobPrefix(prefixLogs, job), exec...) }

// appendBackfillKey appends backfills/{job}/{number}.
func appendBackfillKey(key []byte, job string, number uint64) []byte {
	return binary.BigEndian.AppendUint64(appendJobPrefix(key, prefixBackfills, job), number)
}

// numberAtEnd returns the number in the last eight bytes of a key, such as a version or the index of
// a log entry.
func numberAtEnd(key []byte) (uint64, error) {
	if len(key) < 8 {
		return 0, errKey
	}
	return binary.BigEndian.Uint64(key[len(key)-8:]), nil
}
