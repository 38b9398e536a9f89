package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// settings are the flags. Children get them whole.
type settings struct {
	Cases, Engines  string // regular expressions
	Count           int
	Short           bool
	Parallel        int
	Dir             string
	Keep            bool
	JSON            string
	Postgres, Redis string
	CPUProfile      string
	Under           string
	Lose            int
	Sizes           sizes
}

// sizes say how large each case is.
type sizes struct {
	Many, Some        int           // jobs due in the same second
	Late, Warm        time.Duration // how long starts are measured, after how long
	One               time.Duration // the same with one job
	Rate              time.Duration // how long executions are fed
	Crowd, Stored     int           // jobs due at one instant, and among how many
	Feeds             int           // jobs that are fed
	Ahead             int           // executions under way at once
	Bulk              int           // jobs in one call
	Put               time.Duration
	Callers           int // of single puts, and webhooks at once
	Idle              int // jobs that wait
	Empty             time.Duration
	Opens             int
	Kills, KillJobs   int
	History, HistJobs int
	Hooks             time.Duration
	Retention         time.Duration
	Customers         int // daily jobs with a month of history
	Trickle, Log      time.Duration
	Items             int // in the everyday queue
	Quiet             time.Duration
	Large             int // items of 20 KB
	Steps, Mails      int // in all workflows of a case; in a month
	Signals           int // workflows that wait at once
	Batched           int // items in the backlog of a BatchQueue
	Commits, Backlog  int // of the outbox: single transactions; rows that wait
}

var full = sizes{
	Many: 10_000, Some: 1_000, Late: 20 * time.Second, Warm: 5 * time.Second, One: time.Minute,
	Crowd: 100_000, Rate: time.Minute, Feeds: 32, Ahead: 16_000, Bulk: 100_000, Put: 10 * time.Second, Callers: 64,
	Idle: 1_000_000, Empty: 30 * time.Second, Opens: 20, Kills: 10, KillJobs: 60,
	History: 1_000_000, HistJobs: 1_000, Hooks: 20 * time.Second, Retention: 3 * time.Minute,
	Customers: 100_000,
	Trickle:   time.Minute, Log: 10 * time.Minute,
	// If half fail, about 650 items wait for their retry at the end. They have to fit in the tenth that is not measured.
	Items: 7_000,
	Quiet: 30 * time.Second, Large: 5_000,
	Steps: 18_000, Mails: 800_000, Signals: 5_000, Batched: 200_000,
	Commits: 300, Backlog: 100_000,
}

// short proves that every case works; its figures mean nothing. Rows are pruned once
// a minute, so retention takes a minute whatever is asked for.
var short = sizes{
	Many: 200, Some: 50, Late: 2 * time.Second, Warm: time.Second, One: 2 * time.Second,
	Crowd: 500, Rate: 2 * time.Second, Feeds: 8, Ahead: 4_000, Bulk: 2_000, Put: time.Second, Callers: 16,
	Idle: 10_000, Empty: time.Second, Opens: 3, Kills: 1, KillJobs: 12,
	History: 20_000, HistJobs: 50, Hooks: time.Second, Retention: 66 * time.Second,
	Customers: 500,
	Trickle:   2 * time.Second, Log: 2 * time.Second,
	Items: 100,
	Quiet: 2 * time.Second, Large: 100,
	Steps: 900, Mails: 1_000, Signals: 40, Batched: 300,
	Commits: 20, Backlog: 2_000,
}

// parse reads the command line. With -short, all sizes are small unless they are set.
func parse(args []string) (settings, error) {
	s := settings{Sizes: full}
	for _, a := range args { // -short comes first, because it changes the defaults of other flags
		if a = strings.TrimLeft(a, "-"); a == "short" || a == "short=true" {
			s.Sizes, s.Parallel = short, 4
		}
	}
	f := flag.NewFlagSet("peers", flag.ContinueOnError)
	f.StringVar(&s.Cases, "case", ".", "`regexp` of the cases")
	f.StringVar(&s.Engines, "engine", ".", "`regexp` of the engines")
	f.IntVar(&s.Count, "count", 1, "how often each is measured")
	f.BoolVar(&s.Short, "short", false, "small sizes: does every case work?")
	f.IntVar(&s.Parallel, "parallel", max(s.Parallel, 1), "measurements at once; more than one spoils the figures")
	f.StringVar(&s.Dir, "dir", "", "where the data goes; default a temporary `directory`")
	f.BoolVar(&s.Keep, "keep", false, "leave prepared data in -dir for the next run")
	f.StringVar(&s.JSON, "json", "", "write all figures to this `file`, too")
	f.StringVar(&s.Postgres, "postgres", "", "measure River, DBOS and the outbox on this database `URL`, in schemas of their own")
	f.StringVar(&s.Redis, "redis", "", "measure asynq on this `address`, in queues of its own")
	f.StringVar(&s.CPUProfile, "cpuprofile", "", "write CPU profiles of the measurements to this `directory`")
	f.StringVar(&s.Under, "under", "", "run the engines that have no server under this `command`, such as one that slows their disk")
	f.IntVar(&s.Lose, "lose", 0, "forget each n-th start: every measurement has to be refused then")
	s.Sizes.flags(f)
	if err := f.Parse(args); err != nil {
		return s, err
	}
	if f.NArg() > 0 {
		return s, errors.New("arguments are not expected: " + f.Arg(0))
	}
	return s, s.prepare()
}

