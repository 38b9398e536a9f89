// Package chronostest tests your jobs in virtual time. It runs the jobs and handlers that your
// program declares on real schedulers: a night takes milliseconds, and one scheduler gives the same
// result each time.
//
//	func TestNightly(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			k := chronostest.New(t, chronostest.Options{Declare: declareShop})
//			due := k.AdvanceToDue("nightly")
//			k.AdvanceToEnd("nightly")
//			k.AssertRan("nightly", due)
//		})
//	}
//
// Here declareShop is the function of your program that registers the handlers and declares the
// jobs. Your main function calls it between chronos.New and Run:
//
//	func declareShop(s *chronos.Scheduler) error {
//		if err := errors.Join(s.Handle("report", report), s.Handle("import", importOrders)); err != nil {
//			return err
//		}
//		berlin, err := time.LoadLocation("Europe/Berlin")
//		if err != nil {
//			return err
//		}
//		_, err = s.Declare(context.Background(), "shop", []chronos.Job{
//			{ID: "nightly", Handler: "report", Schedule: chronos.Cron("30 2 * * *").In(berlin)},
//			{ID: "often", Handler: "import", Schedule: chronos.Cron("*/10 6-9 * * *").In(berlin)},
//		})
//		return err
//	}
//
// If your function calls Func and Define and returns nothing, pass it as Options.Define.
//
// The examples on this page use the same function. In them, inTest(func(t *testing.T) { ... })
// stands for a test function with synctest.Test, because an example has no testing.T. A report
// takes a minute, and an import a quarter of an hour.
//
// A [Kit] is one scheduler, or a cluster (Options.Nodes).
//
//   - [Kit.Advance], [Kit.AdvanceTo], [Kit.AdvanceToDue] and [Kit.AdvanceToEnd] let time pass.
//   - [Kit.AssertRan], [Kit.AssertStatus], [Kit.AssertNotDue] and [Kit.AssertLedger] check what
//     ran. If they fail, they say why a job did not run.
//   - [Kit.AssertNoFailures], [Kit.AssertChanges], [Kit.EventsAfter] and [Kit.Parents] look at the
//     past. [Kit.Backfill] and [Kit.Redrive] run it again.
//   - [Kit.AssertCheckpoint], [Kit.AssertProgress] and [Kit.AssertLogged] check long jobs.
//   - [Kit.Kill], [Kit.Stop], [Kit.Restart] and [Kit.CutOff] test crashes, deployments and a
//     broken network.
//
// Workflows run in virtual time, too. Send a signal with the job's or the scheduler's Signal, or let [Kit.AdvanceToEnd] get to
// its timeout.
//
// [RunNow] runs one handler once, without virtual time. [chronos.Simulate] shows when jobs would
// run, without running them.
//
// # Bubbles
//
// synctest.Test runs its function in a bubble. Its clock stands still while a goroutine works,
// and jumps ahead when all of them wait.
//
//   - Give New the testing.T that synctest.Test passes to its function.
//   - A goroutine that waits for something outside the bubble, such as a socket, a file lock or
//     a process, stops the clock. Give handlers a fake in its place, or test them with RunNow.
//   - Goroutines that a handler starts must end before the test does.
//
// # The same result each time
//
// IDs are serial numbers, and the jitter of a retry follows from the ID. What happens at one
// instant takes turns: first attempts end, then jobs come due, and then handlers start, by
// priority and in the order of their fencing tokens. Each turn begins when all other goroutines
// wait, also that of the test. So call Advance(0) to start what you have enqueued.
//
// Chance remains in two places. Go wakes handlers whose own timers end at the same instant in any
// order. In a cluster, Raft draws its timeouts, so the leader, the node of an attempt and exact
// times vary.
//
// # Speed
//
// A year of one scheduler takes about ten seconds of processor time, and an hour of three nodes
// about 16 seconds, because they renew their leases often. Begin shortly before what you test
// (Options.Start). Ten times longer Cluster.Heartbeat and Cluster.Lease, set in Options.Adjust,
// halve the time of a cluster.
//
// Two more things differ from production: nothing is synced to disk, and retention and time-zone data
// are checked every hour or day, not every minute.
package chronostest
