package upkeep

import (
	"testing"
	"testing/synctest"
	"time"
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
