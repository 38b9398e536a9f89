package machine

import "github.com/chronos-go/chronos/raftfsm/internal/command"

// reportProgress records how far an attempt has come. It refuses a report of any but the newest attempt.
func (e *entry) reportProgress(c *command.ReportProgress) (*command.Result, error) {
	x, err := e.tx.Execution(c.Job, c.Execution)
	if err != nil {
		return nil, err
	}
	if !isNewest(x, c.Token) {
		return fenced(c.Token), nil
	}
	x.Progress = c.Progress
	return &command.Result{Changed: true}, e.tx.PutExecution(c.Job, c.Execution, x)
}
