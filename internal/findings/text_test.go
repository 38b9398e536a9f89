package findings

import "testing"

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
