//go:build campaign

package campaign

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A way is how a program takes back the work of a group.
type way string

const (
	byCancel   way = "Cancel"
	byEndGroup way = "EndGroup"
	byErase    way = "Erase"
	byRow      way = "a cancel row"
)

var ways = [...]way{byCancel, byEndGroup, byErase, byRow}

// A story is the life of one customer, whose work is taken back in the middle. Each has a group of its own, because a
// second erasure would hide what the first has missed, and would excuse the loss of later rows.
type story struct {
	node          int
	before, after *transaction
	beside        *transaction // overlaps the middle; nil in most stories

	// The middle is one of these.
	removal   *removal
	canceling *transaction
}

// A removal is a call of Cancel, EndGroup or Erase, which is repeated until it succeeds.
type removal struct {
	order
	pause time.Duration // before it, so that a relay may be anywhere with the rows

	// What has happened. The moments are like those of a transaction.
	began, returned int64 // the try that has succeeded
	tries           int
	isBinding       bool // the guarantee applies: always for Erase, and for the others if the database has answered
	outcome
}

// planStories gives each node one story of each way. Their transactions have the IDs from first on.
func planStories(chance *rand.Rand, first int) (plan []*story) {
	turn := chance.IntN(nodeCount)
	for node := range nodeCount {
		for _, i := range chance.Perm(len(ways)) {
			// The earlier rows mostly still wait, are in the hands of a relay, or are items.
			pauses := [nodeCount]time.Duration{0, upTo(chance, 80*time.Millisecond), 120 * time.Millisecond}
			s := planStory(chance, first, ways[i], pauses[(turn+node+i)%nodeCount])
			s.node = node
			plan = append(plan, s)
			first += len(s.transactions())
		}
	}
	return plan
}

func planStory(chance *rand.Rand, first int, w way, pause time.Duration) *story {
	job, group := jobs[chance.IntN(len(jobs))], fmt.Sprint("customer/", first)
	add := func(tx *transaction, r row) {
		r.name, r.group = tx.nextName(), group
		if !r.cancels && chance.IntN(10) == 0 {
			r.key = "own/" + r.name
		}
		tx.rows = append(tx.rows, r)
	}
	addItems := func(tx *transaction) *transaction {
		add(tx, row{job: job})
		add(tx, row{job: job, isDelayed: true})
		add(tx, row{job: jobs[chance.IntN(len(jobs))], isDelayed: chance.IntN(2) == 0})
		return tx
	}
	next := func() *transaction {
		first++
		return addItems(&transaction{id: first - 1})
	}

	s := &story{before: next()}
	s.before.pause = upTo(chance, 30*time.Millisecond)
	if chance.IntN(4) == 0 {
		s.beside = next()
		s.beside.isSlow = chance.IntN(2) == 0
	}
	if w == byRow {
		s.canceling = next()
		s.canceling.pause, s.canceling.rollsBack = pause, chance.IntN(5) == 0
		for range 1 + chance.IntN(4)/3 {
			add(s.canceling, row{job: job, cancels: true})
			addItems(s.canceling)
		}
	} else {
		s.removal = &removal{order: order{Way: w, Job: job, Group: group}, pause: pause}
	}
	s.after = next()
	return s
}

func (s *story) transactions() []*transaction {
	all := []*transaction{s.before, s.beside, s.canceling, s.after}
	return slices.DeleteFunc(all, func(tx *transaction) bool { return tx == nil })
}

// startStories plays the stories of each node one by one, after those that it has begun earlier. No round waits for
// them, because their calls wait for the cluster.
func (c *campaign) startStories() (transactions int) {
	plan := planStories(c.chance, len(c.transactions))
	for _, s := range plan {
		c.transactions = append(c.transactions, s.transactions()...)
		transactions += len(s.transactions())
		if s.removal != nil {
			c.removals = append(c.removals, s.removal)
		}
		previous, ended := c.lastStories[s.node], make(chan struct{})
		c.lastStories[s.node] = ended
		c.stories.Go(func() {
			defer close(ended)
			if previous != nil {
				<-previous
			}
			c.play(s)
		})
	}
	return transactions
}

func (c *campaign) play(s *story) {
	var witness witness
	if s.removal != nil {
		witness = c.askDatabase(s.node, s.removal.Way)
	}
	c.transact(s.before)
	if s.beside != nil {
		c.stories.Go(func() { c.transact(s.beside) })
	}
	if s.removal != nil {
		c.remove(s.node, s.removal, witness)
	} else {
		c.transact(s.canceling)
	}
	c.transact(s.after)
}

func (c *campaign) transact(tx *transaction) {
	if c.Context().Err() != nil {
		return
	}
	time.Sleep(tx.pause)
	began := time.Now()
	if tx.err = c.writers.transact(tx); tx.err != nil && c.Context().Err() == nil && (c.db.server == nil || c.db.isWellSince(began)) {
		c.Errorf("transaction %d has failed without a fault of the database: %v", tx.id, tx.err)
	}
}

// A witness says that a process has got all its answers from the database. The zero witness says nothing.
type witness struct {
	process *process
	asked   time.Time
}

// askDatabase is for Cancel and EndGroup, which do not tell whether an earlier silence of the database still lasts. While
// it does, the database is down, or a statement of the node waits for it.
func (c *campaign) askDatabase(node int, w way) witness {
	p, asked := c.cluster.awaitNode(node), time.Now()
	if p == nil || w == byErase {
		return witness{}
	}
	if _, err := p.carryOut(order{AwaitsIdle: true}); err != nil {
		return witness{}
	}
	return witness{p, asked}
}

// vouchesFor reports whether the database has answered a call that has just ended. If that has taken less than a second,
// it cannot have given up, except on SQLite, where a silence shortens the next waits. A pool may hand out connections to
// a dead server for another second.
func (w witness) vouchesFor(p *process, o outcome, db *database) bool {
	if o.AfterSilence && db.server == nil {
		return false
	}
	return w.process == p && o.Took < time.Second && db.isWellSince(w.asked.Add(-time.Second))
}

func (c *campaign) remove(node int, r *removal, w witness) {
	time.Sleep(r.pause)
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		p := c.cluster.awaitNode(node)
		if p == nil {
			return
		}
		var err error
		r.tries++
		r.began = c.writers.clock.Add(1)
		if r.outcome, err = p.carryOut(r.order); err == nil {
			r.returned = c.writers.clock.Add(1)
			r.isBinding = r.Way == byErase || w.vouchesFor(p, r.outcome, c.db)
			return
		}
		if time.Now().After(deadline) {
			c.Errorf("%s of %s keeps failing: %v", r.Way, r.Group, err)
			return
		}
		w = c.askDatabase(node, r.Way)
	}
}
