package mesh

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
)

// A recovery has left b behind. Both sides notice, but not at the first meeting, and not for ever.
func TestNodeOfAnotherEpochIsAForeigner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pipenet.Network
		open := func(node string, epoch Epoch) *Mesh {
			m := New(Config{
				Node: node, Listener: p.Listen(node), Dial: p.Dialer(node), Peers: map[string]string{"a": "a", "b": "b"},
				Logger: slog.New(slog.DiscardHandler), Epoch: func() (Epoch, bool) { return epoch, true },
			}, map[Kind]func(string, net.Conn){Commands: echo})
			m.Start()
			t.Cleanup(func() { m.Close() })
			return m
		}
		a, b := open("a", "1-x"), open("b", Unrecovered)
		for _, step := range []struct {
			after      time.Duration
			meet, want bool
		}{
			{0, true, false}, {2 * time.Second, true, false}, {time.Second, true, true}, {15 * time.Second, false, true},
			{time.Second, false, false}, {0, true, false}, {16 * time.Second, true, false},
		} {
			time.Sleep(step.after)
			if step.meet {
				_, _ = b.Dial(t.Context(), Commands, "a")
			}
			if got := fmt.Sprint(a.Foreigners(), b.Foreigners()); got != map[bool]string{true: "[{b b}] [{a a}]", false: "[] []"}[step.want] {
				t.Errorf("%+v: got %s", step, got)
			}
		}
	})
}

func TestForeignersAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Config{Logger: slog.New(slog.DiscardHandler), Identity: func() string { return "ours" }}, nil)
		long := strings.Repeat("x", maxText+1)
		for range 2 {
			_, _ = m.CheckIdentity(long, "", "theirs"), m.CheckIdentity("", long, "theirs")
			for i := range 40 {
				_ = m.CheckIdentity(fmt.Sprint(i), "", "theirs")
			}
			time.Sleep(5 * time.Second)
		}
		if got := m.Foreigners(); len(got) != 32 || slices.ContainsFunc(got, func(s Foreigner) bool { return s.Node == long || s.Addr == long }) {
			t.Errorf("%d foreigners: %v", len(got), got)
		}
	})
}
