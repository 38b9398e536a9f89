package raftfsm

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm/internal/history"
	"github.com/chronos-go/chronos/store"
)

// Only a read of the whole state tells how much of it is history. So a node takes that survey only near the limit, and
// counts what has been added since as work. The leader also sheds the history.

const (
	// Without much change, surveys take at most a hundredth of the time, and come at least every surveyLasts.
	surveyRest  = 100
	surveyLasts = 15 * time.Minute
	logShedding = 24 * time.Hour // at most this often
)

// lastSurvey is the result of a history.Survey, and the state that it has read.
type lastSurvey struct {
	bytes, kept int64
	largest     history.Usage
	sheds       bool  // see leaderSheds
	appended    int64 // to the log by then
	at          time.Time
	took        time.Duration
}

// historyIn returns how much of a state with so many bytes is known to be history. s may be nil.
func (s *lastSurvey) historyIn(bytes int64) int64 {
	if s == nil {
		return 0
	}
	return max(min(bytes, s.bytes)-s.kept, 0)
}

// applySurvey completes a reading with the last survey, and asks for the next if that is due. It reports whether the
// last is recent enough to refuse work by it.
func (n *Node) applySurvey(r *spaceReading) (isRecent bool) {
	s := n.space.survey.Load()
	warnsFrom := r.state.WarnsFrom(r.room)
	if r.state.Bytes <= warnsFrom {
		n.space.survey.Store(nil)
		return true
	}
	if s == nil || s.sheds != n.leaderSheds() {
		signal(n.space.surveyDue)
		return false
	}
	r.survey = s
	r.state.History = s.historyIn(r.state.Bytes)
	logged := n.logs.Appended() - s.appended
	drift := max(r.state.Bytes-s.bytes, s.bytes-r.state.Bytes, logged/4) // work may have taken the place of history
	age := time.Since(s.at)
	isRecent = drift <= s.bytes/32
	isOld := age > surveyLasts || (logged > 0 && age >= max(surveyRest*s.took, time.Second))
	mayWarn := s.kept+drift > warnsFrom
	mayShed := r.state.Excess(r.room) > 0 && n.IsLeader() && !n.DiskFull() && age >= max(2*s.took, time.Second/4)
	if mayShed || (mayWarn && (!isRecent || isOld)) {
		signal(n.space.surveyDue)
	}
	return isRecent
}

// shedHistory takes the surveys that are due, and sheds history by them, until ctx ends.
func (n *Node) shedHistory(ctx context.Context) {
	var failing lasting.Condition
	for {
		select {
		case <-n.space.surveyDue:
		case <-ctx.Done():
			return
		}
		err := n.surveyAndShed(ctx)
		if ctx.Err() != nil || n.Err() != nil {
			return
		}
		failing.Retried(n.log, min(RetryLevel(err), slog.LevelWarn), err, "chronos: cannot shed history; retrying", "path", n.cfg.Dir)
		if err != nil {
			sleep(ctx, reclaimRetryMin)
		}
	}
}

func (n *Node) surveyAndShed(ctx context.Context) error {
	found, err := n.takeSurvey(ctx)
	r := n.space.reading.Load()
	if err != nil || r.room == 0 || r.state.Excess(r.room) == 0 || !n.IsLeader() || n.cfg.KeepHistory {
		return err
	}
	round := history.Round{Survey: found, Bytes: r.state.Excess(r.room), Urgent: r.state.Overflows(r.room), View: n.st.View}
	round.Commit = func(c *Command) (*Result, error) {
		results, err := n.Propose(ctx, []*Command{c})
		if err != nil {
			return nil, err
		}
		if results[0].Code != Code_CODE_OK { // a backup is being restored
			return nil, errors.New(results[0].Text)
		}
		return results[0], nil
	}
	if err := round.Run(); err != nil || round.Shed == 0 {
		signal(n.space.measure)
		return err
	}
	if time.Since(n.space.shedLoggedAt) >= logShedding {
		n.space.shedLoggedAt = time.Now()
		n.log.Warn("chronos: dropping the oldest history to make room on the disk", "job", round.FirstJob,
			"count", round.Shed, "advice", "no work is lost; for a longer history, enlarge the volume")
	}
	_, err = n.takeSurvey(ctx)
	return err
}

// takeSurvey reads the state, and publishes a reading with the result.
func (n *Node) takeSurvey(ctx context.Context) (found *history.Survey, err error) {
	began := time.Now()
	s := &lastSurvey{appended: n.logs.Appended(), sheds: n.leaderSheds()}
	err = n.st.View(func(r *store.Reader) error {
		s.bytes, _ = n.st.LiveBytes()
		found, err = history.Take(ctx, r, n.cfg.Clock.Now().UnixNano(), !s.sheds)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.kept = max(s.bytes-found.Bytes, 0)
	s.largest = found.Largest
	s.at = time.Now()
	s.took = s.at.Sub(began)
	n.space.survey.Store(s)
	select {
	case <-n.space.surveyDue: // it was asked for while this one ran
	default:
	}
	n.measureNow()
	return found, nil
}

// leaderSheds reports whether history makes room. A leader may have other options, or run an older release.
func (n *Node) leaderSheds() bool {
	leads := n.IsLeader()
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	if leads || n.members.report == nil {
		return !n.cfg.KeepHistory
	}
	return n.members.report.Sheds
}

// RoomUse says how much of its limit the state takes without history, and which job takes most.
type RoomUse struct {
	Bytes, Limit int64
	Node         string // whose disk sets the limit
	Job          string // "" if no job has executions
	JobBytes     int64
	What, Repair string // about most of the job's bytes
}

// RoomUse returns nil unless the state nears its limit, or has passed it.
func (n *Node) RoomUse() *RoomUse {
	r := n.space.reading.Load()
	s := r.survey
	if s == nil || s.kept <= r.state.WarnsFrom(r.room) {
		return nil
	}
	use := &RoomUse{Bytes: s.kept, Limit: r.state.Limit(r.room), Node: r.roomNode, Job: s.largest.Job, JobBytes: s.largest.Bytes()}
	use.What, use.Repair = s.largest.Describe()
	return use
}
