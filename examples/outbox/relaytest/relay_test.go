package relaytest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/outbox"
)

// scenarios run on each database. Their names are those of their tables.
var scenarios = map[string]func(*service){
	"commit_and_rollback": commitAndRollback,
	"enqueue":             enqueue,
	"fields":              fields,
	"late_rows":           lateRows,
	"policies":            policies,
	"slow_transaction":    slowTransaction,
	"many_relays":         manyRelays,
	"missing_job":         missingJob,
	"damaged_row":         damagedRow,
	"every_node":          everyNode,
	"newer_row":           newerRow,
	"failed_deletion":     failedDeletion,
	"stop_before_delete":  stopBeforeDeletion,
	"ids_return":          idsReturn,
	"large_payloads":      largePayloads,
	"idle":                idle,
	"closed_scheduler":    closedScheduler,
	"stored_form":         storedForm,
	"mistyped_job":        mistypedJob,
	"newest_wins":         newestWins,
	"two_schedulers":      twoSchedulers,
	"autocommit":          withoutAutocommit,
	"creation":            creation,
	"own_migration":       ownMigration,
	"uncommitted_reads":   uncommittedReads,
	"caller":              caller,
	"signal_rows":         signalRows,
	"signal_removal":      signalRemoval,
	"void_rows":           voidRows,
	"void_read_rows":      voidReadRows,
	"cancel_rows":         cancelRows,
	"stuck_rows":          stuckRows,
	"serializable":        serializable,
	"tenant":              tenant,
	"without_statistics":  withoutStatistics,
}

var mail = chronos.Job{ID: "mail"}

func commitAndRollback(p *service) {
	type Mail struct{ To string }
	sent := make(chan Mail, 3)
	chronos.Define(p.s, mail, func(_ context.Context, _ chronos.Execution, m Mail) error {
		sent <- m
		return nil
	})
	typed := outbox.For[Mail](p.box, "mail")
	tx := p.begin()
	p.must(typed.Trigger(p.Context(), tx, Mail{"nobody"}, chronos.TriggerRequest{}))
	p.must(tx.Rollback())
	p.want("an empty backlog", p.backlog(), outbox.Backlog{})
	tx = p.begin()
	p.must(typed.Trigger(p.Context(), tx, Mail{"AT&T 😀"}, chronos.TriggerRequest{Group: "Kunde/😀 "}))
	p.must(tx.Commit())

	p.relay() // before the job exists, as at a first start
	go func() { _ = p.s.Run(p.Context()) }()
	p.want("the mail", <-sent, Mail{"AT&T 😀"})
	p.awaitRows(0, 0)
	items := p.items("mail")
	p.want("items and group", []any{len(items), items[0].Group}, []any{1, "Kunde/😀 "})
}

// The job would skip the second of two direct calls.
func enqueue(p *service) {
	sent := make(chan string, 3)
	chronos.Define(p.s, chronos.Job{ID: "mail", TriggerOverlap: chronos.OverlapSkip}, func(_ context.Context, _ chronos.Execution, to string) error {
		sent <- to
		return nil
	})
	typed := outbox.For[string](p.box, "mail")
	tx := p.begin()
	p.must(typed.Enqueue(p.Context(), tx, "nobody"))
	p.must(tx.Rollback())
	tx = p.begin()
	p.must(typed.Enqueue(p.Context(), tx, "ada"))
	p.must(typed.Enqueue(p.Context(), tx, "bob"))
	p.must(tx.Commit())

	p.relay()
	go func() { _ = p.s.Run(p.Context()) }()
	first, second := <-sent, <-sent
	p.want("the mails", min(first, second)+" "+max(first, second), "ada bob")
	p.awaitRows(0, 0)
	p.want("items", len(p.items("mail")), 2)
}

