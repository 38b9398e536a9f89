// Package gocronlock lets several processes with gocron v2 share their jobs, without Redis, etcd
// or a database. It implements gocron's Locker and Elector with the locks of a Chronos cluster.
//
//	locker, err := gocronlock.NewLocker(s, gocronlock.Options{})
//	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
//
// or, if one process is to run everything,
//
//	elector, err := gocronlock.NewElector(s, gocronlock.Options{})
//	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
//
// Use it as a first step. The jobs are still gocron's: there is no history and no retry, and due
// times without a process are lost. The page about [moving] describes the next step.
//
// # Which one
//
// The Elector is the safer choice. One process runs everything. When it dies or loses contact,
// another one takes over after its lease has expired (Cluster.Lease). Due times in between are
// lost. Running jobs of the old process continue, because gocron does not tell them.
//
// The Locker spreads the jobs, with a lock for each name. It depends on clocks, because each
// process asks for the lock when its own timer fires. Options.Hold therefore keeps the lock for a
// while, even if the job ends sooner. It must be longer than twice the difference between the
// clocks, and shorter than the shortest interval.
//
// With a Locker, give each job a name (gocron.WithName). The default is the name of its function,
// so two jobs with the same function would share a lock. Jobs with an interval need
// gocron.WithStartAt, because each process would otherwise count from its own start.
//
// [moving]: https://github.com/chronos-go/chronos/blob/main/docs/moving.md
package gocronlock
