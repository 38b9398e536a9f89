package billing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestPreviousSuccessIsNeverAnothers(t *testing.T) {
	var cursor string
	sync := func(ctx context.Context, x chronos.Execution) error {
		last, _ := chronos.PreviousSuccess(ctx)
		cursor = string(last.Output)
		chronos.SetOutput(ctx, []byte("of "+x.Group))
		return nil
	}
	inShop(t, chronos.Job{}, sync, func(s shop) {
		wantCursor := func(group, want string) {
			s.T.Helper()
			s.MustTrigger("job", chronos.TriggerRequest{Group: group})
			pass(time.Second)
			if cursor != want {
				s.T.Errorf("%q got the cursor %q, want %q", group, cursor, want)
			}
		}
		s.of("ada").schedule(hourly, "")
		wantCursor("ada", "")
		wantCursor("bob", "")
		wantCursor("", "")
		wantCursor("ada", "of ada")
		s.Must(s.Unschedule(s.Ctx, "job", "ada"))
		wantCursor("bob", "of bob")
		wantCursor("ada", "of ada")
		wantCursor("", "of ")
	})
}

func TestNewScheduleHasNoPreviousSuccess(t *testing.T) {
	for script, want := range map[string]string{ // the previous success of each call
		"old run run new run":           "- old old",
		"old run leave new run run":     "- - new",
		"old run leave new item run":    "- - new",
		"old send leave new run":        "- -",
		"old run leave new send leave":  "- -",
		"old run leave send new run":    "- old sent",
		"item new run":                  "- -",
		"old begin leave new run run":   "- - new",
		"old run leave new begin leave": "- -",
		"old run begin leave item":      "- old old",
		// An item belongs to the schedule under which it was triggered, however late it starts.
		"old run book leave new run":                 "- - -",
		"old run item":                               "- old",
		"old begin send leave new run":               "- - -",
		"other old begin leave book-own new run":     "- - sent",
		"old run book leave run":                     "- old",
		"old run book new run":                       "- old old",
		"old run book leave new rebook run":          "- - new",
		"old run book-far leave new run run run run": "- - new - new new",
	} {
		t.Run(script, func(t *testing.T) {
			var cursors []string
			sync := func(ctx context.Context, x chronos.Execution) error {
				time.Sleep(time.Minute)
				last, ok := chronos.PreviousSuccess(ctx)
				if !ok {
					last.Output = []byte("-")
				}
				cursors = append(cursors, string(last.Output))
				chronos.SetOutput(ctx, x.Payload)
				return nil
			}
			inShop(t, chronos.Job{}, sync, func(s shop) {
				for word := range strings.FieldsSeq(script) {
					untilDue := time.Until(time.Now().Truncate(time.Hour).Add(time.Hour))
					switch word {
					case "old":
						s.of("ada").schedule(hourly, word)
					case "new":
						s.of("ada").schedule(chronos.Every(time.Hour), word)
					case "leave":
						s.Must(s.Unschedule(s.Ctx, "job", "ada"))
					case "begin":
						pass(untilDue + time.Second)
					case "run":
						pass(untilDue + 5*time.Minute)
					case "book":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada", At: time.Now().Add(10 * time.Minute)})
					case "other":
						s.of("bob").schedule(chronos.Every(1000*time.Hour), word)
					case "book-own":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada", At: time.Now().Add(10 * time.Minute), Payload: []byte("sent")})
					case "book-far":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada", At: time.Now().Add(2*time.Hour + 30*time.Minute)})
					case "rebook":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada", At: time.Now().Add(10 * time.Minute), Replace: true})
					case "send":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada", Payload: []byte("sent")})
						pass(time.Second)
					case "item":
						s.MustTrigger("job", chronos.TriggerRequest{Group: "ada"})
						pass(5 * time.Minute)
					}
				}
				pass(5 * time.Minute)
				rig.WantSame(s.T, "cursors", cursors, strings.Fields(want))
			})
		})
	}
}

