package ledger

import (
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

// Obligations says what is to be done about work that never ran. The findings and the bulk repairs both ask it, so they
// agree. For consecutive records of one job, it reads the job once.
type Obligations struct {
	debtor store.Debtor
	end    scheduleend.End // of that job's own schedule
	pauses []store.Period  // of that job; nil until they are needed
}

// Of returns the obligation that a record has at present. Work that is not open any more is excused, and so is that of
// a job while it is missing from its program.
func (o *Obligations) Of(r *store.Reader, job, exec string, x *store.Execution) (store.Obligation, error) {
	if err := o.readJob(r, job); err != nil || store.IsRetired(o.debtor.Definition) {
		return store.Obligation_OBLIGATION_EXCUSED, err
	}
	if open, err := r.IsOpen(o.debtor, exec, x); err != nil || !open {
		return store.Obligation_OBLIGATION_EXCUSED, err
	}
	if ended, err := o.HasEnded(r, job, exec, x); err != nil || ended {
		return store.Obligation_OBLIGATION_EXCUSED, err
	}
	if backfilled, err := ReadBackfilled(r, job, x); err != nil || backfilled.HasAll(x) {
		return store.Obligation_OBLIGATION_EXCUSED, err
	}
	if x.Obligation == store.Obligation_OBLIGATION_UNKNOWN {
		return o.ofOlderRecord(r, x)
	}
	return x.Obligation, nil
}

// HasEnded reports whether a record is for a due time whose schedule was removed, or has got an end before it.
func (o *Obligations) HasEnded(r *store.Reader, job, exec string, x *store.Execution) (bool, error) {
	switch {
	case store.IsGroupRun(x):
		g, err := r.GroupSchedule(job, x.Group)
		return hasEndedInGroup(g, exec, x), err
	case store.IsForDueTime(x):
		err := o.readJob(r, job)
		return o.end.Excludes(x.Due), err
	}
	return false, nil
}

func hasEndedInGroup(g *store.GroupSchedule, exec string, x *store.Execution) bool {
	return store.HasLeft(g, exec, x) || scheduleend.OfGroup(g).Excludes(x.Due)
}

func (o *Obligations) readJob(r *store.Reader, id string) error {
	if o.debtor.Job == id {
		return nil
	}
	job, err := r.Job(id)
	if err != nil {
		return err
	}
	st, err := r.Schedule(id)
	if err != nil {
		return err
	}
	o.pauses = nil
	o.debtor, err = r.Debtor(id, job, st)
	o.end = scheduleend.OfJob(o.debtor.Definition)
	return err
}

// ofOlderRecord judges a record from below format 8 by the present state.
func (o *Obligations) ofOlderRecord(r *store.Reader, x *store.Execution) (store.Obligation, error) {
	owes, err := o.scheduleOwes(r, x)
	if err != nil {
		return store.Obligation_OBLIGATION_EXCUSED, err
	}
	onPurpose, err := o.mayBeOnPurpose(r, x)
	switch {
	case onPurpose || err != nil:
		return store.Obligation_OBLIGATION_EXCUSED, err
	case x.Origin == store.Origin_ORIGIN_SCHEDULE && owes:
		return store.Obligation_OBLIGATION_OWED, nil
	}
	return store.Obligation_OBLIGATION_OPTIONAL, nil
}

// scheduleOwes reports whether the present schedule of a record's group, or else of its job, owes each due time.
func (o *Obligations) scheduleOwes(r *store.Reader, x *store.Execution) (bool, error) {
	def := o.debtor.Definition
	if x.Group == "" {
		return store.Owes(def, def.GetSchedule(), def.GetFixedDelay()), nil
	}
	g, err := r.GroupSchedule(o.debtor.Job, x.Group)
	return store.Owes(def, g.GetTiming().GetSchedule(), g.GetTiming().GetFixedDelay()), err
}

// mayBeOnPurpose reports whether the program may have asked to leave out the due times of a record from below format 8.
// That does not say who has paused its group, so only a pause of the whole job rules it out.
func (o *Obligations) mayBeOnPurpose(r *store.Reader, x *store.Execution) (bool, error) {
	if x.Group == "" || x.Reason != store.Reason_REASON_PAUSED {
		return x.Reason == store.Reason_REASON_REQUEST, nil
	}
	if pause, err := r.GroupPause(o.debtor.Job, x.Group); err != nil || store.IsByProgram(pause) {
		return true, err
	}
	if o.pauses == nil {
		if err := o.readPauses(r); err != nil {
			return true, err
		}
	}
	return !slices.ContainsFunc(o.pauses, func(p store.Period) bool { return p.Has(x.Due) && p.Has(x.RangeTo) }), nil
}

// readPauses finds the pauses of the job in the records of its changes.
func (o *Obligations) readPauses(r *store.Reader) error {
	o.pauses = []store.Period{}
	if st := o.debtor.State; st.Paused {
		o.pauses = append(o.pauses, store.Period{From: st.PausedAt, To: math.MaxInt64})
	}
	began := int64(math.MaxInt64)
	return r.Changes(o.debtor.Job, func(_ store.ChangeID, c *store.JobChange) (bool, error) {
		switch c.Changed {
		case store.Changed_CHANGED_PAUSED:
			began = min(began, c.At)
		case store.Changed_CHANGED_RESUMED:
			o.pauses = append(o.pauses, store.Period{From: began, To: c.At})
			began = math.MaxInt64
		}
		return true, nil
	})
}
