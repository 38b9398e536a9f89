package cpulag

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPulseTellsStarvingFromAFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Pulse{Gap: time.Second, Lag: &Meter{Yield: func() { time.Sleep(2 * time.Second) }}}
		p.Thawed()
		p.Lag.Sample()
		if at := p.Thawed(); !at.IsZero() {
			t.Errorf("a wait for a processor counts as a freeze that ended at %v", at)
		}
		time.Sleep(10 * time.Second)
		if at := p.Thawed(); !at.Equal(time.Now()) {
			t.Errorf("the freeze ended at %v", at)
		}
	})
}
