package outbox

import (
	"context"
	"errors"
	"slices"

	"github.com/chronos-go/chronos"
)

// outcomes counts what has become of the rows of a page.
type outcomes struct {
	passed, held  int
	gone          int // before this lane could pass them
	deleted       int64
	mustReadAgain bool
	hasFailures   bool // other than signals that wait for their items or are refused
	stuck         stuck
}

// wasOvertaken reports whether another relay has passed the same rows sooner.
func (o outcomes) wasOvertaken() bool { return o.passed > 0 && o.deleted == 0 }

// writeOutcomes deletes the rows that are passed, and holds or refuses those that have failed.
func (p *pass) writeOutcomes(ctx context.Context) error {
	if len(p.rows) == 0 {
		return nil
	}
	failed, refusals := map[string][]*row{}, map[string][]*row{} // by their new errors
	for _, r := range p.rows {
		if errors.Is(r.err, chronos.ErrFenced) {
			r.err = nil
		}
		if r.err != nil && !r.isRefused && !errors.Is(r.err, errNoItem) && !errors.Is(r.err, errBehindSignal) {
			p.done.hasFailures = true
		}
		switch why := storedError(r.err); {
		case r.isPassed:
			p.undeleted = append(p.undeleted, r)
		case r.err == nil && r.body == nil:
			p.done.gone++
		case r.err == nil:
			p.done.mustReadAgain = true
		case r.isRefused:
			refusals[why] = append(refusals[why], r)
			p.done.held++
		case why != r.lastError:
			failed[why] = append(failed[why], r)
			p.done.held++
		}
		r.body = nil
	}
	passed := len(p.undeleted)
	p.done.passed += passed
	p.problems.noteItems(p.rows)
	if p.hasEnded(ctx) { // that is no fault of the rows
		return nil
	}
	p.problems.noteErrors(p.rows)
	p.noteStuck()
	deleted, err := p.deletePassed(ctx)
	if p.done.deleted += deleted; err != nil {
		return err
	}
	// Both lanes pass fresh cancels.
	if deleted < int64(passed) && p.rows[0].version == itemVersion && !p.reading.IsSpoiled() && isOnlyRelay(p.route()) {
		p.problems.noteStranger()
	}
	for why, rows := range failed {
		if err := p.table.hold(ctx, rows, why); err != nil {
			return err
		}
	}
	for why, rows := range refusals {
		if err := p.table.refuse(ctx, rows, why); err != nil {
			return err
		}
		p.problems.noteRefused(rows)
	}
	return nil
}

// noteStuck notes the jobs and lines whose further rows would fail, too.
func (p *pass) noteStuck() {
	s := &p.done.stuck
	for _, r := range p.rows {
		switch {
		case r.err == nil || slices.Contains(s.jobs, r.job):
		case errors.Is(r.err, errNoJob) || (r.version == itemVersion && p.jobs[r.job].State.Retiring):
			s.jobs = append(s.jobs, r.job)
		case r.isInLine && len(s.lines) <= maxNamedLines && !slices.Contains(s.lines, r.line()):
			s.lines = append(s.lines, r.line())
		}
	}
}
