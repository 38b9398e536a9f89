package ledger

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// No single error shows which of its words is a name. Several do: their patterns differ in that one place. A template
// is a pattern with nameWildcard there.

const (
	// nameWildcard stands for a name. No other pattern has an @, so a template is never taken for one.
	nameWildcard = "@name"
	// manyNames is how many patterns must differ in one place if nothing else suggests a name. Fewer are more likely
	// different causes or servers.
	manyNames = 10
)

var (
	// ownerWords come before a name, and causeWords before a cause.
	ownerWords = []string{"tenant", "customer", "organization", "organisation", "org", "company", "workspace", "shop"}
	causeWords = []string{"error", "err", "reason", "cause", "code", "status"}
)

// term is a part of a pattern that may be a name: a word, a run of capitalized words, or a text in quotes.
type term struct{ gap, text string }

// termsOf splits a pattern. Its gaps and terms together are the pattern.
func termsOf(pattern string) (terms []term) {
	for rest := pattern; rest != ""; {
		var t term
		t.gap, t.text, rest = nextWord(rest)
		if end := endOfQuote(t.gap, rest); end > 0 {
			t.text, rest = t.text+rest[:end], rest[end:]
		}
		if n := len(terms) - 1; n >= 0 && (t.gap == " " || t.gap == " & ") && isCapitalized(t.text) && isCapitalized(terms[n].text) && !isAmong(terms[n].text, ownerWords) {
			terms[n].text += t.gap + t.text
			continue
		}
		terms = append(terms, t)
	}
	return terms
}

// endOfQuote returns where in rest the quote ends that a gap has opened, if it has nothing but words.
func endOfQuote(gap, rest string) int {
	if !strings.HasSuffix(gap, `"`) && !strings.HasSuffix(gap, " '") {
		return 0
	}
	quoted, _, closed := strings.Cut(rest, gap[len(gap)-1:])
	if !closed || strings.ContainsAny(quoted, ":/=") {
		return 0
	}
	return len(quoted)
}

func isCapitalized(word string) bool {
	first, _ := utf8.DecodeRuneInString(word)
	return unicode.IsUpper(first)
}

func isAmong(word string, words []string) bool {
	return slices.ContainsFunc(words, func(one string) bool { return strings.EqualFold(one, word) })
}

// name returns the term without the end of a sentence.
func (t term) name() string { return strings.TrimRight(t.text, ".!") }

// template returns the pattern with the wildcard for term i, and for the same name elsewhere. It returns "" if
// the term is a status code or a port, or if no word would be left.
func template(terms []term, i int) string {
	name := terms[i].name()
	if name == "" || hasDigit(name) {
		return ""
	}
	var out strings.Builder
	hasWord := false
	for j, t := range terms {
		out.WriteString(t.gap)
		if j == i || t.name() == name && name != wildcard {
			out.WriteString(nameWildcard + t.text[len(name):])
		} else {
			out.WriteString(t.text)
			hasWord = hasWord || t.name() != "" && t.name() != wildcard
		}
	}
	if !hasWord {
		return ""
	}
	return out.String()
}

// fitsTemplate reports whether a pattern has a template.
func fitsTemplate(pattern, wanted string) bool {
	if before, _, _ := strings.Cut(wanted, nameWildcard); !strings.HasPrefix(pattern, before) {
		return false
	}
	terms := termsOf(pattern)
	for i := range terms {
		if template(terms, i) == wanted {
			return true
		}
	}
	return false
}

// A Sample is a pattern, with the group of one execution that has it.
type Sample struct{ Pattern, Group string }

// nameEvidence returns how much a sample suggests that its term i is a name. A template needs manyNames in all.
func nameEvidence(terms []term, i int, group string) int {
	const sure = manyNames / 2 // two samples suffice
	t, previous, isLast := terms[i], "", i == len(terms)-1 || terms[i+1].text == ""
	if i > 0 {
		previous = terms[i-1].text
	}
	switch afterOwner := isAmong(previous, ownerWords); {
	case t.name() == group, afterOwner && (!isLast || t.gap != " "): // but not "customer unknown"
		return sure
	case isAmong(previous, causeWords), isLast && strings.Contains(t.gap, ":"): // wrapped errors end with their cause
		return 0
	}
	return 1
}

// Templates finds the patterns that differ only in a name, and returns the template for each of them. A template
// stands for all samples that it selects, or for none. The patterns of the samples must differ.
func Templates(samples []Sample) map[string]string {
	type candidate struct {
		evidence int
		samples  []int
	}
	candidates := map[string]candidate{}
	for n, s := range samples {
		terms := termsOf(s.Pattern)
		for i := range terms {
			text := template(terms, i)
			if c := candidates[text]; text != "" && (c.samples == nil || c.samples[len(c.samples)-1] != n) {
				candidates[text] = candidate{c.evidence + nameEvidence(terms, i, s.Group), append(c.samples, n)}
			}
		}
	}
	maps.DeleteFunc(candidates, func(_ string, c candidate) bool { return c.evidence < manyNames })
	largestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(len(candidates[b].samples), len(candidates[a].samples)), cmp.Compare(a, b))
	}
	out := map[string]string{}
	for _, text := range slices.SortedFunc(maps.Keys(candidates), largestFirst) {
		fitting := candidates[text].samples
		if slices.ContainsFunc(fitting, func(n int) bool { return out[samples[n].Pattern] != "" }) {
			continue
		}
		for _, n := range fitting {
			out[samples[n].Pattern] = text
		}
	}
	return out
}
