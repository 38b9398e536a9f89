//go:build week

package week

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A trouble breaks something, waits for the pager, and repairs it with the command and the manual.
type trouble struct {
	name   string
	happen func(*week)
}

var troubles = []trouble{
	{"a rollout renames a job and changes a payload", (*week).carelessRollout},
	{"a release crashes", (*week).crashingRelease},
	{"the mail server is down", (*week).mailOutage},
	{"an order is poisoned", (*week).poisonedOrder},
	{"the cluster is lost", (*week).lostCluster}, // its alert lasts an hour, which the next troubles fill
	{"a tenant floods", (*week).flood},
	{"a machine is killed", (*week).killedMachine},
	{"customers are erased", (*week).erasure},
}

// carelessRollout leaves drips without a handler, and orders with a payload that no worker reads. The next release
// has both again, and a redrive runs the orders (docs/deploying.md#two-releases-side-by-side).
func (w *week) carelessRollout() {
	nobody, orders := alarmOf("", "ChronosNobody"), itemsFailed("fulfill")
	w.expect(nobody, orders)
	buyer := w.public.allBuyers()[0]
	w.rollOut(w.careless, func() { // the web tier still has the old release
		w.signUp(usualTenant)
		w.order(buyer, "kettle")
	})
	w.awaitRaised(nobody, orders)
	w.diagnose("why drip", `handler "drip"`) // status gives a deployment a whole minute
	w.diagnose("why fulfill", "payload")
	w.diagnose("changes --kind deployed", "deployed build")

	w.rollOut(w.mended, func() {})
	w.redriveAll()
	w.awaitCleared(nobody)
}

// crashingRelease gets no further than the first worker, which the platform restarts again and again. The repair is
// the release before it (docs/deploying.md#roll-back-your-program).
func (w *week) crashingRelease() {
	// On a slow machine, each restart takes so long that the worker counts as down.
	crashes := alarmOf("", "ChronosRestarting", "ChronosDown")
	w.expect(crashes)
	canary := w.workers[0] // of idle workers, it gets the work
	w.replace(canary, w.crashing)
	crashed := 0
	w.await("the crashes have raised an alert", func() bool {
		if canary.process.hasEnded() {
			crashed++
			w.supervise(canary)
		}
		return crashed > 1 && w.hasRaised(crashes)
	})
	w.diagnose("changes --kind deployed -n 1", "nodes: "+canary.name)
	w.awaitEvery(time.Second, "the newest deployment has only the canary", func() bool { // the one before it has all workers
		return !strings.Contains(w.quietly("changes", "--kind", "deployed", "-n", "1"), w.workers[1].name)
	})

	canary.process.kill()
	canary.release = w.mended
	w.start(canary)
	w.awaitReady(canary)
	w.retryAll()
}

// mailOutage has two halves. First the server fails, and mails wait for their retries. Then it is back, but refuses
// the shop, and they fail for good (docs/runbook.md#many-failed-items).
func (w *week) mailOutage() {
	retries, failures := alarmOf("", "ChronosAttemptsFail"), itemsFailed("signup")
	w.expect(retries, failures)
	w.mail.setFault(func(mail) int { return http.StatusServiceUnavailable })
	w.announce(usualTenant)
	w.awaitRaised(retries)
	w.diagnose("retry --all --status pending --dry-run", "status 503")

	w.mail.setFault(func(mail) int { return http.StatusForbidden })
	w.awaitRaised(failures)
	w.diagnose("redrive --all --since 1h --dry-run", "status 403")

	w.mail.setFault(nil)
	w.awaitRunningAttempts()
	w.retryAll()
	w.redriveAll()
	w.awaitCleared(retries)
}

// poisonedOrder fails for good, and holds the later orders of its customer and of no other. After the repair of its
// cause, a redrive puts it back at their head (docs/queue.md#strict-order-for-each-account).
func (w *week) poisonedOrder() {
	failed, held := itemsFailed("fulfill"), alarmOf("fulfill", "ChronosQueueOld")
	w.expect(failed, held)
	buyers := w.public.allBuyers()
	w.stock(usualTenant, "piano", 0)
	w.order(buyers[0], "piano")
	behind := w.order(buyers[0], "kettle")
	w.awaitMail(buyers[1], w.order(buyers[1], "kettle"))
	w.awaitRaised(failed, held)
	w.diagnose("why fulfill", buyers[0].group(), "out of stock", "chronos redrive")

	w.stock(usualTenant, "piano", 1)
	w.chronos("redrive", "fulfill", "--all", "--group", buyers[0].group())
	w.awaitMail(buyers[0], behind)
	w.awaitCleared(failed, held)
}

const floodedCustomers = 10

// flood is more mail of one tenant than the mail server takes. Another tenant's mail passes it. A pause stops the
// tenant until the server has room (docs/runbook.md#pause-a-job-or-a-customer).
func (w *week) flood() {
	backlog := alarmOf("newsletter", "ChronosQueueOld")
	w.expect(backlog)
	isFlood := func(m mail) bool { return m.Subject == newsSubject && strings.Contains(m.To, floodingTenant) }
	w.mail.setFault(func(m mail) int {
		if isFlood(m) {
			time.Sleep(3 * time.Second)
		}
		return 0
	})
	announcements, before := 30**pace, w.mail.count(isFlood)
	for range announcements {
		w.announce(floodingTenant)
	}
	w.awaitRaised(backlog)
	buyer, text := w.public.allBuyers()[0], w.announce(usualTenant)
	w.await("another tenant's mail has come", func() bool {
		return w.mail.count(func(m mail) bool { return m.To == buyer.email && m.Text == text }) > 0
	})
	if w.mail.count(isFlood)-before == announcements*floodedCustomers {
		w.Error("the mail of another tenant has waited for the whole flood")
	}
	group := "tenant/" + floodingTenant
	w.diagnose("status", "newsletter "+group)

	w.chronos("pause", "newsletter", "--group", group, "--note", "floods the mail server")
	w.awaitCleared(backlog)
	w.mail.setFault(nil)
	w.chronos("resume", "newsletter", "--group", group)
}

