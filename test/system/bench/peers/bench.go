package main

import "slices"

// bench is a case, the engines that take part, and what is wanted of Chronos.
type bench struct {
	name       string
	about      string
	mainFigure string // the figure that ratios are of
	ratioTo    string // the engine that the others are compared with; if empty or not measured, the first
	engines    []engine
	goals      []goal
}

type engine struct {
	name  string
	needs string
	run   func(*child) error
}

const (
	needPostgres = "postgres"
	needRedis    = "redis"
)

// goal is a target for one measured figure of Chronos. It is either a fixed limit, or a multiple of
// the best result among some other engines. Chronos must not exceed it or, with higherIsBetter, must
// reach it.
type goal struct {
	engine         string // of Chronos; empty: the best of them
	figure         string
	higherIsBetter bool
	limit          float64 // in the figure's unit; 0: timesPeer sets the limit
	timesPeer      float64
	peerPattern    string // regular expression for the names of the engines to compare with
	isMemory       bool   // a miss fails the run, because a busy machine is no excuse for it
}

// benches lists all cases with their engines and goals, in the order of the table in
// docs/performance.md.
func benches() []bench {
	return slices.Concat(everydayCases(), []bench{queueCase(), workflowsCase(), signalsCase(), batchesCase(), mailsCase()}, outboxCases(), quietCases(), speedCases(), overheadCases(), clusterCases(), historyCases(), day31Cases(), trickleCases(), webhookCases())
}

// speedCases lists the benchmarks of how late handlers start, and how fast executions run and jobs
// are put. Each names the schedulers (engines) to measure, and the goals that Chronos should meet. A
// goal is a fixed limit, or a multiple (timesPeer) of the best result among the engines that match
// peerPattern.
func speedCases() []bench {
	return []bench{
		punctualityCase("late-many", "jobs due in the same second, each second: handler start minus due",
			func(size sizes) (int, float64) { return size.Many, size.Late.Seconds() },
			goal{figure: "p99", timesPeer: 1, peerPattern: "^robfig$"}), // no later than robfig/cron
		punctualityCase("late-some", "fewer jobs, the same",
			func(size sizes) (int, float64) { return size.Some, size.Late.Seconds() },
			goal{figure: "p99", timesPeer: 1, peerPattern: "^robfig$"}), // no later than robfig/cron
		punctualityCase("late-one", "one job, the same",
			func(size sizes) (int, float64) { return 1, size.One.Seconds() },
			goal{figure: "p99", limit: 1}), // at most 1 ms late
		{name: "rate", about: "executions per second, no-op handlers, start and end recorded", mainFigure: "rate",
			engines: []engine{
				{name: "chronos", run: crowdChronos}, {name: "chronos-due", run: rateDue},
				{name: "chronos-trigger", run: rateTrigger}, {name: "chronos-backfill", run: rateBackfill},
				{name: "river", needs: needPostgres, run: riverRate}, {name: "river-stocked", needs: needPostgres, run: riverStocked},
				{name: "asynq", needs: needRedis, run: asynqRate}, {name: "asynq-stocked", needs: needRedis, run: asynqStocked},
				{name: "dbos", needs: needPostgres, run: dbosRate},
			},
			goals: []goal{
				{figure: "rate", higherIsBetter: true, timesPeer: 2, engine: "chronos", peerPattern: "^river$"},
				{figure: "rate", higherIsBetter: true, timesPeer: 1.5, engine: "chronos-trigger", peerPattern: "^river$"},
			}},
		{name: "crowd", about: "daily jobs that are due at one instant, and ten times as many", mainFigure: "cpu",
			engines: []engine{{name: "chronos", run: crowdChronos}, {name: "chronos-tenfold", run: crowdTenfold}},
			goals: []goal{
				{figure: "cpu", engine: "chronos-tenfold", timesPeer: 1.25, peerPattern: "^chronos$"},
				{figure: "unmapped", engine: "chronos-tenfold", limit: 400, isMemory: true}, // MiB
				{figure: "bystander", engine: "chronos-tenfold", limit: 1000},               // ms
			}},
		schedulesCase(),
		{name: "bulk", about: "many jobs in one call or stream", mainFigure: "rate",
			engines: []engine{
				{name: "chronos", run: bulkChronos}, {name: "chronos-hashed", run: bulkHashed},
				{name: "robfig", run: bulkRobfig}, {name: "gocron", run: bulkGocron},
				{name: "river", needs: needPostgres, run: bulkRiver}, {name: "asynq", needs: needRedis, run: bulkAsynq},
				{name: "dbos", needs: needPostgres, run: bulkDBOS},
			},
			goals: []goal{{figure: "rate", higherIsBetter: true, timesPeer: 1, engine: "chronos", peerPattern: "^river$"}}},
		putCase("put-one", "jobs put one by one, one caller", func(sizes) int { return 1 },
			goal{figure: "rate", higherIsBetter: true, timesPeer: 1, peerPattern: "^river$"}, goal{figure: "p50", timesPeer: 1, peerPattern: "^river$"}),
		putCase("put-many", "the same, many callers", func(size sizes) int { return size.Callers },
			goal{figure: "rate", higherIsBetter: true, timesPeer: 5, peerPattern: "^river$"}),
	}
}

