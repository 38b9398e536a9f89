package machine

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// scenario drives a state machine with a random but plausible log: jobs of
// every policy are put, edited, paused and deleted, instants fire early and
// late, attempts end in every way, nodes come and go. It sees only what a
// host would: the store and the effects.
type scenario struct {
	t    testing.TB
	rnd  *rand.Rand
	f    *applier
	logs []logEntry
	now  int64
	last *command.Effects

	live map[string]command.Assignment // by job, execution and token
	inc  map[string]uint64
	jobs []string
	// deletedUpTo has the sequence number after the last deletion of each job. A job whose generation is not higher
	// has come back.
	deletedUpTo map[string]uint64
	// staleSuccesses has the removed successes with which jobs have come back below feature level 7. They stay listed
	// when the level rises.
	staleSuccesses map[ledgerKey]bool

	// crowded has nodes that have no room for long and then much, for jobs of one kind
	// that may not start late: queues become long, and go in one entry.
	crowded bool
	// keeps has some edits leave the next due time as it is, also when it has passed.
	keeps bool
	// follows has jobs follow others.
	follows bool
	// grouped has most triggers name a group, and makes them frequent.
	grouped bool
	// awaits has attempts wait for signals and children.
	awaits bool
	// saves has attempts save checkpoints; saved counts them.
	saves bool
	saved uint64
}

func memoryStore(t testing.TB) *store.Store {
	t.Helper()
	st, err := store.Open(store.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), NoCompaction: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	return st
}

func newScenario(t testing.TB, seed uint64) *scenario {
	s := &scenario{
		t: t, rnd: rand.New(rand.NewPCG(seed, 1)), now: 1_000_000_000_000,
		live: map[string]command.Assignment{}, inc: map[string]uint64{}, deletedUpTo: map[string]uint64{},
		staleSuccesses: map[ledgerKey]bool{},
	}
	s.f = newApplier(t, memoryStore(t), s.observe)
	for i := range 6 {
		s.jobs = append(s.jobs, fmt.Sprintf("job-%d", i))
	}
	return s
}

func liveKey(job, exec string, token uint64) string { return fmt.Sprintf("%s:%s:%d", job, exec, token) }

func (s *scenario) observe(eff *command.Effects) {
	s.last = eff
	for _, a := range eff.Assigned {
		s.live[liveKey(a.Job, a.Exec, a.Execution.Token)] = a
	}
	for _, c := range eff.Changes {
		if c.Kind == command.JobDeleted {
			s.deletedUpTo[c.Job] = s.f.st.Applied().Sequence
		}
	}
	for _, h := range eff.Revoked {
		delete(s.live, liveKey(h.Job, h.Exec, h.Token))
	}
}

// entry applies one log entry of these commands and returns their results.
func (s *scenario) entry(cmds ...*command.Command) []*command.Result {
	s.t.Helper()
	data, err := command.Encode(&command.Batch{Commands: cmds})
	if err != nil {
		s.t.Fatal(err)
	}
	l := logEntry{uint64(len(s.logs) + 1), data}
	s.logs = append(s.logs, l)
	res, err := s.f.apply(l)
	if err != nil {
		s.t.Fatalf("entry %d: %v", l.Index, err)
	}
	return res[0]
}

func (s *scenario) pick(n int) int { return s.rnd.IntN(n) }

func (s *scenario) job() string { return s.jobs[s.pick(len(s.jobs))] }

