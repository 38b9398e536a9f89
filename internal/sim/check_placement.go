package sim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// checkPlacement checks that attempts start only on nodes with the labels that their job asks for.
// The attempts of a job for every node are each pinned to a node, and must start there.
func (k *checker) checkPlacement(id string, j *jobDump) {
	for _, a := range k.attempts[id] {
		p := k.planOf(j, a.version)
		if p == nil {
			continue
		}
		pinned := a.target != ""
		mayPredateEdit := pinned && !isFixedJob(id) // then an older version's labels chose the node
		if !a.proc.meets(p.Needs) && !mayPredateEdit {
			k.fault("placement", id, a.start, "asks for nodes with %v, and began on one with %v: %s", p.Needs, a.proc.labels, a)
		}
		if (isFixedJob(id) && pinned != p.EveryNode) || (pinned && a.target != a.node) {
			k.fault("placement", id, a.start, "is for node %q: %s", a.target, a)
		}
	}
}

// checkTargets checks that each record for one node was run by that node, and that the due times of
// a fixed job for every node leave no node out.
func (k *checker) checkTargets(id string, j *jobDump) {
	occurrences := map[int64][]chronos.Execution{}
	for _, r := range j.rows {
		if r.Target != "" && r.Node != "" && r.Node != r.Target {
			k.fault("placement", id, nanos(r.Due), "is for %s, and was on %s: %s", r.Target, r.Node, row(r))
		}
		if p := k.planOf(j, r.Version); p != nil && p.EveryNode && isFixedJob(id) && r.Origin == chronos.OriginSchedule {
			occurrences[nanos(r.Due)] = append(occurrences[nanos(r.Due)], r)
		}
	}
	for _, rows := range occurrences {
		k.checkEveryNode(id, k.planOf(j, rows[0].Version), rows)
	}
}

// checkEveryNode checks that a due time has records for all nodes that certainly took part. These
// are nodes on which an attempt began before that time, and succeeded after it.
func (k *checker) checkEveryNode(id string, p *plan, rows []chronos.Execution) {
	if rows[0].Target == "" && rows[0].Reason != chronos.ReasonNode {
		return // it was not fired
	}
	fired, seen := k.firedBetween(id, rows)
	if seen == 0 {
		return
	}
	for _, a := range k.succeededAcross(fired, seen) {
		stopAt := a.proc.stopped.Load()
		wasStopping := stopAt != 0 && stopAt <= seen
		if wasStopping || !k.knownToHave(a.proc, p.Needs, fired) {
			continue
		}
		k.log.count("parts of nodes in an instant checked", 1)
		if !slices.ContainsFunc(rows, func(r chronos.Execution) bool { return r.Target == a.node }) {
			k.fault("placement", id, fired, "instant %s was fired at %s, and has no row for %s, which ran %s", clock(nanos(rows[0].Due)), clock(fired), a.node, a)
		}
	}
}

// firedBetween returns when the executions of a due time were created, at the earliest and at the
// latest: when the command was made, and when the first of them began. seen is 0 if none has begun.
func (k *checker) firedBetween(id string, rows []chronos.Execution) (fired, seen int64) {
	fired = nanos(rows[0].CreatedAt)
	for _, r := range rows {
		fired = min(fired, nanos(r.CreatedAt))
	}
	for _, a := range k.attempts[id] {
		if slices.ContainsFunc(rows, func(r chronos.Execution) bool { return r.ID == a.exec }) {
			return fired, max(a.start, nanos(rows[0].CreatedAt))
		}
	}
	return fired, 0
}

// succeededAcross returns one successful attempt for each process that has one which began before from and
// ended after to.
func (k *checker) succeededAcross(from, to int64) (out []*attempt) {
	done := map[*proc]bool{}
	for _, a := range k.spans.over(from, to) {
		if !done[a.proc] {
			done[a.proc] = true
			out = append(out, a)
		}
	}
	return out
}

// knownToHave reports whether the cluster knew before a time that p has the labels in needs. The proof is
// that it had chosen p for an attempt that needs the same labels.
func (k *checker) knownToHave(p *proc, needs []string, before int64) bool {
	if len(needs) == 0 {
		return true
	}
	return p.meets(needs) && slices.ContainsFunc(k.log.attempts, func(a *attempt) bool {
		put := k.planOf(k.jobs[a.job], a.version)
		return a.proc == p && a.start < before && a.target == "" && put != nil && slices.Equal(put.Needs, needs)
	})
}