func fields(p *service) {
	p.put(chronos.Job{ID: "mail", Payload: []byte("the job's")})
	tomorrow := time.Now().Add(24 * time.Hour)
	p.commitRequests("mail",
		chronos.TriggerRequest{Note: "all", Group: "a", Key: "k", At: tomorrow, Payload: []byte("\x00\xff"), MaxAttempts: 7, Timeout: time.Minute},
		chronos.TriggerRequest{Note: "same key", Group: "a", Key: "k"},
		chronos.TriggerRequest{Note: "not unique", Group: "a", Unique: true},
		chronos.TriggerRequest{Note: "replaced", Group: "b", Replace: true, At: tomorrow},
		chronos.TriggerRequest{Note: "empty", Group: "b", Replace: true, At: tomorrow.Add(time.Hour), MaxDelay: time.Minute, Payload: []byte{}},
		chronos.TriggerRequest{Note: "none", Group: "c"},
	)
	p.relay()
	p.awaitRows(0, 0)
	p.want("items", p.notes("mail"), "all empty none")
	var got []string
	for _, x := range p.items("mail") {
		payload, err := p.s.Payload(p.Context(), x.ID)
		p.must(err)
		got = append(got, fmt.Sprintf("%t %t %q %d %v", x.At.Equal(tomorrow), x.HasPayload, payload, x.MaxAttempts, x.Timeout))
	}
	p.want("fields", got, []string{`true true "\x00\xff" 7 1m0s`, `true true "" 0 0s`, `false false "" 0 0s`})
	p.want("log", p.log, "")
}

func lateRows(p *service) {
	p.put(chronos.Job{ID: "code", Expires: time.Hour}, chronos.Job{ID: "alert", StartDeadline: time.Hour}, mail)
	for _, job := range []string{"code", "alert", "mail"} {
		p.commit(job, "a1")
	}
	p.exec(fmt.Sprint("UPDATE {table} SET written_at = written_at - ", int64(10*time.Hour)))
	p.commit("code", "a2")
	p.commit("mail", "a2")
	p.exec(fmt.Sprint("UPDATE {table} SET written_at = written_at + ", int64(20*time.Hour), " WHERE job = 'mail'")) // a clock that is ahead
	p.want("the age, in hours", p.backlog().Age.Truncate(time.Hour).Hours(), 10)
	stop := p.relay()
	p.awaitRows(0, 0)
	codes := p.items("code")
	p.want("codes", []any{codes[0].Status, codes[0].Reason, codes[1].Status}, "[missed expired pending]")
	p.want("alert", p.items("alert")[0].Status, chronos.StatusMissed)
	for _, x := range p.items("mail") {
		p.want("it waits for the writer's clock", x.At.After(time.Now()), false)
	}
	p.awaitLog("status=missed count=2")
	p.commitRequests("code", chronos.TriggerRequest{At: time.Now().Add(-2 * time.Hour)})
	p.awaitRows(0, 0)
	p.want("lines within a minute", strings.Count(p.log.String(), "\n"), 1)
	stop()
	p.awaitLog("status=missed count=1")
}

func policies(p *service) {
	p.put(mail, chronos.Job{ID: "buffered", Overlap: chronos.OverlapBufferOne}, chronos.Job{ID: "newest", Overlap: chronos.OverlapCancelOther},
		chronos.Job{ID: "parallel", TriggerOverlap: chronos.OverlapTerminateOther, Parallel: 2}, chronos.Job{ID: "asked"})
	for _, job := range []string{"mail", "buffered", "newest", "parallel"} {
		p.commit(job, "-1", "-2", "-3", "a1", "a2")
	}
	skip := chronos.TriggerRequest{Overlap: chronos.OverlapSkip, Key: "second"}
	p.commitRequests("asked", chronos.TriggerRequest{}, skip, skip)
	p.relay()
	p.awaitRows(0, 0)
	for job, want := range map[string]string{
		"mail":     "[pending pending pending pending pending]",
		"buffered": "[pending pending pending pending pending]",
		"newest":   "[canceled canceled pending canceled pending]",
		"parallel": "[pending pending pending terminated pending]",
		"asked":    "[pending skipped]",
	} {
		var got []chronos.Status
		for _, x := range p.items(job) {
			got = append(got, x.Status)
		}
		p.want(job, got, want)
	}
	p.awaitLog(`taken their place" table=policies count=1 last_job=asked`)
}

// The open transaction has the lowest ID, and must neither hold up the others nor be passed over.
func slowTransaction(p *service) {
	if p.dialect == outbox.SQLite {
		p.Skip("it has one writer at a time")
	}
	p.put(mail)
	p.relay()
	first := p.begin()
	p.write(first, "mail", "a-slow")
	p.commit("mail", "a1", "b1")
	p.commit("missing", "a1")
	last := p.begin()
	p.write(last, "mail", "c-rolled-back")
	p.awaitRows(1, 1)

	// It commits in the middle of a pass, which must not hold a row because of it.
	var commit sync.Once
	p.watch(func(query string) (err error) {
		if strings.Contains(query, "min(id)") {
			commit.Do(func() { err = first.Commit() })
		}
		if strings.HasPrefix(query, "UPDATE") {
			p.Errorf("a row is held")
		}
		return err
	})
	p.commit("mail", "a2")
	p.await("the slow row", func() bool { return len(p.items("mail")) == 4 })
	p.commit("mail", "a3")
	p.must(last.Rollback())
	p.awaitRows(1, 1)
	p.want("items", p.notes("mail"), "a1 a2 a-slow a3 b1")
}

