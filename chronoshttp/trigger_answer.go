package chronoshttp

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/chronos-go/chronos"
)

const (
	// executionSize and attemptSize are about the memory of a chronos.Execution and a chronos.Attempt, without errors.
	executionSize = 768
	attemptSize   = 192
	// historyMax is how many bytes of attempts and errors the answer to a list of triggers has. A duplicate brings the
	// history of its execution, which can be a thousand times the size of its trigger.
	historyMax = 8 << 20
	// briefError is how many bytes of its error an execution has beyond historyMax.
	briefError = 200
)

// trimForList removes from an execution what the answer to a list of triggers does not show, and counts its history.
func (c *call) trimForList(x *chronos.Execution) {
	x.Output = nil
	for i := range x.Attempts {
		x.Attempts[i].Stack = ""
	}
	if c.history >= historyMax {
		x.Elided += len(x.Attempts)
		x.Attempts = nil
		x.Error = strings.Clone(strings.ToValidUTF8(x.Error[:min(len(x.Error), briefError)], ""))
	}
	c.history += historyOf(x)
}

// historyOf returns the bytes of an execution's attempts and errors.
func historyOf(x *chronos.Execution) int64 {
	size := len(x.Error)
	for _, a := range x.Attempts {
		size += attemptSize + len(a.Error)
	}
	return int64(size)
}

// sendTriggered answers with an apijson.Triggered. It converts one execution at a time, because the converted list and a
// buffer that grows would take five times the size of the answer.
func (c *call) sendTriggered(stored []chronos.Execution) error {
	const usualSize = 400
	answer := bytes.NewBuffer(make([]byte, 0, int64(usualSize*(1+len(stored)))+c.history))
	answer.WriteString(`{"executions":[`)
	for i, x := range stored {
		text, err := json.Marshal(showExecution(x, false))
		if err != nil {
			return err
		}
		if i > 0 {
			answer.WriteByte(',')
		}
		answer.Write(text)
	}
	answer.WriteString("]}")
	return c.sendJSON(answer.Bytes())
}
