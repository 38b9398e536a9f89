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
