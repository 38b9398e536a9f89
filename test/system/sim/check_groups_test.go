package sim

import (
	"slices"
	"testing"

	"github.com/chronos-go/chronos"
)

// ranItems notes that the items of a burst and then a single one were sent, and have run with the single
// one second. Positions in the log: all are stored at 5, and the attempts begin at 10, 20 and so on.
func ranItems(l *log) {
	items := l.newItems(orderedJob, append(slices.Repeat([]string{"a"}, 2*overtakersMax), singlePrefix+"1"))
	items = slices.Insert(items[:len(items)-1:len(items)-1], 1, items[len(items)-1])
	l.groups.records = map[string][]chronos.Execution{}
	for i, it := range items {
		it.storedPos = 5
		token := uint64(i + 1)
		a := &attempt{proc: &proc{}, job: it.job, exec: it.name, token: token, startPos: 10 * (i + 1), outcome: "ok"}
		l.groups.attempts = append(l.groups.attempts, itemAttempt{a, it.name, it.group})
		l.groups.records[it.job] = append(l.groups.records[it.job], chronos.Execution{
			ID: it.name, Job: it.job, Key: it.name, Group: it.group, Status: chronos.StatusSucceeded, Attempt: 1,
			FencingToken: token, Attempts: []chronos.Attempt{{FencingToken: token}},
		})
	}
}

// What is in order passes, and each mistake with groups is seen for what it is.
func TestCheckerGroups(t *testing.T) {
	runLast := func(g *groupLog, i int) {
		r := &g.records[orderedJob][i]
		g.attempts[i].token, r.FencingToken, r.Attempts[0].FencingToken = 99, 99, 99
	}
	for want, change := range map[string]func(*log, *groupLog){
		"":        func(*log, *groupLog) {},
		"order":   func(_ *log, g *groupLog) { runLast(g, 0) },
		"starved": func(_ *log, g *groupLog) { runLast(g, 1) },
		"lost":    func(_ *log, g *groupLog) { g.records[orderedJob] = g.records[orderedJob][1:] },
		"twice": func(_ *log, g *groupLog) {
			g.records[orderedJob] = append(g.records[orderedJob], g.records[orderedJob][0])
		},
		"pause": func(l *log, g *groupLog) {
			l.calls = append(l.calls, &call{id: "p", op: "pause", beginPos: 6, endPos: 7}, &call{id: "r", op: "resume", beginPos: 15, endPos: 16})
			g.changes = map[string][]chronos.JobChange{orderedJob: {{Kind: chronos.EventJobPaused, Actor: "p"}, {Kind: chronos.EventJobResumed, Actor: "r"}}}
			g.unstarted = map[string]map[string]uint64{"p": {g.attempts[0].exec: 0}}
		},
	} {
		found := fixture(func(w *world, _ *jobDump) {
			ranItems(w.log)
			change(w.log, &w.log.groups)
		})
		if want == "" && len(found) > 0 || want != "" && (len(found) == 0 || found[0].kind != want) {
			t.Errorf("want %q, found %+v", want, found)
		}
	}
}