func manyRelays(p *service) {
	p.put(mail)
	a, b := numbered("a", 700), numbered("b", 700)
	tx := p.begin()
	for i := range a {
		p.write(tx, "mail", a[i], b[i])
	}
	for range 3 {
		p.relay()
	}
	p.must(tx.Commit())
	p.awaitRows(0, 0)
	p.want("items", p.notes("mail"), strings.Join(append(a, b...), " "))
	p.want("it suspects another scheduler", strings.Contains(p.log.String(), "somebody else"), false)
}

// More than a page of held rows is in front of the others.
func missingJob(p *service) {
	p.put(mail)
	held := numbered("a", 600)
	p.commit("later", held...)
	p.commit("mail", "a1", "-1")
	p.relay()
	p.awaitRows(600, 600)
	p.want("the other job", p.notes("mail"), "-1 a1")
	var why string
	p.must(p.db.QueryRowContext(p.Context(), "SELECT max(last_error) FROM "+p.table).Scan(&why))
	p.want("the error", why, "outbox: the job does not exist")
	p.awaitLog(`the scheduler does not store rows of a job`)
	p.wantNoWrites()

	// The sweep is stopped, so a fresh row finds its job while the earlier ones are still held.
	p.watch(failSweeps)
	p.letRelayLook()
	p.put(chronos.Job{ID: "later"})
	p.commit("later", append(numbered("b", 9), "a-last", "-1")...)
	p.awaitRows(601, 601)
	others := strings.Join(numbered("b", 9), " ")
	p.want("meanwhile", p.notes("later"), "-1 "+others)
	p.before.Store(nil)
	p.awaitRows(0, 0)
	p.want("items", p.notes("later"), "-1 "+strings.Join(held, " ")+" a-last "+others)
	p.awaitLog(`the held rows of a job are gone" table=missing_job job=later`)
	p.want("lines about its beginning", strings.Count(p.log.String(), "does not store rows"), 1)
}

// wantNoWrites lets the relay look several times.
func (p *service) wantNoWrites() {
	p.watch(func(query string) error {
		if !strings.HasPrefix(query, "SELECT") {
			p.Errorf("the relay writes: %.100s", query)
		}
		return nil
	})
	before := p.s.Status().AppliedIndex
	p.letRelayLook()
	p.want("the scheduler's log", p.s.Status().AppliedIndex, before)
	p.before.Store(nil)
}

func damagedRow(p *service) {
	p.put(mail)
	p.commit("mail", "a1", "a2", "-1", "b1")
	behind := numbered("a-", 600)
	p.commit("mail", behind...)
	p.commit("mail", "-2", "b2")
	p.exec(`UPDATE {table} SET request = '{"max_attempts":-1}' WHERE id = 2`)
	p.exec(`UPDATE {table} SET request = 'ü' WHERE id = 3`)
	p.relay()
	p.awaitRows(602, 602)
	p.letRelayLook()
	p.want("the others", p.notes("mail"), "-2 a1 b1 b2")
	p.awaitLog("job=mail row=2")

	// Each lane has to search the long line only once.
	p.commit("mail", "a-new")
	p.awaitRows(603, 603)
	p.letRelayLook()
	var searches atomic.Int64
	p.watch(func(query string) error {
		if strings.Contains(query, "min(id)") && strings.Contains(query, "version") {
			searches.Add(1)
		}
		return nil
	})
	p.commit("mail", "a-newer")
	p.awaitRows(604, 604)
	p.want("searches for fresh rows", searches.Load(), 0)
	behind = append(behind, "a-new", "a-newer")

	p.exec("DELETE FROM {table} WHERE id = 2")
	p.awaitRows(1, 1)
	p.want("after its deletion", p.notes("mail"), "-2 a1 "+strings.Join(behind, " ")+" b1 b2")
}