// flags defines a flag for each size.
func (z *sizes) flags(f *flag.FlagSet) {
	f.IntVar(&z.Items, "items", z.Items, "everyday*: items in the queue; twice as many for three nodes, four times for empty handlers")
	f.DurationVar(&z.Quiet, "quiet", z.Quiet, "quiet-items, quiet-daily: how long; quiet-customers: their period, with 20 customers for each second")
	f.IntVar(&z.Large, "large", z.Large, "quiet-large: items of 20 KB")
	f.IntVar(&z.Steps, "steps", z.Steps, "workflows: steps in all, for each length")
	f.IntVar(&z.Signals, "signals", z.Signals, "signals: workflows, which all wait at once")
	f.IntVar(&z.Batched, "batched", z.Batched, "batches: items in the backlog")
	f.IntVar(&z.Mails, "mails", z.Mails, "mails: how many are sent")
	f.IntVar(&z.Commits, "commits", z.Commits, "outbox-start: transactions, ten a second")
	f.IntVar(&z.Backlog, "backlog", z.Backlog, "outbox-backlog, outbox-wide, outbox-memory: rows that wait")
	f.IntVar(&z.Many, "many", z.Many, "late-many: jobs due in the same second")
	f.IntVar(&z.Some, "some", z.Some, "late-some: the same, fewer")
	f.DurationVar(&z.Late, "late", z.Late, "late-*: how long starts are measured")
	f.DurationVar(&z.Warm, "warm", z.Warm, "late-*: how long they are not, at first")
	f.DurationVar(&z.One, "one", z.One, "late-one: how long starts are measured")
	f.DurationVar(&z.Rate, "rate", z.Rate, "rate, nodes: how long executions are fed")
	f.IntVar(&z.Crowd, "crowd", z.Crowd, "rate, crowd, webhooks: jobs due at one instant")
	f.IntVar(&z.Stored, "stored", z.Stored, "rate, crowd: among so many jobs")
	f.IntVar(&z.Feeds, "feeds", z.Feeds, "rate, nodes: jobs that are fed")
	f.IntVar(&z.Ahead, "ahead", z.Ahead, "rate, nodes: executions under way at once")
	f.IntVar(&z.Bulk, "bulk", z.Bulk, "bulk: jobs in one call")
	f.DurationVar(&z.Put, "put", z.Put, "put-*, outbox-call: how long")
	f.IntVar(&z.Callers, "callers", z.Callers, "put-many, webhooks: callers at once")
	f.IntVar(&z.Idle, "idle", z.Idle, "idle, start: jobs that wait")
	f.DurationVar(&z.Empty, "empty", z.Empty, "empty: how long idleness is watched")
	f.IntVar(&z.Opens, "opens", z.Opens, "open: how often")
	f.IntVar(&z.Kills, "kills", z.Kills, "failover: leaders killed")
	f.IntVar(&z.KillJobs, "killjobs", z.KillJobs, "failover: jobs, each due once a second")
	f.IntVar(&z.History, "history", z.History, "snapshot, history, retention: executions in the ledger")
	f.IntVar(&z.HistJobs, "histjobs", z.HistJobs, "snapshot, history, retention: jobs that they belong to")
	f.DurationVar(&z.Trickle, "trickle", z.Trickle, "trickle: how long, after -warm")
	f.DurationVar(&z.Log, "log", z.Log, "log: how long at least; it goes on until there is a snapshot")
	f.DurationVar(&z.Hooks, "hooks", z.Hooks, "webhooks: how long net/http alone sends")
	f.DurationVar(&z.Retention, "retention", z.Retention, "retention: how long; rows go once a minute")
	f.IntVar(&z.Customers, "customers", z.Customers, "expiry, day31: daily jobs, each with 30 days of history")
}

// prepare checks the settings, and creates the directories that they name.
func (s *settings) prepare() error {
	for _, expr := range []string{s.Cases, s.Engines} {
		if _, err := regexp.Compile(expr); err != nil {
			return err
		}
	}
	if s.Count < 1 || s.Parallel < 1 {
		return errors.New("-count and -parallel are at least 1")
	}
	if s.Sizes.Items < 10 || s.Sizes.Large < 10 {
		return errors.New("-items and -large are at least 10")
	}
	if s.Sizes.Steps < longWorkflow || s.Sizes.Mails < mailBatch {
		return fmt.Errorf("-steps is at least %d, and -mails at least %d", longWorkflow, mailBatch)
	}
	if s.Sizes.Signals < 1 || s.Sizes.Batched < 1 {
		return errors.New("-signals and -batched are at least 1")
	}
	if s.Sizes.Commits < 1 || s.Sizes.Backlog < 10 {
		return errors.New("-commits is at least 1, and -backlog at least 10")
	}
	if s.Sizes.Quiet < time.Second {
		return errors.New("-quiet is at least 1s")
	}
	if s.CPUProfile != "" {
		dir, err := filepath.Abs(s.CPUProfile)
		if err != nil {
			return err
		}
		s.CPUProfile = dir
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if s.Dir == "" {
		return nil
	}
	dir, err := filepath.Abs(s.Dir)
	s.Dir = dir
	return errors.Join(err, os.MkdirAll(dir, 0o755))
}
