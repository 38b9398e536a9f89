package relaytest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/outbox"
)

// voidingCalls end the group "a" of the job "mail".
var voidingCalls = map[string]func(p *service, s *chronos.Scheduler){
	"CancelGroup": func(p *service, s *chronos.Scheduler) {
		_, err := s.CancelGroup(p.Context(), "mail", "a")
		p.must(err)
	},
	"EndGroup": func(p *service, s *chronos.Scheduler) { p.must(s.EndGroup(p.Context(), "mail", "a")) },
	"Erase": func(p *service, s *chronos.Scheduler) {
		_, err := s.Erase(p.Context(), "a")
		p.must(err)
	},
}

func failPolls(query string) error {
	if strings.Contains(query, "UNION") {
		return errors.New("not now")
	}
	return nil
}

// erase repeats the call while a busy machine lets the database take more than its second.
func (p *service) erase(group string) {
	p.await("the erasure", func() bool {
		_, err := p.s.Erase(p.Context(), group)
		return err == nil
	})
}

func voidRows(p *service) {
	p.put(mail)
	p.commit("missing", "a1", "b1", "c1")
	p.relay()
	p.awaitRows(3, 3)
	p.watch(failPolls)
	p.letRelayLook()
	p.commit("mail", append(numbered("a", 520), "b1", "-1")...)
	p.commitCancel("missing", "a")
	p.erase("a")
	p.want("rows after the erasure", p.backlog().Rows, 4)

	if p.dialect != outbox.SQLite { // the call must neither wait for this row, nor reach it
		open := p.begin()
		p.write(open, "mail", "b-open")
		defer func() {
			p.must(open.Commit())
			p.awaitRows(2, 2)
			p.want("with the open transaction", p.notes("mail"), "-1 b-open")
		}()
	}
	p.await("the cancel", func() bool {
		_, err := p.s.CancelGroup(p.Context(), "mail", "b")
		return err == nil && p.backlog().Rows == 3
	})
	p.before.Store(nil)
	p.awaitRows(2, 2)
	p.want("items", p.notes("mail"), "-1")
}

func voidReadRows(p *service) {
	p.put(mail)
	p.commit("mail", "a1", "b1")
	hasRead, goOn := p.stallNextRead()
	p.relay()
	<-hasRead
	p.erase("a")
	p.commit("mail", "a2")
	goOn()
	p.awaitRows(0, 0)
	p.want("items", p.notes("mail"), "a2 b1")
	p.want("it suspects another scheduler", strings.Contains(p.log.String(), "somebody else"), false)
}

func cancelRows(p *service) {
	p.put(mail, chronos.Job{ID: "bill"})
	stop := p.relay()
	p.commit("mail", "a-item", "b-item")
	p.awaitRows(0, 0)
	stop()
	p.commit("mail", numbered("a", 520)...)
	p.commit("bill", "a-other-job")
	tx := p.begin()
	p.cancel(tx, "mail", "b")
	p.must(tx.Rollback())
	tx = p.begin()
	p.write(tx, "mail", "a-before")
	p.must(outbox.For[int](p.box, "mail").Cancel(chronos.WithActor(p.Context(), "ada"), tx, "a"))
	p.write(tx, "mail", "a-after")
	p.must(tx.Commit())
	const columns = "token, version, job, item_group, request, payload_size, written_at"
	p.exec("CREATE TABLE {table}_copy AS SELECT " + columns + " FROM {table} WHERE version = 2")
	p.relay()
	p.awaitRows(0, 0)
	const want = "a-after:pending a-item:canceled b-item:pending"
	p.want("items", p.states("mail")+" "+p.states("bill"), want+" a-other-job:pending")
	p.want("the actor", p.items("mail")[0].CanceledBy, "ada")

	p.exec("INSERT INTO {table} (" + columns + ") SELECT " + columns + " FROM {table}_copy") // as if a crash had left it
	p.awaitRows(0, 0)
	p.want("after a repeat", p.states("mail"), want)
	p.want("log", p.log, "")
}

// onNode runs a test on a fake clock, with a scheduler that has the job "mail", and does not run.
func onNode(t *testing.T, test func(p *service, r *rig.Node)) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		p := newSimulated(r.T, r.Scheduler)
		p.put(mail)
		test(p, r)
	})
}

