package chronos

import (
	"fmt"
	"strings"
	"testing"
)

func TestLabelQuery(t *testing.T) {
	labels := map[string]string{"env": "prod", "team": "a", "empty": "", "owner": "the billing (EU)", "in": "in"}
	for text, want := range map[string]bool{
		"": true, " ": true, "env": true, "!env": false, "! env": false, "old": false, "!old": true,
		"env=prod": true, "env == prod": true, "env=test": false, "env!=prod": false, "env != test": true, "old!=x": true,
		"team in (a, b)": true, "team in (b,a,c,a)": true, "team in (b)": false, "team notin (a,b)": false, "old notin (a)": true, "team\tin\n(a)": true,
		"empty=": true, "empty in (,x)": true, "team in (,x)": false, "env!=test, team in (a,b), !old": true, "env=prod,team=b": false,
		`owner="the billing (EU)"`: true, `"owner" notin ("the billing (EU)", x)`: false, `owner="\x74he billing (EU)"`: true,
		"in in (in)": true, "in!=in": false,
	} {
		q, err := parseLabels(text)
		if err != nil || q.Matches(labels) != want {
			t.Errorf("%q matches: %v, want %v (%v)", text, !want, want, err)
		}
	}
}

// TestLabelQueryErrors: each mistake is named with its place.
func TestLabelQueryErrors(t *testing.T) {
	for text, want := range map[string]string{
		",":          `a label is missing at byte 0, before ","`,
		"a,":         "a label is missing at the end",
		"a,,b":       `a label is missing at byte 2, before ",b"`,
		"=x":         `a label is missing at byte 0, before "=x"`,
		"!":          "a label is missing at the end",
		`""=x`:       `a label is missing at byte 0, before "\"\"=x"`,
		"!a=b":       `a comma is missing at byte 2, before "=b"`,
		"a b":        `=, !=, in or notin is missing at byte 2, before "b"`,
		"a>1":        `=, !=, in or notin is missing at byte 1, before ">1"`,
		"a in":       "a list in parentheses is missing at the end",
		"a in b":     `a list in parentheses is missing at byte 5, before "b"`,
		"a in ()":    `a value is missing at byte 6, before ")"`,
		"a in (b":    "a comma or a closing parenthesis is missing at the end",
		"a in (b c)": `a comma or a closing parenthesis is missing at byte 8, before "c)"`,
		"a=b=c":      `a comma is missing at byte 3, before "=c"`,
		"a=\xff":     `a comma is missing at byte 2, before "\xff"`,
		`a="b`:       `a quote is not closed, or has an invalid escape, at byte 2, before "\"b"`,
		"a=" + strings.Repeat("é", maxLabelValue):                         "more than 256 bytes, which no label has there, at byte 2",
		strings.Repeat("k", maxLabelKey+1):                                "more than 64 bytes, which no label has there, at byte 0",
		strings.Repeat("a,", maxSelectorTerms) + "a":                      "more than 64 requirements at byte 128",
		strings.Repeat(" ", maxSelector+1):                                "has 4097 bytes; at most 4096 are allowed",
		"a in(b," + strings.Repeat("c,", 2044):                            "a comma or a closing parenthesis is missing at the end",
		strings.Repeat(`a="`+strings.Repeat("\u200b", 85)+`",`, 14) + "a": "has 7211 bytes; at most 4096 are allowed", // with escapes
	} {
		q, err := parseLabels(text)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, want) {
			t.Errorf("%.50q is read as %q with the error\n%s, want\n%s", text, q, got, want)
		}
	}
}

// FuzzParseLabels: what is accepted has a text that means the same.
func FuzzParseLabels(f *testing.F) {
	for _, text := range []string{"env!=prod, team in (a,b), !old", "a notin (,b)", "a==", "in in (in)", "a in (b)", `a="b c\xff", "é\"" in (")")`} {
		f.Add(text, "a", "b")
	}
	f.Fuzz(func(t *testing.T, text, key, value string) {
		q, err := parseLabels(text)
		if err != nil {
			return
		}
		again, err := parseLabels(q.String())
		if err != nil || again.String() != q.String() {
			t.Fatalf("%q is written as %q, which is read as %q: %v", text, q, again, err)
		}
		for _, labels := range []map[string]string{nil, {key: value}} {
			if q.Matches(labels) != again.Matches(labels) {
				t.Errorf("%q and %q differ for %v", text, q, labels)
			}
		}
	})
}