// spans are attempts of which the ledger has taken the success, by their beginning.
type spans struct {
	list    []*attempt
	longest int64
}

// succeededAttempts returns the attempts whose success is in the ledger, by their start.
func (k *checker) succeededAttempts() *spans {
	s := &spans{}
	for id, j := range k.jobs {
		tokens := map[uint64]bool{}
		for _, r := range j.rows {
			if r.Status == chronos.StatusSucceeded {
				tokens[r.FencingToken] = true
			}
		}
		for _, a := range k.attempts[id] {
			if tokens[a.token] && a.endPos != 0 && a.how == "ok" && a.cause == "" && !a.canceledAtStart {
				s.list = append(s.list, a)
				s.longest = max(s.longest, a.end-a.start)
			}
		}
	}
	slices.SortFunc(s.list, func(a, b *attempt) int { return cmp.Compare(a.start, b.start) })
	return s
}

// over lists those that began before from and ended after to.
func (s *spans) over(from, to int64) (out []*attempt) {
	at, _ := slices.BinarySearchFunc(s.list, to-s.longest, func(a *attempt, t int64) int { return cmp.Compare(a.start, t) })
	for ; at < len(s.list) && s.list[at].start < from; at++ {
		if s.list[at].end > to {
			out = append(out, s.list[at])
		}
	}
	return out
}

// checkSlots checks that no more executions of a concurrency key are unfinished at the same time
// than it has slots. An execution has its slot from before its first attempt until it ends, also
// while it waits for a retry. Those that were repeated by a redrive are left out, because they had
// no slot in between.
func (k *checker) checkSlots() {
	type edge struct {
		at     int64
		begins bool
		r      *chronos.Execution
	}
	edges, places := map[string][]edge{}, map[string]int{}
	for id, j := range k.jobs {
		first := map[string]int64{}
		for _, a := range k.attempts[id] {
			if first[a.exec] == 0 {
				first[a.exec] = a.start
			}
		}
		for i := range j.rows {
			r := &j.rows[i]
			p := k.planOf(j, r.Version)
			if p == nil || p.Places == 0 || !isFixedJob(id) || first[r.ID] == 0 || k.redriven[r.ID] || nanos(r.EndedAt) <= first[r.ID] {
				continue
			}
			places[p.Key] = p.Places
			edges[p.Key] = append(edges[p.Key], edge{first[r.ID], true, r}, edge{nanos(r.EndedAt), false, r})
		}
	}
	for key, list := range edges {
		slices.SortStableFunc(list, func(a, b edge) int { // an end first: its place is free then
			return cmp.Or(cmp.Compare(a.at, b.at), boolCompare(a.begins, b.begins))
		})
		holders := map[string]bool{}
		for _, e := range list {
			if !e.begins {
				delete(holders, e.r.ID)
				continue
			}
			holders[e.r.ID] = true
			k.log.count("places of concurrency keys checked", 1)
			if len(holders) == places[key] {
				k.log.count("... of which the last one there is", 1)
			}
			if len(holders) > places[key] {
				k.fault("key", jobOf(e.r.ID), e.at, "%d executions of %s are unfinished, it has %d places: %v", len(holders), key, places[key], slices.Sorted(maps.Keys(holders)))
			}
		}
	}
}

// boolCompare orders false before true.
func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// checkRates checks that no more attempts with a concurrency key start within a period than its rate
// allows. The period counts from when the log gives an attempt to a node, and a node may be late by a
// lease. So the checker looks at periods that are shorter by that.
func (k *checker) checkRates() {
	starts, plans := map[string][]*attempt{}, map[string]*plan{}
	for id, j := range k.jobs {
		for _, a := range k.attempts[id] {
			if p := k.planOf(j, a.version); p != nil && p.Rate > 0 && isFixedJob(id) {
				starts[p.Key], plans[p.Key] = append(starts[p.Key], a), p
			}
		}
	}
	for key, list := range starts {
		p := plans[key]
		slices.SortFunc(list, func(a, b *attempt) int { return cmp.Compare(a.start, b.start) })
		for i := p.Rate; i < len(list); i++ {
			k.log.count("starts checked against a rate", 1)
			first, last := list[i-p.Rate], list[i]
			if within := time.Duration(last.start - first.start); within < p.Per-k.w.pro.Lease {
				k.fault("rate", last.job, last.start, "%d attempts with the key %s start within %v, and %d may within %v: from %s to %s", p.Rate+1, key, within, p.Rate, p.Per, first, last)
			}
		}
	}
}