func TestCallsRightAfterTheCommit(t *testing.T) {
	for name, call := range voidingCalls {
		onNode(t, func(p *service, r *rig.Node) {
			r.MustHandle(rig.Succeed)
			p.run(p.box, p.s)
			r.Start()
			for range 10 {
				p.commit("mail", "a1")
				call(p, p.s)
			}
			p.commit("mail", "a-later")
			time.Sleep(time.Second)
			p.want(name, []any{len(r.Calls()), p.notes("mail"), p.log}, "[1 a-later ]")
		})
	}
}

func TestCallsWhileTheRelayStoresTheRow(t *testing.T) {
	rig.SlowLog(t)
	for name, call := range voidingCalls {
		onNode(t, func(p *service, _ *rig.Node) {
			p.commit("mail", "a1")
			p.relay()
			time.Sleep(100 * time.Microsecond)
			call(p, p.s)
			time.Sleep(time.Second)
			p.want(name+" leaves it", strings.Contains(p.states("mail"), "pending"), false)
		})
	}
}

func TestCancelCountsEachRowOnce(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.commitRequests("mail", chronos.TriggerRequest{Group: "a"}, chronos.TriggerRequest{Group: "a", Key: "own"})
		result := make(chan string, 1)
		p.watch(func(query string) error {
			if strings.HasPrefix(query, "DELETE") && p.before.Swap(nil) != nil { // both rows are items now
				go func() {
					p.commit("mail", "a3")
					result <- fmt.Sprint(p.s.CancelGroup(p.Context(), "mail", "a"))
				}()
				time.Sleep(time.Millisecond)
			}
			return nil
		})
		p.relay()
		p.run(p.box, p.s)() // a second way to the table, which is free for the call
		time.Sleep(time.Second)
		p.want("canceled", []any{<-result, p.log}, "[3 <nil> ]")
	})
}

// The relay stops at the signal, and a request that is still under way erases a customer.
func TestCallsAfterTheRelayHasStopped(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		stop := p.run(p.box, p.s)
		synctest.Wait()
		stop()
		p.commit("mail", "a1")
		voidingCalls["Erase"](p, p.s)
		p.want("rows", p.backlog().Rows, 0)

		p.db.SetMaxOpenConns(1)
		p.commit("mail", "a2")
		tx := p.begin()
		_, err := p.s.Erase(p.Context(), "a")
		rig.WantError(t, err, chronos.ErrUncertain)
		p.must(tx.Rollback())
		voidingCalls["Erase"](p, p.s)
		p.want("rows after a repeat", p.backlog().Rows, 0)

		p.must(p.db.Close())
		voidingCalls["Erase"](p, p.s)
	})
}

func TestCallsWaitForARelayThatIsAboutToCome(t *testing.T) {
	afterOutage(t, func(*restart) {}, func(r *restart) {
		r.commit("mail", "a1")
		time.AfterFunc(900*time.Millisecond, func() {
			r.watch(failPolls)
			r.relay()
		})
		voidingCalls["Erase"](r.service, r.s)
		r.want("rows", r.backlog().Rows, 0)

		r.again(time.Minute)
		for _, want := range []time.Duration{time.Second, 0} {
			r.want("without a relay, a call takes", timeOf(func() { voidingCalls["Erase"](r.service, r.s) }), want)
		}
	})
}

// Each handler writes the next row, so the chain is always either a row or an attempt.
func TestCallsEndAChainOfRows(t *testing.T) {
	for _, name := range []string{"EndGroup", "Erase"} {
		onNode(t, func(p *service, r *rig.Node) {
			hasLooked := make(chan struct{})
			r.MustHandle(func(context.Context, chronos.Execution) error {
				<-hasLooked
				p.commit("mail", "a2")
				return nil
			})
			p.commit("mail", "a1")
			p.relay()
			r.Start()
			time.Sleep(50 * time.Millisecond)
			p.after("item_group = ?", func() {
				close(hasLooked)
				time.Sleep(time.Millisecond)
			})
			voidingCalls[name](p, p.s)
			time.Sleep(time.Second)
			p.want(name+": calls", len(r.Calls()), 1)
		})
	}
}

