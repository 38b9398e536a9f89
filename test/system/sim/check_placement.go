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
func (k *checker) checkPlacement(id string, dump *jobDump) {
	for _, a := range k.attempts[id] {
		p := k.planOf(dump, a.version)
		if p == nil {
			continue
		}
		pinned := a.target != ""
		mayPredateEdit := pinned && !isNeverEdited(id) // then an older version's labels chose the node
		if !a.proc.hasLabels(p.Needs) && !mayPredateEdit {
			k.violation("placement", id, a.start, "asks for nodes with %v, and began on one with %v: %s", p.Needs, a.proc.labels, a)
		}
		if (isNeverEdited(id) && pinned != p.EveryNode) || (pinned && a.target != a.node) {
			k.violation("placement", id, a.start, "is for node %q: %s", a.target, a)
		}
	}
}

// checkTargets checks jobs that run on every node. At each due time, such a job gets one record per
// node, which names that node as its Target. No other node may run the record. If the job is never
// edited, checkEveryNode also checks that no node was left out.
func (k *checker) checkTargets(id string, dump *jobDump) {
	recordsByDueTime := map[int64][]chronos.Execution{}
	for _, record := range dump.records {
		if record.Target != "" && record.Node != "" && record.Node != record.Target {
			k.violation("placement", id, nanos(record.Due), "is for %s, and was on %s: %s", record.Target, record.Node, formatRecord(record))
		}
		jobPlan := k.planOf(dump, record.Version)
		runsOnEveryNode := jobPlan != nil && jobPlan.EveryNode
		if runsOnEveryNode && isNeverEdited(id) && record.Origin == chronos.OriginSchedule {
			recordsByDueTime[nanos(record.Due)] = append(recordsByDueTime[nanos(record.Due)], record)
		}
	}
	for _, records := range recordsByDueTime {
		k.checkEveryNode(id, k.planOf(dump, records[0].Version), records)
	}
}

// checkEveryNode checks the records of one due time of a job that runs on every node. Each node that
// was certainly available, with the required labels, must have a record. A node was available if it
// ran a successful attempt of any job throughout the creation of the records.
func (k *checker) checkEveryNode(id string, p *plan, records []chronos.Execution) {
	if records[0].Target == "" && records[0].Reason != chronos.ReasonNode {
		return // the due time was skipped or missed as a whole
	}
	earliest, latest := k.firedBetween(id, records)
	if latest == 0 { // none started, so the time of their commit is unknown
		return
	}
	for _, a := range k.succeededAcross(earliest, latest) {
		stopAt := a.proc.stopped.Load()
		wasStopping := stopAt != 0 && stopAt <= latest
		if wasStopping || !k.knownToHave(a.proc, p.Needs, earliest) {
			continue
		}
		k.log.count("parts of nodes in an instant checked", 1)
		if !slices.ContainsFunc(records, func(r chronos.Execution) bool { return r.Target == a.node }) {
			k.violation("placement", id, earliest, "instant %s was fired at %s, and has no row for %s, which ran %s", formatTime(nanos(records[0].Due)), formatTime(earliest), a.node, a)
		}
	}
}

// firedBetween returns bounds for when the given records, all of one due time, were committed. That
// was after their CreatedAt, and before the first of them started. latest is 0 if none has started.
func (k *checker) firedBetween(id string, records []chronos.Execution) (earliest, latest int64) {
	earliest = nanos(records[0].CreatedAt)
	for _, r := range records {
		earliest = min(earliest, nanos(r.CreatedAt))
	}
	for _, a := range k.attempts[id] {
		if slices.ContainsFunc(records, func(r chronos.Execution) bool { return r.ID == a.exec }) {
			return earliest, max(a.start, nanos(records[0].CreatedAt))
		}
	}
	return earliest, 0
}

// succeededAcross returns one successful attempt for each process that has one which began before from and
// ended after to.
func (k *checker) succeededAcross(from, to int64) (out []*attempt) {
	done := map[*proc]bool{}
	for _, a := range k.successes.covering(from, to) {
		if !done[a.proc] {
			done[a.proc] = true
			out = append(out, a)
		}
	}
	return out
}

// knownToHave reports whether the cluster knew, before the given time, that process p has the labels
// in needs. It did if it had already chosen p for an attempt of a job that needs the same labels.
func (k *checker) knownToHave(p *proc, needs []string, before int64) bool {
	if len(needs) == 0 {
		return true
	}
	return p.hasLabels(needs) && slices.ContainsFunc(k.log.attempts, func(a *attempt) bool {
		jobPlan := k.planOf(k.jobs[a.job], a.version)
		chosenEarlier := a.proc == p && a.start < before && a.target == "" // a target leaves no choice
		return chosenEarlier && jobPlan != nil && slices.Equal(jobPlan.Needs, needs)
	})
}

// spans are attempts of which the ledger has taken the success, by their beginning.
type spans struct {
	list    []*attempt
	longest int64
}

