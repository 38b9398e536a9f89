package planner

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// recheckRates looks at concurrency keys whose next check is far ahead. That happens after a wrong
// clock was set back, and their executions would wait for all that time.
func (p *Planner) recheckRates(ctx context.Context, now int64) error {
	var work []*raftfsm.Command
	for from := ""; ; {
		work = work[:0]
		err := p.cfg.View(func(r *store.Reader) error {
			return r.AllPlaces(from, func(key string, k *store.Places) (bool, error) {
				if from = key + "\x00"; k.CheckAt > now+clockSlack {
					work = append(work, &raftfsm.Command{Now: now, Body: &raftfsm.Command_CheckRate{CheckRate: &raftfsm.CheckRate{Key: key, At: k.CheckAt}}})
				}
				return len(work) < batchMax, nil
			})
		})
		if err != nil || len(work) == 0 {
			return err
		}
		if _, err := p.cfg.Propose(ctx, work); err != nil {
			return err
		}
	}
}
