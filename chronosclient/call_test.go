package chronosclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A reply is what happens to one request.
type reply func(*http.Request) (*http.Response, error)

func answered(status int, body string, header ...string) reply {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		w.WriteString(body)
		return w.Result(), nil
	}
}

func withJSON(status int, body string) reply {
	return answered(status, body, "Content-Type", "application/json")
}

func withProblem(status int, code, more string) reply {
	return answered(status, fmt.Sprintf(`{"type": "https://docs#%s", "code": %[1]q, "detail": "why" %s}`, code, more), "Retry-After", "1")
}

func noConnection(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GetConn("workers")
	return nil, errors.New("connection refused")
}

func reset(r *http.Request) (*http.Response, error) {
	trace := httptrace.ContextClientTrace(r.Context())
	trace.GetConn("workers")
	trace.GotConn(httptrace.GotConnInfo{})
	return nil, io.ErrUnexpectedEOF
}

func silence(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, context.Cause(r.Context())
}

var accepted = withJSON(202, `{"id": "job:1", "status": "pending", "duplicate": true}`)

// script answers requests in turn, and with its last reply from then on.
type script struct {
	replies []reply
	bodies  []string
	times   []time.Duration
	retired []bool
	began   time.Time
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	s.bodies, s.times, s.retired = append(s.bodies, string(body)), append(s.times, time.Since(s.began)), append(s.retired, r.Close)
	return s.replies[min(len(s.bodies), len(s.replies))-1](r)
}

// play runs a test on a fake clock, with a client whose requests get these replies.
func play(t *testing.T, replies []reply, test func(t *testing.T, c *Client, s *script)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &script{replies: replies, began: time.Now()}
		c, err := New(Config{URL: "http://workers", HTTPClient: &http.Client{Transport: s}})
		if err != nil {
			t.Fatal(err)
		}
		test(t, c, s)
	})
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// wantOnly checks that an error matches these errors, and no other that a caller may ask for.
func wantOnly(t *testing.T, err error, want ...error) {
	t.Helper()
	for _, one := range []error{ErrInvalid, ErrNotFound, ErrConflict, ErrUnauthenticated, ErrForbidden, ErrUnavailable, ErrUncertain, context.DeadlineExceeded, context.Canceled} {
		if is := errors.Is(err, one); err == nil || is != slices.Contains(want, one) {
			t.Fatalf("%q matches %q: %t", err, one, is)
		}
	}
}

func TestTransientFailures(t *testing.T) {
	for name, c := range map[string]struct {
		reply     reply
		uncertain bool
	}{
		"no connection":     {noConnection, false},
		"no leader":         {withProblem(503, "no-leader", ""), false},
		"full disk":         {withProblem(507, "disk-full", ""), false},
		"rate of a proxy":   {answered(429, "slow down"), false},
		"slow upload":       {answered(408, ""), false},
		"leader lost":       {withProblem(503, "no-leader", `, "uncertain": true`), true},
		"stored in part":    {withProblem(503, "no-leader", `, "stored": ["job:1"]`), true},
		"closed":            {withProblem(503, "unavailable", ""), true},
		"bad gateway":       {answered(502, "<html>"), true},
		"JSON of a proxy":   {withJSON(503, `{"code": "no-leader"}`), true},
		"gateway timeout":   {answered(504, ""), true},
		"reset":             {reset, true},
		"silence":           {silence, true},
		"cut off":           {withJSON(202, `{"id": "jo`), true},
		"unknown transport": {func(*http.Request) (*http.Response, error) { return nil, io.EOF }, true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []reply{c.reply, c.reply, accepted}, func(t *testing.T, client *Client, s *script) {
				x, err := client.Trigger(t.Context(), "job", TriggerRequest{})
				if err != nil || x.ID != "job:1" || x.Duplicate || !slices.Equal(s.retired, []bool{false, true, true}) {
					t.Errorf("%+v, %v after the requests %v", x, err, s.retired)
				}
				if !strings.Contains(s.bodies[0], temporaryKeyPrefix) || s.bodies[2] != s.bodies[0] {
					t.Errorf("the bodies are %q", s.bodies)
				}
			})
			play(t, []reply{c.reply, noConnection}, func(t *testing.T, client *Client, s *script) {
				_, err := client.Trigger(within(t, time.Hour), "job", TriggerRequest{})
				want := []error{ErrUnavailable, context.DeadlineExceeded}
				if c.uncertain {
					want = append(want, ErrUncertain)
				}
				wantOnly(t, err, want...)
				if last := s.times[len(s.times)-1]; len(s.times) > 3600 || last < time.Hour-longestPause {
					t.Errorf("%d requests, the last after %v", len(s.times), last)
				}
			})
			play(t, []reply{c.reply}, func(t *testing.T, client *Client, _ *script) {
				_, err := client.Get(within(t, time.Hour), "job")
				if errors.Is(err, ErrUncertain) {
					t.Errorf("a read: %v", err)
				}
			})
		})
	}
}