// succeededAttempts returns the attempts that succeeded according to both their handler and the
// ledger, sorted by start time.
func (k *checker) succeededAttempts() *spans {
	s := &spans{}
	for id, dump := range k.jobs {
		succeededTokens := map[uint64]bool{}
		for _, r := range dump.records {
			if r.Status == chronos.StatusSucceeded {
				succeededTokens[r.FencingToken] = true
			}
		}
		for _, a := range k.attempts[id] {
			succeededUncanceled := a.endPos != 0 && a.outcome == "ok" && a.cancelCause == "" && !a.canceledAtStart
			if succeededTokens[a.token] && succeededUncanceled {
				s.list = append(s.list, a)
				s.longest = max(s.longest, a.end-a.start)
			}
		}
	}
	slices.SortFunc(s.list, func(a, b *attempt) int { return cmp.Compare(a.start, b.start) })
	return s
}

// covering returns the attempts that started before from and ended after to.
func (s *spans) covering(from, to int64) (out []*attempt) {
	// The list is sorted by start. Skip the starts from which even the longest attempt would end too early.
	i, _ := slices.BinarySearchFunc(s.list, to-s.longest, func(a *attempt, t int64) int { return cmp.Compare(a.start, t) })
	for ; i < len(s.list) && s.list[i].start < from; i++ {
		if s.list[i].end > to {
			out = append(out, s.list[i])
		}
	}
	return out
}

// checkSlots checks the limit of each concurrency key: with a limit of 2, at most two executions may
// be between their first start and their end. It collects these starts and ends for each key, and
// replays them in the order of time.
func (k *checker) checkSlots() {
	type event struct {
		at     int64
		begins bool
		exec   string
	}
	eventsByKey, limits := map[string][]event{}, map[string]int{}
	for id, dump := range k.jobs {
		firstStart := map[string]int64{} // by execution ID
		for _, a := range k.attempts[id] {
			if firstStart[a.exec] == 0 {
				firstStart[a.exec] = a.start
			}
		}
		for i := range dump.records {
			r := &dump.records[i]
			p := k.planOf(dump, r.Version)
			hasConstantLimit := p != nil && p.Places != 0 && isNeverEdited(id)
			// An execution that Redrive ran again did not count against the limit between its runs.
			ranInOneInterval := firstStart[r.ID] != 0 && !k.redriven[r.ID] && nanos(r.EndedAt) > firstStart[r.ID]
			if !hasConstantLimit || !ranInOneInterval {
				continue
			}
			limits[p.Key] = p.Places
			eventsByKey[p.Key] = append(eventsByKey[p.Key], event{at: firstStart[r.ID], begins: true, exec: r.ID}, event{at: nanos(r.EndedAt), exec: r.ID})
		}
	}
	for key, events := range eventsByKey {
		slices.SortStableFunc(events, func(a, b event) int { // at equal times, ends come before starts
			return cmp.Or(cmp.Compare(a.at, b.at), boolCompare(a.begins, b.begins))
		})
		inProgress := map[string]bool{}
		for _, e := range events {
			if !e.begins {
				delete(inProgress, e.exec)
				continue
			}
			inProgress[e.exec] = true
			k.log.count("places of concurrency keys checked", 1)
			if len(inProgress) == limits[key] { // the report shows how often a limit was reached
				k.log.count("... of which the last one there is", 1)
			}
			if len(inProgress) > limits[key] {
				k.violation("key", jobOf(e.exec), e.at, "%d executions of %s are unfinished, it has %d places: %v", len(inProgress), key, limits[key], slices.Sorted(maps.Keys(inProgress)))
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

// longestStartDelay returns how long after its assignment an attempt may start: a lease later, or when a hung disk
// answers again.
func (w *world) longestStartDelay() time.Duration {
	if w.clustered { // only there do disks hang
		return max(w.profile.Lease, w.longestHang())
	}
	return w.profile.Lease
}

// checkRates checks each concurrency key's rate limit: at most Rate attempts may start within Per.
// The limit applies when an attempt is assigned, and its handler may start later. So Rate+1
// consecutive starts must span at least Per minus that delay.
func (k *checker) checkRates() {
	delay := k.w.longestStartDelay()
	starts, plans := map[string][]*attempt{}, map[string]*plan{}
	for id, dump := range k.jobs {
		for _, a := range k.attempts[id] {
			if p := k.planOf(dump, a.version); p != nil && p.Rate > 0 && isNeverEdited(id) {
				starts[p.Key], plans[p.Key] = append(starts[p.Key], a), p
			}
		}
	}
	for key, attempts := range starts {
		p := plans[key]
		slices.SortFunc(attempts, func(a, b *attempt) int { return cmp.Compare(a.start, b.start) })
		for i := p.Rate; i < len(attempts); i++ {
			k.log.count("starts checked against a rate", 1)
			first, last := attempts[i-p.Rate], attempts[i]
			if span := time.Duration(last.start - first.start); span < p.Per-delay {
				k.violation("rate", last.job, last.start, "%d attempts with the key %s start within %v, and %d may within %v: from %s to %s", p.Rate+1, key, span, p.Rate, p.Per, first, last)
			}
		}
	}
}
