package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func encodeEvents(events []Event, packsItems bool) *Events {
	w := EventWriter{PacksItems: packsItems}
	for i := range events {
		w.Add(&events[i])
	}
	return &Events{List: w.List, Count: uint32(len(events))}
}

func keyOfItem(due int64, head, tail uint64) string {
	return ExecutionKey(due, Origin_ORIGIN_TRIGGER, fmt.Sprintf("%016x%016x", head, tail))
}

func TestEventsOfItemsAreShort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	events := make([]Event, 400)
	for i := range events {
		due := 1.8e18 + int64(i)*1500
		events[i] = Event{Kind: 5, At: due, Job: "mail", Exec: keyOfItem(due, 0x01a2fd2e957374b9+uint64(i)*7, random.Uint64()), Attempts: 1}
	}
	for packsItems, most := range map[bool]int{true: 19, false: 48} {
		record := encodeEvents(events, packsItems)
		if back, err := EventList(record); err != nil || !slices.Equal(back, events) {
			t.Fatalf("packed: %t: the events are read as others, with the error %v", packsItems, err)
		}
		if each := len(record.List) / len(events); each > most || each < most-5 {
			t.Errorf("packed: %t: an event has %d bytes, want about %d", packsItems, each, most)
		}
	}
}

// FuzzItemKey: any key is read back from an event, also between those of items.
func FuzzItemKey(f *testing.F) {
	usual := keyOfItem(1.8e18, 0x01a2fd2e957374b9, 0xb6510b253702e216)
	for _, key := range []string{
		usual, keyOfItem(math.MinInt64, 0, 0), keyOfItem(math.MaxInt64, math.MaxUint64, math.MaxUint64),
		TargetKey(usual, "node"), ScheduledKey(1.8e18, 7), strings.ToUpper(usual), strings.Replace(usual, "-t", "-b", 1),
	} {
		f.Add(key)
	}
	for i := range usual { // a digit of another base, one that sets the padding, and no digit
		for _, c := range []string{"g", "1", "w", "A"} {
			f.Add(usual[:i] + c + usual[i+1:])
		}
	}
	f.Fuzz(func(t *testing.T, key string) {
		if len(key) > eventTextMax {
			return
		}
		events := []Event{{Exec: usual}, {Exec: key}, {Exec: usual}, {Exec: key}}
		if back, err := EventList(encodeEvents(events, true)); err != nil || !slices.Equal(back, events) {
			t.Fatalf("%v was read as %v, %v", events, back, err)
		}
	})
}

// FuzzEventList: a damaged list of events is refused, or is read as it would be written again.
func FuzzEventList(f *testing.F) {
	list := encodeEvents([]Event{
		{Kind: 1, At: 1e18, Job: "report", Version: 3},
		{Kind: 5, At: 1e18 + 1, Job: "report", Exec: "a-1", Status: Status_STATUS_PENDING},
		{Kind: 7, At: 1e18, Job: "reports", Exec: "a-2", Status: Status_STATUS_MISSED, Attempts: 2, Instants: 70},
		{Kind: 5, At: 1e18, Job: "mail", Exec: keyOfItem(1e18, 1, 2), Status: Status_STATUS_PENDING},
	}, true).List
	for length := range len(list) + 1 {
		f.Add(list[:length], uint32(4))
	}
	f.Add([]byte{0x20, 0}, uint32(1))
	f.Fuzz(func(t *testing.T, list []byte, count uint32) {
		events, err := EventList(&Events{List: list, Count: count})
		if err != nil {
			return
		}
		for _, packsItems := range []bool{false, true} {
			if back, err := EventList(encodeEvents(events, packsItems)); err != nil || !slices.Equal(back, events) {
				t.Fatalf("%v was written as %v, %v", events, back, err)
			}
		}
	})
}
