package faults

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// killOnce runs a child on the directory and kills it at a random moment,
// sometimes while it still opens. What it found is checked if it came so far.
// It reports whether that was during the start, which only mayBeEarly allows.
func killOnce(t *testing.T, cfg childConfig, rng *rand.Rand, mayBeEarly bool) (wasEarly bool) {
	t.Helper()
	cfg.Seed, cfg.HoldBack = rng.Uint64(), rng.IntN(4) > 0
	p := start(t, cfg)
	if rng.IntN(6) == 0 && mayBeEarly {
		time.Sleep(time.Duration(rng.IntN(150)) * time.Millisecond)
		p.kill()
		return true
	}
	if err := p.ready(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Duration(rng.IntN(1500)) * time.Millisecond)
	if rng.IntN(8) == 0 { // while it drains and closes
		_, _ = io.WriteString(p.stdin, orderStop+"\n")
		time.Sleep(time.Duration(rng.IntN(700)) * time.Millisecond)
	}
	select {
	case <-p.done:
		if p.err != nil {
			t.Fatal(p.died())
		}
	default:
	}
	p.kill()
	examine(t, cfg, false)
	if rng.IntN(6) == 0 { // long enough for misfires
		time.Sleep(time.Duration(1000+rng.IntN(1500)) * time.Millisecond)
	}
	return false
}

// earlyKillsMax is how many starts in a row TestKill interrupts. After two short lives, one more would be a crash loop, for
// which Chronos rebuilds even a sound state.
const earlyKillsMax = 2

// TestKill: no acknowledged write is lost, the ledger is complete, nothing
// runs twice that must not, and nothing is stuck, whenever the process dies.
func TestKill(t *testing.T) {
	t.Parallel()
	rng := random(t)
	cfg := configIn(scratch(t), rng)
	earlyKills := 0
	for range *cycles {
		if killOnce(t, cfg, rng, earlyKills < earlyKillsMax) {
			earlyKills++
		} else {
			earlyKills = 0
		}
	}
	finish(t, cfg)
	checkNotRebuilt(t, cfg)
}

// checkNotRebuilt fails if a start has found the state damaged. The ledger does not show that, because
// the state is then rebuilt from the log.
func checkNotRebuilt(t *testing.T, cfg childConfig) {
	t.Helper()
	reasons, _ := filepath.Glob(filepath.Join(cfg.Dir, "quarantine", "*", "WHY*"))
	for _, path := range reasons {
		why, _ := os.ReadFile(path)
		t.Errorf("the state was rebuilt: %s", why)
	}
}

// finish opens the directory once more, lets everything come to its end, and
// checks that it did.
func finish(t *testing.T, cfg childConfig) {
	t.Helper()
	p := start(t, cfg)
	if err := p.ready(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	examine(t, cfg, false)
	time.Sleep(time.Second)
	if err := p.stop(); err != nil {
		t.Fatal(err)
	}
	examine(t, cfg, true)
	journal, err := readJournal(cfg.Journal)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(tally(journal))
}

// TestKillControl: a child that answers before it has written must be caught.
func TestKillControl(t *testing.T) {
	t.Parallel()
	rng := random(t)
	cfg := configIn(t.TempDir(), rng)
	cfg.AckEarly = true
	for range 20 {
		p := start(t, cfg)
		if err := p.ready(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		for _, v := range audit(t, cfg, false).violations {
			if v.Kind == "lost" && strings.HasPrefix(v.Text, "acknowledged put") {
				t.Log("caught: ", v.Job, v.Text)
				return
			}
		}
		time.Sleep(time.Duration(200+rng.IntN(300)) * time.Millisecond)
		p.kill()
	}
	t.Fatal("the control passed: this test proves nothing")
}