// overheadCases lists the benchmarks of what a scheduler costs while it waits, and how long it takes
// to start. Each names the schedulers (engines) to measure. Its goals are upper limits for the
// figures of Chronos.
func overheadCases() []bench {
	return []bench{
		{name: "idle", about: "memory per job that waits", mainFigure: "per job",
			engines: []engine{{name: "chronos", run: idleChronos}, {name: "robfig", run: idleRobfig}, {name: "gocron", run: idleGocron}},
			goals:   []goal{{figure: "per job", limit: 200, isMemory: true}, {figure: "growth", limit: 1, isMemory: true}}}, // bytes; growth 1 is linear
		{name: "empty", about: "a program with nothing to do", mainFigure: "resident",
			engines: []engine{{name: "chronos", run: emptyChronos}, {name: "robfig", run: emptyRobfig}, {name: "gocron", run: emptyGocron}, {name: "nothing", run: emptyNothing}},
			goals:   []goal{{figure: "resident", limit: 40, isMemory: true}, {figure: "cpu", limit: 0.5}}}, // MiB; percent of a core
		{name: "start", about: "a program starts with many jobs: until the first fire", mainFigure: "first",
			engines: []engine{{name: "chronos", run: startClosed}, {name: "chronos-killed", run: startKilled}, {name: "robfig", run: startRobfig}, {name: "gocron", run: startGocron}},
			goals:   []goal{{figure: "first", engine: "chronos", limit: 1000}}}, // ms
		{name: "open", about: "New to leader, an empty directory", mainFigure: "p50",
			engines: []engine{{name: "chronos", run: openChronos}},
			goals:   []goal{{figure: "p50", limit: 150}}}, // ms
	}
}

// clusterCases lists the benchmarks of three nodes on one machine. The goals are at least half the
// rate of a single node, and that no job starts more than 1000 ms late after the leader is killed.
func clusterCases() []bench {
	return []bench{
		{name: "nodes", about: "executions per second of a cluster on one machine", mainFigure: "rate",
			engines: []engine{{name: "chronos", run: nodesThree}, {name: "single", run: rateBackfill}},
			goals:   []goal{{figure: "rate", higherIsBetter: true, timesPeer: 0.5, peerPattern: "^single$"}}},
		{name: "failover", about: "the leader of three is killed: until every job fires again", mainFigure: "late p50",
			engines: []engine{{name: "chronos", run: failoverDefault}, {name: "chronos-allow-all", run: failoverAllowAll}, {name: "chronos-short-lease", run: failoverShortLease}},
			goals: []goal{
				{figure: "late max", engine: "chronos", limit: 1000}, {figure: "late max", engine: "chronos-allow-all", limit: 1000},
				{figure: "late max", engine: "chronos-short-lease", limit: 1000},
			}},
	}
}

