package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// edited is a plain model of one job that is edited, paused and left alone at random. It
// knows nothing of how the scheduler does it: due times come up one after the other, and
// those that nobody could fire wait for the misfire policy.
type edited struct {
	job     chronos.Job
	at      time.Time // up to where due times have come up
	runs    bool      // somebody is there to fire
	paused  bool
	waiting []missedTime
	rows    map[string][]time.Time // by what the ledger says of them
}

// missedTime is one that nobody could fire yet.
type missedTime struct {
	due     time.Time
	dropped bool // by an edit of the schedule; it is accounted for with those before it
}

func (m *edited) say(what string, due ...time.Time) { m.rows[what] = append(m.rows[what], due...) }

// pass lets the due times up to now come up.
func (m *edited) pass(now time.Time) {
	for due := range m.job.Schedule.Between(m.at.Add(1), now) {
		if m.runs && !m.paused {
			m.say("succeeded", due)
		} else {
			m.waiting = append(m.waiting, missedTime{due: due})
		}
	}
	m.at = now
}

// catchUp is what the misfire policy says.
func (m *edited) catchUp(now time.Time) {
	if !m.runs || m.paused {
		return
	}
	var young []time.Time
	for _, x := range m.waiting {
		switch {
		case x.dropped:
			m.say("missed(edit)", x.due)
		case m.job.CatchUpWindow > 0 && now.Sub(x.due) > m.job.CatchUpWindow:
			m.say("missed(window)", x.due)
		default:
			young = append(young, x.due)
		}
	}
	m.waiting = nil
	n := len(young)
	switch m.job.Misfire {
	case chronos.MisfireSkip:
		m.say("missed(catch_up)", young...)
	case chronos.MisfireAll:
		n = min(n, m.job.CatchUpMax)
		m.say("succeeded", young[:n]...)
		m.say("missed(catch_up_max)", young[n:]...)
	case chronos.MisfireEarliest:
		m.say("succeeded", young[:min(n, 1)]...)
		m.say("missed(catch_up)", young[min(n, 1):]...)
	default:
		m.say("missed(catch_up)", young[:max(n, 1)-1]...)
		m.say("succeeded", young[max(n, 1)-1:]...)
	}
}

// edit keeps what both schedules are due at; a pause passes over what another one was.
func (m *edited) edit(job chronos.Job) {
	before := m.job.Schedule.String()
	if m.job = job; job.Schedule.String() == before {
		return
	}
	if m.paused {
		m.resume()
		return
	}
	var kept []missedTime
	for _, x := range m.waiting {
		next, ok := job.Schedule.Next(x.due.Add(-1))
		x.dropped = x.dropped || !ok || !next.Equal(x.due)
		if len(kept) > 0 || !x.dropped {
			kept = append(kept, x)
		} else {
			m.say("missed(edit)", x.due)
		}
	}
	m.waiting = kept
}

func (m *edited) resume() {
	for _, x := range m.waiting {
		m.say("skipped(paused)", x.due)
	}
	m.waiting = nil
}

// TestEditModel compares the ledger with the model.
func TestEditModel(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				rnd := rand.New(rand.NewPCG(seed, 16))
				m := &edited{job: randomEdit(t, rnd, chronos.Job{}), at: time.Now(), rows: map[string][]time.Time{}}
				r.MustPut(m.job)
				var steps []string
				for range 40 {
					// Not at a due time, nor within the second after it, where late is on time.
					time.Sleep(time.Duration(rnd.IntN(12))*time.Minute + time.Until(time.Now().Truncate(time.Minute).Add(time.Minute+time.Duration(1100+rnd.IntN(58_800))*time.Millisecond)))
					m.pass(time.Now())
					steps = append(steps, rig.ClockText(time.Now())+" "+editStep(t, r, m, rnd))
					r.Calls() // lets everything happen
				}
				compareEdits(t, r, m, steps)
			})
		})
	}
}

// editStep does one thing to the job and to the model.
func editStep(t *testing.T, r *rig.Node, m *edited, rnd *rand.Rand) string {
	now := time.Now()
	switch n := rnd.IntN(10); {
	case n < 3 && m.runs:
		r.StopRun()
		m.runs = false
		return "stop"
	case n < 3:
		r.Start()
		m.runs = true
		m.catchUp(now)
		return "start"
	case n == 3 && !m.paused:
		r.Must(r.Pause(r.Ctx, "job", ""))
		m.paused = true
		return "pause"
	case n < 6 && m.paused:
		r.Must(r.Resume(r.Ctx, "job"))
		m.paused = false
		m.resume()
		return "resume"
	}
	job := randomEdit(t, rnd, m.job)
	r.MustPut(job)
	m.edit(job)
	m.catchUp(now)
	return fmt.Sprintf("put %s %s", job.Schedule, job.Misfire)
}

func randomEdit(t *testing.T, rnd *rand.Rand, job chronos.Job) chronos.Job {
	texts := []string{"* * * * *", "*/2 * * * *", "*/3 * * * *", "1-59/2 * * * *", "@every 4m", "@every 6m; anchor=2000-01-01T00:01:00Z", "*/4 * * * * | @every 7m", "@hourly"}
	if job.Schedule.IsZero() || rnd.IntN(3) == 0 {
		job.Schedule = scheduleOf(t, texts[rnd.IntN(len(texts))])
	}
	job.Overlap = chronos.OverlapAllowAll
	job.Misfire = []chronos.Misfire{chronos.MisfireLatest, chronos.MisfireEarliest, chronos.MisfireSkip, chronos.MisfireAll}[rnd.IntN(4)]
	job.CatchUpMax, job.CatchUpWindow = 1+rnd.IntN(8), 0
	if job.Misfire == chronos.MisfireAll || rnd.IntN(3) == 0 {
		job.CatchUpWindow = time.Duration(1+rnd.IntN(90))*time.Minute + 500*time.Millisecond
	}
	job.Priority = rnd.IntN(100)
	return job
}

// compareEdits: single rows say exactly what the model says. A range says how many, and its
// ends are among them.
func compareEdits(t *testing.T, r *rig.Node, m *edited, steps []string) {
	t.Helper()
	counts := map[string]int{}
	for _, x := range r.Ledger("job") {
		what := string(x.Status)
		if x.Reason != "" {
			what += "(" + string(x.Reason) + ")"
		}
		counts[what] += x.Count
		for _, due := range []time.Time{x.Due, x.RangeTo} {
			if !due.IsZero() && !slices.ContainsFunc(m.rows[what], due.Equal) {
				t.Errorf("%s is wrong", rig.RecordText(x))
			}
		}
	}
	for what, due := range m.rows {
		if counts[what] != len(due) {
			t.Errorf("%d due times are %s, want %d", counts[what], what, len(due))
		}
	}
	if t.Failed() {
		t.Logf("steps %q\nledger %q", steps, r.LedgerText("job"))
	}
}
