// Package labels reads selectors, which pick jobs by their labels.
package labels

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Limits of labels and selectors, in bytes and in requirements.
const (
	MaxKey   = 64
	MaxValue = 256
	MaxText  = 4096
	MaxTerms = 64
)

// Query selects jobs by their labels. The zero Query selects all jobs.
type Query struct{ terms []term }

// term is one requirement of a Query.
type term struct {
	key     string
	values  []string // sorted; nil: any value
	negated bool     // jobs must not meet it
}

// Matches reports whether a job with these labels is selected.
func (q Query) Matches(labels map[string]string) bool {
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

// IsZero reports whether all jobs are selected, whatever their labels.
func (q Query) IsZero() bool { return len(q.terms) == 0 }

// String returns a text that Parse reads as the same query.
func (q Query) String() string {
	parts := make([]string, len(q.terms))
	for i, t := range q.terms {
		key, values := quoted(t.key), make([]string, len(t.values))
		for i, v := range t.values {
			values[i] = quoted(v)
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

// quoted puts a key or value in quotes if Parse would not read it without them.
func quoted(word string) string {
	if strings.ContainsFunc(word, endsWord) {
		return strconv.Quote(word)
	}
	return word
}

// endsWord reports whether a character can be part of a key or value only inside quotes.
func endsWord(r rune) bool {
	return strings.ContainsRune(`=!<>(),"`, r) || unicode.IsSpace(r) || !unicode.IsPrint(r) || r == unicode.ReplacementChar
}

// Parse reads a label selector: requirements separated by commas, such as "env=prod,tier in (a,b)".
func Parse(text string) (q Query, err error) {
	if len(text) > MaxText {
		return q, tooLong(text)
	}
	p := &parser{text: text}
	for p.skipSpace(); p.pos < len(text) || len(q.terms) > 0; { // an empty text is valid, a trailing comma is not
		if len(q.terms) == MaxTerms {
			return Query{}, p.error("more than %d requirements", MaxTerms)
		}
		t, err := p.term()
		if err != nil {
			return Query{}, err
		}
		q.terms = append(q.terms, t)
		if p.pos == len(text) {
			break
		}
		if !p.accept(",") {
			return Query{}, p.error("a comma is missing")
		}
	}
	if written := q.String(); len(written) > MaxText { // it has spaces and escapes that text may lack
		return Query{}, tooLong(written)
	}
	return q, nil
}

func tooLong(text string) error {
	return fmt.Errorf("has %d bytes; at most %d are allowed", len(text), MaxText)
}

// parser reads a selector. Between calls it is at the next character that is not a space.
type parser struct {
	text string
	pos  int
}

// error says what is wrong at the next character.
func (p *parser) error(format string, args ...any) error {
	what := fmt.Sprintf(format, args...)
	if p.pos == len(p.text) {
		return fmt.Errorf("%s at the end", what)
	}
	return fmt.Errorf("%s at byte %d, before %.20q", what, p.pos, p.text[p.pos:])
}

func (p *parser) skipSpace() {
	p.pos = len(p.text) - len(strings.TrimLeftFunc(p.text[p.pos:], unicode.IsSpace))
}

// accept reports whether the unread text begins with token, such as "," or "!=". If so, it skips
// the token and the spaces after it.
func (p *parser) accept(token string) bool {
	if !strings.HasPrefix(p.text[p.pos:], token) {
		return false
	}
	p.pos += len(token)
	p.skipSpace()
	return true
}

// word reads a key or a value, which may be empty and may be in quotes.
func (p *parser) word(limit int) (string, error) {
	rest := p.text[p.pos:]
	word, length := rest, len(rest)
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
		word, length = rest[:end], end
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
func (p *parser) term() (t term, err error) {
	t.negated = p.accept("!")
	from := p.pos
	if t.key, err = p.word(MaxKey); err != nil {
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
		value, err := p.word(MaxValue)
		t.values = []string{value}
		return t, err
	}
	return t, p.valueList(&t)
}

// valueList reads the "in (a,b)" or "notin (a,b)" that follows the key of a label, and stores it in
// t.
func (p *parser) valueList(t *term) error {
	from := p.pos
	switch operator, _ := p.word(MaxKey); operator {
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
		value, err := p.word(MaxValue)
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
