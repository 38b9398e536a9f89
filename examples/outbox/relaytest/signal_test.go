package relaytest

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/outbox"
)

// orders is a job whose items wait for the signal "paid".
type orders struct {
	*service
	job     *chronos.TypedJob[string]
	timeout time.Duration

	mu  sync.Mutex
	got map[string]string // by key
}

func (p *service) orders() *orders {
	o := &orders{service: p, timeout: time.Minute, got: map[string]string{}}
	o.define()
	o.orderDirectly("z") // the first item creates the job
	_, err := o.job.Cancel(p.Context(), "z")
	p.must(err)
	return o
}

func (o *orders) define() {
	o.job = chronos.Define(o.s, chronos.Job{ID: "orders", Parallel: 10}, func(ctx context.Context, _ chronos.Execution, key string) error {
		value, err := chronos.Await[string](ctx, "paid", o.timeout)
		if errors.Is(err, chronos.ErrNoSignal) {
			value = "timeout"
		} else if err != nil {
			return err
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.got[key] = strings.TrimRight(value, " ")
		return nil
	})
}

func (o *orders) results() map[string]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.got)
}

// do commits steps such as "order a1", "pay a1 value" and "cancel a". The first letter of a key is its item's group.
func (o *orders) do(steps ...string) {
	tx := o.begin()
	for _, step := range steps {
		o.must(o.step(tx, strings.SplitN(step, " ", 3)))
	}
	o.must(tx.Commit())
}

func (o *orders) step(tx *sql.Tx, words []string) error {
	job, key := outbox.For[string](o.box, "orders"), words[1]
	switch words[0] {
	case "order":
		return job.Trigger(o.Context(), tx, key, chronos.TriggerRequest{Key: key, Group: key[:1]})
	case "pay":
		return job.Signal(o.Context(), tx, key, "paid", words[2])
	}
	return job.Cancel(o.Context(), tx, key)
}

func (o *orders) orderDirectly(key string) {
	_, err := o.job.Trigger(o.Context(), key, chronos.TriggerRequest{Key: key, Group: key[:1]})
	o.must(err)
}

// stick commits an item that no scheduler takes, so that the later rows of its group wait until mend is called.
func (o *orders) stick(group string) (mend func()) {
	tx := o.begin()
	o.write(tx, "orders", group)
	_, err := tx.ExecContext(o.Context(), "UPDATE "+o.table+` SET request = 'damaged' WHERE request LIKE '%"note":"`+group+`"%'`)
	o.must(errors.Join(err, tx.Commit()))
	return func() { o.exec("DELETE FROM {table} WHERE request = 'damaged' AND item_group = '" + group + "'") }
}

// signalRows returns how many signals wait with their values, how many are refused, and how many of those have a value.
func (p *service) signalRows() string {
	var waiting, refused, withValue int
	query := "SELECT count(CASE WHEN held < 2 THEN payload END), count(CASE WHEN held = 2 THEN 1 END), count(CASE WHEN held = 2 THEN payload END) FROM "
	p.must(p.db.QueryRowContext(p.Context(), query+p.table+" WHERE version = 3").Scan(&waiting, &refused, &withValue))
	p.want("refused rows with a value", withValue, 0)
	return fmt.Sprint(waiting, " waiting, ", refused, " refused")
}

// refusals returns the text and the repair of the finding about refused signals, or "".
func (p *service) refusals() string {
	all, err := p.s.Findings(p.Context())
	p.must(err)
	for _, f := range all {
		if f.Code == "signal-refused" {
			p.want("finding", []any{f.Severity, f.OnList, f.Subject.Job}, "[warning false orders]")
			return f.Text + " " + f.Repair
		}
	}
	return ""
}

func (p *service) awaitRefusals(count string) {
	p.Helper()
	p.await("the finding of "+count, func() bool { return strings.Contains(p.refusals(), "refused "+count+" from") })
}

