package upkeep

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
)

func TestLastingRoomIsTheLargestOfAnHour(t *testing.T) {
	var room duties.Room
	now := time.Unix(1e9, 0)
	for i, c := range []struct {
		times          int
		every          time.Duration
		measured, want int64
	}{
		{1, 0, 6400, 6400},
		{1, 48 * time.Hour, 100, 6400},
		{1, time.Minute, 6350, 6400}, // the spike is over
		{1, time.Hour, 5000, 6400},
		{59 * 60, time.Second, 100, 6400},
		{1, time.Minute, 100, 5000}, // a spike at the end of a shortage
		{1, -48 * time.Hour, 200, 5000},
		{3, 24 * time.Hour, 100, 5000},
		{1, 24 * time.Hour, 100, 200},
		{1, 0, 300, 300},
	} {
		for range c.times {
			now = now.Add(c.every)
			room = nextLastingRoom(room, c.measured, now)
		}
		if room.Bytes != c.want {
			t.Errorf("row %d: %d, want %d", i, room.Bytes, c.want)
		}
	}
}

func TestInitialLastingRoom(t *testing.T) {
	for name, c := range map[string]struct{ noted, state, want int64 }{
		"the same volume":            {800, 10, 800},
		"no notes":                   {0, 10, 50},
		"no notes, a small volume":   {0, 300, 900},
		"moved from a larger volume": {5000, 10, 50},
		"a volume in a full pool":    {5000, 300, 1500},
	} {
		if got := initialLastingRoom(c.noted, &Reading{Total: 1000, Capacity: 900, state: space.State{Bytes: c.state}}); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestLastingRoomSurvivesARestart(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		k := f.Keeper
		for i, c := range []struct {
			restarts          bool
			total             uint64
			state, room, want int64
		}{
			{total: 9000, state: 1000, room: 2000, want: 5000}, // without notes, the state has fitted
			{total: 9000, room: 6400, want: 6400},
			{total: 9000, room: 6450, want: 6450}, // too little to be stored
			{total: 9000, room: 0, want: 0},       // the disk is full
			{restarts: true, total: 9000, room: 100, want: 6400},
			{total: 1000, room: 100, want: 6400}, // only a start looks at the size of the volume
			{restarts: true, total: 1000, room: 100, want: 100},
		} {
			if c.restarts {
				k = New(f.dir, f.rewriter, f.node, f.cfg)
			}
			r := &Reading{OwnRoom: c.room, Total: c.total, Capacity: int64(c.total), state: space.State{Bytes: c.state}}
			if got := k.lastingRoom(r); got != c.want {
				t.Errorf("row %d: %d, want %d", i, got, c.want)
			}
		}
	})
}

// A command may run each night, while another program dumps its database.
func TestShortageCountsOnlyAPartOfTheTimeBetweenProcesses(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.lastingRoom(&Reading{OwnRoom: 6400, Total: 9000})
		for night, want := range []int64{6400, 6400, 6400, 6400, 100} {
			time.Sleep(24 * time.Hour)
			if got := New(f.dir, f.rewriter, f.node, f.cfg).lastingRoom(&Reading{OwnRoom: 100, Total: 9000}); got != want {
				t.Errorf("night %d: %d, want %d", night, got, want)
			}
		}
	})
}

// Each change costs a write of the notes.
func TestShortageChangesTheNotesOnceAMinute(t *testing.T) {
	began := time.Unix(1e9, 0)
	room := nextLastingRoom(duties.Room{Bytes: 6400}, 100, began)
	for after, changes := range map[time.Duration]bool{time.Minute - 1: false, time.Minute: true} {
		if got := nextLastingRoom(room, 100, began.Add(after)); (got != room) != changes {
			t.Errorf("after %v, %+v becomes %+v", after, room, got)
		}
	}
}
