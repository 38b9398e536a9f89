package sim

import (
	"bytes"
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// backup is one that was taken while the cluster was at work. The moment that it
// shows is somewhere in its call.
type backup struct {
	call    *call
	content []byte
}

// backups takes backups to a slow writer until the simulation ends. It keeps a random successful
// one, to be restored afterwards.
func (c *caller) backups() {
	for c.w.sleep(randomDuration(c.rand, c.w.profile.Length/20, c.w.profile.Length/5)) {
		writer := &slowWriter{sleep: randomDuration(c.rand, 0, c.w.profile.Heartbeat)}
		logged := c.call("backup", "", "", func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
			if err := s.Sync(ctx); err != nil { // without a leader, a backup may lack acknowledged writes
				return nil, err
			}
			return nil, s.Backup(ctx, writer)
		})
		if logged != nil && logged.acked() {
			replaceEarlier := c.rand.IntN(2) == 0
			c.w.keepBackup(&backup{call: logged, content: writer.Bytes()}, replaceEarlier)
		}
	}
}

type slowWriter struct {
	bytes.Buffer
	sleep time.Duration
}

func (s *slowWriter) Write(p []byte) (int, error) {
	time.Sleep(s.sleep)
	return s.Buffer.Write(p)
}

func (w *world) keepBackup(b *backup, newer bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log.count("backups taken", 1)
	if w.backup == nil || newer {
		w.backup = b
	}
}

// restoredRun is a new world of one node into which a backup was restored.
type restoredRun struct {
	w                *world
	backup           *backup
	begun            int64 // when Restore was called
	ended            int64
	dumps            *dumps
	repeatedTriggers map[string]string // what triggers with old keys answered, by call
}

// restoreBackup restores the simulation's backup into a new simulation with a single node, and lets
// that run briefly. It returns the run for checking, or nil if no backup was taken.
func (w *world) restoreBackup() *restoredRun {
	if w.backup == nil {
		return nil
	}
	shortProfile := w.profile
	shortProfile.Length = 20 * shortProfile.Unit
	restored := &restoredRun{w: newWorld(w.seed, shortProfile, w.dir), backup: w.backup, repeatedTriggers: map[string]string{}}
	restored.w.log.out, restored.w.verbose, restored.w.dirCount, restored.w.puts = w.log.out, w.verbose, w.dirCount, w.puts
	restored.w.log.calls = w.log.calls // the checker finds job definitions through the original calls
	restored.w.batchJobs = w.batchJobs
	restored.w.addFirstMembers(1)
	restored.w.clustered, restored.w.awaitsRestore = false, true
	restored.w.start("a")
	if !restored.w.allUp() {
		return restored
	}
	s := restored.w.upProcs()[0].scheduler
	time.Sleep(randomDuration(random(w.seed, "revive"), 0, 50*shortProfile.Unit)) // let the backup age
	restored.begun = now()
	err := s.Restore(context.Background(), bytes.NewReader(restored.backup.content))
	restored.ended = now()
	if err != nil {
		restored.w.log.violation("restore", noJob, now(), "%s does not come back: %v", restored.backup.call.id, err)
		restored.w.closeAll()
		return restored
	}
	restored.w.upProcs()[0].defineWorkflows()
	restored.w.upProcs()[0].defineBatchJobs()
	restored.repeatTriggers(s)
	time.Sleep(shortProfile.Length)
	restored.w.redriveLostItems(s)
	if restored.w.drainWorkflows() && restored.w.drainGroups() && restored.w.drainBatches() && restored.w.pauseAll() && restored.w.awaitFinished() {
		restored.dumps = restored.w.dumpAll()
	}
	restored.w.closeAll()
	restored.w.running.Wait()
	return restored
}

// repeatTriggers repeats, on the restored scheduler s, up to 20 triggers that succeeded with an
// idempotency key before the backup. It saves the returned execution IDs, which checkRestored
// compares with the original ones.
func (v *restoredRun) repeatTriggers(s *chronos.Scheduler) {
	for _, c := range v.w.log.calls {
		triggerWithKey := c.op == "trigger" && c.arg != ""
		inBackup := c.acked() && c.end < v.backup.call.begin
		if !triggerWithKey || !inBackup || !isNeverEdited(c.job) {
			continue
		}
		x, err := s.Trigger(context.Background(), c.job, chronos.TriggerRequest{Key: c.arg})
		if err != nil {
			v.w.log.violation("restore", c.job, now(), "key %s of %s is answered with %v", c.arg, c.id, err)
			continue
		}
		v.repeatedTriggers[c.id] = x.ID
		if len(v.repeatedTriggers) == 20 {
			return
		}
	}
}
