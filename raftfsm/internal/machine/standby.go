package machine

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A slot would stay empty from the end of one attempt until the next assignment is committed. So a node with short
// handlers gets the job's next items on standby (standby_assign.go). Such an attempt counts against no limit. It takes
// over the slot of the next attempt of its job that ends on its node: the capacity, the room under Job.Parallel and the
// slot of the concurrency key. The node does that at once, and the state when it gets the result.
//
// Both go in the order of the tokens, and a job gives up no slot on a node while it has attempts on standby there.
// So the node never runs more attempts than the state has counted, and needs to know none of the limits.
//
// After a crash, the state cannot know which attempts have started since the node's last result. So jobs that must
// account for each start get no standby.

func isOnStandby(x *store.Execution) bool { return x.Standby > 0 }

func endStandby(x *store.Execution) {
	x.Standby = 0
	x.OwnTurn = 0
}

// A vacancy is what an attempt leaves to one on standby. It lasts until the end of the entry, because that often has the
// result of the successor, too.
type vacancy struct {
	jobOnNode
	incarnation uint64
	key         string // of which it has a slot
}

// hasSuccessor reports whether an attempt that leaves its node has to leave its slot to one on standby.
func (e *entry) hasSuccessor(job *jobState, x *store.Execution) bool {
	if e.index == 0 { // this is no log entry, but the preparation of a restore, in which no node runs
		return false
	}
	return isGrouped(x) && e.m.standbys[jobOnNode{job.id, x.Node}] > 0 && e.sessionLives(x.Node, x.Incarnation)
}

// vacate takes its slot from an attempt, and keeps it for fillVacancies.
func (e *entry) vacate(job *jobState, x *store.Execution) {
	e.vacancies = append(e.vacancies, vacancy{jobOnNode{job.id, x.Node}, x.Incarnation, keyOfSlot(x)})
	x.Slot = ""
}

// fillVacancies gives each vacancy to the first attempt that is on standby for it, or frees it if none is left.
func (e *entry) fillVacancies() (err error) {
	successors := map[jobOnNode][]standby{}
	for _, v := range e.vacancies {
		line, known := successors[v.jobOnNode]
		if !known {
			line = e.listStandbys(v.jobOnNode)
		}
		if len(line) > 0 && e.sessionLives(v.node, v.incarnation) {
			err = e.takeOverSlot(v, line[0].exec)
			line = line[1:]
		} else {
			err = e.freeVacancy(v)
		}
		if err != nil {
			return err
		}
		successors[v.jobOnNode] = line
	}
	e.vacancies = nil
	return nil
}

// listStandbys lists the attempts of a job that are on standby on a node, oldest first.
func (e *entry) listStandbys(at jobOnNode) (line []standby) {
	for exec, a := range e.m.attempts[at.job] {
		if a.listing.GetStandby() && a.node == at.node && e.sessionLives(a.node, a.incarnation) {
			line = append(line, standby{exec, a.listing.Token})
		}
	}
	slices.SortFunc(line, func(a, b standby) int { return cmp.Compare(a.token, b.token) })
	return line
}

type standby struct {
	exec  string
	token uint64
}

func (e *entry) takeOverSlot(v vacancy, exec string) error {
	job, x, err := e.loadExecution(v.job, exec)
	if err != nil {
		return err
	}
	endStandby(x)
	x.Slot = v.key
	return e.enter(job, exec, x, onNode)
}

func (e *entry) freeVacancy(v vacancy) error {
	if sess := e.m.sessions[v.node]; sess != nil && sess.Incarnation == v.incarnation {
		setValue(e, &sess.load, sess.load-1)
	}
	return e.releaseSlotOf(v.key)
}

// keepTurnOfStandby lets x, if it is on standby, return to its queue ahead of the executions that came later. That
// lasts until end is called.
func (job *jobState) keepTurnOfStandby(x *store.Execution) (end func()) {
	if isOnStandby(x) {
		job.requeuedAt = x.OwnTurn
	}
	return func() { job.requeuedAt = never }
}

// mayBeUnstarted reports whether only its node knows if an execution has had an attempt.
func mayBeUnstarted(x *store.Execution) bool { return isOnStandby(x) && x.Attempts == 1 }

// cancelOnReturn cancels an execution on standby on a silent node, unless that reports later that it has started.
func (e *entry) cancelOnReturn(job *jobState, exec string, x *store.Execution) (*command.Result, error) {
	x.CancelIfUnstarted = true
	x.CanceledBy = e.actorForExecution()
	return &command.Result{Status: x.Status, Changed: true}, e.recallFromNode(job, exec, x)
}

// recallAndAskAgain answers a command that applies only to an execution which has not started. The proposer repeats
// it, until the attempt is back or has a slot.
func (e *entry) recallAndAskAgain(job *jobState, exec string, x *store.Execution) (*command.Result, error) {
	return askAgain(), e.recallUntilItCanStart(job.id, exec, x)
}

// askAgain returns the answer after which the proposer repeats a command.
func askAgain() *command.Result {
	return &command.Result{Code: command.Code_CODE_STALE, Status: store.Status_STATUS_PENDING}
}

// asksAgain reports whether an answer is that of askAgain.
func asksAgain(res *command.Result) bool {
	return res.Code == command.Code_CODE_STALE && res.Status == store.Status_STATUS_PENDING
}
