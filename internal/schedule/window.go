package schedule

import (
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// dayWindow is the part of each day in which an interval is due: first when it opens, and then
// after every period of elapsed time until it closes. A window that closes at an earlier time of
// day than it opens continues into the next day. Both ends are times of day in a zone, and follow
// its daylight saving as fixed times do.
type dayWindow struct {
	opens, closes cron
	period        int64
	from, length  int64 // on the wall clock: the second of the day at which it opens, and the seconds until it closes
}

// longestWindow is how long a window lasts at most: a day, and a shift of the clock.
const longestWindow = civil.DaySeconds + civil.MaxShift

// compileWindow compiles the option window=, which limits an @every rule to a part of each day,
// such as 11:00..02:00. It returns nil if s has no window.
func compileWindow(s Spec, zone *time.Location, steps stepCounter) (*dayWindow, error) {
	if s.Window == "" {
		return nil, nil
	}
	from, to, err := parseWindow(s.Window)
	if err != nil {
		return nil, err
	}
	if !s.Anchor.IsZero() {
		return nil, &Error{"anchor", "and window both say from when the interval counts", "leave anchor out: it counts from when the window opens", noPos, ""}
	}
	length := time.Duration((to-from+civil.DaySeconds)%civil.DaySeconds) * time.Second
	if s.Period > length {
		return nil, &Error{"window", fmt.Sprintf("%s is shorter than the interval of %s", s.Window, writeDuration(s.Period)), fmt.Sprintf("for once a day write %q", clockExpr(from)), noPos, ""}
	}
	var except *civil.Days
	if s.Except != "" {
		if except, err = parseDays("except", s.Except); err != nil {
			return nil, err
		}
	}
	out := &dayWindow{period: int64(s.Period), from: from, length: int64(length / time.Second)}
	if out.opens, err = dailyAt(from, except, zone, steps); err != nil {
		return nil, err
	}
	out.closes, err = dailyAt(to, nil, zone, steps)
	return out, err
}

func clockExpr(second int64) string { return fmt.Sprintf("%d %d * * *", second/60%60, second/3600) }

// dailyAt returns a cron that is due once a day, at secondOfDay in the zone, but not on the days
// in except. It marks when a window such as 11:00..02:00 opens or closes. So it is due once even
// if daylight saving time skips or repeats that time.
func dailyAt(secondOfDay int64, except *civil.Days, zone *time.Location, steps stepCounter) (cron, error) {
	expr, err := parseExpression(Spec{Expr: clockExpr(secondOfDay)})
	if err != nil {
		return cron{}, err
	}
	masks, err := compileMasks(&expr, Spec{})
	times := newLocalTimes(masks, nil /* no roll= */, except, nil /* no not= */)
	times.searchSteps = steps
	return cron{localTimes: times, zone: zone, catchUpSkipped: true, repeat: RepeatFirst}, err
}

// parseWindow reads 11:00..02:00 as seconds of the day.
func parseWindow(text string) (from, to int64, err error) {
	low, high, ranged := strings.Cut(text, "..")
	opens, errFrom := time.Parse("15:04", low)
	closes, errTo := time.Parse("15:04", high)
	if !ranged || errFrom != nil || errTo != nil {
		return 0, 0, &Error{"window", fmt.Sprintf("%.40q is not a window", text), "write two times of day: 11:00..02:00", noPos, ""}
	}
	if opens.Equal(closes) {
		return 0, 0, &Error{"window", fmt.Sprintf("%q opens when it closes", text), "leave it out for the whole day", noPos, ""}
	}
	seconds := func(t time.Time) int64 { return int64(t.Hour()*3600 + t.Minute()*60) }
	return seconds(opens), seconds(closes), nil
}

// plainWindow writes the times of day with two digits.
func plainWindow(text string) string {
	text = strings.Join(strings.Fields(text), "")
	from, to, err := parseWindow(text)
	if err != nil {
		return text
	}
	return fmt.Sprintf("%02d:%02d..%02d:%02d", from/3600, from/60%60, to/3600, to/60%60)
}

// next returns the first due time after low, in Unix nanoseconds, or never. The interval starts
// again each time the window opens. The search begins before low, because a window may still be
// open.
func (w *dayWindow) next(low int64) int64 {
	second := int64(time.Second)
	for open := w.opens.next(max(0, civil.FloorDiv(low, second)-longestWindow)); open <= civil.LastSecond; open = w.opens.next(open + 1) {
		at := open * second
		if at <= low {
			at += ((low-at)/w.period + 1) * w.period
		}
		if at <= min(w.closing(open), civil.LastSecond)*second {
			return at
		}
	}
	return never
}

// closing returns the Unix second at which the window closes that opens at open. A clock that is put
// forward can move the end of the day before to that same second, so there the wall clock decides
// which window ends.
func (w *dayWindow) closing(open int64) int64 {
	closes := w.closes.next(open)
	if closes > open {
		return closes
	}
	local := open + civil.PeriodAt(w.opens.zone, open).Offset
	if openedLateBy := (local - w.from + civil.DaySeconds) % civil.DaySeconds; openedLateBy >= w.length {
		return open // the whole window lies in the gap
	}
	return w.closes.next(open + 1)
}
