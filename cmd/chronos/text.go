package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/mattn/go-runewidth"
)

// escapeUnprintable replaces control characters, other unprintable characters and invalid UTF-8 by
// visible escapes such as \n or \x1b. The errors and outputs of jobs then cannot control the
// terminal.
func escapeUnprintable(s string) string {
	if strings.IndexFunc(s, isUnprintable) < 0 && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case isUnprintable(r):
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		default:
			b.WriteRune(r)
		}
		s = s[n:]
	}
	return b.String()
}

// isUnprintable reports whether a character controls the terminal or the direction of the text, or cannot
// be seen.
func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

// escapeLines is escapeUnprintable for a text of several lines.
func escapeLines(s string) string {
	lines := strings.Split(strings.ReplaceAll(s, "\t", "  "), "\n")
	for i := range lines {
		lines[i] = escapeUnprintable(lines[i])
	}
	return strings.Join(lines, "\n")
}

// escapeArgs returns the arguments for a Printf call with unprintable characters escaped, so that
// they cannot control the terminal.
func escapeArgs(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		switch v := a.(type) {
		case string:
			out[i] = escapeUnprintable(v)
		case error:
			out[i] = escapeUnprintable(v.Error())
		case fmt.Stringer:
			out[i] = escapeUnprintable(v.String())
		default:
			out[i] = a
		}
	}
	return out
}

// escapeJSON replaces unprintable characters in JSON by \u escapes. They then cannot control the
// terminal, and the JSON keeps its value.
func escapeJSON(b []byte) []byte {
	if strings.IndexFunc(string(b), func(r rune) bool { return r != '\n' && isUnprintable(r) }) < 0 {
		return b
	}
	out := make([]byte, 0, len(b)+16)
	for _, r := range string(b) {
		switch {
		case r == '\n' || !isUnprintable(r):
			out = utf8.AppendRune(out, r)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			out = fmt.Appendf(out, `\u%04x\u%04x`, high, low)
		default:
			out = fmt.Appendf(out, `\u%04x`, r)
		}
	}
	return out
}

// printJSON writes a value in one line.
func (c *command) printJSON(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = c.out.Write(append(escapeJSON(b), '\n'))
	return err
}

// shorten cuts a text to a number of columns. It ends in … if something is missing.
func shorten(s string, columns int) string {
	if columns <= 0 || runewidth.StringWidth(s) <= columns {
		return s
	}
	return runewidth.Truncate(s, columns, "…")
}

// paragraph writes a text, in lines that fit the terminal, with an indent.
func (c *command) paragraph(text, indent string) error {
	var b strings.Builder
	b.WriteString(indent)
	column := len(indent)
	for i, word := range strings.Fields(escapeUnprintable(text)) {
		wordWidth := runewidth.StringWidth(word)
		switch {
		case i == 0:
		case c.terminalWidth > 0 && column+1+wordWidth > c.terminalWidth:
			b.WriteString("\n" + indent)
			column = len(indent)
		default:
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += wordWidth
	}
	_, err := fmt.Fprintln(c.out, b.String())
	return err
}

// commandWithSemicolon matches a command up to the semicolon that ends it. It passes the quotes of shellWord.
var commandWithSemicolon = regexp.MustCompile(`^(chronos (?:\$'(?:\\.|[^'\\])*'|'[^']*'|\\.|[^;'\\$])*); `)

// alternatives splits an advice after each command, so that the user can copy a command to the end of its line.
func alternatives(advice string) []string {
	start := max(strings.Index(advice, "chronos "), 0)
	found := commandWithSemicolon.FindStringSubmatch(advice[start:])
	if found == nil {
		return []string{advice}
	}
	return append([]string{advice[:start] + found[1]}, alternatives(advice[start+len(found[0]):])...)
}

// printAdvice prints a hint such as "fix the cause, then: chronos redrive report", indented and
// wrapped to the terminal. It never wraps the chronos command at the end, so that the user can copy
// it.
func (c *command) printAdvice(text string) error {
	const indent = "  "
	commandStart := strings.Index(text, "chronos ")
	if text == "" {
		return nil
	}
	if commandStart < 0 {
		return c.paragraph(text, indent)
	}
	if commandStart > 0 && c.terminalWidth > 0 && runewidth.StringWidth(indent+text) > c.terminalWidth {
		if err := c.paragraph(text[:commandStart], indent); err != nil {
			return err
		}
		text = text[commandStart:]
	}
	return c.say("%s", indent+text)
}

// shortDuration writes a duration with the precision that people need: 1.2s, 45s, 12m, 5h, 12d.
func shortDuration(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Second:
		return strconv.Itoa(int(d.Milliseconds())) + "ms"
	case d < 10*time.Second:
		return strconv.FormatFloat(d.Truncate(100*time.Millisecond).Seconds(), 'f', -1, 64) + "s"
	case d < 2*time.Minute:
		return strconv.Itoa(int(d.Seconds())) + "s"
	case d < 2*time.Hour:
		return strconv.Itoa(int(d.Minutes())) + "m"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d.Hours())) + "h"
	}
	return strconv.Itoa(int(d.Hours()/24)) + "d"
}

// fromNow says when a time is or was, seen from now.
func fromNow(t time.Time) string {
	switch d := time.Until(t).Round(time.Second); {
	case t.IsZero():
		return "never"
	case d > 0:
		return "in " + shortDuration(d)
	case d > -time.Second:
		return "now"
	default:
		return shortDuration(-d) + " ago"
	}
}

// formatTime writes a time in the zone of the user.
func (c *command) formatTime(t time.Time) string { return t.In(c.zone).Format("2006-01-02 15:04:05") }

// plural writes a number with its noun.
func plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return strconv.Itoa(n) + " " + one + "s"
}
