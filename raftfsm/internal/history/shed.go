package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

const (
	// A result stays for waiterGrace, so that the calls of Wait that it wakes can read it. That of an item stays for
	// callerGrace, because its caller may not have begun to wait, unless the disk cannot afford that.
	waiterGrace = int64(time.Second)
	callerGrace = int64(time.Minute)
	// detailsShare leaves a job its newest details, as long as they are this small a part of what it keeps. Otherwise a job
	// with many records and tiny outputs would have no output at all.
	detailsShare = 16
	// bytesPerCommand bounds what the state machine reads for one command.
	bytesPerCommand = 1 << 20
)

// A Round sheds history once, by a survey that has just been taken.
type Round struct {
	Survey *Survey
	Bytes  int64 // to free
	Urgent bool  // see callerGrace
	View   func(func(*store.Reader) error) error
	Commit func(*command.Command) (*command.Result, error)

	Shed     int // by Run: executions, and records of events
	FirstJob string
}

// Run commits the commands of the round. It frees less than it should if results are too young.
func (o *Round) Run() error {
	s := o.Survey
	slices.SortStableFunc(s.jobs, func(a, b *jobHistory) int { return cmp.Compare(b.total(), a.total()) })
	sizes := []int64{s.events}
	for _, h := range s.jobs {
		sizes = append(sizes, h.total())
	}
	keep := sizeCap(sizes, o.Bytes)
	ofDetails := func(h *jobHistory) int64 {
		return max(min(h.total()-keep, h.details-keep/detailsShare), 0)
	}
	if err := o.shedInJobs(&batch{onlyDetails: true}, ofDetails); err != nil {
		return err
	}
	if err := o.shedInJobs(&batch{}, func(h *jobHistory) int64 { return h.total() - keep - ofDetails(h) }); err != nil {
		return err
	}
	return o.shedEvents(s.events - keep)
}

// sizeCap returns the size to which the largest of sizes must be cut, so that the cuts add up to bytes.
func sizeCap(sizes []int64, bytes int64) int64 {
	slices.Sort(sizes)
	var sum int64
	for i, size := range slices.Backward(sizes) {
		sum += size
		line := (sum - bytes) / int64(len(sizes)-i)
		if i == 0 || line >= sizes[i-1] {
			return max(line, 0)
		}
	}
	return 0
}

// A batch has the executions of one command, which may be of several jobs.
type batch struct {
	onlyDetails bool
	ids         []string
	bytes       int64
}

func (b *batch) isFull() bool {
	return len(b.ids) == command.MaxRecordsPerShed || b.bytes >= bytesPerCommand
}

// shedInJobs sheds the oldest history of each job, until it has freed the job's quota.
func (o *Round) shedInJobs(b *batch, quotaOf func(*jobHistory) int64) error {
	for _, h := range o.Survey.jobs {
		at := &position{job: h, quota: quotaOf(h)}
		for at.quota > 0 {
			if err := o.View(func(r *store.Reader) error { return o.fill(r, b, at) }); err != nil {
				return err
			}
			if !b.isFull() {
				break
			}
			if err := o.commit(b); err != nil {
				return err
			}
		}
	}
	return o.commit(b)
}

// position says how far a round has come in a job.
type position struct {
	job   *jobHistory
	from  string
	quota int64 // what is left of it
}

// fill adds executions to a batch until it is full, the quota is reached or the ledger ends.
func (o *Round) fill(r *store.Reader, b *batch, at *position) error {
	h := at.job
	return r.Executions(h.id, at.from, func(exec string, x *store.Execution) (bool, error) {
		if !o.Survey.mayShed(h, exec, x) || h.needed[exec] || o.isYoung(x.EndedAt, x.Origin == store.Origin_ORIGIN_TRIGGER) {
			return true, nil
		}
		one, err := sizeOf(r, h.id, exec, x)
		freed := one.total()
		if b.onlyDetails {
			freed = one.details
		}
		if freed > 0 {
			o.FirstJob = cmp.Or(o.FirstJob, h.id)
			b.ids = append(b.ids, store.JoinID(h.id, exec))
			b.bytes += one.total()
			at.quota -= freed
			at.from = exec + "\x00"
		}
		return at.quota > 0 && !b.isFull(), err
	})
}

func (o *Round) isYoung(at int64, hasCaller bool) bool {
	age := o.Survey.now - at
	return age < waiterGrace || (hasCaller && !o.Urgent && age < callerGrace)
}

// commit sheds the executions of a batch, and empties it.
func (o *Round) commit(b *batch) error {
	now := o.Survey.now
	for ids := b.ids; len(ids) > 0; {
		c := &command.Command{Now: now, Body: &command.Command_Shed{Shed: &command.Shed{Executions: ids, OnlyDetails: b.onlyDetails}}}
		res, err := o.Commit(c)
		if err != nil {
			return err
		}
		ids = ids[res.Count:]
	}
	o.Shed += len(b.ids)
	*b = batch{onlyDetails: b.onlyDetails}
	return nil
}

// shedEvents removes so many bytes of the oldest events.
func (o *Round) shedEvents(quota int64) error {
	prune := &command.PruneEvents{}
	err := o.View(func(r *store.Reader) error {
		return r.Events(0, func(first uint64, rec *store.Events) (bool, error) {
			events, err := store.EventList(rec)
			if err != nil || quota <= 0 {
				return false, err
			}
			const hasReaders = true
			if at := events[len(events)-1].At; at <= o.Survey.now && o.isYoung(at, hasReaders) { // a later one is from a wrong clock
				return false, nil
			}
			prune.Through = first + uint64(rec.Count) - 1
			quota -= sizeOfEvents(rec)
			o.Shed++
			return true, nil
		})
	})
	for more := prune.Through > 0; more && err == nil; {
		var res *command.Result
		res, err = o.Commit(&command.Command{Now: o.Survey.now, Body: &command.Command_PruneEvents{PruneEvents: prune}})
		more = res.GetChanged()
	}
	return err
}
