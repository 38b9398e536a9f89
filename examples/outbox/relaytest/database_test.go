package relaytest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/tracing"
	"github.com/chronos-go/chronos/outbox"
)

type traceKey struct{}

func caller(p *service) {
	tracing.SetReader(func(ctx context.Context) tracing.Context {
		trace, _ := ctx.Value(traceKey{}).(tracing.Context)
		return trace
	})
	got := make(chan string, 2)
	calledAt := time.Date(2020, 1, 2, 3, 4, 5, 6, time.UTC)
	var err error
	p.s, err = rig.New(p.T, chronos.Options{InMemory: true, Logger: rig.Quiet, Around: []chronos.Around{
		func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
			got <- fmt.Sprint(c.Execution.Due.Equal(calledAt), " ", c.Execution.Actor, tracing.OfTrigger(ctx))
			return ctx, nil
		},
	}})
	p.must(err)
	p.Cleanup(func() { p.must(p.s.Close()) })
	chronos.Queue(p.s, "mail", func(context.Context, int) error { return nil })
	typed := outbox.For[int](p.box, "mail")
	ctx := context.WithValue(chronos.WithActor(p.Context(), "Adá"), traceKey{}, tracing.Context{Parent: "parent", State: "state"})
	tx := p.begin()
	p.must(typed.Trigger(ctx, tx, 1, chronos.TriggerRequest{Group: "a"}))
	p.must(typed.Trigger(p.Context(), tx, 2, chronos.TriggerRequest{Group: "a"}))
	p.must(tx.Commit())
	p.exec(fmt.Sprint("UPDATE {table} SET written_at = ", calledAt.UnixNano(), " WHERE id = 1"))
	p.relay()
	go func() { _ = p.s.Run(p.Context()) }()
	p.want("the first", <-got, "true Adá{parent state}")
	p.want("the second", <-got, "false { }")
	n, err := p.s.CountExecutions(p.Context(), chronos.Query{From: calledAt, To: calledAt.Add(time.Second)})
	p.want("items by their due time", []any{n, err}, "[1 <nil>]")
}

// The items wait behind an overdue one, and the second writer's clock is behind.
func TestOrderOutlastsTheClocksOfWriters(t *testing.T) {
	onNode(t, func(p *service, r *rig.Node) {
		r.MustTrigger("mail", chronos.TriggerRequest{Group: "a", Note: "a0", At: time.Now().Add(time.Second)})
		time.Sleep(time.Minute)
		p.commit("mail", "a1", "a2", "a3")
		p.exec("UPDATE {table} SET written_at = written_at - 5000000000 WHERE id = 2")
		p.relay()
		p.awaitRows(0, 0)
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Second)
		var order []string
		for _, x := range r.Calls() {
			order = append(order, x.Note)
		}
		p.want("order", order, "[a0 a1 a2 a3]")
	})
}

// A sweep must not read page after page of rows that cannot pass.
func stuckRows(p *service) {
	p.put(mail)
	p.commit("mail", numbered("a", 20)...)
	p.commit("missing", numbered("-", 20)...)
	p.commit("later", "a1")
	p.exec("UPDATE {table} SET request = 'damaged' WHERE id = 1")
	p.exec("UPDATE {table} SET payload_size = 5000000, held = 1, last_error = 'any'") // each is a page
	var pages, mostPages atomic.Int64
	p.watch(func(query string) error {
		if strings.Contains(query, "held = 1 AND id >") {
			mostPages.Store(max(mostPages.Load(), pages.Add(1)))
		} else if strings.Contains(query, "max(version)") {
			pages.Store(0)
		}
		return nil
	})
	p.relay()
	p.letRelayLook()
	p.put(chronos.Job{ID: "later"})
	p.awaitRows(40, 40)
	p.want("pages of a sweep", mostPages.Load(), 4)
}

func serializable(p *service) {
	if p.dialect != outbox.PostgreSQL {
		p.Skip("only there does a poll take predicate locks")
	}
	p.put(mail)
	p.source += " default_transaction_isolation=serializable"
	p.db = p.open(p.source)
	p.exec("CREATE TABLE prices AS SELECT 1 AS price")
	p.relay()
	tx := p.begin()
	p.must(tx.QueryRowContext(p.Context(), "SELECT price FROM prices").Scan(new(int)))
	p.exec("UPDATE prices SET price = 2")
	p.letRelayLook()
	p.write(tx, "mail", "a1")
	p.must(tx.Commit())
	p.awaitRows(0, 0)
}

