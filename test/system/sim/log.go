package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// log is what the simulation notes, in the order in which it happened. The
// checker has nothing else, beside the ledgers.
type log struct {
	mu              sync.Mutex
	pos             int
	lines           []line
	calls           []*call
	attempts        []*attempt
	live            map[string]map[*attempt]bool // of exclusive jobs, by job, generation and target
	keyed           map[string]map[*attempt]bool // by concurrency key
	beingTerminated map[string]bool              // executions that somebody terminates
	holders         map[string]map[*holding]bool // of locks, by name
	alarms          []alarm                      // that a job is overdue
	violations      []violation
	counts          map[string]int
	closed          bool

	groups      groupLog
	workflows   workflowLog
	batches     batchLog
	checkpoints map[string]checkpoint // by execution
	out         io.Writer             // gets every line at once, if it is there
}

// noNode and noJob mark an event that is not about a particular node or job.
const noNode, noJob = "", ""

// line is one event of the timeline.
type line struct {
	pos  int
	at   int64
	node string
	job  string
	text string
}

// violation is one broken promise.
type violation struct {
	kind string
	job  string
	at   int64 // where to look
	text string
}

func newLog() *log {
	return &log{live: map[string]map[*attempt]bool{}, keyed: map[string]map[*attempt]bool{}, beingTerminated: map[string]bool{}, holders: map[string]map[*holding]bool{}, counts: map[string]int{}, checkpoints: map[string]checkpoint{}, workflows: newWorkflowLog()}
}

func now() int64 { return time.Now().UnixNano() }

// note adds a line to the timeline, and returns its position. The caller holds l.mu.
func (l *log) note(node, job, format string, args ...any) int {
	l.pos++
	n := line{pos: l.pos, at: now(), node: node, job: job, text: fmt.Sprintf(format, args...)}
	l.lines = append(l.lines, n)
	if l.out != nil {
		fmt.Fprintf(l.out, "%s %-6s %-14s %s\n", formatTime(n.at), n.node, n.job, n.text)
	}
	return l.pos
}

func (l *log) say(node, job, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.note(node, job, format, args...)
}

// count adds to a figure of the report.
func (l *log) count(what string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[what] += n
}

// violation records that the scheduler broke one of its guarantees.
func (l *log) violation(kind, job string, at int64, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.violationLocked(kind, job, at, format, args...)
}

func (l *log) violationLocked(kind, job string, at int64, format string, args ...any) {
	v := violation{kind: kind, job: job, at: at, text: fmt.Sprintf(format, args...)}
	l.violations = append(l.violations, v)
	if l.closed {
		return // the bubble's clock has stopped
	}
	l.note("", job, "VIOLATION %s: %s", kind, v.text)
}

// call is one call of the public API.
type call struct {
	id, op, job, node string
	plan              *plan  // of a put
	arg               string // an execution, a key, a number
	expect            uint64 // Job.Version
	begin, end        int64
	beginPos, endPos  int // endPos is 0 until it has ended
	err               error
	uncertain         bool // it may have taken effect, or may yet

	version uint64 // what it answered
	exec    string
	count   int
	read    *reading

	goneAfterPut bool // a Get on the same node, right after this put, did not find the job
}

// reading is what a Get found.
type reading struct {
	exists  bool
	version uint64
	seq     string // of the payload
	paused  bool
}

func (c *call) acked() bool { return c.endPos != 0 && c.err == nil }

// refused reports whether the call failed and certainly had no effect.
func (c *call) refused() bool { return c.err != nil && !c.uncertain }

// String describes the call for the timeline: its ID, operation and arguments.
func (c *call) String() string {
	s := fmt.Sprintf("%s %s", c.id, c.op)
	if c.arg != "" {
		s += " " + c.arg
	}
	if c.plan != nil {
		s += " " + c.plan.String()
	}
	return s
}

func (l *log) beginCall(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts["calls"]++
	c.begin, c.beginPos = now(), l.note(c.node, c.job, "call %s", c)
	l.calls = append(l.calls, c)
}

// endCall adds the end of a call and its result to the timeline. It first runs saveResult, which
// writes the result into c, under the log's lock.
func (l *log) endCall(c *call, saveResult func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	saveResult()
	text := "ok"
	switch {
	case c.uncertain:
		text = fmt.Sprintf("uncertain: %v", c.err)
		l.counts["calls uncertain"]++
	case c.err != nil:
		text = fmt.Sprintf("error: %v", c.err)
	case c.read != nil:
		text = fmt.Sprintf("%+v", *c.read)
	case c.version != 0:
		text = fmt.Sprintf("version %d", c.version)
	case c.exec != "":
		text = c.exec
	}
	c.end, c.endPos = now(), l.note(c.node, c.job, "  %s %s: %s", c.id, c.op, text)
}

// attempt is one call of a handler, as it notes it itself.
type attempt struct {
	node            string
	proc            *proc
	job, exec       string
	generation      uint64
	version         uint64
	token           uint64
	number          int
	due, ready      int64
	origin          string
	start, end      int64
	startPos        int
	endPos          int // 0: it did not come back while its process lived
	ctx             context.Context
	outcome         string // "ok" or the error
	cancelCause     string // why its context had ended
	exclusive       bool
	target          string // the node that it is for
	key             string // the concurrency key of a job that was put once
	keyLimit        int
	canceledAtStart bool // given up before it came to note its start
}