// historyCases lists the benchmarks of what it costs to keep many executions. Each names the setups
// (engines) to measure, and the goals that the measured figures should meet.
func historyCases() []bench {
	return []bench{
		{name: "snapshot", about: "a snapshot of a long history while jobs fire", mainFigure: "during p99",
			engines: []engine{{name: "chronos", run: snapshotChronos}},
			// A snapshot may take 64 MiB more memory, and make starts twice as late.
			goals: []goal{{figure: "extra memory", limit: 64, isMemory: true}, {figure: "slower", limit: 2}}},
		{name: "history", about: "a long history: fire cost, and one job's first page", mainFigure: "cost",
			engines: []engine{{name: "chronos", run: historyLong}, {name: "empty", run: historyEmpty}},
			goals: []goal{
				// Processor time and lateness may be 1.5 times those with an empty history.
				{figure: "cost", timesPeer: 1.5, peerPattern: "^empty$"}, {figure: "p99", timesPeer: 1.5, peerPattern: "^empty$"},
				{figure: "page p99", limit: 5}, // ms to read a page of executions
			}},
		{name: "retention", about: "rows go as fast as they come", mainFigure: "kept",
			engines: []engine{{name: "chronos", run: retentionChronos}},
			// A job may have 1.25 times as many records as its retention allows.
			goals: []goal{{figure: "kept", limit: 1.25}}},
		restoreCase(),
	}
}

// webhookCases lists the benchmark of jobs that send HTTP requests. The goal is that the best
// configuration of Chronos sends at least half as many requests per second as plain net/http.
func webhookCases() []bench {
	return []bench{
		{name: "webhooks", about: "requests to a loopback server, recorded", mainFigure: "rate",
			engines: []engine{
				{name: "chronos", run: hooksChronos}, {name: "chronos-default", run: hooksDefault},
				{name: "chronos-concurrency", run: hooksConcurrency}, {name: "net/http", run: hooksPlain},
			},
			goals: []goal{{figure: "rate", higherIsBetter: true, timesPeer: 0.5, peerPattern: "^net/http$"}}},
	}
}

// punctualityCase returns a case that measures how late handlers start. size returns how many jobs
// are due each second, and for how many seconds starts are measured.
func punctualityCase(name, about string, size func(sizes) (jobs int, seconds float64), goals ...goal) bench {
	withSize := func(run func(*child, *startLog) error) func(*child) error {
		return func(c *child) error {
			jobs, seconds := size(c.Settings.Sizes)
			return c.measurePunctuality(jobs, int(seconds), run)
		}
	}
	return bench{name: name, about: about, mainFigure: "p99", goals: goals, engines: []engine{
		{name: "chronos", run: withSize(lateChronos)}, {name: "robfig", run: withSize(lateRobfig)}, {name: "gocron", run: withSize(lateGocron)},
		{name: "timer", run: withSize(lateTimer)},
		{name: "river", needs: needPostgres, run: withSize(lateRiver)}, {name: "asynq", needs: needRedis, run: withSize(lateAsynq)},
	}}
}

// putCase returns a benchmark in which each call writes one job. callers picks the number of
// concurrent callers from the configured sizes.
func putCase(name, about string, callers func(sizes) int, goals ...goal) bench {
	withCallers := func(run func(*child, int) error) func(*child) error {
		return func(c *child) error { return run(c, callers(c.Settings.Sizes)) }
	}
	return bench{name: name, about: about, mainFigure: "rate", goals: goals, engines: []engine{
		{name: "chronos", run: withCallers(putChronos)},
		{name: "river", needs: needPostgres, run: withCallers(putRiver)}, {name: "asynq", needs: needRedis, run: withCallers(putAsynq)},
		{name: "dbos", needs: needPostgres, run: withCallers(putDBOS)},
	}}
}