func signalRows(p *service) {
	o := p.orders()
	mend := o.stick("c")
	o.do("order a1", "pay a1 first", "pay a1 second")
	o.do("pay b1 early", "order b1", "pay b1 second")
	o.do("order c1", "order c<\"2", "pay c1 held", "pay d1 direct", "pay e1 secret")
	o.exec("UPDATE {table} SET written_at = 1 WHERE version = 3 AND request NOT LIKE '%d1%'") // they have waited long enough
	p.relay()
	p.awaitRefusals("1 signal")
	p.awaitRows(5, 5)
	p.want("rows", p.signalRows(), "2 waiting, 1 refused")

	p.await("a direct signal", func() bool { // a busy machine may let the database take more than its second
		err := o.job.Signal(p.Context(), "c<\"2", "paid", "found")
		p.want("not found", errors.Is(err, chronos.ErrNotFound), false)
		return err == nil
	})
	p.await("an unknown key", func() bool { return errors.Is(o.job.Signal(p.Context(), "c", "paid", ""), chronos.ErrNotFound) })
	o.orderDirectly("d1")
	o.orderDirectly("e1")
	o.do("pay d1 second", "pay e1 again")
	mend()
	p.awaitRows(0, 0)
	go func() { _ = p.s.Run(p.Context()) }()
	p.await("the results", func() bool { return len(o.results()) == 6 })
	p.want("results", o.results(), `map[a1:first b1:early c1:held c<"2:found d1:direct e1:again]`)

	if told := p.log.String() + p.refusals(); !strings.Contains(told, "signals are refused") || strings.Contains(told, "secret") || strings.Contains(told, "e1") {
		p.Errorf("the log and the finding say %s", told)
	}
	p.exec("DELETE FROM {table} WHERE held = 2")
	p.await("the end of the finding", func() bool { return p.refusals() == "" })
}

func signalRemoval(p *service) {
	o := p.orders()
	o.orderDirectly("a1")
	o.orderDirectly("b1")
	_, err := p.s.CancelGroup(p.Context(), "orders", "a")
	p.must(err)
	o.do("pay a1 late", "order c1", "pay c1 void", "cancel c", "order c1", "pay c1 anew")
	stop := p.relay()
	p.awaitRefusals("2 signals")
	p.awaitRows(0, 0)
	stop()

	o.do("pay a1 late", "order a2", "pay a2 row", "pay b1 other", "order d1", "pay d1 void")
	p.erase("a")
	p.want("after the erasure", p.signalRows(), "2 waiting, 1 refused")
	p.await("the cancel", func() bool { // a busy machine may let it leave the signal
		p.must(p.s.EndGroup(p.Context(), "orders", "d"))
		if p.signalRows() == "1 waiting, 2 refused" {
			return true
		}
		o.do("order d1")
		return false
	})

	var many []chronos.TriggerRequest
	for _, key := range numbered("e", 1100) { // more than one query and one view have
		many = append(many, chronos.TriggerRequest{Key: key, Group: "e"})
	}
	_, err = p.s.TriggerAll(p.Context(), "orders", many)
	p.must(err)
	o.do("pay e0 first", "pay e1099 last")
	p.erase("e")
	p.want("after a large erasure", p.signalRows(), "1 waiting, 2 refused")
}

func onOrders(t *testing.T, test func(o *orders, r *rig.Node)) {
	onNode(t, func(p *service, r *rig.Node) { test(p.orders(), r) })
}

func TestHowLongASignalWaitsForItsItem(t *testing.T) {
	onOrders(t, func(o *orders, r *rig.Node) {
		mend := o.stick("a")
		o.do("order a1", "pay a1 behind", "pay b1 later", "pay c1 never")
		time.Sleep(10 * time.Minute) // no relay runs, so that does not count
		o.watch(func(query string) error {
			if strings.Contains(query, "held = 1 AND id >") {
				time.Sleep(10 * time.Second) // fewer sweeps
			}
			return nil
		})
		o.poll = 10 * time.Second
		o.relay()
		time.Sleep(time.Minute)
		before := o.s.Status().AppliedIndex
		time.Sleep(3 * time.Minute)
		o.want("writes while signals wait", o.s.Status().AppliedIndex-before, 0)
		o.want("after four minutes", o.signalRows(), "3 waiting, 0 refused")
		o.orderDirectly("b1")
		time.Sleep(2 * time.Minute)
		o.want("after six minutes", o.signalRows(), "1 waiting, 1 refused")
		mend()
		r.Start()
		time.Sleep(30 * time.Second)
		o.want("results", o.results(), "map[a1:behind b1:later]")
	})
}

func TestSignalRowsGoBeforeTimeouts(t *testing.T) {
	var o *orders
	afterOutage(t, func(r *restart) {
		r.put(chronos.Job{ID: "rows"})
		o = r.orders()
		o.orderDirectly("a1")
		o.orderDirectly("b1")
	}, func(r *restart) {
		o.define()
		r.fill("rows", 2)
		o.do("pay a1 punctual")
		r.exec("UPDATE {table} SET written_at = written_at - 30000000000") // during the outage
		o.do("pay b1 late")
		r.watch(slowDeletions(500 * time.Millisecond))
		r.node.Start()
		r.relay()
		time.Sleep(5 * time.Second)
		r.want("results", o.results(), "map[a1:punctual b1:timeout]")
		r.want("rows", r.signalRows(), "0 waiting, 1 refused")
	})
}