func timeOf(fn func()) time.Duration {
	began := time.Now()
	fn()
	return time.Since(began)
}

func TestCallsInsideATransaction(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.db.SetMaxOpenConns(1)
		p.run(p.box, p.s)
		synctest.Wait()
		_, err := p.s.Trigger(p.Context(), "mail", chronos.TriggerRequest{Group: "a", Note: "a1"})
		p.must(err)
		tx := p.begin()
		p.want("Erase takes", timeOf(func() { _, err = p.s.Erase(p.Context(), "a") }), time.Second)
		p.want("its error", errors.Is(err, chronos.ErrUncertain) && strings.Contains(fmt.Sprint(err), "repeat the call"), true)
		p.must(tx.Rollback())
		time.Sleep(time.Second)

		tx = p.begin()
		p.want("a thousand calls take", timeOf(func() {
			for range 500 {
				voidingCalls["CancelGroup"](p, p.s)
				voidingCalls["EndGroup"](p, p.s)
			}
		}), time.Second)
		p.write(tx, "mail", "a-after")
		p.must(tx.Commit())
		time.Sleep(time.Second)
		p.want("items", p.states("mail"), "a-after:pending a1:canceled")
		p.want("warnings", strings.Count(p.log.String(), "has not answered in time"), 1)

		p.want("a hundred transactions with a call each take below 3 s", timeOf(func() {
			for range 100 {
				tx = p.begin()
				voidingCalls["CancelGroup"](p, p.s)
				p.must(tx.Commit())
				synctest.Wait()
			}
		}) < 3*time.Second, true)
		time.Sleep(30 * time.Second)
		tx = p.begin() // of another request
		p.write(tx, "mail", "a-void")
		time.AfterFunc(500*time.Millisecond, func() { p.must(tx.Commit()) })
		voidingCalls["CancelGroup"](p, p.s)
		time.Sleep(time.Second)
		p.want("afterwards", p.states("mail"), "a-after:canceled a1:canceled")
	})
}

func TestOneStallShortensNoWait(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.db.SetMaxOpenConns(1)
		p.run(p.box, p.s)
		synctest.Wait()
		tx := p.begin()
		var callers sync.WaitGroup
		for range 5 {
			callers.Go(func() { voidingCalls["CancelGroup"](p, p.s) })
		}
		callers.Wait()
		p.must(tx.Rollback())
		time.Sleep(time.Second)
		tx = p.begin()
		p.write(tx, "mail", "a1")
		time.AfterFunc(900*time.Millisecond, func() { p.must(tx.Commit()) })
		voidingCalls["CancelGroup"](p, p.s)
		time.Sleep(time.Second)
		p.want("items", p.states("mail"), "")
	})
}

// The database takes no deletion until the relay is stopped.
func TestRowsThatACallCouldNotDelete(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		stop := p.relay()
		synctest.Wait()
		p.watch(func(query string) error {
			if failDeletions(query) != nil {
				time.Sleep(1100 * time.Millisecond)
			}
			return cmp.Or(failDeletions(query), failPolls(query))
		})
		p.commit("mail", "a1", "c1")
		p.commitCancel("mail", "b")
		voidingCalls["CancelGroup"](p, p.s)
		_, err := p.s.Erase(p.Context(), "b")
		rig.WantError(t, err, chronos.ErrUncertain)
		p.watch(failPolls)
		stop()
		p.want("rows after the stop", p.backlog().Rows, 2)
		time.Sleep(time.Second)
		n, err := p.s.CancelGroup(p.Context(), "mail", "c")
		p.want("a later call", []any{n, err}, "[1 <nil>]")
	})
}

// The client reads its position before it cancels, and the relay passes the row in between.
func TestRelayedItemIsNotNewerThanARequest(t *testing.T) {
	onNode(t, func(p *service, r *rig.Node) {
		p.commit("mail", "a-row")
		request := &bridge.Request{Since: bridge.Of(p.s).Requests.Position()}
		p.relay()
		p.awaitRows(0, 0)
		r.MustTrigger("mail", chronos.TriggerRequest{Group: "a", Note: "a-newer"})
		ctx := bridge.WithScope(p.Context(), func(s *bridge.Scope) { s.Request = request })
		n, err := p.s.CancelAll(ctx, chronos.Query{Job: "mail"})
		p.want("a call that reaches no rows cancels", []any{n, err}, "[0 <nil>]")
		_, err = p.s.CancelGroup(ctx, "mail", "a")
		p.want("items", []any{p.states("mail"), err}, "[a-newer:pending a-row:canceled <nil>]")
	})
}

