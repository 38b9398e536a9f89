package chronoshttp

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// maxFold is the highest value of the parameter fold, and so the most jobs of one kind that a folded list reads.
const maxFold = 50

var paramFold = param{name: "fold", kind: "integer", doc: "leave out the kinds of work that have more jobs than this, without reading them; 1 to 50. " +
	"It has no effect for a caller who cannot get /kinds"}

// unfolded returns the jobs of the kinds that have at most fold jobs, sorted by ID and beginning after an ID. ok is false
// if no kind is larger, or if the caller may not learn the sizes of kinds.
func (c *call) unfolded(fold int, after string) (jobs []chronos.Job, ok bool, err error) {
	if fold == 0 || !c.canRead(AllJobs) {
		return nil, false, nil
	}
	kinds, err := c.sched().Kinds(c.ctx)
	if errors.Is(err, chronos.ErrConflict) { // the kinds are still being counted
		return nil, false, nil
	}
	small := slices.DeleteFunc(slices.Clone(kinds), func(k chronos.Kind) bool { return k.Jobs > fold })
	if err != nil || len(small) == len(kinds) {
		return nil, false, err
	}
	for _, k := range small {
		for j, err := range c.sched().JobsOfKind(c.ctx, k.Name, after) {
			if err != nil {
				return nil, false, err
			}
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b chronos.Job) int { return strings.Compare(a.ID, b.ID) })
	return jobs, true, nil
}

// foldedCandidates lists the jobs that may match a filter, without the large kinds that the parameter fold leaves out.
func (c *call) foldedCandidates(f jobFilter, after string) iter.Seq2[chronos.Job, error] {
	return func(yield func(chronos.Job, error) bool) {
		fold, err := c.number(paramFold.name, 0, 1, maxFold)
		var jobs []chronos.Job
		var folds bool
		if err == nil {
			jobs, folds, err = c.unfolded(fold, after)
		}
		switch {
		case err != nil:
			yield(chronos.Job{}, err)
		case !folds:
			c.candidates(f, after)(yield)
		}
		for _, j := range jobs {
			if !yield(j, nil) {
				return
			}
		}
	}
}
