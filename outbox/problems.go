package outbox

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/base/logonce"
)

const (
	// quietFor is how long a problem may last that a healthy service has, too: a connection breaks, or at a first start,
	// the rows come before their job.
	quietFor = 2 * time.Second
	// maxHeldJobs is how many jobs with held rows are logged at a time. The column last_error tells of all.
	maxHeldJobs = 100
)

// problems logs when each problem of a relay begins and ends.
type problems struct {
	log *slog.Logger

	mu              sync.Mutex
	database, newer logonce.Condition
	silence         logonce.Condition
	failing         map[*lane]bool // the database has failed in their last steps
	strangerLogged  time.Time
	heldJobs        map[string]*heldJob
	leftOut         map[chronos.Status]*leftOutItems
	refused         leftOutItems // signals
}

type heldJob struct {
	logonce.Condition
	hasFailed bool // since the last sweep has ended
	failedAt  time.Time
}

// leftOutItems counts the items with one status that are not logged yet.
type leftOutItems struct {
	count  int
	job    string // of the last one
	logged time.Time
}

func newProblems(log *slog.Logger) *problems {
	return &problems{
		log: log, database: logonce.Condition{Patience: quietFor}, failing: map[*lane]bool{}, heldJobs: map[string]*heldJob{},
		leftOut: map[chronos.Status]*leftOutItems{chronos.StatusSkipped: {}, chronos.StatusDropped: {}, chronos.StatusMissed: {}},
	}
}

// noteStep notes whether the database has failed in a step of a lane.
func (p *problems) noteStep(l *lane, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logLeftOut(time.Minute)
	if err != nil {
		p.failing[l] = true
		p.database.Warn(p.log, "outbox: the database fails; the rows wait", "error", err,
			"advice", "check the database, and the rights to select, update and delete in the table; the relay goes on by itself")
		return
	}
	delete(p.failing, l)
	if len(p.failing) == 0 {
		p.database.End(p.log, "outbox: the database works again")
	}
}

// noteSilence notes whether the scheduler's cancels leave the rows of their groups.
func (p *problems) noteSilence(lasts bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !lasts {
		p.silence.End(p.log, "outbox: Cancel, EndGroup and Erase reach the waiting rows again")
		return
	}
	p.silence.Warn(p.log, "outbox: the database has not answered in time; until it does, Cancel and EndGroup leave further waiting rows, and Erase fails",
		"advice", "check the database. Inside a transaction, use Cancel of the outbox's job, which takes the transaction")
}

// noteStranger notes that rows were gone which this scheduler's only relay has stored.
func (p *problems) noteStranger() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.strangerLogged) >= time.Minute {
		p.strangerLogged = time.Now()
		p.log.Error("outbox: somebody else has deleted rows that became items here; if that is the relay of another scheduler, the items run twice",
			"advice", "give each scheduler its own Options.Table, or join the schedulers into a cluster; ignore this if you have just deleted rows")
	}
}

// noteItems counts the new items that will not run.
func (p *problems) noteItems(rows []*row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range rows {
		if items := p.leftOut[r.item]; items != nil && r.isNew {
			items.count++
			items.job = r.job
		}
	}
}

// noteErrors notes the rows that are held. A row that waits for another has no problem of its own.
func (p *problems) noteErrors(rows []*row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range rows {
		if r.err != nil && !r.isRefused && !errors.Is(r.err, errBehind) && !errors.Is(r.err, errBehindSignal) && !errors.Is(r.err, errNoItem) {
			p.noteHeld(r)
		}
	}
}

// noteRefused counts signals that are refused.
func (p *problems) noteRefused(rows []*row) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refused.count += len(rows)
	p.refused.job = rows[len(rows)-1].job
}

func (p *problems) noteHeld(r *row) {
	job := p.heldJobs[r.job]
	if job == nil {
		if len(p.heldJobs) == maxHeldJobs {
			return
		}
		job = &heldJob{}
		p.heldJobs[r.job] = job
	}
	job.Patience = 0
	if errors.Is(r.err, errNoJob) {
		job.Patience = quietFor
	}
	job.hasFailed = true
	job.failedAt = time.Now()
	job.Warn(p.log, "outbox: the scheduler does not store rows of a job; they wait, and so do the later rows of their groups",
		"job", r.job, "row", r.id, "error", r.err,
		"advice", "remove the cause, and the rows go on by themselves; or delete them. The column last_error has the cause for each")
}

// endSweep ends the problems that a whole sweep has not met.
func (p *problems) endSweep(hasNewer bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, job := range p.heldJobs {
		if !job.hasFailed {
			job.End(p.log, "outbox: the held rows of a job are gone", "job", id)
		}
		if !job.Holds() && time.Since(job.failedAt) > 2*time.Minute { // until then, it limits the lines of a problem that returns
			delete(p.heldJobs, id)
		}
		job.hasFailed = false
	}
	if !hasNewer {
		p.newer.End(p.log, "outbox: the rows of a newer release are gone")
		return
	}
	p.newer.Warn(p.log, "outbox: a newer release has written rows that this one cannot read; they wait, and so do the later rows of their groups",
		"advice", "upgrade the processes that call Run")
}

// flush logs what is counted, at the end of the relay.
func (p *problems) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logLeftOut(0)
}

// logLeftOut tells of refused signals and of the new items that will not run, because their writers have not seen that, as a
// direct caller does. It leaves some time between two lines of one kind.
func (p *problems) logLeftOut(between time.Duration) {
	if p.refused.count > 0 && time.Since(p.refused.logged) >= between {
		p.log.Warn("outbox: signals are refused, and no handler will see them", "count", p.refused.count, "last_job", p.refused.job,
			"advice", "their rows stay with held = 2, and last_error says why; make up for each, such as by a refund, and delete its row")
		p.refused = leftOutItems{logged: time.Now()}
	}
	for status, items := range p.leftOut {
		if items.count == 0 || time.Since(items.logged) < between {
			continue
		}
		if status == chronos.StatusSkipped {
			p.log.Info("outbox: items are skipped, as their own Overlap asks, or because a newer item has taken their place", "count", items.count, "last_job", items.job)
		} else {
			p.log.Warn("outbox: items will not run, because they are too late or their job's buffer is full", "status", status, "count", items.count, "last_job", items.job,
				"advice", "the job's history has them, with their payloads; redrive those that are still of use")
		}
		*items = leftOutItems{logged: time.Now()}
	}
}
