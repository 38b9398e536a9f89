package command

import "github.com/chronos-go/chronos/store"

// Effects is what follows from one committed batch. A node starts an attempt when it
// finds the assignment here, so the log itself dispatches.
type Effects struct {
	Assigned    []Assignment
	Recalled    []Holding // requeue the attempt if it has not started; if it has, say so, except for REASON_PAUSED
	Canceled    []Holding // end the attempt; its result still counts
	Revoked     []Holding // end the attempt; its token is void, and its result will be refused
	Changes     []Change
	GroupPauses []GroupPauseChange
	Scheduled   []Scheduled
	Due         int64      // earliest time that entered the due index, 0 if none
	DueEntries  []DueEntry // what entered the due index, or is to be planned again
	Freed       []string   // jobs whose last unfinished execution ended
	More        bool       // work was left for the next entry: propose a Barrier
	JobBytes    int        // about how many bytes of jobs' payloads were read, and stay in memory until the commit
	Pruned      int        // how many records of executions retention has removed
	LogTime     int64
	Opened      []Opened
	Expired     []Opened // sessions that were ended
	Forgotten   []string // nodes whose sessions were removed
	Unlocked    bool     // a lock of your program may be free
	Returned    bool     // a retired job with schedules of groups was declared again
	Restored    bool     // the whole state was replaced: read it again
	Loaded      bool     // a backup was loaded completely: all jobs are new
}

// GroupPauseChange says that a group was paused or resumed. Unlike a Change, it is not stored as an event.
type GroupPauseChange struct {
	Job, Group  string
	Paused      bool
	Self        bool // a failure or its repair has caused the change, and not a request
	Actor, Note string
	Skipped     string // of a resume: the ID of the newest record with due times that the pause has skipped
}

// Scheduled says that a group has got other due times. Unlike a Change, it is not stored as an event.
type Scheduled struct {
	Job, Group string
	At         int64
}

// DueEntry is an entry of the due index with the definition of its job, nil if it has none.
type DueEntry struct {
	Entry      store.DueEntry
	Definition *store.Definition
}

// Assignment gives an execution's next attempt to a node.
type Assignment struct {
	Job       string
	Exec      string
	Execution *store.Execution
	Record    *store.Job
	Payload   []byte // if it is nil, the node reads the payload when the attempt starts
}

// ReadAssignment reads from the state what a node has to know to run an execution's current
// attempt. Normally the effects of the log entry say that. ReadAssignment is for a node that has
// received the state as a whole. It returns nil if no attempt is assigned.
func ReadAssignment(r *store.Reader, job, exec string) (*Assignment, error) {
	x, err := r.Execution(job, exec)
	if err != nil || x == nil || x.Wait != store.Wait_WAIT_ASSIGNED {
		return nil, err
	}
	rec, err := r.Job(job)
	if err != nil || rec == nil {
		return nil, err
	}
	a := &Assignment{Job: job, Exec: exec, Execution: x, Record: rec, Payload: rec.Definition.GetPayload()}
	if x.HasPayload || x.PayloadKept || store.IsGroupRun(x) {
		p, err := r.Payload(job, store.PayloadKeyOf(exec, x))
		if err != nil {
			return nil, err
		}
		if x.HasPayload || x.PayloadKept || p != nil {
			a.Payload = p.GetData()
		}
	}
	return a, nil
}

// Opened is a session of a node, and the node's address.
type Opened struct {
	Node, Addr  string
	Incarnation uint64
}

// Holding is an attempt that a node holds.
type Holding struct {
	Job, Exec, Node string
	Incarnation     uint64
	Token           uint64
	Reason          store.Reason
	ErasedFrom      uint64 // of a revoked attempt: the call that has to end, because the execution is erased
}

// ChangeKind says what happened to a job or an execution.
type ChangeKind uint8

// The kinds of changes. The state keeps their numbers.
const (
	JobPut ChangeKind = iota + 1
	JobDeleted
	JobPaused
	JobResumed
	ExecutionCreated
	ExecutionAssigned
	ExecutionRetrying
	ExecutionEnded
	ExecutionWithdrawn
	// AttemptLost says that the node of an attempt has ended. If the execution ends with
	// it, or another node gets it at once, that is a change of its own.
	AttemptLost
	// StateLoaded says that a backup was restored. There are no changes for what it brought.
	StateLoaded
)

// Change is one step of a job or an execution, in log order. Its records are shared and
// must not be changed.
type Change struct {
	Kind      ChangeKind
	At        int64
	Job       string
	Exec      string
	Version   uint64
	Execution *store.Execution
	Instants  uint64 // of ExecutionEnded: how many due times it accounts for; 0 is one
	Number    uint64 // among all events of the log, 0 if it is not one or the feature level is below 4
	Check     uint32 // checksum of its log entry
	Limited   bool   // of JobPut and JobResumed: the job has to succeed within some time
	MayExpire bool   // of ExecutionEnded: the job has Expires
	Blocks    bool   // of ExecutionRetrying: executions without a group wait for its turn or its slot

	// Actor and Note are of the request that changed a job. Self reports whether a policy
	// of the job changed it instead.
	Actor, Note string
	Self        bool
	Replaces    uint64            // of JobPut: the version before, 0 if there was no such job
	Definition  *store.Definition // of ExecutionCreated, ExecutionRetrying, AttemptLost, and with Instants: the job's
}
