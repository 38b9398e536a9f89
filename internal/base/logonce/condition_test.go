package logonce_test

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
)

// lines collects a log without its times.
func lines() (*slog.Logger, *bytes.Buffer) {
	var b bytes.Buffer
	plain := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(&b, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: plain})), &b
}

func expect(t *testing.T, b *bytes.Buffer, want string) {
	t.Helper()
	if got := b.String(); got != want {
		t.Errorf("the log says\n%swant\n%s", got, want)
	}
	b.Reset()
}

func TestConditionIsLoggedAtItsBeginningAndItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, b := lines()
		var c logonce.Condition
		c.End(log, "over")
		expect(t, b, "")
		for range 100 {
			c.Warn(log, "full", "free", 3)
			time.Sleep(100 * time.Millisecond)
		}
		expect(t, b, "level=WARN msg=full free=3\n")
		if !c.Holds() {
			t.Error("it does not hold")
		}
		c.End(log, "over", "free", 9)
		c.End(log, "over", "free", 9)
		expect(t, b, "level=INFO msg=over free=9 duration=10s\n")
	})
}

func TestConditionThatComesAndGoesIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, b := lines()
		var c logonce.Condition
		for range 10 * 60 * 10 {
			c.Warn(log, "full")
			c.End(log, "over")
			time.Sleep(100 * time.Millisecond)
		}
		want := "level=WARN msg=full\nlevel=INFO msg=over duration=0s\n"
		for range 9 {
			want += "level=WARN msg=full count=600\nlevel=INFO msg=over duration=0s\n"
		}
		expect(t, b, want)
	})
}

func TestConditionThatIsBackIsLoggedIfItStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, b := lines()
		var c logonce.Condition
		c.Error(log, "full")
		c.End(log, "over")
		b.Reset()
		time.Sleep(time.Second)
		for range 100 {
			c.Error(log, "full")
			time.Sleep(time.Second)
		}
		c.End(log, "over")
		expect(t, b, "level=ERROR msg=full\nlevel=INFO msg=over duration=1m40s\n")
	})
}

func TestConditionWithPatienceIsSilentWhileItIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, b := lines()
		c := logonce.Condition{Patience: 5 * time.Second}
		for range 4 {
			c.Warn(log, "no leader")
			time.Sleep(time.Second)
		}
		c.End(log, "a leader")
		expect(t, b, "")
		for range 7 {
			c.Warn(log, "no leader")
			time.Sleep(time.Second)
		}
		c.End(log, "a leader")
		expect(t, b, "level=WARN msg=\"no leader\" count=2\nlevel=INFO msg=\"a leader\" duration=7s\n")
	})
}

func TestConditionThatGetsWorseIsLoggedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, b := lines()
		var c logonce.Condition
		c.Debug(log, "held up", "error", "no leader")
		c.Warn(log, "held up", "error", "damage")
		c.Debug(log, "held up", "error", "no leader")
		c.End(log, "goes on")
		expect(t, b, "level=DEBUG msg=\"held up\" error=\"no leader\"\nlevel=WARN msg=\"held up\" error=damage\nlevel=INFO msg=\"goes on\" duration=0s\n")
		time.Sleep(time.Hour)
		c.Debug(log, "held up")
		c.End(log, "goes on")
		expect(t, b, "level=DEBUG msg=\"held up\"\nlevel=DEBUG msg=\"goes on\" duration=0s\n")
	})
}
