package chronos

import (
	"context"

	"github.com/chronos-go/chronos/store"
)

// AttemptLog is what an attempt has logged.
type AttemptLog struct {
	Attempt int // its number
	Text    string
}

// Logs returns what the newest four attempts of an execution have logged through NewLogHandler, oldest
// first. An attempt's log is there when the attempt has ended; until then, see InterimLogs.
func (s *Scheduler) Logs(ctx context.Context, id string) (out []AttemptLog, err error) {
	stored, err := s.readLogs(ctx, id)
	for _, a := range stored {
		if !a.Interim {
			out = append(out, AttemptLog{Attempt: int(a.Number), Text: string(a.Text)})
		}
	}
	return out, err
}

// InterimLog is what an attempt had logged and put out before it ended.
type InterimLog struct {
	AttemptLog
	Output          []byte // the first 16 KiB of what it has passed to SetOutput
	OutputTruncated bool
}

// InterimLogs is Logs for the attempts that have not reported their end: the one that runs, and those whose
// process has died. It is a few seconds behind.
func (s *Scheduler) InterimLogs(ctx context.Context, id string) (out []InterimLog, err error) {
	stored, err := s.readLogs(ctx, id)
	for _, a := range stored {
		if a.Interim {
			out = append(out, InterimLog{AttemptLog{Attempt: int(a.Number), Text: string(a.Text)}, a.Output, a.Truncated})
		}
	}
	return out, err
}

// readLogs reads the logs of an execution's attempts, final and interim.
func (s *Scheduler) readLogs(ctx context.Context, id string) ([]*store.AttemptLog, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	job, exec, err := splitExecution(id)
	if err != nil {
		return nil, err
	}
	var logs *store.Logs
	err = s.view(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if err != nil {
			return err
		}
		if x == nil {
			return noExecution(id)
		}
		logs, err = r.Logs(job, exec)
		return err
	})
	return logs.GetAttempts(), err
}
