package chronos

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// A bulk action describes itself in call.partOf. Each of its commands carries that description, and the state machine
// counts there what they change.

type noteKey struct{}

// WithNote returns a context that says why a bulk action is taken, for those that have no note among their arguments:
// CancelAll, CancelGroup, RedriveAll, RetryNow, ResumeAll and CancelBackfill. NotableChanges lists it. At most 1 KiB.
func WithNote(ctx context.Context, note string) context.Context {
	return context.WithValue(ctx, noteKey{}, note)
}

// notable describes a call for the executions that q selects. It leaves out the value of a key, because an erasure
// removes the keys of a group, and could not tell that this is one. For the same reason, it has only the pattern of an error.
func (q Query) notable(c *commit.Call, kind store.NotableKind) *store.Notable {
	var statuses []string
	for _, status := range q.Status {
		statuses = append(statuses, string(status))
	}
	var parts []string
	add := func(applies bool, words string) {
		if applies {
			parts = append(parts, words)
		}
	}
	narrowing := c.Scope.Narrowing
	add(c.Scope.Execution != "", "one execution")
	add(q.Job != "", "job "+q.Job)
	add(q.Kind != "", "kind "+q.Kind)
	add(!q.Labels.isZero(), "labels "+q.Labels.String())
	add(q.Key != "", "one key")
	add(q.Stage != "", "stage "+string(q.Stage))
	add(len(statuses) > 0, "status "+strings.Join(statuses, " or "))
	add(q.Origin != "", "origin "+string(q.Origin))
	add(narrowing.Replaced != nil && *narrowing.Replaced, "replaced")
	add(!q.From.IsZero() || !q.To.IsZero(), periodInWords("due", q.From, q.To))
	add(!q.EndedFrom.IsZero() || !q.EndedTo.IsZero(), periodInWords("ended", q.EndedFrom, q.EndedTo))
	add(q.After != "", "the rest of a list")
	add(q.Limit > 0, fmt.Sprintf("at most %d", q.Limit))
	add(q.Error != "", "error with "+ledger.Pattern(q.Error))
	add(q.ErrorGroup != "", "error like "+ledger.Pattern(q.ErrorGroup))
	return &store.Notable{Kind: kind, Group: q.Group, Selection: shortSelection(cmp.Or(strings.Join(parts, ", "), "all jobs")), Note: c.Note}
}

// inWords returns NotableChange.Selection for a selector.
func (sel Selector) inWords() string {
	if len(sel) == 0 {
		return "all jobs"
	}
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(sel)) {
		parts = append(parts, key+"="+sel[key])
	}
	return shortSelection("labels " + strings.Join(parts, ","))
}

// notable describes a declaration.
func (l declaredList) notable() *store.Notable {
	n := &store.Notable{Kind: store.NotableKind_NOTABLE_DECLARED, Owner: l.owner}
	if l.options.Revision > 0 {
		n.Selection = fmt.Sprintf("revision %d", l.options.Revision)
	}
	return n
}

// periodInWords describes a range of times, in which a zero time leaves that side open.
func periodInWords(what string, from, to time.Time) string {
	if !from.IsZero() {
		what += " from " + from.UTC().Format(time.RFC3339)
	}
	if !to.IsZero() {
		what += " to " + to.UTC().Format(time.RFC3339)
	}
	return what
}

// maxSelection limits NotableChange.Selection, which each command of a call carries.
const maxSelection = 512

// shortSelection makes a text fit for a record. It cuts between words, so that an erasure finds each name whole.
func shortSelection(text string) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= maxSelection {
		return text
	}
	return text[:strings.LastIndexAny(text[:maxSelection], " ,")+1] + "…"
}
