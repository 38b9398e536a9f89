package yaml

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// The parser builds the tree of a whole document before anybody can look at it, with about 180 bytes
// for each node. So the limits are checked on the text.
const (
	maxBytes = 32 << 20
	maxParts = 2_500_000
)

// checkSize refuses a text whose tree may be too large. Each node needs an indicator, such as a colon or
// a comma, so their number bounds that of the nodes. Those within texts count, too: only a parser can
// tell them apart.
func checkSize(text []byte) error {
	const advice = "split it, or write it as JSON, which takes less memory"
	if len(text) > maxBytes {
		return problem(nil, "has more than %d MiB of YAML; %s", maxBytes>>20, advice)
	}
	parts := 0
	line := 1
	entryCounted := false // a comma or a bracket has counted the name and the value that the next colon joins
	for i, c := range text {
		endsWord := i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= 0x80 // Unicode has further line ends
		switch {
		case c == '\n':
			line++
			entryCounted = false
		case c == ',' || c == '{':
			parts += 2
			entryCounted = true
		case c == '[':
			parts++
			entryCounted = false
		case c == ':' && (endsWord || !isInWord(text, i)):
			parts += 2
			if entryCounted {
				parts--
			}
			entryCounted = false
		case c == '?' && endsWord:
			parts += 2
		case c == '-' && endsWord, c == '#', c == '&':
			parts++
		}
		if parts > maxParts {
			return problem(&yaml.Node{Line: line}, "is behind %d names, values, commas and comments, the most that a file may have; %s", maxParts, advice)
		}
	}
	return nil
}

// isInWord reports whether the byte at i has letters or the like on both sides, as the colons of a URL or
// a time have.
func isInWord(text []byte, i int) bool {
	const ends = " \t\r\n\"'[]{},"
	return i > 0 && strings.IndexByte(ends, text[i-1]) < 0 && strings.IndexByte(ends, text[i+1]) < 0
}
