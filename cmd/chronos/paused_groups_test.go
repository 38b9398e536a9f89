package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// bank has a job "book", which fails while the bank is down, and otherwise notes its payloads.
type bank struct {
	*terminal
	r *rig.Node

	mu     sync.Mutex
	mended bool
	booked []string
}

func inBank(t *testing.T, j chronos.Job, test func(t *testing.T, b *bank)) {
	t.Helper()
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		b := &bank{terminal: terminalOf(r.T, r.Scheduler), r: r}
		r.Must(r.Handle("book", func(_ context.Context, x chronos.Execution) error {
			time.Sleep(100 * time.Millisecond)
			b.mu.Lock()
			defer b.mu.Unlock()
			if !b.mended {
				return errors.New("the bank is down")
			}
			b.booked = append(b.booked, string(x.Payload))
			return nil
		}))
		j.ID, j.Handler = "book", "book"
		r.MustPut(j)
		r.Start()
		test(r.T, b)
	})
}

// book triggers payloads, and returns the ID of the first.
func (b *bank) book(req chronos.TriggerRequest, payloads ...string) (first string) {
	for _, p := range payloads {
		req.Payload = []byte(p)
		x, err := b.r.Trigger(b.t.Context(), "book", req)
		if b.r.Must(err); first == "" {
			first = x.ID
		}
	}
	time.Sleep(time.Second)
	return first
}

func (b *bank) mend() { b.mu.Lock(); defer b.mu.Unlock(); b.mended = true }

func (b *bank) wantBooked(want string) {
	b.t.Helper()
	time.Sleep(time.Second)
	b.mu.Lock()
	defer b.mu.Unlock()
	if got := strings.Join(b.booked, " "); got != want {
		b.t.Errorf("booked %q, want %q", got, want)
	}
}

var hourly = chronos.Retry{MaxAttempts: 5, Initial: time.Hour, NoJitter: true}

func TestGroupThatAFailureHasPaused(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(t *testing.T, b *bank) {
		id := b.book(chronos.TriggerRequest{Group: "ann"}, "deposit", "withdraw")
		b.says(exitDone, "status", `paused group "ann"`, "chronos resume book --group ann")
		b.says(exitDone, "jobs --paused-groups", "1 group paused")
		b.says(exitDone, "paused-groups book", "ann", "failed: the bank is down")
		b.says(exitDone, "why book", `A failure paused group "ann"`, "the bank is down", "chronos redrive "+id, "chronos resume book --group ann", "!chronos redrive book --wait")
		b.withoutFindings().says(exitDone, "why book", `Group "ann" is paused`, "the bank is down", "chronos redrive "+id, "chronos resume book --group ann", "!chronos redrive book --wait")
		b.book(chronos.TriggerRequest{Group: "bob"}, "lost", "later")
		b.mend()
		b.says(exitDone, "redrive "+id)
		b.wantBooked("deposit withdraw")
		b.says(exitDone, "resume book --group bob", "is not paused now", "0 paused groups")
		b.wantBooked("deposit withdraw later")
		b.says(exitDone, "status", "!paused group")
	})
}

func TestPauseGroup(t *testing.T) {
	inBank(t, chronos.Job{}, func(t *testing.T, b *bank) {
		const name = "../a b\n\u202e'"
		b.mend()
		wantHarmless(t, "pause", b.want(exitDone, "pause", "book", "--group", name, "--note", "disputed"))
		b.book(chronos.TriggerRequest{Group: name}, "held")
		b.book(chronos.TriggerRequest{Group: "other"}, "other")
		b.says(exitDone, "why book", "by ann: disputed", `chronos resume book --group $'../a\040b\012\342\200\256\047'`, "that group's pause")
		b.says(exitDone, "paused-groups book", `../a b\n\u202e'`, "disputed")
		b.says(exitDone, "paused-groups book --group other", "is not paused")
		b.says(exitFailed, "paused-groups boko", "boko")
		b.want(exitDone, "cancel", "book", "--all", "--group", name)
		b.book(chronos.TriggerRequest{Group: name}, "kept")
		b.wantBooked("other")
		b.want(exitDone, "resume", "book", "--group", name)
		b.wantBooked("other kept")

		for n := range 5 {
			b.says(exitDone, fmt.Sprint("pause book --json --group ", n), fmt.Sprint(`"paused_groups":`, n+1))
		}
		b.says(exitDone, "why book", "5 of its groups are paused", "chronos paused-groups book", `!Group "3"`)
		b.says(exitDone, "paused-groups book -n 2 --json", `"group":"1"`, `!"group":"2"`, `"more":true`)
	})
}