// With WAL, a call inside a transaction can read the rows, but not delete them.
func TestCallsThatHoldTheLockOfSQLite(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.poll = time.Hour
		p.box = p.watchedBox()
		p.run(p.box, p.s)
		var took []time.Duration
		for _, isLocked := range []bool{true, true, true, true, false, true} {
			synctest.Wait()
			committed := make(chan struct{})
			p.watch(func(query string) error {
				if isLocked && strings.HasPrefix(query, "DELETE") {
					<-committed
				}
				return nil
			})
			p.commit("mail", "a1")
			took = append(took, timeOf(func() { voidingCalls["CancelGroup"](p, p.s) }))
			time.Sleep(200 * time.Millisecond)
			close(committed)
			time.Sleep(time.Second)
		}
		p.want("times, items and rows", []any{took, p.notes("mail"), p.backlog().Rows}, "[[1s 1s 250ms 62.5ms 0s 1s]  0]")
	})
}

// A program cancels a group, and then commits a new row for it, while the database has yet to answer the call.
func TestLateAnswerVoidsNothing(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.relay()
		synctest.Wait()
		p.watch(func(string) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		voidingCalls["CancelGroup"](p, p.s)
		p.commit("mail", "a1")
		time.Sleep(time.Minute)
		p.want("items", p.states("mail"), "a1:pending")
		p.before.Store(nil)
	})
}

// The relay of a follower has read a row, which another relay may have passed since.
func TestRowsThatAnotherNodeHasRead(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		p := newSimulated(t, c.LeaderNode())
		follower := c.Nodes[c.Follower()]
		p.put(chronos.Job{ID: "mail"})
		later := chronos.TriggerRequest{Group: "a", At: time.Now().Add(time.Hour)}
		calls := map[string]func(*service, *chronos.Scheduler){"Cancel of the outbox": func(p *service, _ *chronos.Scheduler) {
			p.commitCancel("mail", "a")
			time.Sleep(time.Second)
		}}
		maps.Copy(calls, voidingCalls)
		for name, call := range calls {
			for _, isPassed := range []bool{false, true} {
				p.commitRequests("mail", later)
				p.commit("mail", "b1")
				hasRead, goOn := p.stallNextRead()
				stopSlow := p.run(p.watchedBox(), follower)
				<-hasRead
				if !isPassed && voidingCalls[name] != nil {
					p.watch(failPolls)
				}
				stop := p.relay()
				time.Sleep(time.Second)
				call(p, p.s)
				stop()
				p.before.Store(nil)
				goOn()
				time.Sleep(time.Second)
				stopSlow()
				n, err := p.s.CountExecutions(p.Context(), chronos.Query{Group: "a", Status: []chronos.Status{chronos.StatusPending}})
				p.want(fmt.Sprint(name, ", passed: ", isPassed), []any{n, err, p.backlog().Rows}, "[0 <nil> 0]")
			}
		}
		p.want("the other group's items", strings.Count(p.notes("mail"), "b1"), 2*len(calls))
	})
}

// A slow relay has read a cancel, which another passes, or an erasure deletes. Then the group gets a new item.
func TestSlowRelayCancelsNothingLater(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		p := newSimulated(t, c.LeaderNode())
		p.put(mail)
		for _, slow := range []*chronos.Scheduler{p.s, c.Nodes[c.Follower()]} {
			for _, isErased := range []bool{false, true} {
				p.commitCancel("mail", "a")
				p.watch(func(query string) error {
					if strings.Contains(query, "UNION") && strings.Contains(query, "held = 1") { // one lane is enough
						return errors.New("not now")
					}
					return nil
				})
				hasRead, goOn := p.stallNextRead()
				stopSlow := p.run(p.watchedBox(), slow)
				<-hasRead
				if isErased {
					p.watch(failPolls)
				}
				stop := p.relay()
				time.Sleep(time.Second)
				if isErased {
					voidingCalls["Erase"](p, p.s)
				}
				x, err := p.s.Trigger(p.Context(), "mail", chronos.TriggerRequest{Group: "a", At: time.Now().Add(time.Hour)})
				p.must(err)
				goOn()
				time.Sleep(time.Second)
				x, err = p.s.Execution(p.Context(), x.ID)
				p.want(fmt.Sprint("erased: ", isErased), []any{x.Status, err}, "[pending <nil>]")
				stop()
				stopSlow()
				p.before.Store(nil)
			}
		}
	})
}