// Without a stored step, the retry of an old run gets the payload of the new schedule.
func TestRetryNeverMixesTwoAccounts(t *testing.T) {
	for name, c := range map[string]struct {
		stepFrom int    // the first attempt that stores a step
		changes  string // "-" is Unschedule
		want     string
	}{
		"no step":             {9, "- new", "old:old new:- new:-"},
		"a step at once":      {1, "- new", "old:old old:old old:old"},
		"a step in the retry": {2, "- new", "old:old new:- new:-"},
		"an edit":             {9, "new", "old:old new:old new:old"},
		"no new schedule":     {9, "-", "old:old old:old old:old"},
		"both have left":      {9, "- new -", "old:old new:- new:-"},
	} {
		t.Run(name, func(t *testing.T) {
			var calls []string
			sync := func(ctx context.Context, x chronos.Execution) error {
				chronos.SetOutput(ctx, x.Payload)
				if x.Due.Hour() != 2 {
					return nil
				}
				if x.Attempt >= c.stepFrom {
					storeStep(ctx)
				}
				last, _ := chronos.PreviousSuccess(ctx)
				calls = append(calls, string(x.Payload)+":"+cmp.Or(string(last.Output), "-"))
				return rig.ErrBoom
			}
			retry := chronos.Retry{MaxAttempts: 3, Initial: 10 * time.Minute, Max: 10 * time.Minute, NoJitter: true}
			inShop(t, chronos.Job{Retry: retry}, sync, func(s shop) {
				s.of("ada").schedule(hourly, "old")
				s.AdvanceTo("02:05:00")
				for payload := range strings.FieldsSeq(c.changes) {
					if payload == "-" {
						s.Must(s.Unschedule(s.Ctx, "job", "ada"))
					} else {
						s.of("ada").schedule(hourly, payload)
					}
				}
				s.AdvanceTo("02:55:00")
				rig.WantSame(s.T, "payloads and cursors", calls, strings.Fields(c.want))
			})
		})
	}
}

// reconnect gives the customer a new schedule.
func (s shop) reconnect(payload string) {
	s.Must(s.Unschedule(s.Ctx, "job", "ada"))
	s.of("ada").schedule(hourly, payload)
}

// cursorLog has the payload and the hour of each call, and those of its previous success.
type cursorLog []string

func (l *cursorLog) note(ctx context.Context, x chronos.Execution) {
	own := fmt.Sprintf("%s%d", x.Payload, x.Due.Hour())
	last, _ := chronos.PreviousSuccess(ctx)
	*l = append(*l, own+":"+string(last.Output))
	chronos.SetOutput(ctx, []byte(own))
}

func storeStep(ctx context.Context) {
	_, _ = chronos.Step(ctx, "open", func(context.Context) (int, error) { return 0, nil })
}

// The run of 02:00 goes on at 02:10. What its payload looks like decides nothing.
func TestRunBelongsToTheScheduleOfItsPayload(t *testing.T) {
	for name, c := range map[string]struct {
		sleeps  bool
		payload string
		want    string
	}{
		"a retry":                       {false, "b", "a2:a1 b2: b3:b2"},
		"a retry with an equal payload": {false, "a", "a2:a1 a2: a3:a2"},
		"a retry with the job's":        {false, "", "a2:a1 2: 3:2"},
		"a sleep":                       {true, "b", "a2:a1 a2:a1 b3:"},
		"a sleep with an equal payload": {true, "a", "a2:a1 a2:a1 a3:"},
	} {
		t.Run(name, func(t *testing.T) {
			var calls cursorLog
			sync := func(ctx context.Context, x chronos.Execution) error {
				calls.note(ctx, x)
				switch {
				case x.Due.Hour() != 2:
				case c.sleeps:
					return chronos.Sleep(ctx, "rest", 10*time.Minute)
				case x.Attempt == 1:
					return chronos.RetryAfter(10*time.Minute, rig.ErrBoom)
				}
				return nil
			}
			inShop(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}}, sync, func(s shop) {
				s.of("ada").schedule(hourly, "a")
				s.AdvanceTo("02:05:00")
				s.reconnect(c.payload)
				s.AdvanceTo("03:05:00")
				rig.WantSame(s.T, "calls", []string(calls[1:]), strings.Fields(c.want))
			})
		})
	}
}

