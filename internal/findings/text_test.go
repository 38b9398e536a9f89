package findings

import "testing"

func TestRepairsQuoteGroupsForAShell(t *testing.T) {
	for name, want := range map[string]string{"shop/7": "shop/7", "a $b c": "'a $b c'", "it's": `'it'\''s'`, "a\n'b": `$'a\n\x27b'`} {
		if got := shellWord(name); got != want {
			t.Errorf("%q becomes %s, want %s", name, got, want)
		}
	}
}