func TestCancelOfAJobThatComesLater(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		p.commit("later", "a1", "b1")
		stop := p.relay()
		p.awaitRows(2, 2)
		p.commitCancel("later", "a")
		p.commit("later", "a2")
		p.awaitRows(3, 3)

		// The held rows must not start before a cancel that has come while no relay ran.
		stop()
		p.commitCancel("later", "b")
		p.put(chronos.Job{ID: "later"})
		p.watch(func(query string) error {
			if strings.Contains(query, "UNION") && !strings.Contains(query, "held = 1") {
				return errors.New("only the held lane works")
			}
			return nil
		})
		p.relay()
		p.awaitRows(0, 0)
		p.want("items", p.states("later"), "a2:pending")
	})
}

func TestCancelThatLetsItsJobRemoveItself(t *testing.T) {
	onNode(t, func(p *service, r *rig.Node) {
		r.MustHandle(rig.Succeed)
		p.put(chronos.Job{ID: "once", Schedule: chronos.At(time.Now().Add(time.Second)), RemoveAfter: true})
		r.MustTrigger("once", chronos.TriggerRequest{Group: "a", At: time.Now().Add(time.Hour)})
		p.relay()
		r.Start()
		for range 2 {
			time.Sleep(5 * time.Second)
			p.commitCancel("once", "a")
		}
		time.Sleep(time.Second)
		_, err := p.s.Get(p.Context(), "once")
		p.want("the job is gone, and rows", []any{errors.Is(err, chronos.ErrNotFound), p.backlog().Rows}, "[true 0]")
	})
}

func TestManyCancels(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		requests := make([]chronos.TriggerRequest, 1100)
		for i := range requests {
			requests[i].Group = "0"
		}
		_, err := p.s.TriggerAll(p.Context(), "mail", requests)
		p.must(err)
		tx := p.begin()
		for i := range 600 {
			p.must(p.box.Trigger(p.Context(), tx, "mail", chronos.TriggerRequest{Group: fmt.Sprint(599 - i)}))
		}
		for i := range 600 {
			p.cancel(tx, "mail", fmt.Sprint(i))
		}
		p.must(tx.Commit())
		p.relay()
		p.awaitRows(0, 0)
		p.want("items", p.states("mail"), strings.TrimSpace(strings.Repeat(":canceled ", 1100)))
	})
}

// An upgrade must leave the way back open, until the program uses what is new.
func TestBelowLevel10(t *testing.T) {
	upgrade := rig.StoreOldFormat(t, 9)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		upgrade()
		c.Close("a")
		c.Open("a")
		p := newSimulated(t, c.Nodes["a"])
		p.put(mail)
		p.run(p.box, p.s)
		later := chronos.TriggerRequest{Group: "a", Note: "a1", At: time.Now().Add(time.Hour)}
		synctest.Wait()
		p.commitRequests("mail", later)
		voidingCalls["CancelGroup"](p, p.s)
		p.commitRequests("mail", later)
		time.Sleep(time.Second)
		p.commitCancel("mail", "a")
		later.Note = "a2"
		p.commitRequests("mail", later)
		p.awaitRows(2, 2)
		p.want("beside older members", []any{p.states("mail"), p.s.Status().Level}, "[a1:pending 9]")
		for _, name := range []string{"b", "c"} {
			c.Close(name)
			c.Open(name)
		}
		p.awaitRows(0, 0)
		p.want("after their upgrade", []any{p.states("mail"), p.s.Status().Level}, "[a1:canceled a2:pending 10]")
	})
}
