package ledger

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A single error does not show which of its words is a name, such as a customer's. Several errors do, because
// their patterns differ only in that word. A template is a pattern with nameWildcard in place of the name.

const (
	// nameWildcard stands for a name. Pattern replaces every word with an @, so only templates contain it.
	nameWildcard = "@name"
	// manyNames is how many patterns must differ in the same word to form a template, if nothing else suggests a
	// name. Fewer patterns more likely have different causes or servers.
	manyNames = 10
)

var (
	// ownerWords come before a name, and causeWords before a cause.
	ownerWords = []string{"tenant", "customer", "organization", "organisation", "org", "company", "workspace", "shop"}
	causeWords = []string{"error", "err", "reason", "cause", "code", "status"}
)

// term is a part of a pattern that may be a name: a word, a run of capitalized words, or a text in quotes.
type term struct{ gap, text string }

// termsOf splits a pattern into terms. Joining their gaps and texts gives the pattern again.
func termsOf(pattern string) (terms []term) {
	for rest := pattern; rest != ""; {
		var t term
		t.gap, t.text, rest = nextWord(rest)
		if end := endOfQuote(t.gap, rest); end > 0 {
			t.text += rest[:end]
			rest = rest[end:]
		}
		if n := len(terms) - 1; n >= 0 && t.continues(terms[n]) {
			terms[n].text += t.gap + t.text
			continue
		}
		terms = append(terms, t)
	}
	return terms
}

// continues reports whether t and the previous term are parts of one capitalized name, as in "Smith & Sons".
func (t term) continues(previous term) bool {
	if t.gap != " " && t.gap != " & " {
		return false
	}
	return isCapitalized(t.text) && isCapitalized(previous.text) && !isAmong(previous.text, ownerWords)
}

// endOfQuote returns the index in rest of the mark that closes a quote which gap opens. It returns 0 if there
// is no such quote, or if the quoted part of rest has a colon, a slash or an equals sign.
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

// name returns the term's text without the punctuation that ends a sentence.
func (t term) name() string { return strings.TrimRight(t.text, ".!") }

// template joins terms to a template, with nameWildcard in place of term i and of each repetition of its name.
// It returns "" if the term is a status code or a port, or if only wildcards would be left.
func template(terms []term, i int) string {
	name := terms[i].name()
	if name == "" || hasDigit(name) {
		return ""
	}
	var out strings.Builder
	hasWord := false
	for j, t := range terms {
		out.WriteString(t.gap)
		repeatsName := t.name() == name && name != wildcard
		if j == i || repeatsName {
			out.WriteString(nameWildcard + t.text[len(name):])
			continue
		}
		out.WriteString(t.text)
		if t.name() != "" && t.name() != wildcard {
			hasWord = true
		}
	}
	if !hasWord {
		return ""
	}
	return out.String()
}

// fitsTemplate reports whether replacing one name in a pattern gives the wanted template.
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

// nameEvidence scores how strongly a sample suggests that its term i is a name. Templates accepts a template if
// the scores of its samples add up to manyNames.
func nameEvidence(terms []term, i int, group string) int {
	const sure = manyNames / 2 // two samples suffice
	t := terms[i]
	isLast := i == len(terms)-1 || terms[i+1].text == ""
	previous := ""
	if i > 0 {
		previous = terms[i-1].text
	}
	endsPhrase := isLast && t.gap == " " // as in "customer unknown"
	namesOwner := isAmong(previous, ownerWords) && !endsPhrase
	switch {
	case t.name() == group, namesOwner:
		return sure
	case isAmong(previous, causeWords), isLast && strings.Contains(t.gap, ":"): // wrapped errors end with their cause
		return 0
	}
	return 1
}

// Templates finds the patterns that differ only in a name, and maps each of these patterns to its template. It
// uses a template for all samples that fit the template, or not at all. The patterns of the samples must
// differ.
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
			c := candidates[text]
			alreadyCounted := len(c.samples) > 0 && c.samples[len(c.samples)-1] == n
			if text != "" && !alreadyCounted {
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
