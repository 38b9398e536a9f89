package upkeep

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

// putHistory stores 100 records with 2 MB of old events, and lets the node apply the commands that remove them. It returns a function
// that counts the records that are left.
func (f *fixture) putHistory(t *testing.T) (count func() int) {
	t.Helper()
	const records, perRecord = 100, 100
	f.commit(t, func(tx *store.Tx) (err error) {
		for i := range uint64(records) {
			var w store.EventWriter
			for range perRecord {
				name := make([]byte, 98)
				_, _ = rand.Read(name)
				w.Add(&store.Event{At: 1, Job: hex.EncodeToString(name)})
			}
			err = errors.Join(err, tx.PutEvents(i*perRecord+1, &store.Events{Count: perRecord, List: w.List}))
		}
		return err
	})
	f.node.Propose = func(_ context.Context, cmds []*command.Command) ([]*command.Result, error) {
		return []*command.Result{{}}, f.files.Commit(nil, func(tx *store.Tx) (err error) {
			for first := uint64(1); first <= cmds[0].GetPruneEvents().GetThrough(); first += perRecord {
				err = errors.Join(err, tx.DeleteEvents(first))
			}
			return err
		})
	}
	return func() (left int) {
		must(t, f.dir.State.View(func(r *store.Reader) error {
			return r.Events(0, func(uint64, *store.Events) (bool, error) {
				left++
				return true, nil
			})
		}))
		return left
	}
}

// putItems stores "job" with 3 MB of items that have just ended.
func (f *fixture) putItems(t *testing.T, status store.Status) {
	t.Helper()
	f.commit(t, func(tx *store.Tx) error {
		payload := make([]byte, 500_000)
		err := errors.Join(tx.PutJob("job", &store.Job{Definition: &store.Definition{Handler: "h"}}), tx.PutSchedule("job", &store.Schedule{Rows: 6}))
		for i := range int64(6) {
			key := store.ExecutionKey(i, store.Origin_ORIGIN_TRIGGER, "x")
			err = errors.Join(err, tx.PutPayload("job", key, payload),
				tx.PutExecution("job", key, &store.Execution{Origin: store.Origin_ORIGIN_TRIGGER, Status: status, EndedAt: time.Now().UnixNano(), HasPayload: true}))
		}
		return err
	})
	must(t, f.dir.State.Flush())
}

// With a room of 7 MiB, the limit is 1.75 MiB, and a round sheds down to seven eighths of that.
func TestHistoryGivesWayBeforeWork(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*fixture)
		least, most int // records that are left
		refuses     bool
	}{
		"a leader":    {func(*fixture) {}, 75, 81, false},
		"enough room": {func(f *fixture) { f.clusterRoom.Store(9 << 20) }, 100, 100, false},
		"a follower":  {func(f *fixture) { f.node.IsLeader = no }, 100, 100, false},
		"with KeepHistory": {func(f *fixture) {
			f.cfg.KeepHistory = true
			f.node.LeaderSheds = no
		}, 100, 100, true},
	} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				count := f.putHistory(t)
				f.clusterRoom.Store(7 << 20)
				c.change(f)
				f.start(t)
				time.Sleep(10 * time.Second)
				if left, refuses := count(), f.Reading().LacksRoom(); left < c.least || left > c.most || refuses != c.refuses {
					t.Errorf("%d records are left; refuses: %v", left, refuses)
				}
			})
		})
	}
}

// With a room of 100 MiB, the warning begins at 17.5 MiB, and the limit is 25 MiB.
func TestWhenASurveyIsDue(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		const short, old = 2 * time.Second, surveyMaxAge + time.Second
		for name, c := range map[string]struct {
			bytes, kept                    int64 // MiB, by the last survey
			growth, logged                 int64 // bytes since then
			age, took                      time.Duration
			otherLeader, follows, diskFull bool
			briefShortage                  bool
			isRecent, isDue                bool
		}{
			"far from the limit":                {bytes: 17, kept: 17, age: old, isRecent: true},
			"nothing has changed":               {bytes: 20, kept: 20, age: short, isRecent: true},
			"the state has grown":               {bytes: 20, kept: 20, growth: mib, isDue: true},
			"it has shrunk":                     {bytes: 20, kept: 20, growth: -mib, isDue: true},
			"work may have replaced history":    {bytes: 20, kept: 17, logged: 4 * mib, isDue: true},
			"no warning could follow":           {bytes: 20, kept: 5, growth: mib, age: old},
			"the survey is old":                 {bytes: 20, kept: 20, age: old, isRecent: true, isDue: true},
			"a small write, and a quick survey": {bytes: 20, kept: 20, logged: 1, age: short, isRecent: true, isDue: true},
			"a small write, and a slow survey":  {bytes: 20, kept: 20, logged: 1, age: short, took: time.Second, isRecent: true},
			"the new leader keeps history":      {bytes: 20, kept: 5, otherLeader: true, isDue: true},
			"history to shed":                   {bytes: 30, kept: 5, age: short, isRecent: true, isDue: true},
			"right after a round":               {bytes: 30, kept: 5, isRecent: true},
			"on a follower":                     {bytes: 30, kept: 5, age: short, follows: true, isRecent: true},
			"on a full disk":                    {bytes: 30, kept: 5, age: short, diskFull: true, isRecent: true},
			"retained history blocks work":      {bytes: 40, kept: 5, age: old, briefShortage: true, isRecent: true, isDue: true},
		} {
			f.setDiskFull(t, c.diskFull)
			f.node.IsLeader = func() bool { return !c.follows }
			f.survey.Store(&lastSurvey{
				bytes: c.bytes * mib, kept: c.kept * mib, sheds: !c.otherLeader,
				appended: f.dir.Log.Appended() - c.logged, at: time.Now().Add(-c.age), took: c.took,
			})
			r := &Reading{Room: 100 * mib, LastingRoom: 100 * mib, state: space.State{Bytes: c.bytes*mib + c.growth}}
			if c.briefShortage {
				r.LastingRoom *= 4
			}
			if isRecent, isDue := f.applySurvey(r), wasSignaled(f.surveyDue); isRecent != c.isRecent || isDue != c.isDue {
				t.Errorf("%s: recent: %t, due: %t", name, isRecent, isDue)
			}
			if isKept := f.survey.Load() != nil; isKept != (c.bytes > 17) {
				t.Errorf("%s: the survey is kept: %t", name, isKept)
			}
		}
	})
}