func TestLastingFailures(t *testing.T) {
	for name, c := range map[string]struct {
		reply reply
		want  []error
	}{
		"invalid":        {withProblem(400, "invalid", ""), []error{ErrInvalid}},
		"no job":         {withProblem(404, "not-found", ""), []error{ErrNotFound}},
		"retired":        {withProblem(409, "conflict", ""), []error{ErrConflict}},
		"too large":      {answered(413, ""), []error{ErrInvalid}},
		"unknown":        {answered(401, ""), []error{ErrUnauthenticated}},
		"forbidden":      {answered(403, ""), []error{ErrForbidden}},
		"internal":       {withProblem(500, "internal", ""), []error{ErrUncertain}},
		"404 of a proxy": {answered(404, "default backend"), nil},
		"page to log in": {answered(202, "<html>"), []error{ErrUncertain}},
		"another API":    {withJSON(202, `{"ok": true}`), []error{ErrUncertain}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []reply{c.reply, accepted}, func(t *testing.T, client *Client, _ *script) {
				_, err := client.Trigger(t.Context(), "job", TriggerRequest{})
				wantOnly(t, err, c.want...)
			})
			play(t, []reply{reset, c.reply, accepted}, func(t *testing.T, client *Client, _ *script) {
				stored, err := client.TriggerAll(t.Context(), "job", make([]TriggerRequest, 1))
				if wantOnly(t, err, append(c.want, ErrUncertain)...); len(stored) != 0 {
					t.Errorf("stored: %v", stored)
				}
			})
		})
	}
}

func TestEndOfContext(t *testing.T) {
	play(t, []reply{silence}, func(t *testing.T, c *Client, s *script) {
		_, err := c.Trigger(within(t, 0), "job", TriggerRequest{})
		wantOnly(t, err, context.DeadlineExceeded)
		_, err = c.Trigger(within(t, time.Second), "job", TriggerRequest{})
		wantOnly(t, err, context.DeadlineExceeded, ErrUncertain)
		_, err = c.Wait(within(t, time.Second), "job:1")
		wantOnly(t, err, context.DeadlineExceeded)
	})
}