// A sort would read the whole backlog for each page.
func withoutStatistics(p *service) {
	if p.dialect != outbox.PostgreSQL {
		p.Skip("the others walk the index in any case")
	}
	p.exec("ALTER TABLE {table} SET (autovacuum_enabled = false, fillfactor = 10)") // as many pages as a large backlog
	p.exec("INSERT INTO {table} (token, version, job, item_group, request, payload_size, written_at) SELECT i, 1, 'mail', '', '{}', 0, 0 FROM generate_series(1, 30000) i")
	var poll atomic.Pointer[string]
	p.watch(func(query string) error {
		if failPolls(query) != nil && !strings.Contains(query, "held = 1") {
			poll.Store(&query)
		}
		return failPolls(query)
	})
	p.relay()
	p.await("a poll", func() bool { return poll.Load() != nil })
	var plan string
	p.must(p.db.QueryRowContext(p.Context(), "EXPLAIN (FORMAT JSON) "+*poll.Load()).Scan(&plan))
	p.want("the poll sorts", strings.Contains(plan, `"Sort"`), false)
}

// The migrations have run for a tenant, whose transaction finds that table first.
func tenant(p *service) {
	choose := map[outbox.Dialect]string{outbox.PostgreSQL: "SET LOCAL search_path = of_tenant, public", outbox.MySQL: "USE of_tenant"}[p.dialect]
	if choose == "" {
		p.Skip("it has no schemas for tenants")
	}
	p.put(mail)
	p.apply("CREATE SCHEMA of_tenant")
	schema, err := outbox.Options{Dialect: p.dialect, Table: "of_tenant." + p.table}.Schema()
	p.must(err)
	p.apply(schema)
	tx, err := p.open(p.source).BeginTx(p.Context(), nil)
	p.must(err)
	_, err = tx.ExecContext(p.Context(), choose)
	p.must(err)
	p.write(tx, "mail", "a1")
	p.must(tx.Commit())
	p.want("rows", p.backlog().Rows, 1)
}

// statementsIn counts those of the relays in some time.
func (p *service) statementsIn(d time.Duration) int64 {
	synctest.Wait()
	before := p.statements.Load()
	time.Sleep(d)
	synctest.Wait()
	return p.statements.Load() - before
}

func TestStatementsOfAnIdleRelay(t *testing.T) {
	for poll, want := range map[time.Duration]int{0: 140, 5 * time.Second: 6, time.Hour: 0} {
		onNode(t, func(p *service, r *rig.Node) {
			p.poll = poll
			p.box = p.watchedBox()
			ended := make(chan error)
			go func() { ended <- p.box.Run(p.Context(), p.s) }()
			p.want(fmt.Sprint("with a Poll of ", poll), p.statementsIn(10*time.Second), want)

			p.commit("later", "a1") // held rows do not wait for the next poll
			time.Sleep(time.Second)
			p.put(chronos.Job{ID: "later"})
			time.Sleep(time.Second)
			p.want("items", p.notes("later"), "a1")
			time.Sleep(time.Second)
			p.want("afterwards", p.statementsIn(10*time.Second), want)
			r.Stop()
			p.want("Run ends soon", timeOf(func() { <-ended }) < time.Second, true)
		})
	}
}

func TestRelayRestsAfterCostlyPolls(t *testing.T) {
	onNode(t, func(p *service, _ *rig.Node) {
		var busy atomic.Int64
		p.watch(func(query string) error {
			if strings.Contains(query, "UNION") && !strings.Contains(query, "held = 1") {
				busy.Add(1)
				time.Sleep(110 * time.Millisecond)
			}
			return nil
		})
		p.box = p.watchedBox()
		p.run(p.box, p.s)
		for range 110 { // wakings make no difference
			p.commit("mail", "a")
			time.Sleep(100 * time.Millisecond)
		}
		p.want("polls", busy.Load(), 12)
		p.before.Store(nil)
	})
}

func TestCommitWakesTheRelay(t *testing.T) {
	onNode(t, func(p *service, r *rig.Node) {
		r.MustHandle(rig.Succeed)
		p.poll = time.Hour
		p.box = p.watchedBox()
		p.run(p.box, p.s)
		r.Start()
		for _, lasts := range []time.Duration{0, 3 * time.Millisecond, 20 * time.Millisecond, 500 * time.Millisecond} {
			time.Sleep(time.Second)
			r.ForgetCalls()
			tx := p.begin()
			p.write(tx, "mail", "a1")
			time.Sleep(lasts)
			p.must(tx.Commit())
			time.Sleep(max(lasts/4, time.Millisecond))
			synctest.Wait()
			p.want(fmt.Sprint("calls soon after a transaction of ", lasts), len(r.Calls()), 1)
			p.want("statements afterwards", p.statementsIn(time.Minute), 0)
		}

		tx := p.begin()
		before := p.statements.Load()
		for range 1000 {
			p.write(tx, "mail", "a1")
			time.Sleep(10 * time.Millisecond)
		}
		p.must(tx.Rollback())
		time.Sleep(3 * time.Minute)
		p.want("statements for a long transaction", p.statements.Load()-before, 36)
		p.want("statements after its rollback", p.statementsIn(30*time.Minute), 0)
	})
}
