//go:build campaign

package campaign

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const writerCount = 8

// Both jobs have groups with the same names.
var jobs = []string{"mail", "bill"}

type transaction struct {
	id, writer int
	rows       []row
	pause      time.Duration // before it begins
	isSlow     bool          // it stays open while relays pass later rows
	rollsBack  bool

	// What has happened. The moments are readings of one counter, and 0 if the step has not succeeded.
	began, wrote, committing, committed int64
	err                                 error
}

type row struct {
	name       string // the payload and the note of its item
	job, group string
	key        string
	isDelayed  bool // its time never comes, so only a removal ends its item
	cancels    bool // it is a cancel row, and has no item
}

// planTransactions returns transactions with the IDs from first on.
func planTransactions(chance *rand.Rand, first, count int) (plan []*transaction) {
	for id := first; id < first+count; id++ {
		tx := &transaction{id: id, writer: id % writerCount, pause: upTo(chance, 60*time.Millisecond), isSlow: chance.IntN(30) == 0, rollsBack: chance.IntN(5) == 0}
		rowCount := 1
		if chance.IntN(3) == 0 {
			rowCount = 2 + chance.IntN(5)
		}
		for range rowCount {
			tx.rows = append(tx.rows, planRow(chance, tx))
		}
		plan = append(plan, tx)
	}
	return plan
}

func (tx *transaction) nextName() string { return fmt.Sprintf("%d.%d", tx.id, len(tx.rows)) }

// planRow returns the next row of a transaction.
func planRow(chance *rand.Rand, tx *transaction) row {
	r := row{name: tx.nextName(), job: jobs[chance.IntN(len(jobs))]}
	switch chance.IntN(5) {
	case 0: // no group
	case 1, 2:
		r.group = fmt.Sprint("shared/", chance.IntN(3))
	default:
		r.group = fmt.Sprint("writer/", tx.writer)
	}
	if chance.IntN(10) == 0 {
		r.key = "own/" + r.name
	}
	return r
}
