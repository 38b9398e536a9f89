package space

import (
	"math/rand/v2"
	"testing"
)

const mib = 1 << 20

func TestPressure(t *testing.T) {
	for name, c := range map[string]struct {
		state        State
		before, want Pressure
	}{
		"a quarter":                   {State{Bytes: 250 * mib}, None, None},
		"more":                        {State{Bytes: 251 * mib}, None, NoNewWork},
		"just below again":            {State{Bytes: 249 * mib}, NoNewWork, NoNewWork},
		"well below again":            {State{Bytes: 240 * mib}, NoGrowth, None},
		"tiny items that may fail":    {State{Bytes: 100 * mib, Unfinished: 320_000}, None, NoNewWork},
		"tiny items that are failing": {State{Bytes: 250 * mib, Unfinished: 320_000}, None, ShortFailures},
		"tiny items at level 6":       {State{Bytes: 60 * mib, Unfinished: 150_000, LongHistories: true}, None, NoNewWork},
		"nearly half":                 {State{Bytes: 451 * mib}, None, NoFailures},
		"more than two fifths":        {State{Bytes: 401 * mib}, None, NoGrowth},
	} {
		if got := c.state.Pressure(1000*mib, c.before); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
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
			goal = min(chance.Int64N(500)*mib, ceiling(room))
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
