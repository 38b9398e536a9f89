package restore

import (
	"testing"
	"time"
)

// A lineage is a scheduler on the real clock, as far as its tokens go.
type lineage struct {
	sequence uint64
	at       time.Time
}

// after returns the lineage, or a backup of it, after it has taken 100,000 numbers a second for some time.
func (l lineage) after(d time.Duration) lineage {
	return lineage{l.sequence + uint64(d/(10*time.Microsecond)), l.at.Add(d)}
}

func (l lineage) restoredAt(now time.Time) lineage {
	return lineage{tokenFloor(l.sequence, l.at, now), now}
}

func TestTokenFloor(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	began := time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC)
	fresh := lineage{7, began}
	setBack := lineage{fresh.restoredAt(began.Add(year)).sequence, began}
	for name, backup := range map[string]lineage{
		"never restored":                fresh,
		"restored by an older release":  {3<<32 + 7, began},
		"restored a minute ago":         lineage{7, began.Add(-time.Hour)}.restoredAt(began.Add(-time.Minute)).after(time.Minute),
		"restored on a clock that lied": setBack,
	} {
		newest := backup.after(time.Minute) // the scheduler that wrote it
		for i, from := range []*lineage{&backup, &backup, &newest, &backup, &newest, &newest, &backup} {
			next := from.restoredAt(newest.at.Add(time.Second))
			if next.sequence <= newest.sequence || next.sequence >= 1<<53 {
				t.Errorf("%s, restore %d: the tokens go on at %d, after %d", name, i, next.sequence, newest.sequence)
			}
			newest = next.after(time.Minute)
		}
	}
}

// A clock that is behind the backup's still gives tokens above those of the scheduler that wrote it.
func TestTokenFloorOnAWrongClock(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC)
	for _, backup := range []lineage{{7, began}, lineage{7, began}.restoredAt(began).after(time.Second)} {
		for _, now := range []time.Time{began.Add(-time.Minute), time.Unix(0, 0), time.Unix(-5, 0)} {
			if got, old := backup.restoredAt(now), backup.after(10*time.Hour); got.sequence <= old.sequence || got.sequence >= 1<<53 {
				t.Errorf("at %v, the tokens go on at %d, after %d", now, got.sequence, old.sequence)
			}
		}
		first := backup.restoredAt(time.Unix(100, 0)).after(time.Minute)
		if second := backup.restoredAt(first.at); second.sequence <= first.sequence {
			t.Errorf("a second restore goes on at %d, after %d", second.sequence, first.sequence)
		}
	}
	dayOld := lineage{7, began}.restoredAt(began).after(24 * time.Hour)
	if got := dayOld.restoredAt(dayOld.at.Add(-time.Second)); got.sequence != uint64(got.at.UnixMicro()) {
		t.Errorf("a second of skew takes the tokens off the clock: %d", got.sequence)
	}
}
