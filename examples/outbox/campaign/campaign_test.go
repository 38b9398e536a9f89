//go:build campaign

// Package campaign breaks an outbox under load, on SQLite, PostgreSQL and MySQL. Eight writers commit and roll back,
// while the three nodes of a cluster, which all relay, are killed, and the database is restarted. In the end, no row is
// lost, doubled or out of order. Meanwhile the work of some groups is canceled or erased, which must end their earlier
// rows and spare the later ones. Run it with "make outbox".
package campaign

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/outbox"
)

var transactionCount = flag.Int("transactions", 600, "how many transactions each database gets; there is one fault for each hundred")

const (
	roundSize = 100             // transactions
	patience  = 3 * time.Minute // for what has to happen; only a campaign that hangs uses it up
)

func TestMain(m *testing.M) {
	if text := os.Getenv(taskEnv); text != "" {
		fmt.Fprintln(os.Stderr, runTask(text))
		os.Exit(1)
	}
	os.Exit(testleak.Run(m))
}

func TestOutboxUnderFaults(t *testing.T) {
	for _, dialect := range []outbox.Dialect{outbox.SQLite, outbox.PostgreSQL, outbox.MySQL} {
		t.Run(string(dialect), func(t *testing.T) {
			t.Parallel()
			db := startDatabase(t, dialect)
			c := &campaign{T: t, chance: testseed.Rand(t), db: db, writers: newWriters(t, db), cluster: startCluster(t, db.address)}
			t.Cleanup(c.stories.Wait)
			plan := planFaults(c.chance, *transactionCount/roundSize)
			for i, f := range plan {
				size := roundSize
				if i < len(plan)-1 { // stories reach into the next round
					size -= c.startStories()
				}
				c.playRound(f, size)
			}
			c.check()
		})
	}
}

type campaign struct {
	*testing.T
	chance  *rand.Rand
	db      *database
	writers *writers
	cluster *cluster

	stories     sync.WaitGroup
	lastStories [nodeCount]chan struct{} // closed when the newest story of a node has ended

	transactions []*transaction
	removals     []*removal
	mostHeld     int // rows at a time
}

// playRound lets a fault strike in the middle of some transactions, and repairs it.
func (c *campaign) playRound(f fault, size int) {
	round := planTransactions(c.chance, len(c.transactions), size)
	c.transactions = append(c.transactions, round...)
	ended := c.writers.start(round)
	before := size/3 + c.chance.IntN(size/3) // by then, the relays are at work
	c.awaitEnds(ended, before)
	f.strike(c)
	c.cluster.startMissing()
	c.awaitEnds(ended, size-before)
	for _, tx := range round {
		if tx.err != nil && (!f.hitsDatabase || c.db.server == nil) {
			c.Errorf("transaction %d has failed in a round of %q: %v", tx.id, f.name, tx.err)
		}
	}
	if c.chance.IntN(4) > 0 { // otherwise the next fault hits relays that are still catching up
		c.awaitEmptyOutbox()
	}
}

func (c *campaign) awaitEnds(ended <-chan struct{}, count int) {
	for range count {
		select {
		case <-ended:
		case <-time.After(patience):
			c.Fatal("the writers hang")
		}
	}
}

func (c *campaign) awaitEmptyOutbox() {
	c.awaitBacklog("an empty outbox", func(b outbox.Backlog) bool { return b.Rows == 0 })
}

func (c *campaign) awaitBacklog(what string, isReached func(outbox.Backlog) bool) {
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		backlog, err := c.db.box.Backlog(c.Context()) // it may meet a connection to a server that is gone
		c.mostHeld = max(c.mostHeld, backlog.Held)
		if err == nil && isReached(backlog) {
			return
		}
		if time.Now().After(deadline) {
			c.Fatalf("waited in vain for %s: %+v, %v", what, backlog, err)
		}
	}
}

// finish waits until all work is done.
func (c *campaign) finish() history {
	c.stories.Wait()
	c.awaitEmptyOutbox()
	return history{transactions: c.transactions, committed: c.db.committed(), removals: c.removals, items: c.cluster.finishedItems(), calls: c.cluster.handlerCalls()}
}

// check judges the campaign. On a busy machine, few calls are binding, so it may first play further stories.
func (c *campaign) check() {
	h := c.finish()
	for extra := 0; extra < 5 && !provesEnough(h.effects()); extra++ {
		c.startStories()
		h = c.finish()
	}
	for claim, cases := range h.violations() {
		c.Errorf("%s: %d cases, such as %q", claim, len(cases), cases[:min(len(cases), 3)])
	}
	n := h.count()
	c.Logf("%d transactions: %d committed, %d rolled back, %d broken before their commit; %d commits without an answer, %d of them in effect; %d slow ones overtaken",
		len(h.transactions), len(h.committed), n.rolledBack, n.broken, n.unanswered, n.unansweredInEffect, n.overtaken)
	c.Logf("%d nodes killed, %d restarts of the database, at most %d rows held; %d items, %d handler calls",
		c.cluster.kills, c.db.restarts, c.mostHeld, len(h.items), len(h.calls))
	effects := h.effects()
	for _, w := range ways {
		c.Logf("%s has made %d rows void, stopped %d items, and had %d later rows to spare", w, effects[w].void, effects[w].stopped, effects[w].later)
	}
	c.Logf("%d calls: %d repeated, %d not binding because the database may not have answered", len(h.removals), n.repeated, n.notBinding)
	if !provesEnough(effects) {
		c.Error("a way of taking work back has missed a kind of row, so the campaign proves too little")
	}
	if len(h.items) == 0 || n.rolledBack == 0 || (n.overtaken == 0 && c.db.server != nil) { // SQLite has one writer at a time
		c.Error("the campaign has missed a kind of transaction, so it proves too little")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
