package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/outbox"
)

// The environment of a process that takes one order, and is killed.
const (
	killAt      = "OUTBOX_KILL" // "before" or "after", and the beginning of a statement
	killNumber  = "OUTBOX_ORDER"
	killDialect = "OUTBOX_DIALECT"
	killSource  = "OUTBOX_SOURCE"
	killDir     = "OUTBOX_DIR"
)

// poll begins the statement with which a relay looks for rows.
const poll = "SELECT id, token"

// TestKill kills a process with kill -9 before and after each statement on the way of an order. The
// trigger is between SELECT and DELETE. After each kill, another process goes on. In the end, each
// order that was committed has one execution and one confirmation, and no other order has any.
func TestKill(t *testing.T) {
	eachDatabase(t, func(t *testing.T, dialect outbox.Dialect, source string) {
		if dialect == outbox.MySQL {
			source += "?interpolateParams=true" // the killer sees no prepared statements
		}
		dir := t.TempDir()
		committed := 0
		for i, statement := range []string{
			"BEGIN", "INSERT INTO chronos_outbox", "INSERT INTO orders", "COMMIT", poll, "SELECT token", "DELETE", "INSERT INTO confirmations",
		} {
			for j, when := range []string{"before ", "after "} {
				kill := exec.CommandContext(t.Context(), os.Args[0])
				kill.Env = append(os.Environ(), killAt+"="+when+statement, killNumber+"="+strconv.Itoa(2*i+j),
					killDialect+"="+string(dialect), killSource+"="+source, killDir+"="+dir)
				out, err := kill.CombinedOutput()
				if err == nil || err.Error() != "signal: killed" {
					t.Fatalf("%s%s: %v\n%s", when, statement, err, out)
				}
				if i > 3 || i == 3 && when == "after " {
					committed++
				}
				if got := recoverOrders(t, dialect, source, dir); got != committed {
					t.Errorf("killed %s%s: %d orders, want %d", when, statement, got, committed)
				}
			}
		}
	})
}

// recoverOrders continues after a kill, and waits until the work is done. It returns how many orders
// there are.
func recoverOrders(t *testing.T, dialect outbox.Dialect, source, dir string) (orders int) {
	t.Helper()
	db, err := sql.Open(drivers[dialect], source)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	s, err := chronos.New(chronos.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p, err := newShop(t.Context(), &database{DB: db, dialect: dialect})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	running := make(chan error, 1)
	go func() { running <- p.work(ctx, s) }()
	count := func(query string) (n int) {
		if err := db.QueryRowContext(t.Context(), query).Scan(&n); err != nil {
			t.Fatal(err)
		}
		return n
	}
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		rows := count(`SELECT count(*) FROM chronos_outbox`) // first, because a row is an item before it goes
		job, err := s.Get(t.Context(), "confirm")
		if err != nil && !errors.Is(err, chronos.ErrNotFound) { // the kill may have come before Run stored the job
			t.Fatal(err)
		}
		orders = count(`SELECT count(*) FROM orders`)
		if err == nil && job.State.Unfinished+job.State.Buffered+job.State.Triggers == 0 && rows == 0 && count(`SELECT count(*) FROM confirmations`) >= orders {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("work is left")
		}
	}
	stop()
	if err := <-running; err != nil && !errors.Is(err, context.Canceled) { // it may not have begun yet
		t.Error(err)
	}
	executions := 0
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "confirm"}) {
		if err != nil || x.Status != chronos.StatusSucceeded {
			t.Errorf("%s: %s, %v", x.ID, x.Status, err)
		}
		executions++
	}
	confirmations := count(`SELECT count(*) FROM confirmations`)
	if texts := count(`SELECT count(DISTINCT text) FROM confirmations`); executions != orders || confirmations != orders || texts != orders {
		t.Errorf("%d orders have %d executions and %d confirmations, %d of them different", orders, executions, confirmations, texts)
	}
	return orders
}

// orderUntilKilled is the process that is killed.
func orderUntilKilled() int {
	err := func() error {
		ctx := context.Background()
		dialect := outbox.Dialect(os.Getenv(killDialect))
		plain, err := sql.Open(drivers[dialect], os.Getenv(killSource))
		if err != nil {
			return err
		}
		k := &killer{driver: plain.Driver()}
		k.when, k.statement, _ = strings.Cut(os.Getenv(killAt), " ")
		s, err := chronos.New(chronos.Options{Dir: filepath.Clean(os.Getenv(killDir))})
		if err != nil {
			return err
		}
		p, err := newShop(ctx, &database{DB: sql.OpenDB(k), dialect: dialect})
		if err != nil {
			return err
		}
		k.opened.Store(true)
		go func() { _ = p.work(ctx, s) }()
		number, err := strconv.Atoi(os.Getenv(killNumber))
		if err != nil {
			return err
		}
		if err := p.order(ctx, order{number, "ada", "a lamp"}); err != nil {
			return err
		}
		k.committed.Store(true)
		time.Sleep(2 * time.Minute)
		return fmt.Errorf("nobody has executed %q", k.statement)
	}()
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// killer opens connections that kill the process before or after a statement.
type killer struct {
	driver          driver.Driver
	when, statement string
	opened          atomic.Bool // before, a transaction only creates or checks the outbox
	committed       atomic.Bool // before, the outbox is empty, and a poll is not on the way of an order
}

func (k *killer) Connect(context.Context) (driver.Conn, error) {
	c, err := k.driver.Open(os.Getenv(killSource))
	return &conn{c, k}, err
}

func (k *killer) Driver() driver.Driver { return k.driver }

// do executes a statement.
func (k *killer) do(statement string, execute func() error) error {
	statement = strings.NewReplacer(`"`, "", "`", "").Replace(statement)                  // each dialect has its quotes
	statement = strings.NewReplacer(" public.", " ", " chronos.", " ").Replace(statement) // and its schema
	here := k.opened.Load() && strings.HasPrefix(statement, k.statement) && (k.committed.Load() || k.statement != poll)
	if here && k.when == "before" {
		killMyself()
	}
	err := execute()
	if here && err == nil {
		killMyself()
	}
	return err
}

func killMyself() {
	if p, err := os.FindProcess(os.Getpid()); err == nil {
		_ = p.Kill()
	}
	select {} // nothing happens until the signal is there
}

type conn struct {
	driver.Conn
	k *killer
}

func (c *conn) CheckNamedValue(v *driver.NamedValue) error {
	if checker, ok := c.Conn.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(v)
	}
	return driver.ErrSkip
}

func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (result driver.Result, err error) {
	err = c.k.do(query, func() error {
		result, err = c.Conn.(driver.ExecerContext).ExecContext(ctx, query, args)
		return err
	})
	return result, err
}

func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (rows driver.Rows, err error) {
	err = c.k.do(query, func() error {
		rows, err = c.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
		return err
	})
	return rows, err
}

func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (t driver.Tx, err error) {
	err = c.k.do("BEGIN", func() error {
		t, err = c.Conn.(driver.ConnBeginTx).BeginTx(ctx, o)
		return err
	})
	return &tx{t, c.k}, err
}

type tx struct {
	driver.Tx
	k *killer
}

func (t *tx) Commit() error { return t.k.do("COMMIT", t.Tx.Commit) }