func TestPatience(t *testing.T) {
	play(t, []reply{silence, silence, silence, silence, silence, answered(503, "", "Retry-After", "30"), accepted}, func(t *testing.T, c *Client, s *script) {
		if _, err := c.Trigger(t.Context(), "job", TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		for i, want := range []float64{10, 20, 40, 80, 80, 30} {
			if got := (s.times[i+1] - s.times[i]).Truncate(time.Second); got.Seconds() != want {
				t.Errorf("request %d took %v", i, got)
			}
		}
	})
}

func TestNoRepeat(t *testing.T) {
	play(t, []reply{reset, accepted}, func(t *testing.T, _ *Client, s *script) {
		c, _ := New(Config{URL: "http://workers", HTTPClient: &http.Client{Transport: s}, NoRepeat: true})
		_, err := c.Trigger(t.Context(), "job", TriggerRequest{})
		if wantOnly(t, err, ErrUnavailable, ErrUncertain); s.bodies[0] != "{}" {
			t.Errorf("the body is %s", s.bodies[0])
		}
	})
}

func TestLargeRequestWaitsForItsTurn(t *testing.T) {
	busy := withProblem(503, "too-many-streams", "")
	for _, repeats := range []bool{true, false} {
		play(t, []reply{busy, busy, accepted, busy}, func(t *testing.T, c *Client, s *script) {
			c.repeats = repeats
			if _, err := c.Trigger(t.Context(), "job", TriggerRequest{}); err != nil || !slices.Equal(s.retired, []bool{false, true, true}) {
				t.Errorf("got %v; requests that closed their connection: %v", err, s.retired)
			}
			if s.times[1] < time.Second {
				t.Errorf("the first repeat came after %v, before Retry-After", s.times[1])
			}
			wantOnly(t, errOf(c.Trigger(within(t, time.Minute), "job", TriggerRequest{})), ErrUnavailable, context.DeadlineExceeded)
		})
	}
}

func TestNoRepeatGivesUpOnABusyNode(t *testing.T) {
	play(t, []reply{withProblem(503, "too-many-streams", "")}, func(t *testing.T, c *Client, _ *script) {
		c.repeats = false
		wantOnly(t, errOf(c.Trigger(within(t, 2*time.Minute), "job", TriggerRequest{})), ErrUnavailable)
	})
}

// A part that was in doubt for a long time leaves the next one no doubt.
func TestEachPartHasItsOwnDoubt(t *testing.T) {
	full := withJSON(202, `{"executions": [{}`+strings.Repeat(",{}", partMaxTriggers-1)+`]}`)
	play(t, []reply{reset, full, noConnection}, func(t *testing.T, c *Client, _ *script) {
		stored, err := c.TriggerAll(within(t, time.Hour), "job", make([]TriggerRequest, partMaxTriggers+1))
		if wantOnly(t, err, ErrUnavailable, context.DeadlineExceeded); len(stored) != partMaxTriggers {
			t.Errorf("%d are stored", len(stored))
		}
	})
	// The second half of a part stays in doubt when a node with a lower limit has stored the first.
	play(t, []reply{reset, answered(413, ""), withJSON(202, `{"executions": [{}]}`), answered(403, "")}, func(t *testing.T, c *Client, _ *script) {
		_, err := c.TriggerAll(t.Context(), "job", make([]TriggerRequest, 2))
		wantOnly(t, err, ErrForbidden, ErrUncertain)
	})
}

// A server that is closing answers a wait at once.
func TestWaitDoesNotSpin(t *testing.T) {
	play(t, []reply{withJSON(200, `{"id": "job:1", "status": "running"}`)}, func(t *testing.T, c *Client, s *script) {
		_, err := c.Wait(within(t, time.Minute), "job:1")
		if wantOnly(t, err, context.DeadlineExceeded); len(s.times) > 70 {
			t.Errorf("%d requests", len(s.times))
		}
	})
}

func TestInvalidArgumentsAreNotSent(t *testing.T) {
	play(t, nil, func(t *testing.T, c *Client, _ *script) {
		ctx := t.Context()
		for _, err := range []error{
			errOf(c.Trigger(ctx, "", TriggerRequest{})),
			errOf(c.Trigger(ctx, "job", TriggerRequest{Key: "\xff"})),
			errOf(c.Trigger(ctx, "job", TriggerRequest{At: time.Unix(1e12, 0)})),
			errOf(c.TriggerAll(ctx, "job", []TriggerRequest{{}, {Group: "\xff"}})),
			errOf(For[func()](c, "job").Trigger(ctx, nil, TriggerRequest{})),
			errOf(For[int](c, "job").Trigger(ctx, 1, TriggerRequest{Payload: []byte{}})),
			errOf(c.CancelGroup(ctx, "job", "")),
			errOf(c.CancelGroup(ctx, "", "group")),
			errOf(c.Trigger(ctx, "report~ann", TriggerRequest{})),
			errOf(c.TriggerAll(ctx, "report~ann", make([]TriggerRequest, 1))),
			c.Delete(ctx, "report~ann", DeleteOptions{Erase: true}),
			errOf(c.Erase(ctx, "")),
			errOf(c.Erase(ctx, "\xff")),
			errOf(c.Wait(ctx, "")),
			errOf(c.Execution(ctx, "job:1:payload")),
			errOf(c.Get(ctx, "job:versions")),
			errOf(c.Put(ctx, Job{ID: "job", More: map[string]json.RawMessage{"priority": []byte("high")}})),
			c.Delete(ctx, "", DeleteOptions{}),
		} {
			wantOnly(t, err, ErrInvalid)
		}
	})
}

func errOf[T any](_ T, err error) error { return err }

// No answer makes a call panic or hang, or succeed without a result.
func FuzzAnswers(f *testing.F) {
	f.Add(202, `{"id": "job:1", "status": "failed", "executions": [{"id": "job:1"}]}`)
	f.Add(200, `{"id": "job", "version": 1, "definition": {"timeout": "1m", "priority": 1}, "items": [{}]}`)
	f.Add(400, `{"type": "#invalid", "code": "invalid", "errors": [{"field": "wait"}]}`)
	f.Add(200, `null`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		if status < 200 || status > 599 {
			return
		}
		play(t, []reply{withJSON(status, body)}, func(t *testing.T, c *Client, _ *script) {
			x, triggerErr := c.Trigger(within(t, time.Second), "job", TriggerRequest{})
			y, waitErr := c.Wait(within(t, time.Second), "job:1")
			j, getErr := c.Get(within(t, time.Second), "job")
			all, allErr := c.TriggerAll(within(t, time.Second), "job", make([]TriggerRequest, 1))
			_, _ = c.CancelGroup(within(t, time.Second), "job", "group")
			_, _ = c.Erase(within(t, time.Second), "group")
			if triggerErr == nil && x.ID == "" || waitErr == nil && !y.Final() || getErr == nil && j.ID == "" || allErr == nil && len(all) != 1 {
				t.Errorf("%+v, %+v, %+v, %+v", x, y, j, all)
			}
		})
	})
}

