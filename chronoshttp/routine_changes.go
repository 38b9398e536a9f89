package chronoshttp

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// The actor does not tell a program's routine calls from those of a person: a program may name itself or its
// customer, and through this API it always has a name. So a routine is recognized by how often it recurs.
const (
	routineGap = 25 * time.Hour // the longest time between two changes of a routine, so that a daily call is one
	// A routine has more changes of one kind than these.
	routineOfOneActor  = 10
	routineOfAllActors = 25
)

// neverRoutine are the kinds of changes that routines must not bury.
var neverRoutine = []chronos.ChangeKind{chronos.ChangeDeployed, chronos.ChangeRestored, chronos.ChangeRecovered}

// foldedChanges lists the readable changes of a query, with only the newest of each routine.
func (c *call) foldedChanges(q chronos.NotableChangeQuery) iter.Seq2[apijson.NotableChange, error] {
	return func(yield func(apijson.NotableChange, error) bool) {
		all, err := c.readFolded(q)
		if err != nil {
			yield(apijson.NotableChange{}, err)
		}
		for _, change := range all {
			isOnPage := q.After == "" || change.ID < q.After // IDs sort by time
			if isOnPage && !yield(*change, nil) {
				return
			}
		}
	}
}

// readFolded folds the whole list of a query, because a routine reaches across its pages. The scheduler limits the
// length of that list.
func (c *call) readFolded(q chronos.NotableChangeQuery) ([]*apijson.NotableChange, error) {
	for _, err := range c.sched().NotableChanges(c.ctx, chronos.NotableChangeQuery{After: q.After, Limit: 1}) {
		if err != nil { // such as a wrong cursor
			return nil, err
		}
	}
	q.After = ""
	var all []*apijson.NotableChange
	byActor := newRoutines(routineOfOneActor)
	for change, err := range c.readableChanges(q, 1000) {
		if err != nil {
			return nil, err
		}
		all = append(all, &change)
		byActor.add(&change, change.Actor)
	}
	byKind := newRoutines(routineOfAllActors)
	for _, change := range byActor.listed {
		byKind.add(change, "")
	}
	maps.Copy(byKind.foldedInto, byActor.foldedInto)
	return withLastWords(all, byKind.foldedInto), nil
}

// routines folds changes that it gets newest first.
type routines struct {
	most   int // so many recurrences are no routine yet
	open   map[routineKey]*recurrence
	listed []*apijson.NotableChange

	foldedInto folds
}

// folds leads from each change that is not listed to a newer one, whose Folded has counted it.
type folds = map[*apijson.NotableChange]*apijson.NotableChange

type routineKey struct {
	kind  chronos.ChangeKind
	actor string
}

// A recurrence is changes with one routineKey, and at most routineGap between them.
type recurrence struct {
	listed []*apijson.NotableChange // only the newest, once it is a routine
	count  int
	oldest time.Time
}

func newRoutines(most int) *routines {
	return &routines{most: most, open: map[routineKey]*recurrence{}, foldedInto: folds{}}
}

// add lists a change, or counts it in the newest change of its routine.
func (r *routines) add(change *apijson.NotableChange, actor string) {
	r.listed = append(r.listed, change)
	if slices.Contains(neverRoutine, change.Kind) {
		return
	}
	key := routineKey{change.Kind, actor}
	like := r.open[key]
	if like == nil || like.oldest.Sub(change.LastAt) > routineGap {
		like = &recurrence{}
		r.open[key] = like
	}
	like.listed = append(like.listed, change)
	like.count++
	like.oldest = change.At
	if like.count <= r.most {
		return
	}
	for _, older := range like.listed[1:] {
		like.listed[0].Folded += 1 + older.Folded
		r.foldedInto[older] = like.listed[0]
		r.unlist(older)
	}
	like.listed = like.listed[:1]
}

// unlist searches from the end, where the change usually is.
func (r *routines) unlist(change *apijson.NotableChange) {
	for i, one := range slices.Backward(r.listed) {
		if one == change {
			r.listed = slices.Delete(r.listed, i, i+1)
			return
		}
	}
}
