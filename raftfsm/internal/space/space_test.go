package space

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

const mib = 1 << 20

func TestLeastValuableGoesFirst(t *testing.T) {
	const room = 1280 * mib
	for name, c := range map[string]struct {
		state     State
		didRefuse bool
		files     int64
		want      string
	}{
		"a quarter":                 {state: State{Bytes: 320 * mib, History: 300 * mib}, files: room, want: "0"},
		"more, with history":        {state: State{Bytes: 321 * mib, History: 300 * mib}, want: "41"},
		"with little history":       {state: State{Bytes: 321 * mib, History: 30 * mib}, want: "20"},
		"with only the newest":      {state: State{Bytes: 321 * mib, History: 20 * mib}, want: "0"},
		"a burst of history":        {state: State{Bytes: 430 * mib, History: 300 * mib}, want: "150 overflows"},
		"more, without history":     {state: State{Bytes: 321 * mib}, want: "0 refuses"},
		"just below again":          {state: State{Bytes: 319 * mib}, didRefuse: true, want: "0 refuses"},
		"well below again":          {state: State{Bytes: 309 * mib}, didRefuse: true, want: "0"},
		"tiny items that may fail":  {state: State{Bytes: 200 * mib, Unfinished: 500_000}, want: "0"},
		"too many of them":          {state: State{Bytes: 280 * mib, Unfinished: 700_000}, want: "0 refuses cuts"},
		"more than two fifths":      {state: State{Bytes: 513 * mib}, want: "0 refuses cuts holds"},
		"three quarters":            {state: State{Bytes: 960 * mib}, want: "0 refuses cuts holds"},
		"more than three quarters":  {state: State{Bytes: 961 * mib}, want: "0 refuses cuts holds fills"},
		"garbage, and no copy fits": {state: State{Bytes: 321 * mib}, files: 961 * mib, want: "0 refuses fills"},
	} {
		s := c.state
		got := fmt.Sprint(s.Excess(room) / mib)
		for i, holds := range []bool{s.Overflows(room), s.Refuses(room, c.didRefuse), s.CutsFailures(room), s.HoldsOutputs(room), s.Fills(room, c.files)} {
			if holds {
				got += []string{" overflows", " refuses", " cuts", " holds", " fills"}[i]
			}
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A model of the files: the log and the garbage grow, and the state takes any size up to its ceiling.
func TestStepsKeepTheDiskFromFilling(t *testing.T) {
	const room = 1000 * mib
	chance := rand.New(rand.NewPCG(1, 1))
	var f Files
	var goal int64
	for range 200_000 {
		switch {
		case chance.IntN(1000) == 0:
			goal = min(chance.Int64N(500)*mib, room/5*2)
		case f.Live > goal:
			f.Live -= mib
		case f.Live < goal:
			f.Live += mib
			f.State += mib
			f.Log += mib
		default:
			f.State += chance.Int64N(mib)
			f.Log += chance.Int64N(mib)
		}
		for steps := 0; ; steps++ {
			f.Spare = room - f.kept()
			step := f.Next()
			copies := step == ShortenLog || step == RewriteState
			if f.Spare < 0 || steps > 4 || (copies && f.Spare < f.Live) || (step == Rest && f.Emptied) {
				t.Fatalf("step %d after %d others: %+v", step, steps, f)
			}
			if step == EmptyNewest && max(f.Live, f.Newest) <= room/4 {
				t.Fatalf("a state within its limit loses its last snapshot: %+v", f)
			}
			if step == Rest {
				break
			}
			f = after(step, f)
		}
	}
}

func after(step Step, f Files) Files {
	switch step {
	case DropOlder:
		f.Older = 0
	case ShortenLog:
		f.Log, f.Newest, f.Emptied = 0, f.Live, false
	case RewriteState:
		f.State = f.Live
	case EmptyNewest:
		f.Newest, f.Emptied = 0, true
	}
	return f
}

func TestStepsWithoutGarbage(t *testing.T) {
	for name, c := range map[string]struct {
		Files
		want Step
	}{
		"the snapshot would stop all writes": {Files{Spare: 1 << 20, Live: 50 << 20, State: 50 << 20, Newest: 48 << 20}, EmptyNewest},
		"writes go on beside it":             {Files{Spare: 1 << 20, Loan: 1 << 20, Live: 50 << 20, State: 50 << 20, Newest: 48 << 20}, Rest},
		"its room would not help":            {Files{Spare: -47 << 20, Live: 50 << 20, State: 50 << 20, Newest: 48 << 20}, Rest},
		"many tables":                        {Files{Spare: 1 << 40, Live: 50 << 20, State: 50 << 20, Unmerged: true}.Within(1 << 30), RewriteState},
		"many tables without room":           {Files{Spare: 1 << 40, Live: 50 << 20, State: 50 << 20, Unmerged: true}.Within(80 << 20), Rest},
	} {
		if got := c.Next(); got != c.want {
			t.Errorf("%s: step %d", name, got)
		}
	}
}

// Another program leaves less than the log's next growth, which a new log does not need.
func TestForeseenGrowthHoldsUpNoNewLog(t *testing.T) {
	for name, c := range map[string]struct {
		free, newest int64
		want         Step
	}{
		"a copy fits":                   {70 * mib, 0, ShortenLog},
		"no copy fits":                  {10 * mib, 0, DropLog},
		"the disk is full":              {0, 0, Rest},
		"a snapshot makes way for both": {230 * mib, 50 * mib, EmptyNewest},
	} {
		const ahead = 200 * mib
		f := Files{Spare: c.free - ahead, Live: 50 * mib, State: 50 * mib, Log: 300*mib + ahead, LogAhead: ahead, Newest: c.newest, Emptied: c.newest == 0}
		if got := f.Next(); got != c.want {
			t.Errorf("%s: step %d, want %d", name, got, c.want)
		}
	}
}
