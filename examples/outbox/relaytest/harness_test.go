package relaytest

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testdb"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
	"github.com/chronos-go/chronos/outbox"
)

func TestMain(m *testing.M) {
	testquick.Prepare()
	m.Run()
}

// A database is a server that all tests share. Each has a table of its own.
type database struct {
	dialect        outbox.Dialect
	driver, source string
}

func sqliteFile(t *testing.T) string {
	return "file:" + filepath.Join(t.TempDir(), "shop.db") + "?_txlock=immediate&_pragma=busy_timeout(20000)"
}

// The tests mostly wait, so they all run at once, whatever -parallel says.
func TestRelay(t *testing.T) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, dialect := range []outbox.Dialect{outbox.SQLite, outbox.PostgreSQL, outbox.MySQL} {
		all.Go(func() {
			t.Run(string(dialect), func(t *testing.T) {
				d := database{dialect: dialect, driver: "sqlite"}
				switch dialect {
				case outbox.PostgreSQL:
					d = database{dialect, "pgx", testdb.Postgres(t)}
				case outbox.MySQL:
					d = database{dialect, "mysql", testdb.MySQL(t)}
				}
				var tests sync.WaitGroup
				defer tests.Wait()
				for name, test := range scenarios {
					tests.Go(func() { t.Run(name, func(t *testing.T) { test(newService(t, d, name)) }) })
				}
			})
		})
	}
}

// A service has an outbox and a scheduler. Neither runs at first.
type service struct {
	*testing.T
	database
	db    *sql.DB // the program's own
	table string
	box   *outbox.Outbox
	s     *chronos.Scheduler
	log   *rig.SafeBuffer
	poll  time.Duration
	// restarts says that the test closes schedulers whose relays run.
	restarts bool

	// before is called before each statement of the relays, and can fail it.
	before     atomic.Pointer[func(query string) error]
	statements atomic.Int64
	awaited    atomic.Pointer[awaitedQuery]
}

func newService(t *testing.T, d database, table string) *service {
	if d.dialect == outbox.SQLite {
		d.source = sqliteFile(t) + "&_pragma=journal_mode(WAL)"
	}
	p := &service{T: t, database: d, table: table, log: &rig.SafeBuffer{}}
	p.db = p.open(d.source)
	var err error
	p.box, err = outbox.New(t.Context(), p.db, p.options())
	p.must(err)
	p.s = p.newScheduler()
	return p
}

// newSimulated returns a service on a fake clock.
func newSimulated(t *testing.T, s *chronos.Scheduler) *service {
	d := database{outbox.SQLite, "sqlite", sqliteFile(t) + "&_pragma=journal_mode(WAL)&_pragma=synchronous(off)"}
	p := &service{T: t, database: d, table: "chronos_outbox", log: &rig.SafeBuffer{}, s: s, restarts: true}
	p.db = p.open(d.source)
	var err error
	p.box, err = outbox.New(t.Context(), p.db, p.options())
	p.must(err)
	return p
}

func (p *service) options() outbox.Options {
	return outbox.Options{Dialect: p.dialect, Table: p.table, Poll: p.poll, Logger: slog.New(slog.NewTextHandler(p.log, nil))}
}

func (p *service) newScheduler() *chronos.Scheduler {
	s, err := rig.New(p.T, chronos.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler)})
	p.must(err)
	p.Cleanup(func() { p.must(s.Close()) })
	return s
}

func (p *service) open(source string) *sql.DB {
	db, err := sql.Open(p.driver, source)
	p.must(err)
	p.Cleanup(func() { p.must(db.Close()) })
	return db
}

func (p *service) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// relay starts a relay whose statements the test can watch, and returns its end.
func (p *service) relay() (stop func()) { return p.run(p.watchedBox(), p.s) }

func (p *service) watchedBox() *outbox.Outbox {
	box, err := outbox.New(p.Context(), p.watchedDB(), p.options())
	p.must(err)
	return box
}

func (p *service) run(box *outbox.Outbox, s *chronos.Scheduler) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	ended := make(chan error)
	go func() { ended <- box.Run(ctx, s) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; !errors.Is(err, chronos.ErrClosed) || !p.restarts {
			p.must(err)
		}
	})
	p.Cleanup(stop)
	return stop
}

func (p *service) watchedDB() *sql.DB {
	db := sql.OpenDB(watchedDriver{p})
	p.Cleanup(func() { p.must(db.Close()) })
	return db
}

// watchedDriver hides all of a connection but Prepare, so that each statement passes there.
type watchedDriver struct{ *service }

func (d watchedDriver) Driver() driver.Driver { return d.db.Driver() }

func (d watchedDriver) Connect(context.Context) (driver.Conn, error) {
	conn, err := d.Driver().Open(d.source)
	return watchedConn{conn, d.service}, err
}

type watchedConn struct {
	driver.Conn
	p *service
}

func (c watchedConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	return c.Conn.(driver.ConnBeginTx).BeginTx(ctx, o)
}

