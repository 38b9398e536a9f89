package aligned

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestChecksMeetWheneverTheyBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(123 * time.Millisecond)
		slow := Next(time.Second)
		time.Sleep(700 * time.Millisecond)
		if a, b := <-Next(250*time.Millisecond), <-slow; !a.Equal(b) || Until(time.Second) != time.Second {
			t.Errorf("%v and %v, and the next in %v", a, b, Until(time.Second))
		}
	})
}