func (s *scenario) state(job string) (rec *store.Job, st *store.Schedule) {
	err := s.f.st.View(func(r *store.Reader) (err error) {
		if rec, err = r.Job(job); err != nil {
			return err
		}
		st, err = r.Schedule(job)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	if st == nil {
		st = &store.Schedule{}
	}
	return rec, st
}

// step makes one random entry, if any.
func (s *scenario) step() []*command.Result {
	s.now += int64(s.pick(800)) * 1_000_000
	n := 1 + s.pick(4)
	var cmds []*command.Command
	for range n {
		if c := s.command(); c != nil {
			c.Now = s.now
			if s.pick(5) == 0 {
				c.Now -= int64(s.pick(3)) * 1_000_000_000 // another clock, a little behind
			}
			if s.pick(3) == 0 {
				c.Id = []byte(fmt.Sprintf("%016d", s.rnd.Uint64()%1e16))
			}
			cmds = append(cmds, c)
		}
	}
	if len(cmds) == 0 {
		return nil
	}
	return s.entry(cmds...)
}

func (s *scenario) command() *command.Command {
	if s.awaits && s.pick(5) < 2 {
		return s.awaitCommand()
	}
	if s.saves && s.pick(6) == 0 {
		return s.checkpoint()
	}
	if s.grouped && s.pick(3) == 0 {
		return s.groupCommand()
	}
	switch k := s.pick(100); {
	case k < 10:
		return s.put()
	case k < 12:
		return &command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: s.job(), DropTriggers: s.pick(2) == 0}}}
	case k < 14:
		return s.pauseOrSkip()
	case k < 17:
		return s.resume()
	case k < 45:
		return s.fire()
	case k < 50:
		return s.trigger()
	case k < 51:
		return s.startTriggers()
	case k < 52:
		return s.backfill()
	case k < 75:
		return s.report()
	case k < 80:
		return s.readyDue()
	case k < 84:
		return s.session()
	case k < 87:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job, Execution: exec, Terminate: s.pick(2) == 0, UnlessStarted: s.pick(3) == 0}}}
		})
	case k < 88:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: job, Execution: exec, At: s.soon()}}}
		})
	case k < 89:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: job, Execution: exec, StartOver: s.saves && s.pick(3) == 0, Queue: s.level() >= level5 && len(s.logs)%2 == 0}}}
		})
	case k < 93:
		prune := &command.Prune{Job: s.job(), Before: s.now - 30e9, Keep: 20, Limit: uint32(1 + s.pick(10))}
		if s.level() >= level4 {
			prune.KeepVersions, prune.ReplacedBefore = uint64(s.pick(4)), s.now-int64(s.pick(5))*1e9
		}
		if k == 92 && s.level() >= level6 {
			return s.pruneExpired(prune.Before)
		}
		return &command.Command{Body: &command.Command_Prune{Prune: prune}}
	case k < 97:
		node := s.node()
		switch s.pick(6) {
		case 0:
			return &command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: node, Incarnation: s.inc[node]}}}
		case 1:
			return &command.Command{Body: &command.Command_Hold{Hold: &command.Hold{Node: node, Incarnation: s.inc[node], Term: uint64(s.pick(2)), Held: s.pick(2) == 0}}}
		case 2, 3:
			return &command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: node, Incarnation: s.inc[node], Term: uint64(s.pick(2))}}}
		}
		return &command.Command{Body: &command.Command_Resolve{Resolve: &command.Resolve{Node: node, Incarnation: s.inc[node]}}}
	default:
		if s.level() >= level4 && s.pick(2) == 0 {
			return &command.Command{Body: &command.Command_IndexFailures{IndexFailures: &command.IndexFailures{Limit: uint32(s.pick(30))}}}
		}
		if s.level() >= level4 {
			return s.pruneEvents()
		}
		return &command.Command{Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}
	}
}

func (s *scenario) node() string { return []string{"a", "b"}[s.pick(2)] }

func (s *scenario) session() *command.Command {
	node := s.node()
	if s.pick(3) == 0 || s.inc[node] == 0 {
		s.inc[node]++
		for k, a := range s.live {
			if a.Execution.Node == node {
				delete(s.live, k)
			}
		}
	}
	open := &command.Open{Node: node, Incarnation: s.inc[node], Capacity: int64(s.pick(6)), Features: command.Level}
	open.Handlers = [][]string{{"h"}, {"h", "k"}, nil}[s.pick(3)]
	if s.crowded {
		open.Handlers, open.Capacity = []string{"h"}, int64(s.pick(8)/7*24)
	}
	if s.pick(2) == 0 {
		open.Labels = []*store.Label{{Key: "zone", Value: []string{"x", "y"}[s.pick(2)]}}
	}
	return &command.Command{Body: &command.Command_Open{Open: open}}
}

