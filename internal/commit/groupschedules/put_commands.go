package groupschedules

import (
	"bytes"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// putCommands makes the commands for a list of requests. It makes a batch from each view of the state, because a
// view for each would take longer than the commits.
type putCommands struct {
	of      OfJob
	count   int
	request func(i int) Request

	next  int              // the first request that was never taken
	ahead []commit.Outcome // the commands or errors from next on
}

// take returns the command for request i. If it is asked again, it reads the state again.
func (p *putCommands) take(i int) (*raftfsm.Command, error) {
	if i != p.next {
		return p.of.freshPutCommand(p.request(i))
	}
	if len(p.ahead) == 0 {
		if err := p.of.Log.View(p.makeBatch); err != nil {
			return nil, err
		}
	}
	first := p.ahead[0]
	p.ahead = p.ahead[1:]
	p.next++
	return first.Cmd, first.Err
}

func (p *putCommands) makeBatch(r *store.Reader) error {
	r.InOrder()
	series := &planner.SeriesReader{Reader: r}
	end := min(p.next+commit.BatchSize, p.count)
	for i, size := p.next, 0; i < end && size < commit.BatchBytes; i++ {
		req := p.request(i)
		cmd, err := p.of.putCommand(series, req)
		p.ahead = append(p.ahead, commit.Outcome{Cmd: cmd, Err: err})
		size += len(req.Payload)
	}
	return nil
}

// freshPutCommand is putCommand with the present state.
func (o OfJob) freshPutCommand(req Request) (cmd *raftfsm.Command, err error) {
	err = o.Log.View(func(r *store.Reader) (err error) {
		cmd, err = o.putCommand(&planner.SeriesReader{Reader: r}, req)
		return err
	})
	return cmd, err
}

// putCommand returns the command for a request, nil if the group has that schedule and payload.
func (o OfJob) putCommand(series *planner.SeriesReader, req Request) (*raftfsm.Command, error) {
	now := o.Log.Now()
	s, err := series.Group(o.Job, req.Group, now.UnixNano())
	if err != nil {
		return nil, err
	}
	if s.Record.GetTiming().GetSchedule() == req.Timing.Schedule && !s.Retired() {
		if old, err := payloadOf(series.Reader, s); err != nil || bytes.Equal(old, req.Payload) {
			return nil, err
		}
	}
	body, err := s.Edit(series.Reader, o.Schedules, req.Timing, now)
	if err != nil {
		return nil, err
	}
	body.Payload = req.Payload
	if err := o.usedUp.noteCommand(series.Reader, s, body); err != nil {
		return nil, err
	}
	return &raftfsm.Command{Now: now.UnixNano(), Body: &raftfsm.Command_ScheduleGroup{ScheduleGroup: body}}, nil
}
