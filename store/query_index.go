package store

import (
	"bytes"
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// The query index finds executions and jobs without reading the others. From feature level 5 on, it has:
//
//   - Each execution, in exactly one packed set (order/). Unfinished executions have three sets: waiting,
//     waiting after a failed attempt, and assigned to a node. An attempt with a LockMode is in locks/ instead.
//     An ended execution is in the set of its status and of its delay, the time from its due time to its end.
//     Each set is in the order of due times, so a list merges the sets that it needs. The delays of a set say
//     at which due times it can have executions that ended within a period. Dismissed executions have
//     sets of their own, so that the search for the others does not pass them.
//   - Each execution with a group or an idempotency key under that name (named/).
//   - The jobs of each JobCondition in a packed set, and the numbers of jobs (indexes/queries).
//   - From level 6 on, the jobs of each kind of work, and its counts (kind_index.go).
//
// The index is a function of the records, which this file defines. A transaction derives its changes from those of
// the records (UpdateQueryIndex), so no writer of records has to know of it.

var keyQueryIndex = []byte(prefixIndexes + "queries")

// QueryIndex reads indexes/queries, which says how much the query index covers. It is nil until
// ExtendQueryIndex is called.
func (r records) QueryIndex() (*QueryIndex, error) { return read[QueryIndex](r.src, keyQueryIndex) }

// covers reports whether the query index has come as far as a record of executions/ or jobs/.
func covers(index *QueryIndex, key []byte) bool {
	return index != nil && (index.Complete || bytes.Compare(key, index.UpTo) <= 0)
}

// QueryIndexCovers reports whether the query index has come as far as an execution.
func QueryIndexCovers(index *QueryIndex, job, exec string) bool {
	return index.GetComplete() || (index != nil && covers(index, executionKey(job, exec)))
}

const minute = int64(60_000_000_000)

// A delayClass has the delays that begin at from, and are less than below.
type delayClass struct{ from, below int64 }

// delayClasses divides the delays twice: from firstDismissedClass on for dismissed executions, and before it for the
// others. Clocks differ, so slightly negative delays are common.
var delayClasses = [16]delayClass{
	{math.MinInt64, -minute}, {-minute, minute}, {minute, minute << 3}, {minute << 3, minute << 6}, {minute << 6, minute << 9},
	{minute << 9, minute << 12}, {minute << 12, minute << 15}, {minute << 15, minute << 18}, {minute << 18, math.MaxInt64},

	{math.MinInt64, -minute}, {-minute, minute << 3}, {minute << 3, minute << 6}, {minute << 6, minute << 9},
	{minute << 9, minute << 12}, {minute << 12, minute << 15}, {minute << 15, math.MaxInt64},
}

const firstDismissedClass = 9

// classOf returns the index in delayClasses for an ended execution.
func classOf(delay int64, dismissed bool) (class int) {
	if dismissed {
		class = firstDismissedClass
	}
	for delay >= delayClasses[class].below && delayClasses[class].below != math.MaxInt64 {
		class++
	}
	return class
}

// The high four bits of a setID are a status. The low ones are the class of the delay, or one of these.
const (
	setWaiting  = setID(Status_STATUS_PENDING) << 4
	setAssigned = setWaiting | 1
	setRetrying = setWaiting | 2
	setsOfJobs  = setID(0xf0) // with a JobCondition
)

// unknownStatus stands for all higher statuses, which only a forged record has. It has no sets for dismissed
// executions, because setLocks and setTicks have their IDs.
const unknownStatus = 14

// endedSet returns the set of the executions that ended with a status and a class of delay.
func endedSet(s Status, class int) setID {
	return setID(min(uint32(s), unknownStatus))<<4 | setID(class)
}

// NameKind says what kind of name a trigger is found by.
type NameKind byte

// The kinds of names.
const (
	ByGroup NameKind = 'g'
	ByKey   NameKind = 'k' // the idempotency key
)

// appendNamePrefix appends named/{kind}{length}{name}, which a Position follows. A name can contain any byte.
func appendNamePrefix(key []byte, kind NameKind, name []byte) []byte {
	key = append(append(key, prefixNamed...), byte(kind))
	return append(binary.AppendUvarint(key, uint64(len(name))), name...)
}

// indexedExecution is what the query index says about an execution. The zero value stands for no execution.
type indexedExecution struct {
	exists     bool
	set        setID
	wait       Wait
	due, delay int64
	token      uint64 // only in setLocks
	key, group []byte
	cell       cell
}

// indexedExecutionOf reads a stored execution, which may be nil, without decoding more than it needs.
func indexedExecutionOf(key, value []byte) (x indexedExecution) {
	if value == nil {
		return x
	}
	var status, endedAt, wait, setbacks, token, lockMode uint64
	var counted countedFields
	var dismissed bool
	_ = eachField(value[codec.EnvelopeSize:], func(num protowire.Number, n uint64, data []byte) bool {
		switch num {
		case executionDue:
			x.due = int64(n)
		case executionStatus:
			status = n
		case executionEndedAt:
			endedAt = n
		case executionWait:
			wait = n
		case executionToken:
			token = n
		case executionLockMode:
			lockMode = n
		case executionFailures, executionLosses:
			setbacks += n
		case executionIdemKey:
			x.key = data
		case executionDismissed:
			dismissed = n != 0 && status < unknownStatus
		case executionGroup:
			x.group = data
		default:
			counted.take(num, n)
		}
		// Stop early if possible: only unfinished executions have locks and kinds.
		return num < executionGroup || Wait(wait) != Wait_WAIT_NONE
	})
	x.wait = Wait(wait)
	x.cell = counted.cell(x.wait)
	const room = 32 // for times and separators
	if len(key)+max(len(x.key), len(x.group))+room > entryMax {
		x.key = nil
		x.group = nil
		if lockMode == 0 {
			return indexedExecution{}
		}
	}
	x.exists = true
	switch {
	case lockMode != 0:
		x.set = setLocks
		x.token = token
	case Status(status) != Status_STATUS_PENDING:
		x.delay = int64(endedAt) - x.due
		x.set = endedSet(Status(status), classOf(x.delay, dismissed))
	case x.wait == Wait_WAIT_ASSIGNED:
		x.set = setAssigned
	case setbacks > 0:
		x.set = setRetrying
	default:
		x.set = setWaiting
	}
	return x
}

// coveredBy returns the part of x that is indexed. That is all of x if the query index covers the execution's
// key. Otherwise it is at most the entry in setLocks, because that set is always complete.
func (x indexedExecution) coveredBy(index *QueryIndex, key []byte) indexedExecution {
	switch {
	case covers(index, key):
		return x
	case x.set == setLocks:
		x.key = nil
		x.group = nil
		return x
	}
	return indexedExecution{}
}

// sameEntry reports whether two states of an execution have the same entry in the same set.
func (x *indexedExecution) sameEntry(o *indexedExecution) bool {
	return x.exists == o.exists && x.set == o.set && x.due == o.due && x.delay == o.delay && x.token == o.token
}

// sameNames reports whether two states of an execution have the same keys in named/.
func (x *indexedExecution) sameNames(o *indexedExecution) bool {
	return x.due == o.due && bytes.Equal(x.key, o.key) && bytes.Equal(x.group, o.group)
}

// appendEntry appends {Position}\x00{delay}, the entry of the execution with a key of executions/.
func (x *indexedExecution) appendEntry(b, key []byte) []byte {
	if x.set == setLocks {
		return appendLockEntry(b, x.token, x.due, key)
	}
	return binary.AppendVarint(append(x.appendPosition(b, key), 0), x.delay)
}

func (x *indexedExecution) appendPosition(b, key []byte) []byte {
	job, exec, _ := bytes.Cut(key[len(prefixExecutions):], []byte{0})
	return appendPosition(b, x.due, job, exec)
}

// appendNameKeys appends the keys that the execution with a key of executions/ has in named/.
func (x *indexedExecution) appendNameKeys(keys [][]byte, key []byte) [][]byte {
	add := func(kind NameKind, name []byte) {
		if len(name) > 0 {
			keys = append(keys, x.appendPosition(appendNamePrefix(make([]byte, 0, len(name)+len(key)+16), kind, name), key))
		}
	}
	add(ByGroup, x.group)
	add(ByKey, x.key)
	return keys
}

// JobCondition is a condition by which the query index finds jobs.
type JobCondition uint8

// The conditions of jobs. A deleted job can only be active. That condition changes with each run, and so must not
// depend on a second record.
const (
	JobFailing JobCondition = iota // its newest execution has failed
	JobPaused
	JobActive // it has unfinished executions other than triggers that wait for their time
	JobRunsAtStart
	JobDeclared // it has an owner; not counted
	jobExists   // only counted
)

func (c JobCondition) set() setID { return setsOfJobs | setID(c) }

// jobConditions has a bit for each JobCondition.
type jobConditions uint8

func (cs jobConditions) has(c JobCondition) bool { return cs&(1<<c) != 0 }

// conditionsOfSchedule returns the conditions that a stored schedule, which may be nil, gives its job.
func conditionsOfSchedule(value []byte) jobConditions { return indexedScheduleOf(value).conditions }

// indexedSchedule is what the indexes need of a schedule state.
type indexedSchedule struct {
	conditions jobConditions
	packedTick int64 // the next due time if NextDueIsPacked is set, or else 0
}

// indexedScheduleOf reads a record of schedule/, which may be nil.
func indexedScheduleOf(value []byte) indexedSchedule {
	if value == nil {
		return indexedSchedule{}
	}
	return indexedScheduleIn(value[codec.EnvelopeSize:])
}

// indexedScheduleIn reads an encoded Schedule.
func indexedScheduleIn(state []byte) (s indexedSchedule) {
	var nextDue int64
	_ = eachField(state, func(num protowire.Number, n uint64, _ []byte) bool { // a field that is 0 is not stored
		switch num {
		case scheduleNextDue:
			nextDue = int64(n)
		case schedulePacked:
			s.packedTick = nextDue
		case scheduleFailures:
			s.conditions |= 1 << JobFailing
		case schedulePaused:
			s.conditions |= 1 << JobPaused
		case scheduleActive, scheduleBuffer, scheduleQueued, scheduleGrouped:
			s.conditions |= 1 << JobActive
		}
		return true
	})
	return s
}

// conditionsOfJob returns the conditions of a stored job, which may be nil, whose schedule has ofSchedule.
func conditionsOfJob(key, value []byte, ofSchedule jobConditions) jobConditions {
	if len(key) > entryMax {
		return 0
	}
	exists := value != nil
	own := jobConditions(1 << jobExists)
	if exists {
		_ = eachField(value[codec.EnvelopeSize:], func(num protowire.Number, _ uint64, data []byte) bool {
			if num == jobDefinition && runsAtStart(data) {
				own |= 1 << JobRunsAtStart
			}
			if num == jobDefinition && (&JobHead{def: data}).Label(ownerLabel) != nil {
				own |= 1 << JobDeclared
			}
			exists = num != jobDeleted
			return exists
		})
	}
	if !exists {
		return ofSchedule & (1 << JobActive)
	}
	return ofSchedule | own
}

// ownerLabel is chronos.OwnerLabel.
const ownerLabel = "chronos.owner"

// runsAtStart reads that field of an encoded Definition.
func runsAtStart(def []byte) (set bool) {
	_ = eachField(def, func(num protowire.Number, _ uint64, _ []byte) bool {
		set = num == definitionRunAtStart
		return !set
	})
	return set
}

// jobCounts has the number of jobs with each JobCondition.
type jobCounts [jobExists + 1]uint64

func countsOf(index *QueryIndex) jobCounts {
	return jobCounts{JobFailing: index.GetFailing(), JobPaused: index.GetPaused(), JobActive: index.GetActive(), JobRunsAtStart: index.GetRunAtStart(), jobExists: index.GetJobs()}
}

func (n jobCounts) storeIn(index *QueryIndex) {
	index.Failing = n[JobFailing]
	index.Paused = n[JobPaused]
	index.Active = n[JobActive]
	index.Jobs = n[jobExists]
	index.RunAtStart = n[JobRunsAtStart]
}
