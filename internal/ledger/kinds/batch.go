package kinds

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// The stored tallies count an item from its ReadyAt on. But with a Batch, it is due only when it has had its wait, or when
// its call is full. Otherwise a daily digest would be a backlog of a day.

// batchJobsMax is how many jobs a kind may have for their Batch to be read. A BatchQueue has its kind to itself.
const batchJobsMax = 16

// batchJobs describes the jobs of a kind.
type batchJobs struct {
	wait int64 // the shortest Batch.Wait; 0 unless all have a Batch
	// only is the ID of the kind's single job, and batch its Batch. They are zero unless the number of waiting items tells
	// whether a call is full.
	only     string
	batch    *store.Batch
	isPaused bool // one of them is, so its items wait for more than their call
}

func readBatchJobs(r *store.Reader, kind uint32, count uint64) (all batchJobs, err error) {
	if count > batchJobsMax {
		return all, nil
	}
	var ids []string
	err = r.JobsOfKind(kind, "", func(id string) bool {
		ids = append(ids, id)
		return len(ids) < batchJobsMax
	})
	if err != nil {
		return all, err
	}
	for _, id := range ids {
		job, err := r.Job(id)
		if job.GetDeleted() {
			continue
		}
		batch := job.GetDefinition().GetBatch()
		if batch == nil {
			return batchJobs{}, err
		}
		state, err := r.Schedule(id)
		if err != nil {
			return batchJobs{}, err
		}
		all.wait = min(cmp.Or(all.wait, batch.Wait), batch.Wait)
		all.isPaused = all.isPaused || state.GetPaused()
		if count == 1 && !job.Definition.PauseGroupOnFailure && state.GetPausedGroups() == 0 {
			all.only = id
			all.batch = batch
		}
	}
	return all, nil
}

// BatchWait returns the shortest Batch.Wait of the kind's jobs, and 0 unless they all have a Batch.
func (p Present) BatchWait(r *store.Reader) (int64, error) {
	jobs, err := readBatchJobs(r, p.Number, p.Counts[store.TallyJobs])
	return jobs.wait, err
}

// leaveOutFilling takes the items whose calls are not due out of the backlog, and dates the others from when they became due.
func (p *Present) leaveOutFilling(r *store.Reader) error {
	if p.Counts.Backlog() == 0 {
		return nil
	}
	jobs, err := readBatchJobs(r, p.Number, p.Counts[store.TallyJobs])
	if err != nil || jobs.wait == 0 || jobs.isPaused {
		return err
	}
	full, err := p.readFullCalls(r, jobs)
	if err != nil {
		return err
	}
	for i := range p.Waits {
		w := &p.Waits[i]
		if w.Tally == store.TallyBooked || w.Tally == store.TallyPaused {
			continue
		}
		p.ReadySince = min(cmp.Or(p.ReadySince, w.Since), w.Since)
		w.Delay = max(min(w.Since+jobs.wait, cmp.Or(full.since, p.Now), p.Now)-w.Since, 0)
		w.Since += w.Delay
		if w.Tally == store.TallyOverlap {
			due, err := p.countReadyBy(r, p.Now-jobs.wait)
			if err != nil {
				return err
			}
			p.Filling = max(w.Count-max(due, full.items), 0)
			w.Count -= p.Filling
		}
	}
	p.Waits = slices.DeleteFunc(p.Waits, func(w Wait) bool { return w.Count == 0 })
	return nil
}

// fullCalls describes the items that are due because there are enough of them.
type fullCalls struct {
	items int
	since int64 // 0 if there are none
}

// fullLinesRead is how many groups of a job with Batch.ByGroup are looked at, so that the cost of a kind stays bounded.
const fullLinesRead = 1024

// readFullCalls also sets FullSince. A full call has an opener, so it reads nothing while no item waits at a key or for a node.
func (p *Present) readFullCalls(r *store.Reader, jobs batchJobs) (full fullCalls, err error) {
	if jobs.batch == nil || p.Counts[store.TallyRoom]+p.Counts[store.TallyKey] == 0 {
		return full, nil
	}
	size := jobs.batch.Size
	if !jobs.batch.ByGroup {
		if p.FullSince, err = p.readyTimeOfFirst(r, int(size-1)); p.FullSince != 0 {
			full = fullCalls{int(p.Counts[store.TallyOverlap]), p.FullSince}
		}
		return full, err
	}
	var oldest Line
	var needed int64
	read := 0
	err = r.AllGroups(jobs.only, store.GroupID{Job: jobs.only}, func(id store.GroupID, g *store.Group) bool {
		if g.InLine > 0 && int64(g.InLine) >= LineOfFullCall(g, size) {
			if full.items == 0 || g.LineSince < oldest.Since {
				oldest = LineOfGroup(id, g)
				needed = LineOfFullCall(g, size)
			}
			full.items += int(g.InLine)
		}
		read++
		return read < fullLinesRead
	})
	if err == nil && full.items > 0 {
		full.since, err = oldest.LongSince(r, needed)
	}
	return full, err
}

// LineOfFullCall returns how many items a group needs in its line to fill a call of a size.
func LineOfFullCall(g *store.Group, size int64) int64 {
	if g.Contender != "" {
		return size - 1
	}
	return size
}

// LongSince returns since when the line of a group has had at least n executions, and at least one. It returns 0 for a shorter line.
func (l *Line) LongSince(r *store.Reader, n int64) (int64, error) {
	if int64(l.Length) < max(n, 1) {
		return 0, nil
	}
	var exec string
	err := r.Members(store.Member{Group: l.GroupID, List: store.LineList, Position: l.lineFrom}, func(m store.Member) bool {
		exec = m.Exec
		n--
		return n > 0
	})
	if exec == "" || err != nil {
		return 0, err
	}
	x, err := r.Execution(l.Job, exec)
	return x.GetReadyAt(), err
}

// readyTimeOfFirst returns since when n executions of TallyOverlap have been ready, 0 if there are fewer.
func (p *Present) readyTimeOfFirst(r *store.Reader, n int) (since int64, err error) {
	err = r.EachSecond(p.Number, store.TallyOverlap, func(at int64, more uint64) bool {
		if n -= int(more); n <= 0 {
			since = at
		}
		return n > 0
	})
	return since, err
}

// countReadyBy counts the executions of TallyOverlap that were ready at a time.
func (p *Present) countReadyBy(r *store.Reader, by int64) (count int, err error) {
	err = r.EachSecond(p.Number, store.TallyOverlap, func(at int64, n uint64) bool {
		if at <= by {
			count += int(n)
		}
		return at <= by
	})
	return count, err
}