// Without a node, the scheduler refuses the first row, and would take the second.
func everyNode(p *service) {
	p.put(chronos.Job{ID: "flush", Placement: chronos.Placement{EveryNode: true}})
	p.commitRequests("flush", chronos.TriggerRequest{Group: "a", Note: "now"}, chronos.TriggerRequest{Group: "a", Note: "later", At: time.Now().Add(time.Hour)})
	p.relay()
	p.awaitRows(2, 2)
	p.want("items", p.notes("flush"), "")
	p.must(p.s.Handle("h", func(context.Context, chronos.Execution) error { return nil }))
	go func() { _ = p.s.Run(p.Context()) }()
	p.awaitRows(0, 0)
	p.want("with a node", p.notes("flush"), "now later")
}

func newerRow(p *service) {
	p.put(mail)
	p.commit("mail", "a1", "a2", "a3", "b1", "-1", "-2")
	p.put(chronos.Job{ID: "bill"})
	p.commit("bill", numbered("a", 9)...)
	p.exec("UPDATE {table} SET version = 4 WHERE id IN (2, 5)")
	p.relay()
	p.awaitRows(3, 1)
	p.awaitLog("a newer release has written rows")
	p.wantNoWrites()
	p.want("items", p.notes("mail"), "-2 a1 b1")
	p.exec("DELETE FROM {table} WHERE version = 4 AND held = 0") // as its relay does
	p.awaitRows(0, 0)
	p.want("afterwards", p.notes("mail"), "-2 a1 a3 b1")
	p.awaitLog("the rows of a newer release are gone")
}

func failDeletions(query string) error {
	if strings.HasPrefix(query, "DELETE") {
		return errors.New("read-only")
	}
	return nil
}

func failedDeletion(p *service) {
	p.put(mail, chronos.Job{ID: "bill"})
	p.commit("mail", "a1")
	p.commit("bill", "b1")
	p.watch(failDeletions)
	stop := p.relay()
	p.awaitLog("the database fails")
	p.must(p.s.DeleteWith(p.Context(), "bill", chronos.DeleteOptions{Erase: true})) // its key is gone, so a repeat would bring it back
	p.put(chronos.Job{ID: "bill"})
	p.letRelayLook()
	p.want("items", p.notes("mail")+p.notes("bill"), "a1")
	p.before.Store(nil)
	p.awaitRows(0, 0)
	p.awaitLog("the database works again")
	p.want("lines", strings.Count(p.log.String(), "\n"), 2)

	// A relay dies before its deletion.
	p.watch(failDeletions)
	p.commit("mail", "a2")
	p.await("the item", func() bool { return len(p.items("mail")) == 2 })
	stop()
	p.before.Store(nil)
	p.want("rows", p.backlog().Rows, 1)
	p.relay()
	p.awaitRows(0, 0)
	p.want("after the next relay", p.notes("mail"), "a1 a2")
}

func stopBeforeDeletion(p *service) {
	p.put(mail)
	p.commit("mail", "a1")
	var hasFailed atomic.Bool
	p.watch(func(query string) error {
		if err := failDeletions(query); err != nil && !hasFailed.Swap(true) {
			return err
		}
		return nil
	})
	stop := p.relay()
	p.await("the first deletion", hasFailed.Load)
	stop()
	p.want("rows", p.backlog().Rows, 0)
}

// The database is restored while a relay has a page, and a new row gets the ID of an old one.
func idsReturn(p *service) {
	p.put(mail)
	p.commit("mail", "a1")
	p.watch(failDeletions)
	p.relay()
	p.await("the item", func() bool { return len(p.items("mail")) == 1 })
	p.exec("DROP TABLE {table}")
	_, err := outbox.New(p.Context(), p.db, p.options())
	p.must(err)
	p.commit("mail", "a2")
	p.before.Store(nil)
	p.awaitRows(0, 0)
	p.want("items", p.notes("mail"), "a1 a2")
}

func largePayloads(p *service) {
	p.put(mail)
	payload := bytes.Repeat([]byte{0, 1, 0xff, '\'', '\\'}, 200_000)
	for range 9 {
		p.commitRequests("mail", chronos.TriggerRequest{Payload: payload})
	}
	var pages atomic.Int64
	p.watch(func(query string) error {
		if strings.Contains(query, "request, payload, written_at") {
			pages.Add(1)
		}
		return nil
	})
	p.relay()
	p.awaitRows(0, 0)
	p.want("they come in several pages", pages.Load() > 1, true)
	items := p.items("mail")
	got, err := p.s.Payload(p.Context(), items[8].ID)
	p.want("items, and the last payload", []any{len(items), bytes.Equal(got, payload), err}, []any{9, true, nil})
}