func (c watchedConn) Prepare(query string) (driver.Stmt, error) {
	c.p.statements.Add(1)
	if before := c.p.before.Load(); before != nil {
		if err := (*before)(query); err != nil {
			return nil, err
		}
	}
	stmt, err := c.Conn.Prepare(query)
	if a := c.p.awaited.Load(); a != nil && err == nil && strings.Contains(query, a.text) && c.p.awaited.CompareAndSwap(a, nil) {
		return watchedStmt{stmt, a.after}, nil
	}
	return stmt, err
}

type awaitedQuery struct {
	text  string
	after func()
}

// after has fn called when the next query with a text has been answered.
func (p *service) after(text string, fn func()) { p.awaited.Store(&awaitedQuery{text, fn}) }

type watchedStmt struct {
	driver.Stmt
	after func()
}

func (s watchedStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.Stmt.(driver.StmtQueryContext).QueryContext(ctx, args)
}

func (s watchedStmt) Close() error {
	defer s.after()
	return s.Stmt.Close()
}

// stallNextRead has the next relay that reads rows keep them, from when hasRead is closed until goOn is called.
func (p *service) stallNextRead() (hasRead <-chan struct{}, goOn func()) {
	read, resume := make(chan struct{}), make(chan struct{})
	p.after("payload, written_at", func() {
		close(read)
		<-resume
	})
	return read, func() { close(resume) }
}

func (p *service) watch(before func(query string) error) { p.before.Store(&before) }

// put stores jobs. No node has their handler, so their items stay.
func (p *service) put(jobs ...chronos.Job) {
	for _, job := range jobs {
		job.Handler = "h"
		_, err := p.s.Put(p.Context(), job)
		p.must(err)
	}
}

func (p *service) begin() *sql.Tx {
	tx, err := p.db.BeginTx(p.Context(), nil)
	p.must(err)
	return tx
}

// write writes rows for a job. In a note such as "a1", the letter is the group; "-1" has none.
func (p *service) write(tx *sql.Tx, job string, notes ...string) {
	for _, note := range notes {
		p.must(p.box.Trigger(p.Context(), tx, job, chronos.TriggerRequest{Group: strings.Trim(note[:1], "-"), Note: note}))
	}
}

func (p *service) commit(job string, notes ...string) {
	tx := p.begin()
	p.write(tx, job, notes...)
	p.must(tx.Commit())
}

func (p *service) cancel(tx *sql.Tx, job, group string) {
	p.must(outbox.For[string](p.box, job).Cancel(p.Context(), tx, group))
}

func (p *service) commitCancel(job, group string) {
	tx := p.begin()
	p.cancel(tx, job, group)
	p.must(tx.Commit())
}

func (p *service) commitRequests(job string, requests ...chronos.TriggerRequest) {
	tx := p.begin()
	for _, req := range requests {
		p.must(p.box.Trigger(p.Context(), tx, job, req))
	}
	p.must(tx.Commit())
}

// exec executes a statement, in which {table} stands for the table.
func (p *service) exec(statement string) {
	p.Helper()
	_, err := p.db.ExecContext(p.Context(), strings.ReplaceAll(statement, "{table}", p.table))
	p.must(err)
}

// items returns the items of a job, in the order in which the scheduler has got them.
func (p *service) items(job string) (all []chronos.Execution) {
	for x, err := range p.s.Executions(p.Context(), chronos.Query{Job: job}) {
		p.must(err)
		all = append(all, x)
	}
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b chronos.Execution) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return all
}

// states returns the notes of a job's items with their statuses, sorted.
func (p *service) states(job string) string {
	var all []string
	for _, x := range p.items(job) {
		all = append(all, x.Note+":"+string(x.Status))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// notes returns the notes of a job's items, by group, and in their order within each.
func (p *service) notes(job string) string {
	all := p.items(job)
	slices.SortStableFunc(all, func(a, b chronos.Execution) int { return strings.Compare(a.Group, b.Group) })
	var notes []string
	for _, x := range all {
		notes = append(notes, x.Note)
	}
	return strings.Join(notes, " ")
}

func (p *service) want(what string, got, want any) {
	p.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		p.Errorf("%s: got %.500v, want %.500v", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// await waits for a condition. Only a test that hangs reaches its limit.
func (p *service) await(what string, holds func() bool) {
	p.Helper()
	for limit := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			p.Fatalf("%s does not come; the backlog is %+v, and the log:\n%s", what, p.backlog(), p.log)
		}
	}
}

func (p *service) backlog() outbox.Backlog {
	b, err := p.box.Backlog(p.Context())
	p.must(err)
	return b
}

func (p *service) awaitRows(rows, held int) {
	p.Helper()
	p.await(fmt.Sprint(rows, " rows with ", held, " held"), func() bool {
		b := p.backlog()
		return b.Rows == rows && b.Held == held
	})
}

func (p *service) awaitLog(text string) {
	p.Helper()
	p.await("the line "+text, func() bool { return strings.Contains(p.log.String(), text) })
}

// letRelayLook waits until the relays have made enough statements for a sweep and several looks.
func (p *service) letRelayLook() {
	enough := p.statements.Load() + 25
	p.await("the relay's next looks", func() bool { return p.statements.Load() >= enough })
}

func numbered(group string, n int) (notes []string) {
	for i := range n {
		notes = append(notes, fmt.Sprint(group, i))
	}
	return notes
}
