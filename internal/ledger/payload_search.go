package ledger

import (
	"context"
	"iter"

	"github.com/chronos-go/chronos/store"
)

// withPayload lists the executions of a query with a Payload. It holds one page of records and one payload at a time, and no
// view is open while it asks Query.MayRead.
func withPayload(ctx context.Context, s Source, q Query) iter.Seq2[Row, error] {
	candidates := q
	candidates.Payload = ""
	candidates.Node = "" // MayRead hears of a job wherever that has run
	candidates.Limit = 0
	candidates.WithoutRecords = false
	candidates.WithoutReasons = true
	candidates.forPayloads = true
	return func(yield func(Row, error) bool) {
		search := payloadSearch{Source: s, Query: q, text: newPayloadText(q.Payload), yield: yield}
		if err := search.run(ctx, Executions(ctx, s, candidates)); err != nil {
			yield(Row{}, err)
		}
	}
}

// markEnd marks the last row of a page for a search in payloads, which then yields its matches before it reads on.
func (q *Query) markEnd(page []Row) []Row {
	if q.forPayloads && len(page) > 0 {
		page[len(page)-1].endsPage = true
	}
	return page
}

// A payloadSearch is one pass through the candidates of a query with a Payload.
type payloadSearch struct {
	Source
	Query
	text   *payloadText
	jobs   Memo  // the answers of MayRead for whole jobs
	unread []Row // candidates of one page, whose payloads are read together

	yield   func(Row, error) bool
	stopped bool // by yield
}

// run yields the matches among some candidates. It reads no payload of a job that MayRead refuses, so not even its duration
// depends on them.
func (p *payloadSearch) run(ctx context.Context, candidates iter.Seq2[Row, error]) error {
	for row, err := range candidates {
		// A caller that stops at a match causes no question about the jobs after it.
		asksNext := p.MayRead != nil && !p.jobs.Knows(row.Job)
		if asksNext || err != nil {
			if err := p.yieldMatches(ctx); err != nil || p.stopped {
				return err
			}
		}
		if err != nil {
			return err
		}
		allowed, err := p.jobs.Of(row.Job, func(job string) (bool, error) { return p.mayRead(job, "") })
		if err != nil {
			return err
		}
		if allowed && mayHavePayload(row.Record) && p.selectsNode(row.Record) {
			p.unread = append(p.unread, row)
		}
		if row.endsPage {
			if err := p.yieldMatches(ctx); err != nil || p.stopped {
				return err
			}
		}
	}
	return p.yieldMatches(ctx)
}

// yieldMatches yields the unread candidates whose payloads have the text and may be read.
func (p *payloadSearch) yieldMatches(ctx context.Context) error {
	if len(p.unread) == 0 {
		return nil
	}
	for row, err := range Pages(ctx, p.Source, p.page) {
		if err == nil {
			err = p.CheckOpen(ctx)
		}
		if err != nil {
			return err
		}
		allowed, err := p.mayRead(row.Job, row.ID)
		if err != nil {
			return err
		}
		if p.stopped = allowed && !p.yield(row, nil); p.stopped {
			break
		}
	}
	p.unread = nil // its array still has the records
	return nil
}

// page reads payloads of unread candidates, and returns the complete rows of those that have the text.
func (p *payloadSearch) page(r *store.Reader) (rows []Row, more bool, _ error) {
	defer r.Descend()()
	finder := &MissingFinder{Reader: r}
	for bytes := 0; len(p.unread) > 0 && bytes < PageBytes; p.unread = p.unread[1:] {
		row := p.unread[0]
		stored, err := r.PayloadOf(row.Job, row.Exec, row.Record)
		if err == nil && p.text.isIn(stored.GetData()) {
			row, err = p.newRow(finder, row.Job, row.Exec, row.Record, row.ReadAt)
			rows = append(rows, row)
		}
		if err != nil {
			return nil, false, err
		}
		bytes += len(stored.GetData())
	}
	return rows, len(p.unread) > 0, nil
}

func (p *payloadSearch) mayRead(job, execution string) (bool, error) {
	if p.MayRead == nil {
		return true, nil
	}
	return p.MayRead(job, execution)
}
