package tally

import (
	"math"
	"net/url"
	"strings"
	"testing"
)

func FuzzHostOf(f *testing.F) {
	for _, seed := range []string{"https://Example.com", "http://ann:p@ss@example.com:8080/a@b?c", "http://[::1]:80#x@y", "https://example.com?to=a@b/c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := hostOf(text)
		u, err := url.Parse(text)
		isPlain := !strings.ContainsFunc(text, func(c rune) bool { return c == '%' || c > math.MaxInt8 })
		if err == nil && isPlain && u.Scheme != "" && u.Host != "" && got != strings.ToLower(u.Host) {
			t.Errorf("hostOf(%q) = %q, want %q", text, got, u.Host)
		}
	})
}
