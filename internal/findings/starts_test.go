package findings

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func TestStartTimesOfAMonthStayFewAndClose(t *testing.T) {
	const tokens = 30 * 24 * 360
	timeOfToken := func(token uint64) int64 { return int64(token) * int64(10*time.Second) }
	var s startTimes
	for token := range uint64(tokens) {
		s.note(token, timeOfToken(token))
	}
	if len(s.marks) > marksMax {
		t.Errorf("there are %d marks", len(s.marks))
	}
	for token := range uint64(tokens) {
		late := s.of(&store.Execution{Token: token, Origin: store.Origin_ORIGIN_TRIGGER}) - timeOfToken(token)
		if late < 0 || late > timeOfToken(tokens-token)/(markPrecision-1) {
			t.Fatalf("token %d is dated %v late", token, time.Duration(late))
		}
	}
}

func TestStartOfAnAttemptFromABacklog(t *testing.T) {
	// assign lets the Watcher see that a token was given out at a time.
	assign := func(s *state, token uint64, at time.Duration) {
		s.now = at
		assigned := []raftfsm.Assignment{{Execution: &store.Execution{Token: token}}}
		NewWatcher(s.finder, nil, false).Observe(&raftfsm.Effects{Assigned: assigned, LogTime: nanos(at)})
	}
	for name, c := range map[string]struct {
		add     func(*jobState) batch
		token   uint64
		subject string
		start   time.Duration
	}{
		"an item has started when it got its token": {func(j *jobState) batch { return j.item(0) }, 5, "job", hour},
		"so has a run": {func(j *jobState) batch { return j.run(0) }, 5, "job", hour},
		"tokens of the same seconds share a time":        {func(j *jobState) batch { return j.item(0) }, 6, "job", hour + minute + second},
		"an item from before the process may be young":   {func(j *jobState) batch { return j.item(0) }, 4, "job", hour},
		"so may the run of a customer":                   {func(j *jobState) batch { return j.customer("ann").run(0) }, 4, "job ann", hour},
		"the job's own run has seldom waited":            {func(j *jobState) batch { return j.run(0) }, 4, "job", 0},
		"a token that nobody has seen counts from ready": {func(j *jobState) batch { return j.item(0) }, 9, "job", 0},
	} {
		rule(t, name, func(s *state) {
			c.add(s.scheduled()).start()[0].Token = c.token
			assign(s, 5, hour)
			assign(s, 6, hour+minute)
			assign(s, 7, hour+minute+second)
			s.want(2*hour, "hung "+c.subject).began(c.start)
		})
	}
	rule(t, "the first look dates the tokens from before the process", func(s *state) {
		s.queue().item(0).start()[0].Token = 4
		s.lastToken, s.lastWrite = 5, hour
		s.want(2*hour, "hung job").began(hour)
	})
}
