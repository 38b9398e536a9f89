package ledger

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// headsPerPage is how many jobs one page of a scan reads. A scan decodes no job, so its pages can be far longer
// than PageSize.
const headsPerPage = 64 * PageSize

// JobSearch selects jobs by properties that have no index, so it scans all jobs.
type JobSearch struct {
	Text    string                       // a part of the ID or the description; case is ignored
	Labels  func(map[string]string) bool // nil: any
	Handler string                       // "": any
}

// IDs lists the IDs of the selected jobs. The list begins after the ID after.
func (q JobSearch) IDs(ctx context.Context, s Source, after string) iter.Seq2[string, error] {
	wanted := []byte(strings.ToLower(q.Text))
	labels := map[string]string{}
	var both []byte
	return jobsWhere(ctx, s, after, func(h *store.JobHead) bool {
		if q.Handler != "" && string(h.Handler()) != q.Handler {
			return false
		}
		if q.Labels != nil {
			h.ReadLabels(labels)
			if !q.Labels(labels) {
				return false
			}
		}
		both = append(both[:0], h.ID...)
		both = append(both, '\n')
		both = append(both, h.Description()...)
		return containsInAnyCase(both, wanted)
	})
}

// containsInAnyCase reports whether text contains part, ignoring case. part must be in lower case. The function
// overwrites text, so that ASCII needs no allocation.
func containsInAnyCase(text, part []byte) bool {
	for i, c := range text {
		if c >= 0x80 {
			return bytes.Contains(bytes.ToLower(text), part)
		}
		if 'A' <= c && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	return bytes.Contains(text, part)
}

// jobsWhere lists the IDs of the existing jobs for which wanted is true. The list begins after the ID after.
func jobsWhere(ctx context.Context, s Source, after string, wanted func(*store.JobHead) bool) iter.Seq2[string, error] {
	from := after + "\x00"
	return Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
		read := 0
		err = r.JobHeadsFrom(from, func(h *store.JobHead) (bool, error) {
			read++
			if read > headsPerPage || len(ids) == PageSize {
				from = string(h.ID)
				more = true
			} else if !h.Deleted && wanted(h) {
				ids = append(ids, string(h.ID))
			}
			return !more, nil
		})
		return ids, more, err
	})
}

// JobsByKind returns a list of job IDs for each kind of work. The lists may name deleted jobs. While the state
// has no complete index of kinds, it returns one list of all jobs.
func JobsByKind(ctx context.Context, s Source) (lists []iter.Seq2[string, error], err error) {
	var numbers []uint32
	err = s.CheckOpen(ctx)
	if err == nil {
		err = s.View(func(r *store.Reader) (err error) {
			numbers, err = kindNumbers(r)
			return err
		})
	}
	if len(numbers) == 0 {
		return append(lists, jobsWhere(ctx, s, "", func(*store.JobHead) bool { return true })), err
	}
	for _, number := range numbers {
		from := ""
		lists = append(lists, Pages(ctx, s, func(r *store.Reader) (ids []string, more bool, err error) {
			ids = make([]string, 0, idsPerPage)
			err = r.JobsOfKind(number, from, func(id string) bool {
				more = len(ids) == idsPerPage
				if more {
					from = id
				} else {
					ids = append(ids, id)
				}
				return !more
			})
			return ids, more, err
		}))
	}
	return lists, err
}

// idsPerPage is how many IDs one page takes from an index.
const idsPerPage = 4 * PageSize

// kindNumbers returns the numbers of all kinds. It returns nil until the state lists every job under its kind.
func kindNumbers(r *store.Reader) (numbers []uint32, _ error) {
	table, err := kinds.Read(r)
	if errors.Is(err, kinds.ErrNotCounted) {
		return nil, nil
	}
	for _, k := range table {
		numbers = append(numbers, k.Number)
	}
	return numbers, err
}