func TestWrongUseOfGroups(t *testing.T) {
	w := newTerminal(t)
	for _, line := range []string{"pause book", "resume book", "paused-groups book", "cancel book --all", "redrive book --all", "retry book --all"} {
		w.says(exitUsage, line+" --group=", "--group is empty")
	}
	for _, line := range []string{"pause book --group g --until 1h", "pause book --group g --hold-all", "resume --all --group g"} {
		w.says(exitUsage, line, "not both")
	}
	w.says(exitUsage, "retry book", "add --all")
	w.says(exitUsage, "retry --all", "needs a job")
}

func TestRetry(t *testing.T) {
	inBank(t, chronos.Job{Retry: hourly}, func(t *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Group: "ann"}, "open", "deposit")
		id := b.book(chronos.TriggerRequest{Group: "bob"}, "one")
		b.says(exitDone, "why book", "chronos retry book --all")
		b.says(exitDone, "status", "chronos retry --all --status pending")
		b.mend()
		b.says(exitDone, "retry --all --status pending --dry-run", "2 runs are selected", "2 like: the bank is down")
		b.says(exitDone, "retry --dry-run "+id, "is selected")
		b.wantBooked("")
		b.says(exitDone, "retry "+id, "is due now")
		b.wantBooked("one")
		b.says(exitFailed, "retry "+id, "does not wait")
		b.says(exitDone, "retry book --all --json", `"matched":1,"changed":1`)
		b.wantBooked("one open deposit")
		b.says(exitDone, "retry book --all", "no waiting retry")
	})
}

func TestRedriveDoesNotPromiseReplacedRuns(t *testing.T) {
	inBank(t, chronos.Job{}, func(t *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Group: "bob"}, "bob")
		b.book(chronos.TriggerRequest{Group: "ann"}, "v1")
		b.mend()
		b.book(chronos.TriggerRequest{Group: "ann", Replace: true}, "v2")
		b.says(exitDone, "why book", `"bob" failed`, "!ann", "!failed before")
		b.says(exitDone, "runs book --failed", "replaced since")
		b.says(exitDone, "redrive book --dry-run", "bob", "!ann")
		b.says(exitDone, "redrive book --all --dry-run", "1 run is selected", "1 like", "1 run is left out", "!ann")
		b.says(exitDone, "redrive book --all --wait --json", `"matched":1,"changed":1,"replaced":1,"unsuccessful":0`)
		b.says(exitFailed, "redrive book", "no failed run")
		b.wantBooked("v2 bob")
	})
}

func TestWhyWithParallel(t *testing.T) {
	rig.InMemory(t, chronos.Options{Logger: quiet}, func(r *rig.Node) {
		w := terminalOf(r.T, r.Scheduler)
		r.Must(r.Handle("mail", rig.Busy(time.Hour)))
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail", Parallel: 2})
		r.Start()
		_, err := r.TriggerAll(r.T.Context(), "mail", make([]chronos.TriggerRequest, 5))
		r.Must(err)
		time.Sleep(time.Second)
		w.says(exitDone, "why mail", "at most 2 at once on each node", "raise Job.Parallel", "!the one before it")
		w.says(exitDone, "pause mail")
		w.says(exitDone, "why mail", "waits for the end of the pause", "!its turn")
	})
}
