package store

import (
	"bytes"
	"encoding/binary"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// The schedules of groups exist from feature level 7 on. Each has a record in groupschedules/, its payload in
// payloads/, and its next due time in the due index.

// SeriesID returns the name for the due times of a group's schedule. Without a group it returns the job's ID, which
// names those of the job's own schedule.
func SeriesID(job, group string) string {
	if group == "" {
		return job
	}
	return job + "\x00" + group
}

// SplitSeriesID is the reverse of SeriesID.
func SplitSeriesID(id string) (job, group string) {
	job, group, _ = strings.Cut(id, "\x00")
	return job, group
}

// IsGroupRun reports whether the schedule of a group has created an execution.
func IsGroupRun(x *Execution) bool { return x.Origin == Origin_ORIGIN_SCHEDULE && x.Group != "" }

// IsForDueTime reports whether an execution runs a due time of a schedule, on time or in a backfill.
func IsForDueTime(x *Execution) bool {
	return x.Origin == Origin_ORIGIN_SCHEDULE || x.Origin == Origin_ORIGIN_BACKFILL
}

// IsPlainRun reports whether an execution does the same work as each run of its job's own schedule. The record of a
// success cannot tell, because it has lost its payload.
func IsPlainRun(x *Execution) bool {
	return x.Group == "" && !x.HasPayload && x.Origin != Origin_ORIGIN_BACKFILL
}

// IsRunOf reports whether a run belongs to the schedule in a group's record, even if that is removed. g may be nil.
func IsRunOf(g *GroupSchedule, exec string, x *Execution) bool {
	switch {
	case x.ScheduleCreatedAt != 0:
		return x.ScheduleCreatedAt == g.GetCreatedAt()
	case g.GetRemoved():
		return g.CreatedAt <= x.CreatedAt
	}
	return !HasLeft(g, exec, x)
}

// MustPassTo reports whether a run belongs to a former schedule of its group, but would start with the payload of g, which
// has replaced that of the former. g may be nil.
func MustPassTo(g *GroupSchedule, exec string, x *Execution) bool {
	return g != nil && !x.PayloadKept && g.State.Generation == KeyGeneration(exec) && !IsRunOf(g, exec, x)
}

// sharedPayloadMark begins the key of a payload that the runs of a schedule share. No key of an execution begins so.
const sharedPayloadMark = "~"

// SharedPayloadKey returns the key under which a group's schedule has its payload, in place of the key of an
// execution. The keys of its runs have the same generation.
func SharedPayloadKey(generation uint64) string {
	return sharedPayloadMark + strconv.FormatUint(generation, 36)
}

// isSharedPayload reports whether a key of payloads/ belongs to the schedule of a group.
func isSharedPayload(key []byte) bool { return bytes.Contains(key, []byte("\x00"+sharedPayloadMark)) }

// PayloadKeyOf returns the key under which an execution has its payload, if that is not its job's.
func PayloadKeyOf(exec string, x *Execution) string {
	if IsGroupRun(x) && !x.PayloadKept {
		return SharedPayloadKey(KeyGeneration(exec))
	}
	return exec
}

// GroupSchedule reads groupschedules/{job}/{group}, even if the schedule is removed.
func (r records) GroupSchedule(job, group string) (*GroupSchedule, error) {
	return read[GroupSchedule](r.src, r.tempKey(prefixGroupSchedules, job, group))
}

// GroupScheduleWithEnd is GroupSchedule, but returns nil for a record that has neither an end nor a lapse. Nodes ask before
// each run, so it does not decode those.
func (r records) GroupScheduleWithEnd(job, group string) (*GroupSchedule, error) {
	const timingField, lapsesField = 2, 30
	value, err := r.src.value(r.tempKey(prefixGroupSchedules, job, group))
	if err != nil || value == nil {
		return nil, err
	}
	for fields := value[codec.EnvelopeSize:]; len(fields) > 0; {
		number, _, size := protowire.ConsumeField(fields)
		if size < 0 || number == lapsesField || (number == timingField && bytes.Contains(fields[:size], []byte("until="))) {
			return r.GroupSchedule(job, group)
		}
		fields = fields[size:]
	}
	return nil, nil
}

// PutGroupSchedule writes groupschedules/{job}/{group}.
func (t *Tx) PutGroupSchedule(job, group string, g *GroupSchedule) error {
	key := t.tempKey(prefixGroupSchedules, job, group)
	if g.State.Active == 0 {
		return t.putUncached(key, g)
	}
	return t.Put(key, g)
}

// DeleteGroupSchedule removes groupschedules/{job}/{group}.
func (t *Tx) DeleteGroupSchedule(job, group string) error {
	return t.Delete(t.tempKey(prefixGroupSchedules, job, group))
}

// ScheduledGroups lists up to limit groups of a job that have a record in groupschedules/, in the order of their
// names. It begins after a name.
func (r records) ScheduledGroups(job, after string, limit int) (groups []string, err error) {
	prefix := jobPrefix(prefixGroupSchedules, job)
	var start []byte // nil lets the store begin at the floor
	if after != "" {
		start = []byte(string(prefix) + after + "\x00")
	}
	err = r.src.Scan(prefix, start, func(key []byte, _ func(Message) error) (bool, error) {
		groups = append(groups, string(key[len(prefix):]))
		return len(groups) < limit, nil
	})
	return groups, err
}

// NextJobWithGroupSchedule returns the first job after an ID that has a record in groupschedules/, "" if there is none.
func (r *Reader) NextJobWithGroupSchedule(after string) (job string, err error) {
	return r.nextJobWith(prefixGroupSchedules, after+"\x00")
}

// ExecutionsOfGroup calls fn with the executions of a group in one job, earliest first, from a due time on. It finds
// only those that the query index covers.
func (r *Reader) ExecutionsOfGroup(job, group string, from int64, fn func(exec string, x *Execution) (bool, error)) error {
	prefix := appendNamePrefix(nil, ByGroup, []byte(group))
	start := binary.BigEndian.AppendUint64(bytes.Clone(prefix), orderedTime(from))
	return r.Scan(prefix, start, func(key []byte, _ func(Message) error) (bool, error) {
		at := Position(key[len(prefix):])
		if at.Job() != job {
			return true, nil
		}
		x, err := r.Execution(job, at.Exec())
		if x == nil {
			return false, err
		}
		return fn(at.Exec(), x)
	})
}

// UpdatePauseEnd sets g.PausedThrough after a read. A resume of the job cannot visit its groups, so each learns of it
// here. ofJob is the job's state.
func UpdatePauseEnd(g *GroupSchedule, policies *Definition, ofJob *Schedule, now int64) {
	if g.JobPausedThrough != ofJob.PausedThrough {
		g.JobPausedThrough = ofJob.PausedThrough
		if wasKept := ofJob.OwedKeptThrough != 0 && Owes(policies, g.Timing.Schedule, g.Timing.FixedDelay); !wasKept {
			g.PausedThrough = max(g.PausedThrough, ofJob.PausedThrough)
		}
		g.FirstSkipped = 0
	}
	// The first due time after a pause is at least a fixed delay later.
	isBeyondPause := g.State.NextDue == 0 || g.State.NextDue > g.PausedThrough+g.Timing.FixedDelay
	isFromFastClock := g.PausedThrough > now+minute
	if isBeyondPause || isFromFastClock {
		g.PausedThrough = 0
	}
}

// HasGroupSeries reports whether groups have, or have had, schedules in a job.
func HasGroupSeries(st *Schedule) bool {
	return st.GetGroupSchedules() > 0 || st.GetHadGroupSchedules()
}
