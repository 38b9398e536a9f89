package history

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// What the store adds to the IDs and the content of a record, roughly.
const (
	perRecord  = 32
	perBareKey = 175
)

// size is what executions take, in bytes.
type size struct {
	details int64 // outputs and logs
	records int64 // all else that goes with the records
	rest    int64 // the bare keys that stay
}

func (s size) total() int64 { return s.details + s.records }

func (s *size) add(one size, times int64) {
	s.details += times * one.details
	s.records += times * one.records
}

// sizeOf returns the size of an execution, with its attachments and its entries in indexes.
func sizeOf(r *store.Reader, job, exec string, x *store.Execution) (size, error) {
	entry := perRecord + len(job) + len(exec)
	details := len(x.Output)
	records := entry + x.SizeVT() - details + len(job) + len(exec) // the query index has its ID
	rest := 0
	var failed error
	attachment := func(m interface{ SizeVT() int }, err error) int {
		failed = cmp.Or(failed, err)
		return entry + m.SizeVT()
	}
	if x.HasLogs {
		details += attachment(r.Logs(job, exec))
	}
	if x.HasPayload || x.PayloadKept {
		records += attachment(r.Payload(job, exec))
	}
	if x.HasCheckpoint {
		records += attachment(r.Checkpoint(job, exec))
	}
	if x.HasAwaits {
		a, err := r.Awaits(job, exec)
		records += attachment(a, err)
		for _, s := range a.GetSignals() {
			records += int(s.Size)
		}
	}
	if x.ChildOf != 0 {
		records += entry
	}
	if x.ParentCount > 0 {
		failed = cmp.Or(failed, r.Parents(job, exec, 0, func(_ uint64, p *store.Parent) (bool, error) {
			records += entry + p.SizeVT()
			return true, nil
		}))
	}
	if x.InEndedTriggers || x.Status == store.Status_STATUS_PENDING {
		records += entry
	}
	if x.Group != "" {
		records += entry + len(x.Group)
	}
	if x.Key != "" {
		records += 2 * (entry + len(x.Key))
	}
	if store.HasLastingKey(x) {
		rest = sizeOfBareKey(job)
	}
	return size{details: int64(details), records: int64(records - rest), rest: int64(rest)}, failed
}

func sizeOfBareKey(job string) int { return perBareKey + 2*len(job) }

func sizeOfEvents(rec *store.Events) int64 { return int64(perRecord + rec.SizeVT()) }

// usageBesideLedger returns what a job keeps apart from its executions. It estimates the size of all schedules of
// groups from the first few.
func usageBesideLedger(r *store.Reader, id string, job *store.Job, st *store.Schedule) (u Usage, err error) {
	const schedulesSampled = 100
	u = Usage{Job: id, Paused: st.Paused, MayExpire: job.GetDefinition().GetExpires() > 0}
	u.Parts[Ended] = int64(st.BareKeys) * int64(sizeOfBareKey(id))
	if job.Version > 1 {
		err = r.Versions(id, 0, func(_ uint64, v *store.Version) (bool, error) {
			u.Parts[Versions] += int64(perRecord + len(id) + v.SizeVT())
			return true, nil
		})
	}
	if err != nil || st.GroupSchedules == 0 {
		return u, err
	}
	groups, err := r.ScheduledGroups(id, "", schedulesSampled)
	for _, group := range groups {
		g, err := r.GroupSchedule(id, group)
		if err != nil {
			return u, err
		}
		one := int64(2*(perRecord+len(id)+len(group))+g.SizeVT()) + int64(g.GetPayloadSize())
		u.Parts[Schedules] += one * int64(st.GroupSchedules) / int64(len(groups))
	}
	return u, err
}
