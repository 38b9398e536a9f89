package backlog

import (
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// readCounts reads the stored counts of all kinds from one state.
func readCounts(s ledger.Source, held heldCounts) (Survey, error) {
	survey := Survey{Kinds: map[string]Kind{}, Counted: true}
	now := s.Now().UnixNano()
	return survey, s.View(func(r *store.Reader) error {
		table, err := kinds.Read(r)
		if err != nil {
			return err
		}
		for _, kind := range table {
			p, err := kinds.ReadPresent(r, kind.Number, now)
			if err != nil {
				return err
			}
			if kind.Number == store.OtherKind && p.Counts == (store.KindCounts{}) {
				continue
			}
			if survey.Kinds[kind.Name], err = readKind(r, p, held); err != nil {
				return err
			}
		}
		return nil
	})
}

func readKind(r *store.Reader, p kinds.Present, held heldCounts) (Kind, error) {
	k := Kind{
		Backlog: Parts{}, Jobs: int(p.Counts[store.TallyJobs]), Running: int(p.Counts[store.TallyRunning]),
		Retrying: int(p.Counts[store.TallyRetrying]), Sleeping: int(p.Counts[store.TallySleeping]), Booked: p.Booked(),
	}
	for _, w := range p.Waits {
		if err := k.Backlog.addWait(r, p, w, held[tallyOfKind{p.Number, w.Tally}]); err != nil {
			return k, err
		}
	}
	recent := kinds.NewSeries(store.ByMinute, 1, latenessMinutes, p.Now)
	err := recent.Add(r, p)
	if err != nil {
		return k, err
	}
	done := recent.Steps()[0]
	k.Attempts = int(store.Observations(done.Run))
	k.Calls = int(done.Calls)
	var intended int64
	if done.Calls > 0 {
		intended, err = p.BatchWait(r)
	}
	k.LatenessP99 = max(time.Duration(store.Quantile(done.Wait, 0.99))-time.Duration(intended), 0)
	return k, err
}

// addWait divides the executions of a tally by their causes. For each second, those in held count for their
// pause, and the rest for the tally's own cause. held was read earlier, so it may exceed what the tally has
// now.
func (parts Parts) addWait(r *store.Reader, p kinds.Present, w kinds.Wait, held map[int64]heldInSecond) error {
	if len(held) == 0 {
		parts.Add(causeOfTally[w.Tally], Part{w.Count, time.Duration(p.Now - w.Since)})
		return nil
	}
	left := w.Count // stop there, because TallyBooked also has triggers whose time is ahead
	return r.EachSecond(p.Number, w.Tally, func(at int64, n uint64) bool {
		all := int(n)
		age := time.Duration(p.Now - at)
		paused := min(all, held[at].paused)
		failure := min(all-paused, held[at].failure)
		parts.Add(Paused, Part{paused, age})
		parts.Add(Failure, Part{failure, age})
		parts.Add(causeOfTally[w.Tally], Part{all - paused - failure, max(age-time.Duration(w.Delay), 0)})
		left -= all
		return left > 0
	})
}
