package ledger

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/chronos-go/chronos/store"
)

var patterns = map[string]string{
	"":                                      "",
	"  down\n\ngoroutine 7":                 "down",
	"dial tcp 10.0.0.7:25: i/o timeout":     "dial tcp *:25: i/o timeout",
	"dial tcp [::1]:45432: refused":         "dial tcp [::*]:45432: refused",
	"read tcp 10.0.0.1:4711->db:5432: EOF":  "read tcp *>db:5432: EOF",
	"write tcp web:80->10.0.0.9:54321: EOF": "write tcp web:*>*: EOF",
	"main.go:25: down at 12:30: EOF":        "main.go:*: down at *: EOF",
	"order 503: send: 421 try again":        "order *: send: 421 try again",
	"status 103, status 603, status 5x3":    "status *, status *, status *",
	"user 7:denied, rows 3 4":               "user *:denied, rows * *",
	"status 503 after 1.5s":                 "status 503 after *",
	"550 no mailbox <ann@example.com>":      "550 no mailbox <*>",
	`customer "c-17" (retry 2) is unknown`:  `customer "*" (retry *) is unknown`,
	"a " + strings.Repeat("é", 200) + " b":  "a *",

	`{"error":"card_stolen","code":43}`:                     `{"error":"card_stolen","code":*}`,
	`{"status":503,"order":421}`:                            `{"status":503,"order":*}`,
	"reason=declined,order=17":                              "reason=declined,order=*",
	"GET https://pay.test/refunds/17?try=2 at 12:30:01":     "GET https://pay.test/refunds/*?try=* at *",
	`{"error":"stolen","text":"` + strings.Repeat("x", 200): `{"error":"stolen","text *`,
}

func TestPattern(t *testing.T) {
	for text, want := range patterns {
		if got := Pattern(text); got != want {
			t.Errorf("Pattern(%q) = %q, want %q", text, got, want)
		}
	}
}

// FuzzPattern: a pattern survives JSON, and selects its own group.
func FuzzPattern(f *testing.F) {
	for text := range patterns {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if p := Pattern(text); Pattern(p) != p || !utf8.ValidString(p) || len(p) > patternMax+2 {
			t.Errorf("%q has the pattern %q, and that has %q", text, p, Pattern(p))
		}
		saved, x := patternWithoutPorts(text), &store.Execution{Error: text}
		if PatternToSelect(saved) != saved || !hasPattern(x, saved) {
			t.Errorf("the saved pattern %q does not select %q", saved, text)
		}
		terms := termsOf(Pattern(text))
		for i := range terms {
			if one := template(terms, i); one != "" && (PatternToSelect(one) != one || !hasPattern(x, one)) {
				t.Errorf("the template %q does not select %q", one, text)
			}
		}
	})
}
