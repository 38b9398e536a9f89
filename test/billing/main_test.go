package billing

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

const day = 24 * time.Hour

var (
	hourly   = chronos.Cron("0 * * * *")
	neverRan = chronos.Query{Job: "job", NeverRan: true}
)

// shop is a running scheduler with one job, called "job".
type shop struct {
	*rig.Node
	group string // whose schedule the test is about; "" is the job's own
}

func inShop(t *testing.T, job chronos.Job, h chronos.Handler, test func(s shop)) {
	t.Helper()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(h)
		r.MustPut(job)
		r.Start()
		test(shop{Node: r})
	})
}

// forJobAndGroup runs a test with the job's own schedule, and with that of a group.
func forJobAndGroup(t *testing.T, job chronos.Job, h chronos.Handler, test func(s shop)) {
	t.Helper()
	for name, group := range map[string]string{"job": "", "group": "ada"} {
		t.Run(name, func(t *testing.T) {
			inShop(t, job, h, func(s shop) {
				s.group = group
				test(s)
			})
		})
	}
}

func (s shop) of(group string) shop { return shop{s.Node, group} }

func customer(i int) string { return fmt.Sprintf("customer/%02d", i) }

func (s shop) schedule(schedule chronos.Schedule, payload string) {
	s.T.Helper()
	if s.group != "" {
		s.must(s.Schedule(s.Ctx, "job", s.group, schedule, []byte(payload)))
		return
	}
	job := s.MustGet("job")
	job.Schedule = schedule
	job.Payload = []byte(payload)
	s.MustPut(job)
}

func (s shop) must(_ any, err error) {
	s.T.Helper()
	s.Must(err)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// letPausesSkip gives a test format 9, in which a pause is the quickest way to get records of owed work.
func letPausesSkip(t *testing.T) { rig.StoreOldFormat(t, 9) }

// pauseUntil pauses the job, and resumes it at a time as in rig.At.
func (s shop) pauseUntil(clock string) {
	s.Must(s.Pause(s.Ctx, "job", ""))
	s.AdvanceTo(clock)
	s.Must(s.Resume(s.Ctx, "job"))
}

// wantRuns compares the due times of the handler's calls since the last comparison, a moment from now.
func (s shop) wantRuns(want string) {
	s.T.Helper()
	pass(time.Second)
	var got []string
	for _, x := range s.Calls() {
		got = append(got, strings.TrimSpace(x.Due.UTC().Format("15:04 ")+string(x.Payload)))
	}
	s.ForgetCalls()
	if strings.Join(got, ", ") != want {
		s.T.Errorf("ran %q, want %q; the ledger has %q", got, want, s.LedgerText("job"))
	}
}

func (s shop) wantRedriven(q chronos.Query, want int) {
	s.T.Helper()
	if n, err := s.RedriveAll(s.Ctx, q); n != want || err != nil {
		s.T.Errorf("RedriveAll = %d, %v; want %d; the ledger has %q", n, err, want, s.LedgerText("job"))
	}
}

// wantOwed checks the amount in the finding about work that was left out; "" is no such finding.
func (s shop) wantOwed(amount string) {
	s.T.Helper()
	found, err := s.Findings(s.Ctx)
	s.Must(err)
	text := ""
	for _, f := range found {
		if f.Code == "dropped" {
			text += f.Text
		}
	}
	if (text == "") != (amount == "") || (amount != "" && !strings.Contains(text, " "+amount+" ")) {
		s.T.Errorf("the findings say %q, want %q", text, amount)
	}
}

// failFirst is a handler whose first attempt fails.
func failFirst(_ context.Context, x chronos.Execution) error {
	if x.Attempt == 1 {
		return rig.ErrBoom
	}
	return nil
}
