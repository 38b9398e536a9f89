package outbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/errs"
)

// One rule keeps the order, for any number of relays: a row goes to the scheduler only if each earlier row of its line
// is gone from the table, or goes before it in the same pass.

var (
	errBehind = errors.New("outbox: waits behind an earlier row of its group")
	// errNoJob does not name the job, so that one statement holds the rows of many.
	errNoJob = errors.New("outbox: the job does not exist")
)

// maxBlockers is how many lines a lane remembers to be blocked.
const maxBlockers = 4096

// A pass gives the items, the cancels or the signals of one page to the scheduler, and notes the outcome in each. Its methods return only
// errors of the database.
type pass struct {
	*lane
	page    page
	rows    []*row
	reading *relays.Reading
	jobs    map[string]*chronos.Job
	done    *outcomes
}

func (p *pass) storeItems(ctx context.Context) error {
	p.findJobs(ctx)
	if err := p.findBlocked(ctx); err != nil {
		return err
	}
	if err := p.table.readBodies(ctx, p.notVoid(p.candidates())); err != nil {
		return err
	}
	byJob := map[string][]*row{}
	for _, r := range p.beginStoring() {
		byJob[r.job] = append(byJob[r.job], r)
	}
	ctx, cancel := context.WithTimeout(ctx, p.storeWithin)
	defer cancel()
	var all sync.WaitGroup // so that the jobs share their writes to the disk
	for _, rows := range byJob {
		all.Go(func() { p.storeJob(ctx, rows) })
	}
	all.Wait()
	return nil
}

// candidates returns the rows that may still pass.
func (p *pass) candidates() []*row {
	return slices.DeleteFunc(slices.Clone(p.rows), func(r *row) bool { return r.err != nil })
}

// notVoid leaves out the rows that a call has made void, and could not delete yet. Without their bodies, they count as gone.
func (p *pass) notVoid(rows []*row) []*row {
	return slices.DeleteFunc(slices.Clone(rows), p.table.silence.isVoid)
}

// beginStoring returns the candidates that are neither gone nor void.
func (p *pass) beginStoring() []*row {
	mayBeVoid := p.reading.BeginStoring()
	return slices.DeleteFunc(p.candidates(), func(r *row) bool { return r.body == nil || mayBeVoid(r.voidWith()) })
}

// findBlocked fails the rows that have to wait for a row outside the page. It first looks for the blockers that it knows,
// because the search for others reads a whole line.
func (p *pass) findBlocked(ctx context.Context) error {
	rows := slices.DeleteFunc(p.candidates(), func(r *row) bool { return !r.isInLine })
	var known []int64
	for _, r := range rows {
		if id, has := p.blockers[r.line()]; has && id < p.rows[0].id {
			known = append(known, id)
		}
		delete(p.blockers, r.line())
	}
	if len(p.blockers) > maxBlockers {
		clear(p.blockers)
	}
	blockers, err := p.table.linesOf(ctx, known)
	if err != nil {
		return err
	}
	blockers, err = p.table.firstOutside(ctx, p.page, p.failBehind(blockers, rows))
	p.failBehind(blockers, rows)
	return err
}

// failBehind fails the rows that come after the blockers of their lines, and returns the others.
func (p *pass) failBehind(blockers map[line]int64, rows []*row) (others []*row) {
	for _, r := range rows {
		if id, has := blockers[r.line()]; has && id < r.id {
			r.err = errBehind
			p.blockers[r.line()] = id
		} else {
			others = append(others, r)
		}
	}
	return others
}

// findJobs fails the rows whose jobs do not exist. A trigger would fail, too, but only after a write to the log.
func (p *pass) findJobs(ctx context.Context) {
	p.jobs = map[string]*chronos.Job{}
	failures := map[string]error{}
	for _, r := range p.rows {
		if p.jobs[r.job] == nil {
			job, err := p.s.Get(ctx, r.job)
			job.Payload = nil // it may be large
			p.jobs[r.job] = &job
			failures[r.job] = err
			if errors.Is(err, chronos.ErrNotFound) {
				failures[r.job] = errNoJob
			}
		}
		r.isInLine = r.group != "" || preemptionOf(p.jobs[r.job], "") != ""
		r.err = failures[r.job]
	}
}

// storeJob stores the rows of one job in one call. A refusal may be meant for only one of them, so then it tries each.
//
// TriggerAll may store a request after it has refused an earlier one. That happens if the job runs on every node and none
// is there, because it then takes only the items for later. So the rows of such a job never share a call.
func (p *pass) storeJob(ctx context.Context, rows []*row) {
	if len(rows) > 1 && !p.jobs[rows[0].job].Placement.EveryNode {
		err := p.store(ctx, rows)
		rows = slices.DeleteFunc(rows, func(r *row) bool { return r.isPassed })
		if !errs.IsRefusal(err) && !errors.Is(err, chronos.ErrDiskFull) {
			fail(rows, err)
			return
		}
	}
	var all sync.WaitGroup // a refusal can take seconds
	byGroup := map[string][]*row{}
	for _, r := range rows {
		if r.isInLine {
			byGroup[r.group] = append(byGroup[r.group], r)
		} else {
			all.Go(func() { p.storeEach(ctx, []*row{r}) })
		}
	}
	for _, line := range byGroup {
		all.Go(func() { p.storeEach(ctx, line) })
	}
	all.Wait()
}

// storeEach stores rows one by one, up to the first that fails.
func (p *pass) storeEach(ctx context.Context, line []*row) {
	for i, r := range line {
		if err := p.store(ctx, []*row{r}); !r.isPassed {
			r.err = err
			if !errors.Is(err, chronos.ErrFenced) {
				fail(line[i+1:], errBehind)
			}
			return
		}
	}
}

func fail(rows []*row, err error) {
	for _, r := range rows {
		r.err = err
	}
}

// store makes rows of one job items, in their order.
func (p *pass) store(ctx context.Context, rows []*row) (err error) {
	job := p.jobs[rows[0].job]
	requests := make([]chronos.TriggerRequest, len(rows))
	callers := make([]bridge.Caller, len(rows))
	now := time.Now()
	for i, r := range rows {
		if requests[i], callers[i], err = r.request(job, now); err != nil {
			return err
		}
	}
	items, err := bridge.CallsOf(p.s).PassItems(ctx, p.reading, job.ID, requests, callers)
	for i, x := range items {
		rows[i].isPassed = x.Status != ""
		rows[i].item = x.Status
		rows[i].isNew = !x.Duplicate
	}
	return err
}