func (a *attempt) String() string {
	s := fmt.Sprintf("%s attempt %d token %d on %s, began %s", a.exec, a.number, a.token, a.proc, formatTime(a.start))
	if a.endPos != 0 {
		s += fmt.Sprintf(", ended %s (%s)", formatTime(a.end), a.outcome)
	}
	return s
}

// hasEnded reports whether nothing of the attempt counts any more: it has returned, its
// process is dead, or its context has ended.
func (a *attempt) hasEnded() bool { return a.endPos != 0 || a.proc.killed() || a.ctx.Err() != nil }

// beginAttempt logs the start of an attempt, and checks that it is not early and breaks no overlap
// policy or concurrency limit. These checks cannot wait, because they depend on which attempts are
// canceled right now.
func (l *log) beginAttempt(a *attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.proc.killed() {
		return
	}
	l.counts["starts"]++
	a.start = now()
	a.startPos = l.note(a.node, a.job, "start %s attempt %d token %d due %s", a.exec, a.number, a.token, formatTime(a.due))
	l.attempts = append(l.attempts, a)
	if a.start < a.ready {
		l.violationLocked("early", a.job, a.start, "began before its instant %s: %s", formatTime(a.ready), a)
	}
	a.canceledAtStart = a.ctx.Err() != nil
	if a.canceledAtStart {
		return
	}
	if a.exclusive { // the job's policy forbids overlapping attempts
		for _, other := range l.addToGroup(l.live, fmt.Sprint(a.job, " ", a.generation, " ", a.target), a) {
			l.violationLocked("exclusive", a.job, a.start, "two live attempts: %s, and %s", other, a)
		}
	}
	if a.key != "" {
		l.enterKey(a)
	}
}

// addToGroup adds an attempt to a group, such as those with one concurrency key, and returns the
// others that are still running. It drops attempts that have ended or are being terminated.
func (l *log) addToGroup(groups map[string]map[*attempt]bool, group string, a *attempt) (others []*attempt) {
	if groups[group] == nil {
		groups[group] = map[*attempt]bool{}
	}
	for other := range groups[group] {
		if other.hasEnded() || l.beingTerminated[other.exec] {
			delete(groups[group], other)
			continue
		}
		others = append(others, other)
	}
	groups[group][a] = true
	return others
}

// enterKey adds an attempt to those with its concurrency key, and checks that no more executions
// are running than the key has slots.
func (l *log) enterKey(a *attempt) {
	holders := map[string]*attempt{a.exec: a}
	for _, other := range l.addToGroup(l.keyed, a.key, a) {
		holders[other.exec] = other
	}
	if len(holders) > a.keyLimit {
		l.violationLocked("key", a.job, a.start, "%d executions of %s are live, it has %d places: %v", len(holders), a.key, a.keyLimit, slices.Collect(maps.Values(holders)))
	}
}

// terminating notes that an execution is about to be ended without waiting for its
// handler: what comes after it may begin before the handler's node hears of that.
func (l *log) terminating(exec string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.beingTerminated[exec] = true
}

// endAttempt logs the end of an attempt with its outcome: "ok", "panic" or the text of an error. It
// ignores attempts of a killed process, and those whose start was not logged.
func (l *log) endAttempt(a *attempt, outcome string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.proc.killed() || a.startPos == 0 {
		return
	}
	if a.ctx.Err() != nil {
		a.cancelCause = fmt.Sprint(context.Cause(a.ctx))
	}
	a.end, a.outcome = now(), outcome
	a.endPos = l.note(a.node, a.job, "end   %s attempt %d token %d: %s %s", a.exec, a.number, a.token, outcome, a.cancelCause)
}

// liveOn lists the attempts that are still running on a process.
func (l *log) liveOn(p *proc) (out []*attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.attempts {
		if a.proc == p && !a.hasEnded() {
			out = append(out, a)
		}
	}
	for _, c := range l.batches.live {
		if c.proc == p && !c.hasEnded() {
			out = append(out, c.attempt)
		}
	}
	return out
}

// holding is a lock that somebody has.
type holding struct {
	name, node string
	proc       *proc
	token      uint64
	ctx        context.Context
	releasing  bool
	call       *call
}

// noteLock logs that a caller has acquired a distributed lock. It reports a violation if another
// caller still holds that lock, or if the fencing token has not grown.
func (l *log) noteLock(acquired *holding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts["locks taken"]++
	l.note(acquired.node, acquired.name, "lock %s token %d", acquired.name, acquired.token)
	if l.holders[acquired.name] == nil {
		l.holders[acquired.name] = map[*holding]bool{}
	}
	for other := range l.holders[acquired.name] {
		switch {
		case other.releasing || other.proc.killed() || other.ctx.Err() != nil: // the other caller no longer holds it
			delete(l.holders[acquired.name], other)
		case acquired.ctx.Err() == nil: // both hold it: a lock's context ends when the lock is lost
			l.violationLocked("lock", acquired.name, now(), "%s has it with token %d, and %s with token %d", other.node, other.token, acquired.node, acquired.token)
		}
		if other.token >= acquired.token && acquired.ctx.Err() == nil {
			l.violationLocked("lock", acquired.name, now(), "token %d comes after %d", acquired.token, other.token)
		}
	}
	l.holders[acquired.name][acquired] = true
}

func (l *log) releasing(h *holding) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.releasing = true
	l.note(h.node, h.name, "unlock %s token %d", h.name, h.token)
}
