package rig

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
)

// New is chronos.New with what the test has asked for through [AdjustRaft]. It leaves out what a
// simulated day would be spent with: compactors, the timers of a node that is alone, and fsync.
// What these tests call a crash is a copy of what was written.
func New(t testing.TB, opts chronos.Options) (*chronos.Scheduler, error) {
	asked := adjustmentsOf(t)
	for _, a := range asked {
		if a.options != nil {
			a.options(&opts)
		}
	}
	hooks := testhook.Of(&opts)
	own := hooks.Raft
	hooks.Raft = func(c *raftfsm.Config) {
		c.NoCompaction, c.NoSync, c.SingleTimeout = true, true, time.Hour
		economize(c)
		for _, a := range asked {
			if a.raft != nil {
				a.raft(c)
			}
		}
		if own != nil {
			own(c)
		}
	}
	return chronos.New(opts)
}

// AdjustRaft changes the configuration of the nodes that a test and its subtests open afterwards
// through this package. It does not concern other tests, so they may run in parallel. Adjustments
// apply in the order of their calls.
func AdjustRaft(t testing.TB, adjust func(*raftfsm.Config)) {
	register(t, &adjustment{test: t.Name(), raft: adjust})
}

// adjustOptions changes the options of the schedulers that a test and its subtests open afterwards.
func adjustOptions(t testing.TB, adjust func(*chronos.Options)) {
	register(t, &adjustment{test: t.Name(), options: adjust})
}

// register keeps an adjustment until its test ends.
func register(t testing.TB, added *adjustment) {
	adjustments.Lock()
	defer adjustments.Unlock()
	adjustments.all = append(adjustments.all, added)
	t.Cleanup(func() {
		adjustments.Lock()
		defer adjustments.Unlock()
		adjustments.all = slices.DeleteFunc(adjustments.all, func(a *adjustment) bool { return a == added })
	})
}

// An adjustment names its test, because a subtest or a synctest bubble has a testing.T of its own.
type adjustment struct {
	test    string
	raft    func(*raftfsm.Config)  // may be nil
	options func(*chronos.Options) // may be nil
}

// adjustments are those of the tests that are running.
var adjustments struct {
	sync.Mutex
	all []*adjustment
}

// adjustmentsOf returns the adjustments of a test and of the tests that it is part of.
func adjustmentsOf(t testing.TB) []*adjustment {
	adjustments.Lock()
	defer adjustments.Unlock()
	return slices.DeleteFunc(slices.Clone(adjustments.all), func(a *adjustment) bool {
		return !strings.HasPrefix(t.Name()+"/", a.test+"/")
	})
}
