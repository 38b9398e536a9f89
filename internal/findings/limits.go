package findings

import "time"

// The thresholds of the rules. docs/findings.md repeats them for users.
const (
	// Nodes.
	notRunningAfter = 30 * time.Second // lets a program start and stop
	lagMax          = 10 * time.Second // of a node behind its leader, and of the planner behind the clock
	diskLowShare    = 20               // a disk is low below one part in so many

	// Waiting.
	nobodyAfter    = time.Minute     // lets a deployment bring a handler
	longWait       = 5 * time.Minute // for due work, as in the alert ChronosQueueOld
	longWaitFactor = 2               // times the usual duration of the job's attempts, if that is longer
	longRateWait   = 6 * time.Hour   // for a rate, while the backlog still grows
	paceKnownAfter = 2 * time.Minute // a resume
	oldPause       = 24 * time.Hour

	// Long attempts.
	hungAfter   = 10 * time.Minute
	hungFactor  = 3         // times the usual duration, if that is longer
	silentAfter = time.Hour // since the last progress, if no duration is usual

	// Failed attempts that will be retried.
	outageExecutions  = 3
	outageAttempts    = 10
	outageAfter       = time.Minute
	sureOutage        = 100 // attempts that need no outageAfter
	lonelyFailures    = 3   // of one execution, while nothing else of its job succeeds
	stubbornFailures  = 5   // of one execution, whatever the others do
	keepsFailingAfter = 5 * time.Minute

	// What has happened.
	freshFor    = time.Hour          // afterwards a restore is no longer urgent
	recentFor   = 24 * time.Hour     // as for Scheduler.UnrepairedFailures
	halfDoneFor = 7 * 24 * time.Hour // because nobody can dismiss a canceled run

	// Schedules that fail or leave out runs.
	runsWeighed    = 20               // of one schedule
	slipSpan       = 15 * time.Minute // for which a single failure waits for the next run
	recoveredAfter = 4                // successes in a row, after failures that came back
	overloadShare  = 0.2              // of the due times that are left out
	stalledAfter   = 6 * time.Hour

	// The alarm and the list.
	many           = 10 // executions
	several        = 3  // more than a single bad item explains
	alarmShare     = 5  // a loss is much from one part in so many
	weighedSpan    = time.Hour
	resultsWeighed = 100 // at least
	longPatience   = 2 * time.Hour
	shortPatience  = 15 * time.Minute // with many executions
	listedFor      = 24 * time.Hour

	// Slower kinds.
	slowerFactor   = 2
	slowerBy       = 100 * time.Millisecond
	enoughAttempts = 5  // for a median
	manyAttempts   = 20 // for a median that chance hardly moves
)

// The bounds of the cost of a look.
const (
	// listBudget is what a look spends on each of the three parts of a list (see bookmark). An entry of an index costs 1,
	// and a record costs recordCost and 1 for each KiB of its output.
	listBudget = 40_000
	recordCost = 10
	// glanceBudget replaces it while the looks are on their way through a long list (see look.budgets).
	glanceBudget = listBudget / 10

	rememberedMax  = 1_000 // entries of a list
	neighborsRead  = 20    // executions of one job, for its history or for what it waits for
	weighedMax     = 5     // jobs of one kind, or beside a flood, whose records are read for their losses
	recordsWeighed = 1_000 // of each of those
	separateMax    = 5     // findings with one code, kind and error; more become one
	shownMax       = 10    // findings with one code, besides the first of each kind
	errorBytesMax  = 1024
)
