package yaml

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/chronos-go/chronos/jobfile"
)

// A tab or a no-break space looks like a space, and the error that it causes is about something else.

const invisible = `[\x{a0}\x{2000}-\x{200b}\x{202f}\x{2060}\x{3000}\x{feff}]`

// Each match ends with the character in question.
var (
	inLayout = regexp.MustCompile(`^[ -]*\t|(^[ -]*|:)` + invisible)
	inName   = regexp.MustCompile(`(^-?|:)` + invisible)
	anywhere = regexp.MustCompile(invisible)
)

// hintAtSpace names the character that a pattern finds in a line. It returns "" if there is none.
func hintAtSpace(pattern *regexp.Regexp, line []byte, number int) string {
	switch c, size := utf8.DecodeLastRune(pattern.Find(line)); {
	case size == 0:
		return ""
	case c == '\t':
		return fmt.Sprintf("line %d has a tab: indent with spaces", number)
	case c == '\u00a0' || c == '\u202f':
		return fmt.Sprintf("line %d has a no-break space (%U): use plain spaces", number, c)
	default:
		return fmt.Sprintf("line %d has an invisible character (%U): use plain spaces", number, c)
	}
}

// syntaxHint says what to look for after a syntax error. The parser may report an earlier line, or the next one.
func syntaxHint(text []byte, reported int) string {
	if bytes.HasPrefix(text, []byte("```")) {
		return "remove the backticks of Markdown"
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if hint := hintAtSpace(inLayout, line, number); hint != "" && number >= reported-1 {
			return hint
		}
	}
	return "look at the indentation, and at texts that need quotes"
}

// addSpaceHints adds a hint to each problem in err whose line has an invisible character.
func addSpaceHints(err error, text []byte) {
	var bad *jobfile.Error
	if !errors.As(err, &bad) {
		return
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		hint := hintAtSpace(anywhere, line, number)
		if hint == "" {
			continue
		}
		for i := range bad.Problems {
			if bad.Problems[i].Line == number {
				bad.Problems[i].Reason += "; " + hint
			}
		}
	}
}
