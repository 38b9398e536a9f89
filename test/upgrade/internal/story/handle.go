package story

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// handle is the handler of all jobs. It does their work, and notes what it sees.
func (p *player) handle(ctx context.Context, s *chronos.Scheduler, life int, x chronos.Execution) error {
	j := p.jobs[x.Job]
	shown, _ := s.Execution(ctx, x.ID) // an error leaves the status empty
	previous, _ := chronos.PreviousSuccess(ctx)
	seen := Call{
		Began: offset(time.Now()), Group: x.Group, Due: offset(x.Due), Attempt: x.Attempt, Payload: j.textOf(x.Payload),
		Parents: p.parents(s, x), Shown: shown.Status, Error: Killed,
	}
	c := &call{takes: j.Takes, payload: seen.Payload}
	var run *Run
	var index int
	p.during(life, func() {
		name := j.name(x)
		run = j.run(name)
		index = len(run.Calls)
		seen.Previous = j.notePrevious(x, previous)
		run.Calls = append(run.Calls, seen)
		c.takes += min(Skew(name), c.takes)
		c.errors = run.countErrors()
		c.isBroken = j.isBroken[""] || j.isBroken[x.Group]
		c.isFirstRound = len(run.Redrives) == 0
		chronos.SetOutput(ctx, []byte(name))
	})
	c.effect = func(name string) {
		p.during(life, func() { run.Calls[index].Effects = append(run.Calls[index].Effects, name) })
	}
	err := handlers[j.Work](c, ctx)
	p.during(life, func() {
		run.Calls[index].Error = classOf(err)
		if err == nil {
			j.successes[x.Group] = append(j.successes[x.Group], x.ID)
		}
	})
	return err
}

// Skew lengthens the calls of a run a little, so that no two runs act at the same instant.
func Skew(name RunID) time.Duration {
	return time.Duration(crc32.ChecksumIEEE([]byte(name))) % time.Millisecond
}

// countErrors returns how many calls have failed or postponed.
func (r *Run) countErrors() (count int) {
	for _, c := range r.Calls {
		if c.Error != Killed && c.Error != Interrupted {
			count++
		}
	}
	return count
}

// notePrevious notes the previous success of a call, and returns it as Call.Previous has it.
func (j *job) notePrevious(x chronos.Execution, previous chronos.Success) RunID {
	last, wasCalled := j.previous[j.name(x)]
	j.previous[j.name(x)] = previous.ID
	newest := ""
	for _, id := range j.successes[x.Group] {
		if id < x.ID { // IDs sort by due time
			newest = max(newest, id)
		}
	}
	switch name := j.names[previous.ID]; {
	case string(previous.Output) != string(name):
		return RunID(fmt.Sprintf("%s with the output %q", name, previous.Output))
	case wasCalled && previous.ID == last:
		return Unchanged
	case previous.ID == newest:
		return Newest
	default:
		return cmp.Or(name, None)
	}
}

// payload returns a text with the plan's padding, as JSON.
func (p Plan) payload(text string) []byte {
	return []byte(`"` + text + strings.Repeat(".", p.Padding) + `"`)
}

// textOf returns the text of a payload, which Define may have decoded.
func (p Plan) textOf(payload []byte) string {
	text, isWhole := strings.CutSuffix(strings.Trim(string(payload), `"`), strings.Repeat(".", p.Padding))
	if !isWhole {
		return fmt.Sprintf("%.20s (%d bytes)", text, len(text))
	}
	return text
}