func TestWaitingSignalsDoNotEndTheHold(t *testing.T) {
	var o *orders
	afterOutage(t, func(r *restart) {
		o = r.orders()
		o.orderDirectly("a1")
	}, func(r *restart) {
		o.define()
		o.do("pay b1 waits", "pay b1 behind", "pay c1 waits", "pay a1 punctual")
		r.exec("UPDATE {table} SET held = 1, payload_size = 5000000, written_at = written_at - 30000000000") // each is a page
		r.watch(func(query string) error {
			if strings.Contains(query, "held = 1 AND id >") {
				time.Sleep(200 * time.Millisecond)
			}
			return nil
		})
		r.node.Start()
		r.relay()
		time.Sleep(5 * time.Second)
		r.want("results", o.results(), "map[a1:punctual]")
	})
}

func TestSignalFollowsItsItemWithoutAStatement(t *testing.T) {
	onOrders(t, func(o *orders, r *rig.Node) {
		o.timeout = time.Second
		r.Start()
		time.Sleep(2 * time.Second)
		o.do("order a1", "pay a1 early")
		box := o.watchedBox()
		o.watch(func(string) error {
			time.Sleep(2 * o.timeout)
			return nil
		})
		o.run(box, o.s)
		time.Sleep(30 * time.Second)
		o.before.Store(nil)
		o.want("results", o.results(), "map[a1:early]")
	})
}

func TestOneSweepRefusesAllOrphansOfAKey(t *testing.T) {
	onOrders(t, func(o *orders, _ *rig.Node) {
		o.do("pay a1 old", "pay a1 old", "pay a1 old")
		o.exec("UPDATE {table} SET held = 1, written_at = 1")
		o.do("pay a1 young")
		var searches atomic.Int64
		o.watch(func(query string) error {
			if strings.HasPrefix(query, "SELECT request FROM") {
				searches.Add(1)
			}
			return nil
		})
		o.relay()
		time.Sleep(5 * time.Second)
		o.want("rows and searches for keys", []any{o.signalRows(), searches.Load()}, "[1 waiting, 3 refused 1]")
	})
}

func TestDirectSignalBesideAnErasure(t *testing.T) {
	onOrders(t, func(o *orders, _ *rig.Node) {
		o.stick("a")
		o.stick("b")
		o.do("order a1", "order b1")
		o.relay()
		o.awaitRows(4, 4)

		o.after("SELECT id, token, held FROM", func() { o.erase("a") })
		rig.WantError(o.T, o.job.Signal(o.Context(), "a1", "paid", "secret"), chronos.ErrNotFound)
		o.want("an erasure before the insertion", o.signalRows(), "0 waiting, 0 refused")

		o.after("item_group, held FROM", func() { // the erasure has looked for signals, and not deleted the item's row yet
			o.want("the signal", o.job.Signal(o.Context(), "b1", "paid", "secret"), nil)
		})
		o.erase("b")
		o.want("an erasure around the insertion", o.signalRows(), "0 waiting, 0 refused")
	})
}

func TestCancelRefusesSignalsAfterASilence(t *testing.T) {
	onOrders(t, func(o *orders, r *rig.Node) {
		mend := o.stick("a")
		o.do("order a1", "pay a1 void")
		o.relay()
		o.awaitRows(3, 3)
		answers := make(chan struct{})
		o.watch(func(query string) error {
			if strings.HasPrefix(query, "DELETE") || strings.HasPrefix(query, "UPDATE") {
				<-answers
			}
			return nil
		})
		_, err := o.s.CancelGroup(o.Context(), "orders", "a")
		o.want("the cancel", err, nil)
		mend()
		o.do("order a1", "pay a1 anew")
		close(answers)
		r.Start()
		time.Sleep(5 * time.Second)
		o.want("outcome", []any{o.results(), o.signalRows()}, "[map[a1:anew] 0 waiting, 1 refused]")
	})
}

// The first signal is held, and the held lane is slow. The second is fresh, and its item exists.
func TestSignalWaitsBehindAnEarlierOne(t *testing.T) {
	onOrders(t, func(o *orders, r *rig.Node) {
		o.watch(func(query string) error {
			if strings.Contains(query, "held = 1 AND id >") {
				time.Sleep(3 * time.Second)
			}
			return nil
		})
		o.do("pay a1 first")
		o.relay()
		time.Sleep(time.Second)
		o.do("order a1", "pay a1 second")
		for _, key := range numbered("b", 20) { // more than a page has
			o.do("order "+key, "pay "+key+" large"+strings.Repeat(" ", 250<<10))
		}
		r.Start()
		time.Sleep(time.Second)
		o.want("the others", len(o.results()), 20)
		time.Sleep(5 * time.Second)
		o.want("result", o.results()["a1"], "first")
	})
}

