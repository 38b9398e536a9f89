package upkeep

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

func TestShortDipsOfTheRoomDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var k Keeper
		for i, c := range []struct {
			after          time.Duration
			measured, want int64
		}{
			{0, 6400, 6400},
			{time.Hour, 6300, 6400}, // too little to count
			{time.Hour, 100, 6400},
			{4 * time.Second, 7000, 7000},
			{time.Second, 100, 7000},
			{4 * time.Second, 100, 7000},
			{time.Second, 200, 200},
			{time.Second, 100, 200},
		} {
			time.Sleep(c.after)
			if got := k.debounceRoom(c.measured); got != c.want {
				t.Errorf("measurement %d: %d, want %d", i, got, c.want)
			}
		}
	})
}

func TestDiskIsMeasuredWhenTheLogGrowsAndOnceAMinute(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.start(t)
		isMeasuredAfter := func(event func()) bool {
			room := f.clusterRoom.Add(3 << 30) // unlike the own room, also on 32 bits
			event()
			synctest.Wait()
			return f.Reading().Room == room
		}
		entry := func() {
			must(t, f.files.Commit(make([]byte, measureAfterBytes*2/3), nil))
			f.NoteLogGrowth()
		}
		for i, want := range []bool{false, true, false} {
			if isMeasuredAfter(entry) != want {
				t.Errorf("after entry %d, want measured = %v", i, want)
			}
		}
		if isMeasuredAfter(func() { time.Sleep(59 * time.Second) }) || !isMeasuredAfter(func() { time.Sleep(time.Second) }) {
			t.Error("an idle node measures at another interval")
		}
	})
}

// With a room of 100 MiB, the limit is 25 MiB, and history makes new work wait from a third of the room on.
func TestWhetherNewWorkIsAdmitted(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.clusterRoom.Store(100 * mib)
		for name, c := range map[string]struct {
			bytes, kept                                     float64 // MiB; without kept, there is no survey
			sizeUnknown, didRefuse, diskFull, briefShortage bool
			want                                            string
		}{
			"below the limit":                 {bytes: 24.5, want: "admitted"},
			"above it, before a survey":       {bytes: 26, want: "waits"},
			"above it, after a survey":        {bytes: 26, kept: 26, want: "refused"},
			"before the state is verified":    {bytes: 26, kept: 26, sizeUnknown: true, want: "waits"},
			"a refusal needs no new survey":   {bytes: 26, didRefuse: true, want: "refused"},
			"it lasts just below the limit":   {bytes: 24.5, kept: 24.5, didRefuse: true, want: "refused"},
			"and ends further below":          {bytes: 24, kept: 24, didRefuse: true, want: "admitted"},
			"history is above the limit":      {bytes: 26, kept: 10, want: "admitted"},
			"history outruns the shedding":    {bytes: 40, kept: 10, want: "waits"},
			"and cannot be shed":              {bytes: 40, kept: 10, diskFull: true, want: "admitted"},
			"and is retained during shortage": {bytes: 40, kept: 10, briefShortage: true, want: "refused"},
		} {
			f.setDiskFull(t, c.diskFull)
			f.node.LastingRoomOfCluster = func(int64, int64) int64 {
				if c.briefShortage {
					return 400 * mib
				}
				return 0 // the leader has reported none
			}
			r := &Reading{state: space.State{Bytes: int64(c.bytes * mib)}}
			f.survey.Store(nil)
			if c.kept > 0 {
				f.survey.Store(&lastSurvey{bytes: r.state.Bytes, kept: int64(c.kept * mib), sheds: true, at: time.Now()})
			}
			f.decideAdmission(r, !c.sizeUnknown, c.didRefuse)
			if r.refuses != (c.want == "refused") || r.admissionPending != (c.want == "waits") {
				t.Errorf("%s: refused: %t, waits: %t; want %s", name, r.refuses, r.admissionPending, c.want)
			}
		}
	})
}

