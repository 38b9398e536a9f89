package ledger

import (
	"cmp"
	"strconv"
	"strings"
	"unicode"

	"github.com/chronos-go/chronos/store"
)

const (
	// wildcard stands for a word that differs from one execution to the next.
	wildcard = "*"
	// patternMax is how many bytes the words of a pattern have at most.
	patternMax = 200
	// firstClientPort is the lowest port that Linux picks for the client's side of a connection.
	firstClientPort = 32768
	// separators end a word. JSON, URLs and key=value pairs have no spaces between a cause and an ID.
	separators = " \"'`()[]{}<>,;:=?&|/\\"
)

// statusAsError is the pattern of a failure that has no error.
var statusAsError = map[store.Status]string{
	store.Status_STATUS_FAILED: "failed", store.Status_STATUS_TIMED_OUT: "timed out", store.Status_STATUS_LOST: "lost",
}

// PatternOf returns the pattern of an execution's error, "" if it has neither an error nor failed.
func PatternOf(x *store.Execution) string {
	return cmp.Or(Pattern(x.Error), statusAsError[x.Status])
}

// hasPattern reports whether the error of an execution matches a pattern or a template. A pattern without a
// port matches any port, because programs have saved such patterns.
func hasPattern(x *store.Execution, pattern string) bool {
	own := PatternOf(x)
	if strings.Contains(pattern, nameWildcard) {
		return fitsTemplate(own, pattern)
	}
	return own == pattern || (hasDigit(own) && patternWithoutPorts(x.Error) == pattern)
}

// PatternToSelect converts a user's text, which is a pattern or an error message, to a value for
// Query.ErrorGroup. It returns a template unchanged, because Pattern would replace its nameWildcard.
func PatternToSelect(text string) string {
	for rest := text; rest != ""; {
		var word string
		_, word, rest = nextWord(rest)
		if strings.Trim(word, ".!") == nameWildcard {
			return text
		}
	}
	return Pattern(text)
}

// Pattern returns what errors with the same cause have in common: the first line, with a wildcard for each word
// that has a digit or an @, apart from status codes and the ports of servers. The pattern of a pattern is that pattern.
func Pattern(text string) string {
	pattern, lostPort := generalize(text, true)
	if lostPort {
		return patternWithoutPorts(text)
	}
	return pattern
}

// patternWithoutPorts returns the pattern of a text with wildcards in place of all ports. Its results must
// never change, because programs have saved them.
func patternWithoutPorts(text string) string {
	pattern, _ := generalize(text, false)
	return pattern
}

// generalize returns the pattern of a text, cut off at patternMax. lostPort reports whether the first word that
// does not fit is a server's port.
func generalize(text string, keepPorts bool) (pattern string, lostPort bool) {
	line, _, _ := strings.Cut(strings.TrimSpace(strings.ToValidUTF8(text, "\uFFFD")), "\n")
	var out strings.Builder
	previous := ""
	for rest := strings.Join(strings.Fields(line), " "); rest != ""; {
		var gap, word string
		gap, word, rest = nextWord(rest)
		isPort := keepPorts && isServerPort(out.String(), gap, word, rest)
		if !isPort {
			word = generalized(previous, gap, word)
		}
		if previous == wildcard && gap == ":" && word == wildcard { // an address with its port, or a time of day
			continue
		}
		if out.Len()+len(gap)+len(word) > patternMax {
			return strings.TrimPrefix(out.String()+" "+wildcard, " "), isPort
		}
		out.WriteString(gap)
		out.WriteString(word)
		previous = word
	}
	return out.String(), false
}

// isServerPort reports whether a word is the server's port in an error of package net, such as "dial tcp
// 10.0.0.7:25: i/o timeout". A pattern keeps the port, because it tells the mail server from the database even
// if their addresses change. before and gap precede the word, and rest follows it.
func isServerPort(before, gap, word, rest string) bool {
	followsHost := gap == ":" || gap == "]:"
	if !followsHost || !strings.HasPrefix(rest, ": ") {
		return false
	}
	port, err := strconv.ParseUint(word, 10, 16)
	if err != nil {
		return false
	}
	operation := before[:max(0, strings.LastIndexByte(before, ' '))]
	isDial := strings.HasSuffix(operation, "dial tcp") || strings.HasSuffix(operation, "dial udp")
	namesNetwork := strings.HasSuffix(operation, " tcp") || strings.HasSuffix(operation, " udp")
	return isDial || (namesNetwork && port < firstClientPort)
}

func hasDigit(text string) bool { return strings.ContainsFunc(text, unicode.IsDigit) }

// nextWord splits a text into the separators at its start, the word after them, and the rest.
func nextWord(text string) (gap, word, rest string) {
	word = strings.TrimLeft(text, separators)
	gap = text[:len(text)-len(word)]
	if end := strings.IndexAny(word, separators); end >= 0 {
		return gap, word[:end], word[end:]
	}
	return gap, word, ""
}

// generalized replaces a word that names an item or a moment by the wildcard, and keeps the end of a sentence.
func generalized(previous, gap, word string) string {
	core := strings.Trim(word, ".!")
	if !strings.ContainsFunc(core, func(r rune) bool { return r == '@' || unicode.IsDigit(r) }) || isStatusCode(previous, gap, core) {
		return word
	}
	return strings.Replace(word, core, wildcard, 1)
}

// isStatusCode reports whether a word looks like a status of HTTP or SMTP, as in "status 503" and "send: 421 busy".
// It says more about the cause than any other word.
func isStatusCode(previous, gap, word string) bool {
	if len(word) != 3 || word[0] < '2' || word[0] > '5' || strings.Trim(word, "0123456789") != "" {
		return false
	}
	switch strings.ToLower(previous) {
	case "", "status", "code", "http", "smtp", "answered", "returned", "responded":
		return true
	}
	return strings.Contains(gap, ": ")
}
