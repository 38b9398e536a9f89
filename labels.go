package chronos

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Selector picks jobs that have all of these labels with these values. An empty Selector picks every job.
type Selector map[string]string

func (sel Selector) matches(labels map[string]string) bool {
	for k, v := range sel {
		if got, ok := labels[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// LabelQuery selects jobs by their labels, as a selector in Kubernetes does. [ParseLabels] creates it, and
// [Scheduler.JobsMatching] and Query.Labels use it. The zero LabelQuery selects all jobs.
type LabelQuery struct{ terms []labelTerm }

// ParseLabels reads a selector as in Kubernetes: requirements that are separated by commas. A job
// has to meet all of them.
//
//	env=prod, env==prod    the label has this value
//	env!=prod              it has another value, or the job does not have the label
//	team in (a, b)         the label has one of these values
//	team notin (a, b)      it has none of them, or the job does not have the label
//	old                    the job has the label
//	!old                   it does not
//
// A key or value with a space or one of the characters =!<>()," has to be in double quotes, as a
// string in Go. A selector has at most 4 KiB and 64 requirements.
func ParseLabels(text string) (LabelQuery, error) {
	q, err := parseLabels(text)
	if err != nil {
		return LabelQuery{}, invalid("labels", "%v", err)
	}
	return q, nil
}

// Matches reports whether a job with these labels is selected.
func (q LabelQuery) Matches(labels map[string]string) bool {
	for _, t := range q.terms {
		value, met := labels[t.key]
		if met && t.values != nil {
			_, met = slices.BinarySearch(t.values, value)
		}
		if met == t.negated { // a plain requirement is not met, or a negated one is
			return false
		}
	}
	return true
}

// isZero reports whether all jobs are selected, whatever their labels.
func (q LabelQuery) isZero() bool { return len(q.terms) == 0 }

// String returns a text that ParseLabels reads as the same query.
func (q LabelQuery) String() string {
	parts := make([]string, len(q.terms))
	for i, t := range q.terms {
		key := quoteLabel(t.key)
		values := make([]string, len(t.values))
		for i, v := range t.values {
			values[i] = quoteLabel(v)
		}
		switch list := strings.Join(values, ","); {
		case t.values == nil && t.negated:
			parts[i] = "!" + key
		case t.values == nil:
			parts[i] = key
		case len(values) == 1 && t.negated:
			parts[i] = key + "!=" + list
		case len(values) == 1:
			parts[i] = key + "=" + list
		case t.negated:
			parts[i] = key + " notin (" + list + ")"
		default:
			parts[i] = key + " in (" + list + ")"
		}
	}
	return strings.Join(parts, ",")
}

// quoteLabel puts a key or value in quotes if ParseLabels would not read it without them.
func quoteLabel(word string) string {
	if strings.ContainsFunc(word, endsWord) {
		return strconv.Quote(word)
	}
	return word
}

// endsWord reports whether a character can be part of a key or value only inside quotes.
func endsWord(r rune) bool {
	return strings.ContainsRune(`=!<>(),"`, r) || unicode.IsSpace(r) || !unicode.IsPrint(r) || r == unicode.ReplacementChar
}

// parseLabels reads a label selector: requirements separated by commas, such as "env=prod,tier in (a,b)".
func parseLabels(text string) (q LabelQuery, err error) {
	if len(text) > maxSelector {
		return q, selectorTooLong(text)
	}
	p := &labelParser{text: text}
	for p.skipSpace(); p.pos < len(text) || len(q.terms) > 0; { // an empty text is valid, a trailing comma is not
		if len(q.terms) == maxSelectorTerms {
			return LabelQuery{}, p.error("more than %d requirements", maxSelectorTerms)
		}
		t, err := p.term()
		if err != nil {
			return LabelQuery{}, err
		}
		q.terms = append(q.terms, t)
		if p.pos == len(text) {
			break
		}
		if !p.accept(",") {
			return LabelQuery{}, p.error("a comma is missing")
		}
	}
	if written := q.String(); len(written) > maxSelector { // it has spaces and escapes that text may lack
		return LabelQuery{}, selectorTooLong(written)
	}
	return q, nil
}

func selectorTooLong(text string) error {
	return fmt.Errorf("has %d bytes; at most %d are allowed", len(text), maxSelector)
}

// labelParser reads a selector. Between calls it is at the next character that is not a space.
type labelParser struct {
	text string
	pos  int
}

// error says what is wrong at the next character.
func (p *labelParser) error(format string, args ...any) error {
	what := fmt.Sprintf(format, args...)
	if p.pos == len(p.text) {
		return fmt.Errorf("%s at the end", what)
	}
	return fmt.Errorf("%s at byte %d, before %.20q", what, p.pos, p.text[p.pos:])
}

func (p *labelParser) skipSpace() {
	p.pos = len(p.text) - len(strings.TrimLeftFunc(p.text[p.pos:], unicode.IsSpace))
}

// accept reports whether the unread text begins with token, such as "," or "!=". If so, it skips
// the token and the spaces after it.
func (p *labelParser) accept(token string) bool {
	if !strings.HasPrefix(p.text[p.pos:], token) {
		return false
	}
	p.pos += len(token)
	p.skipSpace()
	return true
}

// word reads a key or a value, which may be empty and may be in quotes.
func (p *labelParser) word(limit int) (string, error) {
	rest := p.text[p.pos:]
	word := rest
	length := len(rest)
	if strings.HasPrefix(rest, `"`) {
		text, err := strconv.QuotedPrefix(rest)
		if err != nil {
			return "", p.error("a quote is not closed, or has an invalid escape,")
		}
		length = len(text)
		if word, err = strconv.Unquote(text); err != nil {
			return "", p.error("%v", err)
		}
	} else if end := strings.IndexFunc(rest, endsWord); end >= 0 {
		word = rest[:end]
		length = end
	}
	if len(word) > limit {
		return "", p.error("more than %d bytes, which no label has there,", limit)
	}
	p.pos += length
	p.skipSpace()
	return word, nil
}

// term reads one requirement: "key", "!key", "key=value", "key!=value", "key in (a,b)" or "key
// notin (a,b)".
func (p *labelParser) term() (t labelTerm, err error) {
	t.negated = p.accept("!")
	from := p.pos
	if t.key, err = p.word(maxLabelKey); err != nil {
		return t, err
	}
	if t.key == "" {
		p.pos = from
		return t, p.error("a label is missing")
	}
	if t.negated || p.pos == len(p.text) || p.text[p.pos] == ',' {
		return t, nil
	}
	switch {
	case p.accept("!="):
		t.negated = true
		fallthrough
	case p.accept("=="), p.accept("="):
		value, err := p.word(maxLabelValue)
		t.values = []string{value}
		return t, err
	}
	return t, p.valueList(&t)
}

// valueList reads the "in (a,b)" or "notin (a,b)" that follows the key of a label, and stores it in
// t.
func (p *labelParser) valueList(t *labelTerm) error {
	from := p.pos
	switch operator, _ := p.word(maxLabelKey); operator {
	case "in":
	case "notin":
		t.negated = true
	default:
		p.pos = from
		return p.error("=, !=, in or notin is missing")
	}
	if !p.accept("(") {
		return p.error("a list in parentheses is missing")
	}
	if strings.HasPrefix(p.text[p.pos:], ")") {
		return p.error("a value is missing")
	}
	for {
		value, err := p.word(maxLabelValue)
		if err != nil {
			return err
		}
		t.values = append(t.values, value)
		if p.accept(")") {
			slices.Sort(t.values)
			t.values = slices.Compact(t.values)
			return nil
		}
		if !p.accept(",") {
			return p.error("a comma or a closing parenthesis is missing")
		}
	}
}

// labelTerm is one requirement of a LabelQuery.
type labelTerm struct {
	key     string
	values  []string // sorted; nil: any value
	negated bool     // jobs must not meet it
}
