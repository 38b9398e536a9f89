package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// ItemPayloadMax is the size of the largest payload of an item.
	ItemPayloadMax = 1_000_000
	// dataMax is the size of any other largest payload, and of the largest checkpoint.
	dataMax = 256 << 10
)

// errOutdated is the reason for requeuing an attempt whose payload is gone.
var errOutdated = errors.New("the execution or its job has changed before the attempt started")

// payloadSource says where the payload of an attempt is. It has no records, so a waiting attempt holds little memory.
type payloadSource struct {
	agent      *Agent
	attempt    *dispatch.Attempt
	isGroupRun bool
	isOwn      bool   // the execution has a payload of its own
	small      []byte // that payload, if it has come with the assignment
	sharedKey  string // of the payload of its group's schedule; "" if it is no run of one
	jobVersion uint64 // of the job whose payload is large; 0 if the attempt has it already
	loadsMore  bool   // a checkpoint, parents or a failure are read later, and their reader sets the claim's size
}

// arrangePayload gives an attempt its job's payload if that is small. For all other data, the attempt gets a claim.
func (a *Agent) arrangePayload(at *dispatch.Attempt, as raftfsm.Assignment) {
	def := as.Record.Definition
	hasParentsAsBody := at.Webhook != nil && at.Parents > 0 && len(def.Payload) == 0
	source := payloadSource{
		agent: a, attempt: at, isGroupRun: store.IsGroupRun(as.Execution), isOwn: as.Execution.HasPayload || as.Execution.PayloadKept,
		loadsMore: hasParentsAsBody || (at.HasCheckpoint && at.Webhook == nil),
	}
	size := len(def.Payload)
	switch {
	case source.isOwn:
		size = ItemPayloadMax
		if !source.isGroupRun { // load reads the group's schedule anyway
			source.small = as.Payload
		}
	case source.isGroupRun:
		size = dataMax
		source.sharedKey = store.PayloadKeyOf(as.Exec, as.Execution)
		source.jobVersion = as.Record.Version
	case size > payloadmem.Small: // def.Payload may be zeros; see readAssignments
		source.jobVersion = as.Record.Version
	default:
		at.Payload = def.Payload
	}
	if source.loadsMore {
		size += dataMax
	}
	if at.Parents > 0 && a.cfg.LoadsFailure(at.Job, def) {
		source.loadsMore = true
		size += ItemPayloadMax
	}
	if size <= payloadmem.Small {
		return
	}
	claim := a.newClaim(at, as, size)
	claim.Load = source.load
	claim.IsOwn = source.isOwn
	payloadmem.Attach(at, claim)
	if hasParentsAsBody {
		at.LoadPayload = source.loadParents
	}
}

// newClaim returns the claim of an attempt whose data has at most a size.
func (a *Agent) newClaim(at *dispatch.Attempt, as raftfsm.Assignment, size int) *payloadmem.Claim {
	def := as.Record.Definition
	kind := payloadmem.Kind{Handler: def.Handler}
	if def.Webhook != nil {
		kind = payloadmem.Kind{Host: as.Record.Kind}
	}
	rate := payloadmem.Rate{Key: def.ConcurrencyKey, Starts: def.RateLimit, Per: time.Duration(def.RatePeriod)}
	return &payloadmem.Claim{Pool: a.memory, Job: at.Job, Kind: kind, Priority: at.Priority, Rate: rate, Size: size}
}

// load returns the attempt's own copy of the payload. If the state cannot be read, it stops the node, which would otherwise get the
// attempt again and again.
func (s payloadSource) load() (payload []byte, err error) {
	if payload = s.small; payload == nil {
		payload, err = s.readState()
	}
	switch {
	case err == nil && !s.loadsMore:
		payloadmem.ClaimOf(s.attempt).SetSize(len(payload))
	case err != nil && !errors.Is(err, errOutdated) && !errors.Is(err, store.ErrClosed):
		s.agent.node.StopUnreadable(err)
	}
	return payload, err
}

func (s payloadSource) readState() (payload []byte, err error) {
	err = s.agent.node.Store().View(func(r *store.Reader) (err error) {
		if s.isGroupRun {
			g, err := r.GroupScheduleWithEnd(s.attempt.Job, s.attempt.Group)
			if err != nil {
				return err
			}
			s.agent.noteEnd(s.attempt, scheduleend.OfGroup(g), g.GetVersion())
		}
		payload, err = s.read(r)
		return err
	})
	return payload, err
}

func (s payloadSource) read(r *store.Reader) ([]byte, error) {
	switch {
	case s.isOwn:
		return readOwnPayload(r, s.attempt)
	case s.sharedKey != "":
		return s.readShared(r)
	case s.jobVersion != 0:
		return readJobPayload(r, s.attempt.Job, s.jobVersion)
	}
	return bytes.Clone(s.attempt.Payload), nil
}

// readShared reads the payload of a group's schedule, or that of the job if the schedule has none.
func (s payloadSource) readShared(r *store.Reader) ([]byte, error) {
	if err := checkSchedule(r, s.attempt); err != nil {
		return nil, err
	}
	p, err := r.Payload(s.attempt.Job, s.sharedKey)
	if p != nil || err != nil {
		return p.GetData(), err
	}
	if err := checkAssigned(r, s.attempt); err != nil {
		return nil, err
	}
	return readJobPayload(r, s.attempt.Job, s.jobVersion)
}

// checkSchedule returns errOutdated if a run's group has got a new schedule since the assignment. The next assignment gives
// the run the previous success that goes with the new payload. Unschedule itself recalls a first attempt.
func checkSchedule(r *store.Reader, at *dispatch.Attempt) error {
	if at.Number == 1 {
		return nil
	}
	job, exec, _ := store.SplitID(at.ID)
	x, err := r.Execution(job, exec)
	if x == nil {
		return err
	}
	g, err := r.GroupSchedule(job, x.Group)
	if store.MustPassTo(g, exec, x) {
		return errOutdated
	}
	return err
}

// readOwnPayload reads the payload of an execution. While a node has an attempt, only that attempt changes it.
func readOwnPayload(r *store.Reader, at *dispatch.Attempt) ([]byte, error) {
	job, exec, _ := store.SplitID(at.ID)
	p, err := r.Payload(job, exec)
	if p != nil || err != nil {
		return p.GetData(), err
	}
	if err := checkAssigned(r, at); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("execution %s has lost its payload", at.ID)
}

// checkAssigned returns errOutdated if the state has taken an attempt from its node.
func checkAssigned(r *store.Reader, at *dispatch.Attempt) error {
	job, exec, _ := store.SplitID(at.ID)
	x, err := r.Execution(job, exec)
	if err == nil && (x.GetWait() != store.Wait_WAIT_ASSIGNED || x.Token != at.Token) {
		return errOutdated
	}
	return err
}

// readJobPayload reads the payload of a version of a job.
func readJobPayload(r *store.Reader, job string, version uint64) ([]byte, error) {
	rec, err := r.Job(job)
	if err != nil || rec.GetVersion() == version {
		return rec.GetDefinition().GetPayload(), err
	}
	v, err := r.Version(job, version)
	if err == nil && v == nil {
		err = errOutdated
	}
	return v.GetDefinition().GetPayload(), err
}

// loadParents returns the body of a webhook that follows other executions (Job.Follow).
func (s payloadSource) loadParents(ctx context.Context) ([]byte, error) {
	body, err := s.agent.cfg.ParentsPayload(ctx, s.attempt.ID, s.attempt.Parents)
	payloadmem.ClaimOf(s.attempt).SetSize(len(body))
	return body, err
}