func (s *scenario) put() *command.Command {
	job := s.job()
	rec, st := s.state(job)
	def := &store.Definition{
		Schedule: "@every 1s", Handler: []string{"h", "k"}[s.pick(2)], Overlap: store.Overlap(s.pick(7)),
		BufferMax: 3, Misfire: store.Misfire(s.pick(4)), Delivery: store.Delivery(s.pick(2)),
		Priority: int32(s.pick(5) - 2), Payload: bytes.Repeat([]byte{'x'}, s.pick(50)),
		Retry:       &store.Retry{MaxAttempts: int32(1 + s.pick(3)), Initial: 1e9, Multiplier: 2, Max: 60e9},
		RemoveAfter: s.pick(8) == 0, PauseOnFailure: s.pick(10) == 0,
	}
	if s.level() >= level4 && !def.PauseOnFailure {
		def.PauseAfterFailures = int32(s.pick(4))
	}
	switch s.pick(6) {
	case 0:
		def.StartDeadline = 2e9
	case 1:
		def.FixedDelay = 3e9
	case 2:
		def.MaxRuns = 5
	case 3:
		def.Webhook, def.Handler = &store.Webhook{Url: "http://example.com"}, ""
	}
	if s.pick(3) == 0 {
		def.HasTriggerOverlap, def.TriggerOverlap = true, store.Overlap(s.pick(7))
	}
	s.place(def)
	if s.crowded {
		def.Handler, def.Webhook, def.NodeLabels, def.EveryNode = "h", nil, nil, false
		def.StartDeadline, def.BufferMax = int64(1+s.pick(8))*5e8, 20
		def.Overlap = []store.Overlap{store.Overlap_OVERLAP_ALLOW_ALL, store.Overlap_OVERLAP_BUFFER_ALL, store.Overlap_OVERLAP_QUEUE}[s.pick(3)]
	}
	s.follow(def)
	if s.grouped {
		def.PerGroup = int64(s.pick(4))
	}
	if s.grouped && s.level() >= level6 {
		def.Parallel, def.PauseGroupOnFailure = int64(s.pick(3)), s.pick(2) == 0
	}
	if s.grouped && s.level() >= level7 && s.pick(2) == 0 {
		def.RatePerGroup, def.RatePeriod = int64(1+s.pick(2)), 5*second
	}
	put := &command.Put{Job: job, Definition: def, NextDue: s.now + int64(s.pick(3000))*1e6, BaseDue: st.NextDue, BaseWithdrawn: st.Withdrawn}
	if rec != nil && !rec.Deleted {
		put.BaseVersion = rec.Version
		if s.keeps && st.NextDue != 0 && s.pick(3) == 0 {
			put.NextDue = st.NextDue
		}
		if st.NextDue != 0 && st.NextDue < s.now && s.pick(2) == 0 {
			put.Overdue = &command.Span{From: st.NextDue, To: st.NextDue, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_EDIT}
		}
	} else {
		put.BaseDue, put.BaseWithdrawn = 0, 0
	}
	return &command.Command{Body: &command.Command_Put{Put: put}}
}

// place gives some jobs demands on nodes, and places to share.
func (s *scenario) place(def *store.Definition) {
	switch s.pick(6) {
	case 0:
		def.EveryNode, def.MaxRuns, def.FixedDelay = true, 0, 0
	case 1:
		def.Sticky = true
	}
	if s.pick(4) == 0 {
		def.NodeLabels = []*store.Label{{Key: "zone", Value: []string{"x", "y"}[s.pick(2)]}}
	}
	if s.pick(3) == 0 {
		def.SucceedWithin = int64(1+s.pick(20)) * 1e9
	}
	if s.pick(3) == 0 {
		def.ConcurrencyKey, def.ConcurrencyLimit = []string{"p", "q"}[s.pick(2)], int64(1+s.pick(3))
		s.placeRate(def)
	}
}

func (s *scenario) resume() *command.Command {
	job := s.job()
	rec, st := s.state(job)
	return &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{
		Job: job, BaseVersion: rec.GetVersion(), BaseDue: st.PausedDue, NextDue: s.now + 1e9, BaseWithdrawn: st.Withdrawn,
	}}}
}

func (s *scenario) fire() *command.Command {
	job := s.job()
	rec, st := s.state(job)
	if rec == nil || st.NextDue == 0 || st.NextDue > s.now+1e9 {
		return nil
	}
	f := &command.Fire{Job: job, Generation: rec.Generation, Version: rec.Version, ExpectDue: st.NextDue, BaseWithdrawn: st.Withdrawn}
	due := st.NextDue
	if s.pick(6) == 0 {
		f.Spans = []*command.Span{{From: due, To: due + 2e9, Count: 3, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}}
		due += 3e9
	}
	for range 1 + s.pick(2) {
		f.Runs = append(f.Runs, &command.Run{Due: due, StartAt: due + int64(s.pick(2))*int64(s.pick(9))*1e9})
		due += 1e9
	}
	if s.pick(10) > 0 {
		f.NextDue = due
	}
	f.CatchingUp = s.pick(5) == 0
	return &command.Command{Body: &command.Command_Fire{Fire: f}}
}