func idle(p *service) {
	p.put(mail)
	p.relay()
	p.relay()
	p.wantNoWrites()
	p.want("log", p.log, "")
}

func closedScheduler(p *service) {
	p.put(mail)
	p.commit("mail", "a1")
	p.watch(func(query string) error {
		if strings.Contains(query, "min(id)") {
			return p.s.Close()
		}
		return nil
	})
	box, err := outbox.New(p.Context(), p.watchedDB(), p.options())
	p.must(err)
	p.want("Run", box.Run(p.Context(), p.s), chronos.ErrClosed)
	p.awaitRows(1, 0)
	p.want("log", p.log, "")
}

// The files are what version 1 has stored. They never change; a new version gets its own.
func storedForm(p *service) {
	p.put(mail)
	p.exec("DROP TABLE {table}")
	script, err := os.ReadFile("testdata/version1_" + string(p.dialect) + ".sql")
	p.must(err)
	p.apply(string(script))
	p.commit("mail", "a-new")
	p.relay()
	p.awaitRows(0, 0)
	var got []string
	for _, x := range p.items("mail") {
		payload, err := p.s.Payload(p.Context(), x.ID)
		p.must(err)
		if x.Note != "a-new" {
			got = append(got, fmt.Sprintln(x.Group, x.Key, x.At.UTC().Format(time.RFC3339), x.MaxAttempts, x.Timeout, x.Note, x.HasPayload, string(payload)))
		}
	}
	slices.Sort(got)
	p.want("items", strings.Join(got, ""), `a outbox:TOKEN1 2024-01-01T00:00:00Z 0 0s  true {"To":"ada"}
b key 2200-01-02T03:04:05Z 3 1m0s note false 
c outbox:TOKEN3 2024-01-01T00:00:00Z 0 0s  true 
`)
}

// apply executes the statements of a script.
func (p *service) apply(script string) {
	for statement := range strings.SplitSeq(strings.TrimSuffix(script, ";\n"), ";\n") {
		_, err := p.db.ExecContext(p.Context(), statement)
		p.must(err)
	}
}

func creation(p *service) {
	o := p.options()
	for _, o.Table = range []string{"order", map[outbox.Dialect]string{outbox.SQLite: "main", outbox.PostgreSQL: "public", outbox.MySQL: p.mysqlSchema()}[p.dialect] + ".group"} {
		var starts sync.WaitGroup
		for range 4 {
			starts.Go(func() {
				if _, err := outbox.New(p.Context(), p.db, o); err != nil {
					p.Error(err)
				}
			})
		}
		starts.Wait()
	}
	p.table = o.Table
	var err error
	p.box, err = outbox.New(p.Context(), p.db, o)
	p.must(err)
	p.commit("mail", "a1")
	p.relay()
	p.awaitRows(1, 1)
	p.put(mail)
	p.awaitRows(0, 0)

	p.apply("CREATE TABLE of_another_program (id INTEGER, job TEXT)")
	_, err = outbox.New(p.Context(), p.db, outbox.Options{Dialect: p.dialect, Table: "of_another_program"})
	p.want("New fails on another table", err != nil, true)
	for _, dialect := range []outbox.Dialect{outbox.SQLite, outbox.PostgreSQL, outbox.MySQL} {
		_, err = outbox.New(p.Context(), p.db, outbox.Options{Dialect: dialect, Table: "as_" + string(dialect)})
		p.want("New works as "+string(dialect), err == nil, dialect == p.dialect)
	}
}

func (p *service) mysqlSchema() string {
	config, err := mysql.ParseDSN(p.source)
	if err != nil {
		return ""
	}
	return config.DBName
}

