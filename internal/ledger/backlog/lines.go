package backlog

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// KindOfHandler returns a name for the kind of a job that the state has not counted yet. All webhooks get the
// same name, because the number of their hosts has no limit.
func KindOfHandler(handler string) string { return cmp.Or(handler, "webhook:") }

// surveyLines surveys a state without counts by kind. It reads the first execution of each line.
func surveyLines(ctx context.Context, s *bridge.Bridge) (Survey, error) {
	survey := Survey{Kinds: map[string]Kind{}}
	now := s.Source.Now().UnixNano()
	for line, err := range Lines(ctx, s, "") {
		if err == nil {
			err = s.Source.View(func(r *store.Reader) error { return survey.addLine(r, line, now) })
		}
		if err != nil {
			return Survey{}, err
		}
	}
	return survey, nil
}

func (s Survey) addLine(r *store.Reader, line kinds.Line, now int64) error {
	if waits, err := line.ReadSince(r); !waits || err != nil {
		return err
	}
	job, jobErr := r.Job(line.Job)
	st, stateErr := r.Schedule(line.Job)
	pause, pauseErr := r.GroupPause(line.Job, line.Name)
	name := KindOfHandler(job.GetDefinition().GetHandler())
	if s.Kinds[name].Backlog == nil {
		s.Kinds[name] = Kind{Backlog: Parts{}}
	}
	s.Kinds[name].Backlog.Add(causeOf(st, pause), Part{line.Length, time.Duration(now - line.Since)})
	return cmp.Or(jobErr, stateErr, pauseErr)
}

// Lines lists the lines of a job, or of all jobs if that is "": the queues and buffers of jobs, and then the lines of groups.
func Lines(ctx context.Context, s *bridge.Bridge, job string) iter.Seq2[kinds.Line, error] {
	return func(yield func(kinds.Line, error) bool) {
		for _, queue := range s.JobQueues(job) {
			if !yield(kinds.LineOfQueue(queue), ctx.Err()) {
				return
			}
		}
		for line, err := range ledger.Pages(ctx, s.Source, kinds.BufferLines(job)) {
			if !yield(line, err) {
				return
			}
		}
		ledger.Pages(ctx, s.Source, kinds.GroupLines(job))(yield)
	}
}