func TestSurveyTellsHistoryFromWork(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putHistory(t)
		f.clusterRoom.Store(9 * mib) // the state is past the warning, and below the limit
		f.start(t)
		if r := f.Reading(); r.survey == nil || r.state.History < r.state.Bytes*9/10 || !r.survey.at.Equal(time.Now()) || f.RoomUse() != nil {
			t.Errorf("with history alone: %+v, and %+v", r, f.RoomUse())
		}
		f.clusterRoom.Store(16 * mib)
		f.putItems(t, store.Status_STATUS_FAILED)
		f.MeasureSoon()
		synctest.Wait()
		if use := f.RoomUse(); use == nil || use.Job != "job" || use.JobBytes < 3_000_000 || use.Bytes > 3_200_000 || !strings.Contains(use.What, "failed") || use.Repair == "" {
			t.Errorf("with failed items: %+v", use)
		}
	})
}

func TestOnlyALeaderAboveTheLimitSheds(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		count := f.putHistory(t)
		for name, c := range map[string]struct {
			room                 int64
			follows, keepHistory bool
		}{
			"below the limit":  {room: 9 * mib},
			"a follower":       {room: 7 * mib, follows: true},
			"with KeepHistory": {room: 7 * mib, keepHistory: true},
		} {
			f.clusterRoom.Store(c.room)
			f.node.IsLeader = func() bool { return !c.follows }
			f.cfg.KeepHistory = c.keepHistory
			if err := f.surveyAndShed(t.Context()); err != nil || count() != 100 {
				t.Fatalf("%s: %d records are left; %v", name, count(), err)
			}
		}
	})
}

func TestSheddingIsLoggedOnceADay(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		count, log := f.putHistory(t), f.keepLog()
		for i, c := range []struct {
			after time.Duration
			lines int
		}{{0, 1}, {logSheddingEvery - time.Second, 1}, {time.Second, 2}} {
			time.Sleep(c.after)
			before := count()
			live, _ := f.dir.State.LiveBytes()
			f.clusterRoom.Store(live * 39 / 10) // the limit is a little below the state
			must(t, f.surveyAndShed(t.Context()))
			if got := strings.Count(log.String(), "dropping the oldest history"); count() == before || got != c.lines || f.Reading().excess() != 0 {
				t.Errorf("round %d: %d of %d records are left, with %d lines and %+v", i, count(), before, got, f.Reading())
			}
		}
	})
}

// The state machine refuses to shed during a restore.
func TestRefusedSheddingIsRetriedAfterAPause(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putHistory(t)
		log := f.keepLog()
		f.node.Propose = func(context.Context, []*command.Command) ([]*command.Result, error) {
			f.proposed.Add(1)
			return []*command.Result{{Code: command.Code_CODE_CONFLICT, Text: "a restore runs"}}, nil
		}
		f.clusterRoom.Store(5 * mib) // new work waits, so the disk is measured often
		ctx, stop := context.WithTimeout(t.Context(), 2*reclaimRetryMin+reclaimRetryMin/2)
		defer stop()
		f.StartReclaiming(ctx)
		f.StartShedAndPurge(ctx)
		f.Wait()
		if tries := f.proposed.Load(); tries != 3 || strings.Count(log.String(), "a restore runs") != 1 || strings.Contains(log.String(), "dropping") {
			t.Errorf("after %d tries:\n%s", tries, log)
		}
	})
}

// Those who wait for a result must be able to read it.
func TestRoundThatShedsNothingLogsNothing(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		log := f.keepLog()
		f.putItems(t, store.Status_STATUS_SUCCEEDED)
		f.clusterRoom.Store(10 * mib)
		must(t, f.surveyAndShed(t.Context()))
		if f.Reading().excess() == 0 || f.proposed.Load() > 0 || log.Len() > 0 {
			t.Errorf("%d commands for an excess of %d bytes:\n%s", f.proposed.Load(), f.Reading().excess(), log)
		}
	})
}

func TestSurveyNotesItsDurationAndAnswersRequestsFromMeanwhile(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putHistory(t)
		f.clusterRoom.Store(9 * mib)
		f.node.Now = func() time.Time { // a survey reads the clock once
			time.Sleep(time.Second)
			signal(f.surveyDue)
			return time.Now()
		}
		must(t, f.surveyAndShed(t.Context()))
		if s := f.survey.Load(); s.took != time.Second || wasSignaled(f.surveyDue) {
			t.Errorf("the survey is wrong, or due again: %+v", s)
		}
	})
}
