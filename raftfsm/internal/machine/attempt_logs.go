package machine

import "github.com/chronos-go/chronos/store"

// logsKept is of how many attempts an execution keeps what they have logged.
const logsKept = 4

// addLog keeps what the newest attempt of an execution has logged. The caller writes the execution.
func (e *entry) addLog(s *jobState, exec string, x *store.Execution, text []byte) error {
	if len(text) == 0 {
		return nil
	}
	logs := &store.Logs{}
	if x.HasLogs {
		old, err := e.tx.Logs(s.id, exec)
		if err != nil {
			return err
		}
		logs.Attempts = old.GetAttempts()
	}
	logs.Attempts = append(logs.Attempts, &store.AttemptLog{Number: x.Attempts, Text: text})
	logs.Attempts = logs.Attempts[max(0, len(logs.Attempts)-logsKept):]
	x.HasLogs = true
	return e.tx.PutLogs(s.id, exec, logs)
}