// A handler may write into its payload, for example to wipe a token. The run of 02:00 stores its sleep at 02:02. If no
// copy of its payload is left by then, it goes on with the new account, and must not get the old one's success.
func TestWipedPayloadNeverMixesTwoAccounts(t *testing.T) {
	for name, c := range map[string]struct {
		size           int
		editedAt, want string
	}{
		"small, edited before the step": {512, "02:01:00", "a1: a1: a2:a1 a2:a1 b3: b3:"},
		"large, edited after the step":  {513, "02:02:30", "a1: a1: a2:a1 a2:a1 b3: b3:"},
		"large, edited before the step": {513, "02:01:00", "a1: a1: a2:a1 b2: b3:b2 b3:b2"},
	} {
		t.Run(name, func(t *testing.T) {
			var calls cursorLog
			sync := func(ctx context.Context, x chronos.Execution) error {
				x.Payload = x.Payload[:1]
				calls.note(ctx, x)
				clear(x.Payload)
				time.Sleep(2 * time.Minute)
				return chronos.Sleep(ctx, "rest", time.Minute)
			}
			inShop(t, chronos.Job{}, sync, func(s shop) {
				s.of("ada").schedule(hourly, strings.Repeat("a", c.size))
				s.AdvanceTo(c.editedAt)
				s.reconnect("b")
				s.AdvanceTo("03:10:00")
				rig.WantSame(s.T, "calls", []string(calls), strings.Fields(c.want))
			})
		})
	}
}

// Unlike a customer's schedule, a job has versions, so an edit leaves a copy of even a large payload.
func TestWipedPayloadOfAJobOutlastsAnEdit(t *testing.T) {
	var got []string
	wipe := func(ctx context.Context, x chronos.Execution) error {
		got = append(got, string(x.Payload[:1]))
		clear(x.Payload)
		time.Sleep(2 * time.Minute)
		return chronos.Sleep(ctx, "rest", time.Minute)
	}
	inShop(t, chronos.Job{}, wipe, func(s shop) {
		s.schedule(hourly, strings.Repeat("a", 513))
		s.AdvanceTo("01:01:00")
		s.schedule(hourly, "b")
		s.AdvanceTo("02:10:00")
		rig.WantSame(s.T, "payloads", got, strings.Fields("a a b b"))
	})
}

// A node reads the payload only when the attempt has its memory, which another job holds here.
func TestAssignedRetryNeverMixesTwoAccounts(t *testing.T) {
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{PayloadMemory: 1}, func(r *rig.Node) {
		var calls cursorLog
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			if x.Job == "other" {
				time.Sleep(5*time.Second + 80*time.Millisecond)
				return nil
			}
			calls.note(ctx, x)
			if x.Due.Hour() == 2 && x.Attempt == 1 {
				return chronos.RetryAfter(10*time.Second, rig.ErrBoom)
			}
			return nil
		})
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "other"})
		r.Start()
		s := shop{Node: r}
		s.of("ada").schedule(hourly, "a")
		s.AdvanceTo("02:00:05")
		s.MustTrigger("other", chronos.TriggerRequest{Payload: make([]byte, 10_000)})
		s.AdvanceTo("02:00:10")
		pass(50 * time.Millisecond) // before the node gives back what has to wait
		s.reconnect("b")
		s.AdvanceTo("03:05:00")
		rig.WantSame(s.T, "calls", []string(calls), strings.Fields("a1: a2:a1 b2: b3:b2"))
	})
}

// Retention has removed the success from which the old account's run has continued.
func TestLateRedriveNeverMixesTwoAccounts(t *testing.T) {
	for hasStep, want := range map[bool]string{true: "a2: b5:b4", false: "b2:b4 b5:b4"} {
		var calls cursorLog
		var failed string
		sync := func(ctx context.Context, x chronos.Execution) error {
			calls.note(ctx, x)
			if hasStep {
				storeStep(ctx)
			}
			if x.Due.Hour() == 2 && x.Attempt == 1 {
				failed = x.ID
				return rig.ErrBoom
			}
			return nil
		}
		inShop(t, chronos.Job{Retention: chronos.Retention{Age: 150 * time.Minute}}, sync, func(s shop) {
			s.of("ada").schedule(hourly, "a")
			s.AdvanceTo("02:05:00")
			s.reconnect("b")
			s.AdvanceTo("04:20:00")
			_, err := s.Redrive(s.Ctx, failed)
			s.Must(err)
			s.AdvanceTo("05:05:00")
			rig.WantSame(s.T, "calls", []string(calls[4:]), strings.Fields(want))
		})
	}
}