// The program has only the rights that Options.Schema names.
func ownMigration(p *service) {
	p.exec("DROP TABLE {table}")
	schema, err := p.options().Schema()
	p.must(err)
	p.apply(schema)
	switch p.dialect {
	case outbox.PostgreSQL:
		p.apply("CREATE USER limited PASSWORD 'limited';\nGRANT SELECT, INSERT, UPDATE, DELETE ON own_migration TO limited")
		p.source += " user=limited password=limited"
	case outbox.MySQL:
		p.apply("CREATE USER limited@'127.0.0.1';\nGRANT SELECT, INSERT, UPDATE, DELETE ON own_migration TO limited@'127.0.0.1'")
		config, err := mysql.ParseDSN(p.source)
		p.must(err)
		config.User = "limited"
		config.Passwd = ""
		p.source = config.FormatDSN()
	}
	p.db = p.open(p.source)
	p.box, err = outbox.New(p.Context(), p.db, p.options())
	p.must(err)
	p.commit("mail", "a1")
	p.relay()
	p.awaitRows(1, 1)
	p.put(mail)
	p.awaitRows(0, 0)
	_, err = outbox.New(p.Context(), p.db, outbox.Options{Dialect: p.dialect, Table: "not_migrated"})
	p.want("it can create a table", err == nil, p.dialect == outbox.SQLite)
}

func uncommittedReads(p *service) {
	if p.dialect != outbox.MySQL {
		p.Skip("only MySQL reads what is not committed")
	}
	config, err := mysql.ParseDSN(p.source)
	p.must(err)
	config.Params = map[string]string{p.isolationVariable(): "'READ-UNCOMMITTED'"}
	p.source = config.FormatDSN()
	p.put(mail)
	tx := p.begin()
	p.write(tx, "mail", "a-rolled-back")
	p.commit("mail", "a1", "b1")
	p.cancel(tx, "mail", "b")
	p.relay()
	p.await("the first item", func() bool { return len(p.items("mail")) > 0 })
	n, err := p.s.CancelGroup(p.Context(), "mail", "a")
	p.want("canceled", []any{n, err}, "[1 <nil>]")
	p.must(tx.Rollback())
	p.awaitRows(0, 0)
	p.want("items", p.states("mail"), "a1:canceled b1:pending")
}

// isolationVariable returns the name that this server has for the isolation of a connection.
func (p *service) isolationVariable() (name string) {
	query := "SHOW VARIABLES WHERE variable_name IN ('tx_isolation', 'transaction_isolation')"
	p.must(p.db.QueryRowContext(p.Context(), query).Scan(&name, new(string)))
	return name
}

func failSweeps(query string) error {
	if strings.Contains(query, "held = 1 AND id >") {
		return errors.New("not now")
	}
	return nil
}

// A held row without a group must not come late, and end the item of a newer one.
func newestWins(p *service) {
	p.commit("newest", "-old")
	p.relay()
	p.awaitRows(1, 1)
	p.watch(failSweeps)
	p.letRelayLook()
	p.put(chronos.Job{ID: "newest", Overlap: chronos.OverlapCancelOther})
	p.commit("newest", "-new")
	p.awaitRows(2, 2)
	p.before.Store(nil)
	p.awaitRows(0, 0)
	items := p.items("newest")
	p.want("items", []any{items[0].Note, items[0].Status, items[1].Status}, "[-old canceled pending]")
}

func twoSchedulers(p *service) {
	p.put(mail)
	p.commit("mail", "a1")
	p.watch(failDeletions)
	p.relay()
	p.await("the item", func() bool { return len(p.items("mail")) == 1 })
	p.before.Store(nil)
	p.awaitRows(0, 0)
	p.want("it suspects another scheduler", strings.Contains(p.log.String(), "somebody else"), false)

	p.watch(func(query string) (err error) {
		if failDeletions(query) != nil {
			_, err = p.db.ExecContext(p.Context(), "DELETE FROM "+p.table) // as the relay of another scheduler does
		}
		return err
	})
	p.commit("mail", "a2")
	p.awaitLog("somebody else has deleted rows")
}

func withoutAutocommit(p *service) {
	if p.dialect != outbox.MySQL {
		p.Skip("only MySQL has that option")
	}
	config, err := mysql.ParseDSN(p.source)
	p.must(err)
	config.Params = map[string]string{"autocommit": "0"}
	_, err = outbox.New(p.Context(), p.open(config.FormatDSN()), p.options())
	rig.WantField(p.T, err, "db")
}

// These are the repairs of the manual.
func mistypedJob(p *service) {
	p.put(mail)
	p.commit("mial", "a1", "b1", "a2")
	p.relay()
	p.awaitRows(3, 3)
	p.exec("DELETE FROM {table} WHERE item_group = 'b'")
	p.exec("UPDATE {table} SET job = 'mail' WHERE job = 'mial'")
	p.awaitRows(0, 0)
	p.want("items", p.notes("mail"), "a1 a2")
}
