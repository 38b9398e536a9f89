package cpulag

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeterRemembersTheLongestLagForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		for i, step := range []struct{ pause, wait, want time.Duration }{
			{0, negligible, 0},
			{0, time.Second, time.Second},
			{memory, 100 * time.Millisecond, time.Second},
			{memory, 0, 100 * time.Millisecond},
			{0, time.Hour, longest},
			{2 * memory, 0, 0},
		} {
			time.Sleep(step.pause)
			m.Yield = func() { time.Sleep(step.wait) }
			m.Sample()
			if got := m.Lag(); got != step.want {
				t.Errorf("step %d: %v, want %v", i, got, step.want)
			}
		}
	})
}

func TestOwnLagCountsDuringItsSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Meter{Yield: func() { time.Sleep(time.Second) }}
		m.Note(2 * time.Second)
		go m.Sample()
		for _, want := range []time.Duration{700 * time.Millisecond, time.Second} {
			time.Sleep(700 * time.Millisecond)
			if m.Own() != want || m.Lag() != 2*time.Second {
				t.Errorf("own lag %v, want %v; of any node %v", m.Own(), want, m.Lag())
			}
		}
	})
}

func TestOwnLagOutlastsTwoQuickSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Meter{Yield: func() { time.Sleep(time.Second) }}
		m.Sample()
		m.Yield = func() {}
		for i, want := range []time.Duration{time.Second, time.Second, 0} {
			m.Sample()
			if got := m.Own(); got != want {
				t.Errorf("after %d quick samples, the lag is %v, want %v", i+1, got, want)
			}
		}
	})
}
