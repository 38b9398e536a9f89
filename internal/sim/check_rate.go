package sim

import (
	"slices"
	"time"
)

// checkRates checks that no more attempts with a concurrency key start within a period than its rate
// allows. The period counts from when the log gives an attempt to a node, and a node may be late by a
// lease. So the checker looks at periods that are shorter by that.
func (k *checker) checkRates() {
	starts, plans := map[string][]*attempt{}, map[string]*plan{}
	for id, j := range k.jobs {
		for _, a := range k.attempts[id] {
			if p := k.planOf(j, a.version); p != nil && p.Rate > 0 && a.startPos != 0 && once(id) {
				starts[p.Key], plans[p.Key] = append(starts[p.Key], a), p
			}
		}
	}
	for key, list := range starts {
		p := plans[key]
		slices.SortFunc(list, func(a, b *attempt) int { return int(min(max(a.start-b.start, -1), 1)) })
		for i := p.Rate; i < len(list); i++ {
			k.log.count("starts checked against a rate", 1)
			first, last := list[i-p.Rate], list[i]
			if within := time.Duration(last.start - first.start); within < p.Per-k.w.pro.Lease {
				k.fault("rate", last.job, last.start, "%d attempts with the key %s start within %v, and %d may within %v: from %s to %s", p.Rate+1, key, within, p.Rate, p.Per, first, last)
			}
		}
	}
}