func TestDirectSignalsBesideRows(t *testing.T) {
	onOrders(t, func(o *orders, r *rig.Node) {
		signal := func(key string) error { return o.job.Signal(o.Context(), key, "paid", "direct") }
		o.poll = time.Hour
		o.relay()
		r.Start()
		time.Sleep(time.Second)
		o.do("order a1") // as by another process
		o.want("a row that can pass", []any{signal("a1"), o.signalRows()}, "[<nil> 0 waiting, 0 refused]")
		o.want("an unknown key takes", timeOf(func() { rig.WantError(t, signal("b1"), chronos.ErrNotFound) }), "0s")

		// The caller has the last connection, or the lock.
		o.stick("c")
		o.do("order c1")
		for _, statement := range []string{"SELECT", "INSERT"} {
			committed := make(chan struct{})
			o.watch(func(query string) error {
				if strings.HasPrefix(query, statement) {
					<-committed
				}
				return nil
			})
			var err error
			took := timeOf(func() { err = signal("c1") })
			o.want(statement, []any{took.Truncate(time.Second), errors.Is(err, context.DeadlineExceeded), errors.Is(err, chronos.ErrNotFound)}, "[1s true false]")
			close(committed)
			synctest.Wait()
		}
		o.want("results", o.results(), "map[a1:direct]")
	})
}

func TestErasureReachesSignalRows(t *testing.T) {
	onOrders(t, func(o *orders, _ *rig.Node) {
		for _, key := range []string{"a1", "a2", "a3"} {
			_, err := o.job.Trigger(o.Context(), key, chronos.TriggerRequest{Key: key, Group: "a", Replace: true, At: time.Now().Add(time.Hour)})
			o.must(err)
		}
		stop := o.relay()
		synctest.Wait()
		stop()
		o.do("pay a1 x", "pay a2 x", "pay a3 x", "pay b1 x")
		o.erase("a")
		o.want("rows, after those for former keys are gone", o.signalRows(), "1 waiting, 0 refused")
		o.orderDirectly("a1")
		o.eraseBesideSlowRelay(o.s)
	})
}

func TestSignalsBesideTheRelayOfAnotherNode(t *testing.T) {
	upgrade := rig.StoreOldFormat(t, 9)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		upgrade()
		for _, name := range c.Names {
			c.Close(name)
			c.Open(name)
		}
		p := newSimulated(t, c.LeaderNode())
		follower := c.Nodes[c.Follower()]
		o := p.orders()
		mend := o.stick("a")
		o.do("order a1")
		stop := p.relay()
		p.awaitRows(2, 2)
		keepsLevel := bridge.WithScope(p.Context(), func(s *bridge.Scope) { s.KeepLevel = true })
		_, isRefused := errors.AsType[*bridge.LevelError](o.job.Signal(keepsLevel, "a1", "paid", "x"))
		p.want("a direct signal that keeps the level", []any{isRefused, o.signalRows()}, "[true 0 waiting, 0 refused]")
		p.want("level", p.s.Status().Level, 9)
		o.do("pay a1 x")
		mend()
		p.awaitRows(0, 0)
		p.want("level after a signal", p.s.Status().Level, 10)
		stop()

		// The other relay passes the row between the signal's first try and its search.
		o.do("order b1")
		p.after("coalesce(max(id), 0) FROM", func() {
			defer p.run(p.box, follower)()
			p.awaitRows(0, 0)
		})
		p.want("a direct signal", o.job.Signal(p.Context(), "b1", "paid", "x"), nil)

		o.eraseBesideSlowRelay(follower)
	})
}

// eraseBesideSlowRelay erases a signal for the item a1 that a relay has read. Then the key gets a new item.
func (o *orders) eraseBesideSlowRelay(slow *chronos.Scheduler) {
	o.do("pay a1 erased")
	hasRead, goOn := o.stallNextRead()
	defer o.run(o.watchedBox(), slow)()
	<-hasRead
	o.erase("a")
	o.orderDirectly("a1")
	goOn()
	time.Sleep(time.Second)
	_, err := o.s.CancelGroup(o.Context(), "orders", "a")
	o.must(err)
	rig.WantError(o.T, o.job.Signal(o.Context(), "a1", "paid", ""), chronos.ErrConflict) // a repeat would succeed
}
