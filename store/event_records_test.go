package store

import (
	"slices"
	"testing"
)

// FuzzEventList: a damaged list of events is refused, or is read as it would be written again.
func FuzzEventList(f *testing.F) {
	var list []byte
	last := Event{}
	for _, ev := range []Event{
		{Kind: 1, At: 1e18, Job: "report", Version: 3},
		{Kind: 5, At: 1e18 + 1, Job: "report", Exec: "a-1", Status: Status_STATUS_PENDING},
		{Kind: 7, At: 1e18, Job: "reports", Exec: "a-2", Status: Status_STATUS_MISSED, Attempts: 2, Instants: 70},
	} {
		list = AppendEvent(list, &last, &ev)
		last = ev
	}
	f.Add(list, uint32(3))
	f.Add(list[:len(list)-1], uint32(3))
	f.Add([]byte{0x20, 0}, uint32(1))
	f.Fuzz(func(t *testing.T, list []byte, count uint32) {
		events, err := EventList(&Events{List: list, Count: count})
		if err != nil {
			return
		}
		var again []byte
		last := Event{}
		for i := range events {
			again = AppendEvent(again, &last, &events[i])
			last = events[i]
		}
		back, err := EventList(&Events{List: again, Count: count})
		if err != nil || !slices.Equal(back, events) {
			t.Fatalf("%v was written as %v, %v", events, back, err)
		}
	})
}
