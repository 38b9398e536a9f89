package bridge

import (
	"fmt"
	"strings"
)

// Shorten cuts the middle out of a long text of an error or a log line. Such a text quotes its caller's input, which
// may have megabytes, and says at its two ends what is wrong and what to do.
func Shorten(text string) string {
	const end = 500 // bytes
	if len(text) <= 3*end {
		return text
	}
	head, tail := strings.ToValidUTF8(text[:end], ""), strings.ToValidUTF8(text[len(text)-end:], "")
	return fmt.Sprintf("%s[… %d bytes …]%s", head, len(text)-len(head)-len(tail), tail)
}