// A run that has passed to the new schedule gets its edits, also with a stored step.
func TestEditReachesARunOfTheFormerSchedule(t *testing.T) {
	var calls cursorLog
	sync := func(ctx context.Context, x chronos.Execution) error {
		calls.note(ctx, x)
		if x.Attempt > 1 {
			storeStep(ctx)
		}
		return chronos.RetryAfter(10*time.Minute, rig.ErrBoom)
	}
	inShop(t, chronos.Job{Retry: chronos.Retry{MaxAttempts: 4, NoJitter: true}}, sync, func(s shop) {
		s.of("ada").schedule(hourly, "a")
		s.AdvanceTo("01:05:00")
		s.reconnect("wrong")
		s.AdvanceTo("01:15:00")
		s.of("ada").schedule(hourly, "b")
		s.AdvanceTo("01:25:00")
		s.reconnect("c")
		s.AdvanceTo("01:35:00")
		rig.WantSame(s.T, "calls", []string(calls), strings.Fields("a1: wrong1: b1: b1:"))
	})
}

func TestOneCustomerDoesNotPauseTheJob(t *testing.T) {
	inShop(t, chronos.Job{PauseAfterFailures: 3}, rig.Fail, func(s shop) {
		for i := range 3 {
			s.of(customer(i)).schedule(hourly, "")
			pass(5*time.Hour + time.Minute)
			if paused := s.MustGet("job").State.Paused; paused != (i == 2) {
				s.T.Fatalf("with %d failing customers, paused is %t", i+1, paused)
			}
		}
		s.Must(s.Resume(s.Ctx, "job"))
		pass(time.Hour)
		if !s.MustGet("job").State.Paused {
			s.T.Error("after a resume, the same customers do not count")
		}
	})
}

func TestCustomersTakeTurns(t *testing.T) {
	for name, job := range map[string]chronos.Job{
		"three waves": {Parallel: 4, StartDeadline: 45 * time.Second},
		"one wave":    {Parallel: 4, StartDeadline: 5 * time.Second},
		"a key":       {Concurrency: chronos.Concurrency{Key: "api", Limit: 4}, StartDeadline: 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, job, rig.Busy(19*time.Second), func(s shop) {
				runs := map[string]int{}
				for i := range 20 {
					runs[customer(i)] = 0
					s.of(customer(i)).schedule(chronos.Every(time.Minute), "")
				}
				pass(30 * time.Minute)
				for _, x := range s.Calls() {
					runs[x.Group]++
				}
				if counts := slices.Sorted(maps.Values(runs)); 3*counts[0] < 2*counts[19] || counts[0] == 0 {
					s.T.Errorf("the customers have run %v times", counts)
				}
			})
		})
	}
}

func TestPreviousSuccessOfAGroupIsFromItsNode(t *testing.T) {
	t.Parallel()
	nodes := []string{"a", "b", "c"}
	rig.InCluster(t, nodes, func(t *testing.T, c *rig.Cluster) {
		var found atomic.Int32
		for _, node := range nodes {
			err := c.Nodes[node].Handle("sync", func(ctx context.Context, _ chronos.Execution) error {
				if last, ok := chronos.PreviousSuccess(ctx); ok && string(last.Output) == node {
					found.Add(1)
				}
				chronos.SetOutput(ctx, []byte(node))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		pass(time.Second)
		c.MustPut(chronos.Job{ID: "job", Handler: "sync", Placement: chronos.Placement{EveryNode: true}})
		s := c.Nodes["a"]
		_, err := s.Schedule(t.Context(), "job", "other", hourly, nil)
		for _, group := range []string{"ada", "bob", "ada"} {
			_, triggerErr := s.Trigger(t.Context(), "job", chronos.TriggerRequest{Group: group})
			err = errors.Join(err, triggerErr)
			pass(time.Second)
		}
		if err != nil || found.Load() != 3 {
			t.Errorf("%d nodes have found their success: %v", found.Load(), err)
		}
	})
}