// killedMachine is the leader's. A new one starts under its name, with an empty directory
// (docs/runbook.md#replace-a-disk-or-volume).
func (w *week) killedMachine() {
	down, member := alarmOf("", "ChronosDown"), alarmOf("", "ChronosMemberDown")
	w.expect(down, member)
	victim, buyer := w.leader(), w.public.allBuyers()[2]
	w.destroy(victim)
	w.awaitMail(buyer, w.order(buyer, "kettle"))
	w.awaitRaised(down, member)
	w.diagnose("status", "Node "+victim.name+" is down")

	w.start(victim)
	w.awaitReady(victim)
	w.awaitCleared(down, member)
}

// lostCluster takes all workers with their disks, and the newest backups. New workers restore the one before
// (docs/backups.md), and the shop's outbox repeats the calls since (docs/runbook.md#after-a-restore).
func (w *week) lostCluster() {
	down, waiting, restored := alarmOf("", "ChronosDown"), alarmOf("", "ChronosNotReady"), alarmOf("", "ChronosRestored")
	w.expect(down, waiting, restored)
	// The backup has a customer who is erased since, and lacks an order that was shipped, and one that was not.
	leaver := w.awaitReaction(w.signUpAnd(quietTenant, nightZone, 0, w.activate))
	w.awaitMail(leaver, welcomeSubject)
	name, kept := w.awaitBackup()
	buyer := w.public.allBuyers()[3]
	w.erase(leaver)
	w.awaitMail(buyer, w.order(buyer, "kettle"))
	w.awaitForgotten(leaver)
	w.mail.setFault(func(mail) int { return http.StatusServiceUnavailable })
	w.order(buyer, "kettle")
	w.destroy(w.workers...)
	w.mail.setFault(nil)
	for _, file := range w.backupFiles() {
		w.must(os.Remove(file))
	}
	w.must(os.WriteFile(name, kept, 0o600))
	w.awaitRaised(down)

	for _, m := range w.workers {
		w.start(m)
	}
	w.awaitReady(w.workers...)
	w.awaitRaised(waiting, restored) // New waits until the lock of the lost cluster has been silent
	w.diagnose("status", "A backup was restored")
	w.chronos("runs", "--status", "missed", "--status", "lost", "--since", "1m", "-n", "5")
	w.awaitForgotten(leaver)
	w.awaitCleared(down, waiting)
}

// awaitBackup returns the path and the content of the next backup.
func (w *week) awaitBackup() (path string, content []byte) {
	older := w.backupFiles()
	w.await("there is a new backup", func() bool {
		newer := slices.DeleteFunc(w.backupFiles(), func(file string) bool { return slices.Contains(older, file) })
		if len(newer) > 0 {
			path = newer[0]
		}
		return path != ""
	})
	content, err := os.ReadFile(path)
	w.must(err)
	return path, content
}

func (w *week) backupFiles() []string {
	files, err := filepath.Glob(filepath.Join(w.backups(), "*.backup"))
	w.must(err)
	return files
}

// erasure removes two customers with work that waits: one has a failed order, whose alert ends with them, and the
// other has mails that are retried. No repair brings that work back (docs/queue.md#erase-a-customer).
func (w *week) erasure() {
	failed := itemsFailed("fulfill")
	w.expect(failed)
	unreachable := w.newAddressee(quietTenant)
	w.mail.setFault(func(m mail) int {
		if m.To == unreachable {
			return http.StatusServiceUnavailable
		}
		return 0
	})
	w.stock(quietTenant, "piano", 0)
	leavers := []account{w.signUpAs(unreachable, quietTenant, nightZone), w.awaitReaction(w.signUpAnd(quietTenant, nightZone, 0, func(a account) {
		w.order(a, "piano")
		w.order(a, "kettle")
	}))}
	w.awaitMail(leavers[1], welcomeSubject)
	w.awaitRaised(failed)

	for _, a := range leavers {
		w.erase(a)
	}
	w.awaitForgotten(leavers...)
	w.awaitCleared(failed)
	w.mail.setFault(nil)
	w.stock(quietTenant, "piano", 1)
	w.retryAll()
	w.redriveAll()
}

// awaitForgotten waits until Chronos has no runs of the customers.
func (w *week) awaitForgotten(erased ...account) {
	w.Helper()
	for _, a := range erased {
		w.awaitEvery(time.Second, "Chronos has forgotten "+a.group(), func() bool {
			return len(w.list("runs", "--group", a.group())) == 0
		})
	}
}

func (w *week) awaitMail(a account, subject string) {
	w.Helper()
	w.await(fmt.Sprintf("%s has got %q", a.email, subject), func() bool { return w.mail.has(a.email, subject) })
}
