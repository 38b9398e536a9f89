package chronos

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// removeFromNotable removes the name of a group or a job from the notable changes, with each text that mentions it.
// job is empty for a group. No index leads to these, so it reads all, whose number is limited.
func (e *erasure) removeFromNotable(ctx context.Context, job, name string) error {
	var all []*raftfsm.Erase
	for _, kind := range slices.Sorted(maps.Keys(notableKinds)) { // one at a time, so that no page is read twice
		list := &ledger.NotableList{Kinds: []store.NotableKind{kind}, From: math.MinInt64, Before: store.NotableIDAbove(math.MaxInt64)}
		for n, err := range ledger.Pages(ctx, e.s.source(), func(r *store.Reader) ([]*store.Notable, bool, error) {
			page, err := list.Next(r, ledger.PageSize)
			return page, len(page) == ledger.PageSize, err
		}) {
			if err != nil {
				return err
			}
			if what := toErase(n, job, name); what != nil {
				all = append(all, &raftfsm.Erase{Job: job, What: &raftfsm.Erase_Notable{Notable: what}})
			}
		}
	}
	return e.commitAll(ctx, all)
}

// toErase returns what an erasure removes from a change, nil if nothing. A change of only that group or job loses
// its note and its actor whatever they say, as the records of the group or job do.
func toErase(n *store.Notable, job, name string) *raftfsm.ErasedNotable {
	isAboutIt := job == "" && n.Group == name || slices.Equal(n.Jobs, []string{job})
	isOwner := n.Kind == store.NotableKind_NOTABLE_DECLARED && mentions(n.Owner, name)
	isTyped := mentions(strings.ToLower(n.Selection+"\n"+n.Note), strings.ToLower(name)) // people write it in any case
	what := &raftfsm.ErasedNotable{
		Texts: isAboutIt || isOwner || isTyped || mentions(n.Group, name),
		Actor: isAboutIt || mentions(n.Actor, name),
	}
	if !what.Texts && !what.Actor && !slices.Contains(n.Jobs, job) {
		return nil
	}
	what.Id = []byte(store.NotableIDOf(n))
	return what
}

// mentions reports whether a text has a name other than as a part of a longer word or number.
func mentions(text, name string) bool {
	inWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for from := 0; ; from++ {
		i := strings.Index(text[from:], name)
		if i < 0 {
			return false
		}
		from += i
		if !inWord(utf8.DecodeLastRuneInString(text[:from])) && !inWord(utf8.DecodeRuneInString(text[from+len(name):])) {
			return true
		}
	}
}