func TestRetryAfter(t *testing.T) {
	const proxyTime = "Tue, 01 Jan 2030 00:00:00 GMT"
	for _, c := range []struct {
		retryAfter, date string
		seconds          float64
	}{
		{"Sat, 01 Jan 2000 00:00:30 GMT", "", 30}, // the fake clock begins that day
		{"Tue, 01 Jan 2030 00:00:07 GMT", proxyTime, 7},
		{"Tue Jan  1 00:00:07 2030", proxyTime, 7},
		{"Sat, 01 Jan 2000 00:00:30 GMT", proxyTime, 0},
		{proxyTime, "", 80},
		{"86400", "", 80},
		{"soon", "", 0},
	} {
		play(t, []reply{answered(429, "", "Retry-After", c.retryAfter, "Date", c.date), accepted}, func(t *testing.T, client *Client, s *script) {
			_, err := client.Trigger(t.Context(), "job", TriggerRequest{})
			if err != nil || s.times[1].Truncate(time.Second).Seconds() != c.seconds {
				t.Errorf("%+v: requests at %v, %v", c, s.times, err)
			}
		})
	}
}

// The proxy may have tried a node that took the request, and whose death has cost the next one its leader.
func TestRefusalThroughAProxy(t *testing.T) {
	for _, header := range []string{"Server", "Via"} {
		noLeader := answered(503, `{"type": "#no-leader", "code": "no-leader"}`, header, "proxy")
		play(t, []reply{noLeader, noConnection}, func(t *testing.T, c *Client, _ *script) {
			wantOnly(t, errOf(c.Trigger(within(t, time.Minute), "job", TriggerRequest{})), ErrUnavailable, ErrUncertain, context.DeadlineExceeded)
		})
		play(t, []reply{noLeader, withProblem(404, "not-found", "")}, func(t *testing.T, c *Client, _ *script) {
			wantOnly(t, errOf(c.Trigger(t.Context(), "job", TriggerRequest{})), ErrNotFound)
		})
	}
}

func TestPutOfAVersionNeedsNoRead(t *testing.T) {
	play(t, []reply{withProblem(403, "forbidden", ""), withJSON(200, `{"id": "job"}`)}, func(t *testing.T, c *Client, _ *script) {
		if _, err := c.Put(t.Context(), Job{ID: "job", Version: 3}); err != nil {
			t.Error(err)
		}
	})
}

// The lost request may have created the job, which somebody has erased and put again.
func TestPutAfterALostAnswerReplacesNoOtherJob(t *testing.T) {
	replies := []reply{withProblem(404, "not-found", ""), reset, withProblem(412, "precondition-failed", `, "version": 1`), withJSON(200, `{"id": "job"}`)}
	play(t, replies, func(t *testing.T, c *Client, _ *script) {
		wantOnly(t, errOf(c.Put(t.Context(), Job{ID: "job"})), ErrConflict, ErrUncertain)
	})
}