func TestDiskIsMeasuredMoreOftenNearTheLimit(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		room := func(bytes int64) func() { return func() { f.clusterRoom.Store(bytes) } }
		grow := func() { must(t, f.files.Grow(1_000_000)) }
		survey := func() {
			_, err := f.takeSurvey(t.Context())
			must(t, err)
		}
		for _, c := range []struct {
			name  string
			event func()
			want  time.Duration
		}{
			{"no limit", grow, measureEvery},
			{"far from the limit", room(12 * mib), measureEvery},
			{"the state grows past half of it", grow, measureTightEvery},
			{"and then stays as it is", func() {}, measureEvery},
			{"new work waits for a survey", room(6 * mib), measureWaitingEvery},
			{"new work is refused", survey, measureTightEvery},
			{"there is room again", room(60 * mib), measureEvery},
			{"the state grows far from the limit", grow, measureEvery},
			{"the room has just shrunk", func() { f.setDiskFull(t, true) }, measureTightEvery},
			{"a single node's disk stays full", func() { time.Sleep(roomShrinksAfter) }, measureEvery},
			{"a member's disk stays full", func() {
				f.cfg.InCluster = true
				f.measureSpace()
				time.Sleep(roomShrinksAfter)
			}, measureTightEvery},
			{"a member's disk has space again", func() { f.setDiskFull(t, false) }, measureEvery},
		} {
			c.event()
			if got := f.measureSpace(); got != c.want {
				t.Errorf("%s: the next measurement is in %v, want %v", c.name, got, c.want)
			}
		}
	})
}

func TestStateThatFillsItsRoomIsLoggedOnce(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		log := f.keepLog()
		must(t, f.files.Grow(4_000_000))
		for _, c := range []struct {
			spare           int64
			isFull          bool
			begins, endings int
		}{{mib / 2, true, 1, 0}, {mib / 2, true, 1, 0}, {100 * mib, false, 1, 1}} {
			f.files.Leave(c.spare)
			f.measureSpace()
			r := f.Reading()
			free, total := f.dir.Guard.Space()
			if r.IsFull != c.isFull || r.LacksRoom() != c.isFull || r.OwnRoom != f.dir.Measure().Room() || r.OwnLastingRoom < r.OwnRoom || r.Free != free || r.Total != total {
				t.Errorf("with %d spare bytes: %+v", c.spare, r)
			}
			if strings.Count(log.String(), "refusing new work") != c.begins || strings.Count(log.String(), "accepting new work") != c.endings {
				t.Errorf("with %d spare bytes:\n%s", c.spare, log)
			}
		}
	})
}

func TestReadingCountsDueAndDelayedExecutions(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.commit(t, func(tx *store.Tx) error {
			err := tx.PutKinds(&store.Kinds{List: []*store.Kind{{Name: "h", Number: 1}}})
			for i, x := range []*store.Execution{
				{Wait: store.Wait_WAIT_ASSIGNED}, {Wait: store.Wait_WAIT_ROOM}, {Wait: store.Wait_WAIT_INSTANT, Attempts: 1}, // due
				{Wait: store.Wait_WAIT_TRIGGER}, {Wait: store.Wait_WAIT_TRIGGER}, {Wait: store.Wait_WAIT_INSTANT}, {Wait: store.Wait_WAIT_INSTANT, Sleeping: true},
			} {
				x.Kind, x.Status = 1, store.Status_STATUS_PENDING
				err = errors.Join(err, tx.PutExecution("job", store.ExecutionKey(int64(i), store.Origin_ORIGIN_TRIGGER, "x"), x))
			}
			return err
		})
		f.clusterRoom.Store(100 * mib)
		f.measureSpace()
		if r := f.Reading(); r.state.Unfinished != 3 || r.delayed != 4 {
			t.Errorf("%d due and %d delayed, want 3 and 4", r.state.Unfinished, r.delayed)
		}
	})
}

func TestSpaceIsReclaimedOnlyIfAStepHelps(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.fillWithLog(t)
		for _, c := range []struct {
			name    string
			spare   int64
			isTight bool
		}{{"enough space", 100 * mib, false}, {"a long log", mib, true}, {"another program has filled the disk", -60 * mib, false}} {
			f.files.Leave(c.spare)
			f.measureSpace()
			if r, reclaims := f.Reading(), wasSignaled(f.reclaim); reclaims != c.isTight || r.IsTight != c.isTight || r.MustWait != c.isTight {
				t.Errorf("%s: reclaims: %t, with %+v", c.name, reclaims, r)
			}
		}
	})
}

func TestDiskWithoutAnyRoomIsLeftToTheGuard(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		must(t, f.files.Grow(2_000_000))
		f.setDiskFull(t, true)
		f.measureSpace()
		if r := f.Reading(); r.OwnRoom != 0 || r.LacksRoom() || r.admissionPending {
			t.Errorf("%+v", r)
		}
	})
}
