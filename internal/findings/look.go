package findings

import (
	"cmp"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// A look is one application of the rules.
type look struct {
	finder *Finder
	node   Node
	now    int64

	r               *store.Reader
	err             error // of the first read that has failed; the rules take such a record for a missing one
	cost            int   // see listBudget
	costOfGroups    int   // see hadFailedLast
	costOfSuccesses int   // of lastWorkedAt, for all jobs
	missing         ledger.MissingFinder
	kinds           map[uint32]*kind // empty while work is not counted by kind
	kindsByName     map[string]*kind
	jobs            map[string]*job
	checked         map[string]bool // IDs of executions, which several lists may lead to

	obligations   ledger.Obligations
	keyHeldSince  map[string]int64 // by concurrency key: the start of its oldest attempt
	keyHeldLong   map[string]bool  // by one of job.longRunning
	hasBacklog    bool
	found         []*Finding
	byIdentity    map[identity]*Finding
	leads         []Subject       // the job and the group of each finding and tally that it has begun
	isCut         bool            // a list was too long to read at once
	cutLists      map[string]bool // their names
	hasOverflowed bool            // a list has more troubles than its bookmark remembers
	nextChange    int64           // the earliest time at which a rule decides otherwise about the same state; 0 is never
}

func newLook(f *Finder, node Node) *look {
	return &look{
		finder: f, node: node, now: f.now().UnixNano(),
		kinds: map[uint32]*kind{}, jobs: map[string]*job{}, checked: map[string]bool{}, byIdentity: map[identity]*Finding{},
		kindsByName: map[string]*kind{}, cutLists: map[string]bool{}, keyHeldSince: map[string]int64{}, keyHeldLong: map[string]bool{},
	}
}

// checkWork applies the rules about jobs, groups, executions and kinds.
func (l *look) checkWork(r *store.Reader) error {
	l.r = r
	l.missing.Reader = r
	applied := r.Applied()
	l.finder.starts.note(applied.GetSequence(), min(applied.GetLogTime(), l.now))
	ofNode := len(l.found)
	l.readKinds()
	l.checkSuspects()
	for _, one := range l.lists() {
		l.walk(one)
	}
	for _, j := range l.jobs {
		if j != nil {
			l.checkLoad(j)
			j.streak = l.streakOf(j)
			j.noteMuting()
		}
	}
	l.weighLosses()
	for _, j := range l.jobs {
		if j != nil {
			l.checkTallies(j)
		}
	}
	for _, k := range l.kinds {
		l.checkBacklog(k)
		l.checkPace(k)
	}
	l.checkKindsForExpires()
	l.setBeginnings()
	l.judge(l.found[ofNode:])
	l.checkRun()
	unifyPatterns(l.found)
	l.trimBookmarks()
	if l.hasOverflowed && !l.followsFlood() {
		l.finder.floodAt = l.now
	}
	return l.err
}

func (l *look) age(since int64) time.Duration { return time.Duration(l.now - since) }

// hasLasted reports whether d has passed since a time. If not, it notes when the log has to look again.
func (l *look) hasLasted(since int64, d time.Duration) bool {
	at := since + int64(d)
	l.lookAgainAt(at)
	return at <= l.now
}

// lookAgainAt notes a time at which a rule may decide otherwise, unless it has passed.
func (l *look) lookAgainAt(at int64) {
	if at > l.now && (l.nextChange == 0 || at < l.nextChange) {
		l.nextChange = at
	}
}

// add adds a finding. Of several with one identity, it keeps the oldest, and counts the executions of the others.
func (l *look) add(f *Finding) {
	known := l.byIdentity[f.identity()]
	if known == nil {
		l.byIdentity[f.identity()] = f
		l.found = append(l.found, f)
		l.noteLead(f.Subject.Job, f.Subject.Group)
		return
	}
	if f.Subject.Execution != known.Subject.Execution {
		known.others++
	}
	if f.Since.Before(known.Since) {
		f.others = known.others
		*known = *f
	}
}

func (l *look) noteLead(job, group string) {
	l.leads = append(l.leads, Subject{Job: job, Group: group})
}

// noteRead accounts for the read of a record, or the start of a scan.
func (l *look) noteRead(err error) {
	l.cost += recordCost
	l.err = cmp.Or(l.err, err)
}

// A job has what a look knows of one job.
type job struct {
	id      string
	record  *store.Job
	def     *store.Definition
	state   *store.Schedule
	kind    *kind // never nil; without a name while work is not counted by kind
	isMuted bool

	isChecked                 bool
	usual                     *usualDuration    // nil until it is needed
	running                   int               // attempts, or calls
	runningCalls, failedCalls map[uint64]bool   // see isFirstOfCall
	hungCalls                 map[uint64]string // the group that the finding about each names
	contendersWaiting         int               // executions that have waited long for a slot
	waits                     bool              // due work has waited long for capacity

	longRunning, retrying, dropped, owed, leftOut tally
	expired                                       tally // items
	droppedResults                                int   // of owed
	withoutRuns                                   tally // new schedules
	halfDone                                      halfDoneRuns
	failed                                        failures
	failedSinceSuccess                            int // attempts of the executions in retrying
	omissions                                     omissions
	groupPauses                                   groupPauses
	isOverloaded                                  bool
	hasEndedByRestore                             bool

	// For the alarm.
	casualties     map[string]casualty // by the key of the execution
	streak         streak
	failingGroups  failingGroups
	hung           tally      // attempts that have begun since the last success, and take far longer than usual
	heavyHarms     harm       // those by which it loses much of its work
	heavySince     int64      // when the oldest of those losses began
	lacksTurns     bool       // it leaves out due times, because its runs wait too long
	stuckSchedules int        // of groups
	postponed      int        // executions
	newestSuccess  *execution // nil until it is needed
}

// job reads a job. It returns nil for a job that somebody has deleted.
func (l *look) job(id string) *job {
	if j, known := l.jobs[id]; known {
		return j
	}
	l.jobs[id] = nil
	record, err := l.r.Job(id)
	l.noteRead(err)
	if record == nil {
		return nil
	}
	state, err := l.r.Schedule(id)
	l.noteRead(err)
	if state == nil || (record.Deleted && !state.RemovedByItself) {
		return nil
	}
	if record.Deleted { // by Job.RemoveAfter, so its failures can be redriven
		removed, err := l.r.Debtor(id, record, state)
		l.noteRead(err)
		record.Definition = &store.Definition{Labels: removed.Definition.GetLabels(), Expires: removed.Definition.GetExpires()}
	}
	record.Definition.Payload = nil // a look keeps thousands of jobs
	j := &job{id: id, record: record, def: record.Definition, state: state, kind: l.kinds[record.Kind], isMuted: isMuted(record.Definition)}
	if j.kind == nil {
		j.kind = &kind{}
	}
	l.jobs[id] = j
	return j
}

func (j *job) isScheduled() bool { return j.def.Schedule != "" || j.def.FixedDelay > 0 }

func (j *job) subject(group string) Subject {
	return Subject{Kind: j.kind.name, Job: j.id, Group: group}
}

// An execution is a record with its job and key.
type execution struct {
	*store.Execution
	job *job
	key string
}

// execution reads an execution. It returns nil if key is empty, or the record is gone.
func (l *look) execution(j *job, key string) *execution {
	if key == "" {
		return nil
	}
	record, err := l.r.Execution(j.id, key)
	if record == nil {
		l.noteRead(err)
		return nil
	}
	return l.executionFrom(j, key, record)
}

func (l *look) executionFrom(j *job, key string, record *store.Execution) *execution {
	l.cost += recordCost + len(record.Output)>>10
	return &execution{record, j, key}
}

// newestExecutions calls fn with up to neighborsRead executions of a job before a key, newest first, while it returns true.
func (l *look) newestExecutions(j *job, before string, fn func(*execution) bool) {
	read := 0
	l.noteRead(l.r.ExecutionsReverse(j.id, before, func(key string, record *store.Execution) (bool, error) {
		read++
		return fn(l.executionFrom(j, key, record)) && read < neighborsRead, nil
	}))
}

func (x *execution) id() string { return store.JoinID(x.job.id, x.key) }

// beginning returns when an execution was both stored and due.
func (x *execution) beginning() int64 { return max(x.CreatedAt, x.Due) }

func (x *execution) subject() Subject {
	s := x.job.subject(x.Group)
	s.Execution = x.id()
	return s
}

// owner names the job or the group of an execution.
func (x *execution) owner() string { return nameOf(x.job.id, x.Group) }

// groupSchedule reads the schedule that has created a run of a group, nil if there is none.
func (l *look) groupSchedule(x *execution) *store.GroupSchedule {
	if !store.IsGroupRun(x.Execution) {
		return nil
	}
	g, err := l.r.GroupSchedule(x.job.id, x.Group)
	l.noteRead(err)
	if g.GetRemoved() {
		return nil
	}
	return g
}

// groupPause reads the pause of a group, nil if there is none.
func (l *look) groupPause(j *job, group string) *store.GroupPause {
	if group == "" || j.state.PausedGroups == 0 {
		return nil
	}
	pause, err := l.r.GroupPause(j.id, group)
	l.noteRead(err)
	return pause
}

// A tally counts the executions of a job that make one finding together.
type tally struct {
	count       int
	first, last int64
	risks       risks // of those that a repair redrives; see countForRedrive
	// These describe the execution of the time last.
	subject Subject
	error   string
	pattern string
	reason  store.Reason
	origin  store.Origin
	group   string
}

// count adds an execution that has got into its trouble at a time.
func (l *look) count(t *tally, x *execution, at int64) {
	if t.count == 0 {
		t.first = at
		l.noteLead(x.job.id, "")
	}
	t.count += l.amountOf(x)
	t.first = min(t.first, at)
	if at > t.last {
		t.last = at
		t.subject = x.subject()
		t.subject.Group = "" // the finding is about the job
		t.error = errorOf(x.Execution)
		t.pattern = ledger.PatternOf(x.Execution)
		t.reason = x.Reason
		t.origin = x.Origin
		t.group = x.Group
	}
}

// countForRedrive is count for an ended execution that needs a redrive or a dismissal.
func (l *look) countForRedrive(t *tally, x *execution) {
	l.count(t, x, x.EndedAt)
	t.risks.add(l.risksOf(x))
}

// checkExecution applies the rules about one execution, once in a look. x may be nil.
func (l *look) checkExecution(x *execution) {
	if x == nil || l.checked[x.id()] {
		return
	}
	l.checked[x.id()] = true
	if x.Status != store.Status_STATUS_PENDING {
		l.checkEnded(x)
		return
	}
	if l.node.standsStill() {
		return
	}
	l.checkRetries(x)
	if ledger.IsRunning(x.Execution, timeOf(l.now)) {
		l.checkAttempt(x)
	} else {
		l.checkWaiting(x)
	}
}

// checkTallies applies the rules that need all executions of a job.
func (l *look) checkTallies(j *job) {
	l.checkSlots(j)
	l.checkOutage(j)
	l.checkFailed(j)
	l.checkLeftOutByRestore(j)
	l.checkDropped(j)
	l.checkExpired(j)
	l.checkOwed(j)
	l.checkWithoutRuns(j)
	l.checkHalfDone(j)
	l.checkGroupPauses(j)
}
