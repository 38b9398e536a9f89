package outbox

import (
	"reflect"
	"slices"
	"sync"
	"time"
)

// A transaction does not tell when it commits. So after a write, the relays of the same Outbox look for its row at once,
// and then ever more rarely. A commit waits for about a quarter of the time since its transaction's first write.

const (
	// firstLook is the least time between a write and a look, and between two looks.
	firstLook = time.Millisecond
	// shortTransaction is the age from which the time between the looks doubles.
	shortTransaction = time.Second
	// rolledBackAfter is how long after its last write a transaction is given up.
	rolledBackAfter = time.Minute
	// maxOpenWrites is how many transactions are followed. With more, the relay is at work anyway.
	maxOpenWrites = 64
)

// openWrites has the transactions whose rows no relay of this Outbox has seen yet.
type openWrites struct {
	mu     sync.Mutex
	all    []openWrite // by their last writes
	relays []chan struct{}
}

type openWrite struct {
	tx          Tx     // nil stands for all that cannot be compared
	token       string // of its newest row
	first, last time.Time
}

// watch has wake signaled for each new transaction, until stop is called.
func (w *openWrites) watch(wake chan struct{}) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.relays = append(w.relays, wake)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.relays = slices.DeleteFunc(w.relays, func(c chan struct{}) bool { return c == wake })
	}
}

func (w *openWrites) add(tx Tx, token string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.relays) == 0 {
		return
	}
	if !reflect.ValueOf(tx).Comparable() {
		tx = nil
	}
	now := time.Now()
	write := openWrite{tx: tx, token: token, first: now, last: now}
	if i := slices.IndexFunc(w.all, func(o openWrite) bool { return o.tx == tx }); i >= 0 {
		write.first = w.all[i].first // or a transaction that keeps writing would keep the relay busy
		w.all = append(slices.Delete(w.all, i, i+1), write)
		return
	}
	w.all = append(slices.Delete(w.all, 0, max(len(w.all)+1-maxOpenWrites, 0)), write)
	for _, wake := range w.relays {
		signal(wake)
	}
}

// noteSeen forgets the transactions of some rows, and those that are given up.
func (w *openWrites) noteSeen(rows []*row) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = slices.DeleteFunc(w.all, func(o openWrite) bool {
		return time.Since(o.last) > rolledBackAfter || slices.ContainsFunc(rows, func(r *row) bool { return r.token == o.token })
	})
}

// nextLook returns when to look for commits after a look at some time, or latest if that is earlier.
func (w *openWrites) nextLook(looked, latest time.Time) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range w.all {
		age := max(looked.Sub(o.first), 0)
		gap := age
		if age < shortTransaction {
			gap = max(age/4, firstLook)
		}
		if next := o.first.Add(age + gap); next.Before(latest) {
			latest = next
		}
	}
	return latest
}

// signal wakes the receiver of a channel with a buffer of one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
