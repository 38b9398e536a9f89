package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestShellWord(t *testing.T) {
	for text, want := range map[string]string{
		"":             "''",
		"shop/order-7": "shop/order-7",
		"a $(b) c":     "'a $(b) c'",
		"it's":         `'it'\''s'`,
		`Get "a\b"`:    `'Get "a\b"'`, // not every sh knows $'…'
		"a\t1'":        `$'a\0111\047'`,
		"a\xff":        `$'a\377'`,
	} {
		if got := ShellWord(text); got != want {
			t.Errorf("%q becomes %s, want %s", text, got, want)
		}
	}
}

func TestDurationsInWords(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "1 ms", 999 * time.Millisecond: "999 ms", 1240 * time.Millisecond: "1.2 s", 10 * second: "10 seconds",
		2*minute - 1: "119 seconds", 2 * minute: "2 minutes", 2 * hour: "2 hours", 2*day - 1: "47 hours", 2 * day: "2 days",
	} {
		if got := span(d); got != want {
			t.Errorf("%v becomes %q, want %q", d, got, want)
		}
	}
	if ago(2*second-1) != "just now" || ago(2*second) != "2 s ago" {
		t.Errorf("two seconds are %q, and less is %q", ago(2*second), ago(2*second-1))
	}
}

func TestLongErrorIsCutBetweenCharacters(t *testing.T) {
	start := strings.Repeat("a", errorBytesMax-1)
	if got := errorOf(&store.Execution{Error: start + "ä"}); got != start+"…" {
		t.Errorf("the error ends with %q", got[len(start):])
	}
}
