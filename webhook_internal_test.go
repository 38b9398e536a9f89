package chronos

import (
	"strings"
	"testing"
)

func TestOutputText(t *testing.T) {
	long := strings.Repeat("x", parentOutputMax-1)
	for _, c := range []struct{ output, want string }{
		{"", ""},
		{"rows: 7", "rows: 7"},
		{"\xff\x00\x01", ""},
		{long + "ab", long + "a"},
		{long + "é", long}, // not half a character
		{long[:parentOutputMax-3] + "\xff" + long, ""},
	} {
		if got := outputText([]byte(c.output)); got != c.want {
			t.Errorf("%.20q… (%d bytes): got %d bytes, want %d", c.output, len(c.output), len(got), len(c.want))
		}
	}
}