func (s *scenario) trigger() *command.Command {
	t := &command.Trigger{Job: s.job(), Execution: store.ExecutionKey(s.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(s.rnd.Uint32()))}
	if s.pick(2) == 0 {
		t.Key = fmt.Sprint("key-", s.pick(5))
	}
	if s.pick(3) == 0 {
		t.HasPayload, t.Payload = true, []byte("payload of the trigger")
	}
	if s.pick(2) == 0 {
		t.At = s.soon()
	}
	if s.pick(3) == 0 {
		t.HasOverlap, t.Overlap = true, store.Overlap(s.pick(7))
	}
	return &command.Command{Body: &command.Command_Trigger{Trigger: t}}
}

// soon is a time for a trigger: some of them have passed, and some triggers share one.
func (s *scenario) soon() int64 { return (s.now/1e9 + int64(s.pick(20)-3)) * 1e9 }

// startTriggers answers an entry of the due index for waiting triggers.
func (s *scenario) startTriggers() *command.Command {
	job := s.job()
	_, st := s.state(job)
	return &command.Command{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: job, ExpectAt: st.NextTrigger}}}
}

// report ends an attempt that is live, or repeats or forges a report.
func (s *scenario) report() *command.Command {
	for _, key := range sortedKeys(s.live) {
		if s.pick(3) > 0 {
			continue
		}
		a := s.live[key]
		token := a.Execution.Token
		if s.pick(10) == 0 {
			token-- // a stale attempt
		} else if s.pick(4) > 0 {
			delete(s.live, key)
		}
		if s.pick(4) == 0 {
			back := &command.HandBack{Job: a.Job, Execution: a.Exec, Token: token, Started: s.pick(2) == 0}
			back.Kept = back.Started && s.pick(2) == 0
			return &command.Command{Body: &command.Command_HandBack{HandBack: back}}
		}
		status := []store.Status{
			store.Status_STATUS_SUCCEEDED, store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT, store.Status_STATUS_CANCELED,
		}[s.pick(4)]
		finish := &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: token, Status: status, Started: s.now - 1e6, Ended: s.now,
			RetryAt: s.now + int64(s.pick(5))*1e9, Permanent: s.pick(8) == 0, Snooze: s.pick(8) == 0,
			Error: "it went wrong", Output: s.output(), Log: s.logged(), PauseJob: s.pick(20) == 0, Stuck: s.pick(20) == 0,
			Declined: status == store.Status_STATUS_FAILED && token%2 == 0 && s.f.st.Level() >= level6,
		}
		if s.f.st.Level() >= level7 {
			finish.StandbyFor = second
		}
		if status == store.Status_STATUS_FAILED && token%4 == 1 && s.f.st.Level() >= level6 {
			finish.Snooze, finish.Sleep, finish.Permanent = true, true, false
		}
		return &command.Command{Body: &command.Command_Finish{Finish: finish}}
	}
	return nil
}

// readyDue answers an entry of the due index that is about an execution.
func (s *scenario) readyDue() *command.Command {
	var cmd *command.Command
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Due(-1<<63, func(e store.DueEntry) (bool, error) {
			if _, ofGroup := store.GroupOfRateKey(e.Exec); ofGroup && e.At <= s.now {
				cmd = &command.Command{Body: &command.Command_CheckRate{CheckRate: &command.CheckRate{Key: e.Exec, At: e.At}}}
				return false, nil
			}
			if e.Kind != store.DueReady && e.Kind != store.DueDeadline && e.Kind != store.DueExpiry || e.At > s.now+1e9 {
				return true, nil
			}
			cmd = &command.Command{Body: &command.Command_Ready{Ready: &command.Ready{
				Job: e.Job, Execution: e.Exec, ReadyAt: e.At, Deadline: e.Kind == store.DueDeadline, Expiry: e.Kind == store.DueExpiry,
			}}}
			return s.pick(2) == 0, nil
		})
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return cmd
}

func (s *scenario) someExecution(fn func(job, exec string) *command.Command) *command.Command {
	job := s.job()
	var keys []string
	err := s.f.st.View(func(r *store.Reader) error {
		return r.Executions(job, "", func(exec string, _ *store.Execution) (bool, error) {
			keys = append(keys, exec)
			return true, nil
		})
	})
	if err != nil {
		s.t.Fatal(err)
	}
	if len(keys) == 0 {
		return nil
	}
	return fn(job, keys[s.pick(len(keys))])
}

// waitingForNode counts the executions in all queues for nodes.
func (s *scenario) waitingForNode() (n int) {
	for _, length := range s.f.waitingForNode {
		n += length
	}
	return n
}
